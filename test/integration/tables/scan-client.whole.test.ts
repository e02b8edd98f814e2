// Goal: a scan is an operation like others in the client and the commands, and never waits in silence.
// Method: four validators under rules 8. The table starts without a balance, and one client has a node that lies.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { accountCommands } from '../../../node/cli/account/account.ts';
import { keepFunded } from '../../../node/cli/dev/fund.ts';
import type { Context } from '../../../node/cli/frame/command.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import {
  createClient,
  type Fetch,
  openTable,
  openTables,
  transact,
} from '../../../node/client/index.ts';
import { openSession } from '../../../node/client/tables/tables.ts';
import { createMetrics } from '../../../node/validator/api/metrics.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { scheduleWriter } from '../../../protocol/table/encoding/schedule.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import agenda from '../../support/definition/agenda.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import { startTestNetwork } from '../../support/nodes/test-network.ts';
import { until } from '../../support/until.ts';

const [network, program] = await Promise.all([startTestNetwork(), buildDefinition('agenda.ts')]);
const place = newPlace();
const { directory } = place;
const metrics = createMetrics({
  node: network.nodes[0]!,
  software: 's',
  peers: () => [],
  measures: [],
  process: false,
});
afterAll(async () => {
  metrics.stop();
  await network.stop();
  place.remove();
});

const node = createClient({ url: network.url });
const tables = await openTables({ node });
const { address } = await tables.create('agenda', { program });
const advice: string[] = [];
const open = (client = node) =>
  openTable(agenda, {
    node: client,
    trust: 'dev',
    table: address,
    onAdvice: (text) => advice.push(text),
  });
const table = await open();
const waitMs = 30_000;
const rowCount = 1_100;
await table.load(
  Array.from({ length: rowCount }, (_, at) => ({
    id: ['secret', at] as [string, number],
    value: { bank: 'north', units: 1 },
  })),
);
const wholeList = { prefix: ['secret'] };
const sums = { north: `${BigInt(rowCount) * 10n ** 20n}` };

async function run(line: string, exitCode = 0) {
  const environment = { ANWANSI_API: network.url, HOME: directory };
  const commands = [...tableCommands, ...accountCommands, verify];
  const ended = await runWords(commands, line.split(' '), { directory, environment });
  expect(ended.exitCode, ended.err).toBe(exitCode);
  return ended;
}

test('a wait for tokens ends with its timeout, or with the cancellation of the scan', async () => {
  const late = { code: 'TABLE_WRITE_TIMEOUT', mayBeApplied: true };
  const once = { id: 'canceled', createdMs: Date.now() };
  const waiting = table.count({ bond: 'none' }, once).catch((error: unknown) => error);
  await until('advice', () => advice.length > 0, waitMs);
  await expect(table.count({ bond: 'none' }, { ...once, timeoutMs: 2_000 })).rejects.toMatchObject(
    late,
  );
  const { calls } = await table.$schedule.list();
  expect(calls).toMatchObject([{ operation: 'count', input: { bond: 'none' } }]);
  await table.unplan(calls[0]!.id);
  expect(await waiting).toMatchObject({ code: 'TABLE_SCAN_GONE', mayBeApplied: true });
  advice.length = 0;
});

const once = { id: 'report', createdMs: Date.now() };

test('everything says that a scan lacks tokens, and the command that it names lets it finish', async () => {
  const waiting = table.tally.attempt(wholeList, once);
  await until('advice', () => advice.length > 0, waitMs);
  const command = /anwansi (account send .*)/.exec(advice[0]!)![1]!;
  const { out } = await run('table status agenda');
  expect(out).toMatch(/^balance {2}0 tokens.*^request {2}tally .*^stalled .*waiting for tokens/ms);
  expect(out).toContain(command);
  const gauge = 'anwansi_table_schedules_stalled{cause="tokens"}';
  expect(await metrics.registry.metrics()).toContain(`${gauge} 1`);
  await run(command);
  expect(await waiting).toMatchObject({ ok: true, repeated: false, reply: { sums } });
  expect(await metrics.registry.metrics()).toContain(`${gauge} 0`);
});

