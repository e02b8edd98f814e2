// Goal: an import reads a file as the collection's schema needs it, stops before it loses a value, and takes an export.
// Method: import small files into a table in memory, with schemas of Valibot and Zod, and compare the stored
// rows and the warnings. Seeded files show that a reading which the schema takes never changes.
import { collection, defineData, defineTable } from 'anwansi/table';
import fc from 'fast-check';
import * as v from 'valibot';
import { describe, expect, test } from 'vitest';
import * as z from 'zod';
import { emptyState, memoryAccess } from '../../../../node/authoring/memory-table/memory-access.ts';
import { sourceProgram } from '../../../../node/authoring/memory-table/source-sandbox.ts';
import { rowEncoder } from '../../../../node/cli/table/export-formats.ts';
import { rowsToImport } from '../../../../node/cli/table/import/import.ts';
import { importRows, sendRows } from '../../../../node/client/typed/import/import.ts';
import { prepareImport } from '../../../../node/client/typed/import/prepare.ts';
import type { DataDeclaration, StandardSchema } from '../../../../node/definition/types.ts';
import { memoryFile } from '../../../../node/program/input.ts';
import type { TableRow } from '../../../../node/verifier/tables/batch.ts';
import { rowsIn } from '../../../../node/verifier/tables/rows-file.ts';
import type { RowFileOptions } from '../../../../node/verifier/tables/tabular-file.ts';
import { grains, spanQuery } from '../../../../protocol/table/trie/view.ts';
import { rounds } from '../../../support/effort.ts';
import { workbook } from '../../../support/formats/workbook.ts';

type FileOptions = Partial<RowFileOptions> & { readonly acceptLossOf?: string[] };
/** The schema of the collection `items`, or the data of a whole definition. */
type Items = StandardSchema | DataDeclaration;

async function tableOf(items: Items) {
  const { rows, ...rest } =
    'rows' in items ? items : { rows: { items: collection(items, { all: {} }) } };
  const data = defineData({
    ...rest,
    rows: { items: rows.items!, notes: collection(v.any()) },
  } as never);
  const allow = (): boolean => true;
  const definition = defineTable(data, {
    load: data.import({ into: 'items' as never, allow }),
    loadNotes: data.import({ into: 'notes' as never, allow }),
  });
  const owner = new Uint8Array(32);
  const state = emptyState(owner, await sourceProgram(definition), 0);
  const all = (): [string, unknown][] =>
    state.view.pieces(spanQuery(grains.rows)).map(({ line }) => JSON.parse(line!));
  return { access: memoryAccess(state, owner), all };
}

async function imported(
  schema: Items,
  content: string | Uint8Array,
  { acceptLossOf, ...options }: FileOptions = { key: 'id' },
) {
  const { access, all } = await tableOf(schema);
  const notes = new Set<string>();
  const note = (text: string): void => void notes.add(text);
  const file = memoryFile('f', Buffer.from(content));
  const prepared = await prepareImport(access, 'load');
  const source = { file, options: { accept: [], ...options, note }, acceptLossOf };
  const rows = await rowsToImport(access, prepared, source);
  const refused = await sendRows(access, prepared, rows(), {}).then(
    () => [],
    (error) => error.detail.import.rows.map(({ id }: { id: string }) => id),
  );
  const items = all().filter(([key]) => key.startsWith('items:'));
  return { rows: Object.fromEntries(items), refused, warnings: [...notes].join('\n') };
}

async function exportOf(format: string, rows: readonly TableRow[]): Promise<Buffer> {
  async function* open() {
    yield* rows;
  }
  const parts: Uint8Array[] = [];
  for await (const part of rowEncoder(`f.${format}`, {} as never, () => {}).encode(open))
    parts.push(Buffer.from(part));
  return Buffer.concat(parts);
}

const refusal = Symbol('refused');

/** What the field `x` becomes in each row. */
async function fieldValues(field: unknown, lines: string, count: number, options?: FileOptions) {
  const schema =
    field instanceof z.ZodType ? z.object({ x: field }) : v.object({ x: field as never });
  const { rows } = await imported(schema, lines, { key: 'id', ...options });
  return Array.from({ length: count }, (_, at) => Object(rows[`items:r${at}`] ?? { x: refusal }).x);
}

