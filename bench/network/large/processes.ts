/** Measures whole networks of real processes: a block, and jobs of a given length. */
import { readFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { wait } from '../../../node/base/async.ts';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { run } from '../../../node/client/index.ts';
import { transactionMessage } from '../../../protocol/account/transaction.ts';
import { networkId } from '../../../protocol/ledger/genesis.ts';
import { auditReceipt } from '../../../protocol/receipt/job/audit.ts';
import { devAccountSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { longTimeouts } from '../../../test/support/nodes/large-genesis.ts';
import { type Fleet, startFleet } from '../../../test/support/nodes/process-network.ts';
import { primesItemWidth, programFile } from '../../jobs/job.ts';
import type { Effort } from '../../support/benchmark.ts';
import { childrenCpu, mean } from '../../support/measure.ts';
import { jobSubtasks } from './jobs.ts';

const waitMsMax = 600_000;
/** Blocks times seats after which most of a node's code is compiled. */
const warmVoteCount = 800;

export type ProcessJob = {
  /** The processor time of one execution in the sandboxes, and of all processes together. */
  readonly workMs: number;
  readonly allMs: number;
  /** The processor time of one node, without its sandboxes. */
  readonly nodeMs: number;
  readonly fuel: number;
};

export type ProcessCosts = {
  readonly blockMs: number;
  /** One node's time for the same job that the simulated seats run. */
  readonly jobMs: number;
  /** That job, and the longer ones. */
  readonly jobs: readonly ProcessJob[];
};

/**
 * These processes get a shorter warm-up than the node among simulated seats, which raises their cost.
 * @param lengthsMs - The approximate work of the longer jobs, in ascending order.
 */
export async function measureProcesses(
  seats: number,
  lengthsMs: readonly number[],
  effort: Effort,
): Promise<ProcessCosts> {
  // Shared cores stretch a job, which would pay for more heartbeats than with a core for each seat.
  const heartbeatMs = 2_000 * Math.min(Math.ceil(seats / availableParallelism()), 4);
  const parameters = { ...longTimeouts, heartbeatMs };
  const fleet = await startFleet(seats, { parameters, readyMsMax: waitMsMax });
  try {
    // Chain time begins at the genesis, before the processes have started.
    const signal = AbortSignal.timeout(waitMsMax);
    while (Date.now() - (await fleet.client(0).status()).final.timeMs > heartbeatMs + 3_000)
      await wait(200, signal);
    await measureBlocks(fleet, effort.runs(warmVoteCount / seats));
    const blockMs = await measureBlocks(fleet, 20);
    const short: ProcessJob[] = [];
    while (short.length < effort.runs(4)) short.push(await measureJob(fleet, jobSubtasks));
    const jobs = short.slice(-1);
    let items = jobSubtasks;
    for (const lengthMs of lengthsMs) {
      items = Math.ceil((items * lengthMs) / jobs.at(-1)!.workMs);
      jobs.push(await measureJob(fleet, items));
    }
    return {
      blockMs,
      jobMs: mean(short.slice(short.length >> 1).map(({ nodeMs }) => nodeMs)),
      jobs,
    };
  } finally {
    await fleet.remove();
  }
}

async function measureBlocks(fleet: Fleet, count: number): Promise<number> {
  const seats = fleet.machines.length;
  const client = fleet.client(0);
  const keys = nativeKeys(devAccountSeed(1));
  const actions = [{ kind: 'transfer', to: new Uint8Array(32), tokens: 1n } as const];
  const common = { network: networkId(fleet.layout.genesis), account: keys.publicKey, actions };
  const height = async (): Promise<number> => (await client.status()).final.height;
  const first = await height();
  const before = childrenCpu();
  for (let sent = 0; sent < count; sent++) {
    const now = Date.now();
    const transaction = { ...common, nonce: BigInt(now), latestMs: now + 30_000, price: 100n };
    await client.submitTransaction({
      transaction,
      signature: keys.sign(transactionMessage(transaction)),
    });
    // Far enough apart for a block each. Polling for the height would cost the node time.
    await wait(15 * seats);
  }
  return (childrenCpu().allMs - before.allMs) / ((await height()) - first) / seats;
}

/** From submission to the verified receipt. The submitter is not counted. */
async function measureJob(fleet: Fleet, items: number): Promise<ProcessJob> {
  const client = fleet.client(0);
  let before = childrenCpu();
  const submit: typeof client.submit = (...request) => {
    before = childrenCpu();
    return client.submit(...request);
  };
  const { receipt } = await run(await readFile(programFile('primes')), {
    node: { ...client, submit },
    params: { from: 0, to: items * primesItemWidth },
    subtasks: jobSubtasks,
    signal: AbortSignal.timeout(waitMsMax),
  });
  const after = childrenCpu();
  const allMs = after.allMs - before.allMs;
  const nodesMs = after.directMs - before.directMs;
  const { assurance, lanes } = auditReceipt(receipt, devTrust);
  return {
    workMs: (allMs - nodesMs) / assurance!.perLane,
    allMs,
    nodeMs: nodesMs / fleet.machines.length,
    fuel: lanes!.reduce((sum, { claim }) => sum + Number(claim!.mapFuel), 0),
  };
}
