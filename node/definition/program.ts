/** Turns a definition into the two entry points of a table's program. */
import { storedReply } from './bigints.ts';
import { checkAllowed, type PlainStep, stepOf } from './bulk.ts';
import { DefinitionMistake, demand, hasOnly, taking } from './checks.ts';
import { emitterOf } from './events.ts';
import { idLifetimeMsDefault, runOnce } from './ids.ts';
import { collectionRules } from './indexes.ts';
import { parserOf } from './inputs.ts';
import { inspectRows } from './inspect.ts';
import { deploymentKey, settingsKey } from './keys.ts';
import { outlineOf } from './outline.ts';
import { type BuiltInRefusal, type Refuser, refusalText } from './refusals.ts';
import { finishRepairs, repairRows } from './repair.ts';
import { requestRepairScan, runRepairScan } from './repair-scan.ts';
import { databasesOf } from './rows.ts';
import type {
  MessageHandler,
  PlainContext,
  PlainRows,
  ProgramParts,
  RunningCall,
  RuntimeFunctions,
} from './runtime.ts';
import { nextOrigin, runScheduleKey, scheduleWriterHex } from './schedule-rows.ts';
import type { OperationKind, TableDefinition, TableOperation } from './types.ts';

type PlainTransact = (message: unknown, rows: PlainRows, context: PlainContext) => unknown;

export type PlainProgram = { readonly transact: PlainTransact; readonly step: PlainStep };

/** The parts of the runtime, `anwansi:requests` and `anwansi:crypto` that a definition needs. */
export type ProvidedFunctions = RuntimeFunctions & {
  readonly runSigned: (
    ...given: [
      ...Parameters<PlainTransact>,
      handle: (request: { readonly body: unknown; readonly signer: string }) => unknown,
      options: object,
    ]
  ) => never;
};

/** The reply to `prepare`: what the messages of a bulk operation or an import need. */
export type PreparedBulk = { readonly collection: string; readonly settings: unknown };

/** 128 bits. Only a caller's own messages are compared, so a collision could harm nobody else. */
const digestLength = 32;

const messageFields: Readonly<Record<OperationKind, readonly string[]>> = {
  transaction: ['input', 'id', 'createdMs'],
  scan: ['input', 'id', 'createdMs'],
  signed: ['signed'],
  query: ['query'],
  bulk: ['prepare'],
  import: ['prepare'],
};

function partsFor(
  call: RunningCall,
  definition: TableDefinition,
  { runSigned, hashJson, trimStreams }: ProvidedFunctions,
): ProgramParts & { readonly deriveIdsFrom: (origin: unknown) => void } {
  const { data } = definition;
  const { ids = {}, passkeys } = definition.options;
  const { lifetimeMs = idLifetimeMsDefault } = ids;
  const { reading, writing: db } = databasesOf(call, data);
  const emit = emitterOf(call, data);
  const refuse = taking(2, 'refuse', (code: BuiltInRefusal, text?: string) => {
    demand(data.refusals?.includes(code) === true, `add "${code}" to the declared refusals`);
    return call.refuse(code, text);
  }) as (code: string, text?: string) => never;
  const callerOf = ({ table, timeMs, from: { writer } }: PlainContext): string =>
    ids.caller ? ids.caller({ db: reading as never, table, timeMs, refuse, writer }) : writer;
  /** `origin` tells the call `number` from all others. It is never changed, and turned into text only on demand. */
  const derived = { number: -1, origin: null as unknown, count: 0 };
  const deriveIdsFrom = (origin: unknown): void => {
    derived.number = call.number;
    derived.origin = origin;
    derived.count = 0;
  };
  const newId = taking(0, 'newId', () => {
    demand(
      derived.number === call.number,
      'newId needs a signed call, or a call with an id: pass { id, createdMs } after the input',
    );
    derived.origin ??= nextOrigin(call);
    const text = JSON.stringify(['row id', derived.origin, derived.count++]);
    return hashJson(text).slice(0, digestLength);
  });

  const handlerOf = (operation: TableOperation): MessageHandler => {
    const parse = parserOf(
      operation.input,
      'input',
      'invalid-input',
      call.refuse,
      call.runtime.copy,
    );
    const run = (context: object, input: unknown): unknown => {
      const reply = operation.run!(context, parse(input)) ?? null;
      trimStreams();
      return reply;
    };
    /** The question for an import names its collection, which it must if the import does not. */
    const preparedCollection = (prepare: unknown): string => {
      const { kind, collection } = operation;
      if (kind === 'bulk' || (prepare == null && collection !== undefined)) {
        parse(prepare);
        return collection!;
      }
      const names = collection === undefined ? Object.keys(data.rows) : [collection];
      if (names.includes(prepare as string)) return prepare as string;
      return call.refuse('invalid-input', `"into" must be one of: ${names.join(', ')}`);
    };
    switch (operation.kind) {
      case 'transaction':
        return (message, plain) => {
          const { input, id, createdMs } = message;
          const { table, timeMs } = plain;
          const { writer } = plain.from;
          const isOwner = plain.owners.includes(writer);
          const context = { db, table, timeMs, refuse, emit, newId, writer, isOwner };
          if (id === undefined && createdMs === undefined) return { reply: run(context, input) };
          // A retry may have run under runtime 2, so this text must never change.
          const text = JSON.stringify([plain.key, id, createdMs, input]);
          const digest = hashJson(text).slice(0, digestLength);
          const identified = { caller: callerOf(plain), id, createdMs, digest, lifetimeMs };
          deriveIdsFrom([identified.caller, digest]);
          return runOnce(call, identified, () => run(context, input));
        };
      case 'signed':
        return (message, plain) => {
          const shared = { db, table: plain.table, timeMs: plain.timeMs, refuse, emit, newId };
          // A relay could change any part of the message that the signature does not cover.
          const { kind, publicKey, deadlineMs, nonce, body: bodyText } = Object(message.signed);
          deriveIdsFrom([kind, publicKey, deadlineMs, nonce, bodyText, plain.key]);
          return runSigned(
            message,
            call.rows,
            plain,
            // A request has null in place of an omitted input.
            ({ body, signer }) => run({ ...shared, signer }, body ?? undefined),
            { passkeys },
          );
        };
      case 'query':
        return ({ query }, { table, timeMs }) => ({
          reply: run({ db: reading, table, timeMs, refuse }, query),
        });
      case 'bulk':
      case 'import':
        return ({ prepare }, { from: { writer } }): { reply: PreparedBulk } => {
          checkAllowed(operation, { writer, settings: reading.settings.get() }, call.refuse);
          const settings = call.rows.get(settingsKey);
          return { reply: { collection: preparedCollection(prepare), settings } };
        };
      case 'scan':
        throw new DefinitionMistake('write data.scan with that name, so that the build finds it');
    }
  };
  return { call, definition, reading, writing: db, refuse, handlerOf, deriveIdsFrom };
}