const csvOf = (cells: readonly string[]): string =>
  `id,x\n${cells.map((cell, at) => `r${at},${cell}\n`).join('')}`;
const jsonOf = (cells: readonly unknown[]): string =>
  cells.map((x, at) => JSON.stringify({ id: `r${at}`, x })).join('\n');

const nine = Date.UTC(2024, 2, 1, 9);
const digits = '1.23456789012345678901';

test.each<[string, unknown, string[], unknown[]]>([
  [
    'an optional number',
    v.optional(v.number()),
    ['7', '', 'NaN', 'n/a'],
    [7, undefined, undefined, undefined],
  ],
  ['a nullish number', v.nullish(v.number()), ['7', ''], [7, null]],
  ['a default', z.number().default(100), ['7', ''], [7, 100]],
  ['a required number', v.number(), ['7', ''], [7, refusal]],
  ['a coerced number', z.coerce.number().optional(), ['7', ''], [7, undefined]],
  ['a number in an empty column', z.number().nullable(), ['', ''], [null, null]],
  ['an optional string', v.optional(v.string()), ['a', '', 'NULL'], ['a', '', undefined]],
  ['a string that cannot be empty', z.string().min(1).optional(), ['a', ''], ['a', undefined]],
  ['a required string', v.string(), ['a', 'NULL'], ['a', refusal]],
  ['digits', v.string(), ['"89501"', '83702', '', 'n/a'], ['89501', '83702', '', 'n/a']],
  ['optional digits', z.string().optional(), ['89501', ''], ['89501', undefined]],
  ['spellings of numbers', v.string(), ['1.50', '1e3', digits], ['1.50', '1e3', digits]],
  ['a coerced string', z.coerce.string(), ['1.50', '2'], ['1.50', '2']],
  ['words of booleans', v.string(), ['TRUE', 'false'], ['TRUE', 'false']],
  ['numbers among words', v.string(), ['1', '2', '3b'], ['1', '2', '3b']],
  ['letters', v.picklist(['Y', 'N']), ['Y', 'N'], ['Y', 'N']],
  ['letters of booleans', z.coerce.boolean(), ['Y', 'N'], [true, false]],
  ['digits of booleans', v.boolean(), ['1', '0', '2'], [true, false, refusal]],
  ['leading zeros', v.number(), ['007', '12'], [7, 12]],
  ['a union', v.union([v.string(), v.number()]), ['1.50', '2'], [1.5, 2]],
  [
    'a union that refuses one number',
    z.union([z.string(), z.number().min(0)]),
    ['-1', '2'],
    [refusal, 2],
  ],
  ['a timestamp in any string', v.string(), ['2024-03-01T09:00:00Z'], ['2024-03-01 09:00:00']],
  ['a timestamp as written', z.iso.datetime(), ['2024-03-01T09:00:00Z'], ['2024-03-01T09:00:00Z']],
  [
    'a timestamp in ISO 8601',
    z.iso.datetime().optional(),
    ['2024-03-01 09:00', ''],
    ['2024-03-01T09:00:00.000Z', undefined],
  ],
  ['milliseconds', v.nullable(v.number()), ['2024-03-01T10:00:00.5+01:00', ''], [nine + 500, null]],
  ['a list', v.array(v.number()), ['"[1,2]"', '[]'], [[1, 2], []]],
  [
    'a schema that throws for numbers',
    v.pipe(
      v.any(),
      v.transform((x) => x.trim()),
    ),
    ['5'],
    ['5'],
  ],
])('delimited text follows the schema: %s', async (_, field, cells, expected) => {
  expect(await fieldValues(field, csvOf(cells), cells.length)).toEqual(expected);
});

test.each<[string, unknown, unknown[], unknown[]]>([
  ['null', v.optional(v.number()), [7, null, undefined], [7, undefined, undefined]],
  ['numbers among strings', v.string(), ['Up', 1776, 1.5], ['Up', '1776', refusal]],
  ['a union', v.union([v.string(), v.number()]), ['1', 2], ['1', 2]],
  ['milliseconds', v.number(), ['2024-03-01T09:00:00Z', nine, '03/01/2024'], [nine, nine, refusal]],
])('JSON follows the schema: %s', async (_, field, cells, expected) => {
  expect(await fieldValues(field, jsonOf(cells), cells.length)).toEqual(expected);
});

