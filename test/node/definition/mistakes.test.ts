// Goal: a call that a network would fail also fails from source, and no argument is changed or dropped.
// Method: the same calls on the source and on the built program, in a table in memory.

import { memoryTable } from 'anwansi/table/test';
import { describe, expect, test } from 'vitest';
import definition, { mistakes } from '../../support/definition/mistakes.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import type { Untyped } from '../../support/definition/untyped.ts';

const built = await buildDefinition('mistakes.ts');

describe.each([
  ['source', null],
  ['built', built],
])('the %s program', (_, program) => {
  const open = async (): Promise<Untyped> => memoryTable(definition, { program });

  test.each(Object.keys(mistakes))('fails a call with %s, without effect', async (name) => {
    const table = await open();
    await expect(table.run(name)).rejects.toMatchObject({ code: 'TABLE_CALL_FAILED' });
    expect((await table.$rows.totals.get('a')).value).toBeNull();
    expect(await table.run('correct')).toEqual([[5], 0, true, null]);
  });

  test.each(['an async check', 'the clock', 'a hidden use of the clock'])(
    'fails a bulk operation with %s',
    async (name) => {
      const table = await open();
      await table.run('correct');
      await expect(table.each(name)).rejects.toThrow();
      expect((await table.$rows.totals.get('a')).value).toBe(5);
      await table.each();
      expect((await table.$rows.totals.get('a')).value).toBe(6);
    },
  );

  test("reports a schema's exception as what it is", async () => {
    const table = await open();
    await expect(table.parse('{')).rejects.toThrow('SyntaxError');
    expect(await table.parse('1')).toEqual({ input: 1 });
  });

  test('gives an omitted input its default, and keeps a null that the schema keeps', async () => {
    const table = await open();
    const signer = table.$signer('ama');
    for (const name of ['coerced', 'nullable', 'valibotNullable'])
      expect(await table[name]()).toEqual({ input: 20 });
    for (const name of ['nullable', 'valibotNullable'])
      expect(await table[name](null)).toEqual({ input: null });
    expect([await table.coerced(null), await table.coercedOptional()]).toEqual([{ input: 0 }, {}]);
    expect([(await table.size()).value, (await table.size(null)).value]).toEqual([20, null]);
    expect(await table.signedCoerced(undefined, { signer })).toBe(20);
    expect(await table.signedNullable(undefined, { signer })).toBe(20);
    await expect(table.signedNullable(null, { signer })).rejects.toThrow('cannot tell');
  });
});

test('a client rejects a surplus argument, which could be an id', async () => {
  const table: Untyped = await memoryTable(definition, { program: null });
  await expect(table.run('correct', undefined, { id: 'a' })).rejects.toMatchObject({
    code: 'USAGE',
    mayBeApplied: false,
  });
  expect((await table.$rows.totals.get('a')).value).toBeNull();
});

test('a table in memory refuses the options that it cannot honor', async () => {
  const table = await memoryTable(definition, { program: null });
  for (const options of [{ tickets: new Map() }, { budget: 1n }])
    await expect(table.each('correct', options)).rejects.toThrow('cannot honor');
  await expect(table.run('correct', { timeoutMs: -1 })).rejects.toThrow('timeoutMs');
  await expect(memoryTable(definition, { program: null, fuel: 1_000n })).rejects.toThrow('no fuel');
});

test('a table in memory takes a fuel limit', async () => {
  const ample = await memoryTable(definition, { program: built, fuel: 2n ** 28n });
  await ample.run('correct');
  const short = await memoryTable(definition, { program: built, fuel: ample.$fuel() / 2n });
  await expect(short.run('correct')).rejects.toThrow('out-of-fuel');
});
