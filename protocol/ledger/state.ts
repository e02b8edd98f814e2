/** Typed access to the state: accounts, jobs, lanes and recent blocks under one root. */

import { seatShape } from '../account/seat.ts';
import { assert, mark, present } from '../assert.ts';
import { byteText, concatBytes, type Hex, utf8 } from '../bytes.ts';
import { type Codec, codec } from '../codec/codec.ts';
import {
  bigUint,
  fixedBytes,
  list,
  nullable,
  type ShapeOf,
  struct,
  text,
  uint,
} from '../codec/schema.ts';
import { writeUint64 } from '../crypto/hash.ts';
import { type LaneState, laneCodec } from '../lane/lane.ts';
import { type LegacyLane, legacyLaneCodec } from '../lane/legacy/lane.ts';
import { type MapScan, mapGet, mapScan, mapUpdate, type StateMap } from '../merkle/map.ts';
import {
  digestBytes,
  heightMax,
  openJobCountMax,
  publicKeyBytes,
  seatCountMax,
  timeMsMax,
  viewMax,
} from '../params.ts';
import { decodedValue } from './decoded-values.ts';
import {
  changesCodec,
  type Epoch,
  epochCodec,
  type HeldBond,
  heardCodec,
  heldBondsCodec,
  type KeptSet,
  keptSetsCodec,
  type Member,
  membersCodec,
  type SeatChange,
} from './epoch-record.ts';
import type { LedgerEvent } from './events.ts';
import { type Seat, seatSetCodec, tokensMax } from './genesis.ts';
import { type JobRecord, recordCodec } from './job-record.ts';

/** How many recent heights the state remembers, for their anchors, proposers and views. */
export const recentHeightCount = 8_192;

const recentShape = struct({
  height: uint(heightMax),
  hash: fixedBytes(digestBytes),
  view: uint(viewMax),
  timeMs: uint(timeMsMax),
  proposer: uint(seatCountMax - 1),
});
/** What the state remembers of a recent block. */
export type RecentBlock = ShapeOf<typeof recentShape>;

const recentCodec: Codec<RecentBlock> = codec('recent block', 128, recentShape);
const tokensCodec = codec('tokens', 16, bigUint(tokensMax));
const timeCodec = codec('time', 16, uint(timeMsMax));
const idsCodec = codec(
  'job ids',
  openJobCountMax * 40 + 16,
  list(fixedBytes(digestBytes), openJobCountMax),
);
const laneRefShape = struct({ job: fixedBytes(digestBytes), lane: uint(seatCountMax - 1) });
/** A lane of an open job, identified by its index in the job. */
export type LaneRef = ShapeOf<typeof laneRefShape>;
/**
 * The maximum length of an array. No rule bounds these lists: the lanes of all open jobs can be due in
 * the same tick, along with stale deadlines of ended lanes, and a block cannot refuse them.
 */
const laneRefCountMax = 2 ** 32 - 1;
const laneRefsCodec = codec(
  'lanes',
  laneRefCountMax * 48,
  list(laneRefShape, laneRefCountMax),
  3 * laneRefCountMax + 1,
);
const chargeShape = struct({ tokens: bigUint(tokensMax), failure: nullable(text(64)) });
/** What an ordered transaction paid, and the code with which one of its actions failed. */
export type Charge = ShapeOf<typeof chargeShape>;
export const chargeCodec: Codec<Charge> = codec('charge', 96, chargeShape);
const countCodec = codec('count', 16, uint(2 ** 32));
const nonceNameCodec = codec('nonce name', 64, fixedBytes(publicKeyBytes + 8));
export const seatCodec: Codec<Seat> = codec('seat', 256, seatShape);

/** A key of the state: an ASCII tag, and the parts of a name. A number takes 8 bytes, big-endian. */
export function stateKey(tag: string, ...parts: readonly (Uint8Array | number)[]): Uint8Array {
  let length = tag.length;
  for (const part of parts) length += typeof part === 'number' ? 8 : part.length;
  const key = new Uint8Array(length);
  let at = 0;
  for (; at < tag.length; at++) key[at] = tag.charCodeAt(at);
  for (const part of parts) {
    if (typeof part === 'number') writeUint64(key, at, part);
    else key.set(part, at);
    at += typeof part === 'number' ? 8 : part.length;
  }
  return key;
}