test('a workbook follows the schema', async () => {
  const sheet = [
    ['id', 'zip', 'at', 'limit'],
    ['a', 89501, { day: 45_352.375 }, null],
    ['b', '83702', { day: 45_352.375 }, 7],
  ];
  const schema = v.object({ zip: v.string(), at: v.number(), limit: v.optional(v.number()) });
  expect((await imported(schema, workbook({ sheet }))).rows).toEqual({
    'items:a': { zip: '89501', at: nine },
    'items:b': { zip: '83702', at: nine, limit: 7 },
  });
});

test('an option for a column overrules the schema', async () => {
  expect(await fieldValues(v.number(), csvOf(['5']), 1, { text: ['x'] })).toEqual([refusal]);
  const types = { x: 'integer' } as const;
  expect(await fieldValues(v.string(), csvOf(['5']), 1, { types })).toEqual([refusal]);
});

test.each([
  [['1', '2', 'x'], 'where other cells are numbers'],
  [['03/04/2024'], '--date-format'],
  [['1.5', digits], 'would be rounded'],
])('a number field does not settle how %j is read', async (cells, advice) => {
  for (const field of [v.number(), z.coerce.number()])
    await expect(fieldValues(field, csvOf(cells), 0)).rejects.toMatchObject({
      code: 'TABLE_FILE',
      message: expect.stringContaining(advice),
    });
});

test('only the chosen reading of a column is reported', async () => {
  const warningsOf = async (x: v.GenericSchema, cells: string[]): Promise<string> =>
    (await imported(v.object({ x }), csvOf(cells))).warnings;
  expect(await warningsOf(v.number(), ['1.50'])).toContain('stored as the number 1.5');
  expect(await warningsOf(v.string(), ['1.50'])).toBe('');
  expect(await warningsOf(v.optional(v.number()), ['2024-03-01 09:00', 'n/a'])).toBe(
    `line 2 has "2024-03-01 09:00" in the column "x", which is stored as ${nine} in UTC to match the schema\n` +
      'line 3 has "n/a" in the column "x", which is stored as a missing value',
  );
});

test('the only empty cell of a long file is found, although earlier rows are invalid', async () => {
  const lines = Array.from(
    { length: 3_000 },
    (_, at) => `r${at},${at < 9 ? -1 : 1},${at === 2_500 ? '' : 5},12`,
  );
  const schema = z.strictObject({
    zip: z.string(),
    size: z.number().min(0),
    limit: z.number().optional(),
  });
  const { rows, refused } = await imported(schema, `id,size,limit,zip\n${lines.join('\n')}`);
  expect([rows['items:r2500'], refused.length]).toEqual([{ size: 1, zip: '12' }, 9]);
});

test('an exception of the schema stops the import before it has sent a row', async () => {
  const x = v.pipe(
    v.number(),
    v.check((n) => n < 5 || JSON.parse('')),
  );
  await expect(imported(v.object({ x }), csvOf(['1', '2', '5']))).rejects.toMatchObject({
    code: 'TABLE_STEP_THREW',
    message: expect.stringContaining('would fail in line 4'),
  });
});

describe('the key column', () => {
  const n = v.number();

  test.each<[string, StandardSchema, object]>([
    ['a string', v.object({ id: v.string(), n }), { id: '007' }],
    ['a number', z.strictObject({ id: z.number(), n: z.number() }), { id: 7 }],
    ['a field with a default', v.object({ id: v.optional(v.string(), 'none'), n }), { id: '007' }],
    ['no field', v.strictObject({ n }), {}],
  ])('can be %s', async (_, schema, fields) => {
    for (const file of ['id,n\n007,1\n', '{"id":"007","n":1}']) {
      const { rows, warnings } = await imported(schema, file);
      expect([rows, warnings]).toEqual([{ 'items:007': { ...fields, n: 1 } }, '']);
    }
  });

  test('is named if an optional field stays without it', async () => {
    const schema = v.object({ id: v.optional(v.number()), n: v.number() });
    const { rows, warnings } = await imported(schema, 'id,n\n7,1\n');
    expect(rows).toEqual({ 'items:7': { n: 1 } });
    expect(warnings).toContain('"id" becomes only the id');
  });
});