/** These set themselves up when they are called, because every call pays for the program's memory. */
function runBuiltIn(
  call: RunningCall,
  definition: TableDefinition,
  message: unknown,
  context: PlainContext,
): unknown {
  const { key, owners, from } = context;
  if (key === '$schedule') return runScheduleKey(call, message, context);
  if (key === '$describe') return outlineOf(definition);
  if (key !== '$inspect' && key !== '$migrate') return call.refuse('unknown-operation', key);
  if (key === '$migrate' && Object(message).scan !== undefined)
    return requestRepairScan(call, definition.data, Object(message).scan, context);
  const { begin, finish } = Object(message);
  if (key === '$migrate' && (message === 'finish' || typeof (begin ?? finish) === 'string')) {
    const isSoleOwner = owners.length === 1 && owners[0] === from.writer;
    if (!isSoleOwner || call.runtime.isSealed())
      call.refuse('not-allowed', 'only the sole owner of a table that is not sealed can finish');
    if (finish !== undefined && call.rows.get(deploymentKey) !== finish)
      call.refuse('not-allowed', 'an edit or another deployment has come between');
    call.rows.set(deploymentKey, begin ?? null);
    return begin == null ? finishRepairs(call, definition.data) : null;
  }
  if (!Array.isArray(message) || !message.every((one) => typeof one === 'string'))
    return call.refuse('invalid-input', `the message of ${key} must be a list of keys`);
  return (key === '$inspect' ? inspectRows : repairRows)(call, definition.data, message);
}

export function programOfDefinition(
  definition: TableDefinition,
  provided: ProvidedFunctions,
  extend?: (parts: ProgramParts) => ProgramParts['handlerOf'],
): PlainProgram {
  demand(definition?.operations !== undefined, 'expected the result of defineTable');
  let running: PlainContext;
  const refuseCall: Refuser = (code, text) => running.refuse(refusalText(code, text));
  const refuse: Refuser = (code, text) => call.onRefusal(code, text);
  const { data } = definition;
  const call: RunningCall = {
    rows: null as never,
    table: '',
    timeMs: 0,
    number: 0,
    refuse,
    onRefusal: refuseCall,
    collections: new Map(
      Object.keys(data.rows).map((name) => [name, collectionRules(data, name, refuse, provided)]),
    ),
    runtime: provided,
    written: null,
  };
  const parts = partsFor(call, definition, provided);
  const handlerOf = extend?.(parts) ?? parts.handlerOf;
  const operations = new Map(
    Object.entries(definition.operations).map(([name, operation]) => [
      name,
      { kind: operation.kind, handle: handlerOf(operation), isOpen: !operation.scheduledOnly },
    ]),
  );
  const transact: PlainTransact = (message, rows, context) => {
    running = context;
    call.onRefusal = refuseCall;
    call.rows = rows;
    call.table = context.table;
    call.timeMs = context.timeMs;
    call.number++;
    const { key } = context;
    const operation = operations.get(key);
    if (operation === undefined)
      return key === '$migrate' && context.from.writer === scheduleWriterHex
        ? runRepairScan(call, data, message)
        : { reply: runBuiltIn(call, definition, message, context) };
    const { kind, handle, isOpen } = operation;
    if (isOpen && hasOnly(message, messageFields[kind])) return handle(message, context);
    if (context.from.writer === scheduleWriterHex) {
      const { scheduled, scanned } = Object(message);
      if (kind !== 'scan' && (kind !== 'transaction' || scheduled === undefined || scanned))
        refuse('unknown-operation', `${key} is now another kind of operation`);
      parts.deriveIdsFrom(null);
      return handle(Object(message), { ...context, owners: [] });
    }
    if (!isOpen) refuse('not-allowed', `only the schedule can call ${key}`);
    if (kind === 'signed') return refuse('invalid-request', `an end user must sign ${key}`);
    const fields = messageFields[kind].join(', ');
    return refuse('invalid-input', `the message of the ${kind} ${key} must be { ${fields} }`);
  };
  // See `replyOf` in `transact.js`.
  Object.assign(transact, { [Symbol.for('anwansi:bigints')]: storedReply });
  return { transact, step: stepOf(call, definition) };
}
