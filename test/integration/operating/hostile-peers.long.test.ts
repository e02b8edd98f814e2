// Goal: hostile peers cannot stop a validator, fill its memory, or make it drop an honest peer.
// Method: four validator processes and an observer run a steady workload, first alone, and then for five
// minutes against the 16 peers of `test/support/network/hostile/`. One validator is killed on the way.
// Finality is reported, not asserted; its median should be at most three times that of the quiet run.
// SEED selects the attacks' order and bytes. To find a cause, HOSTILE_SECONDS shortens the attack, and
// HOSTILE_ONLY selects attacks by a regular expression. RULES sets the rules of both networks.
// The logs stay in `reports/hostile/`.
// A hostile writer gets a network of its own, where the pauses of the validators are reported too.
import { spawn } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { wait } from '../../../node/base/async.ts';
import {
  answerCountMax,
  attestAnswerCountMax,
  type BudgetLimit,
  connectionCountMax,
  handshakeCountMax,
  repeatCountMax,
  requestBytesMax,
  seenCountMax,
  strangersHeldBytesMax,
} from '../../../node/validator/network/limits.ts';
import { peerIdOf } from '../../../node/validator/network/peers/dial-peers.ts';
import { hex } from '../../../protocol/bytes.ts';
import { networkId } from '../../../protocol/ledger/genesis.ts';
import { blobBlockBytes } from '../../../protocol/params.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { rounds, someOf } from '../../support/effort.ts';
import { attacks } from '../../support/network/hostile/attacks.ts';
import {
  type AttackPlan,
  answerKinds,
  guestIdCount,
  hostilePeerCount,
  identitySeed,
} from '../../support/network/hostile/peer.ts';
import {
  observer,
  runWorkload,
  seats,
  startTargetNetwork,
  type TargetNetwork,
  victim,
  type WorkloadResult,
} from '../../support/network/hostile/target-network.ts';
import { hostileWrites } from '../../support/network/hostile/writer.ts';
import { until } from '../../support/until.ts';

const seed = Number(process.env.SEED ?? 1);
const durationMs = 1_000 * Number(process.env.HOSTILE_SECONDS ?? rounds(300, 30));
const only = process.env.HOSTILE_ONLY ?? '';
/** The stores that are limited by age need this long to fill, and all attacks to have their turn. */
const isFullLength = durationMs >= 300_000 && only === '';
const windowCount = 10;
const writerMsMax = 1_200_000;

const mebibyte = 1024 * 1024;
/** What strangers can add to the memory that is in use. */
const addedBytesMax = sum([
  // The held bytes of all strangers (W113).
  strangersHeldBytesMax,
  // The ids and the delivery records of gossip (W117).
  seenCountMax * 512,
  // The payloads that were validated or accepted recently (W8).
  2 * repeatCountMax * 128,
  // The strangers' answer slots for `sync` and for the rest. No answer here is longer than a blob's block.
  2 * answerCountMax * blobBlockBytes,
  attestAnswerCountMax * requestBytesMax,
  // Two reads of each socket, and the objects of its connection (W115, W116).
  (connectionCountMax + 2 * handshakeCountMax) * 192 * 1024,
]);
/** A node lets its heap grow to four times what is in use before it collects garbage (node/base/heap.ts). */
const addedResidentBytesMax = 4 * addedBytesMax;
/** Held bytes come and go, so the least memory of each period is compared. The chain grows too. */
const growthBytesMax = 24 * mebibyte;

const rules = Number(process.env.RULES ?? defaultRules);