const failure = (code: string, message: string | RegExp): object => ({
  code,
  message:
    typeof message === 'string' ? expect.stringContaining(message) : expect.stringMatching(message),
});

describe('a loss stops the import', () => {
  const Limited = v.object({ limit: v.optional(v.number(), 100) });

  test('until the option names each field', async () => {
    const text = 'id,limt,city,unused\na,,,\nb,7,Reno,\n';
    await expect(imported(Limited, text)).rejects.toMatchObject({
      code: 'TABLE_IMPORT_LOSS',
      message:
        'line 3 has 7 in "limt", but the schema drops that field (did you mean "limit"?); other fields lose values too; to accept that, add --accept-loss-of limt --accept-loss-of city (in the library: acceptLossOf)',
    });
    const accepting = (...acceptLossOf: string[]) =>
      imported(Limited, text, { key: 'id', acceptLossOf });
    await expect(accepting('city')).rejects.toMatchObject({ detail: { fields: ['limt'] } });
    expect((await accepting('city', 'limt')).rows['items:b']).toEqual({ limit: 100 });
  });

  test('in a nested field, and in a value that the schema replaces', async () => {
    const schema = z.object({ x: z.array(z.object({ size: z.number().catch(0) })) });
    const text = jsonOf([[{ size: 1 }], [{ size: 'big', color: 'red' }]]);
    await expect(imported(schema, text)).rejects.toMatchObject({
      ...failure(
        'TABLE_IMPORT_LOSS',
        'line 2 has "big" in "x[].size", which the schema changes to 0',
      ),
      detail: { fields: ['x[].size', 'x[].color'] },
    });
  });

  test('in a field that only one rare kind of row drops', async () => {
    const schema = v.variant('kind', [
      v.object({ kind: v.literal('a'), n: v.number() }),
      v.object({ kind: v.literal('b') }),
    ]);
    const lines = Array.from({ length: 1_500 }, (_, at) => `r${at},${at === 1_400 ? 'b' : 'a'},1`);
    await expect(imported(schema, `id,kind,n\n${lines.join('\n')}`)).rejects.toMatchObject(
      failure('TABLE_IMPORT_LOSS', /^line 1402 has 1 in "n", but the schema drops/),
    );
  });

  test.each<[z.ZodType, unknown, unknown]>([
    [z.string().trim().toLowerCase(), ' Ama@Example.org', 'ama@example.org'],
    [z.coerce.number(), '1.50', 1.5],
    [z.coerce.string(), 7, '7'],
    [z.coerce.boolean(), 1, true],
    [z.number().overwrite(Math.round), 1.5, refusal],
    [z.coerce.number(), digits, refusal],
    [z.coerce.boolean(), 'false', refusal],
    [z.string().overwrite((text) => text.slice(0, 2)), 'long', refusal],
  ])('if the schema does more than normalize a value: %#', async (x, given, expected) => {
    const { access, all } = await tableOf(z.object({ x }));
    const code = await importRows(access, 'load', [{ id: 'a', value: { x: given } }]).then(
      () => null,
      (error) => error.code,
    );
    expect([code, Object.fromEntries(all())['items:a']]).toEqual(
      expected === refusal ? ['TABLE_IMPORT_LOSS', undefined] : [null, { x: expected }],
    );
  });

  test.each<[unknown, string, unknown]>([
    [v.number(), '2024-03-01T09:00:00.0005Z', nine],
    [v.array(v.number()), `[${digits}]`, [Number(digits)]],
  ])('if a reading rounds a cell: %#', async (field, cell, rounded) => {
    await expect(fieldValues(field, csvOf([cell]), 1)).rejects.toThrow('--accept rounding');
    expect(await fieldValues(field, csvOf([cell]), 1, { accept: ['rounding'] })).toEqual([rounded]);
  });

  test('of the library, before it sends any row of a list or a function', async () => {
    const { access, all } = await tableOf(v.object({ text: v.string() }));
    const text = 'x'.repeat(15_000);
    const rows = Array.from({ length: 1_200 }, (_, at) => ({ id: `${at}`, value: { text } }));
    const lossy = [...rows, { id: 'last', value: { text, Text: 'a' } }];
    const stop = { code: 'TABLE_IMPORT_LOSS', detail: { line: 1_201 } };
    for (const input of [lossy, () => lossy.values(), lossy.slice(-1).values()]) {
      const error = await importRows(access, 'load', input).catch((thrown) => thrown);
      expect([error.code, error.mayBeApplied, all()]).toEqual([stop.code, false, []]);
    }
    // An iterator is read only once, so its first parts have been sent.
    await expect(importRows(access, 'load', lossy.values())).rejects.toMatchObject({
      ...stop,
      mayBeApplied: true,
    });
    expect(Object.fromEntries(all())).not.toHaveProperty(['items:last']);
    const outcome = await importRows(access, 'load', lossy.slice(-1), { acceptLossOf: ['Text'] });
    expect(outcome.imported).toBe(1);
  });
});

