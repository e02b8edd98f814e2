// Goal: under a steady load with faults, every payment applies once, ids and events expire, and the disk and
// the memory of each validator level off.
// Method: four validator processes with short epochs, a short history and the smallest quota take ten payments
// a second for an hour. soak-checks.test.ts has the twins of the checks. MINUTES sets another
// length, and SEED other faults and payments.
import { expect, onTestFinished, test, vi } from 'vitest';
import { wait } from '../../../node/base/async.ts';
import { createClient, openTable, openTables } from '../../../node/client/index.ts';
import { chance } from '../../simulation/random.ts';
import { rounds } from '../../support/effort.ts';
import { all } from '../../support/nodes/client-answers.ts';
import { type Fleet, startFleet } from '../../support/nodes/process-network.ts';
import bank, { lifetimeMs } from '../../support/soak/bank.ts';
import { buildBank } from '../../support/soak/build.ts';
import {
  chainProblems,
  expiryProblems,
  levelProblems,
  limitProblems,
  paymentProblems,
  type RowSample,
} from '../../support/soak/checks.ts';
import { startLoad } from '../../support/soak/load.ts';
import { diskParts, type Usage, usageProbe } from '../../support/soak/usage.ts';

const seed = Number(process.env.SEED ?? 1);
const minutes = Number(process.env.MINUTES ?? rounds(60, 3));
const runMs = minutes * 60_000;
const sampleMs = Math.min(30_000, runMs / 30);
/** A slow computer gets this much longer to make the payments and blocks that the checks need. */
const extraMsMax = 480_000;
const seats = [0, 1, 2, 3];
const mebibyte = 1024 ** 2;
const quotaBytes = 64 * mebibyte;
const opening = new Map(Array.from({ length: 1_000 }, (_, at) => [`a${at}`, 1_000_000]));

const faults = {
  all: async (fleet: Fleet) => {
    await Promise.all(seats.map(fleet.kill));
    await Promise.all(seats.map(fleet.start));
  },
  // In the full run, the peers prune the blocks that this validator lacks, so it needs a snapshot.
  down: async (fleet: Fleet, seat: number) => {
    await fleet.kill(seat);
    await wait(runMs / 20);
    await fleet.start(seat);
  },
  kill: async (fleet: Fleet, seat: number) => {
    await fleet.kill(seat);
    await fleet.start(seat);
  },
  freeze: async (fleet: Fleet, seat: number) => {
    const pid = fleet.pid(seat);
    process.kill(pid, 'SIGSTOP');
    await wait(Math.min(20_000, runMs / 40));
    process.kill(pid, 'SIGCONT');
  },
};
const restarts = ['all', 'down', 'kill', 'freeze'] as const;

const diskOf = (usage: Usage): number => diskParts.reduce((sum, part) => sum + usage[part], 0);

/**
 * A disk that kept everything would grow by 29% between the last two windows. Compactions and the number of blocks
 * a second, which follows the computer's load, move a level disk by less than half of that. Live memory varies
 * little, but resident memory also has garbage. A short run ends before anything is level, so it has only limits.
 */
function sizeProblems(samples: readonly Usage[]): string[] {
  const sizes = [
    { what: 'the disk', bytes: samples.map(diskOf), growthMax: 0.15, mebibytesMax: 128 },
    {
      what: 'live memory',
      bytes: samples.map(({ live }) => live),
      growthMax: 0.05,
      mebibytesMax: 384,
    },
    {
      what: 'resident memory',
      bytes: samples.map(({ resident }) => resident),
      growthMax: 0.15,
      mebibytesMax: 1_024,
    },
  ];
  return sizes.flatMap(({ what, bytes, growthMax, mebibytesMax }) => [
    ...limitProblems(what, bytes, mebibytesMax * mebibyte),
    ...(minutes >= 45 ? levelProblems(what, bytes, growthMax) : []),
  ]);
}

