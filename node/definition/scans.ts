/** The three calls of a scan: its start writes the request, a slice maps rows to totals, and its finish applies them. */
import { frozen } from './bulk.ts';
import { checkFields, demand } from './checks.ts';
import { parserOf } from './inputs.ts';
import { isStorable } from './keys.ts';
import { boundsOf, indexPrefixes } from './list.ts';
import { idAfter, prefixKey } from './row-ids.ts';
import { readList } from './rows.ts';
import type { MessageHandler, PlainContext, ProgramParts } from './runtime.ts';
import { type CallSchedule, inputText, newCallId } from './schedule.ts';
import { scansPrefix, writeScheduleRow } from './schedule-rows.ts';
import type { AnyScanOperation, FailedScan, ScannedRows, TableOperation } from './types.ts';

type NamedNumbers = Readonly<Record<string, string>>;
/** The field `scanned` of a finish. */
type ScannedField = {
  readonly totals: { readonly [Kind in 'sum' | 'min' | 'max']?: NamedNumbers };
  readonly failure?: FailedScan;
  readonly version: number;
  readonly timeMs: number;
};

/** As in SC3. @param isChecked - Refuses the call if a list of these rows would be refused. */
function rangesOf(
  { call, definition: { data } }: ProgramParts,
  over: ScannedRows,
  isChecked: boolean,
): unknown[] {
  const { rows: name, index, ...options } = over;
  demand(Object.hasOwn(data.rows, name), '"over" must return { rows } with a collection');
  const fields = index === undefined ? ['prefix'] : ['index', 'group', 'min', 'max'];
  checkFields('the result of "over"', over, ['rows', ...fields]);
  const declared = { ...data.rows[name]!, name };
  const first = { ...options, limit: 1 };
  if (index === undefined) {
    if (isChecked) readList(call, declared, first);
    const prefix = prefixKey(name, declared.idParts!, options.prefix);
    return isStorable(prefix) ? [[prefix, prefix, null]] : [];
  }
  if (isChecked) readList(call, declared, index, first);
  const { start, end } = boundsOf(options, null, call.runtime.compare);
  return indexPrefixes(name, index, options.group).map((prefix) => {
    if (end !== null && !isStorable(prefix + end))
      call.refuse('invalid-input', '"max" is too long');
    return [prefix, prefix + start, end && prefix + end];
  });
}

/** Returns `total`, and the function that returns the reply of a slice. */
function openTotals(): readonly [total: object, reply: () => object] {
  const kinds: Record<string, Map<string, bigint>> = {};
  const merging = (kind: string, merge: (known: bigint, value: bigint) => bigint) => {
    const totals = (kinds[kind] = new Map());
    return (name: string, given: bigint | number): void => {
      if (typeof name !== 'string' || !(typeof given === 'bigint' || Number.isSafeInteger(given)))
        demand(false, 'a total takes a string, and a bigint or a whole number below 2^53');
      const known = totals.get(name);
      totals.set(name, known === undefined ? BigInt(given) : merge(known, BigInt(given)));
    };
  };
  const total = {
    add: merging('sum', (a, b) => a + b),
    min: merging('min', (a, b) => (a < b ? a : b)),
    max: merging('max', (a, b) => (a > b ? a : b)),
  };
  const textsOf = (kind: string): NamedNumbers =>
    Object.fromEntries(Array.from(kinds[kind]!, ([name, value]) => [name, `${value}`]));
  return [total, () => ({ sum: textsOf('sum'), min: textsOf('min'), max: textsOf('max') })];
}

