/**
 * Plans a query as stages, for what one job cannot compute or would disclose.
 *
 * A *stage* (`stage.ts`) is an ordinary job of the SQL engine. It runs one statement on each item, and
 * writes rows or partial groups as *pieces*. Seats keep the pieces. The submitter fetches them and packs
 * them into the items of later stages (`run.ts`, `packing.ts`) in one of three ways:
 *
 * - *spread*: each piece is in some item;
 * - *partitioned*: rows with equal keys have the same partition, and each partition is in one item;
 * - *broadcast*: every item has all pieces.
 *
 * The submitter is not trusted. Each stage reports a hash of the pieces that it read and of those that
 * it wrote (`exchange.ts`). A verifier plans the query again and compares the hashes (`check.ts`).
 *
 * The planner (`query.ts`) sees no sizes. Where it has a *choice*, such as the order of joins, it asks,
 * and every answer gives a correct plan. The submitter answers from samples (`advice.ts`, `sample.ts`),
 * and the receipt lists the answers (`claim.ts`). So a release freezes the planner, but not the advice.
 */
import { SqlError } from '../../../../base/sql-error.ts';
import type { SqlVersions } from '../../features.ts';
import type { SqlTable } from '../../table.ts';
import type { QueryReading } from '../../table-reader.ts';
import { type LoweredQuery, lowerQuery } from '../lower.ts';
import type { SqlQuery } from '../parse.ts';
import { splitQuery } from '../split.ts';
import type { Choose } from './choices.ts';
import { readClaim, writeClaim } from './claim.ts';
import { oneItemBytesMax } from './one-item.ts';
import { planLastStage } from './query.ts';
import { type RowOrder, type Stage, stagesUpTo } from './stage.ts';

export type StagePlan = {
  /** Each stage comes after those that it reads. */
  readonly stages: readonly Stage[];
  readonly rowOrder: RowOrder;
  readonly claim: Uint8Array;
  readonly warnings: readonly string[];
};

export type StagePlanner = Pick<LoweredQuery, 'uses' | 'warnings'> & {
  /** @throws SqlError; whatever `choose` throws */
  readonly plan: (choose: Choose) => StagePlan;
};

/** Bounds the work for a hostile query. A stage takes about five choices. */
const choiceCountMax = 2_000;

/** @param given - In the order of `query.tables`. @throws SqlError */
export function stagePlanner(
  query: SqlQuery,
  given: readonly SqlTable[],
  options: QueryReading,
  versions: SqlVersions,
): StagePlanner {
  const claimed = { query: query.text, tables: given, options, choices: [] };
  // Plan with no more than a verifier will know.
  const { tables } = readClaim(writeClaim(claimed, versions), versions) ?? claimed;
  const lowered = lowerQuery(query, tables, options, versions);
  const canSplit = (table: string): boolean =>
    typeof splitQuery(lowered.text, lowered.select, lowered.names, table) !== 'string';
  const plan = (answer: Choose): StagePlan => {
    const choices: number[] = [];
    const choose: Choose = (count, question) => {
      if (count === 1) return 0;
      const choice = answer(count, question);
      if (!Number.isInteger(choice) || choice < 0 || choice >= count)
        throw new SqlError(
          'SQL_UNSUPPORTED',
          `choice ${choices.length + 1} of the plan is invalid`,
        );
      if (choices.push(choice) > choiceCountMax)
        throw new SqlError('SQL_TOO_LARGE', 'the query has too many joins and subqueries');
      return choice;
    };
    const rowOrder =
      choose(2, () => ({ kind: 'file-order', canSplit, bytesMax: oneItemBytesMax(lowered) })) === 1
        ? 'file'
        : 'sorted';
    const { last, warnings } = planLastStage(lowered, tables, rowOrder, choose);
    return {
      stages: stagesUpTo(last),
      rowOrder,
      claim: writeClaim({ ...claimed, choices }, versions),
      warnings,
    };
  };
  return { uses: lowered.uses, warnings: lowered.warnings, plan };
}