test('a function must give the same rows twice', async () => {
  const { access } = await tableOf(v.number());
  const once = [{ id: 'a', value: 1 }].values();
  await expect(importRows(access, 'load', () => once)).rejects.toThrow('but 0 when it was read');
});

test('a repeated id or unique value is found with its lines', async () => {
  const byMail = { group: (user: { mail: string }) => user.mail, unique: true } as const;
  const users = { rows: { items: collection(v.object({ mail: v.string() }), { byMail }) } };
  const lines = Array.from({ length: 2_000 }, (_, at) => `r${at},m${at}\n`).join('');
  expect((await imported(users, `id,mail\n${lines}`)).refused).toEqual([]);
  await expect(imported(users, `id,mail\n${lines}last,m1\n`)).rejects.toMatchObject(
    failure(
      'TABLE_UNIQUE_TWICE',
      'lines 3 and 2002 have the same value in the unique index items.byMail',
    ),
  );
  await expect(imported(users, `id,mail\n${lines}r1,other\n`)).rejects.toMatchObject(
    failure('TABLE_KEY_TWICE', 'lines 3 and 2002 have the same key "r1"'),
  );
});

describe('a header in another case', () => {
  const Shop = v.object({
    id: v.string(),
    city: v.string(),
    zipCode: v.string(),
    limit: v.optional(v.number()),
  });

  test.each([
    'ID,City,ZIPCODE,Limit\na,Reno,89501,7\n',
    '{"ID":"a","City":"Reno","ZIPCODE":89501,"Limit":7}',
  ])('fills its field: %s', async (text) => {
    expect((await imported(Shop, text)).rows).toEqual({
      'items:a': { id: 'a', city: 'Reno', zipCode: '89501', limit: 7 },
    });
  });

  test('is an error beside the exact one, unless the schema has both', async () => {
    const text = 'id,t,T\na,1,2\n';
    const both = v.object({ t: v.number(), T: v.number() });
    expect((await imported(both, text)).rows).toEqual({ 'items:a': { t: 1, T: 2 } });
    await expect(imported(v.object({ t: v.number() }), text)).rejects.toMatchObject(
      failure('TABLE_FILE', '"t" and "T" differ only in case'),
    );
    for (const keys of ['ID,Id\na,b\n', '{"ID":"a","Id":"b"}'])
      await expect(imported(both, keys)).rejects.toMatchObject(
        failure('TABLE_FILE', '"ID" and "Id"'),
      );
  });
});

