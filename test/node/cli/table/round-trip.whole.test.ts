// Goal: a table's keys and values survive exports, queries and imports, or a warning says that they may not.
// Method: seeded tables, including empty ones, go through the encoders and readers of the commands.

import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { presenter } from '../../../../node/cli/job/sql-output.ts';
import { hashingRows, isRestorable, readingsOf } from '../../../../node/cli/table/backup.ts';
import { rowEncoder } from '../../../../node/cli/table/export-formats.ts';
import { storedRowsFile } from '../../../../node/client/engines/sql/stored-rows.ts';
import { checkRows } from '../../../../node/client/tables/admin/check-rows.ts';
import { sqlEngine } from '../../../../node/engines/sql/engine.ts';
import { currentVersions } from '../../../../node/engines/sql/features.ts';
import { sqlJob } from '../../../../node/engines/sql/job.ts';
import { parseQuery } from '../../../../node/engines/sql/planner/parse.ts';
import { readSqlResult } from '../../../../node/engines/sql/result.ts';
import type { QueryReading } from '../../../../node/engines/sql/table-reader.ts';
import { type InputFile, memoryFile } from '../../../../node/program/input.ts';
import { openProgram } from '../../../../node/sandbox/executor/program.ts';
import { savedResults } from '../../../../node/verifier/jobs/saved-result.ts';
import type { VerifyHost } from '../../../../node/verifier/request.ts';
import type { TableRow } from '../../../../node/verifier/tables/batch.ts';
import { rowsFile } from '../../../../node/verifier/tables/input.ts';
import { exportedRows } from '../../../../node/verifier/tables/json-file.ts';
import { batchIn, rowsIn } from '../../../../node/verifier/tables/rows-file.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { valueText } from '../../../../protocol/table/row.ts';
import { rounds } from '../../../support/effort.ts';
import { all } from '../../../support/nodes/client-answers.ts';
import { versionOfRows } from '../../../support/tables/paged-rows.ts';
import { runItems } from '../../engines/sql/run-query.ts';

const { signal } = new AbortController();
const program = await sqlEngine(currentVersions);
const engine = openProgram(program);

const words = ['ann', 'Zoë', 'a,b', 'say "hi"', 'two\nlines', 'x\ty'];
const strings = [
  words,
  ['1010.10.01', '4000.01.01'],
  ['2024-03-01', '2024-03-02', ' 2024-03-03', 'n/a', 'inf'],
  ['2024-03-01 09:00:00', '2024-03-01T10:00:00+01:00', '2024-03-01', '2024-03-01 00:00:00'],
  ['09:00:00', '9:00', '09:00:00.50'],
  ['42', '007', '1.50', '1e3', '-0', '+5'],
  ['yes', 'false', 'Y', 'N'],
  ['NULL', '\\N', 'NA', 'bob ', '=1+1', '#a', '[1]'],
  [
    'a\0b',
    'a\rb',
    'a\r\nb',
    '\ufeffa',
    'e\u0301',
    '\u00a0a',
    'a\\tb',
    '😀',
    '\u001b[0m',
    'a\u001a',
  ],
  ['1,5', '1,000', '$5', '5%', '(5)', '9007199254740993', '0x10', 'NaN', '1 000', '5-'],
  ['01/02/2024', '13.02.2024', '20240301', '2024-03', '0000-00-00', '1 Mar 2024', '24:00:00'],
  [
    '2024-03-01 09:00:00.123456789',
    '2024-03-01 09:00:00.120',
    '2024-03-01T09:00:00Z',
    '2024-03-01 09:00',
  ],
  ['key', 'v', 'Total', '---', '(2 rows)', '"', "'a'", 'true', 'TRUE', '\\.', 'sep=;'],
];
const others = [
  [''],
  [null],
  [0, -7, 2 ** 53 - 1],
  [0.1, 5, 1e-30],
  [true, false],
  [[], [1, 'a'], { a: {} }],
  [0.1 + 0.2, 5e-324, 1e-7, -1.005, 123456789012345.6, 20240301],
  [
    ['2024-03-01T09:00:00Z'],
    ['1010.10.01'],
    ['yes'],
    ['007'],
    [''],
    [null],
    [true],
    [0.1, 2 ** 53 - 1],
  ],
  [{ n: 1, N: 2 }, { n: null }, { n: '1010.10.01' }, {}, [{ n: 1 }], [[1], []]],
];
/** Types are inferred for whole columns, so each column draws from few kinds of values. */
const typedTables = fc
  .tuple(
    fc.oneof(fc.constant(words), fc.constantFrom(...strings)),
    fc.subarray<unknown[]>([...strings, ...others], { minLength: 1, maxLength: 2 }),
  )
  .chain(([keys, kinds]) =>
    fc.uniqueArray(
      fc.record({
        key: fc.constantFrom(...keys),
        value: fc.constantFrom(...kinds.flat()).map((v) => ({ v })),
      }),
      { selector: ({ key }) => key, maxLength: 3 },
    ),
  );

