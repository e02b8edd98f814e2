// Goal: the library and the commands send transactions, and report only the outcomes that are proved.
// Method: four nodes in this process, over HTTP. Changes are recorded as they are submitted.

import { once } from 'node:events';
import { appendFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, request as httpRequest } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { orderResultCodec, orderResultType } from '../../../node/api-schema/order-result.ts';
import { cborType } from '../../../node/api-schema/schemas.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { nodeSource } from '../../../node/client/feed/source.ts';
import { type Client, createClient } from '../../../node/client/http/http.ts';
import { attemptTag } from '../../../node/client/tables/batches/ids.ts';
import {
  openSession,
  openTables,
  type TableAccount,
  tableAccountOf,
} from '../../../node/client/tables/tables.ts';
import type { BatchTicket } from '../../../node/client/tables/write-types.ts';
import { rowHistory } from '../../../pages/explorer/workers/row-history.ts';
import { rowMessages } from '../../../pages/explorer/workers/row-messages.ts';
import { hex, unhex, utf8 } from '../../../protocol/bytes.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import { orderKeys } from '../../../protocol/ledger/tables/order-store.ts';
import { tableKeys } from '../../../protocol/ledger/tables/store.ts';
import type { TableChange } from '../../../protocol/table/encoding/change.ts';
import { orderOutcomesCodec } from '../../../protocol/table/transact/outcomes.ts';
import { runWords, type World } from '../../support/cli/command-line.ts';
import { withOldRuntime } from '../../support/definition/old-runtimes.ts';
import { withoutMemory } from '../../support/nodes/client-answers.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { buildTableProgram } from '../../support/tables/transactions.ts';
import { until } from '../../support/until.ts';

const transactSource = `export function transact({ add = 0, fail }, db, { key, refuse }) {
  const sum = (db.get(key) ?? 0) + add;
  console.log('sum', sum);
  if (fail === 'refuse') refuse('no \\u001b[2J');
  if (fail === 'throw') throw new RangeError('at ' + sum);
  if (fail === 'loop') for (;;) JSON.stringify(sum);
  if (fail === 'trap') (function deeper() { deeper(); })();
  if (fail === 'nest') db.set('deep', JSON.parse('['.repeat(33) + ']'.repeat(33)));
  if (fail === 'keys') for (let at = 0; ; at++) db.get('k' + at);
  db.set(key, sum);
  return { sum };
}
`;
const stepSource = 'export function step(row, { add }) { return (row ?? 0) + 100 * add; }\n';

const directory = temporaryFolder('transactions');
let network: TestNetwork;
let node: Client;
let tables: TableAccount;
let programs: Record<'transact' | 'step' | 'both', Uint8Array>;
let changes: TableChange[] = [];

const add = (key: string, amount = 1, more = {}) => ({ key, message: { add: amount, ...more } });
const rowOf = async (table: string, key: string) => (await tables.get(table, key)).value;
const sent = () => changes.map((one) => (one.kind === 'order' ? (one.entry ?? 'step') : one.kind));
const inLine = (line: number) => expect.stringContaining(`(program.ts:${line})`);
/** Three pieces. */
const longBatch = (key: string) =>
  Array.from({ length: 10 }, () => add(key, 1, { pad: 'x'.repeat(12_000) }));
const command = (line: string, interrupt: World['interrupt'] = () => {}, api = network.url) =>
  runWords(tableCommands, ['table', ...line.split(' '), '--api', api], {
    directory,
    environment: { ANWANSI_DATA_DIR: directory },
    interrupt,
  });
const writeLines = (name: string, lines: readonly unknown[]): void =>
  writeFileSync(join(directory, name), lines.map((line) => `${JSON.stringify(line)}\n`).join(''));

beforeAll(async () => {
  network = await startTestNetwork({ inMemory: true });
  const client = createClient({ url: network.url });
  const submitTransaction: Client['submitTransaction'] = (signed, how) => {
    for (const action of signed.transaction.actions)
      if (action.kind === 'table') changes.push(action.change);
    return client.submitTransaction(signed, how);
  };
  node = { ...client, submitTransaction };
  programs = {
    // Only runtime 1 lets a value that is too deep reach the host.
    transact: await buildTableProgram(transactSource, withOldRuntime(1)),
    step: await buildTableProgram(stepSource),
    both: await buildTableProgram(transactSource + stepSource),
  };
  const creator = await openTables({ node });
  await Promise.all([
    creator.create('sums', { program: programs.transact }),
    creator.create('both', { program: programs.both }),
    creator.create('live', { program: programs.step }),
    creator.create('paged', { program: programs.step, tableFormat: 1 }),
  ]);
});
beforeEach(async () => {
  // A session limits its searches for source lines, so tests do not share one.
  tables = await openTables({ node });
  changes = [];
});
afterAll(async () => {
  await network?.stop();
  removeTemporaryFolder(directory);
});

