// Goal: users create tables of format 2 and convert others, and no view shows a conversion as an edit.
// Method: the commands and the library over HTTP against four nodes in this process.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { type Client, createClient } from '../../../node/client/http/http.ts';
import { convertTable } from '../../../node/client/tables/admin/convert.ts';
import { openSession, openTables, type TableAccount } from '../../../node/client/tables/tables.ts';
import { actionView } from '../../../node/validator/api/action-view.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

const directory = temporaryFolder('formats');
const rows = [{ key: 'a', value: { cents: 100 } }];
const advice: string[] = [];
let network: TestNetwork;
let node: Client;
let tables: TableAccount;

beforeAll(async () => {
  network = await startTestNetwork();
  node = createClient({ url: network.url });
  tables = await openTables({ node, onAdvice: (text) => advice.push(text) });
});
afterAll(async () => {
  await network?.stop();
  removeTemporaryFolder(directory);
});

async function run(line: string) {
  const words = `${line} --api ${network.url}`.split(' ');
  const world = { directory, environment: { HOME: directory } };
  const result = await runWords([...tableCommands, verify], words, world);
  return { ...result, text: result.out + result.err };
}

async function expectLines(...lines: readonly (readonly [string, number, RegExp])[]) {
  for (const [line, code, pattern] of lines) {
    const { exitCode, text } = await run(line);
    expect([line, exitCode, text]).toEqual([line, code, expect.stringMatching(pattern)]);
    expect(text).not.toMatch(/\b0 pages|edited/);
  }
}

test('a separator makes a table of format 2, which its status shows', async () => {
  writeFileSync(join(directory, 'rows.csv'), 'id,cents\nama/1,5\nama/2,6\n');
  const create = 'table create split --program none --from rows.csv --key id';
  await expectLines(
    [`${create} --table-format 1 --separator /`, 2, /a separator needs table format 2/],
    [`${create} --separator /`, 0, /version 1, 2 rows\n/],
    ['table status split', 0, /^risk {5}error probability 1e-9, adversary 1\/5$/m],
    ['table status split -v', 0, /format {3}2, with the separator "\/".* of its 1 bucket\n/s],
    ['table convert split', 2, /already has format 2/],
  );
  expect(await tables.status('split')).toMatchObject({ tableFormat: 2, separator: '/', pages: 0 });
});

test('a row proof of a new table shows no other row, unlike one of format 1', async () => {
  writeFileSync(join(directory, 'two.csv'), 'id,cents\nama,5\nneighbor,6\n');
  const from = '--program none --from two.csv --key id';
  const allowing = await openTables({ node, allowOtherRows: true });
  const showsNeighbor = async (name: string) =>
    Buffer.from((await allowing.get(name, 'ama')).proof).includes('neighbor');
  await expectLines([`table create two ${from} --table-format 1`, 0, /2 rows in 1 page/]);
  expect(await showsNeighbor('two')).toBe(true);
  for (const read of [
    await tables.get('two', 'ama'),
    await tables.getMany('two', ['ama', 'ama']),
  ]) {
    expect(() => read.proof).toThrow('also contains 1 other row');
    expect({ ...read }).not.toHaveProperty('proof');
  }
  expect((await tables.getMany('two', ['ama', 'neighbor'])).proof).toBeInstanceOf(Uint8Array);
  await tables.delete('two');
  await expectLines([`table create two ${from}`, 0, /2 rows\n/]);
  expect(await showsNeighbor('two')).toBe(false);
});

test('a node that claims earlier rules cannot get a new table into format 1', async () => {
  const status = async () => ({ ...(await node.status()), rules: 5 });
  const misled = await openTables({ node: { ...node, status } });
  await expect(misled.create('misled', { rows })).rejects.toMatchObject({
    code: 'NETWORK_RULES_OUTDATED',
  });
});

test('an import in several batches is sorted by path', async () => {
  const given = ['a/4', 'a/2', 'a/3', 'a/1'].map((key) => ({ key, value: 1 }));
  const created = await tables.create('sorted', { rows: given, separator: '/', batchBytes: 20 });
  expect(created).toMatchObject({ version: 2, rows: 4 });
  const keys: string[] = [];
  for await (const { key } of await tables.rows('sorted', 'before')) keys.push(key);
  expect(keys).toEqual(['a/1', 'a/2']);
});