test.each(['open', 'closed'])('hostile peers do no harm: %s network', async (kind) => {
  const isClosed = kind === 'closed';
  const network = await startTargetNetwork(rules, isClosed ? await guestIds() : null);
  const { fleet, ids, lines } = network;
  let stopGang = (): void => undefined;
  onTestFinished(async () => {
    await fleet.remove();
    stopGang();
    writeReport(`${kind}.jsonl`, lines.map((one) => JSON.stringify(one)).join('\n'));
  });

  const warmUp = await runWorkload(network, 5_000);
  const quiet = await runWorkload(network, durationMs / 5);
  const quietResident = Math.max(...(await Promise.all(seats.map(fleet.memory))));
  const quietLive = Math.max(...(await Promise.all(seats.map(network.liveBytes))));
  const quietLineCount = lines.length;

  const gang = startGang({
    seed,
    network: hex(networkId(fleet.layout.genesis)),
    blob: network.blob,
    isClosed,
    ports: fleet.layout.seats.map(({ ports }) => ports.network),
    durationMs,
    only,
  });
  stopGang = gang.stop;
  await until('the hostile peers have started', () => Object.keys(gang.counts()).length > 0);
  const [attacked, watched] = await Promise.all([runWorkload(network, durationMs), watch(network)]);
  const attackLines = lines.slice(quietLineCount);
  const bans = attackLines.filter(({ msg }) => msg === 'peer temporarily banned');
  const exceeded = await addExcesses(network, seats, watched.exceeded);
  const kinds = [...attacks.map(({ name }) => name), ...answerKinds.map((one) => `answer: ${one}`)];
  const unsent = kinds.filter((name) => !(name in gang.counts()));
  writeReport(`${kind}-attacks.json`, JSON.stringify(gang.counts(), null, 2));
  const inMebibytes = (values: readonly number[]) =>
    values.map((bytes) => Math.round(bytes / mebibyte)).join(' ');
  console.log(
    [
      `${kind} network, rules ${rules}, seed ${seed}, ${durationMs / 1_000} s of attack`,
      finality('transfers', quiet, attacked),
      finality('jobs', quiet, attacked),
      finality('orders', quiet, attacked),
      `seat 0 used ${quiet.busyPercent}% of a core when quiet, and ${attacked.busyPercent}% under attack`,
      `the observer was at most ${watched.lagMax} blocks behind`,
      `seat ${victim} voted ${watched.restartMs} ms after its restart`,
      `${kinds.length - unsent.length} of ${kinds.length} kinds of attack, on ${gang.counts()['(connections)']} connections`,
      `${bans.length} bans; limits exceeded: ${JSON.stringify(exceeded)}`,
      `MiB in use: ${inMebibytes([quietLive])} when quiet, up to ${inMebibytes([addedBytesMax])} more allowed`,
      ...seats.map((seat) => `  seat ${seat}: ${inMebibytes(watched.live[seat]!)}`),
      `MiB resident: ${inMebibytes([quietResident])} when quiet, at most ${inMebibytes(watched.resident)}`,
    ].join('\n'),
  );

  expect(gang.failure(), 'the hostile peers').toBeNull();
  expect(fleet.running().toSorted()).toEqual([...seats, observer]);
  expect.soft([warmUp, quiet, attacked].flatMap(({ failures }) => failures)).toEqual([]);
  expect
    .soft(attackLines.filter(({ level }) => level === 'error' || level === 'fatal'))
    .toEqual([]);

  const losses = attackLines.filter(
    ({ msg, peer }) =>
      ids.includes(peer!) && /disconnected|banned|closed|refused|rejected/.test(msg),
  );
  const ofKill = ({ msg, peer }: (typeof lines)[number]) =>
    msg === 'disconnected' && peer === ids[victim];
  expect.soft(losses.filter((line) => !ofKill(line))).toEqual([]);
  const witnesses = losses.filter(ofKill).map(({ machine }) => machine);
  expect.soft(witnesses.toSorted(), 'each lost the killed seat once').toEqual([0, 1, 2, observer]);
  expect.soft(watched.missing).toEqual([]);
  const { height } = (await fleet.client(0).status()).final;
  await until(
    'the observer has caught up',
    async () => (await heightOf(network, observer)) >= height,
  );

  expect.soft(Math.max(...watched.live.flat())).toBeLessThan(quietLive + addedBytesMax);
  expect.soft(Math.max(...watched.resident)).toBeLessThan(quietResident + addedResidentBytesMax);
  if (!isFullLength) return;
  for (const live of watched.live.slice(0, victim)) {
    const growth = Math.min(...live.slice(-3)) - Math.min(...live.slice(-6, -3));
    expect.soft(growth).toBeLessThan(growthBytesMax);
  }
  expect.soft(unsent).toEqual([]);
  expect.soft(bans.length).toBeGreaterThan(0);
  // On a slow machine, the strangers' time runs out before their streams, which have a quick test.
  for (const limit of ['bytes', 'messages', 'connections'] as const)
    expect.soft(exceeded[limit], limit).toBeGreaterThan(0);
});