test('a batch and its ticket give the replies and refusals by line', async () => {
  const tickets = new Map<string, BatchTicket>();
  const messages = [add('a', 2), add('a', 9, { fail: 'refuse' }), { ...add('a', 3), line: 7 }];
  const applied = await tables.apply('sums', { messages, tickets });
  expect(applied.replies).toEqual([
    { key: 'a', line: 1, reply: { sum: 2 } },
    { key: 'a', line: 7, reply: { sum: 5 } },
  ]);
  expect(applied.refusals).toEqual([
    { key: 'a', line: 2, cause: 'refused', reason: 'no \u001b[2J', source: null },
  ]);
  expect(changes).toMatchObject([{ entry: 'transact', fuel: 2n ** 26n }]);
  const again = await tables.apply('sums', { messages, tickets });
  expect(again).toMatchObject({ resumed: true, replies: applied.replies });
  expect((await tables.outcome([...tickets.values()][0]!))?.replies).toHaveLength(2);
  await expect(
    tables.apply('sums', { messages, tickets, entry: 'transact' }),
  ).rejects.toMatchObject({ code: 'TABLE_BATCH_UNFINISHED' });
  expect(await rowOf('sums', 'a')).toBe(5);
});

test('the history of a row continues in the journal where its versions have expired', async () => {
  const rows = [{ key: 'a', value: 5 }];
  const { address } = await tables.create('aged', { program: programs.transact, rows });
  const messages = [add('a', 2), add('b'), add('a', 9, { fail: 'refuse' })];
  await tables.apply(address, { messages });
  await tables.apply(address, { messages: [add('a', 3)] });
  const row = { table: unhex(address)!, key: 'a' };
  const session = await openSession({ node });
  const source = nodeSource(session, row.table);
  const store = network.nodes[0]!.tables;
  await until('the journal has it', async () => (await store.journal.input(row.table, 2)) !== null);
  const { root } = (await source.record(1))!.record;
  const { openTrie } = store;
  const expiry = vi
    .spyOn(store, 'openTrie')
    .mockImplementation(async (asked, signal) =>
      hex(asked.root) === hex(root) ? null : openTrie(asked, signal),
    );
  onTestFinished(() => expiry.mockRestore());

  // A slow node stops sooner, so the number of requests can vary.
  const recent = [await rowHistory(session, source, row)];
  while (recent.at(-1)!.end === 'limit' && recent.length < 4)
    recent.push(await rowHistory(session, source, row, recent.at(-1)!.oldest));
  expect(recent.flatMap(({ changes }) => changes)).toMatchObject([{ before: '7', after: '10' }]);
  expect(recent.at(-1)).toMatchObject({ end: 'expiry', oldest: { next: 2 } });
  const earlier = [await rowMessages(session, source, row, 2)];
  if (earlier[0]!.end === 'limit') earlier.push(await rowMessages(session, source, row, 1));
  expect(earlier.at(-1)).toMatchObject({ end: 'creation', reached: 0, missing: 0 });
  const known = { key: 'a', writer: hex(tables.account), doubt: null };
  expect(earlier.flatMap(({ transitions }) => transitions)).toMatchObject([
    {
      messages: [
        { ...known, cause: 'refused' },
        { ...known, message: '{"add":2}', reply: '{"sum":7}' },
      ],
    },
    { transition: { edit: true }, messages: [{ ...known, message: '5' }] },
  ]);
  await expect(
    nodeSource(session, row.table, 8).input((await source.record(1))!.record),
  ).rejects.toMatchObject({ code: 'CLIENT_ANSWER_TOO_LARGE' });
});

