/** Checks that verified jobs are the stages of a query, and that each read what the others wrote. */
import { mark } from '../../../../protocol/assert.ts';
import { type Hex, sameBytes } from '../../../../protocol/bytes.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { listRoot } from '../../../../protocol/merkle/list.ts';
import { SqlError } from '../../../base/sql-error.ts';
import { currentVersions, type SqlVersions } from '../features.ts';
import { parseQuery } from '../planner/parse.ts';
import { readClaim, type StagedClaim } from '../planner/stages/claim.ts';
import { type StagePlan, stagePlanner } from '../planner/stages/plan.ts';
import {
  type RowOrder,
  type Stage,
  scannedTable,
  scanSegments,
  sourcesOf,
  stageParameters,
} from '../planner/stages/stage.ts';
import { tableReader } from '../table-reader.ts';
import {
  addSums,
  fillerItem,
  isSameSum,
  type PieceSum,
  partitionsSum,
  pieceCountMax,
  sumDigest,
  sumsOf,
} from './exchange.ts';

export type ScannedInput = { readonly root: Uint8Array; readonly items: number };

/** What the receipt of a job of the stage engine proves. */
export type ProvedJob = ScannedInput & {
  readonly parameters: Uint8Array;
  /** The values of its lanes. */
  readonly values: readonly Uint8Array[];
};

export type CheckedStages = {
  readonly fault: null;
  readonly result: Uint8Array;
  readonly rowOrder: RowOrder;
  /** What the planner told the submitter about this plan. */
  readonly warnings: readonly string[];
  readonly labels: readonly string[];
  /** For each table that a stage reads, the inputs of the jobs that scan it. */
  readonly scans: ReadonlyMap<string, readonly ScannedInput[]>;
};

/** @see spec/protocol/stages.md I6 to I15 */
export function checkStages(
  claim: Uint8Array,
  proved: readonly (readonly ProvedJob[])[],
  versions = currentVersions,
): CheckedStages | { readonly fault: string } {
  mark('I6');
  const claimed = readClaim(claim, versions);
  const plan =
    claimed === null ? 'the description of the query is damaged' : replan(claimed, versions);
  if (typeof plan === 'string') return { fault: plan };
  const { stages, rowOrder, warnings } = plan;
  if (proved.length !== stages.length)
    return { fault: `the query has ${stages.length} stages, but the receipt has ${proved.length}` };
  const written = new Map<Hex, PieceSum>();
  const scans = new Map<string, readonly ScannedInput[]>();
  for (const [at, stage] of stages.entries()) {
    const fault =
      exchangeFault(stage, proved[at]!, claim, written) ?? scanFault(stage, proved[at]!, scans);
    if (fault !== null) return { fault: `stage ${at + 1} ${fault}` };
  }
  const labels = stages.map(({ label }) => label);
  return { fault: null, result: proved.at(-1)![0]!.values[0]!, rowOrder, warnings, labels, scans };
}

/** Returns the plan, or why there is none. */
function replan(
  { query: text, tables, options, choices }: StagedClaim,
  versions: SqlVersions,
): StagePlan | string {
  try {
    const query = parseQuery(text, { ...versions, options });
    if (
      tables.length !== query.tables.length ||
      tables.some(({ name }, at) => name !== query.tables[at])
    )
      return 'the receipt lists other tables than the query reads';
    // This throws if the options contradict those in the query.
    tableReader(query, options, versions);
    mark('I7');
    let asked = 0;
    const plan = stagePlanner(query, tables, options, versions).plan(() => choices[asked++] ?? -1);
    return asked === choices.length ? plan : 'the receipt has more choices than the plan';
  } catch (error) {
    // A RangeError is a stack overflow here.
    if (error instanceof SqlError || error instanceof RangeError)
      return `the query cannot be planned: ${error.message}`;
    throw error;
  }
}

/** Adds the sum that the stage wrote to `written`. */
function exchangeFault(
  stage: Stage,
  jobs: readonly ProvedJob[],
  claim: Uint8Array,
  written: Map<Hex, PieceSum>,
): string | null {
  if (jobs.length === 0) return 'has no job';
  const sumOf = (isBroadcast: boolean): PieceSum =>
    addSums(sourcesOf(stage, isBroadcast).map(({ id }) => written.get(id)!));
  mark('I11');
  const parameters = stageParameters(stage, sumDigest(sumOf(true)), claim);
  if (!jobs.every((job) => sameBytes(job.parameters, parameters)))
    return 'did not run what the query needs';
  const values = jobs.flatMap((job) => job.values);
  if (stage.kind === 'last') {
    mark('I14');
    const isOneItem = jobs.length === 1 && jobs[0]!.items === 1 && values.length === 1;
    return isOneItem ? null : 'is the last one, but has more than one item';
  }
  const own = checkExchange(sumOf(false), stage.partitionsRead, values);
  if (typeof own === 'string') return own;
  written.set(stage.id, own);
  return null;
}

/**
 * Returns the sum that a stage wrote, or what is wrong with the values of its lanes.
 * @param sources - The sum that its sources wrote, except for those that are broadcast.
 */
export function checkExchange(
  sources: PieceSum,
  partitions: number,
  values: readonly Uint8Array[],
): PieceSum | string {
  mark('I12');
  const sums = values.map(sumsOf);
  if (!sums.every((sum) => sum !== null)) return 'has a value without sums';
  const read = addSums(sums.map((sum) => sum.read));
  const written = addSums(sums.map((sum) => sum.written));
  if (written.count > pieceCountMax || read.count > pieceCountMax)
    return 'has too many pieces, or lost rows that did not fit';
  mark('I13');
  const expected = addSums([sources, partitionsSum(partitions)]);
  return isSameSum(read, expected)
    ? written
    : 'did not read exactly what the stages before it wrote';
}

/** Adds the input of the first scan of a table to `scans`. */
function scanFault(
  stage: Stage,
  jobs: readonly ProvedJob[],
  scans: Map<string, readonly ScannedInput[]>,
): string | null {
  if (stage.kind !== 'scan') return null;
  mark('I15');
  const table = scannedTable(stage);
  const first = scans.get(table) ?? jobs.map(({ root, items }) => ({ root, items }));
  scans.set(table, first);
  const isSame =
    first.length === jobs.length &&
    first.every(
      ({ root, items }, at) => sameBytes(root, jobs[at]!.root) && items === jobs[at]!.items,
    );
  return isSame ? null : 'read other rows of its table than an earlier stage';
}

/** Whether each job had exactly its segment of the items, followed only by fillers. */
export function hasItems(jobs: readonly ScannedInput[], cids: readonly Uint8Array[]): boolean {
  const filler = blobCid(fillerItem);
  const segments = scanSegments(Math.max(cids.length, 1));
  return (
    segments.length === jobs.length &&
    jobs.every(({ root, items }, at) => {
      const { first, count } = segments[at]!;
      const own = cids.slice(first, first + count);
      const padded = Array.from({ length: items }, (_, index) => own[index] ?? filler);
      return own.length <= items && sameBytes(listRoot(padded), root);
    })
  );
}
