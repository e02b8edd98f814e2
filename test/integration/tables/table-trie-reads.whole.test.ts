// Goal: the commands that read a table work on format 2, and on both sides of a conversion.
// They make proofs of ranges and outcomes that `verify` accepts.
// Method: run them and the library against `dev`, with a twin in format 1, and with sessions in which the
// node's answers are replaced. The last test has no network.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { attest } from '../../../node/cli/attest/attest.ts';
import { run } from '../../../node/cli/job/run.ts';
import { sql } from '../../../node/cli/job/sql.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { createClient } from '../../../node/client/http/http.ts';
import type { TableEndpoints } from '../../../node/client/tables/endpoints.ts';
import { reexecuteTransition } from '../../../node/client/tables/local/reexecute.ts';
import type { TableSession } from '../../../node/client/tables/session.ts';
import {
  openSession,
  type TableAccount,
  tableAccountOf,
} from '../../../node/client/tables/tables.ts';
import { threadExecutor } from '../../../node/sandbox/executor/thread.ts';
import { auditTableProof } from '../../../protocol/receipt/table/audit.ts';
import { rangeLimits } from '../../../protocol/receipt/table/range.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { type Dev, startDev } from '../../support/cli/dev-process.ts';
import { buildTableProgram } from '../../support/tables/transactions.ts';

const place = newPlace();
const { directory } = place;
const path = (name: string): string => join(directory, name);
const rowCount = 1_100;
const rows = Array.from({ length: rowCount }, (_, at) => ({
  key: `p${at % 9}/${at}`,
  value: { cents: 10 },
}));
const payment = { key: 'p1/1', message: { to: 'new/1', cents: 4 } };
const edit = [
  { key: 'p2/2', message: null },
  { key: 'p3/3', message: { cents: 10 } },
  { key: 'p4/4', message: { cents: 20 } },
];
const source = `export function transact(grade, db, { key, refuse }) {
  if (db.get(key) !== null) refuse('already issued');
  db.set(key, grade);
  return { count: db.range('new/', { limit: 10 }).length };
}`;
const numbered = (prefix: string, count: number, value: unknown) =>
  Array.from({ length: count }, (_, at) => ({ key: `${prefix}${100 + at}`, value }));
const own = numbered('ama/', 5, { grade: 1 });
/** More than one answer of a node can hold. */
const long = numbered('long/', 80, 'x'.repeat(16_000));

const many = numbered('many/', rangeLimits.rows + 1, 1);

let dev: Dev;
let session: TableSession;
let api: string;
let tables: TableAccount;

async function anwansi(line: string, query?: string) {
  const [verb, ...words] = line.split(' ');
  return runWords(
    [attest, run, sql, verify, ...tableCommands],
    [verb!, ...(query === undefined ? [] : [query]), ...words, '--api', api],
    { directory, environment: { HOME: directory, XDG_DATA_HOME: directory } },
  );
}

async function done(line: string, query?: string) {
  const ended = await anwansi(line, query);
  expect(ended.exitCode, `${line}: ${ended.out}${ended.err}`).toBe(0);
  return ended;
}

/** What `verify` prints about a file, on one line. */
async function verified(bytes: Uint8Array, options = ''): Promise<string> {
  writeFileSync(path('file'), bytes);
  return (await done(`verify file --trust dev${options}`)).out.replace(/\s+/g, ' ');
}

const codeOf = async (line: string): Promise<string> =>
  JSON.parse((await anwansi(`${line} --json`)).out).errors[0]?.code;

const answering = (changes: Partial<TableEndpoints>): TableAccount =>
  tableAccountOf({ ...session, ask: { ...session.ask, ...changes } });

// `bank` has format 2. In `old`, version 2 is a payment, 3 the conversion, and 4 another payment.
beforeAll(async () => {
  dev = await startDev('--nodes 4', { place });
  const program = await buildExample('bank');
  api = dev.api;
  session = await openSession({ node: createClient({ url: api }) });
  tables = tableAccountOf(session);
  const bank = async () => {
    await tables.create('bank', { program, rows, separator: '/' });
    await tables.apply('bank', { messages: [payment] });
    await tables.apply('bank', { isEdit: true, messages: edit });
    await tables.apply('bank', { each: { kind: 'work', turns: 1 } });
  };
  const old = async () => {
    await tables.create('old', { program, rows: rows.slice(0, 20), tableFormat: 1 });
    await tables.apply('old', { messages: [payment] });
    await tables.convert('old');
    await tables.apply('old', { messages: [payment] });
  };
  const diplomas = tables.create('diplomas', {
    program: await buildTableProgram(source),
    rows: [...own, ...long, ...many, { key: 'ama', value: 'private' }],
    separator: '/',
  });
  await Promise.all([bank(), old(), diplomas, tables.create('empty', { tableFormat: 2 })]);
});
afterAll(async () => {
  await dev.stop();
  place.remove();
});

