// Goal: JSON is read with all its digits, whatever the chunks, and nothing is dropped silently.
// Method: seeded values and mutations compared with JSON.parse, and the files of common writers.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { JsonParser } from '../../../../node/engines/reader/json-parser.ts';
import { parseJson } from '../../../../protocol/json.ts';
import { readJson } from '../../../support/formats/read.ts';

test('a nested value is compact JSON, whatever the indentation and the chunks', async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.jsonValue({ stringUnit: fc.constantFrom(...'a1 "\\\n{}é😀') }),
      fc.nat(2),
      fc.nat(20),
      async (value, indent, bytes) => {
        const { rows } = await readJson(JSON.stringify([{ a: [value] }], null, indent), bytes + 1);
        expect(rows).toEqual([[`string ${JSON.stringify([value])}`]]);
      },
    ),
  );
});

test('accepts and rejects the same mutated documents as JSON.parse', () => {
  const attempt = (parse: () => string): string => {
    try {
      return parse();
    } catch {
      return 'invalid';
    }
  };
  const normal = (text: string): string => JSON.stringify(parseJson(text));
  fc.assert(
    fc.property(
      fc.json(),
      fc.nat(),
      fc.constantFrom('', ...'",:{}[]\\0.e-\t'),
      (json, place, sign) => {
        const at = place % json.length;
        const text = json.slice(0, at) + sign + json.slice(at + 1);
        const compact = attempt(() => new JsonParser().compact(text));
        expect(compact === 'invalid' ? compact : normal(compact)).toBe(attempt(() => normal(text)));
      },
    ),
    { numRuns: 1_000 },
  );
});

test.each([
  ['9007199254740993', '9007199254740993'],
  ['1234567890.1234567890', '1234567890.1234567890'],
  ['1.0', '1.0'],
  ['1.50', '1.5'],
  ['1e-400', '1e-400'],
  ['-Infinity', '-1e999'],
])('reads %s as %s, also in a list', async (text, expected) => {
  const { rows } = await readJson(`{"a": ${text}, "b": [${text}, NaN], "c": NaN, "d": "NaN"}`);
  expect(rows).toEqual([[`number ${expected}`, `string [${expected},null]`, null, 'string NaN']]);
});

test.each([
  ['{"a":0}\n{"a":1,"\\u0061":2}', /line 2 repeats the key "a"/],
  ['{"n":1,"a":{"b":1,"b":2}}', /repeats the key "b"/],
  ['{"a":{"0":1,"1":2},"b":{"0":3,"1":4}}', /one row/],
  ['{"count":1,"data":[{"a":1}]}', /one row/],
  ['{"id":1,"tags":["a"]}', /^$/],
  ['{"a":[{"a":1}]}\n{"a":[]}', /^$/],
])('the warnings for %s match %s', async (text, expected) => {
  expect((await readJson(text)).notes.join()).toMatch(expected);
});
