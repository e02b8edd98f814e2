// Goal: the main paths work end to end. A query, a program, a command and a table's batch each reach a
// receipt or proof that verifies offline, through the library and through the command line; a failure is
// an error with a code, and costs nothing if a sample shows it.
// Method: one embedded network of four validators, and files in a temporary folder.
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, expectTypeOf, test } from 'vitest';
import { loadProgram } from '../../../../node/authoring/load-program.ts';
import { dataSetCommands } from '../../../../node/cli/data/data-set-commands.ts';
import { sqlOn } from '../../../../node/cli/job/sql.ts';
import { namedRows } from '../../../../node/client/engines/sql/library.ts';
import {
  AnwansiError,
  type CallOptions,
  exec,
  JobError,
  type JobUpdate,
  openTables,
  run,
  sql,
  verify,
} from '../../../../node/client/index.ts';
import { localNode } from '../../../../node/embedded/local-node.ts';
import { currentVersions, numberedVersions } from '../../../../node/engines/sql/features.ts';
import { folderFiles } from '../../../../node/program/files.ts';
import { eightByteProgram } from '../../../fixtures/programs/lawless.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { catGuest } from '../../../support/execution/wasi-guests.ts';
import { workbook } from '../../../support/formats/workbook.ts';
import { startTestNetwork, type TestNetwork } from '../../../support/nodes/test-network.ts';

const slow = { timeout: 180_000 };
const folder = mkdtempSync(join(tmpdir(), 'anwansi-library-'));
const bytesOf = (text: string) => new TextEncoder().encode(text);
const salesText = 'city,total\nAccra,10\nKumasi,5\nAccra,7\n';
let network: TestNetwork;
let on: CallOptions;