test('rows of earlier versions are proved, in the format of their time', async () => {
  const many = await tables.getMany('bank', ['p1/1', 'new/1', 'none'], { at: 2 });
  expect(many.rows).toMatchObject([
    { value: { cents: 6 } },
    { value: { cents: 4 } },
    { value: null },
  ]);
  expect(await verified(many.proof)).toContain('3 rows in version 2');
  for (const [at, cents] of [10, 6, 6, 2].entries()) {
    const row = { version: at + 1, value: { cents } };
    expect(await tables.getAt('old', 'p1/1', at + 1)).toMatchObject(row);
    expect(await tables.get('old', 'p1/1', { at: at + 1 })).toMatchObject(row);
  }
});

test('a dry run shows the changed rows', async () => {
  const { changed } = await tables.dryRun('bank', { messages: [payment] });
  expect(changed.rows.toSorted((a, b) => a.key.localeCompare(b.key))).toMatchObject([
    { key: 'new/1', before: { cents: 4 }, after: { cents: 8 } },
    { key: 'p1/1', before: { cents: 6 }, after: { cents: 2 } },
  ]);
  const all = await tables.dryRun('bank', { each: { kind: 'work', turns: 1 } });
  expect([all.changed.rows.length, all.changed.truncated]).toEqual([1_000, true]);
  const same = await tables.dryRun('bank', { isEdit: true, messages: edit.slice(0, 1) });
  expect(same.changed).toEqual({ rows: [], truncated: false });
});

test('every kind of transition is run again', async () => {
  const writer = tables.writer('old');
  const message = { kind: 'work', turns: 1 };
  const orders = await Promise.all(['a', 'b'].map((key) => writer.send({ key, message })));
  await writer.close();
  expect(await verified(orders[0]!.receipt, ' --reexecute 1')).toMatch(
    /The whole \w+ was run again/,
  );
  const executor = threadExecutor();
  const node = createClient({ url: api });
  const rerun = { node, executor, files: executor.files, signal: new AbortController().signal };
  for (const table of ['bank', 'old'])
    for (const number of [0, 1, 2, 3]) {
      const { receipt } = await tables.receipt(table, number);
      const { proved } = auditTableProof(receipt, devTrust, { nowMs: Date.now() });
      const { record } = proved as Extract<typeof proved, { kind: 'transition' }>;
      const again = (changes = {}) =>
        reexecuteTransition(tables.address(table), { ...record, ...changes }, rerun);
      expect((await again()).because).toContain('with the same outcome');
      const outcome = { ...record.outcome, root: record.root };
      expect((await again({ outcome })).code).toBe('AUDIT_REEXECUTION');
      // The node then sends the rows of another root.
      expect((await again({ version: record.version + 1 })).code).toBe('TABLE_NOT_RUN');
    }
});

test('an audit shows the rows of an edit, and accepts a conversion', async () => {
  const { report, edits } = await tables.audit('bank', { since: 1 });
  expect(report.code).toBe('AUDIT_TABLE_EDITED');
  expect(edits.map(({ version }) => version)).toEqual([3]);
  expect(edits[0]!.changed!.rows.toSorted((a, b) => a.key.localeCompare(b.key))).toEqual([
    { key: 'p2/2', before: { cents: 10 }, after: null },
    { key: 'p4/4', before: { cents: 10 }, after: { cents: 20 } },
  ]);
  const { version } = await tables.status('old');
  for (const since of [1, 2, 3]) {
    const audit = await tables.audit('old', { since });
    const { converted, programs } = audit.report.proved!;
    expect([converted, audit.edits]).toEqual([since < 3 ? 3 : undefined, []]);
    expect(programs).toMatchObject([{ versions: version - since - Number(since < 3) }]);
    expect((await verified(audit.evidence)).includes('version 3 converted')).toBe(since < 3);
  }
});

test('statements show a row, an absence or all rows, and tell a conversion from an edit', async () => {
  const said = async (table: string, key: string, at?: number) =>
    verified((await tables.statement(table, key, { at })).statement);
  expect(await said('bank', 'p4/4')).toContain('"cents":20,"noise":32');
  expect(await said('bank', 'p2/2', 3)).toMatch(/the owner edited.*absence of a row/);
  expect(await said('old', 'p1/1', 3)).toContain('the table was converted');
  expect(await said('old', 'p1/1', 1)).toContain('the owner edited');
  await done('table statements bank all');
  const names = readdirSync(path('all'));
  expect(names).toHaveLength(rowCount);
  expect(await verified(readFileSync(path(`all/${names[0]}`)))).toContain('row in version 4');
});

