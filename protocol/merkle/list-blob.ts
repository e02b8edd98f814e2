/** Lists that are addressed by their Merkle root, and their wire encoding. */
import { assert, mark } from '../assert.ts';
import { hex, sameBytes } from '../bytes.ts';
import { codec } from '../codec/codec.ts';
import { bytesUpTo, list } from '../codec/schema.ts';
import { sha256 } from '../crypto/hash.ts';
import { recent } from '../lru.ts';
import { cidBytes, itemCountMax } from '../params.ts';
import { atOnce, type Resumable, stretchHashCount } from '../steps.ts';
import { type Cid, cidCodec, cidDigest, isCid, listCid, listCodec } from './cid.ts';
import { leafHash, listRoot } from './list.ts';
import { listTreeStretches } from './tree.ts';

/** Limits of a list: number of entries, bytes per entry, and total encoded bytes. */
export const listEntryCountMax = itemCountMax + 1;
export const listEntryBytesMax = 1_024;
export const listBlobBytesMax = 40 * 1024 * 1024;

assert(itemCountMax * (cidBytes + 2) + 16 <= listBlobBytesMax, 'a list holds the ids of all items');

/** The canonical encoding of a list: its entries in order. {@link readListStretches} reads it too. */
export const listBlobCodec = codec(
  'list',
  listBlobBytesMax,
  list(bytesUpTo(listEntryBytesMax), listEntryCountMax),
  listEntryCountMax + 1,
);

/** Size of the cache of verified lists. */
const checkedCountMax = 1_024;

/**
 * Cache of verified lists, by the flat hash of their bytes: a node verifies the same list several
 * times, and a flat hash costs a twentieth of the root.
 */
const checked = recent<string>(checkedCountMax);

/** The entries of a list, read from its bytes on demand. */
export type PackedList = {
  readonly count: number;
  /** A copy of an entry. */
  readonly entry: (index: number) => Uint8Array;
};

/** A list with its content id and its encoding. */
export type ListBlob = { readonly cid: Cid; readonly bytes: Uint8Array };

/** A list with its content id and its encoding. @throws CodecError beyond the limits. */
export function listBlob(entries: readonly Uint8Array[]): ListBlob {
  return atOnce(listBlobStretches(entries));
}

/** The same, computed incrementally; the list counts as verified from then on. */
export function* listBlobStretches(entries: readonly Uint8Array[]): Resumable<ListBlob> {
  let length = headBytes(entries.length);
  for (const entry of entries) length += headBytes(entry.length) + entry.length;
  const sized = entries.every((entry) => entry.length <= listEntryBytesMax);
  if (!sized || entries.length > listEntryCountMax || length > listBlobBytesMax)
    return { cid: listCid(listRoot([])), bytes: listBlobCodec.encode(entries) }; // This throws.
  yield;
  const bytes = new Uint8Array(length);
  let at = writeHead(bytes, 0, arrayMajor, entries.length);
  for (let index = 0; index < entries.length; index++) {
    const entry = entries[index]!;
    at = writeHead(bytes, at, bytesMajor, entry.length);
    bytes.set(entry, at);
    at += entry.length;
    if (index % (8 * stretchHashCount) === 8 * stretchHashCount - 1) yield;
  }
  const cid = listCid(yield* rootStretches(entries.length, (index) => entries[index]!));
  yield;
  checked.set(hex(cid), hex(sha256(bytes)));
  return { cid, bytes };
}

/**
 * The entries of the list with a content id, or null if the bytes do not match. Never throws.
 * @see spec/protocol/merkle.md M30
 */
export function verifyListBlob(cid: Uint8Array, bytes: Uint8Array): readonly Uint8Array[] | null {
  const read = atOnce(readListStretches(cid, bytes));
  return read === null ? null : Array.from({ length: read.count }, (_, at) => read.entry(at));
}