const fieldNames = [
  ['n', 'N', 'n ', 'n_3', 'n_4', '7'],
  ['key', 'KEY', ' key', 'value_key', 'key_2', '\u212aey'],
  ['', ' ', 'column2', 'column3', '0'],
  ['é', 'e\u0301', 'É'],
  ['value', 'Value', '__proto__', 'filename', 'rowid', 'a.b', 'a"b', 'a\nb', 'a;b', '#a'],
];
/** Rows with different fields. Each cell is a number that identifies its field. */
const shapedTables = fc
  .constantFrom(...fieldNames)
  .chain((names) => {
    const object = fc
      .subarray(names, { maxLength: 3 })
      .map((some) => Object.fromEntries(some.map((name) => [name, names.indexOf(name)])));
    return fc.array(fc.oneof({ arbitrary: object, weight: 9 }, fc.constant(99)), { maxLength: 4 });
  })
  .map((values) => values.map((value, at) => ({ key: `k${at}`, value })));
const tables = fc.oneof(typedTables, shapedTables);

const byKey = (rows: readonly TableRow[]) =>
  rows.map(({ key, value }) => valueText([key, value])).sort();

async function exported(rows: readonly TableRow[], name: string, bom = false) {
  const warnings: string[] = [];
  const { encode, compressor } = rowEncoder(name, { rawStrings: false, bom }, (text) =>
    warnings.push(text),
  );
  const plain = Readable.from(encode(() => Readable.from(rows)));
  const bytes = await buffer(compressor ? plain.pipe(compressor()) : plain);
  return { bytes, file: memoryFile(name, new Uint8Array(bytes)), warnings };
}

/** Reads a file as `create --from` and as `apply --edit` do. */
async function imported(file: InputFile, key?: string) {
  const warnings: string[] = [];
  const options = { key, note: (text: string) => void warnings.push(text) };
  const rows = byKey(await all((await rowsIn(file, options))()));
  const batch = await batchIn(file, 'value', options);
  const edits = batch === null ? [] : await all(batch);
  expect(byKey(edits.map(({ key, message }) => ({ key, value: message })))).toEqual(rows);
  return { rows, warnings };
}

async function queried(
  rows: readonly TableRow[],
  out: string | undefined,
  options: QueryReading,
  { fileOf = storedRowsFile, sql = 'select * from t', json = false } = {},
) {
  const file = fileOf({ name: 't', ...(await versionOfRows(rows)) });
  const query = parseQuery(sql, { ...currentVersions, options });
  const { input } = await sqlJob(program, query, [{ name: 't', files: [file] }], options);
  const items: Uint8Array[] = [];
  const { parameters, notes } = await input.read(
    { program, parameters: utf8('') },
    async ({ bytes }) => items.push(bytes),
  );
  const warnings = [...notes];
  const shown = await presented(
    runItems(engine, parameters, items).rendered,
    { out },
    warnings,
    json,
  );
  return { file: memoryFile(out ?? '', shown), warnings, job: [parameters, items] };
}

async function presented(
  result: Uint8Array,
  values: { out: string | undefined; bom?: boolean; rawStrings?: boolean },
  warnings: string[] = [],
  json = false,
) {
  const present = await presenter(
    { query: '', format: undefined, rawStrings: false, table: ['t'], ...values },
    { isTerminal: true, output: { json, warn: (text) => void warnings.push(text) } },
  );
  return (await present(result, null)).shown;
}

