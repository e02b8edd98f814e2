/**
 * The pieces that stages exchange, and the sums that prove that the submitter moved them faithfully.
 *
 * A sum is a multiset hash (LtHash): each element is expanded to 1,024 words, which are added modulo
 * 2^32. So the same elements have the same sum, however they were packed into items.
 * programs/runtime/sql/source/pieces.c is the engine's side. All numbers are little-endian.
 *
 * @see spec/protocol/stages.md
 */
import { blake2b } from '@noble/hashes/blake2.js';
import { mark } from '../../../../protocol/assert.ts';
import { type Hex, hex, utf8 } from '../../../../protocol/bytes.ts';

const sumWords = 1_024;
const sumBytes = 4 * sumWords + 8;
const digestBytes = 64;
const partitionTag = 2;
const saltBytes = 32;
/** A zero byte, the sum that was read, and the sum that was written. */
export const valueHeadBytes = 1 + 2 * sumBytes;
/** Its length, partition and sequence number, the id of its stage, and a salt. */
export const pieceHeadBytes = 12 + 32 + saltBytes;
/** Far below 2^32, the number of copies of one piece that would add nothing to a sum. */
export const pieceCountMax = 2n ** 24n;

/** An item without rows. */
export const fillerItem: Uint8Array = utf8('\\z\n');

export type PieceSum = { readonly words: Uint32Array; readonly count: bigint };

const viewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

export function addSums(sums: readonly PieceSum[]): PieceSum {
  mark('I9');
  const words = new Uint32Array(sumWords);
  for (const sum of sums) for (let at = 0; at < sumWords; at++) words[at]! += sum.words[at]!;
  return { words, count: sums.reduce((total, { count }) => total + count, 0n) };
}

export function isSameSum(a: PieceSum, b: PieceSum): boolean {
  return a.count === b.count && a.words.every((word, at) => word === b.words[at]);
}

/** The words of every 64th result of `partitionsSum`, so that stages share most of the hashing. */
const prefixWords = [new Uint32Array(sumWords)];
const prefixStep = 64;

/** The sum of the partition numbers below `count`. */
export function partitionsSum(count: number): PieceSum {
  mark('I8');
  const known = Math.min(Math.floor(count / prefixStep), prefixWords.length - 1);
  const words = prefixWords[known]!.slice();
  const seed = new Uint8Array(digestBytes + 8);
  const view = viewOf(seed);
  view.setUint32(digestBytes, partitionTag, true);
  for (let partition = known * prefixStep; partition < count; partition++) {
    if (partition === prefixWords.length * prefixStep) prefixWords.push(words.slice());
    view.setUint32(0, partition, true);
    seed.set(blake2b(seed.subarray(0, 4)));
    for (let block = 0, at = 0; at < sumWords; block++) {
      view.setUint32(digestBytes + 4, block, true);
      const expanded = viewOf(blake2b(seed));
      for (let byte = 0; byte < digestBytes; byte += 4)
        words[at++]! += expanded.getUint32(byte, true);
    }
  }
  return { words, count: BigInt(count) };
}

export function sumDigest({ words, count }: PieceSum): Hex {
  mark('I10');
  const bytes = new Uint8Array(sumBytes);
  const view = viewOf(bytes);
  for (let at = 0; at < sumWords; at++) view.setUint32(4 * at, words[at]!, true);
  view.setBigUint64(4 * sumWords, count, true);
  return hex(blake2b(bytes).subarray(0, 32));
}

/** The sums at the start of a value; null if it has none. */
export function sumsOf(
  value: Uint8Array,
): { readonly read: PieceSum; readonly written: PieceSum } | null {
  if (value.length < valueHeadBytes || value[0] !== 0) return null;
  const view = viewOf(value);
  const sumAt = (start: number): PieceSum => {
    const words = new Uint32Array(sumWords);
    for (let at = 0; at < sumWords; at++) words[at] = view.getUint32(start + 4 * at, true);
    return { words, count: view.getBigUint64(start + 4 * sumWords, true) };
  };
  return { read: sumAt(1), written: sumAt(1 + sumBytes) };
}

/** Whether a value has more than its sums. The salt counts too, since it must stay secret. */
export function hasPieces(value: Uint8Array): boolean {
  return value.length > valueHeadBytes;
}

/** Where a piece lies in its value, including its head. */
export type PieceRange = {
  readonly offset: number;
  readonly length: number;
  readonly partition: number;
};

/** The pieces of a value that the engine wrote. */
export function piecesOf(value: Uint8Array): PieceRange[] {
  const view = viewOf(value);
  const pieces: PieceRange[] = [];
  for (let offset = valueHeadBytes + saltBytes; offset + pieceHeadBytes <= value.length; ) {
    const length = view.getUint32(offset, true);
    if (length < pieceHeadBytes || offset + length > value.length) break;
    pieces.push({ offset, length, partition: view.getUint32(offset + 4, true) });
    offset += length;
  }
  return pieces;
}

/** What comes before the pieces of an item: first its own pieces, and then the broadcast ones. */
export function itemHead(partitions: readonly number[], ownBytes: number): Uint8Array {
  const numbers = [partitions.length, ...partitions, ownBytes];
  const bytes = new Uint8Array(4 * numbers.length);
  const view = viewOf(bytes);
  for (const [at, number] of numbers.entries()) view.setUint32(4 * at, number, true);
  return bytes;
}
