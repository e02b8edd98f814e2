// Goal: bytes that are text are displayed as text, in any script and without control characters. All
// other bytes are displayed in hexadecimal.
// Method: fixed bytes of each kind; property tests of the output, and of where text may be truncated.
import { isUtf8 } from 'node:buffer';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { shownBytes, wholeLetters } from '../../../node/program/shown-bytes.ts';
import { bytes } from '../../support/execution/sandbox.ts';

test('text is shown quoted and escaped, and other bytes in hexadecimal', () => {
  expect(shownBytes(bytes('0\n株式会社'))).toBe('"0\\n株式会社"');
  expect(shownBytes(bytes('a "b"\t'))).toBe('"a \\"b\\"\\t"');
  expect(shownBytes(bytes('a\u202eb\u2028\ufeffc'))).toBe('"a\\u{202e}b\\u{2028}\\u{feff}c"');
  expect(shownBytes(bytes('a\u001b[31m'))).toBe('0x611b5b33316d');
  expect(shownBytes(bytes('a\u0085'))).toBe('0x61c285');
  expect(shownBytes(Uint8Array.of(5, 0, 0, 0))).toBe('0x05000000');
  // The input ends in an incomplete character and was not truncated here, so it is not text.
  expect(shownBytes(Uint8Array.of(0x61, 0xe6, 0xa0))).toBe('0x61e6a0');
  expect(shownBytes(new Uint8Array(0))).toBe('no bytes');
});

test('long text is truncated at a character boundary', () => {
  const long = bytes(`a${'株'.repeat(20)}`);
  expect(shownBytes(long)).toBe(`"a${'株'.repeat(15)}"… (61 bytes)`);
  expect(shownBytes(long.subarray(0, 48), 61)).toBe(shownBytes(long));
  const letters = fc.string({ unit: fc.constantFrom('株', 'é', 'a', '😀', '\u202e') });
  fc.assert(
    fc.property(letters, fc.nat(), (text, some) => {
      const all = bytes(text);
      const cut = all.subarray(0, some % (all.length + 1));
      const whole = wholeLetters(cut);
      expect(isUtf8(whole)).toBe(true);
      expect(cut.length - whole.length).toBeLessThan(4);
      if (isUtf8(cut)) expect(whole.length).toBe(cut.length);
    }),
  );
});

test('the output never contains control characters, whatever the bytes', () => {
  const some = fc.oneof(
    fc.uint8Array({ maxLength: 80 }),
    fc.string({ unit: 'binary' }).map((text) => bytes(text)),
  );
  fc.assert(
    fc.property(some, (all) => {
      expect(shownBytes(all)).not.toMatch(/[\p{C}\u2028\u2029]/u);
      expect(wholeLetters(all).length).toBeGreaterThanOrEqual(Math.max(0, all.length - 3));
    }),
  );
});
