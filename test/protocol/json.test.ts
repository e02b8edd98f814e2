// Goal: how a node parses JSON does not depend on what its process parsed earlier.
// Method: parse keys with escapes, each after a key with the same prefix. Round-trip seeded values.

import fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseJsonText, valueText } from '../../protocol/table/row.ts';
import { builtIn, logging, MachineWorld } from '../support/machines/world.ts';

test('a key with an escape is not confused with a key seen earlier', () => {
  for (const name of ['\\', '\n', '"', '\0']) {
    const text = `{"first":1,${JSON.stringify(name)}:2}`;
    expect(Object.keys(parseJsonText(text) as object)).toEqual(['first', name]);
  }
});

test('a key with an escape can have whitespace before its colon', () => {
  const text = '{"a\\n" \t\r\n:"b" ,"c"\n:["d" ]}';
  expect(parseJsonText(text)).toEqual({ 'a\n': 'b', c: ['d'] });
});

test('the ledger of rules 3 does not confuse such keys either, which would fork the state', () => {
  const world = new MachineWorld();
  const program = world.program(logging);
  const created = (text: string) =>
    world.call(builtIn('create'), 'create', null, { value: { text, capabilities: [] } });
  expect(created(`{"unseen":1,"progra\\\\":"${program}"}`)).toBe('MESSAGE_INVALID');
  expect(created(`{"unseen":1,"progra\\u006d":"${program}"}`)).toHaveProperty('address');
});

test('values next to an escaped key round-trip', () => {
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
