/** What the state stores about machines, and under which keys. */

import { concatBytes, utf8 } from '../../bytes.ts';
import { type Codec, codec } from '../../codec/codec.ts';
import {
  bool,
  bytesUpTo,
  extended,
  fixedBytes,
  list,
  nullable,
  oneOf,
  type ShapeOf,
  struct,
  text,
  uint,
  union,
} from '../../codec/schema.ts';
import { hash, uint64 } from '../../crypto/hash.ts';
import { adversaryWords, jobShape } from '../../job/job.ts';
import { hintsShape, laneTurnCountMax, sharedBatchCountMax } from '../../machine/shared-lane.ts';
import { detailShape, turnBatchCountMax } from '../../machine/turn.ts';
import type { Owner } from '../../machine/update.ts';
import {
  addressShape,
  type Batch,
  batchCodec,
  methodsShape,
  ownedEntryCodec,
  tokensShape,
} from '../../machine/value.ts';
import {
  cidBytes,
  digestBytes,
  heightMax,
  ledgerValueBytesMax,
  lossExponentMax,
  openJobCountMax,
  seatCountMax,
  timeMsMax,
} from '../../params.ts';
import { gatherShape, partCountMax, roundShape } from '../../table/round.ts';
import type { LedgerRules } from '../chain.ts';
import { machinePrice } from '../pricing.ts';
import type { StateCursor } from '../state.ts';

/** The maximum number of batches waiting for one machine, for one clock second, or for random numbers. */
export const waitingCountMax = 256;
/** From version 4: the maximum number of batches waiting for one machine, and stored under one key. */
export const inboxCountMax = 2_048;
export const inboxPageCount = 128;

const serial = uint(2 ** 52);
const cid = fixedBytes(cidBytes);

const waitingShape = struct({
  batch: serial,
  from: addressShape,
  priority: uint(3),
  isUpgrade: bool,
});
export type WaitingBatch = ShapeOf<typeof waitingShape>;

const failureShape = struct({ code: text(64), detail: detailShape, at: uint(63) });
/** Why a batch failed, and at which of its messages. */
export type BatchFailure = ShapeOf<typeof failureShape>;

const machineFields = {
  program: cid,
  suspended: bool,
  /** Methods that any account may call. */
  published: methodsShape,
  /** Fixed for the lifetime of the machine. */
  lossExponent: uint(lossExponentMax, 1),
  adversary: oneOf(adversaryWords),
  createdHeight: uint(heightMax),
  deposit: tokensShape,
  /** Counts turns and edits. Entries that are read while it is unchanged form a consistent snapshot. */
  revision: serial,
  /** The waiting batches in order of arrival, including the batches of the running turn. */
  inbox: list(waitingShape, waitingCountMax),
  /** The job of the running turn. */
  turn: nullable(fixedBytes(digestBytes)),
  lastFailure: nullable(failureShape),
};
const machineShape = extended(machineFields, {
  /** From version 4: the number of batches that wait in pages, after those in `inbox`. */
  waiting: uint(inboxCountMax),
  hints: hintsShape,
  /** Whether the last turn had a result, which shows that seats have the program. */
  isProven: bool,
  /** Whether the administrator requested a separate lane for each turn. */
  isAlone: bool,
  isDeleted: bool,
});
const unconverted = { waiting: 0, hints: [], isProven: false, isAlone: false, isDeleted: false };
export type MachineRecord = ShapeOf<typeof machineShape>;
export const machineCodec: Codec<MachineRecord> = codec('machine', 16_384, machineShape);

