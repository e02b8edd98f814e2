/** The machines implemented by the ledger itself: `create`, `admin`, `compute`, `clock`, `random`, `null`. */

import { mark } from '../../assert.ts';
import { minBigInt } from '../../big-integers.ts';
import { hex, sameBytes, unhex, utf8 } from '../../bytes.ts';
import { type BuiltInName, builtInAddress } from '../../crypto/built-in-addresses.ts';
import { hash } from '../../crypto/hash.ts';
import { adversaryShares, jobId } from '../../job/job.ts';
import { madeBy } from '../../machine/capability.ts';
import {
  asText,
  asTexts,
  asTokens,
  asWhole,
  asWord,
  expected,
  type JsonFields,
  parseFields,
  within,
} from '../../machine/json.ts';
import { depositOf, isReserved, reserveOf } from '../../machine/update.ts';
import {
  type Batch,
  type CarriedValue,
  heldIn,
  jsonValue,
  keyShape,
  type Message,
  methodsShape,
  plainMessage,
  tagShape,
  valueCapabilityCountMax,
} from '../../machine/value.ts';
import { type Cid, cidCodec, cidDigest, listCodec, parseCid } from '../../merkle/cid.ts';
import { batchFuelMax, itemCountMax, lossExponentMax, timeMsMax } from '../../params.ts';
import { logAdmin } from '../events.ts';
import { jobEscrow } from '../jobs/order.ts';
import { enqueue } from '../tasks/queue.ts';
import { batchMs, finishing, taskJob } from '../tasks/task.ts';
import {
  changeMachine,
  holdBatch,
  type MachineLedger,
  type MachineRecord,
  revoke,
  waitingCountMax,
} from './store.ts';
import { setTimers } from './timers.ts';

/** The deposit for a machine's record and program, which every node stores, in units of price. */
const machineDepositPrices = 1_024n;
/** The limits on concurrent computations, on subtasks per computation, and on fuel per item. */
const computationCountMax = 64;
const subtaskCountMax = 256;
const itemFuelMax = 2 ** 32;
/** How many seconds late the clock may answer when the earlier seconds are full. */
const lateSecondsMax = 16;

/** A refusal by a built-in machine. */
export class Declined extends Error {
  readonly code: string;

  constructor(code: string) {
    super(code);
    this.code = code;
  }
}

/** One message to a built-in machine, with its part of the budget. */
export type BuiltInCall = Omit<Batch, 'messages'> & { readonly message: Message };

/**
 * Returns the batches that are to be delivered now.
 * @throws Declined, Unexpected: the caller rolls back any changes
 */
type BuiltIn = (ledger: MachineLedger, call: BuiltInCall) => readonly Batch[];

const nothing = jsonValue(null);

/**
 * Answers a call. If the call has no reply capability, the answer must carry nothing that could be
 * lost.
 */
function answer(
  ledger: MachineLedger,
  { message: { reply }, ...call }: BuiltInCall,
  value: CarriedValue = nothing,
  tokens = 0n,
): readonly Batch[] {
  if (reply !== null)
    return [{ ...call, messages: [{ ...plainMessage(reply, 'answer', value), tokens }] }];
  if (value.capabilities.length > 0 || tokens > 0n) expected('a reply');
  ledger.credit(call.payer, call.budget);
  return [];
}

/**
 * Stores an answer whose value comes later. Returns its number.
 * @param before - Slots already taken. The fee grows with them, so that taking all slots is expensive.
 */
function deferAnswer(ledger: MachineLedger, call: BuiltInCall, before: number): number {
  const fee = ledger.price * BigInt(1 + before);
  ledger.credit(builtInAddress('null'), fee);
  return holdBatch(ledger, answer(ledger, charged(ledger, call, fee))[0] ?? expected('a reply'));
}

function charged({ price }: MachineLedger, call: BuiltInCall, tokens: bigint): BuiltInCall {
  if (call.budget < tokens + reserveOf([call.message], price)) throw new Declined('MESSAGE_BUDGET');
  return { ...call, budget: call.budget - tokens };
}

function fieldsOf({ method, value, tokens }: Message, methods: readonly string[]): JsonFields {
  asWord(method, 'the method', methods);
  if (tokens > 0n && method !== 'create') expected('no tokens');
  if (value.capabilities.length > 0 && method !== 'edit') expected('no capabilities');
  return value.text === nothing.text ? {} : parseFields(value.text);
}

function cidOf(data: unknown, name: 'program' | 'input'): Cid {
  const cid = parseCid(asText(data, name));
  const fits = cid !== null && (cidCodec(cid) === listCodec) === (name === 'input');
  return fits ? cid : expected(`${name} to be a content id`);
}

function assuranceOf({
  lossExponent,
  adversary,
}: JsonFields): Pick<MachineRecord, 'lossExponent' | 'adversary'> {
  return {
    lossExponent: asWhole(lossExponent ?? 9, 'lossExponent', lossExponentMax, 1),
    adversary: asWord(adversary ?? 'max', 'adversary', adversaryShares),
  };
}

