// Goal: the compiled shortcuts of runtime 3 change only the fuel of a call.
// Method: the source declines every shortcut, so compare it with the built program on seeded schemas and values.
// Compare the compiled parser with this engine's. Runtime 2 is the twin whose fuel exceeds the limits.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { memoryTable } from 'anwansi/table/test';
import fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import tpcc from '../../../bench/tables/tpcc/source/program.ts';
import { mix, population } from '../../../bench/tables/tpcc/workload.ts';
import { patternsOf } from '../../../node/definition/patterns.ts';
import { valueText } from '../../../protocol/table/row.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import { withOldRuntime } from '../../support/definition/old-runtimes.ts';
import {
  sampledSchemas,
  simpleDefinition,
  twists,
} from '../../support/definition/simple-schemas.ts';
import type { Untyped } from '../../support/definition/untyped.ts';
import { rounds, seedsUpTo } from '../../support/effort.ts';
import { memoryTable as plainTable } from '../../support/tables/memory-table.ts';
import { buildTableProgram } from '../../support/tables/transactions.ts';

const firstSeed = Number(process.env.SEED ?? 0);
const generator = join(import.meta.dirname, '../../support/definition/simple-schemas.ts');
const ids = ['a', 'b/c', 'd%', 'é', '"', 'x'.repeat(190), 'y'.repeat(200), '', 'z', 'a b'];

async function outcomesOf(seed: number, library: 'valibot' | 'zod', program: Uint8Array | null) {
  const untyped: Untyped = await memoryTable(simpleDefinition(seed, null), { program: null });
  const schemas = sampledSchemas(seed);
  for (const [at, { sample }] of schemas.entries())
    for (const id of ids.slice(0, 6)) await untyped.insert({ at, id, row: sample(`stored${id}`) });
  const table = await untyped.$install(simpleDefinition(seed, library), program);
  const outcomes: unknown[] = [];
  const call = async (name: string, input: unknown): Promise<void> => {
    const { ok, reply, refusal, reason } = await table[name]
      .attempt(input)
      .catch(({ code }: Untyped) => ({ refusal: code }));
    outcomes.push({ name, input, ok, reply, refusal, reason });
  };
  for (const [at, { sample }] of schemas.entries())
    for (const [turn, twist] of Object.keys(twists).entries()) {
      const id = ids[turn];
      const row = sample(`given${turn}`);
      await call(`echo${at}`, row);
      await call('get', { at, id });
      await call('insert', { at, id, row });
      await call('update', { at, id, row, twist: 'none' });
      await call('update', { at, id: 'a', row, twist });
    }
  return outcomes;
}

