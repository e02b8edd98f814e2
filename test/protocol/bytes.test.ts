// Goal: long byte strings, which are compared by words, differ if any one byte does.
// Method: change each byte of unaligned views, with every length modulo 4.
import { expect, test } from 'vitest';
import { sameBytes } from '../../protocol/bytes.ts';

test.each([1_023, 1_024, 1_025, 1_026, 1_027])('sameBytes compares each of %i bytes', (length) => {
  const a = new Uint8Array(length + 1).fill(7, 1).subarray(1);
  const b = new Uint8Array(length + 5).fill(7, 2, -3).subarray(2, -3);
  expect(sameBytes(a, b)).toBe(true);
  expect([...b.keys()].filter((at) => sameBytes(a, b.with(at, 135)))).toEqual([]);
});
