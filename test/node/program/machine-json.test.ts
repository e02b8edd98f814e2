// Goal: a value sent to or received from a machine is preserved exactly, or rejected.
// Method: numbers at the limits of doubles, all values that JSON.stringify would change, and a property
// test.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { dataOf, draftUpdate } from '../../../node/program/machine.ts';
import { sentJson, typedValue } from '../../../node/program/machine-json.ts';

const rounded = [
  ...['9007199254740993', '-9007199254740993', '9.007199254740993e15', '1152921504606846976'],
  ...['1e400', '1e-400', '0.1234567890123456789', '1.0000000000000001'],
];

test.each(rounded)('%s is refused when typed, and kept when received', (number) => {
  for (const text of [number, `{"a":["x",${number}]}`]) {
    expect(() => typedValue(text)).toThrow(`${number} would be rounded`);
    expect(sentJson(dataOf({ text }))).toBe(text);
  }
  expect(typedValue(`"\\"${number}"`)).toBe(`"${number}`);
});

test.each(['9007199254740992', '0.10', '1E3', '1000000000000000000000', '0e9', '-0', '5e-324'])(
  '%s is parsed as the same number',
  (number) => {
    expect([typedValue(number), dataOf({ text: number })]).toEqual([+number, +number]);
  },
);

test('a duplicate field in typed JSON is rejected', () => {
  expect(() => typedValue('{"a":{"b":1},"\\u0061" :2}')).toThrow('is given twice');
  expect(typedValue('{"a":{"a":"a"},"b":[{"a":"}"},{"b":1}]}')).toHaveProperty('a.a', 'a');
});

test('values that JSON would drop or change are rejected', () => {
  const circle: unknown[] = [];
  circle.push(circle);
  const lost = [
    ...[Number.NaN, -Infinity, 1n, new Map([[1, 2]]), new Set([1]), new Date(0), /a/, () => 1],
    ...[Uint8Array.of(1), new Error('a'), Symbol('a'), [undefined], new Array(1), circle],
    ...[{ [Symbol('a')]: 1 }, Object.assign([1], { a: 2 }), { toJSON: () => 1 }],
  ];
  for (const [at, part] of lost.entries())
    for (const data of [part, { a: [part] }])
      expect(() => sentJson(data), `${at}`).toThrow(
        expect.objectContaining({ code: 'MESSAGE_INVALID' }),
      );
  expect([sentJson(undefined), sentJson({ a: undefined })]).toEqual(['null', '{}']);
});

test('a capability object has no other fields, and in an answer only a number refers to one', async () => {
  const value = (data: unknown) => draftUpdate(async () => null).value(data);
  expect((await value([{ $capability: 'clock' }])).text).toBe('[{"$capability":0}]');
  for (const data of [{ $capability: 'clock', note: 1 }, { $capability: ['clock'] }])
    await expect(value(data)).rejects.toMatchObject({ code: 'MESSAGE_INVALID' });
  const text = '[{"$capability":0},{"$capability":"length"}]';
  expect(dataOf({ text }, ['a'])).toEqual([{ $capability: 'a' }, { $capability: 'length' }]);
});

test('plain data round-trips unchanged', () => {
  const examples: [unknown][] = [['\ufeffa'], [{ '\ufeff': '\ud800' }], [[-0]]];
  fc.assert(
    fc.property(fc.jsonValue() as fc.Arbitrary<unknown>, (data) => {
      const text = sentJson(data);
      expect([dataOf({ text }), typedValue(text)]).toEqual([data, data]);
    }),
    { seed: 1, examples },
  );
});
