// Goal: the commands share and seal a table, and its orders can be audited and run again.
// Method: use the commands and the library over HTTP against four nodes in this process.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { loadProgram } from '../../../node/authoring/load-program.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { allCommands } from '../../../node/cli/commands.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { type Client, createClient } from '../../../node/client/http/http.ts';
import { reexecuteTransition } from '../../../node/client/tables/local/reexecute.ts';
import { openTables, type TableAccount } from '../../../node/client/tables/tables.ts';
import { threadExecutor } from '../../../node/sandbox/executor/thread.ts';
import { auditTableProof } from '../../../protocol/receipt/table/audit.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { writeOtherTrust } from '../../support/cli/other-trust.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

const directory = temporaryFolder('owners');
const rows = [{ key: 'a', value: { cents: 100 } }];
let network: TestNetwork;
let node: Client;
let tables: TableAccount;
let program: Uint8Array;

beforeAll(async () => {
  network = await startTestNetwork();
  node = createClient({ url: network.url });
  tables = await openTables({ node });
  program = (await loadProgram('bank', () => '/nowhere')).bytes;
});
afterAll(async () => {
  await network?.stop();
  removeTemporaryFolder(directory);
});

test('owners approve an edit and a seal by running the same command', async () => {
  await tables.create('joint', { program, rows });
  for (const [account, line, expectedCode, text] of [
    [0, 'configure --owners dev0 dev1', 2, 'need a threshold'],
    [0, 'configure --owners dev0 dev1 --threshold 3', 2, 'from 1 to 2'],
    [0, 'configure --owners dev0 dev1 dev2 --threshold 2 --bulk owners', 0, '2 of 3 owners'],
    [0, 'delete', 0, 'approval 1 of 2'],
    [1, 'apply --edit --each {"cents":5}', 0, 'approved a different change'],
    [3, 'status', 0, 'pending  edit'],
    [2, 'apply --edit --each {"cents":5}', 0, 'version 2'],
    [0, 'apply --edit --each {"cents":5}', 2, 'TABLE_ALREADY_DECIDED'],
    [1, 'configure --seal --writers dev3 dev4', 0, 'sealed forever'],
    [2, 'configure --seal --writers dev4 dev3', 0, 'sealed at version 2'],
    [3, 'apply --each 0 --fuel 1 --budget 1', 2, 'TABLE_BULK_RESERVED'],
    [0, 'delete', 2, 'TABLE_SEALED'],
    [3, 'audit --since 2', 0, 'sealed at version 2'],
  ] as const) {
    const [verb, ...options] = `${line} --account dev${account} --api ${network.url}`.split(' ');
    const { exitCode, out, err } = await runWords(
      tableCommands,
      ['table', verb!, 'dev0/joint', ...options],
      { directory, environment: { HOME: directory } },
    );
    expect([line, exitCode, out + err]).toEqual([
      line,
      expectedCode,
      expect.stringContaining(text),
    ]);
  }
});

test('a table is sealed after its load, and its groups are audited and run again', async () => {
  const { root, control } = await tables.create('fixed', { program, rows, seal: true });
  expect(control).toMatchObject({ threshold: null, since: 1 });
  const pay = (to: string) =>
    tables.apply('fixed', { messages: [{ key: 'a', message: { to, cents: 1 } }] });
  const single = await pay('b');
  const applied = await Promise.all([...'cdefghij'].map(pay));
  const shared = applied.find((one) =>
    applied.some((other) => other !== one && other.number === one.number),
  )!;
  const executor = threadExecutor();
  const rerun = { node, executor, files: executor.files, signal: new AbortController().signal };
  for (const { receipt } of [single, shared, await tables.receipt('fixed', shared.number)]) {
    const { proved } = auditTableProof(receipt, devTrust, { nowMs: Date.now() });
    if (proved?.kind !== 'transition') throw new Error('the receipt is not verified');
    expect(
      await reexecuteTransition(proved.table, proved.record, rerun, proved.order),
    ).toMatchObject({ code: null, because: expect.stringContaining('same outcome') });
  }
  const { version } = await tables.status('fixed');
  const { report, evidence } = await tables.audit('fixed', { since: 1 });
  expect(report.proved).toMatchObject({ sinceRoot: root, programs: [{ versions: version - 1 }] });
  expect((await tables.audit('fixed', { saved: evidence })).report.verdict).toBe('verified');
  expect(await tables.audit('fixed', { since: 0 })).toMatchObject({
    report: { code: 'AUDIT_TABLE_EDITED' },
    edits: [{ version: 1, changed: { rows: [{ key: 'a' }] } }],
  });
});

test('neither a false status nor a repeated command changes what an owner approves', async () => {
  const owners = [0, 1].map((at) => devAccount(at).publicKey);
  const { address, ...before } = await tables.create('pair', {
    program,
    rows,
    owners,
    threshold: 2,
  });
  const falseStatus = async (url: string, init?: RequestInit) => {
    const answer = await fetch(url, init);
    if (!url.endsWith(`tables/${address}`)) return answer;
    return Response.json({ ...((await answer.json()) as object), program: null, approvals: [] });
  };
  const misled = await openTables({
    node: createClient({ url: network.url, fetch: falseStatus }),
    keys: devAccount(1),
  });
  const pending = { code: 'TABLE_APPROVAL_PENDING' };
  await expect(misled.configure(address, { writers: 'anybody' })).rejects.toMatchObject(pending);
  await tables.configure(address, { writers: 'anybody' });
  expect(await tables.status(address)).toMatchObject({ program: before.program, writers: null });

  const edit = { isEdit: true, each: { cents: 5 } };
  const tickets = new Map();
  await expect(misled.apply(address, { ...edit, tickets })).rejects.toMatchObject(pending);
  await tables.apply(address, edit);
  for (const ticket of tickets.values()) ticket.latestMs = 0;
  await expect(misled.apply(address, { ...edit, tickets })).rejects.toMatchObject({
    code: 'TABLE_ALREADY_DECIDED',
  });
});

