// Goal: a table in S3 has the same files as its local copy, in the command and in the library.
// Method: the same files in a folder and in the strict mock.
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { sql } from '../../../node/client/index.ts';
import { startNetwork } from '../../../node/embedded/embedded.ts';
import { tableFiles } from '../../../node/engines/reader/table-files.ts';
import { findTable } from '../../../node/job-host/find-table.ts';
import { anwansi, newPlace } from '../../support/cli/anwansi-process.ts';
import { mockStore } from '../../support/object-store/mock-store.ts';
import { mockEnvironment, strictS3 } from '../../support/object-store/strict-s3.ts';

const place = newPlace();
const mock = await mockStore();
mock.misbehave = strictS3(mock);
afterAll(async () => {
  vi.unstubAllEnvs();
  await mock.stop();
  place.remove();
});
const environment = mockEnvironment(mock);
const user = { environment, signal: new AbortController().signal, warn: vi.fn() };
const rows = Buffer.from('n\n1\n');

function put(...keys: string[]): void {
  for (const key of keys) {
    mock.objects.set(`lake/${key}`, rows);
    mkdirSync(dirname(join(place.directory, key)), { recursive: true });
    writeFileSync(join(place.directory, key), rows);
  }
}
put(
  't/a.csv',
  't/[a].csv',
  't//b.txt',
  't/y=1//c d.csv',
  't/y=2/e.csv',
  't/.hidden.csv',
  't2/f.csv',
);
for (const marker of ['t', 't/', 't/y=1/']) mock.objects.set(`lake/${marker}`, Buffer.alloc(0));

const namesOf = async (path: string) =>
  (await findTable([path], user)).map(({ name, isFound }) => [name, isFound === true]);

test.each(
  't t/ t/a.csv t/[a].csv t/*.csv t/**/*.csv t/y=?/* t*/*.{csv,txt} t/y=[2-9]/e.csv'.split(' '),
)('%s has the same files as on disk', async (path) => {
  expect(await namesOf(`s3://lake/${path}`)).toEqual(await namesOf(join(place.directory, path)));
  expect(user.warn).not.toHaveBeenCalled();
});

test('keys that a folder cannot hold are kept apart, or named in a warning', async () => {
  for (const key of ['a/b', 'a//b', './c', 'd/']) mock.objects.set(`lake/odd/${key}`, rows);
  expect((await namesOf('s3://lake/odd/')).map(([name]) => name)).toEqual(['a//b', 'a/b']);
  expect(user.warn.mock.calls.join()).toMatch(/odd\/\.\/c.*odd\/d\//);
  await expect(namesOf('s3://lake/odd/*.csv')).rejects.toMatchObject({ code: 'OBJECT_MISSING' });
});

test.each([
  ['Delta', 'y=1/a.parquet', '_delta_log/0.json'],
  ['Iceberg', 'data/y=1/a.parquet', 'metadata/v1.metadata.json'],
  ['Hudi', 'a.parquet', '.hoodie/hoodie.properties'],
])('a pattern for the Parquet files of a table is refused: %s', async (format, file, log) => {
  put(`${format}/${file}`, `${format}/${log}`, `plain/${file}`, 'plain/metadata/a.json');
  for (const root of ['s3://lake', place.directory]) {
    const select = async (path: string) => tableFiles(await findTable([`${root}/${path}`], user));
    await expect(select(`${format}/**/*.parquet`)).rejects.toThrow(`in the ${format}`);
    await select(`${format}/${file}`);
    await select('plain/**/*.parquet');
  }
});

test('the command reads S3 in FROM and in --table, and a local copy verifies', async () => {
  const query = "select sum(a.n) as total from 's3://lake/t/' a join other using (n)";
  const words = '--table other=s3://lake/t2/*.csv --api embedded --nodes 4 --receipt r'.split(' ');
  const ran = await anwansi(['sql', query, ...words], { place, environment });
  expect(new TextDecoder().decode(ran.out), ran.err).toBe('total\n5\n');
  const verified = await anwansi('verify r --trust dev --input t t2'.split(' '), { place });
  expect(verified.exitCode, verified.err).toBe(0);
});

test('the library reads S3, but only what `tables` names', async () => {
  for (const [name, value] of Object.entries({ ...environment, HOME: place.directory }))
    vi.stubEnv(name, value);
  const network = await startNetwork({ seats: 4 });
  onTestFinished(() => network.stop());
  const tables = { t: 's3://lake/t/*.csv' };
  const { rows } = await sql('select sum(n) as total from t', { ...network, tables });
  expect(rows).toEqual([{ total: 2 }]);
  await expect(sql(`from '${tables.t}'`, network)).rejects.toMatchObject({ code: 'SQL_TABLE' });
});