function mapSlice(
  parts: ProgramParts,
  { over, map }: AnyScanOperation,
  lines: readonly (readonly [key: string, value: unknown])[],
  input: unknown,
): object {
  const { call, reading: db, refuse, definition } = parts;
  const rows = over(input);
  // A table scans for its first request.
  const [request] = call.rows.range(scansPrefix, { from: scansPrefix, limit: 1 });
  const ranges = rangesOf(parts, rows, true) as string[][];
  if (JSON.stringify(ranges) !== JSON.stringify(Object(request?.value).ranges))
    call.refuse('invalid-input', '"over" names other rows than when the scan was requested');
  const { rows: name, index, prefix } = rows;
  const { ids, read } = call.collections.get(name)!;
  const { get } = db[name] as { readonly get: (id: unknown) => unknown };
  const [total, reply] = openTotals();
  let at = 0;
  const idOf = ([key, entry]: (typeof lines)[number]): unknown =>
    index === undefined
      ? (idAfter(definition.data.rows[name]!.idParts!, prefix!, key.slice(ranges[0]![0]!.length)) ??
        call.refuse('invalid-row', `${key} has no id of ${name}`))
      : ids.idOf(`${entry}`);
  // A new object or an id for each row would cost more than a typical `map`.
  const context = {
    db,
    table: call.table,
    timeMs: call.timeMs,
    refuse,
    total,
    row: null as unknown,
  };
  Object.defineProperty(context, 'id', { get: () => idOf(lines[at]!), enumerable: true });
  for (; at < lines.length; at++) {
    const line = lines[at]!;
    context.row = index === undefined ? read(line[0], line[1]) : get(idOf(line));
    if (context.row === null) call.refuse('index-incomplete', `reindex ${name} to read ${index}`);
    map(context, input);
  }
  return reply();
}

function runFinish(
  { finish, onFailure }: AnyScanOperation,
  { message, context: { refuse } }: CallSchedule,
  context: object,
  input: unknown,
): unknown {
  const { totals, failure, version, timeMs } = message.scanned as ScannedField;
  if (failure !== undefined) {
    if (onFailure !== undefined) return onFailure(context, failure, input);
    if (failure.cause === 'refused') refuse(failure.reason);
    throw new Error(`the scan has failed (${failure.cause}): ${failure.reason}`);
  }
  const parsed = (named: Readonly<Record<string, string>> = {}): Map<string, bigint> =>
    new Map(Object.entries(named).map(([name, text]) => [name, BigInt(text)]));
  const result = {
    totals: parsed(totals.sum),
    minimums: parsed(totals.min),
    maximums: parsed(totals.max),
    version,
    timeMs,
  };
  return finish(context, result, input);
}

/** @param parts - Its `handlerOf` gives a transaction the functions of the schedule. */
export function scanHandler(
  parts: ProgramParts,
  operation: TableOperation,
  current: () => CallSchedule,
): MessageHandler {
  const { call, reading: db, handlerOf } = parts;
  const scan = operation as AnyScanOperation;
  const parse = parserOf(scan.input, 'input', 'invalid-input', call.refuse, call.runtime.copy);
  /** Taken before the schema sees the input, which it may change. */
  let startText = '';
  const run = (context: object, input: unknown): unknown => {
    const own = current();
    if (own.message.scanned !== undefined) return runFinish(scan, own, context, input);
    const { writer, isOwner, table, timeMs, refuse } = Object(context);
    if (
      !own.isScheduled &&
      scan.allow!({ writer, isOwner, db, table, timeMs, refuse }, input) !== true
    )
      call.refuse('not-allowed', 'this writer may not start the scan');
    // Each slice checks again, and only its refusal reaches `onFailure`.
    const ranges = rangesOf(parts, scan.over(input), !own.isScheduled);
    const id = own.isScheduled ? own.message.scheduled : newCallId(call, own, timeMs);
    const { left, isSigned } = own;
    const { meantMs } = own.message;
    const message = { ...(call.runtime.parseStored(startText) as object), left, isSigned, meantMs };
    writeScheduleRow(call, scansPrefix + id, { key: own.context.key, message, ranges });
    return { scan: id };
  };
  const handle = handlerOf({ kind: 'transaction', input: scan.input, run });
  return (message, context: PlainContext) => {
    const { input, rows, scheduled, scanned } = message;
    if (rows !== undefined && scheduled === undefined && scanned === undefined)
      return mapSlice(parts, scan, rows as never, frozen(parse(input)));
    if (scanned === undefined) startText = inputText(call, 'scan', input);
    return handle(message, context);
  };
}
