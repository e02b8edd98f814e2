/**
 * Measures how fast an archive's disk fills under payments, against the release in `BENCH_RELEASED`.
 * The two networks get the same calls at the same rates, and take turns.
 */
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { wait } from '../../node/base/async.ts';
import { type Bucket, buckets } from '../../node/base/interfaces.ts';
import { createClient } from '../../node/client/http/http.ts';
import {
  groupJobKeptMs,
  pruneGroupJobs,
} from '../../node/validator/storage/chain/history-limit.ts';
import { openLevelStore } from '../../node/validator/storage/level.ts';
import { networkId } from '../../protocol/ledger/genesis.ts';
import { emptyMap } from '../../protocol/merkle/map.ts';
import { packageRoot } from '../../test/support/cli/anwansi-process.ts';
import type { Benchmark, Row } from '../support/benchmark.ts';
import { paired, spread } from '../support/measure.ts';
import { type DefinitionSite, openDefinitionSite, type SiteVersions } from './definition-site.ts';
import { withCleanup } from './mirror.ts';
import { validatorsOf } from './table-sites.ts';
import { openPayments, type Workload } from './template-payments.ts';

const rates = (process.env.BENCH_RATES ?? '0,10,100').split(',').map(Number);
const roundMs = Number(process.env.BENCH_ROUND_MS ?? 30_000);
const dayMs = 86_400_000;
/** These do not grow with the chain: B11 and B13 delete their old rows, and the state's rows expire, with their index in `meta`. */
const bounded: readonly Bucket[] = [
  'vote',
  'ballot',
  'proposal',
  'tree',
  'statement',
  'batch',
  'state',
  'meta',
];

type Site = DefinitionSite & Workload;

/** Returns the folder of a copy of the first validator's store. */
function copyStore(site: Site): string {
  const copy = mkdtempSync(join(site.directory, 'copy-'));
  // A paused validator leaves its files as a crash would, so the copy is a valid database.
  const validators = validatorsOf(site);
  for (const pid of validators) process.kill(pid, 'SIGSTOP');
  try {
    cpSync(join(site.directory, 'node-0/store'), copy, { recursive: true });
  } finally {
    for (const pid of validators) process.kill(pid, 'SIGCONT');
  }
  return copy;
}

/** The size of a store after compaction, without the bounded buckets. Deletes the store. */
async function compactedBytes(copy: string): Promise<number> {
  const database = new ClassicLevel<Uint8Array, Uint8Array>(copy, {
    keyEncoding: 'view',
    valueEncoding: 'view',
  });
  const first = Uint8Array.of(0);
  const last = Uint8Array.of(255);
  await database.compactRange(first, last);
  for (const name of bounded)
    await database.clear({
      gte: Uint8Array.of(buckets[name]),
      lt: Uint8Array.of(buckets[name] + 1),
    });
  await database.compactRange(first, last);
  await database.close();
  const tables = readdirSync(copy).filter((name) => name.endsWith('.ldb'));
  const bytes = tables.reduce((sum, name) => sum + statSync(join(copy, name)).size, 0);
  rmSync(copy, { recursive: true });
  return bytes;
}

/** What an archive still has of a store at the end of a year. It keeps the jobs of groups for 30 days. */
async function keptBytes({ url }: Site, copy: string): Promise<number> {
  const pruned = `${copy}-pruned`;
  cpSync(copy, pruned, { recursive: true });
  const network = networkId(await createClient({ url }).genesis());
  const store = await openLevelStore({ directory: pruned, network });
  await pruneGroupJobs(store, { timeMs: Date.now() + 2 * groupJobKeptMs, map: emptyMap });
  await store.close();
  const permanent = await compactedBytes(pruned);
  const temporary = (await compactedBytes(copy)) - permanent;
  return permanent + (temporary * groupJobKeptMs) / (365 * dayMs);
}

/** The kernel's count of the bytes that a validator has sent to the disk, on average. */
function writtenBytes(site: Site): number {
  const counts = validatorsOf(site).map((pid) =>
    Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))![1]),
  );
  return counts.reduce((sum, count) => sum + count) / counts.length;
}

/** Makes calls at a steady rate, whether or not the earlier ones have ended. Returns their times. */
async function offer({ call }: Site, rate: number, forMs: number): Promise<readonly number[]> {
  const calls: Promise<number>[] = [];
  const startMs = performance.now();
  for (let at = 1; at <= (rate * forMs) / 1_000; at++) {
    const sentMs = performance.now();
    calls.push(call().then(() => performance.now() - sentMs));
    await wait(Math.max(0, startMs + (1_000 * at) / rate - performance.now()));
  }
  if (rate === 0) await wait(forMs);
  return Promise.all(calls);
}

async function measure(site: Site, rate: number) {
  const before = { store: copyStore(site), written: writtenBytes(site) };
  const times = await offer(site, rate, roundMs);
  const after = { store: copyStore(site), written: writtenBytes(site) };
  const perDay = dayMs / roundMs / 1e9;
  return {
    written: (after.written - before.written) * perDay,
    kept:
      ((await keptBytes(site, after.store)) - (await keptBytes(site, before.store))) * perDay * 365,
    latency: rate === 0 ? 0 : spread(times).median,
  };
}

const figures = [
  ['kept', 'kept', 'GB a year'],
  ['written', 'written', 'GB a day'],
  ['latency', 'median time of a payment', 'ms'],
] as const;

async function rowsAt(sites: readonly Site[], rate: number, runs: number): Promise<Row[]> {
  const rounds = sites.map((): Awaited<ReturnType<typeof measure>>[] => []);
  for (let run = 0; run < runs; run++)
    for (const [at, site] of sites.entries()) rounds[at]!.push(await measure(site, rate));
  return figures
    .filter(([field]) => rate > 0 || field !== 'latency')
    .map(([field, label, unit]) => {
      const what = `${rate} payments a second: ${label}`;
      const [own, peer] = rounds.map((all) => all.map((round) => round[field]));
      return peer
        ? paired(what, unit, own!, { name: sites[1]!.name, values: peer })
        : { what, unit, figure: spread(own!) };
    });
}

export const growth: Benchmark = {
  name: 'growth',
  question: 'How many bytes does each validator of an archive keep and write?',
  run: (effort) =>
    withCleanup(async (cleanup) => {
      const all: SiteVersions[] = [{ name: 'this checkout', root: packageRoot }];
      const released = process.env.BENCH_RELEASED;
      if (released) all.push({ name: 'the release', root: resolve(released) });
      const sites: Site[] = [];
      for (const versions of all) {
        const opened = await openDefinitionSite(versions, cleanup);
        sites.push({ ...opened, ...(await openPayments(opened)) });
        await offer(sites.at(-1)!, 20, roundMs / 2);
      }
      const rows: Row[] = [];
      for (const rate of rates) rows.push(...(await rowsAt(sites, rate, effort.runs(3))));
      for (const { check } of sites) await check();
      return rows;
    }),
};