/** Keys of the state, each a tag and a name. */
export const stateKeys = {
  job: (id: Uint8Array) => stateKey('job/', id),
  lane: (id: Uint8Array, lane: number) => stateKey('lane/', id, lane),
  certified: (id: Uint8Array, lane: number) => stateKey('certified/', id, lane),
  account: (key: Uint8Array) => stateKey('account/', key),
  seat: (index: number) => stateKey('seat/', index),
  recent: (height: number) => stateKey('recent/', height % recentHeightCount),
  nonce: (submitter: Uint8Array, nonce: bigint) => stateKey('nonce/', submitter, uint64Big(nonce)),
  /** How many nonces expire at the end of a second of running time, and which ones. */
  expiries: (second: number) => stateKey('expiries/', second),
  expiry: (second: number, place: number) => stateKey('expiry/', second, place),
  /** Removed together with the nonce. */
  charge: (account: Uint8Array, nonce: bigint) => stateKey('charge/', account, uint64Big(nonce)),
  ordered: () => utf8('ordered'),
  open: () => utf8('open'),
  /** From rules 2: the lanes to check at a given tick, and the lanes that a block draws. */
  due: (tick: number) => stateKey('due/', tick),
  duePages: (tick: number) => stateKey('due-pages/', tick),
  duePage: (tick: number, page: number) => stateKey('due-page/', tick, page),
  undrawn: () => utf8('undrawn'),
  drawn: () => utf8('drawn'),
  /** Jobs whose records leave the state at a height. */
  leaving: (height: number) => stateKey('leaving/', height),
  /** In networks whose seats can change: the epoch, seat sets by digest, and pending changes. */
  epoch: () => utf8('epoch'),
  seats: (digest: Uint8Array) => stateKey('seats/', digest),
  members: () => utf8('members'),
  changes: () => utf8('changes'),
  bonds: () => utf8('bonds'),
  heard: () => utf8('heard'),
  sets: () => utf8('sets'),
  /** From rules 6: the chain time that jumps have skipped. */
  skipped: () => utf8('skipped'),
};

// Reading the `buffer` of each new short array would move that array out of the heap, which is slow.
const wordBytes = new Uint8Array(8);
const wordView = new DataView(wordBytes.buffer);

export function uint64Big(value: bigint): Uint8Array {
  wordView.setBigUint64(0, value);
  return wordBytes.slice();
}

/** A new value, or null. It is encoded once, after the last change of a block. */
type EntryChange = {
  readonly key: Uint8Array;
  readonly value: unknown;
  readonly encode: Codec<never>['encode'];
};

const write = ({ value, encode }: EntryChange) => (value === null ? null : encode(value as never));

/** The work of a block so far, under rules with weights. A failed attempt does not roll it back. */
export type BlockLoad = {
  weight: number;
  /**
   * The part of that weight that comes from all transactions, and from transactions that are not free.
   */
  transactions: number;
  priced: number;
  /** By id: the jobs whose ending is already included in the weight, and the jobs that hit a bug. */
  readonly weighed: Set<Hex>;
  readonly faulted: Map<Hex, Uint8Array>;
};

/** One entry of the state. Null stands for an absent entry. */
export type StatePlace<T> = {
  get(): T | null;
  /** For an entry that the rules guarantee. @throws AssertionError that names the entry, if it is absent */
  existing(): T;
  set(value: T | null): void;
};

/** A view of the state: a map, and the changes that a block is making to it. */
export class StateCursor {
  readonly #base: StateMap;
  readonly #changes = new Map<string, EntryChange>();
  /** From rules 2: the lanes that the current block has changed, in order. */
  readonly touched = new Map<string, LaneRef>();
  /** What the current block has done, for the indexes of nodes. A failed attempt leaves no events. */
  readonly events: LedgerEvent[] = [];
  /** The number of transactions that the current block has ordered. */
  transactions = 0;
  /** Entries read or written, including in failed attempts: a measure of time that needs no clock. */
  work = 0;
  /** Null outside of a block, and under rules without weights. */
  load: BlockLoad | null = null;
  /** Whether each attempt must encode what it has written. */
  isCareful = false;
  /** During an attempt: the previous value of each entry that the attempt changed. */
  #before: Map<string, EntryChange | undefined> | null = null;
  #skippedMs: number | null = null;

