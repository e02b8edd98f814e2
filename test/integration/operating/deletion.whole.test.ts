// Goal: the data of a forgotten or expired job is in no file of any validator, unless something needs it.
// Method: four processes of a closed network. Each input has a random marker, which is searched for before
// and after the deletion.
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { catGuest } from '../../support/execution/wasi-guests.ts';
import { founders, newConsortium } from '../../support/nodes/consortium.ts';
import { findMarker } from '../../support/storage/find-marker.ts';
import { until } from '../../support/until.ts';

const { place, path, cli, json, client, start, stop, advances, found, remove } = newConsortium();
const paid = '--key-file jobs.key';

beforeAll(async () => {
  await found('--closed');
  writeFileSync(path('cat.wasm'), catGuest);
  await Promise.all(founders.map((name) => start(name)));
  await advances(...founders);
});
afterAll(remove);

/** Writes a file with a new marker in every row. */
function payroll(name: string, rows = 30_000, marker = randomBytes(16).toString('hex')): string {
  const lines = Array.from({ length: rows }, (_, at) => `${marker}-${name}-${at},${at % 7}\n`);
  writeFileSync(path(name), `name,pay\n${lines.join('')}`);
  return marker;
}

async function holders(marker: string): Promise<string[]> {
  const files = await findMarker(join(place.directory, '..'), marker);
  expect(files.filter((file) => file.startsWith(place.temporary))).toEqual([]);
  return founders.filter((name) => files.some((file) => file.startsWith(`${path(name)}/`)));
}

const withoutHeader = (name: string) => (url: string, init: RequestInit) => {
  const headers = new Headers(init.headers);
  headers.delete(name);
  return fetch(url, { ...init, headers });
};

const count = (file: string, key = paid) =>
  json('a', `sql "select sum(length(name)) from '${file}'" ${key} --receipt ${file}.receipt`);

test('a staged query leaves neither input nor intermediate rows, and its receipt stays valid', async () => {
  const marker = payroll('pay.csv');
  const query =
    "select count(*) from (select name, sum(pay) from 'pay.csv' group by 1) x join 'pay.csv' y on lower(x.name) = y.name";
  await cli('a', `sql "${query}" ${paid} --receipt pay.receipt`);
  const before = await holders(marker);
  expect(before.length).toBeGreaterThan(1);
  await advances(...founders);
  expect((await cli('b', 'job forget pay.receipt --key-file other.key', 7)).err).toContain(
    'JOB_OTHER_SUBMITTER',
  );
  expect(await holders(marker)).toEqual(before);

  const { jobs, nodes } = await json('b', `job forget pay.receipt ${paid}`);
  expect(jobs.length).toBeGreaterThan(1);
  expect(nodes).toMatchObject(founders.map((_, seat) => ({ seat, state: 'confirmed', kept: [] })));
  expect(await holders(marker)).toEqual([]);
  await cli('a', 'verify pay.receipt --trust trust.json --input pay.csv');
  await expect(client('a').receipt(jobs[0])).rejects.toMatchObject({ code: 'JOB_FORGOTTEN' });
  // Control: the search reaches the database, where the text of the query stays.
  expect(await findMarker(path('d'), 'pay.csv')).toContain(path('d', 'store'));
});

test('small inputs and output files are deleted', async () => {
  mkdirSync(path('small'));
  const marker = payroll('small/0', 50);
  for (let at = 1; at < 100; at++) payroll(`small/${at}`, 50, marker);
  await cli('a', `exec cat.wasm --each small --out copies/ ${paid} --receipt cat.receipt`);
  expect((await findMarker(path('a'), marker)).join()).toContain('.pack');
  expect((await holders(marker)).length).toBeGreaterThan(1);
  await cli('a', `job forget cat.receipt ${paid}`);
  expect(await holders(marker)).toEqual([]);
});

test('the input of a failed job is deleted', async () => {
  const marker = payroll('failed.csv');
  await cli(
    'a',
    `run wordcount --input failed.csv --fuel 100000 --unchecked --name failed ${paid}`,
    'any',
  );
  expect(await json('a', 'job show failed')).toMatchObject({ state: 'failed' });
  expect((await holders(marker)).length).toBeGreaterThan(1);
  await cli('a', `job forget failed ${paid}`);
  expect(await holders(marker)).toEqual([]);
});

test("another submitter's job and `data put` keep their data", async () => {
  const marker = payroll('shared.csv', 500);
  const { cid } = await json('a', 'data put shared.csv');
  const run = (name: string) =>
    json('a', `run wordcount --input shared.csv --key-file ${name}.key --receipt ${name}.receipt`);
  await run('jobs');
  const { job } = await run('other');
  const { out, err } = await cli('a', `job forget jobs.receipt ${paid}`);
  expect(out).toContain(`bytes: also used by job ${job.slice(0, 12)}`);
  expect(out).toContain('stored with `data put`');
  expect(err).toContain('some of the data was kept');
  await advances('a', 'c');
  await cli('c', `job result ${job}`);
  await cli('a', 'job forget other.receipt --key-file other.key');
  expect(await holders(marker)).toEqual(['a']);
  await cli('a', `data get ${cid} --out again.csv`);
});

test('an upload for the next job of another account is kept, and so is that of an older client', async () => {
  const node = client('a');
  payroll('next.csv', 50);
  payroll('older.csv', 50);
  await node.putBlob(readFileSync(path('next.csv')), { submitter: new Uint8Array(32).fill(7) });
  await client('a', { fetch: withoutHeader('blob-keep') }).putBlob(readFileSync(path('older.csv')));
  for (const [name, why] of [
    ['next', 'upload'],
    ['older', 'earlier'],
  ]) {
    const { job } = await json('a', `run wordcount --input ${name}.csv ${paid}`);
    const { nodes } = await json('a', `job forget ${job} ${paid}`);
    expect(nodes[0].kept).toMatchObject([{ why, isProgram: false }]);
  }
});

test('a killed validator finishes the deletion by itself, and an offline one when asked again', async () => {
  await start('a', {
    nodeOptions: ['--import', join(packageRoot, 'test/support/storage/kill-on-delete.ts')],
  });
  await advances(...founders);
  const marker = payroll('killed.csv', 60_000);
  await count('killed.csv');
  const [, offline] = await holders(marker);
  const asked = founders.findLast((name) => name !== offline)!;
  await advances(...founders);
  await stop(offline!);
  const forget = `job forget killed.csv.receipt ${paid}`;
  const { nodes } = await json(asked, forget, 6);
  expect(founders.filter((_, seat) => nodes[seat].state === 'no-answer')).toEqual(['a', offline]);
  expect(await holders(marker)).toEqual(['a', offline]);

  await Promise.all([start('a'), start(offline!)]);
  await until('the deletion ends', async () => (await holders(marker)).join() === offline);
  await until('all confirm', async () => (await cli(asked, forget, 'any')).exitCode === 0);
  expect(await holders(marker)).toEqual([]);
});

test('the retention time deletes a job without a request, also after the whole network has halted', async () => {
  await advances(...founders);
  const marker = payroll('old.csv');
  await count('old.csv');
  expect((await holders(marker)).length).toBeGreaterThan(1);
  await Promise.all(founders.map((name) => stop(name, 'SIGKILL')));
  await Promise.all(founders.map((name) => start(name, { blobs: { keep_days: 0.0001 } })));
  await advances(...founders);
  await until('the job expires', async () => (await holders(marker)).length === 0);
});
