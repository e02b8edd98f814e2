// Goal: each form in which a time, number or id is printed can be given back, and no impossible value can.
// Method: format seeded values with the product's own functions, and list the forms that psql prints.
import fc from 'fast-check';
import { afterEach, expect, test, vi } from 'vitest';
import {
  byteCount,
  instantMs,
  safeNumber,
  wholeNumber,
} from '../../../node/base/printed-values.ts';
import { bareDigits } from '../../../node/base/saved-text.ts';
import { spanText } from '../../../node/base/text.ts';
import { parseTokens } from '../../../node/cli/account/keys.ts';
import { durationMs, parseAdversary } from '../../../node/cli/frame/options.ts';
import { parseKey } from '../../../node/cli/state/state.ts';
import { parseAt } from '../../../node/cli/table/archive.ts';
import { parseTime } from '../../../node/cli/table/open.ts';
import { timeText } from '../../../node/engines/wasi/clock.ts';
import { parseFuel } from '../../../node/program/fuel.ts';
import { dateText } from '../../../node/verifier/text.ts';
import { dateText as explorerDate } from '../../../pages/explorer/date-text.ts';
import { adversaryWords, assumedAdversary } from '../../../protocol/job/job.ts';

afterEach(() => vi.restoreAllMocks());

test('reads every time that a command or the explorer prints, in any zone', () => {
  const offset = vi.spyOn(Date.prototype, 'getTimezoneOffset');
  const seconds = fc.integer({ min: 10 ** 9, max: 7 * 10 ** 9 });
  fc.assert(
    fc.property(seconds, fc.constantFrom(0, -60, -345, 210, 720), (second, minutes) => {
      offset.mockReturnValue(minutes);
      const ms = second * 1_000;
      for (const text of [dateText(ms), explorerDate(ms), timeText(second), `${ms}`])
        expect(parseTime('--at', text), text).toBe(ms);
      expect(instantMs(new Date(ms + 7).toISOString())).toBe(ms + 7);
    }),
  );
});

test.each([
  ['2026-12-31 22:30:00+00', '2026-12-31T22:30:00.000Z'],
  [' 2026-12-31 23:30:00.25+01 ', '2026-12-31T22:30:00.250Z'],
  ['2027-01-01 04:15:00.123999+05:45', '2026-12-31T22:30:00.123Z'],
  ['2026-12-31 19:00:00-03:30', '2026-12-31T22:30:00.000Z'],
  ['1971-01-01 00:00:00-00:44:30', '1971-01-01T00:44:30.000Z'],
  ['2028-02-29 9:00 GMT+0100', '2028-02-29T08:00:00.000Z'],
  ['2026-06-30t24:00z', '2026-07-01T00:00:00.000Z'],
])('reads the time %j', (text, expected) => {
  expect(new Date(instantMs(text)!).toISOString()).toBe(expected);
});

test.each([
  ...['2026-02-30T00:00Z', '2026-02-29 00:00+00', '2026-04-31T00:00Z', '2026-13-01T00:00Z'],
  ...['2026-01-00T00:00Z', '2026-01-01T25:00Z', '2026-01-01T24:01Z', '2026-01-01T00:60Z'],
  ...['2026-01-01T00:00:60Z', '2026-01-01T00:00+24', '2026-01-01T00:00+01:60', '1798761600', ''],
  '2026-01-01 00:00 CST',
])('refuses the time %j', (text) => {
  expect(() => parseTime('--at', text)).toThrow('is not a valid time');
});

test('a time without a zone needs a default', () => {
  expect(() => parseTime('--at', '1970-01-02 00:00:00')).toThrow('with a time zone');
  expect(instantMs('1970-01-02 00:00:00', 'UTC')).toBe(86_400_000);
  expect(() => parseAt('1798761600000')).toThrow('not a version');
});

test('reads numbers with their separators', () => {
  fc.assert(
    fc.property(fc.bigInt(1n, 2n ** 64n - 1n), (number) => {
      for (const text of [`${number}`, number.toLocaleString('en')])
        expect([wholeNumber(text), parseTokens(text), byteCount(text)]).toEqual(
          Array(3).fill(number),
        );
    }),
  );
  expect([parseAt('1,234'), parseFuel('1,234')]).toEqual([1_234, 1_234n]);
  expect(safeNumber('9,007,199,254,740,991')).toBe(2 ** 53 - 1);
});

test.each(['', '1,5', '1,00', '0,500', '1234,567', ',100', '1.000', '-1', '1e3', `${2 ** 53}`])(
  'refuses the number %j',
  (text) => expect(safeNumber(text)).toBeNull(),
);

test('reads sizes, durations and shares', () => {
  const sizes = ['4 GiB', '1.5MB', '2,048 bytes', '12 kB', '0.5 B', '4 G', '1 iB'];
  expect(sizes.map(byteCount)).toEqual([2n ** 32n, 1_500_000n, 2_048n, 12_000n, null, null, null]);
  for (const ms of [90_000, 300_000, 10_800_000]) expect(durationMs(spanText(ms))).toBe(ms);
  expect(['7 days', '7 weeks'].map(durationMs)).toEqual([604_800_000, Number.NaN]);
  for (const word of adversaryWords) expect(parseAdversary(word)).toBe(assumedAdversary(word));
  expect(parseAdversary('20%')).toBe(5);
  expect(() => parseAdversary('1/3')).toThrow('not a supported share');
});

test('reads ids with a prefix, in capitals, or shortened', () => {
  expect(['0xAB12', '\\xab12', 'ab12…'].map(bareDigits)).toEqual(Array(3).fill('ab12'));
  const id = 'ab'.repeat(32);
  expect(parseKey(`lane/0x${id.toUpperCase()}/1,000`)).toEqual(parseKey(`lane/${id}/1000`));
  expect(() => parseKey(`lane/${id}/1,00`)).toThrow('not a state key');
});