  constructor(base: StateMap) {
    this.#base = base;
  }

  #get<T>(format: Codec<T>, key: Uint8Array): T | null {
    this.work++;
    const name = byteText(key);
    const changed = this.#changes.get(name);
    if (changed !== undefined) return changed.value as T | null;
    const bytes = mapGet(this.#base, key, name);
    return bytes === null ? null : decodedValue(bytes, format.decode);
  }

  #put<T>({ encode }: Codec<T>, key: Uint8Array, value: T | null): void {
    this.work++;
    const name = byteText(key);
    if (this.#before?.has(name) === false) this.#before.set(name, this.#changes.get(name));
    this.#changes.set(name, { key, value, encode });
  }

  /**
   * Makes a change atomically: if it throws or returns the code of a refusal, the cursor is rolled
   * back. Costs no more than the change itself. Attempts can be nested.
   */
  attempt(change: () => string | null): string | null {
    const outer = this.#before;
    const before = new Map<string, EntryChange | undefined>();
    const touched = this.touched.size;
    const transactions = this.transactions;
    const events = this.events.length;
    let refusal: string | null | undefined;
    this.#before = before;
    try {
      refusal = change();
      return refusal;
    } finally {
      this.#before = outer;
      for (const [name, old] of before)
        if (refusal === null) {
          if (outer?.has(name) === false) outer.set(name, old);
        } else if (old === undefined) this.#changes.delete(name);
        else this.#changes.set(name, old);
      if (refusal !== null) this.transactions = transactions;
      if (refusal !== null) this.events.length = events;
      if (refusal !== null && this.touched.size > touched)
        for (const lane of [...this.touched.keys()].slice(touched)) this.touched.delete(lane);
    }
  }

