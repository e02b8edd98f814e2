/** Measures one real node among simulated seats, in each of its roles. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { wait } from '../../../node/base/async.ts';
import { nativeKeys, nativeSuite } from '../../../node/base/crypto.ts';
import { createExecutor } from '../../../node/sandbox/executor/pool.ts';
import { openBlobStore } from '../../../node/validator/storage/blobs/blobs.ts';
import { signedTransactionCodec } from '../../../protocol/account/transaction.ts';
import { ledgerRules } from '../../../protocol/ledger/chain.ts';
import { contractsOf } from '../../../protocol/ledger/contract-calls.ts';
import { devAccountSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { presenceMs } from '../../../protocol/replica/presence.ts';
import { signedTransfer } from '../../../test/support/ledger/transactions.ts';
import { largeGenesis } from '../../../test/support/nodes/large-genesis.ts';
import { programFile } from '../../jobs/job.ts';
import type { Effort } from '../../support/benchmark.ts';
import { mean } from '../../support/measure.ts';
import { type ClaimSource, defaultPlan, jobSubtasks, playJob } from './jobs.ts';
import type { NodeCosts } from './model.ts';
import { SimulatedPeers } from './peers.ts';
import { SimulatedSeats } from './seats.ts';

/** One process signs for all other seats, so the node must never give up on them. */
const parameters = {
  stepMinMs: 10,
  heartbeatMs: 2_800,
  viewTimeoutMs: 600_000,
  viewTimeoutMaxMs: 600_000,
};
const payer = nativeKeys(devAccountSeed(1));
const idleSeconds = 2;

export type RoleCosts = NodeCosts & {
  /** A block in which the node is one of the two collectors; null if there are none. */
  readonly collectorMs: number | null;
};

export function measureOneNode(
  checkout: string,
  count: number,
  effort: Effort,
): Promise<RoleCosts> {
  return withOneNode(checkout, count, (seats, source) => measureRoles(seats, source, effort));
}

/** Measures only the `blockMs` of `measureOneNode`. */
export function measureBlockMs(checkout: string, count: number, effort: Effort): Promise<number> {
  return withOneNode(
    checkout,
    count,
    async (seats) => (await measureBlocks(seats, effort)).blockMs,
  );
}

async function withOneNode<T>(
  checkout: string,
  count: number,
  measure: (seats: SimulatedSeats, source: ClaimSource) => Promise<T>,
): Promise<T> {
  const { genesis, keys } = await largeGenesis(count, parameters);
  const rules = ledgerRules(genesis, nativeSuite, contractsOf(genesis));
  const directory = await mkdtemp(join(tmpdir(), 'anwansi-bench-'));
  const blobs = await openBlobStore({
    directory: join(directory, 'simulated'),
    quotaBytes: 2 ** 30,
  });
  const executor = await createExecutor({ readable: [directory] });
  const peers = new SimulatedPeers(rules);
  let announcing: NodeJS.Timeout | undefined;
  try {
    const program = await blobs.put(await readFile(programFile('primes')));
    await peers.start(checkout, directory);
    const seats = new SimulatedSeats(rules, keys, peers);
    await seats.jump((view) => !seats.leads(view, 2));
    if (peers.isDirected) {
      for (let seat = 1; seat < count; seat++) await seats.announce();
      announcing = setInterval(() => void seats.announce(), presenceMs(count) / count);
    }
    const costs = await measure(seats, { blobs, executor, program });
    if (peers.isDirected && peers.directVoteCount === 0)
      throw new Error('the node did not use collectors');
    return costs;
  } finally {
    clearInterval(announcing);
    await peers.stop();
    await executor.close();
    await blobs.close();
    await rm(directory, { recursive: true, force: true });
  }
}

/** The node's processor time for a block with one transfer. */
async function transferMs(seats: SimulatedSeats): Promise<number> {
  const { peers, chain } = seats;
  const beforeMs = peers.report!.cpuMs;
  const fields = {
    nonce: BigInt(chain.header.height),
    latestMs: chain.header.timeMs + 59_000,
    price: 100n,
  };
  const signed = signedTransfer(payer, new Uint8Array(32), chain, fields);
  await peers.gossip('jobs', signedTransactionCodec.encode(signed));
  await seats.block([{ kind: 'transaction', signed }]);
  return peers.report!.cpuMs - beforeMs;
}

/** Means, because garbage collection is part of the cost. The first half of the runs warms up. */
async function sample(runsMax: number, msMax: number, act: () => Promise<number>): Promise<number> {
  const values: number[] = [];
  const endMs = Date.now() + msMax;
  while (values.length < runsMax && Date.now() < endMs) values.push(await act());
  return mean(values.slice(values.length >> 1));
}

async function measureBlocks(
  seats: SimulatedSeats,
  effort: Effort,
): Promise<Record<'blockMs' | 'turnMs' | 'turnShareMs', number>> {
  const voterMs = await sample(effort.runs(240), 10_000, async () => {
    while (seats.leads(seats.chain.header.view + 1, 2)) await transferMs(seats);
    return transferMs(seats);
  });
  const turnMs = await sample(effort.runs(4), 3_000, async () => {
    await seats.jump((view) => seats.leads(view + 2, 1));
    return mean([await transferMs(seats), await transferMs(seats)]);
  });
  // Once in n views the node leads, and in the view before that it is the second collector.
  const turnShareMs = (2 * (turnMs - voterMs)) / seats.keys.length;
  return { blockMs: voterMs + turnShareMs, turnMs, turnShareMs };
}

async function measureRoles(
  seats: SimulatedSeats,
  source: ClaimSource,
  effort: Effort,
): Promise<RoleCosts> {
  const { peers } = seats;
  const count = seats.keys.length;
  const { blockMs, turnMs, turnShareMs } = await measureBlocks(seats, effort);
  const jobMs = (subtasks: number, isMember: boolean, msMax: number) =>
    sample(effort.runs(12), msMax, async () => {
      const { ms, blocks } = await playJob(seats, source, { subtasks, isMember });
      return ms + blocks * turnShareMs;
    });
  const allLanesMs = await jobMs(jobSubtasks, true, 7_000);
  const drawn = defaultPlan(count).perLane / count;
  // The client of a release without collectors uses all lanes, as does any client of a small network.
  const shortJobMs = peers.isDirected
    ? drawn * (await jobMs(1, true, 3_000)) + (1 - drawn) * (await jobMs(1, false, 4_000))
    : allLanesMs;
  const beforeMs = await peers.cpuMs();
  await wait(1_000 * idleSeconds);
  return {
    seats: count,
    blockMs,
    collectorMs: peers.isDirected ? turnMs : null,
    allLanesMs,
    shortJobMs,
    idleMsPerSecond: ((await peers.cpuMs()) - beforeMs) / idleSeconds,
  };
}
