// Goal: a bigint comes back exactly from wherever a definition can have one, and nothing else becomes one.
// Method: seeded values and scenarios on a table in memory, on the source and on the built program. Objects that
// look like the stored form, and strings of digits, are the twins that must stay what they are.
import { collection, defineData, defineTable } from 'anwansi/table';
import { memoryTable } from 'anwansi/table/test';
import fc from 'fast-check';
import * as v from 'valibot';
import { describe, expect, test } from 'vitest';
import { definitionFlags } from '../../../node/authoring/javascript/definition-module.ts';
import { rowsToImport } from '../../../node/cli/table/import/import.ts';
import { sendRows } from '../../../node/client/typed/import/import.ts';
import { prepareImport } from '../../../node/client/typed/import/prepare.ts';
import {
  everywhere,
  fromStored,
  replyIn,
  storedReply,
  toStored,
} from '../../../node/definition/bigints.ts';
import { sortText } from '../../../node/definition/keys.ts';
import { memoryFile } from '../../../node/program/input.ts';
import { deploymentScene, withPlainOperations } from '../../support/definition/deployment.ts';
import definition from '../../support/definition/large-numbers.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import type { Untyped } from '../../support/definition/untyped.ts';
import { rounds } from '../../support/effort.ts';

const nearEdge = fc
  .tuple(fc.constantFrom(0n, 2n ** 53n, 10n ** 16n, 10n ** 17n, 10n ** 99n), fc.bigInt(-2n, 2n))
  .chain(([edge, step]) => fc.constantFrom(edge + step, step - edge));
const whole = fc.oneof(fc.bigInt(), fc.bigInt(-(2n ** 60n), 2n ** 60n), nearEdge);
const digits = whole.map(String);
const lookalike = fc
  .tuple(fc.constantFrom('$bigint', '$$bigint'), digits)
  .map(([name, text]) => ({ [name]: text }));
const large = 2n ** 70n + 1n;
const limit = 10n ** 20n;

test('any value with bigints comes back from JSON', () => {
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 4 },
      fc.oneof(whole, digits, fc.integer(), fc.constant(null)),
      fc.array(tie('value'), { maxLength: 3 }),
      fc.dictionary(fc.constantFrom('a', '0', '__proto__'), tie('value'), {
        noNullPrototype: true,
      }),
    ),
  }));
  fc.assert(
    fc.property(value, (given) => {
      const text = JSON.stringify(toStored(given, everywhere));
      expect(fromStored(JSON.parse(text), everywhere)).toEqual(given);
    }),
  );
  expect(() => toStored([{ $bigint: '1' }], everywhere)).toThrow('would be read back as a bigint');
  expect(() => toStored(10n ** 999n, everywhere)).toThrow('at most 999 digits');
});

test('a reply escapes what looks like a bigint', () => {
  fc.assert(
    fc.property(fc.array(fc.oneof(whole, lookalike)), (given) => {
      const text = JSON.stringify(storedReply([given, { $bigint: '1', absent: undefined }]));
      const reply = replyIn({ reply: JSON.parse(text), hasBigints: true });
      expect(reply).toEqual([given, { $bigint: '1' }]);
    }),
  );
});

test('a build keeps the code for bigints only if the source can make one', () => {
  const omits = (code: string) => definitionFlags(code)['globalThis.omitsBigints'];
  for (const code of ['{type:"bigint"}', 'BigInt(a)', 'a*10n', '0xffn', '1_000n', 'data.scan('])
    expect(omits(code), code).toBe('false');
  expect(omits('if(type==="bigint")return a1n+10')).toBe('true');
});

test('encoded sort values are in the order of their numbers', () => {
  fc.assert(
    fc.property(whole, whole, (a, b) => {
      expect(`${sortText(a)} ` < `${sortText(b)} `).toBe(a < b);
      if (Number.isSafeInteger(Number(a))) expect(sortText(a)).toBe(sortText(Number(a)));
    }),
    { numRuns: 2_000 },
  );
});