test('queries and programs read both formats, and are attested', async () => {
  const query = `select count(*) n, sum(b.cents) s, count(o.key) o, count(e.key) e from bank b
    left join old o using (key) left join empty e using (key)`;
  const { out } = await done('sql --table bank --table old@2 --table empty --receipt all3', query);
  expect(out).toBe(`n,s,o,e\n${rowCount},${10 * rowCount},20,0\n`);
  await done('verify all3 --trust dev --table all3.table');
  await done('sql --table bank --receipt one', 'select count(*) n from bank');
  await done('attest one --abi uint64');
  await done('run wordcount --table bank --receipt words --out counts');
  expect(readFileSync(path('counts'), 'utf8')).toMatch(new RegExp(`cents\\D+${rowCount}`));
  await done('table export bank --out bank.jsonl');
  await done('table export bank --at 3 --out earlier.jsonl');
  await done('table export old --at 2 --out old.jsonl');
  await done('table export empty --out empty.jsonl');
});

test('the library reads a range whole or in pages', async () => {
  const whole = await tables.range('diplomas', 'ama/');
  expect(whole).toMatchObject({ rows: own, hasMore: false, version: 1, staleWarning: null });
  const pages = [{ limit: 2 }, { limit: 2, after: 'ama/101' }, { limit: 2, from: 'ama/103' }];
  expect(
    await Promise.all(pages.map((page) => tables.range('diplomas', 'ama/', page))),
  ).toMatchObject([
    { rows: own.slice(0, 2), hasMore: true },
    { rows: own.slice(2, 4), hasMore: true },
    { rows: own.slice(3), hasMore: false },
  ]);
  expect((await tables.range('diplomas', 'long/')).rows).toEqual(long);
});

test('null in an option of a read means that the option is absent', async () => {
  const { key, value } = own[0]!;
  const absent = { from: null, after: null, limit: null };
  expect((await tables.range('diplomas', key, absent)).rows).toEqual([own[0]]);
  expect((await tables.range('diplomas', key, { ...absent, after: key })).rows).toEqual([]);
  expect(await tables.get('diplomas', key, { at: null })).toMatchObject({ value });
  expect(await tables.getMany('diplomas', [key], { at: null })).toMatchObject({ version: 1 });
  expect((await tables.log('diplomas', { cursor: null, limit: null })).data).toHaveLength(1);
  const kinds: string[] = [];
  for await (const { kind } of tables.watch('empty', { since: null, once: true })) kinds.push(kind);
  expect(kinds).toEqual(['snapshot']);
});

test('a table is found by the content of a file', () => {
  for (const name of ['ab'.repeat(32), `${'ab'.repeat(32)}/bank`, 'bank'])
    expect(tables.address(`\ufeff${name}\r\n`)).toEqual(tables.address(name));
});

test('a range with more rows than a proof can have is read only in pages', async () => {
  await expect(tables.range('diplomas', 'many/')).rejects.toMatchObject({
    code: 'TABLE_RANGE_TOO_LARGE',
  });
  const { rows, hasMore } = await tables.range('diplomas', 'many/', { limit: rangeLimits.rows });
  expect([rows.length, hasMore]).toEqual([rangeLimits.rows, true]);
  const rest = await tables.range('diplomas', 'many/', { after: rows.at(-1)!.key });
  expect(rest).toMatchObject({ rows: [{ key: 'many/9999' }], hasMore: false });
});

test.each([
  ['empty', 'ama/', {}, 'TABLE_NO_SEPARATOR'],
  ['diplomas', 'ama', {}, 'TABLE_RANGE'],
  ['diplomas', 'ama/', { from: 'bob/' }, 'TABLE_RANGE'],
  ['diplomas', 'ama/', { from: 'ama/1', after: 'ama/1' }, 'TABLE_RANGE'],
  ['diplomas', 'ama/', { limit: 0 }, 'TABLE_RANGE'],
  ['diplomas', 'ama/', { at: 1 }, 'USAGE'],
])('the range of %s with %j and %j fails with %s', async (table, prefix, options, code) => {
  await expect(tables.range(table, prefix, options as object)).rejects.toMatchObject({ code });
});

test('a node can neither leave out rows, nor send more than fits into a proof', async () => {
  const lazy = answering({ witness: (table, version) => session.ask.witness(table, version, []) });
  await expect(lazy.range('diplomas', 'ama/')).rejects.toMatchObject({
    code: 'TABLE_ANSWER_WRONG',
  });
  const flooding = answering({ witness: async () => new Uint8Array(rangeLimits.witnessBytes + 1) });
  await expect(flooding.range('diplomas', 'ama/')).rejects.toMatchObject({
    code: 'TABLE_RANGE_TOO_LARGE',
  });
});