test.each([
  ['t.json', '7b22', 1],
  ['t.xlsx', '7b22', 1],
  ['t.GZ', '1f8b', 0],
  ['t.jsonl.zst', '28b5', 0],
])('%s is an exact copy, under any name', async (name, magic, warningCount) => {
  const law = fc.asyncProperty(
    tables,
    fc.constantFrom(name, 'old.csv', 'old.parquet', 'old.gz', 'old.zst'),
    async (rows, renamed) => {
      const { bytes, warnings } = await exported(rows, name);
      if (rows.length > 0) expect(bytes.toString('hex', 0, 2)).toBe(magic);
      const file = memoryFile(renamed, bytes);
      expect([warnings.length, (await imported(file)).rows]).toEqual([warningCount, byKey(rows)]);
      expect((await versionOfRows(exportedRows(file, { note() {} }))).root).toEqual(
        (await versionOfRows(rows)).root,
      );
    },
  );
  await fc.assert(law, { numRuns: rounds(25, 8), examples: [[[], name]] });
});

async function restorable(rows: readonly TableRow[], file: InputFile): Promise<boolean> {
  let digest = '';
  await all(hashingRows(Readable.from(rows), (end) => (digest = end)));
  return isRestorable(file, digest, signal);
}

test.each([
  ['t.csv.tmp', 'JSON Lines, although its name says csv'],
  ['t.csv.bz2', 'its name says bz2'],
  ['t.xlsx.gz', 'JSON Lines in .gz, although its name says xlsx'],
  ['t.jsonl.gzip', 'its name says gzip'],
  ['t.xlsx', 'JSON Lines, although its name says xlsx'],
  ['t.pq', 'JSON Lines, although its name says parquet'],
  ['t.csv.zstd', 'JSON Lines, although its name says zstd'],
  ['t.parquet.gz', 'Parquet inside .gz'],
  ['t.parquet.zst', 'Parquet inside .zst'],
  ...['csv', 'a.csv/t', 't.db.ndjson', 't.2026.bak', 't.json.csv.zst'].map((name) => [name, '']),
])('the name %s has the warning "%s"', async (name, warning) => {
  const { warnings } = await exported([], name!);
  expect(warnings).toEqual(warning ? [expect.stringContaining(warning)] : []);
});

test.each([
  [
    true,
    [
      { n: 1, s: null },
      { n: 2, s: 'x' },
    ],
  ],
  [true, [{ legs: [{ to: 'a', n: 1 }] }, { n: 5, key: '=x' }, {}]],
  [true, [1, 2]],
  [false, [{ n: 1, s: null }, { s: 'x' }]],
  [true, [{ v: 'x' }, { v: 7 }]],
  [true, [{ v: '007' }, { v: '42' }, { v: '' }]],
  [false, [{ v: '7' }, { v: 7 }]],
])('restore gets back the rows of a CSV export: %s for %j', async (expected, values) => {
  const rows = values.map((value, at) => ({ key: `k${at}`, value }));
  const { file } = await exported(rows, 't.csv');
  expect(await restorable(rows, file)).toBe(expected);
  const readings = await readingsOf(file, { note() {} });
  const read = await Promise.all(readings.map(async (open) => byKey(await all(open())).join()));
  expect(read.includes(byKey(rows).join())).toBe(expected);
});

test('an import rejects an annotated export', async () => {
  const file = memoryFile('f', utf8('{"key":"a","value":1,"note":2}'));
  await expect(imported(file)).rejects.toThrow('line 1 of f is not of the form');
});

test.each(['t.csv', 't.tsv.gz', 't.parquet'])('%s keeps plain columns', async (name) => {
  const word = fc.constantFrom(...words);
  const value = fc.record({
    b: fc.boolean(),
    n: fc.maxSafeInteger(),
    r: fc.constantFrom(1, 0.25),
    s: word,
  });
  const plain = fc.uniqueArray(
    fc.record({ key: fc.constantFrom('007', '1010.10.01', ...words), value }),
    { selector: ({ key }) => key },
  );
  const law = fc.asyncProperty(plain, async (rows) => {
    const { file, warnings } = await exported(rows, name);
    expect(warnings).toEqual([]);
    expect(await restorable(rows, file)).toBe(true);
    expect((await imported(file)).rows).toEqual(byKey(rows));
  });
  await fc.assert(law, { numRuns: rounds(25, 8), examples: [[[]]] });
});

