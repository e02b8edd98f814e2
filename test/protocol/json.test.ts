// Goal: what a node reads of JSON does not depend on what its process has read before.
// Method: names with escapes, each after one that begins with the same characters; seeded values
// through their text and back.

import fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseJsonText, valueText } from '../../protocol/table/row.ts';
import { builtIn, logging, MachineWorld } from '../support/machine-world.ts';

test('a name with an escape is not taken for one that was seen before', () => {
  for (const name of ['\\', '\n', '"', '\0']) {
    const text = `{"first":1,${JSON.stringify(name)}:2}`;
    expect(Object.keys(parseJsonText(text) as object)).toEqual(['first', name]);
  }
});

test('nor does the ledger of rules 3, whose nodes would come to different states', () => {
  const world = new MachineWorld();
  const program = world.program(logging);
  const created = (text: string) =>
    world.call(builtIn('create'), 'create', null, { value: { text, capabilities: [] } });
  expect(created(`{"unseen":1,"progra\\\\":"${program}"}`)).toBe('MESSAGE_INVALID');
  expect(created(`{"unseen":1,"progra\\u006d":"${program}"}`)).toHaveProperty('address');
});

test('beside an escape, all values are read as they were written', () => {
  fc.assert(
    fc.property(fc.jsonValue(), fc.nat(2), (value, indent) => {
      const text = JSON.stringify([{ '\n': value }], null, indent);
      expect(JSON.stringify(parseJsonText(text), null, indent)).toBe(text);
    }),
  );
  expect(valueText(parseJsonText('{"a":1,"\\u0061" :2,"__proto__":{"\\"":":"}}'))).toBe(
    '{"__proto__":{"\\"":":"},"a":2}',
  );
  const deep = `${'{"\\n":'.repeat(18_000)}1${'}'.repeat(18_000)}`;
  expect(() => valueText(parseJsonText(deep))).toThrow('deep');
});
