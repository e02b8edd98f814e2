/** Answers the planner's questions from estimated sizes. A poor answer costs time, but is never wrong. */
import { unreachable } from '../../../../protocol/assert.ts';
import type {
  JoinCandidate,
  JoinMethod,
  PlanQuestion,
  Preview,
} from '../planner/stages/choices.ts';
import { partitionCountMax, type Stage, sourcesOf } from '../planner/stages/stage.ts';
import { total } from './packing.ts';
import type { OutputEstimate } from './sample.ts';

const mebibyte = 2 ** 20;

/** Target sizes in bytes. They stay well below the limit of an item, because estimates can be wrong. */
export const defaultSizes = {
  /** Tables that run in the order of their files. */
  small: 16 * mebibyte,
  /** The tables of a stage with only one item. */
  single: 6 * mebibyte,
  /** The tables that are copied into every item: normally, and where skewed keys leave no alternative. */
  broadcast: 4 * mebibyte,
  broadcastMax: 13 * mebibyte,
  partition: 4 * mebibyte,
  /** An item's own pieces, and those of a sample. */
  item: 8 * mebibyte,
  sample: mebibyte,
};
export type StageSizes = Readonly<typeof defaultSizes>;

/** Each piece costs 65 hashes twice, and an entry in the submitter's memory. */
const piecesWanted = 100_000;

export type PlanKnowledge = {
  readonly sizes: StageSizes;
  readonly tables: readonly { readonly name: string; readonly bytes: number }[];
  /** Throws if it has to sample the stages first. The planner then starts again. */
  readonly estimates: (stages: Preview) => readonly OutputEstimate[];
  /** The ids, without partitioning, of stages whose output did not fit in an earlier plan. */
  readonly oversize: ReadonlySet<string>;
  readonly lacksFuel?: boolean;
};

function indexOfLeast(scores: readonly number[]): number {
  return scores.indexOf(Math.min(...scores));
}

const sizeOf = ({ estimates }: PlanKnowledge, stages: Preview): number =>
  total(estimates(stages).map(({ bytes }) => bytes));
const wasOversize = ({ oversize }: PlanKnowledge, stages: Preview): boolean =>
  stages.some(({ contentId }) => oversize.has(contentId));

/** Verifiers repeat this answer, and show a caution if a receipt has the other order. */
export function keepsFileOrder(
  { canSplit, bytesMax }: Omit<Extract<PlanQuestion, { readonly kind: 'file-order' }>, 'kind'>,
  tables: PlanKnowledge['tables'],
  { small }: StageSizes = defaultSizes,
): boolean {
  const bytes = tables.map((table) => table.bytes);
  const largest = tables[bytes.indexOf(Math.max(...bytes))]?.name ?? '';
  return total(bytes) <= Math.min(small, bytesMax) && !canSplit(largest);
}

export function advise(question: PlanQuestion, known: PlanKnowledge): number {
  const { sizes, tables, estimates } = known;
  switch (question.kind) {
    case 'file-order':
      return Number(
        !known.lacksFuel && known.oversize.size === 0 && keepsFileOrder(question, tables, sizes),
      );
    case 'first-table':
    case 'next-table':
      // Ask for all samples at once.
      estimates(question.candidates.flatMap(({ rows }) => rows));
      return indexOfLeast(
        question.candidates.map((one) =>
          question.kind === 'first-table' ? -sizeOf(known, one.rows) : joinCost(one, known),
        ),
      );
    case 'join':
      return question.methods.indexOf(joinMethod(question, known));
    case 'partitions': {
      const bytes = sizeOf(known, question.rows) * (wasOversize(known, question.rows) ? 8 : 1);
      return bytes <= sizes.single
        ? 0
        : Math.min(partitionCountMax - 1, Math.floor(bytes / sizes.partition));
    }
    case 'repack':
      return Number(
        question.rows.some(({ kind }) => kind === 'scan') &&
          total(estimates(question.rows).map(({ items }) => items)) * question.partitions >
            piecesWanted,
      );
    case 'reduce': {
      if (isSurelySmall(question.rows) && !wasOversize(known, question.rows)) return 0;
      const bytes = sizeOf(known, question.rows);
      return Number(
        bytes > sizes.single &&
          (question.previous === null || bytes < 0.7 * sizeOf(known, question.previous)),
      );
    }
    case 'distinct':
      return Number(sizeOf(known, question.rows) > sizes.single);
    case 'deduplicate': {
      const { rows } = estimates(question.rows)[0]!;
      return Number(
        sizeOf(known, question.rows) > sizes.broadcast / 4 &&
          new Set(rows.map(String)).size < rows.length,
      );
    }
    default:
      return unreachable(question);
  }
}

/** A few rows from each of a few items need no sample, for which the stage's sources would have to run. */
function isSurelySmall(stages: Preview): boolean {
  return stages.every(
    ({ kind, steps: { shape } }) =>
      kind !== 'scan' && (shape.mode === 'groups' || shape.limit <= 1_000),
  );
}

/** Prefers a table that has one row for each key, is small, and has lost many rows to its filters. */
function joinCost({ rows: stages, keys }: JoinCandidate, known: PlanKnowledge): number {
  const bytes = sizeOf(known, stages);
  if (keys.length === 0) return 1e12 + bytes;
  const { rows, kept } = known.estimates(stages)[0]!;
  const distinct = new Set(
    rows.map((row) => keys.reduce((hash, key) => (hash * 31 + row[key]!) | 0, 0)),
  ).size;
  const matches = Math.max(1, rows.length / Math.max(1, distinct));
  return matches ** 2 * kept * (bytes > known.sizes.broadcast ? 10 : 1) + bytes / 1e10;
}

function joinMethod(
  { methods, left, right, isLeftStored }: Extract<PlanQuestion, { readonly kind: 'join' }>,
  known: PlanKnowledge,
): JoinMethod {
  const { sizes } = known;
  const can = (method: JoinMethod): boolean => methods.includes(method);
  const [open] = left as [Stage];
  const isRetry = wasOversize(known, [...left, ...right]);
  // A single row needs no sample, so the stages of both sides can run at the same time.
  const isOneRow = right.every(
    ({ partitionsRead, steps }) => partitionsRead === 1 && steps.shape.limit <= 1,
  );
  if (isOneRow && can('extend')) return 'extend';
  const rightBytes = isOneRow ? 0 : sizeOf(known, right);
  if (can('extend') && !isLeftStored && !isRetry) {
    const room = open.partitionsRead === 1 ? sizes.single + sizes.broadcast : sizes.broadcast;
    if (sizeOf(known, sourcesOf(open, true)) + rightBytes <= room) return 'extend';
    if (can('align') && rightBytes <= open.partitionsRead * sizes.partition) return 'align';
  }
  if (!can('broadcast-both')) return can('align') ? 'align' : 'extend';
  const leftBytes = sizeOf(known, left);
  // One item saves a stage, but cannot be divided if each row has many matches.
  if (leftBytes + rightBytes <= sizes.broadcast / 32 && can('partition') && !isRetry)
    return 'broadcast-both';
  const method =
    can('broadcast-left') && leftBytes < rightBytes ? 'broadcast-left' : 'broadcast-right';
  const fits =
    (method === 'broadcast-left' ? leftBytes : rightBytes) <=
    (isRetry ? sizes.broadcastMax : sizes.broadcast);
  if (can(method) && (fits || !can('partition'))) return method;
  return can('partition') ? 'partition' : 'broadcast-both';
}