test.each(['t.csv', 't.parquet'])(
  '%s is streamed, with the columns of its last row',
  async (name) => {
    const s = 'x'.repeat(16_000);
    const rows = Array.from({ length: 1_100 }, (_, at) => ({
      key: `k${at}`,
      value: { n: at === 1_099 ? 0.5 : at, s },
    }));
    const { encode } = rowEncoder(name, { rawStrings: false }, () => {});
    const parts = (await all(encode(() => Readable.from(rows)))).map((part) => Buffer.from(part));
    expect(parts.length).toBe(name === 't.csv' ? 2 : 3);
    const note = (text: string) => expect(text).toContain('0.5');
    const open = await rowsIn(memoryFile(name, new Uint8Array(Buffer.concat(parts))), { note });
    expect(await all(open())).toMatchObject(rows);
  },
);

test('rows of different shapes share their columns, up to a limit', async () => {
  const rows = [
    { key: 'a', value: { key: '=x', value: 'y' } },
    { key: 'b', value: [1] },
  ];
  const { bytes, warnings } = await exported(rows, 't.csv', true);
  expect(`${bytes}`).toBe("\ufeffkey,value_key,value\na,'=x,y\nb,,[1]\n");
  expect(warnings[0]).toContain('--raw-strings');
  expect((await imported((await exported(rows, 't.parquet')).file, 'key')).warnings[0]).toContain(
    'for lists and objects',
  );
  await expect(exported(rows, 't.jsonl', true)).rejects.toThrow('only for CSV');
  const wide = Array.from({ length: 2_000 }, (_, at) => ({ key: `${at}`, value: { [at]: 1 } }));
  await expect(exported(wide, 't.csv')).rejects.toThrow('2000 columns');
});

test.each(['r.jsonl', 'r.csv', 'r.parquet'])(
  'a query saved as %s changes nothing silently',
  async (out) => {
    let silentCount = 0;
    const law = fc.asyncProperty(
      tables,
      fc.constantFrom<QueryReading>({}, { dialect: 'duckdb' }, { dialect: 'sqlite' }),
      fc.constantFrom('key', undefined),
      async (rows, options, key) => {
        const { file, warnings } = await queried(rows, out, options);
        if (warnings.length > 0) return;
        const mayLookBinary = out === 'r.csv' && /\\u00[01]/.test(JSON.stringify(rows));
        const codes = mayLookBinary ? ['TABLE_FILE', 'INPUT_NOT_TEXT'] : ['TABLE_FILE'];
        const back = await imported(file, key).catch(
          (error) => void expect(codes).toContain(error.code),
        );
        if (rows.length > 0 && back?.warnings.length !== 0) return;
        silentCount += rows.length;
        expect(back!.rows).toEqual(byKey(rows));
      },
    );
    await fc.assert(law, { numRuns: rounds(6_000, 120), examples: [[[], {}, 'key']] });
    expect(silentCount).toBeGreaterThan(0);
  },
);

test.each([
  [['1010.10.01'], 1],
  [['yes', 'no'], 1],
  [['2024-03-01', ''], 1],
  [['2024-03-01', '2024-03-01 09:00:00'], 1],
  [['2024-03-01 09:00:00'], 0],
  [['2024-03-01', null], 0],
  [['42'], 0],
])(
  'a query over %j has %i warnings, which change no job and name a remedy',
  async (cells, count) => {
    const rows = cells.map((v, at) => ({ key: `k${at}`, value: { v } }));
    // An aligned table is not written back, so its NULLs cause no warning.
    const { warnings, job } = await queried(rows, undefined, {});
    expect(warnings).toEqual(Array(count).fill(expect.stringContaining('--type v=text')));
    expect(await queried(rows, undefined, {}, { fileOf: rowsFile })).toMatchObject({
      warnings: [],
      job,
    });
    const kept = await queried(rows, 'r.jsonl', { types: { v: 'text' } });
    expect(kept.warnings).toHaveLength(cells.includes(null) ? 1 : 0);
    expect((await imported(kept.file, 'key')).rows).toEqual(byKey(rows));
  },
);

test('a result of an SQL version without types has a warning', async () => {
  const warnings: string[] = [];
  await presented(
    utf8('{"columns":["key","ok"],"rows":[\n["a",1]\n]}\n'),
    { out: 'r.jsonl' },
    warnings,
  );
  expect(warnings).toEqual([expect.stringContaining('--since')]);
});