test('owners approve a conversion, and its record is never shown as an edit', async () => {
  const owners = [0, 1].map((at) => devAccount(at).publicKey);
  const created = await tables.create('joint', { tableFormat: 1, rows, owners, threshold: 2 });
  expect(created).toMatchObject({ tableFormat: 1, separator: null, pages: 1 });
  await expectLines(
    ['table convert dev0/joint --account dev2', 2, /TABLE_NOT_OWNER/],
    ['table convert joint', 0, /approval 1 of 2/],
    ['table status joint', 0, /format {3}1\n.*pending {2}convert/s],
  );
  const { approvals } = await tables.status('joint');
  const change = { kind: 'convert', table: tables.address('joint'), tag: 7n, budget: 9n } as const;
  expect(actionView({ kind: 'table', change }).decision).toBe(approvals![0]!.id);
  await expectLines(
    ['table convert dev0/joint --account dev1 --receipt made', 0, /version 2, 1 row: converted/],
    ['table log joint', 0, /conversion to format 2 {2}version 2: no row changed/],
    ['verify made --trust dev', 0, /the table was converted to format 2/],
    ['table get joint a', 0, /"cents":100/],
  );
  const [conversion, load] = (await tables.log('joint')).data;
  expect([conversion!.conversion, conversion!.edit]).toEqual([true, false]);
  expect([load!.conversion, load!.edit]).toEqual([undefined, true]);
  const { document } = await run('verify made --trust dev --json');
  expect(document.data.proved.record).toMatchObject({ isEdit: false, isConversion: true });
});

test.each(['edit', 'earlier'])('a node cannot pass off a conversion as begun: %s', async (name) => {
  await tables.create(name, { rows, tableFormat: 1 });
  if (name === 'earlier') {
    await tables.convert(name);
    await tables.delete(name);
    await tables.create(name, { tableFormat: 1 });
  }
  const session = await openSession({ node });
  const table = tables.address(name);
  const view = await tables.status(name);
  const log = await session.ask.transitions(table);
  const begun = { ...log.data[0]!, conversion: true, expected: null, budget: '0' };
  const views = [{ ...view, queue: [begun] }];
  const ask = {
    ...session.ask,
    table: async () => views.shift() ?? view,
    transitions: async () => log,
  };
  await expect(convertTable({ ...session, ask }, table, {})).rejects.toMatchObject({
    code: 'TABLE_ANSWER_WRONG',
  });
});

test('a sealed table keeps its format', async () => {
  await tables.create('fixed', { seal: true, tableFormat: 1 });
  await expect(tables.convert('fixed')).rejects.toMatchObject({
    code: 'TABLE_SEALED',
    mayBeApplied: false,
  });
});

test('a conversion is suggested once, and one that was interrupted is not sent again', async () => {
  const note = 'x'.repeat(16_000);
  const wide = Array.from({ length: 256 }, (_, at) => ({ key: `${at}`, value: { note } }));
  await tables.create('large', {
    tableFormat: 1,
    program: await buildExample('bank'),
    rows: [...rows, ...wide],
  });
  expect(advice).toEqual([]);
  const writer = tables.writer('large');
  for (const to of 'bc') await writer.send({ key: 'a', message: { to, cents: 1 } });
  expect(advice).toEqual([expect.stringContaining('anwansi table convert')]);

  const stop = new AbortController();
  const first = await openTables({ node, signal: stop.signal });
  const interrupted = first.convert('large', {
    onProgress: (progress) => 'round' in progress && stop.abort(new Error('interrupted')),
  });
  await expect(interrupted).rejects.toMatchObject({ mayBeApplied: true });
  // On a slow computer, the conversion can end before the second call begins.
  const second = await tables.convert('large').catch((error) => error);
  expect(second.resumed || second.code === 'TABLE_CONVERTED').toBe(true);
  const conversions = (await tables.log('large')).data.filter(({ conversion }) => conversion);
  expect(conversions).toMatchObject([{ after: { rows: 259, pages: 0 } }]);
  expect(await tables.status('large')).toMatchObject({ run: null, queue: [] });
});
