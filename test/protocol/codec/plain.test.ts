// Goal: the codec's fast path writes the same bytes as the library, and reads only input that the
// library decodes to the same value and re-encodes identically.
// Method: use random items with numbers of every width, and corrupt or truncate their encodings.
import { decode, encode } from 'cborg';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { readPlain, writePlain } from '../../../protocol/codec/plain.ts';
import type { Wire } from '../../../protocol/codec/schema.ts';

const edges = [24n, 2n ** 8n, 2n ** 16n, 2n ** 32n, 2n ** 53n, 2n ** 64n - 1n];
const whole = fc.oneof(
  fc.constantFrom(...edges.flatMap((edge) => [edge - 1n, edge])),
  fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
);
const { wire } = fc.letrec<{ wire: Wire }>((tie) => ({
  wire: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom(null, true, false),
    fc.maxSafeNat(),
    whole,
    fc.string(),
    fc.uint8Array({ maxLength: 300, size: 'max' }),
    fc.array(tie('wire'), { maxLength: 30 }),
  ),
}));

test('the fast path writes the same bytes as the library and reads them back', () => {
  fc.assert(
    fc.property(wire, fc.string({ unit: 'grapheme' }), (one, text) => {
      expect(hex(writePlain([one, text]))).toBe(hex(encode([one, text])));
      expect(readPlain(Uint8Array.from(encode(one)))).toEqual(decode(Uint8Array.from(encode(one))));
    }),
    { numRuns: 500 },
  );
});

test('corrupted bytes that the fast path accepts are canonical and match the library', () => {
  const seen = { read: 0, left: 0 };
  fc.assert(
    fc.property(wire, fc.nat(), fc.nat(255), fc.nat(2), (one, at, byte, cut) => {
      const bytes = Uint8Array.from(encode(one));
      bytes[at % Math.min(bytes.length, 12)] = byte;
      const damaged = bytes.subarray(0, bytes.length - (cut >> 1));
      const read = readPlain(damaged);
      seen[read === undefined ? 'left' : 'read']++;
      if (read === undefined) return;
      expect(read).toEqual(decode(damaged, { strict: true }));
      expect(hex(encode(read))).toBe(hex(damaged));
    }),
    { numRuns: 3_000 },
  );
  expect(Math.min(seen.read, seen.left)).toBeGreaterThan(300);
});

test('the fast path leaves non-minimal heads, other types and oversized items to the library', () => {
  const others =
    '1817 1900ff 1a0000ffff 1b00000000ffffffff 580100 980100 20 a0 f7 f90000 9fff 0000';
  for (const text of [...others.split(' '), '63efbbbf', '5b0020000000000000'])
    expect(readPlain(unhex(text)!), text).toBeUndefined();
  expect(readPlain(unhex('820001')!)).toEqual([0, 1]);
});

test('the fast path writes items of any length and rejects values that no shape produces', () => {
  for (let length = 65_515; length < 65_545; length++) {
    const long = [new Uint8Array(length).fill(7), 2n ** 60n, 'é', 300, null];
    expect(Buffer.from(writePlain(long)).equals(encode(long))).toBe(true);
  }
  for (const one of [-1, 0.5, -1n, 2n ** 64n, undefined as never])
    expect(() => writePlain([one])).toThrow('a value');
});
