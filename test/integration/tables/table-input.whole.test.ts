// Goal: a job over a table runs on the version that the verifier reports, and a transition can be
// re-executed.
// Method: run the commands against `dev`. Repeat each comparison with another version, a
// changed file or a changed record. The last test runs without the network.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../node/cli/job/run.ts';
import { sql } from '../../../node/cli/job/sql.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { createClient } from '../../../node/client/http/http.ts';
import { reexecuteTransition } from '../../../node/client/tables/local/reexecute.ts';
import { openTables, type TableAccount } from '../../../node/client/tables/tables.ts';
import { folderFiles } from '../../../node/program/files.ts';
import { createExecutor } from '../../../node/sandbox/executor/pool.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { auditTableProof } from '../../../protocol/receipt/table/audit.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { type Dev, startDev } from '../../support/cli/dev-process.ts';
import { releasedBank } from '../../support/tables/released-bank.ts';

const place = newPlace();
const { directory } = place;
const path = (name: string): string => join(directory, name);
const rowCount = 3_000;
let dev: Dev;
let api: string;
let tables: TableAccount;

async function anwansi(line: string, query?: string) {
  const [verb, ...words] = line.split(' ');
  return runWords(
    [run, sql, verify, ...tableCommands],
    [verb!, ...(query === undefined ? [] : [query]), ...words, '--api', api],
    { directory, environment: { HOME: directory, XDG_DATA_HOME: directory } },
  );
}

async function done(line: string, query?: string) {
  const ended = await anwansi(line, query);
  expect(ended.exitCode, `${line}: ${ended.out}${ended.err}`).toBe(0);
  return ended;
}

beforeAll(async () => {
  dev = await startDev('--nodes 4', { place });
  const program = await releasedBank();
  api = dev.api;
  tables = await openTables({ node: createClient({ url: api }) });
  const rows = Array.from({ length: rowCount }, (_, at) => ({
    key: `a${at}`,
    value: { cents: 10 },
  }));
  const odd = [
    { key: 'a1', value: { key: 'its own', n: 1 } },
    { key: 'a2', value: [7] },
    { key: '007', value: {} },
  ];
  await Promise.all([
    tables.create('bank', { program, rows }),
    tables.create('odd', { rows: odd }),
    tables.create('empty'),
  ]);
  const messages = [5, 6].map((cents) => ({ key: 'a1', message: { to: 'new', cents } }));
  await tables.apply('bank', { messages });
});
afterAll(async () => {
  await dev.stop();
  place.remove();
});

test('a query reads one version of a table, and verify reports which', async () => {
  const query = 'select count(*) n, sum(cents) s, min(cents) m from bank';
  const now = await done('sql --table bank --receipt now', query);
  expect(now.out).toBe(`n,s,m\n${rowCount + 1},${10 * rowCount},5\n`);
  expect(now.err).toMatch(/anwansi verify \S+ --trust dev --table \S+now.table/);
  const old = await done('sql --table dev0/bank@1 --receipt old', query);
  expect(old.out).toBe(`n,s,m\n${rowCount},${10 * rowCount},10\n`);

  const { root } = await tables.rows('bank');
  const { document } = await done('verify now --trust dev --table now.table --json');
  expect(document.data.tables).toMatchObject([{ name: 'bank', version: 2, root }]);
  expect((await done('verify old --trust dev --table old.table')).out).toContain(
    'the same as version 1 of the table "bank"',
  );
  const other = await anwansi('verify now --trust dev --table old.table');
  expect(other).toMatchObject({ exitCode: 5, out: expect.stringContaining('AUDIT_OTHER_INPUT') });
  await done('table export bank --out now.jsonl');
});

test('a query over an empty table is verified, and keys that look like dates get a warning', async () => {
  expect((await done('sql --table empty --receipt zero', 'select count(*) n from empty')).out).toBe(
    'n\n0\n',
  );
  await done('table export empty --out empty.jsonl');
  await done('verify zero --trust dev --table zero.table --rows empty.jsonl');
  await tables.create('books', { rows: [{ key: '1010.10.01', value: 1 }] });
  const query = 'select key from books left join empty using (key)';
  expect((await done('sql --table books --local', 'select key from books')).err).toContain(
    '--type key=text',
  );
  expect(
    (await done('sql --table books --table empty --type key=text --receipt both', query)).out,
  ).toBe('key\n1010.10.01\n');
  await done('verify both --trust dev --table both.table');
});

test('tables and files can be joined, and no field shadows the key', async () => {
  writeFileSync(path('names.csv'), 'id,name\na1,Ann\na2,Bo\n');
  const query = `select o.key, o.value_key, o.value, b.cents, n.name from odd o
    left join bank b using (key) left join 'names.csv' n on n.id = o.key order by 1`;
  const { out } = await done('sql --table bank --table odd --receipt joined', query);
  expect(out).toBe('key,value_key,value,cents,name\n007,,,,\na1,its own,,5,Ann\na2,,[7],10,Bo\n');
  await done('verify joined --trust dev --table joined.table --input names.csv');
  const lacking = await anwansi('verify joined --trust dev --table now.table --input names.csv');
  expect(lacking.exitCode).toBe(5);
});

test('a program gets the pages as its items', async () => {
  await done('run wordcount --table bank --receipt words --out counts');
  expect(readFileSync(path('counts'), 'utf8')).toMatch(new RegExp(`cents\\D+${rowCount + 1}`));
  await done('verify words --trust dev --table words.table --reexecute 2');
  expect((await anwansi('verify words --trust dev --table old.table')).exitCode).toBe(5);
});

