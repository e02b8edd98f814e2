// Goal: only complete pieces are taken from a value, and only bare sums count as free of pieces.
// Method: build values without the engine, then truncate them or change the length of a piece.
import { expect, test } from 'vitest';
import {
  hasPieces,
  partitionsSum,
  pieceHeadBytes,
  piecesOf,
  valueHeadBytes,
} from '../../../../../node/engines/sql/stages/exchange.ts';
import { joinBytes } from '../../../../../protocol/bytes.ts';

function piece(
  partition: number,
  rowBytes: number,
  length = pieceHeadBytes + rowBytes,
): Uint8Array {
  const bytes = new Uint8Array(pieceHeadBytes + rowBytes);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, length, true);
  view.setUint32(4, partition, true);
  return bytes;
}

const sums = new Uint8Array(valueHeadBytes);
const salted = joinBytes([sums, new Uint8Array(32)]);
const first = piece(7, 10);
const ranges = [
  { offset: salted.length, length: first.length, partition: 7 },
  { offset: salted.length + first.length, length: pieceHeadBytes, partition: 2 },
];
const value = joinBytes([salted, first, piece(2, 0)]);

test('finds the pieces that are complete, wherever a value ends', () => {
  for (let end = sums.length; end <= value.length; end++)
    expect(piecesOf(value.subarray(0, end))).toEqual(
      ranges.filter(({ offset, length }) => offset + length <= end),
    );
});

test.each([pieceHeadBytes - 1, 0, 2 ** 32 - 1])(
  'stops at a piece that claims %i bytes',
  (length) => {
    expect(piecesOf(joinBytes([value, piece(3, 10, length), first]))).toEqual(ranges);
  },
);

test('anything after the sums counts as pieces, even the salt alone', () => {
  expect([sums, salted, value].map(hasPieces)).toEqual([false, true, true]);
});

test('the sum of partition numbers does not depend on the sums that were computed before', () => {
  const small = partitionsSum(3);
  expect(partitionsSum(130).words).not.toEqual(small.words);
  expect(partitionsSum(3)).toEqual(small);
});
