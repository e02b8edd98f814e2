/** Measure the processor time of networks of real processes: for a block, and for a heavy job. */
import { readFile } from 'node:fs/promises';
import { wait } from '../node/async.ts';
import { runJob } from '../node/client/jobs/generator.ts';
import { nativeKeys } from '../node/crypto.ts';
import { transactionMessage } from '../protocol/account/transaction.ts';
import { utf8 } from '../protocol/bytes.ts';
import { networkId } from '../protocol/ledger/genesis.ts';
import { auditReceipt } from '../protocol/receipt/job/audit.ts';
import { devAccountSeed } from '../protocol/receipt/trust/dev-keys.ts';
import { devTrust } from '../protocol/receipt/trust/trust.ts';
import { defaultRules } from '../protocol/versions.ts';
import { type Fleet, startFleet } from '../test/support/nodes/process-network.ts';
import type { Benchmark, Effort, Row } from './benchmark.ts';
import { programFile } from './job.ts';
import { childrenCpu, paired, selfCpuMs, spread } from './measure.ts';
import { plainItem, plainProgram } from './plain.ts';

const sizes = (process.env.BENCH_SEATS ?? '4,7,16').split(',').map(Number);
const queens = Number(process.env.BENCH_QUEENS ?? 15);
/** Milliseconds for which transfers are sent in one repetition. */
const transfersMs = 3_000;
/** Blocks times seats after which the code of a node is compiled: before, it takes half as long again. */
const warmVoteCount = 800;
/** All nodes share the cores of one machine: a seat that is late for that must not be replaced. */
const slowProbeMs = 600_000;
const parameters = {
  viewTimeoutMs: 5_000,
  commitWindowMs: slowProbeMs,
  revealWindowMs: slowProbeMs,
};

async function run(effort: Effort): Promise<readonly Row[]> {
  const rows: Row[] = [];
  for (const seats of sizes) {
    const fleet = await startFleet(seats, {
      rules: defaultRules,
      parameters,
      readyMsMax: slowProbeMs,
    });
    try {
      await caughtUp(fleet);
      rows.push(await blockRow(fleet, effort.runs(2)), await jobRow(fleet, effort.runs(2)));
    } finally {
      await fleet.remove();
    }
  }
  return rows;
}

/** The time of the chain begins at its genesis, before the processes have started. */
async function caughtUp(fleet: Fleet): Promise<void> {
  const signal = AbortSignal.timeout(120_000);
  while (Date.now() - (await fleet.client(0).status()).final.timeMs > 5_000)
    await wait(200, signal);
}

/** `act` runs once more before, to warm up, which is not counted. */
async function repeated<T>(
  runs: number,
  act: (isWarmUp: boolean) => Promise<T>,
): Promise<readonly T[]> {
  const taken: T[] = [];
  for (let run = 0; run <= runs; run++) taken.push(await act(run === 0));
  return taken.slice(1);
}

const mean = <T>(all: readonly T[], figure: (one: T) => number): number =>
  all.reduce((sum, one) => sum + figure(one), 0) / all.length;

/** What the nodes and their sandboxes take from now on, and the blocks that become final. */
async function startMeter(fleet: Fleet) {
  const height = async (): Promise<number> => (await fleet.client(0).status()).final.height;
  const [first, before] = [await height(), childrenCpu()];
  return async () => {
    const { allMs, directMs } = childrenCpu();
    const blocks = (await height()) - first;
    return { allMs: allMs - before.allMs, nodesMs: directMs - before.directMs, blocks };
  };
}

async function blockRow(fleet: Fleet, runs: number): Promise<Row> {
  const seats = fleet.machines.length;
  const [client, keys] = [fleet.client(0), nativeKeys(devAccountSeed(1))];
  const actions = [{ kind: 'transfer', to: new Uint8Array(32), tokens: 1n } as const];
  const common = { network: networkId(fleet.layout.genesis), account: keys.publicKey, actions };
  // Far enough apart for a block each, and by the clock: asking for the height would cost the node.
  const pauseMs = 20 + 15 * seats;
  const count = Math.ceil(transfersMs / pauseMs);
  let nonce = 1n;
  const taken = await repeated(runs, async (isWarmUp) => {
    const meter = await startMeter(fleet);
    for (let sent = 0; sent < (isWarmUp ? warmVoteCount / seats : count); sent++) {
      const transaction = { ...common, nonce: nonce++, latestMs: Date.now() + 30_000, price: 100n };
      const signature = keys.sign(transactionMessage(transaction));
      await client.submitTransaction({ transaction, signature });
      await wait(pauseMs);
    }
    return meter();
  });
  const each = taken.map(({ allMs, blocks }) => allMs / blocks / seats);
  return {
    what: `n = ${seats}: a block, for one node`,
    unit: 'ms',
    figure: spread(each),
    note: `${count} transfers in ${mean(taken, ({ blocks }) => blocks).toFixed(0)} blocks`,
  };
}

async function jobRow(fleet: Fleet, runs: number): Promise<Row> {
  const program = await readFile(programFile('nqueens'));
  const node = fleet.client(0);
  const taken = await repeated(runs, async (isWarmUp) => {
    const params = JSON.stringify({ size: isWarmUp ? queens - 1 : queens });
    let [items, perLane] = [0, 0];
    let meter = await startMeter(fleet);
    const signal = AbortSignal.timeout(slowProbeMs);
    for await (const event of runJob({ program, params }, { node, signal })) {
      if (event.kind === 'prepared') items = event.items;
      if (event.kind === 'submitting') meter = await startMeter(fleet);
      if (event.kind !== 'ended') continue;
      if (event.verdict !== 'verified') throw new Error(`the job is not verified: ${event.reason}`);
      perLane = auditReceipt(event.receipt!, devTrust).assurance!.perLane;
    }
    const used = await meter();
    const item = plainItem('nqueens', utf8(params));
    const { map } = plainProgram('nqueens', utf8(params));
    const beforeMs = selfCpuMs();
    for (let at = 0; at < items; at++) map(item(at));
    const plainMs = selfCpuMs() - beforeMs;
    return { ...used, plainMs, perLane };
  });
  const { perLane } = taken[0]!;
  const what = `n = ${fleet.machines.length}, l = ${perLane}: ${queens} queens, the whole network`;
  const peer = {
    name: 'l times the plain program',
    values: taken.map(({ plainMs }) => perLane * plainMs),
  };
  const [nodesMs, blocks] = [mean(taken, (one) => one.nodesMs), mean(taken, (one) => one.blocks)];
  return {
    ...paired(
      what,
      'ms',
      taken.map(({ allMs }) => allMs),
      peer,
    ),
    note: `${nodesMs.toFixed(0)} ms outside of the sandboxes, in ${blocks.toFixed(0)} blocks`,
  };
}

export const heavy: Benchmark = {
  name: 'heavy',
  question: 'What processor time does a block take, and a heavy job beyond its executions?',
  run,
};