const taskShape = union({
  /** Holds a snapshot, taken when the turn began, of anything that can change while it runs. */
  turn: struct({
    job: jobShape,
    machine: addressShape,
    batches: list(serial, turnBatchCountMax, 1),
    tokens: tokensShape,
    timeMs: uint(timeMsMax),
    rate: tokensShape,
  }),
  /** The job requested from `compute`, and the follow-up job that folds and renders its lanes. */
  compute: struct({ job: jobShape, answer: serial }),
  finish: struct({ job: jobShape, answer: serial, values: list(cid, seatCountMax, 1) }),
  /** Replaces `turn` from version 4. */
  shared: struct({
    job: jobShape,
    turns: list(
      struct({
        machine: addressShape,
        program: cid,
        batches: list(serial, sharedBatchCountMax, 1),
        tokens: tokensShape,
        hints: hintsShape,
      }),
      laneTurnCountMax,
      1,
    ),
    timeMs: uint(timeMsMax),
    rate: tokensShape,
  }),
  /** The jobs of a table's transition. */
  gather: struct({ job: jobShape, table: addressShape, input: gatherShape }),
  step: struct({
    job: jobShape,
    table: addressShape,
    input: roundShape,
    parts: list(cid, partCountMax, 1),
  }),
});
/** A job that the ledger orders by itself. */
export type LedgerTask = ShapeOf<typeof taskShape>;
export type TurnTask = Extract<LedgerTask, { kind: 'turn' }>;
export type SharedTask = Extract<LedgerTask, { kind: 'shared' }>;
export type TableTask = Extract<LedgerTask, { kind: 'gather' | 'step' }>;
export type ComputeTask = Extract<LedgerTask, { kind: 'compute' | 'finish' }>;

const countersShape = struct({
  /** The next serial number for machines, batches, tasks and received entries. */
  next: serial,
  /** The index of the first entry in the queue, and the index after the last. */
  head: serial,
  tail: serial,
  turns: serial,
  computations: serial,
});
type MachineCounters = ShapeOf<typeof countersShape>;
const noCounts: MachineCounters = { next: 0, head: 0, tail: 0, turns: 0, computations: 0 };

export const machineKeys = {
  machine: (address: Uint8Array) => concatBytes(utf8('machine/'), address),
  entry: (address: Uint8Array, key: string) => concatBytes(utf8('entry/'), address, utf8(key)),
  batch: (number: number) => concatBytes(utf8('batch/'), uint64(number)),
  revoked: (maker: Uint8Array, tag: string) =>
    concatBytes(utf8('revoked/'), hash('link', maker, tag)),
  task: (id: Uint8Array) => concatBytes(utf8('task/'), id),
  result: (id: Uint8Array) => concatBytes(utf8('result/'), id),
  queue: (place: number) => concatBytes(utf8('queue/'), uint64(place)),
  wake: (second: number) => concatBytes(utf8('wake/'), uint64(second)),
  random: () => utf8('random'),
  counters: () => utf8('counters'),
  inbox: (address: Uint8Array, page: number) => concatBytes(utf8('inbox/'), address, uint64(page)),
  finished: () => utf8('finished'),
  earners: (id: Uint8Array) => concatBytes(utf8('earners/'), id),
};

const revokedCodec = codec('deposit', 16, tokensShape);
const taskCodec = codec('task', 262_144, taskShape);
const resultCodec = codec('result', ledgerValueBytesMax + 8, bytesUpTo(ledgerValueBytesMax));
const queuedCodec = codec('queued', 64, addressShape);
const wakeCodec = codec('wakes', 4_096, list(serial, waitingCountMax));
const randomCodec = codec(
  'random',
  8_192,
  list(struct({ answer: serial, height: uint(heightMax) }), waitingCountMax),
);
const inboxCodec = codec('inbox', 8_192, list(waitingShape, inboxPageCount, 1));
const finishedCodec = codec('finished', 262_144, list(addressShape, openJobCountMax, 1));
const earnersCodec = codec('earners', 1024 * 1024, list(addressShape, 4 * seatCountMax));
const countersCodec = codec('counters', 64, countersShape);

/** The serial number of the next inbox entry, read from the encoded counters. */
export function nextSerialOf(counters: Uint8Array): number {
  return countersCodec.decode(counters).next;
}

