/** What the state stores about machines, and under which keys. */

import { utf8 } from '../../bytes.ts';
import { type Codec, codec } from '../../codec/codec.ts';
import { addressShape, tokensShape } from '../../codec/common.ts';
import {
  bool,
  extended,
  fixedBytes,
  list,
  nullable,
  oneOf,
  type ShapeOf,
  struct,
  text,
  uint,
} from '../../codec/schema.ts';
import { hash } from '../../crypto/hash.ts';
import { adversaryShares } from '../../job/job.ts';
import { hintsShape } from '../../machine/shared-lane.ts';
import { detailShape } from '../../machine/turn.ts';
import type { Owner } from '../../machine/update.ts';
import { type Batch, batchCodec, methodsShape, ownedEntryCodec } from '../../machine/value.ts';
import { digestBytes, heightMax, lossExponentMax } from '../../params.ts';
import type { LedgerRules } from '../chain.ts';
import { machinePrice } from '../contract-calls.ts';
import { type StateCursor, stateKey } from '../state.ts';
import { cid, entriesOf, serial, type TaskLedger, taskStore } from '../tasks/store.ts';

/** The maximum number of batches waiting for one machine, for one clock second, or for random numbers. */
export const waitingCountMax = 256;
/** From version 4: the maximum number of batches waiting for one machine, and stored under one key. */
export const inboxCountMax = 2_048;
export const inboxPageCount = 128;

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
  adversary: oneOf(adversaryShares),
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

export const machineKeys = {
  machine: (address: Uint8Array) => stateKey('machine/', address),
  entry: (address: Uint8Array, key: string) => stateKey('entry/', address, utf8(key)),
  batch: (number: number) => stateKey('batch/', number),
  revoked: (maker: Uint8Array, tag: string) => stateKey('revoked/', hash('link', maker, tag)),
  wake: (second: number) => stateKey('wake/', second),
  random: () => utf8('random'),
  inbox: (address: Uint8Array, page: number) => stateKey('inbox/', address, page),
};

const revokedCodec = /* @__PURE__ */ codec('deposit', 16, tokensShape);
const wakeCodec = codec('wakes', 4_096, list(serial, waitingCountMax));
const randomCodec = codec(
  'random',
  8_192,
  list(struct({ answer: serial, height: uint(heightMax) }), waitingCountMax),
);
const inboxCodec = codec('inbox', 8_192, list(waitingShape, inboxPageCount, 1));

/** The part of the state that machines use. Each accessor returns an entry with `get` and `set`. */
export function machineStore(cursor: StateCursor) {
  return {
    ...taskStore(cursor),
    machine: entriesOf(cursor, machineCodec, machineKeys.machine),
    entry: entriesOf(cursor, ownedEntryCodec, machineKeys.entry),
    batch: entriesOf(cursor, batchCodec, machineKeys.batch),
    /** The deposit for a revocation, which stays in the state forever. */
    revoked: entriesOf(cursor, revokedCodec, machineKeys.revoked),
    wake: entriesOf(cursor, wakeCodec, machineKeys.wake),
    random: entriesOf(cursor, randomCodec, machineKeys.random),
    inbox: entriesOf(cursor, inboxCodec, machineKeys.inbox),
  };
}

export type MachineStore = ReturnType<typeof machineStore>;

/** The machine store, together with the context of the block that is being applied. */
export type MachineLedger = MachineStore & TaskLedger;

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
