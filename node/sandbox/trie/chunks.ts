/**
 * Stores a trie as *chunks*: small subtrees of up to four rows, or about eight stubs that point to other chunks.
 *
 * A chunk never changes. A new version appends the chunks on the way to its changed rows, and shares all
 * others. The size of a chunk is this node's own choice, and affects no hash.
 *
 * A chunk consists of a CRC-32, the number of its stubs, each stub's summary and place, and its rows.
 * programs/runtime/trie/source/chunks.h reads and writes the same format.
 */
import { crc32 } from 'node:zlib';
import { assert } from '../../../protocol/assert.ts';
import { unlessThrown } from '../../../protocol/errors.ts';
import { isDue, type Paced, pause, unpaced } from '../../../protocol/pace.ts';
import { textAt } from '../../../protocol/table/row.ts';
import {
  nodeWork,
  readCount,
  readSummary,
  summaryLength,
  TrieNode,
  trieOf,
  writeCount,
  writeSummary,
} from '../../../protocol/table/trie/node.ts';
import { sideOf, triePathOf } from '../../../protocol/table/trie/path.ts';
import { mergedPieces } from '../../../protocol/table/trie/witness.ts';

/** A chunk spans this many bits of a balanced trie, and at most twice as many levels of any other. */
const chunkBits = 3;
/** The lowest chunks span fewer, because changing one row hashes all rows of its chunk. */
const leafBits = 2;
/** A long row counts as one row for each such number of bytes. */
const rowBytes = 512;
const headerBytes = 6;
const placeBytes = 24;

export type Extent = { readonly offset: number; readonly length: number };

/** The files of one table, as one sequence of bytes that only grows. */
export type ChunkFiles = {
  readonly end: number;
  readonly isDropped: boolean;
  /** Returns false if the disk has lost the bytes. They are not verified. */
  readonly read: (extent: Extent, into: Uint8Array, at?: number) => boolean;
  /** Copies the bytes, and returns their offset. */
  readonly append: (bytes: Uint8Array) => number;
};

/** `oldest` and `total` are the lowest offset and the size of this chunk and all chunks under it. */
export type ChunkPlace = Extent & { readonly oldest: number; readonly total: number };

export const placeOfStub = (node: TrieNode): ChunkPlace | null => node.place as ChunkPlace | null;

/** Writes a stub's summary and place, and returns the offset after them. */
export function writeStub(stub: TrieNode, into: Uint8Array, from: number): number {
  const { offset = 0, length = 0, oldest = 0, total = 0 } = placeOfStub(stub) ?? {};
  const at = writeCount(length, into, writeCount(offset, into, writeSummary(stub, into, from)));
  return writeCount(total, into, writeCount(oldest, into, at));
}

export function readStub(bytes: Uint8Array, from: number): TrieNode {
  const summary = readSummary(bytes, from);
  const at = from + summaryLength(summary);
  const place = {
    offset: readCount(bytes, at),
    length: readCount(bytes, at + 6),
    oldest: readCount(bytes, at + 12),
    total: readCount(bytes, at + 18),
  };
  return TrieNode.stub(summary, place.length === 0 ? null : place);
}

const stubLength = (stub: TrieNode): number => summaryLength(stub) + placeBytes;

export function encodeStubs(stubs: readonly TrieNode[]): Uint8Array {
  const bytes = new Uint8Array(stubs.reduce((sum, stub) => sum + stubLength(stub), 0));
  stubs.reduce((at, stub) => writeStub(stub, bytes, at), 0);
  return bytes;
}

export function decodeStubs(bytes: Uint8Array): TrieNode[] {
  const stubs: TrieNode[] = [];
  for (let at = 0; at < bytes.length; at += stubLength(stubs.at(-1)!))
    stubs.push(readStub(bytes, at));
  return stubs;
}

/** A chunk is damaged or missing, or was never stored here. */
export class LostChunk extends Error {
  override readonly name = 'LostChunk';
}

/** Runs work on chunks. Returns undefined if one of them is lost. */
export function unlessLost<T extends object>(work: () => T): T | undefined {
  return unlessThrown(LostChunk, work) ?? undefined;
}

/** The same for work with pauses. */
export function* unlessLostPaced<T>(work: Paced<T>): Paced<T | undefined> {
  for (;;) {
    const next = unlessLost(() => work.next());
    if (next === undefined) return undefined;
    if (next.done) return next.value;
    yield pause;
  }
}

/** The contents of a chunk. `text` has its rows, each with a line feed. */
export type Chunk = { readonly stubs: readonly TrieNode[]; readonly text: string };

/** Chunks end where the level changes, so their bounds hardly move when rows come and go. */
function levelOf({ rows, bytes }: TrieNode): number {
  const bits = Math.log2(Math.max(rows, bytes / rowBytes));
  return bits <= leafBits ? 0 : Math.ceil((bits - leafBits) / chunkBits);
}

let scratch = Buffer.allocUnsafeSlow(65_536);

export class Chunks {
  readonly #segments: ChunkFiles;
  readonly #separator: string | null;
  /** The number of chunks written so far. */
  writeCount = 0;

  constructor(segments: ChunkFiles, separator: string | null) {
    this.#segments = segments;
    this.#separator = separator;
  }

