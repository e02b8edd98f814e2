/** The nodes of a table's trie, their digests, and how a sorted list of them becomes a trie. */
import { mark } from '../../assert.ts';
import { byteText, utf8 } from '../../bytes.ts';
import { sha256OfParts, sha256Text } from '../../crypto/hash.ts';
import { type Cid, rawCid } from '../../merkle/cid.ts';
import { isDue, type Paced, pause, unpaced } from '../../pace.ts';
import { digestBytes } from '../../params.ts';
import { InvalidRow, rowValueBytesMax, utf8Length } from '../row.ts';
import { bitAt, type PathPrefix, pathBytesMax, prefixOf, sharedBits } from './path.ts';

export const trieBytesMax = 2 ** 44;
/** The first byte of what is hashed. */
export const trieTags = { row: 0x10, branch: 0x11, root: 0x12 } as const;
const countBytes = 6;
const countLimit = 2 ** (8 * countBytes);
const fixedSummaryBytes = 2 + 2 * countBytes + digestBytes;

/**
 * A row has a line, and a branch has children. A *stub* has neither: it stands for a row or a branch that
 * is stored elsewhere. Nodes never change, so versions share them.
 */
export class TrieNode implements PathPrefix {
  readonly prefix: string;
  readonly bits: number;
  readonly rows: number;
  readonly bytes: number;
  readonly left: TrieNode | null;
  readonly right: TrieNode | null;
  /** `[key,value]`, without a line feed. */
  readonly line: string | null;
  /** Where a host keeps the contents of a stub. The protocol never reads it. */
  readonly place: unknown;
  #digest: string | null;

  private constructor(
    prefix: string,
    bits: number,
    rows: number,
    bytes: number,
    left: TrieNode | null,
    right: TrieNode | null,
    line: string | null,
    digest: string | null,
    place: unknown,
  ) {
    this.prefix = prefix;
    this.bits = bits;
    this.rows = rows;
    this.bytes = bytes;
    this.left = left;
    this.right = right;
    this.line = line;
    this.place = place;
    this.#digest = digest;
  }

  static row(path: string, line: string): TrieNode {
    const bytes = utf8Length(line) + 1;
    return new TrieNode(path, 8 * path.length, 1, bytes, null, null, line, null, null);
  }

  /** @throws InvalidRow unless `left` is entirely below `right` */
  static branch(left: TrieNode, right: TrieNode): TrieNode {
    const bits = splitBit(left, right);
    const rows = left.rows + right.rows;
    const bytes = left.bytes + right.bytes;
    if (Math.max(rows, bytes) >= countLimit) throw new InvalidRow('its counts are too large');
    const prefix = prefixOf(left.prefix, bits);
    return new TrieNode(prefix, bits, rows, bytes, left, right, null, null, null);
  }

  static stub(summary: TrieSummary, place: unknown = null): TrieNode {
    const { prefix, bits, rows, bytes, digest } = summary;
    return new TrieNode(prefix, bits, rows, bytes, null, null, null, digest, place);
  }

  get isStub(): boolean {
    return this.left === null && this.line === null;
  }

  /**
   * One character for each byte, because a typed array would double the size of a node. It is computed
   * when it is first needed, so reading rows hashes none of them.
   */
  get digest(): string {
    this.#digest ??=
      this.line === null ? branchDigest(this.left!, this.right!) : rowDigest(this.line);
    return this.#digest;
  }
}

/** All that a parent commits to about a child. */
export type TrieSummary = Pick<TrieNode, 'prefix' | 'bits' | 'rows' | 'bytes' | 'digest'>;

function splitBit(left: PathPrefix, right: PathPrefix): number {
  const bitsMax = Math.min(left.bits, right.bits);
  const bits = sharedBits(left.prefix, right.prefix, bitsMax);
  if (bits === bitsMax || bitAt(left.prefix, bits) === 1)
    throw new InvalidRow('its pieces overlap or are out of order');
  return bits;
}

/** Reused, because allocating a buffer costs more than hashing it. */
const scratch = new Uint8Array(2 * rowValueBytesMax);
const afterTag = scratch.subarray(1);
const views = new Array<Uint8Array | undefined>(1_024);
const encoder = new TextEncoder();

function digestOfScratch(length: number): string {
  if (length >= views.length) return sha256Text(scratch.subarray(0, length));
  return sha256Text((views[length] ??= scratch.subarray(0, length)));
}

function rowDigest(line: string): string {
  const { read, written } = encoder.encodeInto(line, afterTag);
  // Only colluding seats can have written a line that does not fit.
  if (read < line.length) return byteText(sha256OfParts(Uint8Array.of(trieTags.row), utf8(line)));
  scratch[0] = trieTags.row;
  return digestOfScratch(1 + written);
}

/** @see spec/protocol/trie.md Z102 */
function branchDigest(left: TrieNode, right: TrieNode): string {
  mark('Z102');
  // Both are hashed first, because that uses the same buffer.
  void [left.digest, right.digest];
  scratch[0] = trieTags.branch;
  return digestOfScratch(writeSummary(right, scratch, writeSummary(left, scratch, 1)));
}

export function summaryLength({ prefix }: PathPrefix): number {
  return fixedSummaryBytes + prefix.length;
}