describe('an id with parts', () => {
  const Line = v.object({ order: v.string(), count: v.number() });
  const lines = { rows: { items: collection(Line, {}, { idParts: ['string', 'number'] }) } };

  test.each([
    ['id', '{"id":["007",1],"order":"007","count":4}'],
    ['id', 'id,order,count\n"[""007"", 1]",007,4\n'],
    ['order,line', '{"order":"007","line":1,"count":4}'],
    ['order, line', 'Line,count,Order\n01,4,007\n'],
  ])('comes from --key %s in %s', async (key, text) => {
    expect((await imported(lines, text, { key })).rows).toEqual({
      'items:007/0000000000000001': { order: '007', count: 4 },
    });
  });

  test.each([
    ['order', 'a,1,4', 'line 2 has the key "a", but an id has the parts [string, number]'],
    ['order,line', 'a,1.5,4', 'with whole numbers'],
    ['order,line', ',1,4', 'no empty string'],
    ['order,line', 'a,1,4\na,01,5', 'lines 2 and 3 have the same key'],
  ])('is refused with --key %s in %j', async (key, rows, message) => {
    await expect(imported(lines, `order,line,count\n${rows}\n`, { key })).rejects.toThrow(message);
  });

  test('needs a collection that declares them', async () => {
    const text = 'order,line,count\na,1,4\n';
    await expect(imported(Line, text, { key: 'order,line' })).rejects.toThrow('idParts');
    await expect(imported(Line, '{"id":["a",1]}')).rejects.toThrow('neither a string');
  });
});

describe('an export from before a migration', () => {
  const Account = v.object({
    cents: v.number(),
    zip: v.string(),
    level: v.optional(v.string(), 'new'),
    paidYear: v.optional(v.number()),
  });
  const byZip = { group: (row: { zip: string }) => row.zip, unique: true } as const;
  const data: DataDeclaration = {
    rows: { items: collection(Account, { byZip }) },
    migrations: [
      { from: 'users', into: 'items', when: (row: object) => 'euros' in row },
      { from: 'users', into: 'notes', when: (row: object) => 'text' in row },
      { from: 'drafts', into: null },
      { over: 'items', rename: { interestYear: 'paidYear', code: 'zip' } },
      { over: 'items', remove: ['fax'] },
      { over: 'items', fill: { level: () => 'old' } },
      {
        over: 'items',
        when: (row: object) => 'euros' in row,
        run: ({ euros, ...row }) => ({ ...row, cents: euros * 100 }),
      },
    ],
  };
  const old = [
    { key: 'items:ama', value: { cents: 110, code: '89501', interestYear: 2027, fax: 'f' } },
    { key: 'users:jonas', value: { euros: 2, code: '83702' } },
    { key: 'items:wei', value: { cents: 1, zip: '10001', level: 'gold' } },
    { key: 'users:note', value: { text: 'a' } },
    { key: 'drafts:a', value: { text: 'b' } },
    { key: '_indexes:items', value: {} },
  ];
  const migrated = {
    'items:ama': { cents: 110, zip: '89501', level: 'old', paidYear: 2027 },
    'items:jonas': { cents: 200, zip: '83702', level: 'old' },
    'items:wei': old[2]!.value,
  };

  test.each(['jsonl', 'csv'])('is migrated from %s', async (format) => {
    expect((await imported(data, await exportOf(format, old), {})).rows).toEqual(migrated);
  });

  test('is migrated by the library, unlike a new row', async () => {
    const { access, all } = await tableOf(data);
    await importRows(access, 'load', [...old, { id: 'new', value: { cents: 0, zip: '1' } }]);
    expect(Object.fromEntries(all().filter(([key]) => key.startsWith('items:')))).toEqual({
      ...migrated,
      'items:new': { cents: 0, zip: '1', level: 'new' },
    });
    await expect(importRows(access, 'load', [{ key: 'a', value: 1 }])).rejects.toThrow(
      '{ id, value }',
    );
  });

  test.each([
    ['items:x', { cents: 1, code: 'a', zip: 'b' }, 'TABLE_IMPORT_OLD_ROW', 'both code and zip'],
    ['users:x', { other: 1 }, 'TABLE_IMPORT_OLD_ROW', 'no migration takes the row'],
    [
      'users:x',
      { euros: 1, code: 'a', city: 'b' },
      'TABLE_IMPORT_LOSS',
      'line 7 has "b" in "city"',
    ],
    ['users:x', { euros: 1, code: '89501' }, 'TABLE_UNIQUE_TWICE', 'lines 1 and 7'],
    ['users:ama', { euros: 1, code: 'a' }, 'TABLE_KEY_TWICE', 'lines 1 and 7'],
  ])('stops at %s with %j', async (key, value, code, message) => {
    const file = await exportOf('jsonl', [...old, { key, value }]);
    await expect(imported(data, file, {})).rejects.toMatchObject(failure(code, message));
  });
});