test.each(someOf([8, 7]))('a hostile writer stops no votes: rules %i', async (rules) => {
  const network = await startTargetNetwork(rules, null, 'pause');
  const { fleet, lines } = network;
  onTestFinished(async () => {
    await fleet.remove();
    writeReport(`writer-${rules}.jsonl`, lines.map((one) => JSON.stringify(one)).join('\n'));
  });
  const pausesSince = (from: number): string => {
    const own = lines.slice(from).filter(({ machine }) => machine !== observer);
    const longest = (field: 'cpuMs' | 'wallMs'): number =>
      Math.round(Math.max(0, ...own.map((line) => line[field] ?? 0)));
    return `longest pause ${longest('cpuMs')} ms of the thread's CPU time, ${longest('wallMs')} ms by the clock`;
  };
  const writes = await hostileWrites(fleet);
  const warmUp = await runWorkload(network, 5_000);
  const quietFrom = lines.length;
  const quiet = await runWorkload(network, durationMs / 5);
  console.log(`quiet: ${pausesSince(quietFrom)}`);

  const attackFrom = lines.length;
  const ended = new AbortController();
  const workload = runWorkload(network, writerMsMax, ended.signal);
  try {
    for (const { name, run, expected, mayExpire } of writes.filter(({ name }) =>
      name.match(only),
    )) {
      const from = lines.length;
      const ends = mayExpire ? [expected, 'expired'] : [expected];
      expect.soft(await run(), name).toBeOneOf(ends);
      console.log(`${name}: ${pausesSince(from)}`);
    }
  } finally {
    ended.abort();
  }
  const attacked = await workload;
  const report = [
    `hostile writer: ${pausesSince(attackFrom)}`,
    finality('transfers', quiet, attacked),
    finality('jobs', quiet, attacked),
    finality('orders', quiet, attacked),
  ];
  console.log(report.join('\n'));
  expect(fleet.running().toSorted()).toEqual([...seats, observer]);
  expect([warmUp, quiet, attacked].flatMap(({ failures }) => failures)).toEqual([]);
  expect(lines.filter(({ level }) => level === 'error' || level === 'fatal')).toEqual([]);
});

function writeReport(name: string, text: string): void {
  const folder = join(packageRoot, 'reports', 'hostile');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, name), `${text}\n`);
}

function guestIds(): Promise<string[]> {
  const seeds = Array.from({ length: hostilePeerCount * guestIdCount }, (_, at) =>
    identitySeed(seed, at % hostilePeerCount, Math.floor(at / hostilePeerCount)),
  );
  return Promise.all(seeds.map(peerIdOf));
}

