/** Runs a query on this computer, with a fallback to stages, and to compare the two dialects. */

import { fuelCallMax } from '../../../../protocol/params.ts';
import { dialectWarning } from '../../../engines/sql/agreement.ts';
import { checkArbitraryRows } from '../../../engines/sql/arbitrary-rows.ts';
import {
  privateJob,
  type QueryTables,
  type SingleRun,
  type StagedPlan,
  stagedPlan,
} from '../../../engines/sql/choose-run.ts';
import { plannerFeatures } from '../../../engines/sql/features.ts';
import type { LoadedTable } from '../../../engines/sql/load-tables.ts';
import type { Scratch } from '../../jobs/host.ts';
import type { JobSession } from '../../jobs/plan.ts';
import { type LocalRun, type LocalSession, runLocally } from './local.ts';
import { isOutOfFuel, mapItem, QueryFailure } from './sandbox.ts';

type LoadedQuery = QueryTables<LoadedTable>;

/** A quarter of an item's limit, so that a comparison gives up within seconds. */
const comparedFuel = fuelCallMax / 4n;

/** Runs a query as a network would. A single item that lacks fuel is replaced by stages. @throws SqlError */
export async function localResult(
  run: SingleRun | StagedPlan,
  query: LoadedQuery,
  session: LocalSession,
): Promise<LocalRun> {
  try {
    return await runLocally(run, query, session);
  } catch (error) {
    if (run.kind === 'stages' || !canFallBack(run, query) || !isOutOfFuel(error)) throw error;
    return runLocally({ ...stagedPlan(query), lacksFuel: true }, query, session);
  }
}

/** Stages cannot divide fewer rows than this any better. */
const dividedBytesMin = 4_096;

function canFallBack({ onlyItem }: SingleRun, query: LoadedQuery): boolean {
  return plannerFeatures(query).stages && onlyItem !== null && onlyItem.length >= dividedBytesMin;
}

/** Whether the only item of a job needs more fuel than an item can get. */
export async function lacksFuel(
  run: SingleRun,
  query: LoadedQuery,
  session: JobSession,
): Promise<boolean> {
  if (!canFallBack(run, query)) return false;
  const programPath = await session.files.write(run.program);
  const sandbox = { ...session, programPath };
  const { measured } = await mapItem(sandbox, run.plan.parameters, run.onlyItem!).finally(() =>
    session.files.remove(programPath),
  );
  return measured.class === 'out-of-fuel';
}

/**
 * Refuses a result that comes from an arbitrary row, and returns the warning about the dialects.
 * @param openScratch - Is called for each run, if there is any. @throws SqlError
 */
export async function comparedDialects(
  query: LoadedQuery,
  session: Pick<LocalSession, 'executor' | 'files' | 'signal'>,
  openScratch: () => Promise<Scratch>,
): Promise<readonly string[]> {
  const resultOf = async (one: LoadedQuery): Promise<Uint8Array | null> => {
    const run = (await privateJob(one)) ?? stagedPlan(one);
    const scratch = await openScratch();
    try {
      return (
        await runLocally(run, one, {
          ...session,
          scratch,
          width: 2,
          emit: () => {},
          fuel: comparedFuel,
        })
      ).result;
    } catch (error) {
      if (error instanceof QueryFailure && error.call.class === 'out-of-fuel') return null;
      throw error;
    } finally {
      await scratch.close();
    }
  };
  await checkArbitraryRows(query, resultOf);
  return dialectWarning(query, resultOf);
}
