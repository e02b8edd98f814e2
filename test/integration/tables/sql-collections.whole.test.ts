// Goal: a query reads the collections of a version, with the protection of its table, and `verify` shows which.
// A false .table file does not verify. A mirror's views follow a deployment.
// Method: the commands and the library, on one network in this process. A program without its outline stands
// for one of release 0.8.
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { decode, encode } from 'cborg';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildProgram } from '../../../node/authoring/build.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { run } from '../../../node/cli/job/run.ts';
import { sql as sqlCommand } from '../../../node/cli/job/sql.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { createClient, sql } from '../../../node/client/index.ts';
import { openDatabase } from '../../../node/mirror/database.ts';
import { readSavedVersions, type SavedCollections } from '../../../node/verifier/tables/input.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

const directory = temporaryFolder('sql-collections');
const path = (name: string): string => join(directory, name);
let network: TestNetwork;

async function anwansi(line: string, query?: string, exitCode = 0) {
  const [verb, ...words] = line.split(' ');
  const api = line.includes('--rows') ? [] : ['--api', network.url];
  const ended = await runWords(
    [run, sqlCommand, verify, ...tableCommands],
    [verb!, ...(query === undefined ? [] : [query]), ...words, ...api],
    { directory, environment: { HOME: directory, XDG_DATA_HOME: directory } },
  );
  expect(ended.exitCode, `${line}: ${ended.out}${ended.err}`).toBe(exitCode);
  return { ...ended, text: (ended.out + ended.err).replace(/\s+/g, ' ') };
}

async function build(file: string): Promise<void> {
  const entry = basename(file);
  const sources = [join(packageRoot, dirname(file))] as const;
  const recipe = { name: 'p', version: '1', cut: { kind: 'lines' } as const, sources, entry };
  const program = await buildProgram({ ...recipe, language: 'ts', isOwn: true, isTable: true });
  writeFileSync(path(entry.replace('.ts', '.wasm')), program);
}

beforeAll(async () => {
  const files = ['before', 'after'].map((name) => `bench/tables/migration/${name}.ts`);
  await Promise.all([...files, 'test/support/definition/lines.ts'].map(build));
  const program = readFileSync(path('lines.wasm'));
  program.write('_', program.lastIndexOf('anwansi.outline'));
  writeFileSync(path('old.wasm'), program);
  const rows = [
    { key: 'users:a%2Fb', value: { email: null, age: 30 } },
    { key: 'lines:a%2Fb/0000000000000001 nut', value: { count: 2 } },
    { key: 'lines:a%2Fb/-9007199254740991 bolt!20m8', value: { count: 5 } },
  ];
  writeFileSync(path('rows.jsonl'), rows.map((row) => `${JSON.stringify(row)}\n`).join(''));
  network = await startTestNetwork();
  writeFileSync(path('trust'), await createClient({ url: network.url }).trust());
  await anwansi('table create shop --program lines.wasm --from rows.jsonl --adversary quorum');
  await anwansi('table create old --program old.wasm --from rows.jsonl');
  await anwansi('table create bank --program before.wasm');
  for (const name of ['shop', 'old']) await anwansi(`table export ${name} --out ${name}.jsonl`);
});
afterAll(async () => {
  await network.stop();
  removeTemporaryFolder(directory);
});

const report =
  'select u.id, age, min(id_2) as first, sum(count) as n from lines l join users u on u.id = l.id_1 group by 1, 2';
const reported = 'id,age,first,n\na/b,30,-1,7\n';

/** Writes false.table, which differs from a true file in what it says about the collections. */
function falsify(name: string, change: Partial<SavedCollections>): void {
  const bytes = new Uint8Array(readFileSync(path(name)));
  const [magic, version] = decode(bytes);
  const { proof, list, program, described, names } = {
    ...readSavedVersions(bytes)![0]!,
    ...change,
  };
  writeFileSync(
    path('false.table'),
    encode([magic, version, [[proof, list, program, described, names]]]),
  );
}

test("a join of collections has its table's protection, and is verified offline", async () => {
  const { out, text } = await anwansi('sql --table shop --loss none --receipt joined', report);
  expect(out).toBe(reported);
  expect(text).toContain('the job runs with the adversary quorum and the loss 1e-9');
  const checked = await anwansi(
    'verify joined --trust trust --table joined.table --rows shop.jsonl',
  );
  expect(checked.text).toMatch(/the collection lines in version \d+ of the table "shop"/);
  expect(checked.text).not.toMatch(/submitter (chose|stated)|less protected/);

  const line = 'verify joined --trust trust --table false.table --rows shop.jsonl';
  falsify('joined.table', { described: utf8('{"indexes":{"lines":[],"users":[]}}') });
  await anwansi(line);
  for (const change of [
    { program: new Uint8Array(readFileSync(path('old.wasm'))) },
    { names: ['lines', 'people'] },
  ]) {
    falsify('joined.table', change);
    expect((await anwansi(line, undefined, 4)).text).toContain('TABLE_PROOF_MALFORMED');
  }
  falsify('joined.table', { names: ['lines'] });
  await anwansi(line, undefined, 5);
});

