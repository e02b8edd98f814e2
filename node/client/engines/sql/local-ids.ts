/** Describes a query that ran locally as its receipt would, so that a contract can pin its ids in advance. */
import { joinBytes } from '../../../../protocol/bytes.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { listRoot } from '../../../../protocol/merkle/list.ts';
import {
  type QueryTables,
  type SingleRun,
  type StagedPlan,
  stagedPlan,
} from '../../../engines/sql/choose-run.ts';
import { pickVersions } from '../../../engines/sql/features.ts';
import type { LoadedTable } from '../../../engines/sql/load-tables.ts';
import { lowerQuery } from '../../../engines/sql/planner/lower.ts';
import { readClaim } from '../../../engines/sql/planner/stages/claim.ts';
import { scannedTable } from '../../../engines/sql/planner/stages/stage.ts';
import { sqlQuestionOf } from '../../../engines/sql/question.ts';
import type { PinnedQuery } from '../../../verifier/attest/ids.ts';
import type { LocalRun } from './local.ts';

/** `cautions` are those for which validators would refuse the receipt. */
export async function localQuery(
  run: SingleRun | StagedPlan,
  { claim }: LocalRun,
  query: QueryTables<LoadedTable>,
): Promise<PinnedQuery & { readonly cautions: readonly string[] }> {
  const { warnings, differences } = lowerQuery(query.query, query.tables, query.options, query);
  const cautions = [...warnings, ...differences];
  const rooted = (cids: readonly Uint8Array[]) => ({ items: cids.length, root: listRoot(cids) });
  if (run.kind === 'job' && claim === undefined) {
    const sql = sqlQuestionOf(run.program, run.plan.parameters)!;
    const cids = run.onlyItem === null ? await itemIds(run.input, false) : [blobCid(run.onlyItem)];
    return { ...sql, tables: [{ ...sql.input, ...rooted(cids) }], order: 'job', cautions };
  }
  const claimed = readClaim(claim!, query)!;
  const choices = [...claimed.choices];
  const plan = stagedPlan(query).planner.plan(() => choices.shift()!);
  const scanned = plan.stages.filter(({ kind }) => kind === 'scan').map(scannedTable);
  const tables = await Promise.all(
    claimed.tables.map(async (table, at) => ({
      ...table,
      ...rooted(
        scanned.includes(table.name)
          ? await itemIds(query.tables[at]!, plan.rowOrder === 'file')
          : [],
      ),
    })),
  );
  return {
    ...claimed,
    ...pickVersions(query),
    tables,
    linked: [],
    order: plan.rowOrder,
    cautions: [...cautions, ...plan.warnings],
  };
}

async function itemIds(
  { items, item }: LoadedTable,
  isJoined: boolean,
): Promise<readonly Uint8Array[]> {
  const parts: Uint8Array[] = [];
  for (let index = 0; index < items; index++)
    parts.push(isJoined ? await item(index) : blobCid(await item(index)));
  return isJoined && items > 0 ? [blobCid(joinBytes(parts))] : parts;
}