/** Starts the hostile peers at a low priority, so that they do not just take the validators' cores. */
function startGang(plan: AttackPlan) {
  const script = join(packageRoot, 'test/support/network/hostile/gang-process.ts');
  const child = spawn('nice', ['-n', '5', process.execPath, script, JSON.stringify(plan)], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  let counts: Record<string, number> = {};
  child.on('message', (latest: typeof counts) => {
    counts = latest;
  });
  return {
    counts: () => counts,
    failure: () => child.exitCode ?? child.signalCode,
    stop: () => void child.kill('SIGKILL'),
  };
}

/** Samples the nodes during the attack, and restarts the victim. */
async function watch(network: TargetNetwork) {
  const { fleet } = network;
  const startMs = performance.now();
  const live = seats.map((): number[] => []);
  const resident = seats.map(() => 0);
  const missing: string[] = [];
  let exceeded: Excesses = { bytes: 0, messages: 0, streams: 0, connections: 0 };
  let lagMax = 0;
  let isDown = false;
  let restarting: Promise<number> | undefined;
  const isUp = (machine: number): boolean => machine !== victim || !isDown;

  for (let window = 1; window <= windowCount; window++) {
    if (window === windowCount / 2) {
      exceeded = await addExcesses(network, [victim], exceeded);
      isDown = true;
      restarting = restart(network).finally(() => {
        isDown = false;
      });
      restarting.catch(() => undefined);
    }
    const up = [...seats, observer].filter(isUp);
    const upSeats = seats.filter(isUp);
    while (performance.now() < startMs + (window * durationMs) / windowCount) {
      for (const seat of upSeats)
        resident[seat] = Math.max(resident[seat]!, await fleet.memory(seat));
      const [ahead, behind] = await Promise.all([0, observer].map((one) => heightOf(network, one)));
      lagMax = Math.max(lagMax, ahead! - behind!);
      await wait(500);
    }
    for (const machine of up) {
      const connected = await network.honestPeersOf(machine);
      for (const other of up)
        if (other !== machine && !connected.includes(other))
          missing.push(`${machine} lacks ${other} in window ${window}`);
    }
    for (const seat of upSeats) live[seat]!.push(await network.liveBytes(seat));
  }
  return { live, resident, missing, exceeded, lagMax, restartMs: Math.round(await restarting!) };
}

/** Returns the milliseconds from the start of the new process until its vote is in a certificate. */
async function restart(network: TargetNetwork): Promise<number> {
  const { fleet } = network;
  await fleet.kill(victim);
  await wait(2_000);
  // Hostile peers replay the old votes, so only a block from after the restart proves a new one.
  const { view } = await fleet.client(0).status();
  const { epoch } = await fleet.client(0).header('final');
  const startMs = performance.now();
  await network.start(victim);
  await until('the restarted validator votes', async () => {
    // The newest final block may not be stored yet.
    const block = await fleet
      .client(0)
      .block('final')
      .catch(() => null);
    if (block === null) return false;
    const { header, signers } = block;
    const { seat } = await fleet.client(victim).status();
    return (header.epoch > epoch || header.view > view) && signers?.includes(seat!) === true;
  });
  const tookMs = performance.now() - startMs;
  await until(
    'the restarted validator has all its peers',
    async () => (await network.honestPeersOf(victim)).length === seats.length,
  );
  return tookMs;
}

type Excesses = Record<BudgetLimit, number>;

async function addExcesses(
  { metric }: TargetNetwork,
  machines: readonly number[],
  before: Excesses,
): Promise<Excesses> {
  const total = { ...before };
  for (const limit of Object.keys(total) as BudgetLimit[])
    for (const seat of machines)
      total[limit] += await metric(seat, `anwansi_peer_budget_exceeded_total{limit="${limit}"}`);
  return total;
}

async function heightOf({ fleet }: TargetNetwork, machine: number): Promise<number> {
  return (await fleet.client(machine).status()).final.height;
}

function finality(
  what: 'transfers' | 'jobs' | 'orders',
  quiet: WorkloadResult,
  attacked: WorkloadResult,
) {
  const percentile = ({ [what]: times }: WorkloadResult, share: number): number =>
    Math.round(times.toSorted((a, b) => a - b)[Math.floor(share * times.length)] ?? NaN);
  const text = (result: WorkloadResult): string =>
    `median ${percentile(result, 0.5)} ms, 95th percentile ${percentile(result, 0.95)} ms, of ${result[what].length}`;
  const ratio = (percentile(attacked, 0.5) / percentile(quiet, 0.5)).toFixed(1);
  return `${what}: quiet ${text(quiet)}; attacked ${text(attacked)}; ${ratio} times the quiet median`;
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