const create: BuiltIn = (ledger, call) => {
  mark('U24');
  const fields = fieldsOf(call.message, ['create']);
  const address = hash('machine', ledger.rules.network, call.from, ledger.count('next'));
  const deposit = machineDepositPrices * ledger.price;
  ledger.machine(address).set({
    program: cidOf(fields.program, 'program'),
    ...assuranceOf(fields),
    deposit,
    suspended: false,
    published: [],
    createdHeight: ledger.height,
    revision: 0,
    inbox: [],
    turn: null,
    lastFailure: null,
  });
  ledger.credit(address, call.message.tokens);
  logAdmin(ledger.cursor, address, call.from, 'create', { program: fields.program });
  const made = jsonValue(
    { address: hex(address), owner: { $capability: 0 }, admin: { $capability: 1 } },
    [
      { ...madeBy(address, 'owner', 'owner'), priority: 1 },
      madeBy(builtInAddress('admin'), hex(address), ''),
    ],
  );
  return answer(ledger, charged(ledger, call, deposit), made);
};

const adminMethods = ['upgrade', 'suspend', 'resume', 'publish', 'revoke', 'edit', 'withdraw'];

/** The argument that the log shows for each method. A sender can add other fields, which have no effect. */
const loggedFields: Readonly<Record<string, string>> = {
  publish: 'methods',
  revoke: 'tag',
  edit: 'key',
  withdraw: 'tokens',
  alone: 'alone',
};

const admin: BuiltIn = (ledger, call) => {
  mark('U25');
  const { message, ...batch } = call;
  const address = unhex(message.to.context);
  const machine = address && ledger.machine(address).get();
  if (address === null || machine === null) throw new Declined('MESSAGE_METHOD');
  const later = ledger.rules.features.sharedLanes ? ['alone', 'delete'] : [];
  const fields = fieldsOf(message, [...adminMethods, ...later]);
  const { method, reply } = message;
  if (machine.isDeleted && method !== 'delete') throw new Declined('MACHINE_DELETED');
  if (machine.turn !== null && (method === 'edit' || method === 'withdraw'))
    throw new Declined('MACHINE_BUSY');
  // A refusal below rolls this back. An upgrade is logged once its trial turn has succeeded.
  if (method !== 'upgrade' && !machine.isDeleted) {
    const field = loggedFields[method];
    logAdmin(ledger.cursor, address, call.from, method, field ? { [field]: fields[field] } : {});
  }
  switch (method) {
    case 'upgrade': {
      // The links are kept, so that a pending upgrade fails if its administrator is revoked.
      const to = { ...message.to, to: address, context: 'upgrade' };
      const messages = [{ ...plainMessage(to, method, nothing), reply }];
      return [{ ...batch, messages, upgrade: cidOf(fields.program, 'program') }];
    }
    case 'publish': {
      const published = within(methodsShape, asTexts(fields.methods, 'methods'), 'methods');
      changeMachine(ledger, address, { published });
      return answer(ledger, call);
    }
    case 'revoke':
      revoke(ledger, address, within(tagShape, asText(fields.tag, 'tag'), 'tag'));
      return answer(ledger, charged(ledger, call, ledger.price));
    case 'edit':
      changeMachine(ledger, address, { revision: machine.revision + 1 });
      return answer(ledger, call, edit(ledger, address, fields, message.value));
    case 'alone':
      if (typeof fields.alone !== 'boolean') expected('alone to be true or false');
      changeMachine(ledger, address, { isAlone: fields.alone });
      return answer(ledger, call);
    case 'delete':
      return answer(ledger, call, ...deleteMachine(ledger, address, fields));
    case 'withdraw': {
      const tokens = asTokens(fields.tokens, 'tokens');
      debit(ledger, address, tokens);
      return answer(ledger, call, nothing, tokens);
    }
    default:
      changeMachine(ledger, address, { suspended: method === 'suspend' });
      return answer(ledger, call);
  }
};

/**
 * The maximum entries per `delete` call, and the deposit that stays locked for a deleted machine's
 * record.
 */
export const deletedKeyCountMax = 16;
const tombstonePrices = 16n;

/**
 * Deletes a machine permanently. The ledger cannot list the machine's entries, so the caller names
 * them, in as many calls as needed. Returns the value and the tokens for the answer.
 * @see spec/protocol/machine.md F37
 */