test('an id covers a large order, and its repeat returns the first replies', async () => {
  const request = { id: 'large', messages: new Array(100).fill(add('id')) };
  const first = await tables.apply('sums', request);
  expect(first.replies!.at(-1)).toEqual({ key: 'id', line: 100, reply: { sum: 100 } });
  expect(await tables.apply('sums', request)).toMatchObject({
    repeated: true,
    replies: first.replies,
  });
  expect(await rowOf('sums', 'id')).toBe(100);
  await expect(tables.apply('paged', request)).rejects.toMatchObject({
    code: 'TABLE_NOT_SMALL',
    mayBeApplied: false,
  });
});

test('a large batch with an id stays in doubt if its table has been replaced by one of format 1', async () => {
  const request = { id: 'before', messages: new Array(40).fill(add('a')) };
  await tables.create('gone', { program: programs.transact });
  await tables.apply('gone', request);
  await tables.delete('gone');
  await tables.create('gone', { program: programs.step, tableFormat: 1 });
  await expect(tables.apply('gone', request)).rejects.toMatchObject({
    code: 'TABLE_NOT_SMALL',
    mayBeApplied: true,
  });
});

test('proofs from before a conversion do not show that a large batch with an id had no effect', async () => {
  const request = { id: 'late', messages: new Array(40).fill(add('a')) };
  const inDoubt = { code: 'TABLE_NOT_SMALL', mayBeApplied: true };
  await tables.create('late', { program: programs.step, tableFormat: 1 });
  const table = tables.address('late');
  const { proof } = await tables.get('late', '-');
  const earlier = new Map<string, Uint8Array>();
  for (const key of [
    stateKeys.epoch(),
    orderKeys.order(table, { writer: tables.account, tag: attemptTag('late', 0) }),
    orderKeys.kept(table, tables.account),
    tableKeys.head(table),
  ])
    earlier.set(hex(key), await node.stateProof(key));
  await tables.convert('late');
  const withOldHead = async (parts: Partial<Client>) => {
    const session = await openSession({
      node: { ...createClient({ url: network.url }), ...parts },
    });
    return tableAccountOf({ ...session, ask: { ...session.ask, rowProof: async () => proof } });
  };
  // The transaction of an earlier call could still be on its way.
  await expect((await withOldHead({})).apply('late', request)).rejects.toMatchObject(inDoubt);
  const tickets = new Map<string, BatchTicket>();
  await tables.apply('late', { ...request, tickets });
  const deceived = await withOldHead({ stateProof: async (key) => earlier.get(hex(key))! });
  await expect(deceived.apply('late', request)).rejects.toMatchObject(inDoubt);
  const status = async () => ({ ...(await node.status()), rules: 5 });
  const older = await openSession({ node: { ...node, status } });
  const upgraded = tableAccountOf({ ...older, genesis: { ...older.genesis, version: 5 } });
  // The outcome of the earlier call needs no new work, with its ticket or without.
  expect(await upgraded.apply('late', { ...request, tickets })).toMatchObject({ repeated: true });
  expect(await upgraded.apply('late', request)).toMatchObject({ repeated: true });
});

/** A client that counts its requests for outcomes. `alter` replaces those that come with a receipt. */
async function countingAccount(alter: (attached: Uint8Array) => Uint8Array | null) {
  const counts = { attached: 0, asked: 0 };
  const node = createClient({
    url: network.url,
    fetch: async (url, init) => {
      const response = await fetch(url, init);
      if (url.endsWith('/outcomes')) counts.asked++;
      if (response.headers.get('content-type') !== orderResultType) return response;
      counts.attached++;
      const given = orderResultCodec.decode(new Uint8Array(await response.arrayBuffer()));
      const { receipt } = given;
      const outcomes = alter(given.outcomes);
      const body = outcomes === null ? receipt : orderResultCodec.encode({ receipt, outcomes });
      return new Response(Buffer.from(body));
    },
  });
  return { account: await openTables({ node }), counts };
}

function forgeOutcomes(bytes: Uint8Array): Uint8Array {
  const { lines } = orderOutcomesCodec.decode(bytes);
  return orderOutcomesCodec.encode({ lines, outcomes: utf8('["done",{"sum":1}]\n') });
}

test.each([
  { what: 'attaches them', alter: (bytes: Uint8Array) => bytes, asked: 0 },
  { what: 'attaches none', alter: () => null, asked: 1 },
  { what: 'attaches false ones', alter: forgeOutcomes, asked: 1 },
])('a write makes $asked requests for outcomes if its node $what', async ({ alter, asked }) => {
  const { account, counts } = await countingAccount(alter);
  // A slow node attaches nothing, so try until it has.
  for (let tries = 0; counts.attached === 0 && tries < 10; tries++) {
    counts.asked = 0;
    const messages = [add('attached', 1, { fail: 'refuse' })];
    expect(await account.apply('sums', { messages })).toMatchObject({
      replies: [],
      refusals: [{ key: 'attached', cause: 'refused' }],
    });
  }
  expect(counts).toEqual({ attached: 1, asked });
});