/** The part of the state that machines use. Each accessor returns an entry with `get` and `set`. */
export function machineStore(cursor: StateCursor) {
  const placed =
    <T, Name extends unknown[]>(format: Codec<T>, keyOf: (...name: Name) => Uint8Array) =>
    (...name: Name) =>
      cursor.place(format, keyOf(...name));
  const counters = cursor.place(countersCodec, machineKeys.counters());
  const counts = (): MachineCounters => counters.get() ?? noCounts;
  return {
    cursor,
    machine: placed(machineCodec, machineKeys.machine),
    entry: placed(ownedEntryCodec, machineKeys.entry),
    batch: placed(batchCodec, machineKeys.batch),
    /** The deposit for a revocation, which stays in the state forever. */
    revoked: placed(revokedCodec, machineKeys.revoked),
    task: placed(taskCodec, machineKeys.task),
    /** The value that was published for a task. */
    result: placed(resultCodec, machineKeys.result),
    /** Machines and tasks that wait for their draw. */
    queue: placed(queuedCodec, machineKeys.queue),
    wake: placed(wakeCodec, machineKeys.wake),
    random: placed(randomCodec, machineKeys.random),
    inbox: placed(inboxCodec, machineKeys.inbox),
    /**
     * Tasks whose jobs have ended but that have not been applied yet, and the seats that each task
     * pays.
     */
    finished: placed(finishedCodec, machineKeys.finished),
    earners: placed(earnersCodec, machineKeys.earners),
    counts,
    /** Changes a counter. Returns its previous value. */
    count: (name: keyof MachineCounters, change = 1): number => {
      const before = counts();
      counters.set({ ...before, [name]: before[name] + change });
      return before[name];
    },
    credit: (address: Uint8Array, tokens: bigint): void => {
      if (tokens !== 0n) cursor.setTokens(address, cursor.tokens(address) + tokens);
    },
  };
}

export type MachineStore = ReturnType<typeof machineStore>;

/** The machine store, together with the context of the block that is being applied. */
export type MachineLedger = MachineStore & {
  readonly rules: LedgerRules;
  readonly price: bigint;
  readonly height: number;
  readonly timeMs: number;
};

export function machineLedger(
  cursor: StateCursor,
  { height, timeMs }: { readonly height: number; readonly timeMs: number },
  rules: LedgerRules,
): MachineLedger {
  return { ...machineStore(cursor), rules, price: machinePrice(rules), height, timeMs };
}

/** Updates a machine's record, and writes it in the format of the current rules. */
export function changeMachine(
  ledger: MachineLedger,
  address: Uint8Array,
  change: Partial<MachineRecord>,
): void {
  const before = ledger.machine(address).get()!;
  const added = ledger.rules.features.sharedLanes ? unconverted : {};
  ledger.machine(address).set({ ...added, ...before, ...change });
}

export function ownerAt(ledger: MachineLedger, address: Uint8Array): Owner {
  return {
    address,
    isAccount: ledger.machine(address).get() === null,
    tokens: ledger.cursor.tokens(address),
    entry: (key) => ledger.entry(address, key).get(),
    price: ledger.price,
  };
}

export function revoke(ledger: MachineLedger, maker: Uint8Array, tag: string): void {
  const place = ledger.revoked(maker, tag);
  place.set((place.get() ?? 0n) + ledger.price);
}

export function enqueue(store: MachineStore, name: Uint8Array): void {
  store.queue(store.count('tail')).set(name);
}

/** Stores a batch, and returns its number. */
export function holdBatch(store: MachineStore, batch: Batch): number {
  const number = store.count('next');
  store.batch(number).set(batch);
  return number;
}

export function takeBatch(store: MachineStore, number: number): Batch {
  const place = store.batch(number);
  const batch = place.get()!;
  place.set(null);
  return batch;
}