/** Whether bytes are the list with a content id. Never throws. */
export function isListBlob(cid: Uint8Array, bytes: Uint8Array): boolean {
  const known = checked.get(hex(cid));
  if (known !== undefined && known === hex(sha256(bytes))) return true;
  return atOnce(readListStretches(cid, bytes)) !== null;
}

/**
 * Reads and verifies a list incrementally. The bytes must not change while the list is in use.
 * @see spec/protocol/merkle.md M30
 */
export function* readListStretches(
  cid: Uint8Array,
  bytes: Uint8Array,
): Resumable<PackedList | null> {
  mark('M30');
  if (!isCid(cid) || cidCodec(cid) !== listCodec || bytes.length > listBlobBytesMax) return null;
  const ends = yield* entryEnds(bytes);
  if (ends === null) return null;
  const entryAt = (index: number): Uint8Array => {
    const before = index === 0 ? headBytes(ends.length) : ends[index - 1]!;
    const end = ends[index]!;
    // The head has minimal length, so its length follows from the total.
    return bytes.subarray(end - contentBytes(end - before), end);
  };
  yield;
  const flat = hex(sha256(bytes));
  yield;
  const name = hex(cid);
  if (checked.get(name) !== flat) {
    const root = yield* rootStretches(ends.length, entryAt);
    if (!sameBytes(root, cidDigest(cid))) return null;
    checked.set(name, flat);
  }
  return { count: ends.length, entry: (index) => entryAt(index).slice() };
}

function* rootStretches(
  count: number,
  entryAt: (index: number) => Uint8Array,
): Resumable<Uint8Array> {
  if (count === 0) return listRoot([]);
  const tree = yield* listTreeStretches(count, (index, target, at) => {
    target.set(leafHash(entryAt(index)), at);
  });
  return tree.root;
}

/** Where each entry ends, or null for bytes that are not the canonical encoding of a list. */
function* entryEnds(bytes: Uint8Array): Resumable<Uint32Array | null> {
  const count = readHead(bytes, 0, arrayMajor);
  if (count === null || count > listEntryCountMax || count > bytes.length) return null;
  const ends = new Uint32Array(count);
  let at = headBytes(count);
  for (let index = 0; index < count; index++) {
    const length = readHead(bytes, at, bytesMajor);
    if (length === null || length > listEntryBytesMax) return null;
    at += headBytes(length) + length;
    if (at > bytes.length) return null;
    ends[index] = at;
    if (index % (8 * stretchHashCount) === 8 * stretchHashCount - 1) yield;
  }
  return at === bytes.length ? ends : null;
}

const arrayMajor = 4;
const bytesMajor = 2;

/** Length of the shortest CBOR head for an array or a byte string. */
function headBytes(argument: number): number {
  return argument < 24 ? 1 : argument < 256 ? 2 : argument < 65_536 ? 3 : 5;
}

/** Length of an entry's content, given its `total` length including the head. */
function contentBytes(total: number): number {
  return total <= 24 ? total - 1 : total <= 257 ? total - 2 : total - 3;
}

function writeHead(bytes: Uint8Array, at: number, major: number, argument: number): number {
  const head = headBytes(argument);
  const short = head === 1 ? argument : head === 2 ? 24 : head === 3 ? 25 : 26;
  bytes[at] = major * 32 + short;
  for (let i = head - 1, rest = argument; i >= 1; i--) {
    bytes[at + i] = rest % 256;
    rest = Math.floor(rest / 256);
  }
  return at + head;
}

/**
 * The argument of the CBOR head at a position, or null if it has another type or is not minimal.
 */
function readHead(bytes: Uint8Array, at: number, major: number): number | null {
  const first = bytes[at];
  if (first === undefined || first >> 5 !== major) return null;
  const short = first & 31;
  if (short < 24) return short;
  const width = short === 24 ? 1 : short === 25 ? 2 : short === 26 ? 4 : 0;
  if (width === 0 || at + width >= bytes.length) return null;
  let argument = 0;
  for (let i = 1; i <= width; i++) argument = argument * 256 + bytes[at + i]!;
  return headBytes(argument) === 1 + width ? argument : null;
}