  write({ stubs, text }: Chunk): ChunkPlace {
    assert(stubs.length > 0 || text !== '', 'no chunk is empty');
    const stubBytes = stubs.reduce((sum, stub) => sum + stubLength(stub), 0);
    const bytes = Buffer.allocUnsafe(headerBytes + stubBytes + Buffer.byteLength(text));
    let at = bytes.writeUInt16BE(stubs.length, 4);
    let lowest = Infinity;
    let sum = bytes.length;
    for (const stub of stubs) {
      const { oldest = 0, total = 0 } = placeOfStub(stub) ?? {};
      at = writeStub(stub, bytes, at);
      lowest = Math.min(lowest, oldest);
      sum += total;
    }
    if (text !== '') bytes.write(text, at);
    bytes.writeUInt32BE(crc32(bytes.subarray(4)), 0);
    const offset = this.#segments.append(bytes);
    this.writeCount++;
    return { offset, length: bytes.length, oldest: Math.min(lowest, offset), total: sum };
  }

  /** @throws LostChunk */
  read(extent: Extent | null): Chunk {
    if (extent === null) throw new LostChunk();
    if (scratch.length < extent.length) scratch = Buffer.allocUnsafeSlow(2 * extent.length);
    if (!this.#segments.read(extent, scratch)) throw new LostChunk();
    if (crc32(new Uint8Array(scratch.buffer, 4, extent.length - 4)) !== scratch.readUInt32BE(0))
      throw new LostChunk();
    const stubs: TrieNode[] = [];
    let at = headerBytes;
    for (let count = scratch.readUInt16BE(4); count > 0; count--) {
      const stub = readStub(scratch, at);
      stubs.push(stub);
      at += stubLength(stub);
    }
    return { stubs, text: at === extent.length ? '' : scratch.toString('utf8', at, extent.length) };
  }

  /** Opens a stub. @throws LostChunk */
  readonly open = (node: TrieNode): TrieNode => {
    if (!node.isStub) return node;
    const { stubs, text } = this.read(placeOfStub(node));
    const rows: TrieNode[] = [];
    for (let at = 0; at < text.length; ) {
      const line = text.slice(at, text.indexOf('\n', at));
      rows.push(TrieNode.row(triePathOf(textAt(line), this.#separator), line));
      at += line.length + 1;
    }
    const opened = trieOf(rows.length === 0 ? stubs : mergedPieces(stubs, rows));
    // A chunk that was written to a wrong offset has a right checksum.
    if (opened?.prefix !== node.prefix || opened.bytes !== node.bytes) throw new LostChunk();
    return opened;
  };

  /** Adds the rows of a subtree to a list. It builds no nodes for its lowest chunks. @throws LostChunk */
  collect(node: TrieNode, lines: string[] = []): string[] {
    const leaf = node.isStub && levelOf(node) === 0 ? this.read(placeOfStub(node)) : null;
    if (leaf?.stubs.length === 0) {
      const own = leaf.text.slice(0, -1).split('\n');
      const isInside = sideOf(triePathOf(textAt(own[0]!), this.#separator), node) === 0;
      if (!isInside || Buffer.byteLength(leaf.text) !== node.bytes) throw new LostChunk();
      lines.push(...own);
      return lines;
    }
    const { line, left, right } = this.open(node);
    if (line !== null) lines.push(line);
    return line === null ? this.collect(right!, this.collect(left!, lines)) : lines;
  }

  /** Stores what is new in a subtree, and returns its stub. @throws LostChunk for a stub without a place */
  save(top: TrieNode): TrieNode {
    return unpaced(this.savePaced(top));
  }

  /** The same with pauses, during which the caller must keep the segments pinned. */
  *savePaced(top: TrieNode): Paced<TrieNode> {
    if (top.isStub) {
      if (top.place === null) throw new LostChunk();
      return top;
    }
    const level = levelOf(top);
    const stubs: TrieNode[] = [];
    let text = '';
    const add = (node: TrieNode, depth: number): void => {
      const isApart = depth > 0 && (depth > 2 * chunkBits || levelOf(node) < level);
      if (node.isStub || isApart) stubs.push(node);
      else if (node.line !== null) text += `${node.line}\n`;
      else {
        add(node.left!, depth + 1);
        add(node.right!, depth + 1);
      }
    };
    add(top, 0);
    for (let at = 0; at < stubs.length; at++)
      if (stubs[at]!.place === null) stubs[at] = yield* this.savePaced(stubs[at]!);
    if (isDue(nodeWork(top))) yield pause;
    return TrieNode.stub(top, this.write({ stubs, text }));
  }

  /**
   * Copies the chunks under a stub that lie below an offset, so that their segments can be deleted.
   * It stops once `writeCount` has reached `countMax`. @throws LostChunk
   */
  relocate(stub: TrieNode, offset: number, countMax: number): TrieNode {
    const place = placeOfStub(stub)!;
    if (place.oldest >= offset || this.writeCount >= countMax) return stub;
    const { stubs, text } = this.read(place);
    const moved = stubs.map((one) => this.relocate(one, offset, countMax));
    return TrieNode.stub(stub, this.write({ stubs: moved, text }));
  }

  /** Reads every chunk of a subtree, and yields its size. @throws LostChunk */
  *verify(node: TrieNode): Generator<number, void> {
    for (const waiting = [node]; waiting.length > 0; ) {
      const next = waiting.pop()!;
      if (next.left !== null) waiting.push(next.left, next.right!);
      if (!next.isStub) continue;
      waiting.push(...this.read(placeOfStub(next)).stubs);
      yield placeOfStub(next)!.length;
    }
  }
}
