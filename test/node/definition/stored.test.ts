// Goal: schemas that rename, reorder or hide values neither corrupt a stored row nor give it a false type, and
// the quick check of types accepts usual schemas, but no value that the schema would reject or complete.
// Method: store a row without a schema, install the schema, and then read and update the row.
import { collection, defineData, defineTable } from 'anwansi/table';
import { memoryTable } from 'anwansi/table/test';
import * as v from 'valibot';
import { expect, test } from 'vitest';
import * as z from 'zod';
import * as mini from 'zod/mini';
import { typeCheckOf } from '../../../node/definition/schema-types.ts';
import { probe } from '../../../node/definition/schemas.ts';
import type { Untyped } from '../../support/definition/untyped.ts';

async function tableWith(schema: Untyped, stored: unknown, change: (row: Untyped) => unknown) {
  const definitionOf = (rowSchema: Untyped): Untyped => {
    const data = defineData({ rows: { rows: collection(rowSchema) } });
    return defineTable(data, {
      put: data.transaction(({ db }) => db.rows.set('a', stored)),
      get: data.query(({ db }) => db.rows.get('a')),
      update: data.transaction(({ db }) => db.rows.update('a', change)),
    });
  };
  const table: Untyped = await memoryTable(definitionOf(v.any()), { program: null });
  await table.put();
  return table.$install(definitionOf(schema));
}

const copy = (row: Untyped) => ({ ...row });
const Amount = v.object({ amount: v.number() });
const byAmount = (a: Untyped, b: Untyped) => a.amount - b.amount;
const owned = [
  { amount: 1, owner: 'ama' },
  { amount: 2, owner: 'jonas' },
];

test.each<[string, unknown, unknown, (row: Untyped) => unknown]>([
  ['renames a key', z.record(z.string().toUpperCase(), z.number()), { eur: 5 }, copy],
  ['trims a key', v.record(v.pipe(v.string(), v.trim()), v.number()), { ' a': 5 }, copy],
  [
    'sorts items that have unknown fields',
    v.pipe(v.array(Amount), v.sortItems(byAmount)),
    owned,
    ([first, second]) => [{ ...first, amount: 3 }, second],
  ],
  [
    'filters such items',
    v.pipe(
      v.array(Amount),
      v.filterItems(({ amount }) => amount > 0),
    ),
    owned,
    (items) => [...items, { amount: 0 }],
  ],
  [
    'sorts a stored array',
    z.object({ tags: z.array(z.string()).overwrite((tags) => tags.toSorted()) }),
    { tags: ['b', 'a'] },
    copy,
  ],
])('an update is refused if the schema %s', async (_, schema, stored, change) => {
  const table = await tableWith(schema, stored, change);
  await expect(table.update()).rejects.toThrow('would change the stored value of rows:a');
});

test.each<[string, unknown, unknown]>([
  ['catch', z.object({ note: z.string().optional().catch(undefined) }), 5],
  ['fallback', v.object({ note: v.fallback(v.optional(v.string()), undefined) }), 5],
  [
    'a transform',
    z.object({
      note: z
        .string()
        .nullish()
        .transform((text) => text ?? undefined),
    }),
    null,
  ],
  ['coercion', z.object({ note: z.coerce.date() }), '2027-01-01T00:00:00.000Z'],
])('a read does not return a value of another type that %s would hide', async (_, schema, note) => {
  const table = await tableWith(schema, { note }, copy);
  await expect(table.get()).rejects.toThrow('rows:a.note');
  await expect(table.$rows.rows.get('a')).rejects.toThrow('rows:a.note');
});

test('an unknown field stays beside a new default, and beside an input that is not JSON', async () => {
  const day = z.coerce.date().transform((date) => date.toISOString());
  const schema = z.object({ limit: z.number().default(50), day: day.optional() });
  const table = await tableWith(schema, { iban: 'XX01' }, (row) => ({ ...row, day: new Date(0) }));
  expect(await table.update()).toEqual({
    iban: 'XX01',
    limit: 50,
    day: '1970-01-01T00:00:00.000Z',
  });
});

const Payments = v.array(
  v.variant('kind', [
    v.object({ kind: v.literal('cash'), payer: v.pipe(v.string(), v.trim()) }),
    v.object({ kind: v.literal('card'), payer: v.string(), currency: v.string() }),
  ]),
);
const card = { kind: 'card', payer: ' ama', currency: 'EUR' };

test('an item keeps an unknown field whose value another item has in a known field', async () => {
  const stored = [{ kind: 'cash', payer: 'jonas', currency: 'EUR' }, card];
  const table = await tableWith(Payments, stored, (items) => items.toReversed());
  expect(await table.update()).toEqual(stored.toReversed());
});

test.each<[string, object, object]>([
  ['trim a value that another item keeps', { payer: ' ama' }, {}],
  ['drop a changed field that another item knows', { currency: 'GHS' }, { currency: 'USD' }],
])('an update is refused if the schema would %s', async (_, fields, changed) => {
  const stored = [{ kind: 'cash', payer: 'jonas', ...fields }, card];
  const table = await tableWith(Payments, stored, ([cash]) => [{ ...cash, ...changed }, card]);
  await expect(table.update()).rejects.toThrow('would change the stored value of rows:a.0');
});

const Tree: Untyped = z.object({
  name: z.string(),
  get children() {
    return z.array(Tree);
  },
});
const Chain: Untyped = v.object({ next: v.nullable(v.lazy(() => Chain)), size: v.number() });
const endless = (): Untyped =>
  v.lazy(() => v.object({ a: v.nullable(endless()), b: v.nullable(endless()) }));

test.each<[Untyped, unknown, unknown]>([
  [z.tuple([z.number(), z.string()]), [1, 'a'], [1, 2]],
  [v.tuple([v.number()]), [1], []],
  [v.object({ a: v.exactOptional(v.number()) }), {}, { a: null }],
  [v.object({ a: v.exactOptional(v.number(), 1) }), { a: 2 }, {}],
  [z.record(z.enum(['a', 'b']), z.number().default(1)), { a: 1, b: 2 }, { a: 1 }],
  [v.record(v.picklist(['a', 'b']), v.number()), { a: 1 }, { c: 1 }],
  [z.object({ a: z.string().catch('') }), { a: 'x' }, {}],
  [z.string().pipe(z.email()), 'a@example.org', 1],
  [Tree, { name: 'a', children: [{ name: 'b', children: [] }] }, { name: 'a', children: [{}] }],
  [Chain, { size: 1, next: { size: 2, next: null } }, { size: 1, next: { next: null } }],
  [endless(), { a: null, b: null }, { a: 1, b: null }],
  [z.object({ a: z.json() }), { a: [{ b: null }] }, {}],
  [z.object({ a: z.number() }).and(z.object({ b: z.literal(1) })), { a: 1, b: 1 }, { a: 1, b: 2 }],
  [mini.object({ a: mini._default(mini.number(), 1) }), { a: 2 }, {}],
  [z.object({ a: z.number() }).catchall(z.number()).optional(), undefined, { a: 1, b: 'x' }],
])('the quick check of types, case %#', (schema, right, wrong) => {
  const hasType = typeCheckOf(schema, probe);
  expect([hasType(right), hasType(wrong)]).toEqual([true, false]);
});