function put(name: string, content: string | Uint8Array): string {
  mkdirSync(dirname(join(folder, name)), { recursive: true });
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

beforeAll(async () => {
  const nonce = new Uint8Array(32).fill(35);
  network = await startTestNetwork({ nonce });
  const executor = { ...network.executor, files: folderFiles(network.scratch) };
  on = { node: localNode(network).node, executor, dataDir: join(folder, 'home') };
}, slow.timeout);
afterAll(async () => {
  await network?.stop();
  rmSync(folder, { recursive: true, force: true });
});

/** The error of a call, and whether a job was sent. */
async function failureOf(call: (options: CallOptions) => Promise<unknown>) {
  let isSent = false;
  const onProgress = ({ kind }: JobUpdate) => void (isSent ||= kind === 'submitting');
  const error = await call({ ...on, onProgress }).then(
    () => null,
    (thrown: unknown) => thrown,
  );
  expect(error).toBeInstanceOf(AnwansiError);
  const { code, message } = error as JobError;
  return { code, message, isSent, error };
}

test('a query over a path gives typed rows, and a receipt for that file only', slow, async () => {
  const kinds: string[] = [];
  const { rows, receipt, ...rest } = await sql<{ city: string; total: number }>(
    'select city, sum(total) as total from sales group by 1',
    {
      ...on,
      tables: { sales: put('sales.csv', salesText), unused: 'missing.csv' },
      onProgress: ({ kind }) => kinds.push(kind),
    },
  );
  expectTypeOf(rows[0]!.total).toEqualTypeOf<number>();
  expect(JSON.stringify(rows)).toBe('[{"city":"Accra","total":17},{"city":"Kumasi","total":5}]');
  // Two of four seats agree, so chance plays no part.
  expect(rest).toMatchObject({ errorBound: null, condition: 'more than 1 of 4 collude' });
  expect(rest.format('csv')).toBe('city,total\nAccra,17\nKumasi,5\n');
  expect(kinds).toEqual(expect.arrayContaining(['reading', 'prepared', 'submitting', 'submitted']));
  const verdictFor = async (text: string) =>
    (await verify(receipt, { trust: 'dev', input: bytesOf(text) })).verdict;
  expect(await verdictFor(salesText)).toBe('verified');
  expect(await verdictFor(salesText.replace('10', '11'))).toBe('cannot-tell');
});

test('the command `sql` saves a receipt that verifies', slow, async () => {
  const command = sqlOn({ start: async () => network, find: async () => null });
  const receipt = join(folder, 'command.receipt');
  const query = `select sum(total) as total from '${put('command.csv', salesText)}'`;
  const ran = await runWords([command], ['sql', query, '--nodes', '4', '--receipt', receipt]);
  expect(ran).toMatchObject({ exitCode: 0, out: 'total\n22\n' });
  expect((await verify(readFileSync(receipt), { trust: 'dev' })).verdict).toBe('verified');
});

test('a command writes a file for each input file, and its receipt proves them', slow, async () => {
  put('in/a.txt', 'first\n');
  put('in/deep/b.txt', 'second\n');
  const out = join(folder, 'out');
  const done = await exec(put('cat.wasm', catGuest), { ...on, each: join(folder, 'in'), out });
  expect(done.files).toEqual(['a.txt', 'deep/b.txt']);
  expect(readFileSync(join(out, 'deep/b.txt'), 'utf8')).toBe('second\n');
  const verdictFor = async (first: string) => {
    const output = [
      { name: 'a.txt', data: bytesOf(first) },
      { name: 'deep/b.txt', data: bytesOf('second\n') },
    ];
    return (await verify(done.receipt, { trust: 'dev', output, supplied: done.supplied })).verdict;
  };
  expect(await verdictFor('first\n')).toBe('verified');
  expect(await verdictFor('forged\n')).toBe('cannot-tell');
});

test('a program over a data set pays only once with `since`', slow, async () => {
  const words = dirname(put('words/one.txt', 'to be or not to be\n'));
  const environment = { ANWANSI_DATA_DIR: on.dataDir! };
  const added = await runWords(dataSetCommands, ['data', 'add', 'words', words], { environment });
  expect(added.exitCode).toBe(0);
  const options = { ...on, data: 'words', since: join(folder, 'words.receipts') };
  const since = join(folder, 'words/one.txt/below-a-file');
  const unwritable = await failureOf((given) => run('wordcount', { ...options, ...given, since }));
  expect(unwritable.isSent).toBe(false);
  const first = await run('wordcount', options);
  const second = await run('wordcount', options);
  expect(second.text()).toBe('{"be":2,"not":1,"or":1,"to":2}');
  expect([first.jobs.length, second.jobs.length]).toEqual([1, 0]);
  expect((await verify(readFileSync(options.since), { trust: 'dev' })).verdict).toBe('verified');
});

test(
  'a data set of workbooks keeps reader 2 only for a receipts file that began with it',
  slow,
  async () => {
    const book = put('books/a.xlsx', workbook({ S: [['x'], ['1.1'], ['1.10']] }));
    const environment = { ANWANSI_DATA_DIR: on.dataDir! };
    await runWords(dataSetCommands, ['data', 'add', 'books', book], { environment });
    const groups = async (file: string) => {
      const updates: JobUpdate[] = [];
      const { rows, jobs } = await sql('select x, count(*) from books group by x', {
        ...on,
        data: 'books',
        since: join(folder, file),
        onProgress: (update) => void updates.push(update),
      });
      const isWarned = updates.some(
        (one) => one.kind === 'warning' && /SQL version 2/.test(one.text),
      );
      return { rows: rows.length, jobs: jobs.length, isWarned };
    };
    // No command can start such a file anymore, so this run pretends to be an earlier release.
    const current = { ...currentVersions };
    Object.assign(currentVersions, numberedVersions(2));
    const begun = await groups('old.receipts').finally(() =>
      Object.assign(currentVersions, current),
    );
    expect(begun).toEqual({ rows: 1, jobs: 1, isWarned: true });
    expect(await groups('new.receipts')).toEqual({ rows: 2, jobs: 1, isWarned: false });
    expect(await groups('old.receipts')).toEqual({ rows: 1, jobs: 0, isWarned: true });
  },
);

test('a batch changes a table, a row is proved, and a query reads the table', slow, async () => {
  const tables = await openTables({ node: on.node });
  const program = (await loadProgram('bank', () => '/nowhere')).bytes;
  const rows = ['ama', 'kofi'].map((key) => ({ key, value: { cents: 1_000 } }));
  await tables.create('bank', { program, rows });
  await tables.apply('bank', { messages: [{ key: 'ama', message: { to: 'kofi', cents: 250 } }] });
  const { value, proof } = await tables.get('bank', 'kofi');
  expect(value).toEqual({ cents: 1_250 });
  expect((await verify(proof, { trust: 'dev' })).verdict).toBe('verified');
  const read = await sql('select max(cents) as most from bank', { ...on, table: 'bank' });
  expect(read.rows).toEqual([{ most: 1_250 }]);
  expect(read.tableProof).toBeInstanceOf(Uint8Array);
});

test('a query that fails gives the message of SQLite, before or after payment', slow, async () => {
  const query = 'select abs(-9223372036854775807 - total / total) from t';
  const tables = { t: bytesOf(salesText) };
  const expected = { code: 'SQL_FAILED', message: expect.stringContaining('integer overflow') };
  const early = await failureOf((options) => sql(query, { ...options, tables }));
  expect(early).toMatchObject({ ...expected, isSent: false });
  const late = await failureOf((options) => sql(query, { ...options, tables, unchecked: true }));
  expect(late).toMatchObject({ ...expected, isSent: true });
  expect(late.error).toBeInstanceOf(JobError);
  const { receipt } = (late.error as JobError).detail;
  expect((await verify(receipt!, { trust: 'dev' })).verdict).toBe('failure-proved');
});

test('the valid receipt of another job is not taken for the result', slow, async () => {
  const other = await run('primes', { ...on, params: { from: 0, to: 10 } });
  expect(other.text()).toBe('4');
  const node = { ...on.node, receipt: async () => other.receipt };
  const params = { from: 0, to: 100 };
  const { code } = await failureOf((options) => run('primes', { ...options, node, params }));
  expect(code).toBe('CLIENT_RECEIPT_OTHER');
});

test('a stream beside a file is counted, and the call leaves no files behind', slow, async () => {
  async function* stream() {
    yield bytesOf('one two\n');
  }
  const written: string[] = [];
  const shared = on.executor!.files;
  const write: typeof shared.write = async (bytes) => {
    const path = await shared.write(bytes);
    written.push(path);
    return path;
  };
  const executor = { ...on.executor!, files: { ...shared, write } };
  const options = {
    ...on,
    dataDir: join(folder, 'cold'),
    input: [stream(), put('b.txt', 'two\n')],
  };
  const { text, warnings } = await run('wordcount', { ...options, executor });
  expect(text()).toBe('{"one":1,"two":2}');
  expect(warnings).toEqual([expect.stringMatching(/^not tested/)]);
  expect(written).not.toEqual([]);
  expect(written.filter(existsSync)).toEqual([]);
});

test('an abort ends a call whose stream has stalled', slow, async () => {
  const stop = new AbortController();
  async function* stalled() {
    yield bytesOf('one\n');
    stop.abort(new Error('enough'));
    await new Promise(() => undefined);
  }
  const running = run('wordcount', { ...on, input: stalled(), signal: stop.signal });
  await expect(running).rejects.toThrow('enough');
});

const numbers = new Uint8Array(Float64Array.of(1, 2, 3, 4, 5).buffer);
const sales = { t: bytesOf(salesText) };

test.each<[string, string | RegExp, (options: CallOptions) => Promise<unknown>]>([
  ['a missing file', 'INPUT_NOT_FOUND', (o) => sql('from t', { ...o, tables: { t: '/no.csv' } })],
  ['a path in the query', 'SQL_TABLE', (o) => sql(`from '${put('own.csv', salesText)}'`, o)],
  [
    'a row of totals',
    'INPUT_LOSS',
    (o) => sql('from t', { ...o, tables: { t: bytesOf('k,n\na,5\nb,9\nTotal,14\n') } }),
  ],
  [
    'a table that is not listed',
    'SQL_TABLE',
    (o) => sql('select * from u', { ...o, tables: sales }),
  ],
  [
    'a path beside tables',
    'SQL_TABLE',
    (o) => sql("select * from t, 'b.txt'", { ...o, tables: sales }),
  ],
  [
    'a misspelled option',
    'USAGE',
    (o) => sql('select * from t', { ...o, tables: sales, headerline: 0 } as never),
  ],
  ['a number as a file', 'USAGE', (o) => run('wordcount', { ...o, input: 7 as never })],
  ['an invalid loss', 'USAGE', (o) => run('primes', { ...o, loss: 0.3 })],
  ['no node', 'USAGE', (o) => run('primes', { ...o, node: undefined as never })],
  ['since without data', 'USAGE', (o) => run('primes', { ...o, since: 'x' })],
  ['a folder for one value', 'USAGE', (o) => run('primes', { ...o, out: folder })],
  ['an invalid status', 'USAGE', (o) => exec(catGuest, { ...o, input: numbers, okStatus: [256] })],
  ['invalid parameters', 'PARAMETERS_REFUSED', (o) => run('primes', { ...o, params: [] })],
  ['a broken law', /^LAW_/, (o) => run(eightByteProgram('first'), { ...o, input: numbers })],
])('%s is refused with %s before anything is sent', slow, async (_, code, call) => {
  expect(await failureOf(call)).toMatchObject({ code: expect.stringMatching(code), isSent: false });
});

test('an aborted call rejects with the reason, and the submitted job continues', slow, async () => {
  const stop = new AbortController();
  let job = '';
  const onProgress = (update: JobUpdate) => {
    if (update.kind !== 'submitted') return;
    job = update.job;
    stop.abort(new Error('enough'));
  };
  const params = { from: 0, to: 100 };
  const running = run('primes', { ...on, params, signal: stop.signal, onProgress });
  await expect(running).rejects.toThrow('enough');
  await expect.poll(async () => (await on.node.job(job)).state, slow).toBe('settled');
});

test('rows keep large integers, repeated names and odd names, also in JSON', () => {
  const columns = ['id', 'id', 'id_1', '__proto__'];
  const { rows } = namedRows({ columns, rows: [[1n, 2n ** 60n, 0.5, null]] });
  expect(Object.entries(rows[0]!)).toEqual([
    ['id', 1],
    ['id_2', 2n ** 60n],
    ['id_1', 0.5],
    ['__proto__', null],
  ]);
  expect(JSON.stringify(rows)).toBe(
    '[{"id":1,"id_2":"1152921504606846976","id_1":0.5,"__proto__":null}]',
  );
});