describe('an export', () => {
  const Item = z.strictObject({
    zip: z.string(),
    at: z.string(),
    key: z.boolean(),
    price: z.number().optional(),
    limit: z.number().nullable().default(5),
    tags: z.array(z.string()),
  });
  const items = [
    { zip: '89501', at: '2024-03-01T09:00:00Z', key: true, price: 1.5, limit: null, tags: ['a'] },
    { zip: '', at: '=1+1', key: false, limit: 2, tags: [] },
    { zip: 'NULL', at: 'true', key: false, price: 2, limit: 3, tags: [] },
  ];
  const ids = ['a/b%2F', 'items:a', '007'];
  const notes = [{ id: 'n', value: { zip: 5, price: 'free', other: 1 } }];
  const schemas: [StandardSchema, unknown[]][] = [
    [Item, items],
    [v.string(), ['12', 'a', '']],
    [v.array(v.number()), [[1], [], [2]]],
  ];

  test.each(['jsonl', 'csv', 'parquet'])('to %s gives the same rows again', async (format) => {
    for (const [schema, values] of schemas) {
      const { access, all } = await tableOf(schema);
      await importRows(
        access,
        'load',
        values.map((value, at) => ({ id: ids[at]!, value })),
      );
      await importRows(access, 'loadNotes', notes);
      const file = await exportOf(
        format,
        all().map(([key, value]) => ({ key, value })),
      );
      const { rows, warnings } = await imported(schema, file, {});
      expect(rows).toEqual(Object.fromEntries(all().filter(([key]) => key.startsWith('items:'))));
      expect(warnings).toMatch(/export with 3 rows of items.*skips 1 row of notes, \d+ rows with/);
      expect((await imported(schema, file, { key: 'key' })).rows).toEqual(rows);
    }
  });

  test('keeps the one string of a column that looks like a number', async () => {
    const lines = Array.from(
      { length: 50 },
      (_, at) => `items:${at},${at === 40 ? 1776 : '12 Up'}`,
    );
    const { rows } = await imported(v.object({ x: v.string() }), `key,x\n${lines.join('\n')}`, {});
    expect(rows['items:40']).toEqual({ x: '1776' });
  });

  test('is told from ids that only resemble its keys', async () => {
    const idsOf = async (text: string, options: FileOptions) => {
      const { rows, warnings } = await imported(v.object({ n: v.number() }), text, options);
      return [Object.keys(rows).sort(), warnings];
    };
    expect(await idsOf('key,n\nitems:a,1\n', {})).toEqual([
      ['items:a'],
      expect.stringContaining('is an export'),
    ]);
    expect(await idsOf('id,n\nitems:a,1\n', { key: 'id' })).toEqual([['items:items:a'], '']);
    expect(await idsOf('key,n\nitems:a,1\nb,2\n', {})).toEqual([
      ['items:b', 'items:items:a'],
      expect.stringContaining('the whole key becomes the id'),
    ]);
  });
});

test('a schema that takes the values of `table create` gets exactly those', async () => {
  const kinds = [
    ['1', '20', '-3', '1.50', 'n/a'],
    ['true', 'FALSE'],
    ['007', '12'],
    ['2024-03-01T09:00:00Z', '2024-03-02T10:00:00+01:00'],
    ['a', '[1]', 'NULL', '""', ' b'],
  ];
  const column = fc
    .constantFrom(...kinds)
    .chain((cells) => fc.array(fc.constantFrom('', ...cells), { minLength: 6, maxLength: 6 }));
  const Cell = v.nullish(v.union([v.string(), v.number(), v.boolean()]));
  const property = fc.asyncProperty(column, column, async (x, y) => {
    const text = `id,x,y\n${x.map((cell, at) => `r${at},${cell},${y[at]}\n`).join('')}`;
    const expected: Record<string, unknown> = {};
    const open = await rowsIn(memoryFile('f', Buffer.from(text)), { key: 'id', note() {} });
    for await (const { key, value } of open()) expected[`items:${key}`] = value;
    expect((await imported(v.object({ x: Cell, y: Cell }), text)).rows).toEqual(expected);
  });
  await fc.assert(property, { numRuns: rounds(200) });
});
