// Goal: collections, machines and tables agree on what plain JSON is, apart from the listed exceptions.
// Method: a table of values with the result at each place, and a seeded property test.
import { runInNewContext } from 'node:vm';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { sentJson } from '../../../node/program/machine-json.ts';
import { checkedValue } from '../../../node/verifier/tables/batch.ts';
import { exactJson } from '../../../protocol/collections/json.ts';

const writers = [
  (value: unknown) => exactJson(value, 32, true),
  (value: unknown) => sentJson(value),
  (value: unknown) => checkedValue(value, null, null),
];
const codes = ['COLLECTION_ENTRY_INVALID', 'MESSAGE_INVALID', 'TABLE_BATCH'];

function results(value: unknown): string[] {
  return writers.map((write) => {
    try {
      return write(value);
    } catch (error) {
      return (error as { code: string }).code;
    }
  });
}

const everywhere = (text: string | null) => [text, text, text];
const refused = everywhere(null);

/** The JSON of a collection, a machine and a table. Null means that the value is refused. */
test.each<[string, unknown, (string | null)[]]>([
  ['an object without a prototype', Object.create(null), everywhere('{}')],
  ['an object from another realm', runInNewContext('({ a: [1] })'), everywhere('{"a":[1]}')],
  ['a subclass of Array', class extends Array {}.of(1), everywhere('[1]')],
  ['a list with a symbol key', Object.assign([1], { [Symbol('s')]: 1 }), everywhere('[1]')],
  ['a hidden symbol key', Object.defineProperty({}, Symbol('s'), { value: 1 }), everywhere('{}')],
  ['a symbol key', { a: 1, [Symbol('s')]: 1 }, [null, null, '{"a":1}']],
  ['a list with a named field', Object.assign([1], { unit: 'm' }), [null, null, '[1]']],
  [
    'a list with its own iterator',
    Object.assign([1], { *[Symbol.iterator]() {} }),
    everywhere('[1]'),
  ],
  ['an undefined field', { a: undefined }, [null, '{}', '{}']],
  ['a hole', new Array(1), refused],
  ['a hole and a named field', Object.assign(new Array(1), { a: 1 }), refused],
  ['inherited fields', Object.create({ a: 1 }), refused],
  ['a Map from another realm', runInNewContext('new Map()'), refused],
  ['a Date', new Date(0), refused],
  ['bytes', Uint8Array.of(1), refused],
  ['a boxed number', Object(1), refused],
  ['NaN', Number.NaN, refused],
  ['a bigint', 1n, refused],
  ['a function', () => 1, refused],
  ['a symbol', Symbol('s'), refused],
])('%s gives the expected result at each place', (_, value, texts) => {
  expect(results(value)).toEqual(texts.map((text, at) => text ?? codes[at]));
  expect(results({ in: [value] })).toEqual(
    texts.map((text, at) => (text === null ? codes[at] : `{"in":[${text}]}`)),
  );
});

test('parsed JSON gives the same result in every realm', () => {
  const parseElsewhere = runInNewContext('JSON.parse');
  fc.assert(
    fc.property(fc.json(), (text) => {
      const own = results(JSON.parse(text));
      expect(JSON.parse(own[0]!)).toEqual(JSON.parse(text));
      expect(results(parseElsewhere(text))).toEqual(own);
    }),
    { seed: 1 },
  );
});
