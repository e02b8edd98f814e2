/** Generates spec/vectors/scans.json: the values of slices, their merge, and the lanes that run them. */
import { utf8 } from '../../../protocol/bytes.ts';
import { textOfBytes } from '../../../protocol/table/row.ts';
import { laneOfSlice, scanItemCount } from '../../../protocol/table/schedule/slices.ts';
import {
  decodeScanValue,
  encodeScanValue,
  mergeLaneValue,
  scanResultOf,
  sliceValueOf,
} from '../../../protocol/table/schedule/totals.ts';
import { type Vectors, vectors } from './vector-cases.ts';

const nines = (digits: number): string => '9'.repeat(digits);
const sums = (named: Readonly<Record<string, string>>): string => JSON.stringify({ sum: named });
const failure = (slice: number, cause = 'refused'): string =>
  JSON.stringify({ cause, reason: `slice ${slice}`, slice });

/** Totals with the names from `first` to below `end`. */
const numbered = (first: number, end: number): string =>
  sums(Object.fromEntries(Array.from({ length: end - first }, (_, at) => [first + at, '1'])));

function sliceVectors(): Vectors {
  const replies = [
    {},
    { sum: { b: '007', a: '-0', 10: '1', 9: '-1' }, min: {}, max: { b: `-${nines(40)}` } },
    { sum: { '\uff5e': '1', '\u{1f600}': '2', '': '3' } },
    ...[nines(41), '', '+1', '1.0', '1e3', '1\n', '\u0661', 1].map((a) => ({ sum: { a } })),
    { mean: {} },
    { sum: [] },
    [],
    null,
  ];
  const outcomes = [...replies.map((reply) => ['done', reply]), ['threw', 'no']];
  return vectors(
    'SC17',
    outcomes.map((outcome, slice) => ({ outcome: JSON.stringify(outcome), slice })),
    ({ outcome, slice }) => textOfBytes(encodeScanValue(sliceValueOf(outcome, slice))),
  );
}

function mergeVectors(): Vectors {
  const first = '{"max":{"a":"-2"},"min":{"a":"9"},"sum":{"a":"5","b":"1"}}';
  const second = '{"max":{"a":"-10"},"min":{"a":"10"},"sum":{"a":"-5"}}';
  const named = (length: number): string => sums({ ['n'.repeat(length)]: '1' });
  const cases = [
    ['{}'],
    [first, second, '{}'],
    ['{}', second, first],
    [sums({ a: nines(48) }), sums({ a: `-${nines(40)}` })],
    [failure(7), first, failure(3, 'trapped'), failure(4)],
    [numbered(0, 300), numbered(200, 500)],
    [numbered(0, 300), numbered(300, 501)],
    [numbered(0, 501), failure(16_383)],
    // The first has 12,288 bytes. Only the result refuses the second, and the merge refuses the last.
    [named(12_272)],
    [named(12_273)],
    [named(12_287)],
    ...['{', sums({ a: nines(49) }), failure(1, 'unavailable')].map((bad) => [failure(1), bad]),
  ];
  return vectors(
    'SC17, SC18. The values of lanes are merged in this order. A text of more than 200 bytes is given by its length',
    cases.map((values) => ({ values })),
    ({ values }) => {
      let merged: Uint8Array | null = null;
      for (const value of values) merged = mergeLaneValue(merged, utf8(value));
      const shortened = (text: string) => (utf8(text).length > 200 ? utf8(text).length : text);
      const value = shortened(textOfBytes(merged!));
      const result = shortened(scanResultOf(decodeScanValue(merged!)));
      return { value, result };
    },
  );
}

export function scanVectors(): Readonly<Record<string, Vectors>> {
  const sizes = [1, 4, 5, 11, 97].flatMap((slices) => [2, 5].map((lanes) => ({ slices, lanes })));
  return {
    sliceValue: sliceVectors(),
    merge: mergeVectors(),
    lanes: vectors('SC13, SC16. Each digit is the lane of a slice', sizes, ({ slices, lanes }) => ({
      items: scanItemCount(slices),
      lanes: Array.from({ length: slices }, (_, at) => laneOfSlice(at, slices, lanes)).join(''),
    })),
  };
}
