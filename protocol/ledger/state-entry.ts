/** Decodes the state entry under a key for display. */

import { hex, sameBytes, utf8 } from '../bytes.ts';
import { tryDecode } from '../codec/codec.ts';
import { CodecError } from '../codec/error.ts';
import { unlessThrown } from '../errors.ts';
import { laneCodec } from '../lane/lane.ts';
import { legacyLaneCodec } from '../lane/legacy/lane.ts';
import { heldIn, ownedEntryCodec } from '../machine/value.ts';
import { formatCid, isCid } from '../merkle/cid.ts';
import { emptyMap, mapUpdate } from '../merkle/map.ts';
import { digestBytes, publicKeyBytes } from '../params.ts';
import { type JobState, recordCodec } from './job-record.ts';
import { machineCodec } from './machines/store.ts';
import { type RecentBlock, recentHeightCount, StateCursor, seatCodec } from './state.ts';

/** A decoded entry of the state. */
export type StateReading =
  | { readonly kind: 'account'; readonly tokens: bigint }
  | {
      readonly kind: 'job';
      readonly state: JobState;
      /** A stable code that explains why the job is in this state. */
      readonly reason: string;
      readonly includedHeight: number;
      /** Null while the job is running. */
      readonly endedHeight: number | null;
    }
  | { readonly kind: 'lane'; readonly outcome: string; readonly waves: number }
  | { readonly kind: 'seat'; readonly publicKey: Uint8Array }
  | ({ readonly kind: 'recent' } & RecentBlock)
  | { readonly kind: 'entry'; readonly text: string; readonly capabilities: number }
  | { readonly kind: 'machine'; readonly program: string; readonly lossExponent: number }
  | { readonly kind: 'nonce'; readonly used: boolean }
  | { readonly kind: 'jobs'; readonly ids: readonly Uint8Array[] };

/**
 * Decodes a key and its value from the state at a height. Returns null for kinds of keys that only the
 * ledger reads, for keys that hold nothing, and for values that the ledger never writes. A missing
 * account has no tokens, and a missing nonce is unused.
 */
export function readStateEntry(
  key: Uint8Array,
  value: Uint8Array | null,
  height: number,
): StateReading | null {
  const known = readStateKey(key);
  if (known === null) return null;
  return unlessThrown(CodecError, () => entryOf(known, key, value, height));
}

function entryOf(
  { kind, parts }: StateKey,
  key: Uint8Array,
  value: Uint8Array | null,
  height: number,
): StateReading | null {
  const cursor = new StateCursor(mapUpdate(emptyMap, [{ key, value }]));
  switch (kind) {
    case 'account':
      return { kind, tokens: cursor.tokens(parts[0]!) };
    case 'nonce':
      return { kind, used: cursor.usedNonce(parts[0]!, toNumber(parts[1]!)) };
    case 'open':
      return { kind: 'jobs', ids: cursor.open() };
    case 'ordered':
      return { kind: 'jobs', ids: cursor.ordered() };
    case 'recent': {
      const block = recentBlock(cursor, toNumber(parts[0]!), height);
      return block && { kind, ...block };
    }
    case 'job': {
      const record = value && tryDecode(recordCodec, value);
      if (record === null) return null;
      const { state, reason, includedHeight, ended } = record;
      return { kind, state, reason, includedHeight, endedHeight: ended };
    }
    case 'lane': {
      const lane = value && (tryDecode(legacyLaneCodec, value) ?? tryDecode(laneCodec, value));
      return lane && { kind, outcome: lane.outcome, waves: lane.waves.length };
    }
    case 'entry': {
      const entry = value && ownedEntryCodec.decode(value);
      return entry && { kind, text: entry.value.text, capabilities: heldIn(entry).length };
    }
    case 'machine': {
      const machine = value && machineCodec.decode(value);
      if (machine === null || !isCid(machine.program)) return null;
      return { kind, program: formatCid(machine.program), lossExponent: machine.lossExponent };
    }
    case 'seat': {
      const seat = value && tryDecode(seatCodec, value);
      return seat && { kind, publicKey: seat.publicKey };
    }
    default:
      return null;
  }
}

/** The block at an index of the ring buffer: the higher of the last two matching heights in the state. */
function recentBlock(cursor: StateCursor, place: bigint, height: number): RecentBlock | null {
  if (place >= BigInt(recentHeightCount)) return null;
  const turn = Math.floor(height / recentHeightCount) * recentHeightCount;
  for (const base of [turn, turn - recentHeightCount]) {
    const at = base + Number(place);
    const found = at < 0 || at > height ? null : cursor.recent(at);
    if (found !== null) return found;
  }
  return null;
}

// Parse keys of the state, and format them as text.

/** A part of a key: bytes, written in hexadecimal, or 8 bytes, written as a decimal number. */
type KeyField = { readonly bytes: number; readonly decimal: boolean };