function deleteMachine(
  ledger: MachineLedger,
  address: Uint8Array,
  fields: JsonFields,
): readonly [CarriedValue, bigint] {
  mark('F37');
  const keys = asTexts(fields.keys ?? [], 'keys').map((key) => within(keyShape, key, 'a key'));
  if (keys.length > deletedKeyCountMax) expected(`at most ${deletedKeyCountMax} keys`);
  const { turn, deposit, revision } = ledger.machine(address).get()!;
  changeMachine(ledger, address, { isDeleted: true, revision: revision + 1 });
  // A running turn depends on the entries and tokens that the machine had when the turn began.
  if (turn !== null) return [jsonValue({ done: false }), 0n];
  const kept = minBigInt(deposit, tombstonePrices * ledger.price);
  changeMachine(ledger, address, { deposit: kept });
  let tokens = ledger.cursor.tokens(address) + deposit - kept;
  ledger.cursor.setTokens(address, 0n);
  const capabilities = keys.flatMap((key) => {
    const entry = ledger.entry(address, key).get();
    ledger.entry(address, key).set(null);
    tokens += entry?.deposit ?? 0n;
    return heldIn(entry).filter(({ use, to }) => use !== 'many' && !sameBytes(to, address));
  });
  if (capabilities.length > valueCapabilityCountMax) throw new Declined('UPDATE_TOO_LARGE');
  const held = capabilities.map((_, at) => ({ $capability: at }));
  return [jsonValue({ done: true, capabilities: held }, capabilities), tokens];
}

/** Replaces or deletes an entry. Returns its previous value. */
function edit(
  ledger: MachineLedger,
  address: Uint8Array,
  fields: JsonFields,
  { capabilities }: CarriedValue,
): CarriedValue {
  const key = within(keyShape, asText(fields.key, 'key'), 'key');
  const value = fields.text === null ? null : { text: asText(fields.text, 'text'), capabilities };
  if (value === null && capabilities.length > 0) expected('no capabilities');
  if (value !== null && isReserved(key)) throw new Declined('UPDATE_KEY');
  const place = ledger.entry(address, key);
  const old = place.get();
  if (heldIn(old).length > valueCapabilityCountMax) throw new Declined('UPDATE_TOO_LARGE');
  const deposit = value === null ? 0n : depositOf(value, ledger.price);
  debit(ledger, address, deposit - (old?.deposit ?? 0n));
  place.set(value && { value, deposit, envelope: null });
  return { text: (old?.value ?? nothing).text, capabilities: heldIn(old) };
}

function debit({ cursor, credit }: MachineLedger, address: Uint8Array, tokens: bigint): void {
  if (cursor.tokens(address) < tokens) throw new Declined('UPDATE_TOKENS');
  credit(address, -tokens);
}

const compute: BuiltIn = (ledger, call) => {
  mark('U26');
  const fields = fieldsOf(call.message, ['run']);
  const items = asWhole(fields.items, 'items', itemCountMax, 1);
  const fuel = BigInt(asWhole(fields.fuel ?? 2 ** 24, 'fuel', itemFuelMax, 1));
  const subtasks = Math.min(items, subtaskCountMax);
  const root = fields.input == null ? null : cidDigest(cidOf(fields.input, 'input'));
  const job = taskJob(ledger, {
    program: cidOf(fields.program, 'program'),
    ...assuranceOf(fields),
    subtasks,
    input: root === null ? { kind: 'generated', items } : { kind: 'list', root, items },
    cut: root === null ? 'generated' : 'lines',
    parameters: utf8(asText(fields.parameters ?? '', 'parameters')),
    fuelItem: fuel,
    fuelCombine: fuel,
    fuelFold: fuel * BigInt(subtasks),
    fuelRender: fuel,
    slowItemMs: Number((fuel * BigInt(batchMs)) / batchFuelMax) + (root === null ? 1 : batchMs),
    fee: ledger.price,
  });
  // Only a check: each of the two jobs takes its escrow from the budget when it is ordered.
  charged(ledger, call, jobEscrow(job, ledger.rules) + jobEscrow(finishing(job), ledger.rules));
  const before = ledger.count('computations');
  if (before >= computationCountMax) throw new Declined('MACHINE_BUSY');
  ledger.task(jobId(job)).set({ kind: 'compute', job, answer: deferAnswer(ledger, call, before) });
  enqueue(ledger, jobId(job));
  return [];
};

const clock: BuiltIn = (ledger, call) => {
  mark('U27');
  const timeMs = asWhole(fieldsOf(call.message, ['wake']).timeMs, 'timeMs', timeMsMax);
  const first = Math.floor(Math.max(timeMs, ledger.timeMs) / 1_000);
  for (let second = first; second <= first + lateSecondsMax; second++) {
    const waiting = ledger.wake(second).get() ?? [];
    if (waiting.length >= waitingCountMax) continue;
    setTimers(ledger, second, [...waiting, deferAnswer(ledger, call, waiting.length)]);
    return [];
  }
  throw new Declined('MACHINE_BUSY');
};

const random: BuiltIn = (ledger, call) => {
  mark('U28');
  fieldsOf(call.message, ['draw']);
  const waiting = ledger.random().get() ?? [];
  if (waiting.length >= waitingCountMax) throw new Declined('MACHINE_BUSY');
  ledger
    .random()
    .set([
      ...waiting,
      { answer: deferAnswer(ledger, call, waiting.length), height: ledger.height },
    ]);
  return [];
};

const drop: BuiltIn = (ledger, call) => {
  mark('U29');
  if (call.message.tokens > 0n) expected('no tokens');
  return answer(ledger, call);
};

export const builtIns: Readonly<Record<BuiltInName, BuiltIn>> = {
  create,
  admin,
  compute,
  clock,
  random,
  null: drop,
};
