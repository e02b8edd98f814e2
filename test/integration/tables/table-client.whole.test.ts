// Goal: the client library loads, changes and reads tables. A batch is applied once despite
// interruptions or hidden records, false data from a node is never returned, and the console shows a
// transition.
// Method: use the library over HTTP against a network of four in this process, with the bank example
// and Chromium. Its tables have format 1, and all batches are bulk batches; see table-orders.whole.test.ts.

import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { loadProgram } from '../../../node/authoring/load-program.ts';
import { type Client, createClient } from '../../../node/client/http/http.ts';
import { openTables, type TableAccount } from '../../../node/client/tables/tables.ts';
import type { BatchTicket } from '../../../node/client/tables/write-types.ts';
import { hex } from '../../../protocol/bytes.ts';
import { erasKey } from '../../../protocol/ledger/tables/eras.ts';
import { tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { parseTrust } from '../../../protocol/receipt/trust/trust.ts';
import { orderBytesMax } from '../../../protocol/table/encoding/orders.ts';
import { type Document, deviations } from '../../support/nodes/api.ts';
import { all as allOf, withoutMemory } from '../../support/nodes/client-answers.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

const slow = { timeout: 240_000 };
const oddKeys = [
  '..',
  '.',
  'a/b',
  '%2F',
  'a+b c&key=d#',
  '"\\\n',
  '😀',
  '__proto__',
  'é'.repeat(100),
];
const rows = [...oddKeys, ...Array.from({ length: 3_000 }, (_, at) => `k${at}`)].map((key) => ({
  key,
  value: { cents: 1_000 },
}));
/** The default note makes the message too long for a small order. */
const pay = (key: string, to: string, cents: number, note = 'x'.repeat(orderBytesMax)) => ({
  key,
  message: { to, cents, note },
});
let network: TestNetwork;
let node: Client;
let tables: TableAccount;
let program: Uint8Array;

beforeAll(async () => {
  const nonce = randomBytes(32);
  network = await startTestNetwork({ nonce });
  node = createClient({ url: network.url });
  tables = await openTables({ node });
  program = (await loadProgram('bank', () => '/nowhere')).bytes;
  await tables.create('bank', { program, rows, batchBytes: 40_000, tableFormat: 1 });
});
afterAll(async () => {
  await network?.stop();
});

const tokens = async () => BigInt((await node.account(tables.account)).tokens);
const cents = async (key: string) =>
  ((await tables.get('bank', key)).value as { cents: number }).cents;
const byKey = (a: { key: string }, b: { key: string }) => (a.key < b.key ? -1 : 1);
/** Opens the tables through a client whose responses the test can replace. */
const through = (answer: (url: string) => Promise<Response> | null) =>
  openTables({
    node: createClient({ url: network.url, fetch: (url, init) => answer(url) ?? fetch(url, init) }),
  });

test('a load split into several edits stores all rows, including unusual keys', async () => {
  const all = await tables.rows('bank');
  expect(all).toMatchObject({ version: 2, count: rows.length });
  expect((await allOf(all)).sort(byKey)).toEqual(rows.toSorted(byKey));
  const before = await allOf(await tables.rows('bank', 'before'));
  expect(before.sort(byKey)).toEqual(rows.slice(0, before.length).sort(byKey));
  expect(before.length).toBeLessThan(rows.length);
  for (const key of oddKeys) expect(await cents(key)).toBe(1_000);
  expect((await tables.get(`${hex(tables.account)}/bank`, 'nobody')).value).toBe(null);
  await expect(tables.rows('bank', 9)).rejects.toMatchObject({ code: 'TABLE_VERSION_UNKNOWN' });
  await expect(tables.get('none', 'k1')).rejects.toMatchObject({ code: 'TABLE_UNKNOWN' });
});

test('the default fuel and budget are enough for a batch of two rounds', async () => {
  const messages = rows
    .slice(-2_000)
    .map(({ key }, at) => pay(key, `new${at}`, at === 7 ? 1e6 : 1, ''));
  const stages = new Set<string>();
  const before = await tokens();
  const { changed, ...tried } = await tables.dryRun('bank', { messages });
  expect([changed.rows.length, changed.truncated, await tokens()]).toEqual([1_000, true, before]);
  let budget = 0n;
  const applied = await tables.apply('bank', {
    messages,
    onProgress: (progress) => {
      stages.add(progress.stage);
      if (progress.stage === 'sending') ({ budget } = progress);
    },
  });
  expect(applied).toMatchObject({
    ...{ version: 3, rows: rows.length + 1_999, messages: 3_999, rounds: 2, resumed: false },
    refusals: [{ key: 'k1007', line: 8, reason: 'not enough money' }],
  });
  expect(applied).toMatchObject(tried);
  expect(applied.cost!.total).toBe(`${before - (await tokens())}`);
  expect([...stages]).toContain('step');
  expect(before - (await tokens())).toBeLessThan(budget / 10n);
  await expect(tables.apply('bank', { messages, budget: 1n })).rejects.toMatchObject({
    code: 'TABLE_BUDGET',
  });
});

test('a request that cannot succeed is refused before anything is paid', async () => {
  const before = await tokens();
  const good = pay('k1', 'k2', 1);
  const wrong = [
    [{ messages: [good, { key: 'k1', message: 2 ** 60 }] }, 'TABLE_BATCH'],
    [{ messages: [] }, 'TABLE_MALFORMED'],
    [{ messages: [good], expected: 1 }, 'TABLE_VERSION'],
    [{ messages: [good], budget: 2n ** 63n }, 'TRANSACTION_TOKENS'],
  ] as const;
  for (const [options, code] of wrong)
    await expect(tables.apply('bank', options)).rejects.toMatchObject({ code });
  await expect(tables.create('twice', { rows: [rows[0]!, rows[0]!] })).rejects.toMatchObject({
    code: 'TABLE_KEY_TWICE',
  });
  await expect(tables.create('a/b')).rejects.toMatchObject({ code: 'TABLE_NAME' });
  expect(await tokens()).toBe(before);
});

test('a retry with the ticket applies nothing twice, even if the node hides the record', async () => {
  const tickets = new Map<string, BatchTicket>();
  const lost = new Error('the answer is lost');
  const submitTransaction: Client['submitTransaction'] = (signed) =>
    node.submitTransaction(signed).then(() => Promise.reject(lost));
  const messages = [pay('k1', 'k2', 100)];
  const broken = await openTables({ node: { ...node, submitTransaction } });
  await expect(broken.apply('bank', { messages, tickets })).rejects.toBe(lost);
  const applied = await tables.apply('bank', { messages, tickets });
  expect([applied.resumed, await cents('k1')]).toEqual([true, 900]);
  const late = { ...[...tickets.values()][0]!, latestMs: 0 };
  const hiding = await through((url) =>
    url.includes('/transitions?') ? Promise.resolve(Response.json({ data: [], next: null })) : null,
  );
  expect((await hiding.outcome(late))?.number).toBe(applied.number);
  expect(await hiding.outcome({ ...late, tag: '1' })).toBe(null);
  // The ticket of a batch that never arrived does not block a new attempt.
  for (const name of tickets.keys()) tickets.set(name, { ...late, tag: '1' });
  const anew = await tables.apply('bank', { messages, tickets });
  expect([anew.resumed, await cents('k1')]).toEqual([false, 800]);
});

test('refuses a valid proof of something else, a wrong page and too weak an assurance', async () => {
  const wrong = { code: 'TABLE_ANSWER_WRONG' };
  const swapping = (from: string | RegExp, to: string) =>
    through((url) => (url.replace(from, to) === url ? null : fetch(url.replace(from, to))));
  await expect((await swapping('key=k1', 'key=k2')).get('bank', 'k1')).rejects.toMatchObject(wrong);
  const older = await swapping(/versions\/\d+\/list/, 'versions/1/list');
  await expect(older.rows('bank')).rejects.toMatchObject(wrong);
  const stale = await (await swapping(/versions\/\d+\/pages/, 'versions/2/pages')).rows('bank');
  await expect(allOf(stale)).rejects.toMatchObject(wrong);
  const other = await swapping('transitions/1/', 'transitions/0/');
  await expect(other.receipt('bank', 1)).rejects.toMatchObject(wrong);
  const { address } = await tables.create('weak', { lossExponent: 1, tableFormat: 1 });
  const foreign = await swapping(hex(tables.address('bank')), address);
  await expect(foreign.get('bank', 'k1')).rejects.toMatchObject(wrong);
  const own = parseTrust(await node.trust());
  const trust = { ...own, policy: { ...own.policy, loss: '1e-6' } };
  const strict = await openTables({ node, trust });
  await expect(strict.get('weak', 'k1')).rejects.toMatchObject({ code: 'AUDIT_POLICY' });
  expect(await tables.get('weak', 'k1')).toMatchObject({ value: null, loss: '1e-1' });
});

test('the owner can set writers, cancel their batches and delete the table', async () => {
  const { address } = await tables.create('shared', { program, tableFormat: 1 });
  const keys = devAccount(1);
  // The guest's batch reaches no seat, so its transition cannot finish.
  const putBlob: Client['putBlob'] = async (bytes) => blobCid(bytes as Uint8Array);
  const guest = await openTables({ node: { ...node, putBlob }, keys });
  const messages = [pay('x', 'y', 1)];
  await expect(guest.apply(address, { messages })).rejects.toMatchObject({
    code: 'TABLE_NOT_WRITER',
  });
  const configured = await tables.configure('shared', { writers: [keys.publicKey] });
  expect(configured).toMatchObject({ writers: [hex(keys.publicKey)], program: expect.any(String) });
  await expect(guest.apply(address, { messages })).rejects.toMatchObject({
    code: 'TABLE_BATCH_MISSING',
  });
  // A faulty leader orders the batch anyway.
  const faulty = vi.spyOn(network.nodes[0]!.blobs, 'storedBytes').mockReturnValue(0);
  onTestFinished(() => faulty.mockRestore());
  const stuck = guest.apply(address, { messages }).catch(({ code }) => code);
  await expect.poll(async () => (await tables.status('shared')).run?.stage, slow).toBe('gather');
  await tables.cancel('shared', BigInt((await tables.status('shared')).run!.tag), keys.publicKey);
  expect(await stuck).toBe('TABLE_CANCELLED');
  await tables.delete('shared');
  await expect(tables.get('shared', 'x')).rejects.toMatchObject({ code: 'TABLE_UNKNOWN' });
  expect((await tables.list(tables.account)).data.map(({ name }) => name)).not.toContain('shared');
  expect((await tables.list(keys.publicKey)).data).toEqual([]);
});

const missing = () => fetch(`${network.url}/v1/tables/${'0'.repeat(64)}`);
const withholding = (pattern: RegExp) => through((url) => (pattern.test(url) ? missing() : null));

test('an audit continues from its evidence, and a node cannot hide an edit', async () => {
  await tables.create('joint', { program, rows: rows.slice(-2), tableFormat: 1 });
  await tables.apply('joint', { messages: [pay('k2998', 'k2999', 5)] });
  const oldHead = await node.stateProof(tableKeys.head(tables.address('joint')));
  const { report, evidence: saved } = await tables.audit('joint', { since: 1 });
  expect(report.proved).toMatchObject({
    version: 2,
    writers: [{ id: hex(tables.account), versions: 1 }],
  });
  const messages = [
    { key: 'k2998', message: null },
    { key: 'new', message: 7 },
  ];
  await tables.apply('joint', { isEdit: true, messages });
  expect((await tables.getAt('joint', 'k2998', 'before')).value).toEqual({ cents: 995 });

  const forgetful = await withholding(/transitions\/[01]\//);
  const found = await forgetful.audit('joint', { saved });
  expect(found.report).toMatchObject({
    verdict: 'refuted',
    faults: [{ kind: 'edit', version: 3 }],
  });
  expect(found.edits[0]!.changed!.rows).toEqual([
    { key: 'new', before: null, after: 7 },
    { key: 'k2998', before: { cents: 995 }, after: null },
  ]);
  const without = async (pattern: RegExp) => (await withholding(pattern)).audit('joint', { saved });
  expect((await without(/versions/)).edits[0]!.changed!.rows).toEqual([
    { key: 'k2998', after: null },
    { key: 'new', after: 7 },
  ]);
  expect((await without(/versions|blobs/)).edits).toEqual([{ version: 3, changed: null }]);
  // The eras show the edit, even without its record.
  const hidden = await without(/transitions\/2\//);
  expect(hidden.report).toMatchObject({ verdict: 'refuted', code: 'AUDIT_TABLE_EDITED' });
  const filled = await tables.audit('joint', { saved: hidden.evidence });
  expect(filled.report.code).toBe('AUDIT_TABLE_EDITED');

  const stale = await openTables({
    node: { ...withoutMemory(node), stateProof: async () => oldHead },
  });
  const codeOf = (audit: Promise<unknown>) => audit.catch(({ code }) => code);
  expect(await codeOf(stale.audit('joint', { saved: hidden.evidence }))).toBe('AUDIT_TABLE_STALE');
  expect(await codeOf(stale.audit('bank', { since: 1 }))).toBe('TABLE_ANSWER_WRONG');
  expect(await codeOf(tables.audit('bank', { saved }))).toBe('TABLE_AUDIT_FILE');
  expect(await codeOf(tables.audit('joint', { saved, since: 3 }))).toBe('TABLE_AUDIT_FILE');
  // Without eras, the record that made the first version decides which program is allowed by default.
  const eras = hex(erasKey(tables.address('joint')));
  const silent = await through((url) => {
    if (url.includes(eras)) return Promise.resolve(new Response(new Uint8Array(1)));
    return url.includes('transitions/2/') ? missing() : null;
  });
  expect(await codeOf(silent.audit('joint', { since: 3 }))).toBe('AUDIT_TABLE_GAP');
});

test('a batch counts even if the node cannot tell its cost', async () => {
  const older = await withholding(/cost$/);
  expect(await older.apply('joint', { isEdit: true, each: 1 })).toMatchObject({
    version: 4,
    cost: null,
  });
});

test('a failed load reports how many rows it loaded', async () => {
  let reads = 0;
  const changing = () => (reads++ === 0 ? rows.slice(0, 2) : [rows[0]!, { key: '', value: 1 }]);
  await expect(
    tables.create('half', { rows: changing, batchBytes: 1, tableFormat: 1 }),
  ).rejects.toMatchObject({
    code: 'TABLE_LOAD_FAILED',
    message: expect.stringContaining('after 1 of 2 rows with TABLE_BATCH'),
  });
});

test('the routes match their OpenAPI document', async () => {
  const document = (await (await fetch(`${network.url}/openapi.json`)).json()) as Document;
  const statuses = {
    200: ['', '/holdings', '/row?key=..', '/row?key=a&proof=true', '/transitions?limit=1'].concat(
      ['/transitions/2/receipt', '/transitions/2/refusals', '/versions/0/list'],
      ['/row/changes?key=a', '/row/changes?key=a&before=1', '/row/messages?key=a'],
      [
        '/changes',
        `/decisions/1/${hex(tables.account)}`,
        '/transitions/2/cost',
        '/transitions/2/batch',
      ],
      ['/versions/3/pages?cursor=1&limit=2', '/versions/0/pages', '/versions/3/pages/0'],
    ),
    400: [
      '/row',
      '/row?key=',
      '/row/changes?key=a&before=-1',
      `/row?key=${'é'.repeat(101)}`,
      '/transitions?cursor=x',
      '/changes?cursor=x',
    ],
    404: [
      `/decisions/99999999/${hex(tables.account)}`,
      '/transitions/99/cost',
      '/transitions/99/batch',
      '/transitions/8192/receipt',
      '/versions/99/list',
      '/versions/1/pages/999',
    ],
  };
  for (const [status, ends] of Object.entries(statuses))
    for (const end of ends) {
      const path = `/v1/tables/${hex(tables.address('bank'))}${end}`;
      const response = await fetch(network.url + path);
      const found = [end, `${response.status}`, await deviations(document, 'GET', path, response)];
      expect(found).toEqual([end, status, []]);
    }
  const first = await tables.log('bank', { limit: 2 });
  const rest = await tables.log('bank', { cursor: first.next! });
  const numbers = [...first.data, ...rest.data].map(({ number }) => number);
  expect(numbers).toEqual([...numbers.keys()].reverse());
});