  /** Encodes what the current attempt has written, so that it fails now if `finish` would fail later. */
  encodeAttempt(): void {
    for (const name of this.#before?.keys() ?? []) write(this.#changes.get(name)!);
  }

  /** An entry whose key and codec belong to a module. */
  place<T>(format: Codec<T>, key: Uint8Array): StatePlace<T> {
    return {
      get: () => this.#get(format, key),
      existing: () => present(this.#get(format, key), `the state's entry "${format.name}"`),
      set: (value) => this.#put(format, key, value),
    };
  }

  /** Scans the keys that the state had before this cursor's changes. */
  scanBase(scan: MapScan): Uint8Array | null {
    return mapScan(this.#base, scan);
  }

  /** The chain time that jumps have skipped (`time-jump.ts`). It is read once, and is not `work`. */
  skippedMs(): number {
    if (this.#skippedMs !== null) return this.#skippedMs;
    const bytes = mapGet(this.#base, stateKeys.skipped());
    return (this.#skippedMs = bytes === null ? 0 : decodedValue(bytes, timeCodec.decode));
  }
  setSkippedMs(skippedMs: number): void {
    assert(this.#before === null, 'a jump is never rolled back');
    this.#skippedMs = skippedMs;
    this.#put(timeCodec, stateKeys.skipped(), skippedMs);
  }
  /** Converts a chain time that is not before the last jump to running time. */
  runningMs(timeMs: number): number {
    mark('L66');
    return timeMs - this.skippedMs();
  }

  job(id: Uint8Array): JobRecord | null {
    return this.#get(recordCodec, stateKeys.job(id));
  }
  setJob(id: Uint8Array, record: JobRecord | null): void {
    this.#put(recordCodec, stateKeys.job(id), record);
  }

  hasLane(id: Uint8Array, lane: number): boolean {
    const key = stateKeys.lane(id, lane);
    const changed = this.#changes.get(byteText(key));
    return changed === undefined ? mapGet(this.#base, key) !== null : changed.value !== null;
  }

  /** A lane of rules 1; for later rules, use `hidden`. Kept for the library's users. */
  lane(id: Uint8Array, lane: number): LegacyLane | null {
    return this.#get(legacyLaneCodec, stateKeys.lane(id, lane));
  }
  setLane(id: Uint8Array, lane: number, state: LegacyLane | null): void {
    this.#put(legacyLaneCodec, stateKeys.lane(id, lane), state);
  }

  /** A lane of rules 2 and later. Kept for the library's users: the ledger itself uses `laneEntry`. */
  hidden(id: Uint8Array, lane: number): LaneState | null {
    return this.#get(laneCodec, stateKeys.lane(id, lane));
  }
  setHidden(id: Uint8Array, lane: number, state: LaneState): void {
    this.#put(laneCodec, stateKeys.lane(id, lane), state);
  }

  /** The lanes that are due for a check in a tick of running time. */
  due(tick: number): readonly LaneRef[] {
    return this.#get(laneRefsCodec, stateKeys.due(tick)) ?? [];
  }
  setDue(tick: number, lanes: readonly LaneRef[]): void {
    this.#put(laneRefsCodec, stateKeys.due(tick), lanes.length === 0 ? null : lanes);
  }

  /** Under rules with weights: full pages of due lanes, and the number of pages in a tick. */
  duePage(tick: number, page: number) {
    return this.place(laneRefsCodec, stateKeys.duePage(tick, page));
  }
  duePages(tick: number) {
    return this.place(countCodec, stateKeys.duePages(tick));
  }

  /** The lanes for which the next block draws another wave, and the lanes that this block drew. */
  undrawn(): readonly LaneRef[] {
    return this.#get(laneRefsCodec, stateKeys.undrawn()) ?? [];
  }
  setUndrawn(lanes: readonly LaneRef[]): void {
    this.#put(laneRefsCodec, stateKeys.undrawn(), lanes.length === 0 ? null : lanes);
  }
  drawn(): readonly LaneRef[] {
    return this.#get(laneRefsCodec, stateKeys.drawn()) ?? [];
  }
  setDrawn(lanes: readonly LaneRef[]): void {
    this.#put(laneRefsCodec, stateKeys.drawn(), lanes.length === 0 ? null : lanes);
  }

  /** Jobs whose records leave the state at a height. */
  leaving(height: number): readonly Uint8Array[] {
    return this.#get(idsCodec, stateKeys.leaving(height)) ?? [];
  }
  setLeaving(height: number, ids: readonly Uint8Array[]): void {
    this.#put(idsCodec, stateKeys.leaving(height), ids.length === 0 ? null : ids);
  }

  tokens(key: Uint8Array): bigint {
    return this.#get(tokensCodec, stateKeys.account(key)) ?? 0n;
  }
  setTokens(key: Uint8Array, tokens: bigint): void {
    assert(tokens >= 0n, 'no account is overdrawn');
    this.#put(tokensCodec, stateKeys.account(key), tokens === 0n ? null : tokens);
  }

  seat(index: number): Seat | null {
    return this.#get(seatCodec, stateKeys.seat(index));
  }
  setSeat(index: number, seat: Seat | null): void {
    this.#put(seatCodec, stateKeys.seat(index), seat);
  }

  /** Null in networks whose seats never change. */
  epoch(): Epoch | null {
    return this.#get(epochCodec, stateKeys.epoch());
  }
  setEpoch(epoch: Epoch): void {
    this.#put(epochCodec, stateKeys.epoch(), epoch);
  }
  /** A set of seats of this or another epoch, by its digest. */
  seats(digest: Uint8Array): readonly Seat[] | null {
    return this.#get(seatSetCodec, stateKeys.seats(digest));
  }
  setSeats(digest: Uint8Array, seats: readonly Seat[] | null): void {
    this.#put(seatSetCodec, stateKeys.seats(digest), seats);
  }
  /** The members of the next epoch, in the order of their seats. */
  members(): readonly Member[] {
    return this.#get(membersCodec, stateKeys.members()) ?? [];
  }
  setMembers(members: readonly Member[]): void {
    this.#put(membersCodec, stateKeys.members(), members);
  }
  changes(): readonly SeatChange[] {
    return this.#get(changesCodec, stateKeys.changes()) ?? [];
  }
  setChanges(changes: readonly SeatChange[]): void {
    this.#put(changesCodec, stateKeys.changes(), changes.length === 0 ? null : changes);
  }
  bonds(): readonly HeldBond[] {
    return this.#get(heldBondsCodec, stateKeys.bonds()) ?? [];
  }
  setBonds(bonds: readonly HeldBond[]): void {
    this.#put(heldBondsCodec, stateKeys.bonds(), bonds.length === 0 ? null : bonds);
  }
  heard(): readonly number[] {
    return this.#get(heardCodec, stateKeys.heard()) ?? [];
  }
  setHeard(seats: readonly number[]): void {
    this.#put(heardCodec, stateKeys.heard(), seats.length === 0 ? null : seats);
  }
  sets(): readonly KeptSet[] {
    return this.#get(keptSetsCodec, stateKeys.sets()) ?? [];
  }
  setSets(sets: readonly KeptSet[]): void {
    this.#put(keptSetsCodec, stateKeys.sets(), sets);
  }

  /** The block at a height, if it is recent enough and below the one being made. */
  recent(height: number): RecentBlock | null {
    const found = this.#get(recentCodec, stateKeys.recent(height));
    return found !== null && found.height === height ? found : null;
  }
  setRecent(block: RecentBlock): void {
    this.#put(recentCodec, stateKeys.recent(block.height), block);
  }

  /** Jobs that the last block ordered and that await their draw, in order. */
  ordered(): readonly Uint8Array[] {
    return this.#get(idsCodec, stateKeys.ordered()) ?? [];
  }
  setOrdered(ids: readonly Uint8Array[]): void {
    this.#put(idsCodec, stateKeys.ordered(), ids.length === 0 ? null : ids);
  }

  /** Jobs that have not ended, in the order of their inclusion. */
  open(): readonly Uint8Array[] {
    return this.#get(idsCodec, stateKeys.open()) ?? [];
  }
  setOpen(ids: readonly Uint8Array[]): void {
    this.#put(idsCodec, stateKeys.open(), ids.length === 0 ? null : ids);
  }

  usedNonce(submitter: Uint8Array, nonce: bigint): boolean {
    return this.#get(timeCodec, stateKeys.nonce(submitter, nonce)) !== null;
  }
  useNonce(submitter: Uint8Array, nonce: bigint, untilMs: number): void {
    this.#put(timeCodec, stateKeys.nonce(submitter, nonce), untilMs);
    const second = this.#expirySecond(untilMs);
    const place = this.noncesIn(second);
    const name = concatBytes(submitter, uint64Big(nonce));
    this.#put(nonceNameCodec, stateKeys.expiry(second, place), name);
    this.#put(countCodec, stateKeys.expiries(second), place + 1);
  }
  /** How many nonces expire in the same second as `untilMs`. */
  noncesUntil(untilMs: number): number {
    return this.noncesIn(this.#expirySecond(untilMs));
  }
  noncesIn(second: number): number {
    return this.#get(countCodec, stateKeys.expiries(second)) ?? 0;
  }
  /**
   * The second of running time after which a nonce is forgotten. It ends no earlier than the second of the
   * deadline, which expiry proofs rely on.
   */
  #expirySecond(untilMs: number): number {
    mark('L67');
    return Math.floor(untilMs / 1000) - Math.floor(this.skippedMs() / 1000);
  }
  /** What the transaction with this nonce was charged, if it failed or paid more than its `price`. */
  charge(account: Uint8Array, nonce: bigint) {
    return this.place(chargeCodec, stateKeys.charge(account, nonce));
  }
  /** Removes the nonces that expire at the end of a second, or only the last `most` of them. */
  forgetNonces(second: number, most = Number.MAX_SAFE_INTEGER): void {
    const count = this.noncesIn(second);
    const left = Math.max(0, count - most);
    for (let place = left; place < count; place++) {
      const key = stateKeys.expiry(second, place);
      const name = this.#get(nonceNameCodec, key);
      assert(name !== null, 'a counted nonce has a name');
      const nonce = new DataView(name.buffer, name.byteOffset + publicKeyBytes, 8).getBigUint64(0);
      const account = name.subarray(0, publicKeyBytes);
      this.#put(timeCodec, stateKeys.nonce(account, nonce), null);
      if (hasWeights(this) && this.charge(account, nonce).get())
        this.charge(account, nonce).set(null);
      this.#put(nonceNameCodec, key, null);
    }
    if (count > 0) this.#put(countCodec, stateKeys.expiries(second), left > 0 ? left : null);
  }

  /** Returns the map with all changes applied. */
  finish(): StateMap {
    const changes = [...this.#changes.values()].map((one) => ({ key: one.key, value: write(one) }));
    return mapUpdate(this.#base, changes);
  }
}

/** During a block: whether its rules limit blocks by weight, as all rules from version 4 do. */
export function hasWeights(cursor: StateCursor): cursor is StateCursor & { load: BlockLoad } {
  return cursor.load !== null;
}
