import { fileURLToPath } from 'node:url';
import { loadProgram } from '../../node/authoring/load-program.ts';
import { wait } from '../../node/base/async.ts';
import { nativeKeys, nativeSuite } from '../../node/base/crypto.ts';
import { followJob } from '../../node/client/jobs/follow.ts';
import { remoteGateway } from '../../node/client/jobs/gateway.ts';
import { type PreparedJob, prepareJob } from '../../node/client/jobs/prepare.ts';
import { countExecuted, localNode } from '../../node/embedded/local-node.ts';
import { settleReceipt } from '../../node/program/audit-result.ts';
import { folderFiles } from '../../node/program/files.ts';
import { laneItemCount } from '../../protocol/job/split.ts';
import type { JobRecord } from '../../protocol/ledger/job-record.ts';
import type { Audit } from '../../protocol/receipt/job/audit.ts';
import { devAccountSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { devTrust } from '../../protocol/receipt/trust/trust.ts';
import { defaultAdversary } from '../../protocol/sampling/plan.ts';
import { inputAt } from '../../test/support/programs/inputs.ts';
import type { Row } from '../support/benchmark.ts';
import { exactly } from '../support/measure.ts';
import type { MeasuredNetwork } from '../support/network.ts';

/** The example programs that are measured. */
export type ExampleName = 'nqueens' | 'primes' | 'wordcount';

export type JobOptions = {
  /** Name of an example program, or path of another one. */
  readonly program: string;
  readonly parameters?: string;
  readonly inputPath?: string;
  readonly subtasks?: number;
  /** Milliseconds after which the job is given up; {@link jobMsMax} unless given. */
  readonly msMax?: number;
};

/** Numbers that one item of `primes` covers below 2^34. */
export const primesItemWidth = 2 ** 19;

/** Options for exactly `items` items of a millisecond or two each. */
export function primesJob(items: number, subtasks = items): JobOptions {
  const parameters = JSON.stringify({ from: 0, to: items * primesItemWidth });
  return { program: 'primes', parameters, subtasks };
}

export const programFile = (program: ExampleName): string =>
  fileURLToPath(new URL(`../../programs/jobs/${program}/${program}.wasm`, import.meta.url));

export type MeasuredJob = {
  readonly prepared: PreparedJob;
  readonly record: JobRecord;
  readonly executedItems: number;
  /** From the options to the signed job: the input is cut, hashed and stored. */
  readonly prepareMs: number;
  /** From submit until a final block has it; until its end is final. */
  readonly orderedMs: number;
  readonly settledMs: number;
  /** Blocks from the last final one at submit to the one that settled the job. */
  readonly blocks: number;
};

/** Milliseconds after which a job is given up, and for which one network gets new ones. */
const jobMsMax = 20_000;
const networkMsMax = 12_000;

/**
 * Runs jobs one after another, at different moments between two heartbeats, after one that warms
 * up and is not counted. Ends early on a network that is slow; fails if no job has settled.
 */
export async function runJobs<T>(
  runs: number,
  runOne: (run: number) => Promise<T>,
): Promise<readonly T[]> {
  const at = performance.now();
  const jobs: T[] = [];
  await runOne(-1);
  for (let run = 0; run < runs; run++) {
    if (jobs.length > 0 && performance.now() - at > networkMsMax) break;
    await wait((run * 379) % 1_000);
    jobs.push(await runOne(run));
  }
  return jobs;
}

/** The rows, or one that says that a job timed out, so that the other rows are still measured. */
export async function orTimeoutRow(
  what: string,
  rows: () => Promise<readonly Row[]>,
): Promise<readonly Row[]> {
  try {
    return await rows();
  } catch (error) {
    if ((error as Error).name !== 'TimeoutError') throw error;
    const note = `no job settled within ${jobMsMax / 1_000} s: this machine is too busy`;
    return [{ what, unit: 'jobs', figure: exactly(0), note }];
  }
}

export async function runJob(network: MeasuredNetwork, options: JobOptions): Promise<MeasuredJob> {
  const node = network.nodes[0]!;
  const seats = node.rules.genesis.seats.length;
  const signal = AbortSignal.timeout(options.msMax ?? jobMsMax);
  const program = await loadProgram(options.program, (path) => path);
  const startedAt = performance.now();
  const denominator = defaultAdversary(seats);
  const files = folderFiles(network.scratch);
  const gateway = await remoteGateway(localNode(network).node, { files, signal });
  const executed = countExecuted(network.nodes);
  const keys = nativeKeys(devAccountSeed(0));
  const prepared = await prepareJob(
    {
      program,
      parameters: options.parameters ?? '',
      input: options.inputPath === undefined ? null : await inputAt(options.inputPath),
      subtasks: options.subtasks ?? null,
      lossExponent: 9,
      adversary: denominator === 0 ? 'max' : '1/5',
      fee: 1n,
    },
    { gateway, executor: network.executor, files, keys },
    signal,
  );
  const submittedAt = performance.now();
  const { height } = node.state().final.header;
  let orderedMs: number | null = null;
  await gateway.submit(prepared.signed, signal);
  const { record } = await followJob({
    gateway,
    prepared,
    signal,
    show: ({ job }) => {
      if (job !== null && job.includedHeight !== null)
        orderedMs ??= performance.now() - submittedAt;
    },
  });
  const settledMs = performance.now() - submittedAt;
  if (record.state !== 'settled') throw new Error(`the job is ${record.state}: ${record.reason}`);
  return {
    prepared,
    record,
    executedItems: executed(prepared.id).items,
    prepareMs: submittedAt - startedAt,
    orderedMs: orderedMs ?? settledMs,
    settledMs,
    blocks: record.ended! - height,
  };
}

/** Whether seats were late, so that others had to be drawn. */
export function wavesText(jobs: readonly MeasuredJob[]): string {
  const most = jobs.map(({ record }) => Math.max(...record.lanes.map(({ waves }) => waves.length)));
  const late = most.filter((waves) => waves > 1);
  return late.length === 0
    ? 'one wave each'
    : `${late.length} of ${jobs.length} jobs took up to ${Math.max(...late)} waves`;
}

/** The receipt of a settled job, audited against the keys of development networks, and folded. */
export async function finishJob(
  network: MeasuredNetwork,
  { prepared }: MeasuredJob,
): Promise<{ readonly receipt: Uint8Array; readonly audit: Audit; readonly result: Uint8Array }> {
  const { executor, scratch } = network;
  const receipt = await network.nodes[0]!.receipt(prepared.id);
  const files = folderFiles(scratch);
  const parts = { executor, files, suite: nativeSuite, signal: AbortSignal.timeout(60_000) };
  const { audit, conclusion } = await settleReceipt(receipt, devTrust, parts);
  if (conclusion.verdict !== 'verified' || conclusion.result === null)
    throw new Error(`the receipt is not verified: ${conclusion.code}`);
  return { receipt, audit, result: conclusion.result };
}

/** Items in the work list of a receipt: of each lane, once for every seat that agreed or not. */
export function listedItems({ receipt, lanes }: Audit, items: number): number {
  if (receipt === null || lanes === null) throw new Error('the receipt has no work list');
  const { subtasks } = receipt.job.job;
  return lanes.reduce((sum, { seats }, lane) => {
    const ran = seats.filter(({ verdict }) => verdict === 'agreed' || verdict === 'dissenting');
    return sum + ran.length * laneItemCount(items, subtasks, lanes.length, lane);
  }, 0);
}