test.each(
  seedsUpTo(rounds(10, 1)).flatMap((seed) =>
    (['valibot', 'zod'] as const).map((library) => [library, firstSeed + seed] as const),
  ),
)('a built program has the outcomes of its source, with %s and seed %i', async (library, seed) => {
  const folder = mkdtempSync(join(tmpdir(), 'anwansi-schemas-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const source = `import { simpleDefinition } from './${relative(folder, generator)}';
    export default simpleDefinition(${seed}, '${library}');`;
  writeFileSync(join(folder, 'program.ts'), source);
  const expected = await outcomesOf(seed, library, null);
  expect(await outcomesOf(seed, library, await buildDefinition('program.ts', { folder }))).toEqual(
    expected,
  );
  const accepted = expected.filter((one) => Object(one).ok).length / expected.length;
  expect(accepted > 0.1 && accepted < 0.9).toBe(true);
  const exact = sampledSchemas(seed).map((one) => patternsOf(one[library]()).exact !== null);
  expect(new Set(exact).size).toBe(2);
});

const parsingSource = `
const shown = (value) => JSON.stringify(value, (_, part) => (Object.is(part, -0) ? '-0' : part));
/** Grows and shrinks each part, and leaves cycles for the engine to collect. */
function reshape(value) {
  if (typeof value !== 'object' || value === null) return;
  const names = Object.keys(value);
  for (const name of names) reshape(value[name]);
  for (let at = 0; at < 20; at++) Array.isArray(value) ? value.push(value) : (value['new' + at] = value);
  for (const name of names) if (!delete value[name] || Object.hasOwn(value, name)) throw new Error(name);
}
export function transact(message, db, { key }) {
  if (key === 'source') return shown.toString();
  if (key === 'churn') {
    for (let turn = 0; turn < 1000; turn++) {
      const row = db.get('p/row');
      row.push(row);
    }
    return shown(db.get('p/row'));
  }
  if (key === 'write') db.set('p/row', message.a);
  const copies = [message.a, db.get('p/row'), db.range('p/', { limit: 1 })[0]?.value ?? null];
  const texts = copies.map(shown);
  copies.forEach(reshape);
  return texts;
}`;

test('rows and messages are parsed as by JSON.parse', async () => {
  const table = await plainTable(await buildTableProgram(parsingSource));
  const unit = fc.constantFrom(
    'a',
    'é',
    '"',
    '\\',
    '\n',
    '\0',
    '\b',
    '/',
    '\uff5e',
    '\u{1f600}',
    'abcdefg',
  );
  const name = fc.constantFrom(
    'a',
    'key',
    'length',
    '',
    '__proto__',
    '0',
    '1a',
    'é',
    'neverSeen',
    'value',
    'from',
  );
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom(null, true, false, 0, 2 ** 31, -(2 ** 31), 2 ** 53 - 1, 1e-7, 0.1 + 0.2),
      fc.maxSafeInteger(),
      fc.tuple(fc.integer(), fc.nat(15)).map(([digits, places]) => Number(`${digits}e-${places}`)),
      fc.string({ unit, maxLength: 6 }),
      fc.array(tie('value'), { maxLength: 4 }),
      fc.array(fc.tuple(name, tie('value')), { maxLength: 6 }).map(Object.fromEntries),
    ),
  }));
  const samples = fc.sample(value, { seed: firstSeed, numRuns: rounds(2_000) });
  for (const a of [...samples, new Array(1_200).fill(1)]) {
    const text = JSON.stringify(JSON.parse(valueText(a)));
    for (const { outcome } of await table.run(
      ['write', 'read'].map((key) => ({ key, message: { a } })),
    ))
      expect(outcome).toEqual(['done', [text, text, text]]);
  }
  const a = Array.from({ length: 4 }, () => ({ from: [], key: 'k', value: {} }));
  await table.send({ key: 'write', message: { a } });
  expect(await table.send({ key: 'churn', message: {} })).toEqual(['done', JSON.stringify(a)]);
  // Only the runtime's own functions lose their source.
  expect((await table.send({ key: 'source', message: {} }))[1]).toContain('Object.is');
});

test('a call that has run under runtime 2 is a repeat under runtime 3, whatever its input', async () => {
  const table = await plainTable(await buildDefinition('costs.ts', { build: withOldRuntime(2) }));
  // JavaScript puts the names up to 2^32 - 2 first, in the order of their numbers.
  const names = ['9', '10', '2147483648', '4294967294', '4294967295', '14155550100', '', 'é'];
  const name = fc.constantFrom(...names, '\uff5e', '\u{1f600}', '__proto__', 'toJSON');
  const value = fc.constantFrom(null, 1, 1e-7, 0.1 + 0.2, 2 ** 53 - 1, '\0"\u2028\u007f', []);
  const fields = fc.array(fc.tuple(name, value), { maxLength: 4 }).map(Object.fromEntries);
  const inputs = [
    { 4155550100: 5, 14155550100: 7 },
    ...fc.sample(fields, { seed: 1, numRuns: 80 }),
  ];
  const lines = inputs.map((fields, at) => ({
    key: 'note',
    message: { input: { fields, reply: 1, times: 0 }, id: `${at}`, createdMs: table.timeMs },
  }));
  await table.run(lines);
  await table.install(await buildDefinition('costs.ts'));
  for (const { outcome } of await table.run(lines))
    expect(outcome).toEqual(['done', { reply: 1, repeated: true }]);
});

test('TPC-C has the replies of runtime 2, for less than half of its fuel', async () => {
  const scale = { warehouses: 1, items: 100, customers: 6 };
  const folder = join(import.meta.dirname, '../../../bench/tables/tpcc/source');
  const runOn = async (runtime: 2 | 3) => {
    const program = await buildDefinition('program.ts', {
      folder,
      ...(runtime === 2 && { build: withOldRuntime(2) }),
    });
    const table: Untyped = await memoryTable(tpcc, { program, timeMs: 1 });
    await table.becomeLoader();
    for (const [name, rowsOf] of Object.entries(population(scale))) await table[name](rowsOf());
    const replies = [];
    let fuel = 0n;
    for (const [at, { type, input }] of Array.from({ length: 100 }, mix(scale, 1)).entries()) {
      const { reply, refusal } = await table[type].attempt(input, {
        id: `call-${at}`,
        createdMs: 1,
      });
      replies.push(reply ?? refusal);
      fuel += table.$fuel();
    }
    return { replies, fuel };
  };
  const second = await runOn(2);
  const third = await runOn(3);
  expect(third.replies).toEqual(second.replies);
  expect(third.fuel).toBeLessThan(second.fuel / 2n);
});
