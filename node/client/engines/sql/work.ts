/**
 * The engine of SQL queries: finds the tables that a query reads, and makes a job of them.
 *
 * Each table of a query is one of these, in this order of precedence (`table-sources.ts`):
 *
 * - a data set with the table's name;
 * - a version of a table of the network with that name;
 * - files, which the caller finds;
 * - a collection of a table of the network.
 *
 * The tables are read once and uploaded (`upload-tables.ts`). Then `arrange.ts` decides:
 *
 * - One table is one job, if the job's receipt would reveal only the result.
 * - Other queries run in stages (`network-stages.ts`). `node/engines/sql/stages/` plans them and packs their items.
 *   `stage-job.ts` runs each job and fetches its values, which wait in scratch space for the next stage.
 * - Where stages are not possible, the largest table is the input of one job, and the others are linked
 *   into SQLite. If that receipt would reveal rows, the user has to accept that.
 *
 * `local.ts` runs the same jobs in this computer's sandbox, without a network. `reexecute.ts` does that
 * for the stages of a receipt.
 *
 * The program is Anwansi's own, so a failure is reported as a failure of the query, with SQLite's message.
 */

import { jobNameMax } from '../../../base/interfaces.ts';
import { plainText } from '../../../base/text.ts';
import { sqlFuel } from '../../../engines/sql/job.ts';
import { tableInputs } from '../../../engines/sql/load-tables.ts';
import type { EngineWork } from '../../jobs/arrangement.ts';
import type { EngineContext, Explanation, JobFault } from '../../jobs/engine.ts';
import { trapOf } from '../../jobs/explain-failure.ts';
import { arrangeQuery, type QueryPreference } from './arrange.ts';
import { queryFailureText } from './failure-text.ts';
import { engineProgram, linkedWork, openQuery, type QueryRequest } from './open-query.ts';

/** @throws SqlError, JobError, InputError, ClientError */
export async function queryWork(
  request: QueryRequest & QueryPreference,
  context: EngineContext,
): Promise<EngineWork> {
  const { host, option, signal } = context;
  const opened = await openQuery(request, context);
  const { sources, tableWork, engine } = opened;
  const title = plainText(request.query.replace(/\s+/g, ' '), jobNameMax);
  const common = {
    title,
    parameters: '',
    isLawful: true,
    freeFuel: sqlFuel,
    ...tableWork,
    explain,
  };
  if (request.since !== undefined)
    return { ...common, ...(await linkedWork(opened, option('since'), signal)) };
  const inputs = tableInputs(opened, sources);
  return {
    ...common,
    program: engineProgram(engine),
    input: inputs[0]!,
    stores: sources.flatMap(({ data }) => data?.stores ?? []),
    arrange: (plan, session) =>
      arrangeQuery({ ...request, ...opened }, inputs, plan, { ...session, host }),
  };
}

function explain({ code, isPaid, said }: JobFault): Explanation {
  const isTooLarge = code === 'COMBINE_FAILED' && isPaid;
  const why =
    trapOf(said) ??
    (isTooLarge
      ? 'its rows or groups exceed 16 MiB in total, or need more fuel than a job allows'
      : null);
  return why === null ? {} : { instead: { code: 'SQL_FAILED', message: queryFailureText(why) } };
}