const digest: KeyField = { bytes: digestBytes, decimal: false };
const publicKey: KeyField = { bytes: publicKeyBytes, decimal: false };
const number: KeyField = { bytes: 8, decimal: true };
/** The rest of a key: a string, percent-encoded as in a URL. */
const name: KeyField = { bytes: 0, decimal: false };

/** Parts of the keys of each kind, as `stateKeys` makes them. */
const kinds = {
  job: [digest],
  lane: [digest, number],
  certified: [digest, number],
  account: [publicKey],
  seat: [number],
  /** The number is the block's height modulo the number of heights that are remembered. */
  recent: [number],
  nonce: [publicKey, number],
  expiries: [number],
  expiry: [number, number],
  ordered: [],
  open: [],
  due: [number],
  undrawn: [],
  drawn: [],
  leaving: [number],
  epoch: [],
  seats: [digest],
  members: [],
  heard: [],
  changes: [],
  bonds: [],
  sets: [],
  machine: [digest],
  entry: [digest, name],
  batch: [number],
  revoked: [digest],
  task: [digest],
  result: [digest],
  queue: [number],
  wake: [number],
  timers: [number, number],
  'timer-scan': [],
  random: [],
  counters: [],
  switched: [],
  skipped: [],
  admissions: [],
  motions: [],
  expelled: [],
  restricted: [],
  limits: [],
  'limit-votes': [],
  charge: [publicKey, number],
  excess: [],
  behind: [name],
  'due-pages': [number],
  'due-page': [number, number],
  inbox: [digest, number],
  finished: [],
  earners: [digest],
  table: [digest],
  'table-queue': [digest],
  'table-run': [digest],
  'table-eras': [digest],
  'table-approvals': [digest],
  /** The number is the record's number modulo the number of records that are kept. */
  transition: [digest, number],
  'tables-due': [number],
  'table-bytes': [],
  'table-places': [],
  'table-waiting': [number],
  'scan-places': [],
  'scan-waiting': [number],
  order: [digest, publicKey, number],
  'table-orders': [digest],
  'order-page': [digest, number],
  'order-room': [digest],
  'table-group': [digest],
  'table-profile': [digest],
  'table-schedule': [digest],
  'table-wake': [number],
  'table-wake-link': [digest],
  'table-wakes': [number, number],
  outcomes: [digest, publicKey],
  outcome: [digest, publicKey, number],
  'outcome-sweep': [],
} as const satisfies Readonly<Record<string, readonly KeyField[]>>;

/** The kind of entry that a state key refers to. */
export type StateKeyKind = keyof typeof kinds;
export const stateKeyKinds = Object.keys(kinds) as readonly StateKeyKind[];

/** A parsed key. */
export type StateKey = {
  readonly kind: StateKeyKind;
  /** Its parts in order, as bytes. */
  readonly parts: readonly Uint8Array[];
};

/** Parses a key; null for bytes that the ledger never writes to. */
export function readStateKey(key: Uint8Array): StateKey | null {
  for (const kind of stateKeyKinds) {
    const front = frontOf(kind);
    const parts: readonly KeyField[] = kinds[kind];
    const length = parts.reduce((sum, { bytes }) => sum + bytes, front.length);
    const fits = parts.includes(name) ? key.length > length : key.length === length;
    if (!fits || !sameBytes(key.subarray(0, front.length), front)) continue;
    let at = front.length;
    return { kind, parts: parts.map(({ bytes }) => key.subarray(at, (at += bytes || key.length))) };
  }
  return null;
}

/**
 * Formats a key as a string: `account/2f…`, `job/9c…`, `lane/9c…/0`, `seat/3`, `open`. Numbers are
 * decimal and other bytes are hexadecimal. A key of unknown kind is hexadecimal throughout. Different
 * keys give different strings.
 */
export function formatStateKey(key: Uint8Array): string {
  const known = readStateKey(key);
  if (known === null) return hex(key);
  const { kind, parts } = known;
  const shapes: readonly KeyField[] = kinds[kind];
  const words = parts.map((part, at) =>
    shapes[at] === name ? escaped(part) : shapes[at]!.decimal ? `${toNumber(part)}` : hex(part),
  );
  return [kind, ...words].join('/');
}

function escaped(text: Uint8Array): string {
  return String.fromCharCode(...text).replace(
    /[^\w./-]/g,
    (byte) => `%${hex(Uint8Array.of(byte.charCodeAt(0)))}`,
  );
}

function frontOf(kind: StateKeyKind): Uint8Array {
  return utf8(kinds[kind].length === 0 ? kind : `${kind}/`);
}

/** Reads 8 bytes of a key as a number. */
export function toNumber(bytes: Uint8Array): bigint {
  return new DataView(bytes.buffer, bytes.byteOffset, 8).getBigUint64(0);
}
