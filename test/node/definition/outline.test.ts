// Goal: a build carries what its definition declares, and a key is found by the id that its user knows.
// Method: compare the section of a built program with the source's outline, and convert generated ids both ways.
import fc from 'fast-check';
import * as v from 'valibot';
import { expect, test } from 'vitest';
import * as z from 'zod';
import { readByUserKeys } from '../../../node/client/tables/read/user-keys.ts';
import { verify } from '../../../node/client/verify.ts';
import { fullOutlineOf } from '../../../node/definition/outline.ts';
import { idRules } from '../../../node/definition/row-ids.ts';
import { shapeOf } from '../../../node/definition/shapes.ts';
import { keyOfId, storedKey, userKey } from '../../../node/definition/user-keys.ts';
import { carriedOutline } from '../../../node/program/outline-section.ts';
import items from '../../support/definition/items.ts';
import { buildItems } from '../../support/definition/model.ts';
import { statementScene } from '../../support/tables/statement-scene.ts';

const { absence } = statementScene();

test('a build carries the outline of its source, without the code that makes it', async () => {
  const program = await buildItems();
  const { operations, indexes, shapes } = fullOutlineOf(items);
  expect(carriedOutline(program)).toMatchObject({ operations, indexes, shapes });
  expect(shapes?.inputs.join).toEqual({ type: 'string' });
  expect(Buffer.from(program).includes('strict_tuple')).toBe(false);
  expect(carriedOutline(program.subarray(0, 8))).toBeNull();
});

test('Valibot and Zod give the same shape', () => {
  const valibot = v.object({
    name: v.pipe(v.string(), v.minLength(1)),
    note: v.optional(v.string()),
    frozen: v.optional(v.boolean(), false),
    tier: v.nullable(v.picklist(['gold', 'plain'])),
    pairs: v.array(v.tuple([v.string(), v.number()])),
    limits: v.record(v.string(), v.number()),
    length: v.pipe(v.string(), v.transform(Number)),
  });
  const zod = z.object({
    name: z.string().min(1),
    note: z.string().optional(),
    frozen: z.boolean().default(false),
    tier: z.enum(['gold', 'plain']).nullable(),
    pairs: z.array(z.tuple([z.string(), z.number()])),
    limits: z.record(z.string(), z.number()),
    length: z.string().transform(Number),
  });
  const tiers = [['gold', 'plain'], [null]].map((values) => ({ type: 'enum', values }));
  const fields = {
    name: { type: 'string' },
    note: { type: 'string', optional: true },
    frozen: { type: 'boolean', optional: true, default: false },
    tier: { type: 'union', options: tiers },
    pairs: {
      type: 'array',
      item: { type: 'tuple', items: [{ type: 'string' }, { type: 'number' }] },
    },
    limits: { type: 'object', fields: {}, rest: { type: 'number' } },
  };
  for (const schema of [valibot, zod]) {
    const withLength = (type: string) => ({
      type: 'object',
      fields: { ...fields, length: { type } },
    });
    expect(shapeOf(schema, 'input')).toEqual(withLength('string'));
    expect(shapeOf(schema)).toEqual(withLength('unknown'));
  }
});

test('the shape of a schema that contains itself ends there', () => {
  const tree: v.GenericSchema = v.object({ children: v.array(v.lazy(() => tree)) });
  const children = { type: 'array', item: { type: 'unknown' } };
  expect(shapeOf(tree)).toEqual({ type: 'object', fields: { children } });
});

const outline = {
  indexes: { accounts: [], lines: [] },
  counters: ['visits'],
  idParts: { lines: ['string', 'number'] },
} as const;

test.each([
  ['accounts:INV/2027/1', 'accounts:INV%2F2027%2F1'],
  ['visits:50% off', 'visits:50%25 off'],
  ['lines:["a/b",7]', 'lines:a%2Fb/0000000000000007'],
  ['accounts:a%252Fb', 'accounts:a%252Fb'],
  ['_events:paid/1', '_events:paid/1'],
])('%s is stored as %s', (plain, stored) => {
  expect(storedKey(outline, plain)).toBe(stored);
  expect(userKey(outline, stored)).toBe(plain);
});

test('each row is found by its stored key, by its id, and by the key that is shown for it', () => {
  const text = fc.string({
    unit: fc.constantFrom('a', '/', '%', '2F', '25', ' ', ':'),
    minLength: 1,
  });
  fc.assert(
    fc.property(fc.oneof(text, fc.tuple(text, fc.integer())), (id) => {
      const name = typeof id === 'string' ? 'accounts' : 'lines';
      const { keyOf, textOf } = idRules(name, name === 'lines' ? outline.idParts.lines : undefined);
      const key = keyOf(textOf(id));
      expect(storedKey(outline, key)).toBe(key);
      expect(storedKey(outline, userKey(outline, key))).toBe(key);
      expect(keyOfId(outline, `${name}:${name === 'lines' ? JSON.stringify(id) : id}`)).toBe(key);
    }),
  );
});

test('without the program, as in a mirror, an id finds only the row of a collection', async () => {
  const stored = [
    '_indexes:a',
    'a:x%2Fy',
    'a:p%252Fq',
    '_indexes:b',
    'b:o/0000000000000001',
    'c:x%2Fy',
  ];
  const read = async (keys: readonly string[]) => ({
    rows: keys.map((key) => ({ key, value: stored.includes(key) ? 1 : null })),
  });
  const rowOf = async (key: string) => (await readByUserKeys(null, [key], read)).rows[0];
  expect(await rowOf('a:x/y')).toEqual({ key: 'a:x%2Fy', value: 1 });
  expect(await rowOf('b:["o",1]')).toEqual({ key: 'b:o/0000000000000001', value: 1 });
  expect(await rowOf('a:x/z')).toMatchObject({ value: null });
  for (const key of ['a:p%2Fq', 'c:x/y'])
    await expect(rowOf(key)).rejects.toMatchObject({ code: 'TABLE_KEY_UNCLEAR' });
});

test.each([
  ['accounts:INV/2027/1', 'cannot-tell'],
  ['accounts:50% off', 'cannot-tell'],
  ['lines:[2,1]', 'cannot-tell'],
  ['accounts:INV%2F2027%2F1', 'verified'],
  ['lines:a/0000000000000001', 'verified'],
  ['ama/2026', 'verified'],
])('the absence of %s, where a definition may have that id, is %s', async (rowKey, verdict) => {
  expect(await verify(absence(rowKey), { trust: 'dev', rowKey })).toMatchObject({ verdict });
});