test('a verifier recognizes results with a byte order mark', async () => {
  const result = utf8('{"columns":["a","b"],"rows":[\n["@ada",1]\n]}\n');
  const saved = savedResults('r', result, readSqlResult(result), {} as VerifyHost);
  const known = await Promise.all(saved.map(({ bytes }) => bytes()));
  expect(saved[known.findIndex((bytes) => bytes[0] === 0xef)]!.label).toBe(
    'r (CSV from the audit page)',
  );
  for (const out of ['r.csv', 'r.tsv'])
    for (const rawStrings of [false, true]) {
      const shown = await presented(result, { out, rawStrings, bom: true });
      expect(shown[0]).toBe(0xef);
      expect(known).toContainEqual(shown);
    }
});

test.each([
  ['{"key":"a"}', 'line 1 of f is not of the form'],
  ['{"key":"","value":1}', 'line 1: the key is empty'],
  ['{"key":"a","value":1}\n{"key":"a","value":2}', 'lines 1 and 2 have the same key'],
])('an import and a verifier both reject %s', async (text, reason) => {
  const file = memoryFile('f', utf8(text));
  await expect(checkRows(await rowsIn(file, { note() {} }))).rejects.toThrow(reason);
  await expect(versionOfRows(exportedRows(file, { note() {} }))).rejects.toThrow(reason);
});

test('a line that names a private field is refused, not sent in plain text', async () => {
  const file = (more: string) => memoryFile('f', utf8(`{"key":"a","value":{"price":1}${more}}`));
  await expect(imported(file(',"private":"price"'))).rejects.toMatchObject({ code: 'TABLE_FILE' });
  await expect(imported(file(''))).resolves.toBeDefined();
});

test.each(['# May', '// May', '```json', '#value,key', '# May\n'.repeat(999)])(
  'JSON after comment %# is not read as CSV, under any name',
  async (comment) => {
    const row = { key: 'a', value: 'x'.repeat(5_000) };
    for (const name of ['f', 'f.csv', 'f.csv.jsonl'])
      for (const json of [JSON.stringify(row), JSON.stringify([row], null, 2), '[]']) {
        const file = memoryFile(name, utf8(`\n${comment}\n${json}\n`));
        await expect(imported(file)).rejects.toThrow(`line 2 of ${name} is a comment`);
      }
  },
);

test.each([
  ['ann ,bob', 'spaces are removed'],
  ['ann,bob ', 'spaces are kept'],
])('the spaces in %j are reported', async (line, warning) => {
  const { warnings } = await imported(memoryFile('f', utf8(`key,to\n${line}\n`)));
  expect(warnings[0]).toContain(warning);
});

test.each([
  [[{ N: 2, n: 3 }], 'another name'],
  [[{ key: 'z' }], 'another name'],
  [[{ 'x ': 1 }], 'another name'],
  [[{ n: 1 }, { N: 2 }], '"N" under another name'],
  [[{ x: 1 }, { 'x ': 2 }], '"x " under another name'],
  [[{ key: 1 }, { value_key: 2 }], '"key" under another name'],
  [[{ a: 1 }, {}], '"a" can stand for a missing field'],
  [[{ value: 5 }], '--key key'],
  [[5, { value: 1 }], 'not objects'],
])('a query warns that it reshapes %j', async (values, warning) => {
  const rows = values.map((value, at) => ({ key: `k${at}`, value }));
  expect((await queried(rows, 'r.jsonl', {})).warnings.join()).toContain(warning);
});

test.each([
  'select key, coalesce(v, null) as v from t',
  "select key, coalesce(v, 'none') as v from t where v is not null",
  "select key, case when key = '' then 7 else v end as v from t",
  "select key, v from t union all select '', 7 where false",
  "select key, v from t union all select '', true where false",
  'select key, max(v) as v from t group by key',
  'with recursive c as (select key, v from t union select key, v from c) select * from c',
])('%s keeps the type of v, or warns', async (sql) => {
  let resultCount = 0;
  for (const v of [true, 1, 0.5, 'ann', '[1]', '1', 'Y', [], ['x'], [1], { a: 1 }])
    for (const options of [{}, { dialect: 'sqlite' }, { dialect: 'duckdb' }] as const) {
      const rows = ['ann', 'bob'].map((key) => ({ key, value: { v } }));
      const result = await queried(rows, 'r.jsonl', options, { sql }).catch(
        (error) => void expect(error.code).toMatch(/^SQL_/),
      );
      if (result === undefined || result.warnings.join().includes('not keep the type')) continue;
      resultCount++;
      expect
        .soft((await imported(result.file, 'key')).rows, JSON.stringify(options))
        .toEqual(byKey(rows));
    }
  expect(resultCount).toBeGreaterThan(0);
});