/** Runs each line, and checks its exit code and a part of its output. */
async function expectLines(lines: readonly (readonly [string, number, string])[], variables = {}) {
  const environment = { HOME: directory, ANWANSI_API: network.url, ...variables };
  for (const [line, code, text] of lines) {
    const { exitCode, out, err } = await runWords(await allCommands(), line.split(' '), {
      directory,
      environment,
    });
    expect.soft([line, exitCode, out + err]).toEqual([line, code, expect.stringContaining(text)]);
  }
}

test('an export says if it is not a backup', async () => {
  const values = ['7', 7].map((v, at) => ({ key: `k${at}`, value: { v } }));
  await tables.create('mixed', { rows: values });
  await expectLines([['table export mixed --out mixed.csv', 0, 'mixed.csv is not a backup']]);
});

test('owners replace a table, including a row that was added between their approvals', async () => {
  const owners = [0, 1].map((at) => devAccount(at).publicKey);
  const { root } = await tables.create('undo', { program, rows, owners, threshold: 2 });
  writeFileSync(join(directory, 'pay'), 'key,to,cents\na,new,7\n');
  writeFileSync(join(directory, 'twice'), '{"key":"a","value":1}\n'.repeat(2));
  writeFileSync(join(directory, 'none'), '');
  const apply = 'table apply dev0/undo';
  await expectLines([
    ['table list --account dev1', 0, 'undo'],
    ['table list --account dev5', 0, 'no tables'],
    ['table export undo --out old.gz', 0, '1 row'],
    ['table mirror undo undo.db --once', 0, 'version 1'],
    ['table export undo --mirror undo.db --trust dev --out old.parquet', 0, 'can use'],
    ['table export undo --out old.csv', 0, 'can use'],
    ['table restore undo old.csv', 0, '1 already available'],
    ['table restore undo old.gz', 0, '1 already available'],
    ['table restore undo twice', 0, 'have the same key'],
    [`${apply} twice --edit --replace`, 2, 'TABLE_KEY_TWICE'],
    [`${apply} twice --edit --dry-run`, 2, 'TABLE_KEY_TWICE'],
    [`${apply} old.gz --replace`, 2, 'needs --edit'],
    [`${apply} old.gz --edit --replace --each 1`, 2, 'without --each'],
    [`${apply} none --edit --replace`, 2, 'would delete every row'],
    [`${apply} old.gz --edit --replace`, 0, 'approval 1 of 2'],
    [`${apply} pay`, 0, 'version 2'],
    [`${apply} old.gz --edit --replace --expect 1`, 6, 'TABLE_VERSION'],
    [`${apply} old.gz --edit --account dev1`, 0, 'a different change'],
    [`${apply} old.parquet --edit --replace --account dev1`, 0, root],
    ['table watch undo --since 2 --once', 0, '"op":"d"'],
    [`${apply} none --edit --replace --expect 3`, 0, 'approval 1 of 2'],
    [`${apply} none --edit --replace --expect 3 --account dev1`, 0, '0 rows'],
  ]);
});

test('the list of tables and the log fail if their block is old, unless --max-age allows it', async () => {
  await tables.create('listed', { rows });
  const anHourAgo = `"blockTimeMs":${Date.now() - 3_600_000}`;
  const behind = createServer(async ({ url }, response) => {
    const answer = await fetch(new URL(url!, network.url));
    const type = answer.headers.get('content-type')!;
    const body = Buffer.from(await answer.arrayBuffer());
    response.writeHead(answer.status, { 'content-type': type });
    response.end(type.includes('json') ? `${body}`.replace(/"blockTimeMs":\d+/, anHourAgo) : body);
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void behind.close());
  await once(behind, 'listening');
  const api = `http://127.0.0.1:${(behind.address() as AddressInfo).port}`;
  const place = { directory, environment: { HOME: directory } };
  for (const line of ['table list', 'table log listed']) {
    const run = (options: string) =>
      runWords(tableCommands, `${line} ${options}`.split(' '), place);
    const refused = await run(`--api ${api}`);
    expect([refused.out, refused.err]).toEqual(['', expect.stringContaining('CLIENT_NODE_BEHIND')]);
    expect((await run(`--api ${api} --max-age 2h`)).exitCode).toBe(0);
  }
});

test('a saved trust file of another network stops every command that verifies', async () => {
  await tables.create('guarded', { rows });
  await writeOtherTrust(directory, network.url);
  const verifying = [
    'table configure guarded --writers anybody',
    'table cancel guarded 1',
    'table delete guarded',
    'table log guarded --number 0',
    'sql select*from"guarded" --table guarded --local',
    'attest --signers',
  ];
  await expectLines(
    [
      ...verifying.map((line) => [line, 5, 'AUDIT_OTHER_NETWORK'] as const),
      ['table status guarded', 0, 'version 1'],
      ['table list --trust dev', 0, 'guarded'],
    ],
    { ANWANSI_TRUST: 'other.json' },
  );
});