test('outcomes that a node has altered are reported as missing', async () => {
  let lies = 2;
  const lying = createClient({
    url: network.url,
    fetch: async (url, init) => {
      // Ask for receipts without outcomes, so that the client needs the route that lies.
      const headers = new Headers(init?.headers);
      if (url.includes('/orders/')) headers.set('accept', cborType);
      const response = await fetch(url, { ...init, headers });
      if (!url.endsWith('/outcomes') || lies-- <= 0) return response;
      const forged = forgeOutcomes(new Uint8Array(await response.arrayBuffer()));
      return new Response(Buffer.from(forged));
    },
  });
  const deceived = await openTables({ node: lying });
  const refused = add('lie', 1, { fail: 'refuse' });
  expect(await deceived.apply('sums', { messages: [refused] })).toMatchObject({
    refused: 1,
    replies: null,
    refusals: null,
  });
  expect(await deceived.writer('sums').send(refused)).toMatchObject({
    cause: 'refused',
    reply: null,
  });
  expect(lies).toBe(-1);
});

test('`table apply --refusals` does not exit with 0 if it cannot get the outcomes', async () => {
  writeLines('unlisted.jsonl', [add('unlisted', 1, { fail: 'refuse' })]);
  const listed = await command('apply sums unlisted.jsonl --refusals listed.txt');
  expect(listed.exitCode, 'the twin').toBe(0);
  const proxy = createServer(async (request, response) => {
    if (request.url!.endsWith('/outcomes')) return void response.writeHead(404).end();
    const headers = { ...request.headers, host: new URL(network.url).host };
    if (request.url!.includes('/orders/')) headers.accept = cborType;
    const { method } = request;
    const passed = httpRequest(network.url + request.url, { method, headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    );
    request.pipe(passed.on('error', () => response.destroy()));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void proxy.close().closeAllConnections());
  await once(proxy, 'listening');
  const api = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const { exitCode, err } = await command(
    'apply sums unlisted.jsonl --refusals lost.txt',
    () => {},
    api,
  );
  expect([exitCode, err]).toEqual([8, expect.stringContaining('was applied, so do not repeat it')]);
});

test('each failure costs only its own message, and has its source line', async () => {
  const writer = tables.writer('sums');
  const fails = [undefined, 'throw', 'loop', 'loop', 'trap', 'nest', 'refuse', undefined];
  const outcomes = await Promise.all(fails.map((fail) => writer.send(add('w', 1, { fail }))));
  expect(outcomes).toMatchObject([
    { line: 1, cause: null, refusal: null, reply: { sum: 1 } },
    // Alone, this message would throw another reason, so its group has run again.
    { line: 2, cause: 'threw', refusal: 'RangeError: at 2', source: inLine(5), reply: null },
    { cause: 'out-of-fuel', refusal: 'out-of-fuel', source: inLine(6) },
    { cause: 'out-of-fuel', source: inLine(6) },
    { cause: 'trapped', refusal: 'too-deep', source: inLine(7) },
    {
      cause: 'invalid',
      refusal: expect.stringContaining('a table cannot store'),
      source: 'a value is at most 32 deep',
    },
    { cause: 'refused', source: null },
    { line: 8, cause: null, reply: { sum: 2 } },
  ]);
  expect(changes).toMatchObject([{ entry: 'transact', fuel: 2n ** 26n }]);
  const invalid = await tables.apply('sums', {
    messages: [add('w', 1, { fail: 'keys' })],
    fuel: 2n ** 29n,
  });
  expect(invalid.refusals).toMatchObject([{ cause: 'invalid', source: inLine(9) }]);
});

test('a write succeeds without source lines if this computer cannot run the program', async () => {
  const session = await openSession({
    node,
    executor: () => Promise.reject(new Error('no sandbox')),
  });
  const writer = tableAccountOf(session).writer('sums', { fuel: 2n ** 24n });
  expect(await writer.send(add('x', 1, { fail: 'throw' }))).toMatchObject({
    cause: 'threw',
    source: null,
  });
  expect(changes).toMatchObject([{ fuel: 2n ** 24n }]);
});

test('lines reach the step of a program with both exports only on request', async () => {
  const messages = [add('a')];
  await tables.apply('both', { messages });
  const stepped = await tables.apply('both', { messages, entry: 'step' });
  await tables.apply('both', { each: { add: 10 } });
  expect([sent(), stepped.replies]).toEqual([['transact', 'step', 'apply'], undefined]);
  expect(await rowOf('both', 'a')).toBe(1_101);
});

test('what a table or the network cannot run is refused before anything is sent', async () => {
  const messages = [add('a')];
  const program = programs.transact;
  const older = await openTables({
    node: { ...node, status: async () => ({ ...(await node.status()), rules: 5 }) },
  });
  const attempts = [
    ['TABLE_NO_STEP', () => tables.apply('sums', { each: {} })],
    ['TABLE_NO_STEP', () => tables.writer('sums', { entry: 'step' }).send(add('a'))],
    ['TABLE_NO_TRANSACT', () => tables.apply('live', { messages, entry: 'transact' })],
    ['TABLE_MALFORMED', () => tables.apply('both', { messages, each: {} })],
    ['TABLE_MALFORMED', () => tables.apply('both', { each: {}, entry: 'transact' })],
    ['TABLE_MALFORMED', () => tables.apply('both', { messages, entry: 'map' as never })],
    ['TABLE_MALFORMED', () => tables.apply('both', { messages, inPieces: true })],
    ['TABLE_BATCH_TOO_LONG', () => tables.apply('both', { messages: longBatch('a') })],
    ['TABLE_BATCH_TOO_LONG', () => tables.dryRun('both', { messages: longBatch('a') })],
    ['TABLE_NEEDS_FORMAT_2', () => tables.apply('paged', { messages, entry: 'transact' })],
    ['TABLE_NEEDS_FORMAT_2', () => tables.create('new', { program, tableFormat: 1 })],
    ['TABLE_NEEDS_FORMAT_2', () => tables.configure('paged', { program })],
    ['TABLE_NEEDS_FORMAT_2', () => tables.dryRun('paged', { messages, tryProgram: program })],
    ['NETWORK_RULES_OUTDATED', () => older.create('new', { program })],
    ['NETWORK_RULES_OUTDATED', () => older.configure('paged', { writers: [] })],
    ['NETWORK_RULES_OUTDATED', () => older.apply('sums', { messages })],
    ['NETWORK_RULES_OUTDATED', () => older.apply('sums', { messages, id: 'outdated' })],
    ['NETWORK_RULES_OUTDATED', () => older.apply('paged', { messages, isEdit: true })],
    ['NETWORK_RULES_OUTDATED', () => older.writer('sums').send(add('a'))],
  ] as const;
  const { tokens } = await node.account(tables.account);
  for (const [code, attempt] of attempts) await expect(attempt()).rejects.toMatchObject({ code });
  expect([changes, (await node.account(tables.account)).tokens]).toEqual([[], tokens]);
});

test('an interrupted batch in pieces says how far it came, and its rerun applies each line once', async () => {
  const stop = new AbortController();
  const request = {
    messages: longBatch('p'),
    inPieces: true,
    tickets: new Map<string, BatchTicket>(),
  };
  const interrupted = tables.apply('sums', {
    ...request,
    signal: stop.signal,
    onProgress: ({ stage }) => {
      if (stage === 'sent' && [...request.tickets.values()][0]!.piece!.from > 0) stop.abort();
    },
  });
  await expect(interrupted).rejects.toMatchObject({
    code: 'TABLE_PARTLY_APPLIED',
    mayBeApplied: true,
    detail: { pieces: { appliedThrough: 4, openThrough: 8, applied: { messages: 4 } } },
  });
  await expect(tables.apply('sums', { ...request, inPieces: false })).rejects.toMatchObject({
    code: 'TABLE_BATCH_UNFINISHED',
    mayBeApplied: true,
  });
  const [name, ticket] = request.tickets.entries().next().value!;
  await expect(tables.outcome(ticket)).rejects.toMatchObject({ code: 'TABLE_FATE_UNKNOWN' });
  // The second piece was applied, and the other ticket is of one that was never ordered.
  for (const unsent of [{}, { tag: '1', latestMs: 0 }]) {
    const tickets = new Map<string, BatchTicket>([
      [name, { ...ticket, ...unsent, piece: undefined }],
    ]);
    await expect(tables.apply('sums', { ...request, tickets })).rejects.toMatchObject({
      code: 'TABLE_FATE_UNKNOWN',
      mayBeApplied: true,
    });
  }
  const rest = await tables.apply('sums', { ...request, fuel: 2n ** 27n });
  expect(rest.pieces).toEqual({ count: 2, firstLine: 5, unlisted: [] });
  expect(rest.replies!.map(({ line, reply }) => [line, reply])).toEqual(
    [5, 6, 7, 8, 9, 10].map((line) => [line, { sum: line }]),
  );
  expect(await rowOf('sums', 'p')).toBe(10);
});

test('no piece is sent if the store of tickets drops the field that names it', async () => {
  const stored = new Map<string, BatchTicket>();
  const tickets = {
    get: (name: string) => stored.get(name),
    set: (name: string, { piece: _, ...ticket }: BatchTicket) => stored.set(name, ticket),
  };
  await expect(
    tables.apply('sums', { messages: longBatch('q'), inPieces: true, tickets }),
  ).rejects.toMatchObject({ code: 'TABLE_MALFORMED', mayBeApplied: false });
  expect(changes).toEqual([]);
});

test('a dry run tries a program that is not installed, and a writer follows it once it is', async () => {
  const following = tables.writer('live');
  const pinned = tables.writer('live', { entry: 'step' });
  expect(await following.send(add('a'))).toMatchObject({ refusal: null, reply: null });
  const messages = [add('a'), add('b', 1, { fail: 'refuse' })];
  expect(await tables.dryRun('live', { messages, tryProgram: programs.both })).toMatchObject({
    replies: [{ line: 1, reply: { sum: 101 } }],
    refusals: [{ line: 2, cause: 'refused', source: inLine(4) }],
    logs: [
      { line: 1, text: 'sum 101' },
      { line: 2, text: 'sum 1' },
    ],
    changed: { rows: [{ key: 'a', before: 100, after: 101 }] },
  });
  const unseen = await buildTableProgram(stepSource.replace('100', '7'));
  const migration = await tables.dryRun('live', { each: { add: 1 }, tryProgram: unseen });
  expect(migration.changed.rows).toEqual([{ key: 'a', before: 100, after: 107 }]);

  const installed = tables.configure('live', { program: programs.both, writers: [] });
  let stepCount = 1;
  while (stepCount < 100 && (await following.send(add('a'))).reply === null) stepCount++;
  await installed;
  expect(await pinned.send(add('a'))).toMatchObject({ refusal: null, reply: null });
  expect(await rowOf('live', 'a')).toBe(100 * stepCount + 1 + 100);
});

test('the command prints replies, escaped refusals and their source lines', async () => {
  writeLines('three.jsonl', [
    add('c'),
    add('d', 1, { fail: 'refuse' }),
    add('e', 1, { fail: 'throw' }),
  ]);
  const lines = [
    'reply line 1, "c": {"sum":1}',
    'refused line 2, "d": no \\u001b[2J, in transact (program.ts:4)',
    'failed line 3, "e": RangeError: at 1, in transact (program.ts:5)',
  ].join('\n');
  writeFileSync(join(directory, 'both.wasm'), programs.both);
  const tried = await command('apply sums three.jsonl --dry-run --try-program both.wasm');
  expect(tried.out).toContain(`log line 3, "e": sum 1\n${lines}\nrow "c": null -> 1`);
  const applied = await command('apply sums three.jsonl');
  expect(applied).toMatchObject({ exitCode: 8, out: expect.stringContaining(lines) });
  expect(applied.out).toContain('3 messages in 1 round, 1 refused, 1 failed\n');
  expect((await command('apply sums three.jsonl --try-program both.wasm')).err).toContain(
    'needs --dry-run',
  );
});

test('the command says that a table without a separator has no ranges', async () => {
  writeFileSync(join(directory, 'both.wasm'), programs.both);
  const flat = await command('create undivided --program both.wasm');
  const divided = await command('create divided --program both.wasm --separator /');
  expect(flat.err).toContain('create it again with --separator');
  expect(divided).toMatchObject({ exitCode: 0, err: expect.not.stringContaining('separator') });
});

test('the command applies a long file only in pieces', async () => {
  writeLines('long.jsonl', longBatch('f'));
  expect((await command('apply sums long.jsonl')).err).toMatch(/line 5 exceeds.*--in-pieces/s);
  const tried = await command('apply sums long.jsonl --in-pieces --dry-run --json');
  const { data } = (await command('apply sums long.jsonl --in-pieces --json')).document;
  const { replies, root, version } = tried.document.data;
  expect(data).toMatchObject({ messages: 10, pieces: { count: 3 }, replies, root, version });
  expect(replies.at(-1)).toEqual({ key: 'f', line: 10, reply: { sum: 10 } });
});

test('a command that stops between pieces says which lines were applied, and continues', async () => {
  const marks = new Map([
    [4, 'interrupt'],
    [8, 'cancel'],
  ]);
  const lines = longBatch('g').map((one, at) => ({
    ...one,
    message: { ...one.message, mark: marks.get(at), fail: at % 4 === 1 ? 'refuse' : null },
  }));
  writeLines('stopped.jsonl', lines);
  const line = 'apply sums stopped.jsonl --in-pieces --refusals refused.jsonl';
  writeLines('refused.jsonl', [{ line: 1, reason: 'of another batch' }]);
  const refusedLines = () =>
    readFileSync(join(directory, 'refused.jsonl'), 'utf8').match(/(?<="line":)\d+/g);
  /** Keeps the seats from running the piece with a mark, until `act` has ended. */
  const atPiece = (mark: string, act: () => Promise<unknown>): void => {
    let acted: Promise<unknown> | undefined;
    spy.mockImplementation(async (run, signal) => {
      if (run.task.lines[0]!.includes(mark)) await (acted ??= act());
      return transact(run, signal);
    });
  };
  const transact = network.executor.transact!;
  const spy = vi.spyOn(network.executor, 'transact');
  onTestFinished(() => spy.mockRestore());

  let interrupt = (): void => {};
  const first = command(line, (give) => {
    interrupt = () => give('SIGINT');
  });
  let savedAtKill: unknown;
  atPiece('interrupt', () => {
    savedAtKill = refusedLines();
    interrupt();
    return first;
  });
  expect((await first).err).toContain(
    'up to 4 were applied, the following lines up to 8 may have been applied',
  );
  expect(savedAtKill).toEqual(['2']);
  expect((await command('apply sums stopped.jsonl')).err).toContain('Keep its ticket');
  // A run can also be killed after it has saved a piece, or while it saves one.
  appendFileSync(join(directory, 'refused.jsonl'), '{"line":6}\n{"li');

  atPiece('cancel', async () => {
    const folder = join(directory, 'table-batches');
    const file = readdirSync(folder).find((name) => name.endsWith('.json'))!;
    await tables.cancel('sums', BigInt(JSON.parse(readFileSync(join(folder, file), 'utf8')).tag));
  });
  const second = await command(`${line} --json`);
  expect(second.document).toMatchObject({
    success: false,
    data: { appliedThrough: 8, openThrough: null, pieces: { firstLine: 5 }, messages: 4 },
    errors: [{ code: 'TABLE_PARTLY_APPLIED', mayBeApplied: true }],
  });

  spy.mockRestore();
  expect((await command(line)).out).toContain('1 piece from line 9');
  expect(await rowOf('sums', 'g')).toBe(7);
  expect(refusedLines()).toEqual(['2', '6', '10']);
});

test('a node that serves an old head cannot restore old settings, and no read is paid for', async () => {
  const key = tableKeys.head(tables.address('kept'));
  await tables.create('kept', { writers: 'anybody' });
  const oldHead = await node.stateProof(key);
  await tables.configure('kept', { writers: [] });
  let transferCount = 0;
  const through = (stateProof: Client['stateProof']) =>
    openTables({
      node: {
        ...withoutMemory(node),
        stateProof,
        submitTransaction: (signed, how) => {
          transferCount += signed.transaction.actions.filter(({ kind }) => kind !== 'table').length;
          return node.submitTransaction(signed, how);
        },
      },
    });
  const stale = await through(async (asked, how) =>
    hex(asked) === hex(key) ? oldHead : node.stateProof(asked, how),
  );
  await expect(stale.configure('kept', { seal: true })).rejects.toMatchObject({
    code: 'TABLE_SETTINGS_CHANGED',
  });
  const sealed = await (await through(node.stateProof)).configure('kept', { seal: true });
  expect([sealed.writers, sealed.control?.threshold, transferCount]).toEqual([[], null, 0]);
});
