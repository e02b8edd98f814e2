// Goal: where a file's values have another meaning than in DuckDB, a query gets a warning or is refused.
// Method: DuckDB writes a Parquet file, and both engines query it. Each twin agrees and has no warning.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { numberedVersions } from '../../../../../node/engines/sql/features.ts';
import { memoryFile } from '../../../../../node/program/input.ts';
import { openDuckdb } from '../dialect/duckdb.ts';
import { queryFiles } from '../query-files.ts';
import { differenceOf, loadQuery, warningsOf } from './run.ts';

const folder = mkdtempSync(join(tmpdir(), 'anwansi-files-'));
const { ask, close } = await openDuckdb();
afterAll(() => {
  close();
  rmSync(folder, { recursive: true });
});
const strict = { dialect: 'duckdb' } as const;

let fileCount = 0;
/** Makes the table t, whose column v has one value. */
async function tableOf(value: string) {
  const path = join(folder, `${fileCount++}.parquet`);
  await ask(
    `copy (select 0 as n, ${value} as v) to '${path}'; create or replace view t as from '${path}'`,
  );
  return { t: readFileSync(path) };
}

async function expectAgreement(query: string, value: string, options = {}) {
  const { rows, notes } = await queryFiles(query, await tableOf(value), { ...strict, ...options });
  expect([differenceOf(rows, await ask(query)), notes]).toEqual([null, []]);
}

test.each([
  ['length(v)', "'a' || chr(0) || 'b'", "'a' || chr(1) || 'b'", /NUL/],
  ["length(v ->> 'a')", "{'a': chr(0)}", "{'a': chr(1)}", /NUL/],
  ['v = 0.1', '0.1::float', '0.1::double', /--type v=real/],
  ['v', "'2024-01-02T10:00'", "timestamp '2024-01-02 10:00'", /read as timestamps/],
  ['v', "'25.01.2024'", "'2024-01-25'", /read as dates/],
  ["v = 'true'", "'TRUE'", "'TRUTH'", /read as booleans/],
  ['v[1]::varchar', '[1.10]', '[1.10::double]', /nested DECIMAL/],
  ["v[1] = '2024-1-2'", "[date '2024-01-02']", "['2024-01-02']", /nested DATE/],
])('%s gets a warning for %s, but not for %s', async (what, value, twin, warning) => {
  const query = `select ${what} from t`;
  const tables = await tableOf(value);
  const { rows, notes } = await queryFiles(query, tables, strict);
  expect(differenceOf(rows, await ask(query))).not.toBeNull();
  expect(notes).toEqual([expect.stringMatching(warning)]);
  expect((await queryFiles(query, tables)).notes).toEqual(notes);
  expect((await queryFiles('select n from t', tables)).notes).toEqual([]);
  expect((await queryFiles('from t', tables, {}, numberedVersions(2))).notes).toEqual([]);
  await expectAgreement(query, twin);
});

test('a type or the SQLite dialect settles a changed type', async () => {
  await expectAgreement('from t', "'25.01.2024'", { types: { v: 'text' } });
  const tables = await tableOf('0.1::float');
  for (const options of [{ dialect: 'sqlite' }, { types: { v: 'real' } }] as const)
    expect((await queryFiles('from t', tables, options)).notes).toEqual([]);
});

test('a NUL far into a CSV file gets the warning', async () => {
  const t = `v,n\n${'abcdefghi,1\n'.repeat(30_000)}a\0b,2\n`;
  expect((await queryFiles('select max(v) from t', { t })).notes.join()).toMatch(/^t: .*NUL/);
});

test.each([
  ['select v::varchar from t', "timestamptz '2024-01-01 23:30:00+00'", /time zone/],
  ['select key from t, json_each(v)', "'[5,6]'", /not available/],
  ['select length(chr(0)) from t', '0', /range|cast|convert/],
  ['select length(chr(v)) from t', '0', /range|cast|convert/],
  [`select length('["\\u0000"]' ->> 0) from t`, '0', /NUL/],
])('%s is refused for %s, and gets a warning without a dialect', async (query, value, message) => {
  const tables = await tableOf(value);
  await expect(queryFiles(query, tables, strict)).rejects.toThrow(message);
  const loaded = await loadQuery(query, (name) => memoryFile(name, tables.t));
  expect(await warningsOf(loaded)).toEqual([expect.stringMatching(/refuses it/)]);
});

test('other characters, and timestamps without a zone, become strings', async () => {
  await expectAgreement(
    'select v::varchar, chr(1), chr(n + 1), chr(null) from t',
    "timestamp '2024-01-01 23:30:00'",
  );
});
