// Goal: the library and the commands make proofs of ranges and outcomes that `verify` accepts.
// Method: one table on `dev` under rules 6, and sessions in which the node's answers are replaced.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { attest } from '../../../node/cli/attest/attest.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { createClient } from '../../../node/client/http/http.ts';
import type { TableEndpoints } from '../../../node/client/tables/endpoints.ts';
import type { TableSession } from '../../../node/client/tables/session.ts';
import {
  openSession,
  type TableAccount,
  tableAccountOf,
} from '../../../node/client/tables/tables.ts';
import { rangeLimits } from '../../../protocol/receipt/table/range.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { type Dev, startDev } from '../../support/cli/dev-process.ts';
import { buildTableProgram } from '../../support/tables/transactions.ts';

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

const place = newPlace();
const { directory } = place;
let dev: Dev;
let api: string;
let session: TableSession;
let tables: TableAccount;

const anwansi = (line: string) =>
  runWords([attest, verify, ...tableCommands], [...line.split(' '), '--api', api], {
    directory,
    environment: { HOME: directory, XDG_DATA_HOME: directory },
  });

async function done(line: string): Promise<string> {
  const { exitCode, out, err } = await anwansi(line);
  expect(exitCode, `${line}: ${out}${err}`).toBe(0);
  return out;
}

const codeOf = async (line: string): Promise<string> =>
  JSON.parse((await anwansi(`${line} --json`)).out).errors[0]?.code;

const answering = (changes: Partial<TableEndpoints>): TableAccount =>
  tableAccountOf({ ...session, ask: { ...session.ask, ...changes } });

beforeAll(async () => {
  dev = await startDev('--nodes 4', { place });
  const program = await buildTableProgram(source);
  api = dev.api;
  session = await openSession({ node: createClient({ url: api }) });
  tables = tableAccountOf(session);
  const rows = [...own, ...long, ...many, { key: 'ama', value: 'private' }];
  await Promise.all([
    tables.create('diplomas', { program, rows, separator: '/' }),
    tables.create('plain'),
  ]);
});
afterAll(async () => {
  await dev.stop();
  place.remove();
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
  for await (const { kind } of tables.watch('plain', { since: null, once: true })) kinds.push(kind);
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
  ['plain', 'ama/', {}, 'TABLE_NO_SEPARATOR'],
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
  const out = await done('table get diplomas ama/ --range --proof all.proof');
  expect(out).toBe(own.map((row) => `${JSON.stringify(row)}\n`).join(''));
  expect(await done('table get diplomas eve/ --range')).toBe('');
  expect(await done('verify all.proof --trust dev')).toMatch(
    /\| "ama\/104": \{"grade":1\}.*VERIFIED complete range of 5 rows in version 1/s,
  );
  await done('table get diplomas ama/ --range --after ama/100 --limit 2 --proof part.proof');
  expect(await done('verify part.proof --trust dev')).toContain('after "ama/100" up to "ama/102"');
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
    ['plain', receipt, 1],
    ['diplomas', (await tables.receipt('diplomas', 0)).receipt, 1],
  ] as const)
    await expect(tables.proveOutcome(table, bytes, { position })).rejects.toMatchObject({
      code: 'TABLE_NO_OUTCOME',
    });
  for (const fromFile of [replies![0], replies![0]!.line])
    await expect(tables.proveOutcome('diplomas', receipt, fromFile as never)).rejects.toThrow(
      'not the lines of a file',
    );

  writeFileSync(join(directory, 'order'), receipt);
  writeFileSync(join(directory, 'group'), (await tables.receipt('diplomas', number)).receipt);
  const clean = await tables.apply('diplomas', { messages: [{ key: 'new/3', message: 3 }] });
  writeFileSync(join(directory, 'clean'), clean.receipt);
  await done('verify clean --trust dev --require success');
  for (const file of ['order', 'group'])
    expect(await anwansi(`verify ${file} --trust dev --require success`)).toMatchObject({
      exitCode: 5,
      out: expect.stringContaining('1 of 3 messages had no effect'),
    });
  expect(await done('table log diplomas --order order --position 2 --proof no.proof')).toBe(
    'position 2 in version 2: ["ama/100",3]\nno effect (refused): "already issued"\n',
  );
  expect(await done('verify no.proof --trust dev --reexecute 1')).toMatch(
    /was run again.*VERIFIED: failed transaction without effect in version 2/s,
  );
  expect(await codeOf('attest no.proof --abi string,uint64')).toBe('ATTEST_KIND');
  expect(await codeOf('table log diplomas --position 2')).toBe('USAGE');
});