test.each([
  ['run wordcount --table nothing', 'TABLE_UNKNOWN'],
  ['run wordcount --table empty', 'has no rows'],
  ['run wordcount --table bank@9', 'TABLE_VERSION_UNKNOWN'],
  ['run wordcount --table bank --input now.jsonl', 'cannot be combined with other inputs'],
  ['run mean --table bank', 'reads columns'],
  ['sql select(1)from(t) --table bank', 'reads no such table'],
  ['verify now --trust dev --table now', 'TABLE_INPUT_FOREIGN'],
  ['verify now --trust dev --rows now.jsonl', '--rows needs --table'],
])('%s fails with: %s', async (line, said) => {
  const { exitCode, err } = await anwansi(line);
  expect([exitCode > 1, err]).toEqual([true, expect.stringContaining(said)]);
});

test('a transition can be re-executed, and a record with a different outcome is refuted', async () => {
  // Applying interest to a row that is not an account throws.
  await tables.apply('bank', { isEdit: true, messages: [{ key: 'a2', message: 'closed' }] });
  await expect(
    tables.apply('bank', { each: { kind: 'interest' }, fuel: 2n ** 20n, budget: 10n ** 7n }),
  ).rejects.toMatchObject({ code: 'TABLE_STEP_THREW', detail: { transition: { number: 3 } } });
  const records: TransitionRecord[] = [];
  for (const number of [0, 1, 2, 3]) {
    const { receipt } = await tables.receipt('bank', number);
    writeFileSync(path('transition'), receipt);
    const { out, exitCode } = await anwansi('verify transition --trust dev --reexecute 1');
    // One transition has a refusal, and the last has failed.
    expect(exitCode, out).toBe(number % 2 === 1 ? 8 : 0);
    expect(out).toContain('The whole transition was run again');
    const { proved } = auditTableProof(receipt, devTrust, { nowMs: Date.now() });
    if (proved?.kind === 'transition') records.push(proved.record);
  }
  const executor = await createExecutor({ readable: [directory], children: 1 });
  const { signal } = new AbortController();
  const rerun = {
    node: createClient({ url: api }),
    executor,
    files: folderFiles(directory),
    signal,
  };
  const [edit, paid, , thrown] = records as [TransitionRecord, ...TransitionRecord[]];
  const changed = async (more: Partial<TransitionRecord>) =>
    (await reexecuteTransition(tables.address('bank'), { ...paid!, ...more }, rerun)).code;
  try {
    const outcome = { ...paid!.outcome, root: paid!.root };
    expect(await changed({})).toBeNull();
    for (const lie of [
      { outcome },
      { refusals: null },
      { outcome: thrown!.outcome },
      { batch: edit.batch },
    ])
      expect(await changed(lie)).toBe('AUDIT_REEXECUTION');
    expect(await changed({ version: 0 })).toBe('TABLE_NOT_RUN');
  } finally {
    await executor.close();
  }
});

test('the batch of a transition is compared with a file, regardless of its formatting', async () => {
  writeFileSync(path('paid'), (await tables.receipt('bank', 1)).receipt);
  const withBatch = (...amounts: number[]) => {
    const lines = amounts.map(
      (cents) => `{ "message": {"to": "new", "cents": ${cents}.0}, "key": "a1" }\r\n`,
    );
    writeFileSync(path('batch.jsonl'), lines.join(''));
    return anwansi('verify paid --trust dev --input batch.jsonl --reexecute 1');
  };
  expect(await withBatch(5, 6)).toMatchObject({
    exitCode: 8,
    out: expect.stringMatching(/\nbatch .*; the same as .*batch\.jsonl\n/),
  });
  expect(await withBatch(6, 5)).toMatchObject({
    exitCode: 5,
    out: expect.stringContaining('AUDIT_OTHER_INPUT'),
  });
});

test('a row proof that is replaced is kept', async () => {
  expect((await done('table get bank a1 --proof closing')).err).not.toContain('previous');
  const first = readFileSync(path('closing'));
  expect((await done('table get bank new --proof closing')).err).toContain('closing.previous');
  expect(readFileSync(path('closing.previous'))).toEqual(first);
  expect(readFileSync(path('closing'))).not.toEqual(first);
});

test('offline, a job needs an export, or in format 1 only the page list', async () => {
  await tables.create('paged', { rows: [{ key: 'a', value: { cents: 10 } }], tableFormat: 1 });
  await done('run wordcount --table paged --receipt paged');
  await dev.stop();
  expect((await done('verify paged --trust dev --table paged.table')).out).toContain('version 1');
  const words = 'verify words --trust dev --table words.table';
  expect((await anwansi(words)).err).toContain('TABLE_ROWS_NEEDED');
  expect((await done(`${words} --rows now.jsonl`)).out).toContain('version 2');
  const needy = await anwansi('verify now --trust dev --table now.table');
  expect(needy).toMatchObject({ exitCode: 5, err: expect.stringContaining('TABLE_ROWS_NEEDED') });
  await done('verify now --trust dev --table now.table --rows now.jsonl');
  writeFileSync(path('less.jsonl'), readFileSync(path('now.jsonl'), 'utf8').replace('10', '11'));
  const less = await anwansi('verify now --trust dev --table now.table --rows less.jsonl');
  expect(less).toMatchObject({ exitCode: 5, err: expect.stringContaining('AUDIT_OTHER_INPUT') });
  const unrun = await anwansi('verify transition --trust dev --reexecute 1');
  expect(unrun).toMatchObject({ exitCode: 5, out: expect.stringContaining('TABLE_NOT_RUN') });

  const saved = readFileSync(path('paged.table'));
  for (const at of [saved.indexOf('"cents":10'), saved.indexOf('paged'), saved.length - 40]) {
    writeFileSync(path('changed'), saved.with(at, saved[at]! ^ 1));
    expect((await anwansi('verify paged --trust dev --table changed')).exitCode, `${at}`).toBe(4);
  }
});
