/** Measures how fast mirrors catch up with a busy table, and what the journal costs. */
import { statSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import {
  type OrderEntries,
  orderEntriesCodec,
  orderProofsCodec,
} from '../../node/api-schema/order-proofs.ts';
import { wait } from '../../node/base/async.ts';
import { nativeKeys } from '../../node/base/crypto.ts';
import type { TableRow } from '../../node/client/index.ts';
import { openDatabase } from '../../node/mirror/database.ts';
import { openTableJournal } from '../../node/validator/tables/journal/journal.ts';
import { unhex } from '../../protocol/bytes.ts';
import { tryDecode } from '../../protocol/codec/codec.ts';
import { devAccountSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import {
  newPlace,
  type Place,
  packageRoot,
  startAnwansi,
} from '../../test/support/cli/anwansi-process.ts';
import { startPostgres } from '../../test/support/tables/postgres.ts';
import { until } from '../../test/support/until.ts';
import { keepUp } from '../network/load.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { startValidators } from '../support/checkout.ts';
import { childrenCpu, paired, selfCpuMs, spread, take } from '../support/measure.ts';
import { openAccounts, openBenchTable, openingCents, tableRows } from './writer-tables.ts';

const rowCount = tableRows;
const flight = 4_096;
const roundMs = 15_000;
const waitMsMax = 1_800_000;
/** The kernel counts processor time in steps of 10 ms, so short work is repeated. */
const repeatCount = 10;

type Cleanup = (() => unknown)[];

export async function withCleanup<T>(
  work: (cleanup: Cleanup, place: Place) => Promise<T>,
): Promise<T> {
  const place = newPlace();
  const cleanup: Cleanup = [place.remove];
  try {
    return await work(cleanup, place);
  } finally {
    for (const step of cleanup.reverse()) await step();
  }
}

/** Starts a mirror behind a relay that counts the node's bytes. */
export async function startMirror(
  nodeUrl: string,
  address: string,
  target: string,
  place: Place,
  cleanup: Cleanup,
) {
  let bytes = 0;
  const relay = createServer((socket) => {
    const node = connect(Number(new URL(nodeUrl).port), '127.0.0.1').setNoDelay();
    for (const side of [socket.setNoDelay(), node])
      side.on('error', () => [socket, node].map((one) => one.destroy()));
    socket
      .pipe(node)
      .on('data', (chunk) => (bytes += chunk.length))
      .pipe(socket);
  });
  await new Promise<void>((resolve) => relay.listen(0, '127.0.0.1', resolve));
  const api = `http://127.0.0.1:${(relay.address() as AddressInfo).port}`;
  const { child, says } = startAnwansi(['table', 'mirror', address, target, '--api', api], {
    place,
  });
  cleanup.push(
    () => relay.close(),
    () => child.kill('SIGKILL'),
  );
  await says('copying the rows');
  const database = await openDatabase(target, 'read');
  cleanup.push(database.close);
  const select = async (sql: string): Promise<number> =>
    Number((await database.query<{ n: number }>(sql))[0]!.n);
  const [entry] = await database.query<{ prefix: string }>('select prefix from anwansi_mirrors');
  const changes = `${entry!.prefix}_changes`;
  const isFlushed = (): boolean => !statSync(`${target}-wal`, { throwIfNoEntry: false })?.size;
  return {
    child,
    /** Lets the mirror run until it has this version, and SQLite has emptied its log. */
    catchUp: async (version: number) => {
      const since = await select('select version as n from anwansi_mirrors');
      const before = bytes;
      child.kill('SIGCONT');
      const isDone = async () =>
        (await select('select version as n from anwansi_mirrors')) === version && isFlushed();
      const { ms } = await take(() => until('the mirror has caught up', isDone, waitMsMax));
      await says('complete up to').then(() => child.kill('SIGSTOP'));
      const changed = await select(
        `select sum(length(key) + length(value) + 6) as n from ${changes} where version > ${since}`,
      );
      return { ms, bytes: bytes - before, changed };
    },
  };
}

/** The processor time and the bytes that a validator's journal takes for these transitions. */
async function journalCost(
  tableUrl: string,
  pid: number,
  numbers: readonly number[],
  directory: string,
) {
  const get = async (number: number, what: string) =>
    (await fetch(`${tableUrl}/transitions/${number}/${what}`)).bytes();
  const all = new Array<readonly number[]>(repeatCount).fill(numbers).flat();
  const entries: { receipt: Uint8Array; input: Uint8Array; orders: OrderEntries }[] = [];
  const usedMs = async (act: () => Promise<unknown>) => {
    const before = childrenCpu(pid).allMs;
    return { ...(await take(act)), usedMs: childrenCpu(pid).allMs - before };
  };
  const served = await usedMs(async () => {
    for (const number of all) {
      const orders = tryDecode(orderProofsCodec, await get(number, 'orders'))?.entries ?? [];
      entries.push({
        receipt: await get(number, 'receipt'),
        input: await get(number, 'batch'),
        orders,
      });
    }
  });
  const idle = await usedMs(() => wait(served.ms));
  const journal = await openTableJournal({
    directory,
    bytesMax: Infinity,
    blobs: { claim: () => {}, release: () => {}, size: async () => 0 },
  });
  const before = selfCpuMs();
  for (const [number, entry] of entries.entries())
    await journal.add(unhex(tableUrl.slice(-64))!, {
      ...entry,
      number,
      timeMs: 0,
      isUpload: false,
      program: null,
    });
  const addedMs = selfCpuMs() - before;
  await journal.close();
  const bytes = entries.reduce(
    (sum, { receipt, input, orders }) =>
      sum +
      receipt.length +
      gzipSync(input).length +
      gzipSync(orderEntriesCodec.encode(orders)).length,
    0,
  );
  return { ms: (served.usedMs - idle.usedMs + addedMs) / repeatCount, bytes: bytes / repeatCount };
}

async function catchingUp(effort: Effort, cleanup: Cleanup, place: Place): Promise<readonly Row[]> {
  const { urls, pid, stop } = await startValidators(packageRoot);
  const postgres = await startPostgres();
  cleanup.push(stop, postgres.remove);
  const accounts = await openAccounts({
    root: packageRoot,
    urls,
    owner: nativeKeys(devAccountSeed(0)),
  });
  const { address, send, check } = await openBenchTable(accounts, { name: 'bank', rowCount });
  const status = () => accounts.owner.status(address);
  const targets = [join(place.directory, 'bank.db'), postgres.url];
  const mirrors = await Promise.all(
    targets.map((target) => startMirror(urls[0]!, address, target, place, cleanup)),
  );
  const { version: first } = await status();
  await Promise.all(mirrors.map(({ catchUp }) => catchUp(first)));
  const oneRun = async (run: number) => {
    const { transitions } = await status();
    const cpuMs = childrenCpu(pid).allMs;
    const { value: count, ms } = await take(() => keepUp(flight, roundMs, send));
    const validatorMs = (childrenCpu(pid).allMs - cpuMs) / urls.length;
    await accounts.synchronized();
    const after = await status();
    const lite = await mirrors[0]!.catchUp(after.version);
    const server = await mirrors[1]!.catchUp(after.version);
    const numbers = Array.from(
      { length: after.transitions - transitions },
      (_, at) => transitions + at,
    );
    const journal = await journalCost(
      `${urls[0]}/v1/tables/${address}`,
      pid,
      numbers,
      join(place.directory, `journal-${run}`),
    );
    return {
      written: (1_000 * count) / ms,
      SQLite: (1_000 * count) / lite.ms,
      PostgreSQL: (1_000 * count) / server.ms,
      followed: lite.bytes / count,
      changed: lite.changed / count,
      journalMs: journal.ms / count,
      validatorMs: validatorMs / count,
      journalBytes: journal.bytes / count,
    };
  };
  // The first run is for the compiler.
  const all: Awaited<ReturnType<typeof oneRun>>[] = [];
  while (all.length <= effort.runs(3)) all.push(await oneRun(all.length));
  await check();
  type Name = keyof (typeof all)[number];
  const of = (name: Name): number[] => all.slice(1).map((figures) => figures[name]);
  const row = (what: string, unit: string, own: Name, name: string, other: Name): Row =>
    paired(what, unit, of(own), { name, values: of(other) });
  return [
    ...(['SQLite', 'PostgreSQL'] as const).map((name) =>
      row(`${name}: transfers`, '/s', name, 'written', 'written'),
    ),
    row('followed per transfer', 'bytes', 'followed', 'changed rows', 'changed'),
    row('journal: processor time per transfer', 'ms', 'journalMs', 'a validator', 'validatorMs'),
    { what: 'journal: size per transfer', unit: 'bytes', figure: spread(of('journalBytes')) },
  ];
}

export function* bankRows(count: number): Generator<TableRow> {
  for (let at = 0; at < count; at++) yield { key: `a${at}`, value: { cents: openingCents } };
}

/**
 * Both mirrors are paused during the writes, and then catch up in turn. The followed bytes are all
 * that the node sends, with HTTP headers. Rates vary too much to show the journal's cost, so that is
 * the processor time to issue each receipt, read each log and the proofs of its orders, and append them. It needs Debian's
 * `postgresql`.
 * The baseline of the followed bytes is the changed rows as lines of JSON.
 */
export const mirror: Benchmark = {
  name: 'mirror',
  question: 'Does a mirror keep up with a busy table?',
  run: (effort) => withCleanup((...parts) => catchingUp(effort, ...parts)),
};
