// Goal: mirrors and reruns repeat a real scan, also after a restart in its middle, and show the schedule's calls.
// Method: a definition on four nodes of rules 8 in this process. A writer makes versions while the scan runs, and
// a mirror is stopped at one of those. A node without old rows is a replaced HTTP response.
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { nodeSource } from '../../../node/client/feed/source.ts';
import { createClient, transact } from '../../../node/client/index.ts';
import { localRerun, runGroupLocally } from '../../../node/client/tables/local/local-group.ts';
import { reexecuteTransition } from '../../../node/client/tables/local/reexecute.ts';
import type { TableSession } from '../../../node/client/tables/session.ts';
import { openSession } from '../../../node/client/tables/tables.ts';
import { openDatabase } from '../../../node/mirror/database.ts';
import { hex } from '../../../protocol/bytes.ts';
import { isGroup } from '../../../protocol/ledger/tables/order-store.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import {
  type GroupLog,
  groupLogCodec,
  scheduleTermsOf,
} from '../../../protocol/table/encoding/orders.ts';
import { isDueOrder, scheduleWriter } from '../../../protocol/table/encoding/schedule.ts';
import { linesOfBytes } from '../../../protocol/table/row.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import { type Lie, startMirrorSite } from '../../support/tables/mirror-site.ts';
import { until } from '../../support/until.ts';

type LoggedGroup = { readonly record: TransitionRecord; readonly log: GroupLog };

const directory = temporaryFolder('scans');
/** Enough for two slices. */
const voteCount = 240;
let site: Awaited<ReturnType<typeof startMirrorSite>>;
let session: TableSession;
let program: Uint8Array;
let table: Uint8Array;
const groups: LoggedGroup[] = [];
/** The finish writes the row with this id. */
let resultId: string;
let finish: LoggedGroup;
let position: string;

const scanOf = ({ log }: LoggedGroup) => scheduleTermsOf(log.terms)?.scanned;
const isOvertaken = (one: LoggedGroup): boolean =>
  one.record.version > (scanOf(one)?.version ?? Infinity);
const call = (key: string, input: unknown) =>
  site.tables.apply('tally', { messages: [{ key, message: { input } }] });
const hasResult = async (name: string, id: string) =>
  (await site.tables.get(name, `results:${id}`)).value !== null;

async function createFunded(
  name: string,
  rows: readonly { key: string; value: unknown }[],
): Promise<void> {
  await site.tables.create(name, { program, rows: () => rows });
  const transfer = { kind: 'transfer', to: site.tables.address(name), tokens: 10n ** 8n } as const;
  await transact({ node: session.node, actions: [transfer] });
}

async function scanBesideWriters(): Promise<void> {
  let isRunning = true;
  const writers = [0, 1, 2].map(async (writer) => {
    for (let count = 0; isRunning; count++) await call('vote', `${resultId} ${writer} ${count}`);
  });
  await call('count', resultId);
  await until('the scan has finished', () => hasResult('tally', resultId), 30_000).finally(() => {
    isRunning = false;
  });
  await Promise.all(writers);
}

async function readGroups(): Promise<void> {
  const source = nodeSource(session, table);
  const { transitions } = (await source.head()).head;
  for (let number = (groups.at(-1)?.record.number ?? 0) + 1; number < transitions; number++) {
    const { record } = (await source.record(number))!;
    if (isGroup(record))
      groups.push({ record, log: groupLogCodec.decode((await source.input(record))!) });
  }
}

beforeAll(async () => {
  [site, program] = await Promise.all([startMirrorSite(directory, 8), buildDefinition('tally.ts')]);
  session = await openSession({ node: createClient({ url: site.url }) });
  table = site.tables.address('tally');
  const votes = Array.from({ length: voteCount }, (_, at) => ({
    key: `votes:${at}`,
    value: { party: ['red', 'blue'][at % 2], weight: 2 },
  }));
  await createFunded('tally', votes);
  await site.mirror('tally', 'live.db', { since: undefined });
  await call('plan', ['loop', 'first', 'throw', 'last']);
  await until('the calls have run', () => hasResult('tally', 'last'), 30_000);
  // A scan can end before any writer has made a version.
  for (let attempt = 0; attempt < 8 && !groups.some(isOvertaken); attempt++) {
    resultId = `count${attempt}`;
    await scanBesideWriters();
    await readGroups();
  }
  finish = groups.find(isOvertaken)!;
  position = `--at ${finish.record.version + 1} --position ${finish.log.orders.findIndex(isDueOrder) + 1}.1`;
}, 240_000);
afterAll(async () => {
  await site?.stop();
  await removeTemporaryFolder(directory);
});

async function command(line: string): Promise<string> {
  const { out, err, exitCode } = await runWords(
    [...tableCommands, verify],
    [...line.split(' '), '--trust', 'dev'],
    {
      directory,
      environment: { ANWANSI_DATA_DIR: directory, ANWANSI_API: site.url },
    },
  );
  expect(exitCode, out + err).toBe(0);
  return out.replace(/\s+/g, ' ');
}

async function query(file: string, sql: string): Promise<readonly unknown[]> {
  const database = await openDatabase(join(directory, file), 'write');
  return database.query(sql).finally(database.close);
}

