/**
 * Runs all stages of a receipt on this computer, and compares their outputs with the receipt.
 *
 * The hash of a stage's output depends on how its input was packed into items, which a receipt does not
 * record. So the stages are sampled and packed as for a submission. If the submitter packed a stage
 * differently, its hash cannot be compared, but the result of the query still has to match.
 */
import { mark } from '../../../../protocol/assert.ts';
import { sameBytes } from '../../../../protocol/bytes.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { type CheckOutcome, fails, holds, skips } from '../../../../protocol/receipt/verdict.ts';
import { counted } from '../../../base/text.ts';
import { readTable } from '../../../engines/sql/job.ts';
import { parseQuery } from '../../../engines/sql/planner/parse.ts';
import { type StagePlanner, stagePlanner } from '../../../engines/sql/planner/stages/plan.ts';
import { hasItems } from '../../../engines/sql/stages/check.ts';
import { addSums, isSameSum, type PieceSum, sumsOf } from '../../../engines/sql/stages/exchange.ts';
import type { ScannedTable, StagedRun, StageHost } from '../../../engines/sql/stages/run.ts';
import { JobError } from '../../../program/job-error.ts';
import { isUnreadable, neededRows } from '../../../verifier/jobs/input.ts';
import type { StagedWork } from '../../../verifier/request.ts';
import { hostStages } from './host-stages.ts';
import { type LocalSession, localHost, scratchItems } from './local.ts';

/** What a job read and wrote on this computer. */
type RerunJob = {
  readonly parameters: Uint8Array;
  readonly cids: readonly Uint8Array[];
  readonly written: PieceSum;
  readonly isScan: boolean;
};

/** @see spec/protocol/stages.md I22 */
export async function reexecuteStages(
  work: StagedWork,
  session: LocalSession,
): Promise<CheckOutcome<true>> {
  mark('I22');
  const { claim, versions } = work;
  const { files, signal } = session;
  const request = {
    ...versions,
    query: parseQuery(claim.query, { ...versions, options: claim.options }),
    options: claim.options,
  };
  const programPath = await files.write(work.program);
  try {
    const tables: ScannedTable[] = [];
    for (const table of claim.tables) {
      const items = scratchItems(session.scratch);
      await readTable(
        request,
        { name: table.name, files: work.files.get(table.name) ?? [] },
        { signal },
        items.add,
      );
      tables.push({ ...table, ...items.end() });
    }
    const planner = stagePlanner(request.query, claim.tables, claim.options, versions);
    const run = await hostStages(
      { planner: withChoices(planner, claim.choices) },
      tables,
      (stop) => recording(localHost({ ...session, signal: stop }, programPath)),
      { signal },
    );
    return compareRun(run, work);
  } catch (error) {
    if (!(error instanceof JobError || isUnreadable(error) || neededRows(error))) throw error;
    return skips('AUDIT_NOT_RUN', `the stages could not be rerun: ${(error as Error).message}`);
  } finally {
    await files.remove(programPath);
  }
}

/** Keeps asking for advice while it agrees with the choices, because its samples decide the packing. */
function withChoices(planner: StagePlanner, choices: readonly number[]): StagePlanner {
  const plan: StagePlanner['plan'] = (advise) => {
    let asked = 0;
    let agrees = true;
    return planner.plan((count, question) => {
      if (agrees) agrees = advise(count, question) === choices[asked];
      return choices[asked++]!;
    });
  };
  return { ...planner, plan };
}

function recording(host: StageHost<unknown>): StageHost<RerunJob> {
  const runJob: StageHost<RerunJob>['runJob'] = async (job, keep) => {
    const cids: Uint8Array[] = [];
    let written = addSums([]);
    const item = async (index: number): Promise<Uint8Array> => {
      const bytes = await job.item(index);
      cids[index] = blobCid(bytes);
      return bytes;
    };
    await host.runJob({ ...job, item }, (index, value) => {
      if (!job.isLast) written = addSums([written, sumsOf(value)!.written]);
      return keep(index, value);
    });
    const { parameters } = job;
    const isScan = JSON.parse(new TextDecoder().decode(parameters)).stage.kind === 'scan';
    return { parameters, cids, written, isScan };
  };
  return { ...host, runJob };
}

function compareRun(run: StagedRun<RerunJob>, { stages }: StagedWork): CheckOutcome<true> {
  const repacked: number[] = [];
  for (const [at, { jobs }] of run.stages.slice(0, -1).entries()) {
    const proved = stages[at]!;
    const cids = jobs.flatMap((job) => job.cids);
    const isSameInput = hasItems(proved, cids);
    if (!isSameInput && jobs[0]!.isScan)
      return skips('AUDIT_OTHER_INPUT', 'your files changed while they were being verified');
    const own = addSums(jobs.map(({ written }) => written));
    const sums = proved.flatMap(({ values }) => values.map((value) => sumsOf(value)!.written));
    if (isSameSum(own, addSums(sums))) continue;
    if (isSameInput && sameBytes(jobs[0]!.parameters, proved[0]!.parameters))
      return fails(
        'AUDIT_REEXECUTION',
        `rerunning stage ${at + 1} gave an output that differs from the receipt`,
      );
    repacked.push(at + 1);
  }
  if (!sameBytes(run.result, stages.at(-1)![0]!.values[0]!))
    return fails(
      'AUDIT_REEXECUTION',
      'rerunning the stages gave a result that differs from the receipt',
    );
  const outputs =
    repacked.length === 0
      ? 'and the same output in every stage'
      : `but the output of stage ${repacked.join(', ')} cannot be compared, because the submitter packed the rows differently`;
  return holds(
    `rerunning ${counted(stages.length, 'stage')} gave the same result, ${outputs}`,
    true,
  );
}