test('`table get --range` saves a proof that is verified, but not attested or run again', async () => {
  const out = (await done('table get diplomas ama/ --range --proof all.proof')).out;
  expect(out).toBe(own.map((row) => `${JSON.stringify(row)}\n`).join(''));
  expect((await done('table get diplomas eve/ --range')).out).toBe('');
  expect((await done('verify all.proof --trust dev')).out).toMatch(
    /\| "ama\/104": \{"grade":1\}.*VERIFIED complete range of 5 rows in version 1/s,
  );
  await done('table get diplomas ama/ --range --after ama/100 --limit 2 --proof part.proof');
  expect((await done('verify part.proof --trust dev')).out).toContain(
    'after "ama/100" up to "ama/102"',
  );
  expect(await codeOf('attest all.proof --abi string,uint64 --fields grade')).toBe('ATTEST_KIND');
  expect(await codeOf('verify all.proof --trust dev --reexecute 1')).toBe('USAGE');
  expect(await codeOf('table get diplomas ama/ --range --statement s')).toBe('USAGE');
  expect(await codeOf('table get diplomas ama/ --limit 1')).toBe('USAGE');
});

test('one outcome is proved from the receipt of its order, even once the state has dropped it', async () => {
  const messages = ['new/1', 'ama/100', 'new/2'].map((key) => ({ key, message: 3 }));
  const { receipt, replies, number } = await tables.apply('diplomas', { messages });
  const applied = await tables.proveOutcome('diplomas', receipt, { position: 3 });
  expect(applied).toMatchObject({ version: 2, key: 'new/2', reply: { count: 2 }, refusal: null });
  const orderOutcomes: TableEndpoints['orderOutcomes'] = (table, writer) =>
    session.ask.orderOutcomes(table, writer, '0');
  expect(
    await answering({ orderOutcomes }).proveOutcome('diplomas', receipt, { position: 3 }),
  ).toEqual(applied);
  const lying = answering({ orderOutcomes, batch: async () => receipt });
  await expect(lying.proveOutcome('diplomas', receipt, { position: 3 })).rejects.toMatchObject({
    code: 'TABLE_ANSWER_WRONG',
  });
  for (const [table, bytes, position] of [
    ['diplomas', receipt, 4],
    ['empty', receipt, 1],
    ['diplomas', (await tables.receipt('diplomas', 0)).receipt, 1],
  ] as const)
    await expect(tables.proveOutcome(table, bytes, { position })).rejects.toMatchObject({
      code: 'TABLE_NO_OUTCOME',
    });
  for (const fromFile of [replies![0], replies![0]!.line])
    await expect(tables.proveOutcome('diplomas', receipt, fromFile as never)).rejects.toThrow(
      'not the lines of a file',
    );

  writeFileSync(path('order'), receipt);
  writeFileSync(path('group'), (await tables.receipt('diplomas', number)).receipt);
  const clean = await tables.apply('diplomas', { messages: [{ key: 'new/3', message: 3 }] });
  writeFileSync(path('clean'), clean.receipt);
  await done('verify clean --trust dev --require success');
  for (const file of ['order', 'group'])
    expect(await anwansi(`verify ${file} --trust dev --require success`)).toMatchObject({
      exitCode: 5,
      out: expect.stringContaining('1 of 3 messages had no effect'),
    });
  expect((await done('table log diplomas --order order --position 2 --proof no.proof')).out).toBe(
    'position 2 in version 2: ["ama/100",3]\nno effect (refused): "already issued"\n',
  );
  expect(await anwansi('verify no.proof --trust dev --reexecute 1')).toMatchObject({
    exitCode: 8,
    out: expect.stringMatching(/was run again.*PROVED: the transaction was refused/s),
  });
  expect(await codeOf('attest no.proof --abi string,uint64')).toBe('ATTEST_KIND');
  expect(await codeOf('table log diplomas --position 2')).toBe('USAGE');
});

test('exports verify these jobs offline, and other rows or a changed outline do not', async () => {
  await dev.stop();
  const copies = '--rows bank.jsonl --rows old.jsonl --rows empty.jsonl';
  await done(`verify all3 --trust dev --table all3.table ${copies}`);
  await done('verify words --trust dev --table words.table --rows bank.jsonl');
  const other = await anwansi('verify words --trust dev --table words.table --rows earlier.jsonl');
  expect(other.out).toContain('AUDIT_OTHER_INPUT');
  const saved = readFileSync(path('words.table'));
  writeFileSync(path('changed.table'), saved.with(-2, saved.at(-2)! ^ 1));
  const changed = await anwansi('verify words --trust dev --table changed.table --rows bank.jsonl');
  expect(changed.out).toContain('TABLE_PROOF_MALFORMED');
});