describe.each(['source', 'built'])('the %s program', (kind) => {
  let built: Promise<Uint8Array> | undefined;
  const open = async () => {
    const program = kind === 'built' ? await (built ??= buildDefinition('large-numbers.ts')) : null;
    return memoryTable(definition, { program });
  };

  test('rows, inputs and replies keep every value and its type', async () => {
    const table = await open();
    const row = fc.record(
      {
        balance: whole,
        limit: whole,
        parts: fc.array(fc.tuple(digits, fc.option(whole)), { maxLength: 2 }),
        byName: fc.dictionary(fc.constantFrom('a', '$bigint'), whole, { noNullPrototype: true }),
        either: fc.oneof(whole, digits, fc.integer()),
        note: fc.oneof(digits, lookalike),
      },
      { noNullPrototype: true },
    );
    let count = 0;
    await fc.assert(
      fc.asyncProperty(row, lookalike, async (given, note) => {
        const once = { id: `${count++}`, createdMs: table.$clock.timeMs };
        for (const repeated of [false, true])
          expect(await table.put.attempt({ id: 'a', row: given }, once)).toMatchObject({
            reply: given,
            repeated,
          });
        expect((await table.$rows.accounts.get('a')).value).toEqual(given);
        expect(await table.echo(note)).toEqual(note);
        const noted = { balance: given.balance, limit, note };
        await table.load([{ id: once.id, value: noted }]);
        expect((await table.$rows.accounts.get(once.id)).value).toEqual(noted);
      }),
      { numRuns: Math.max(8, rounds(100)) },
    );
  });

  test('an index sorts and groups by bigints, and a list takes them as bounds', async () => {
    const table = await open();
    const balances = [...new Set(fc.sample(whole, 40))].sort((a, b) => (a < b ? -1 : 1));
    await table.load(balances.map((balance, at) => ({ id: `${at}`, value: { balance } })));
    const { list } = table.$rows.accounts;
    const listed: bigint[] = [];
    let after: string | null = null;
    do {
      const page: Untyped = await list('byBalance', { after, limit: 3 });
      listed.push(...page.rows.map(({ value }: Untyped) => value.balance));
      after = page.next;
    } while (after !== null);
    expect(listed).toEqual(balances);
    const within = await list('byBalance', { min: balances[2], max: balances.at(-3) });
    expect(within.rows.map(({ value }) => value.balance)).toEqual(balances.slice(2, -2));
    const sum = balances.slice(2).reduce((a, b) => a + b);
    expect((await table.sumFrom(balances[2]!)).value).toBe(sum);
    expect((await list('byLimit', { group: limit })).rows).toHaveLength(balances.length);
    await expect(list('byBalance', { min: '1' as never })).rejects.toThrow('sorts by numbers');
  });

  test('signed calls, events, settings, bulk operations and watchers have bigints', async () => {
    const table = await open();
    await table.put({ id: 'a', row: { balance: large } });
    const watcher = table.sumFrom.watch(0n)[Symbol.asyncIterator]();
    expect((await watcher.next()).value.value).toBe(large);
    const input = { id: 'a', amount: large };
    const request = await table.deposit.sign(input, { signer: table.$signer('ama') });
    for (const repeated of [false, true])
      expect(await table.$submit(request)).toMatchObject({ reply: 2n * large, repeated });
    expect(await table.deposit.outcome(request)).toMatchObject({ reply: 2n * large });
    expect((await watcher.next()).value.value).toBe(2n * large);
    await watcher.return!();
    expect((await table.$events.deposited.read()).events).toMatchObject([{ value: input }]);
    await table.setFee(large);
    await table.charge(3n);
    await table.$reindex({ collection: 'accounts' });
    expect((await table.$rows.accounts.list('byBalance', { max: -large })).rows).toEqual([
      { id: 'a', value: { balance: -large, limit } },
    ]);
  });

  test('anything that would change its type is refused', async () => {
    const table: Untyped = await open();
    const malformed = ['', '01', '-0', '1.5', '0x10', ' 1', '9'.repeat(1_000), 1];
    for (const fee of ['1', 1, ...malformed.map(($bigint) => ({ $bigint }))])
      expect(await table.setFee.attempt(fee)).toMatchObject({ refusal: 'invalid-input' });
    const unsent = { code: 'USAGE', mayBeApplied: false };
    await expect(table.setFee({ $bigint: '1' })).rejects.toMatchObject(unsent);
    await expect(table.echo(1n)).rejects.toThrow('must be JSON, but found a bigint');
    await expect(table.hide()).rejects.toThrow('a row cannot have a bigint at note');
    await expect(
      table.deposit({ id: 'a', amount: 0n }, { signer: table.$signer('ama') }),
    ).rejects.toMatchObject({ refusal: 'invalid-input' });
  });
});

test('a deployment turns numbers into bigints, and leaves other stored data alone', async () => {
  const versionOf = (fields: Untyped, migrations: Untyped[] = []) => {
    const schema = v.object({ ...fields, note: v.unknown() });
    const sort = (row: Untyped) => row.cents ?? row.amount;
    const data = defineData({ rows: { all: collection(schema, { by: { sort } }) }, migrations });
    return defineTable(data, withPlainOperations(data).operations);
  };
  const note = { $bigint: '7' };
  const scene = await deploymentScene(versionOf({ cents: v.number() }));
  await scene.table.write(['all', 'set', 'a', { cents: 5, note }]);
  await expect(scene.deploy(versionOf({ cents: v.bigint() }))).rejects.toThrow('cents');
  const when = (row: Untyped) => typeof row.cents === 'number';
  const run = (row: Untyped) => ({ ...row, cents: BigInt(row.cents) });
  await scene.deploy(versionOf({ cents: v.bigint() }, [{ over: 'all', when, run }]));
  expect(scene.rows()['all:a']).toEqual({ cents: { $bigint: '5' }, note });
  const renamed = versionOf({ amount: v.bigint() }, [{ over: 'all', rename: { cents: 'amount' } }]);
  await scene.deploy(renamed);
  expect(scene.rows()['all:a']).toEqual({ amount: { $bigint: '5' }, note });
  const { rows } = await scene.clientOf(renamed).$rows.all.list('by', { min: 5n });
  expect(rows).toEqual([{ id: 'a', value: { amount: 5n, note } }]);
});

test.each([
  ['f.csv', `id,Balance,limit,note\na,${large},-5,7\nb,3,0,8\nc,,0,9\n`],
  [
    'f.jsonl',
    `{"id":"a","balance":"${large}","limit":-5,"note":7}\n{"id":"b","balance":3,"limit":0,"note":8}\n{"id":"c","balance":1.5}\n`,
  ],
])('an import of %s takes digits, and refuses a row without them', async (name, text) => {
  const { access, table } = await deploymentScene(definition);
  const prepared = await prepareImport(access, 'load');
  const file = memoryFile(name, Buffer.from(text));
  const rows = await rowsToImport(access, prepared, { file, options: { key: 'id', note() {} } });
  await expect(sendRows(access, prepared, rows(), {})).rejects.toMatchObject({
    detail: { import: { imported: 2, rows: [{ id: 'c', refusal: 'invalid-row' }] } },
  });
  expect((await table.$rows.accounts.list('byBalance')).rows).toEqual([
    { id: 'b', value: { balance: 3n, limit: 0n, note: 8 } },
    { id: 'a', value: { balance: large, limit: -5n, note: 7 } },
  ]);
});