test('the ids of a program without an outline are only claimed, and must fit every key', async () => {
  const { out, text } = await anwansi(
    'sql --table old --receipt claimed',
    'select count(*) n from lines',
  );
  expect(out).toBe('n\n2\n');
  expect(text).not.toContain('the job runs with');
  const checked = await anwansi(
    'verify claimed --trust trust --table claimed.table --rows old.jsonl',
  );
  expect(checked.text).toContain('the types of these ids: lines (string, number, string)');
  expect((await anwansi('sql --table old --local', report)).out).toBe(reported);
  for (const claim of [
    { indexes: { lines: [] } },
    { indexes: { LINES: [] } },
    { indexes: { lines: [] }, idParts: { lines: ['string', 'string', 'string'] } },
  ]) {
    falsify('claimed.table', { described: utf8(JSON.stringify(claim)) });
    await anwansi(
      'verify claimed --trust trust --table false.table --rows old.jsonl',
      undefined,
      5,
    );
  }
});

test('verify warns of a job that is weaker than its table, and run inherits the terms', async () => {
  const lines = readFileSync(path('shop.jsonl'), 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  const users = lines.filter(({ key }) => key.startsWith('users:'));
  writeFileSync(
    path('people.jsonl'),
    users
      .map(({ value }) => JSON.stringify({ id: 'a/b', email: value.email, age: value.age }))
      .join('\n'),
  );
  await anwansi('sql --table users=people.jsonl --receipt weak', 'select id from users');
  const { text } = await anwansi(
    'verify weak --trust trust --table joined.table --rows shop.jsonl',
  );
  expect(text).toMatch(
    /less protected than version \d+ of the table "shop", which has the adversary quorum/,
  );
  expect((await anwansi('run wordcount --table shop --receipt words')).text).toContain(
    'adversary quorum',
  );
  expect((await anwansi('verify words --trust trust --table words.table')).text).not.toContain(
    'less protected',
  );
});

test('a name means a table, a file, or one collection, in that order', async () => {
  const local = async (tables: string, query: string, exitCode = 0) =>
    (await anwansi(`sql --local ${tables}`, query, exitCode)).text;
  const both = '--table shop --table old';
  expect(await local(both, 'from users', 2)).toContain(
    'ambiguous; write "shop.users" or "old.users"',
  );
  expect(
    await local(both, 'select a.age + b.age as n from shop.users a join old.users b using (id)'),
  ).toContain('n 60');
  expect(await local('--table shop', 'from people', 2)).toContain(
    'has the collections lines, users',
  );
  expect((await anwansi('sql --table shop', 'describe shop')).text).toContain(
    'has the collections lines, users',
  );
  expect((await anwansi('sql --table shop', 'describe lines')).out).toBe(
    'column_name,column_type\nid_1,text\nid_2,integer\nid_3,text\ncount,integer\n',
  );
  writeFileSync(path('lines'), 'n\n77\n');
  expect(await local('--table shop', 'select max(n) as n from lines, shop')).toContain('n 77');
  expect(await local('--table shop', 'from lines', 2)).toContain('FROM "shop.COLLECTION"');
  const options = { node: createClient({ url: network.url }), table: 'bank' };
  expect((await sql('select sum(cents) as total from accounts', options)).rows).toEqual([
    { total: null },
  ]);
});

test('views and earlier versions follow a deployment', async () => {
  writeFileSync(path('accounts.csv'), 'name,branch,cents\nama,north,7\n');
  await anwansi('table call bank load --from accounts.csv --key name');
  const { version } = (await anwansi('table status bank --json')).document.data;
  await anwansi('table call bank pay {"from":"ama","to":"ama"}');
  const notes: string[] = [];
  const viewed = async (name: string) => {
    notes.push((await anwansi('table mirror bank bank.db --once')).err);
    const database = await openDatabase(path('bank.db'), 'read');
    return database.query(`select * from bank_${name}`).finally(database.close);
  };
  expect(await viewed('accounts')).toEqual([{ id: 'ama', branch: 'north', cents: 7 }]);
  await anwansi('table deploy bank --program after.wasm');
  expect(await viewed('customers')).toEqual([{ id: 'ama', branch: 'north', balance: 7 }]);
  expect(notes).toEqual([
    expect.stringMatching(/have the views .*bank_accounts/),
    expect.stringMatching(/have the views .*bank_customers/),
  ]);
  await expect(viewed('accounts')).rejects.toThrow('no such table');
  expect((await anwansi('sql --table bank --local', 'select balance from customers')).out).toBe(
    'balance\n7\n',
  );
  expect(
    (await anwansi(`sql --table bank@${version} --local`, 'select cents from accounts')).out,
  ).toBe('cents\n7\n');
});