test('a plain query keeps all types without a warning, except in the rows of --json', async () => {
  const rows = [
    {
      key: 'a',
      value: { b: true, d: '2024-03-01', e: [], l: [1], n: 0.5, o: { a: 1 }, s: '1', y: 'Y' },
    },
  ];
  const both = [...rows, { ...rows[0]!, key: 'b' }];
  expect((await queried(both, 'r.jsonl', {})).warnings).toEqual([]);
  expect((await queried(both, 'r.jsonl', {}, { json: true })).warnings).toEqual([
    expect.stringContaining('"b", "e", "l", "o"'),
  ]);
});

test('the advice of an import names options that it has', async () => {
  await expect(imported(memoryFile('f', utf8('{"key":"a","n":1}')))).rejects.toThrow('add --key');
  // With --key, an edit would replace rows with these messages.
  await expect(imported(memoryFile('f', utf8('{"key":"a","message":1}')))).rejects.toThrow(/…\}$/);
  expect((await imported(memoryFile('f', utf8('key,n\na,007\n')))).warnings[0]).toContain(
    '--text n',
  );
});

test.each([
  ['7', 'select key, cast(v as integer) as v from t'],
  [7, 'select key, cast(v as text) as v from t'],
  ...[true, 1, '[1]', ['x'], { a: 1 }].map((v): [unknown, string] => [
    v,
    "select key, v from t union all select '', json_array() where false",
  ]),
])('the type of %j causes a warning in %s', async (v, sql) => {
  const { warnings } = await queried([{ key: 'a', value: { v } }], 'r.jsonl', {}, { sql });
  expect(warnings.join()).toContain('not keep the type');
});

test.each([
  [7, 'v + 1'],
  [7, 'sum(v)'],
  [0.5, 'round(v * 2, 1)'],
  ['ann', 'upper(v)'],
  ['ann', "v || '!'"],
])('a query over %j does not warn about the type of %s', async (v, expression) => {
  const sql = `select ${expression} as v from t`;
  const { warnings } = await queried([{ key: 'a', value: { v } }], 'r.jsonl', {}, { sql });
  expect(warnings).toEqual([]);
});

test('JSON is recognized after many blank lines', async () => {
  const file = memoryFile('f', utf8(`${'\n'.repeat(5_000)}{"key":"a","value":1}\n`));
  expect((await imported(file)).rows).toEqual(['["a",1]']);
});

test('a query warns about exactly the columns that hold another field', async () => {
  const law = fc.asyncProperty(shapedTables, async (rows) => {
    const { file, warnings } = await queried(rows, 'r.jsonl', {});
    // The reader has its own warning for a field that overwrites another.
    fc.pre(!warnings.join().includes('repeats the key'));
    const changed = new Set<string>();
    for (const { key, value } of await all((await rowsIn(file, { key: 'key', note() {} }))()))
      for (const [name, cell] of Object.entries(value as object))
        if (cell !== null && Object(rows.find((row) => row.key === key)!.value)[name] !== cell)
          changed.add(JSON.stringify(name));
    const named = warnings.flatMap((text) => /the column (".*") of t holds/.exec(text)?.[1] ?? []);
    expect(new Set(named)).toEqual(changed);
  });
  await fc.assert(law, { numRuns: rounds(3_000, 60) });
});

test.each(['[]', '{}', '[[1]]', '{"a":1}', `{"a":"${'x'.repeat(5_000)}"}`])(
  'delimited text that resembles JSON after a comment is read (%#)',
  async (cell) => {
    for (const delimiter of ',;\t|') {
      const text = `#tags,key\n${cell},a\n[1],b\n`.replaceAll(',', delimiter);
      expect((await imported(memoryFile('f', utf8(text)), 'key')).rows).toEqual(
        byKey([
          { key: 'a', value: { '#tags': cell } },
          { key: 'b', value: { '#tags': '[1]' } },
        ]),
      );
    }
  },
);

test('an import reports a null that makes no row, or becomes a string', async () => {
  const { warnings } = await imported(memoryFile('f', utf8('{"key":"a","value":null}')));
  expect(warnings).toEqual([expect.stringContaining('gets no row')]);
  const dates = ['2024-03-01', '', null].map((d, at) => ({ key: `k${at}`, value: { d } }));
  const back = await imported((await exported(dates, 't.parquet')).file, 'key');
  expect(back.warnings[0]).toContain('NULL');
});