/** Returns the offset after it. */
export function writeSummary(summary: TrieSummary, into: Uint8Array, offset: number): number {
  const { prefix, bits, rows, bytes, digest } = summary;
  let at = offset;
  into[at++] = bits >> 8;
  into[at++] = bits;
  for (let index = 0; index < prefix.length; index++) into[at++] = prefix.charCodeAt(index);
  at = writeCount(bytes, into, writeCount(rows, into, at));
  for (let index = 0; index < digestBytes; index++) into[at++] = digest.charCodeAt(index);
  return at;
}

/** Writes a number below 2^48, and returns the offset after it. */
export function writeCount(count: number, into: Uint8Array, at: number): number {
  const high = (count - (count >>> 0)) / 2 ** 32;
  into[at] = high >> 8;
  into[at + 1] = high;
  for (let index = 0; index < 4; index++) into[at + 2 + index] = count >>> (24 - 8 * index);
  return at + countBytes;
}

export function readCount(from: Uint8Array, at: number): number {
  let count = 0;
  for (let index = 0; index < countBytes; index++) count = 256 * count + from[at + index]!;
  return count;
}

const unitLists = new Array<number[] | undefined>(pathBytesMax + 1);

/** Like `byteText`, but much faster than with a subarray. */
function textAtOffset(from: Uint8Array, offset: number, length: number): string {
  const units = (unitLists[length] ??= Array.from({ length }, () => 0));
  for (let index = 0; index < length; index++) units[index] = from[offset + index]!;
  return String.fromCharCode.apply(null, units);
}

/** @throws InvalidRow */
export function readSummary(from: Uint8Array, offset: number): TrieSummary {
  const bits = (from[offset]! << 8) | from[offset + 1]!;
  const length = (bits + 7) >> 3;
  if (length > pathBytesMax || offset + fixedSummaryBytes + length > from.length)
    throw new InvalidRow('a summary is cut off');
  const at = offset + 2 + length;
  const prefix = textAtOffset(from, offset + 2, length);
  const rows = readCount(from, at);
  if (rows === 0 || prefixOf(prefix, bits) !== prefix)
    throw new InvalidRow('a summary is not canonical');
  const digest = textAtOffset(from, at + 2 * countBytes, digestBytes);
  return { prefix, bits, rows, bytes: readCount(from, at + countBytes), digest };
}

export function summariesOf(nodes: readonly TrieSummary[]): Uint8Array {
  const bytes = new Uint8Array(nodes.reduce((sum, node) => sum + summaryLength(node), 0));
  nodes.reduce((at, node) => writeSummary(node, bytes, at), 0);
  return bytes;
}

/** @throws InvalidRow */
export function stubsOf(summaries: Uint8Array): TrieNode[] {
  const stubs: TrieNode[] = [];
  for (let at = 0; at < summaries.length; at += summaryLength(stubs.at(-1)!))
    stubs.push(TrieNode.stub(readSummary(summaries, at)));
  return stubs;
}

/** The work of reading a node from a disk or of hashing it, for `isDue`. A host stores nearby rows together. */
export function nodeWork({ bytes }: TrieNode): number {
  return 128 + (Math.min(bytes, 65_536) >> 7);
}

/** Whether two subtrees have the same rows. */
export function isSameTrie(a: TrieSummary | null, b: TrieSummary | null): boolean {
  if (a === b || a === null || b === null) return a === b;
  const hasSameSize = a.rows === b.rows && a.bytes === b.bytes;
  return hasSameSize && a.bits === b.bits && a.prefix === b.prefix && a.digest === b.digest;
}

/**
 * The trie over rows and subtrees that are sorted by prefix. Null if there are none.
 * @throws InvalidRow
 * @see spec/protocol/trie.md Z101
 */
export function trieOf(pieces: readonly TrieNode[]): TrieNode | null {
  return unpaced(joinPieces(pieces, false));
}

/** The same with pauses. It also hashes the branches, which `digest` would otherwise do all at once. */
export function hashedTrieOf(pieces: readonly TrieNode[]): Paced<TrieNode | null> {
  return joinPieces(pieces, true);
}

function* joinPieces(pieces: readonly TrieNode[], hashes: boolean): Paced<TrieNode | null> {
  mark('Z101');
  // The left children that still lack their siblings, with ascending split bits.
  const waiting: TrieNode[] = [];
  const splits: number[] = [];
  let top = pieces[0] ?? null;
  for (let at = 1; at <= pieces.length; at++) {
    const split = at < pieces.length ? splitBit(pieces[at - 1]!, pieces[at]!) : -1;
    for (; splits.length > 0 && splits.at(-1)! > split; splits.pop()) {
      top = TrieNode.branch(waiting.pop()!, top!);
      if (!hashes) continue;
      void top.digest;
      if (isDue(nodeWork(top))) yield pause;
    }
    if (split < 0) break;
    waiting.push(top!);
    splits.push(split);
    top = pieces[at]!;
  }
  return top;
}

/** @see spec/protocol/trie.md Z103 */
export function trieRoot(separator: string | null, top: TrieSummary | null): Cid {
  mark('Z103');
  const text = utf8(separator ?? '');
  const summary = summariesOf(top === null ? [] : [top]);
  return rawCid(sha256OfParts(Uint8Array.of(trieTags.root, text.length), text, summary));
}