test('payments apply once, and a network stops growing', async () => {
  vi.stubEnv('ANWANSI_HISTORY_KEEP_DAYS', '0.001');
  vi.stubEnv('ANWANSI_BLOBS_KEEP_DAYS', '0.001');
  vi.stubEnv('ANWANSI_BLOBS_QUOTA_BYTES', `${quotaBytes}`);
  const program = await buildBank();
  const probe = usageProbe();
  const smallWindows = new URL('../../support/soak/small-windows.ts', import.meta.url).href;
  const fleet = await startFleet(4, {
    epochMs: 30_000,
    readyMsMax: 240_000,
    nodeOptions: [...probe.nodeOptions, '--import', smallWindows],
    onLog: probe.onLog,
  });
  onTestFinished(async () => {
    await Promise.all(seats.map(fleet.kill));
    await fleet.remove();
  });
  const session = (order: readonly number[]) => ({
    node: createClient({ nodes: order.map((seat) => ({ url: fleet.client(seat).url })) }),
    trust: 'dev' as const,
  });
  const tables = await openTables(session(seats));
  await tables.create('bank', { program });
  const writer = await openTable(bank, { ...session(seats), table: 'bank' });
  const reader = await openTable(bank, { ...session(seats.toReversed()), table: 'bank' });
  await writer.open([...opening].map(([id, cents]) => ({ id, value: { cents } })));
  const load = startLoad({ writer, reader }, [...opening.keys()], seed);
  onTestFinished(load.stop);

  const beganMs = performance.now();
  const elapsedMs = (): number => performance.now() - beganMs;
  const say = (text: string): void => console.log(`${Math.round(elapsedMs() / 1_000)} s: ${text}`);
  const problems: string[] = [];

  // A restart would hide a leak of memory, so the later faults only freeze a process.
  const injectFaults = async (): Promise<void> => {
    const random = chance(seed, 'faults');
    for (let turn = 0; turn < restarts.length || elapsedMs() < 0.9 * runMs; turn++) {
      await wait(runMs / 60 + random.below(runMs / 60));
      const mayRestart = turn < restarts.length || elapsedMs() < 0.35 * runMs;
      const name = mayRestart ? restarts[turn % restarts.length]! : 'freeze';
      const seat = random.below(seats.length);
      say(`fault ${name}${name === 'all' ? '' : ` of validator ${seat}`}`);
      await faults[name](fleet, seat).catch((error) => problems.push(`${name}: ${error}`));
      if (!mayRestart) await wait(runMs / 10);
    }
  };

  const rowSamples: RowSample[] = [];
  const sampleRows = async (): Promise<void> => {
    const keys = (await all(await tables.rows('bank'))).map(({ key }) => key);
    const countOf = (pattern: RegExp): number => keys.filter((key) => pattern.test(key)).length;
    const sinceMs = (load.events.at(-1)?.emittedMs ?? 0) - 2 * lifetimeMs;
    const sample = {
      ids: countOf(/^_ids:.*\//),
      events: countOf(/^_events:.*\//),
      paid: load.events.length,
      recent: load.events.filter(({ emittedMs }) => emittedMs >= sinceMs).length,
    };
    rowSamples.push(sample);
    say(`rows ${JSON.stringify(sample)}`);
  };
  const usages = seats.map((): Usage[] => []);
  const sampleUsage = async (seat: number): Promise<void> => {
    if (!fleet.running().includes(seat)) return;
    const usage = await probe.measure(fleet, seat);
    usages[seat]!.push(usage);
    const sizes = [...diskParts, 'live', 'resident'] as const;
    const text = sizes.map((name) => `${name} ${(usage[name] / mebibyte).toFixed(1)}`).join(', ');
    const blocks = `blocks ${usage.historyStart} to ${usage.height}`;
    say(
      `validator ${seat}, epoch ${usage.epoch}, ${blocks}, MiB: disk ${(diskOf(usage) / mebibyte).toFixed(1)}, ${text}`,
    );
  };
  const ofEach = (check: (samples: readonly Usage[]) => string[]): string[] =>
    seats.flatMap((seat) => check(usages[seat]!).map((text) => `validator ${seat}: ${text}`));
  const progressProblems = (): string[] => [
    ...expiryProblems(rowSamples.slice(-Math.ceil(rowSamples.length / 5))),
    ...ofEach(chainProblems),
    ...ofEach((samples) => (samples.length < 15 ? ['too few samples'] : [])),
  ];

  let areFaultsOver = false;
  const injecting = injectFaults().then(() => {
    areFaultsOver = true;
  });
  // A sample that a fault holds up must not delay the others.
  const samplers = [sampleRows, ...seats.map((seat) => () => sampleUsage(seat))];
  const busy = new Set<() => Promise<void>>();
  const isDone = (): boolean =>
    elapsedMs() >= runMs && areFaultsOver && progressProblems().length === 0;
  while (!isDone() && elapsedMs() < runMs + extraMsMax) {
    for (const sample of samplers.filter((one) => !busy.has(one))) {
      busy.add(sample);
      void sample()
        .catch((error) => say(`no sample: ${`${error}`.slice(0, 120)}`))
        .finally(() => busy.delete(sample));
    }
    await wait(sampleMs);
  }
  problems.push(...progressProblems());
  await injecting;
  problems.push(...ofEach(sizeProblems));
  const ended = seats.filter((seat) => !fleet.running().includes(seat));
  for (const seat of ended)
    problems.push(`validator ${seat} ended: ${fleet.log(seat).slice(-3_000)}`);
  say(`problems before the last payments: ${JSON.stringify(problems, null, 2)}`);

  await load.drain();
  // The first ids are gone by now, and a retry must not take that for a new payment.
  const late = await Promise.all(Array.from({ length: 20 }, (_, number) => load.settle(number)));
  // This write follows every payment, so its version has the closing balances.
  const { version } = await writer.open([{ id: 'last', value: { cents: 0 } }]);
  await load.readUpTo(version);
  const rows = await all(await tables.rows<{ cents: number }>('bank', version));
  const closing = new Map(
    rows.map(({ key, value }) => [key.replace('accounts:', ''), value.cents]),
  );
  problems.push(...load.problems, ...paymentProblems({ ...load, opening, closing }));
  const { sent, replies, events, counts } = load;
  say(`${sent.length} payments, ${replies.size} replies, ${events.length} events`);
  say(`outcomes of attempts: ${JSON.stringify(counts)}`);
  expect(problems.slice(0, 40)).toEqual([]);
  expect(late).toContain('expired');
  expect(counts.repeated, 'retries got the first reply').toBeGreaterThan(0);
});