test('the development loop funds its table', async () => {
  const stop = new AbortController();
  const events: unknown[] = [];
  const output = { event: (data: unknown) => events.push(data) };
  const context = { signal: stop.signal, output } as unknown as Context;
  const funding = keepFunded(context, await openSession({ node }), unhex(address)!);
  await until('a transfer', () => events.length > 0, waitMs);
  stop.abort();
  await expect(funding).rejects.toThrow();
  const { balance, needed } = (await tables.status(address)).schedule!;
  expect(BigInt(balance)).toBeGreaterThan(10n * BigInt(needed));
});

test('a table that can have no schedule gets no tokens', async () => {
  const plain = await tables.create('plain', { program: null });
  await run(`account send --to ${plain.address} --tokens 5`, 2);
  const actions = [{ kind: 'transfer', to: unhex(plain.address)!, tokens: 5n }] as const;
  await expect(transact({ node, actions })).rejects.toMatchObject({ code: 'IDENTIFIER_KIND' });
  expect((await run('table status plain')).out).not.toContain('balance');
});

test('a refused finish is thrown and listed, until an owner retries it', async () => {
  await expect(table.count({ bond: 'none' })).rejects.toMatchObject({
    refusal: 'no',
    reason: 'closed',
  });
  const [failure] = (await table.$schedule.failures()).calls;
  const atMs = 2 ** 47;
  await table.plan({
    calls: Array.from({ length: 7 }, () => ({ name: 'ping', input: null, atMs })),
  });
  const { out } = await run('table status agenda');
  expect(out).toContain('7 scheduled calls, 0 requested scans, 1 failure');
  expect(out.match(/^due .* ping null/gm)).toHaveLength(5);
  expect(out).toContain(`id "${failure!.id}": refused: no: closed`);
  expect(out).toContain('$schedule.retry(id)');
  await table.put([{ id: ['gate', 0], value: { bank: 'south', units: 0 } }]);
  await table.$schedule.retry(failure!.id);
  await until('the retry', async () => (await table.$schedule.list()).calls.length === 7, waitMs);
  expect((await table.$schedule.failures()).calls).toEqual([]);
  await expect(table.$schedule.dismiss(failure!.id)).rejects.toMatchObject({ refusal: 'no-row' });
});

test('a deployment that would strand the waiting calls is refused', async () => {
  const other = await buildDefinition('lines.ts');
  await expect(tables.configure(address, { program: other })).rejects.toThrow(
    '7 waiting calls of ping would fail; keep that transaction',
  );
});

test('a repeat finds its finish behind later ones, and believes no other receipt', async () => {
  expect(await table.tally.attempt(wholeList, once)).toMatchObject({
    repeated: true,
    reply: { sums },
  });
  let newest: string | undefined;
  const lying: Fetch = (url, init) => {
    const isDueOrder = new RegExp(`/orders/${hex(scheduleWriter)}/\\d+\\?`).test(url);
    return fetch(isDueOrder ? (newest ??= url) : url, init);
  };
  const deceived = await open(createClient({ url: network.url, fetch: lying }));
  await expect(deceived.tally(wholeList, once)).rejects.toMatchObject({
    message: expect.stringContaining('the receipt of another order'),
    mayBeApplied: true,
  });
});

test('table call proves the totals without a row, and shows who signed the parts', async () => {
  const input = JSON.stringify(wholeList);
  const call = await run(
    `table call agenda tally ${input} --trust dev --receipt r.proof -v --json`,
  );
  const { reply, version, split } = call.document.data;
  expect(reply.sums).toEqual(sums);
  const jobs = [{ step: 'scan', parts: 2, verified: true }, { step: 'group' }];
  expect(split).toMatchObject({ verified: true, jobs });
  const proof = readFileSync(join(directory, 'r.proof'));
  expect(proof.length).toBeLessThan(8_192);
  expect(proof.includes('units')).toBe(false);
  expect((await run('verify r.proof --trust dev')).out).toContain(sums.north);
  const { out, err } = await run(`table log agenda --at ${version} --trust dev -v`);
  expect(out).toContain('message  the schedule to "tally"');
  expect(err).toMatch(/scan +A.*\n.*The scan read version \d+/s);
});