const gone = {
  type: '',
  title: 'Gone',
  status: 503,
  code: 'API_TABLE_UNAVAILABLE',
  detail: '',
  remedy: '',
  retryable: false,
};
const withoutRows: Lie = (url) =>
  url.includes('/witness') ? Promise.resolve(Response.json(gone, gone)) : undefined;

test('a mirror that restarts during a scan repeats it, or marks the finish if the rows are gone', async () => {
  const middle = finish.record.version;
  const copy = (from: string, to: string) => query(from, `vacuum into '${join(directory, to)}'`);
  await copy('live.db', 'restarted.db');
  const stop = new Error('stopped');
  const onProgress = ({ version }: { version: number }): void => {
    if (version === middle) throw stop;
  };
  await expect(site.mirror('tally', 'restarted.db', { onProgress })).rejects.toBe(stop);
  await copy('restarted.db', 'late.db');
  await site.mirror('tally', 'live.db', {}, withoutRows);
  await site.mirror('tally', 'restarted.db');
  await site.mirror('tally', 'late.db', {}, withoutRows);
  const unchecked = (file: string) =>
    query(file, 'select version from tally_versions where unchecked_scan');
  expect([await unchecked('live.db'), await unchecked('restarted.db')]).toEqual([[], []]);
  expect(await unchecked('late.db')).toEqual([{ version: middle + 1 }]);
  const sql = `select operation, writer, value from tally_row_history where key = 'results:${resultId}'`;
  for (const file of ['live.db', 'restarted.db', 'late.db'])
    expect(await query(file, sql)).toEqual([
      { operation: 'count', writer: hex(scheduleWriter), value: `{"weight":${voteCount}}` },
    ]);
});

test('the history, the proof and the audit name the schedule', async () => {
  const origin = `the finish of a scan of version ${scanOf(finish)!.version}`;
  const since = `--since ${scanOf(finish)!.version - 1}`;
  for (const source of [since, '--mirror live.db'])
    expect(await command(`table history tally results:${resultId} ${source}`)).toContain(
      `the schedule count "${resultId}", ${origin}`,
    );
  expect(await command('table history tally results:first --mirror live.db')).toContain(
    'the schedule note "first", a scheduled call',
  );
  for (const source of ['', ' --mirror live.db'])
    expect(
      await command(`table prove tally ${position}${source} --proof finish${source.length}.proof`),
    ).toContain(origin);
  const report = await command('verify finish0.proof --reexecute 1');
  for (const text of [
    origin,
    'operation "count"',
    `sum "red": ${voteCount}`,
    'and so was its scan',
  ])
    expect(report).toContain(text);
  expect(await command(`table audit tally ${since}`)).toContain('writer the schedule');
});

test('the rerun of a receipt refutes a finish that is true to forged totals', async () => {
  const scanned = scanOf(finish)!;
  const result = scanned.result.replace(`"red":"${voteCount}"`, '"red":"1"');
  const schedule = { ...scheduleTermsOf(finish.log.terms)!, scanned: { ...scanned, result } };
  const terms = { ...finish.log.terms, schedule } as GroupLog['terms'];
  const { end, blobs } = await runGroupLocally(session, { terms, orders: finish.log.orders });
  if ('failure' in end) throw new Error(end.failure.code);
  const { root, rows, pages, bytes } = end;
  const outcome = { ...finish.record.outcome, root, rows, pages, bytes };
  const rerun = { ...(await localRerun(session, finish.record.program)), trust: session.trust };
  const copies = [program, blobs.get(end.log.cid)!];
  const forged = { ...finish.record, batch: end.log, outcome };
  expect(await reexecuteTransition(table, forged, { ...rerun, copies })).toMatchObject({
    code: 'AUDIT_REEXECUTION',
    because: expect.stringContaining('running the scan again'),
  });
  const codeWith = async (trust: typeof rerun.trust | null) =>
    (await reexecuteTransition(table, finish.record, { ...rerun, trust })).code;
  expect([await codeWith(session.trust), await codeWith(null)]).toEqual([null, 'TABLE_NOT_RUN']);
});

test('a local run notes each call of a due order, with the line at which it failed', async () => {
  const notes = [];
  for (const { log } of groups.filter((one) => !scanOf(one) && one.log.orders.some(isDueOrder))) {
    const place = log.orders.findIndex(isDueOrder);
    const noted = (await runGroupLocally(session, log)).noted.get(place)!;
    expect(noted.outcomes).toEqual(linesOfBytes(log.outcomes![place]!));
    notes.push(...noted.notes.map(({ source }) => source));
  }
  expect(notes).toEqual([expect.any(String), '', expect.stringContaining('tally.ts'), '']);
});

test('a table that is created with a waiting call runs it', async () => {
  const value = { key: 'note', message: { input: 'loaded', left: 1 } };
  await createFunded('copy', [{ key: `_schedule/${'0'.repeat(16)} ${'0'.repeat(16)}`, value }]);
  await expect.poll(() => hasResult('copy', 'loaded'), { timeout: 20_000 }).toBe(true);
});
