/** Answers `sql --explain`: shows how a query would run, and estimates its cost. */

import { planOf } from '../../../protocol/ledger/jobs/draw.ts';
import { segmentLossDigits } from '../../../protocol/receipt/job/bundle.ts';
import { defaultSeatCount } from '../../base/defaults.ts';
import { SqlError } from '../../base/sql-error.ts';
import { oneLine } from '../../base/text.ts';
import { obstacleToStages } from '../../client/engines/sql/arrange.ts';
import { estimateQuery, type QueryEstimate } from '../../client/engines/sql/estimate.ts';
import { localTables } from '../../client/engines/sql/local.ts';
import { openQuery } from '../../client/engines/sql/open-query.ts';
import { comparedDialects } from '../../client/engines/sql/trial-runs.ts';
import { type JobPlan, withTableTerms } from '../../client/jobs/plan.ts';
import { privateJob, singleJob, stagedPlan } from '../../engines/sql/choose-run.ts';
import { tooLargeForOneJob } from '../../engines/sql/job.ts';
import { defaultFee, formatFuel, priceOf } from '../../program/fuel.ts';
import type { Context } from '../frame/command.ts';
import { parseTier } from '../frame/options.ts';
import { adversaryWord } from './check-options.ts';
import { entryFeeOf } from './print-fuel.ts';
import { type LocalCommand, localSession, type SqlValues } from './sql-local.ts';

export async function explainQuery(
  { request, values, engine }: LocalCommand,
  context: Context,
): Promise<void> {
  const { output } = context;
  const opened = await openQuery(request, engine);
  const adversary = adversaryWord(values.adversary, values.nodes ?? defaultSeatCount, context);
  const terms = withTableTerms(
    { ...parseTier(values.loss), adversary, ...opened.tableWork },
    engine,
  );
  const obstacle =
    values.since === undefined
      ? obstacleToStages({ ...values, ...terms }, engine.option)
      : '--since';
  const session = await localSession(engine, context);
  const query = { ...opened, tables: await localTables(opened, session) };
  const single = values.since === undefined ? await privateJob(query) : null;
  const run = single ?? (obstacle === null ? stagedPlan(query) : await singleJob(query));
  if (run === null) throw tooLargeForOneJob('the tables are too large for one job', obstacle!);
  run.notes.forEach(output.warn);
  (await comparedDialects(query, session, engine.host.openScratch)).forEach(output.warn);
  const estimate = await estimateQuery(run, query, session).catch((error: unknown) => {
    if (!(error instanceof SqlError) || error.code !== 'SQL_FAILED') throw error;
    output.warn(`there is no estimate, because ${error.message}`);
    return null;
  });
  const counts =
    run.kind === 'job'
      ? [run.onlyItem ? 1 : run.input.items]
      : query.tables.map(({ items }) => Math.max(items, 1));
  const cost = estimate && costOf(estimate, run.kind === 'stages', values, terms);
  const lines = [
    ...run.reading.split('\n').map((line, at) => `${line}; ${itemsText(counts[at]!)}`),
    ...(run.kind === 'job' ? run.plan.explanation : stageLines(estimate?.stages ?? [])),
    ...(cost === null ? [] : costLines(cost)),
  ];
  const items = counts.reduce((sum, count) => sum + count);
  output.result(
    { query: values.query, items, explanation: lines, estimate: cost },
    lines.map(oneLine).join('\n'),
    true,
  );
}

type QueryCost = QueryEstimate & {
  /** The fuel of one execution. */
  readonly fuel: bigint;
  readonly tokens: bigint;
  readonly seats: number;
};

function costOf(
  estimate: QueryEstimate,
  isStaged: boolean,
  values: SqlValues,
  {
    tier,
    lossExponent,
    adversary,
  }: Pick<JobPlan, 'lossExponent' | 'adversary'> & ReturnType<typeof parseTier>,
): QueryCost {
  const { nodes: seats = defaultSeatCount, spare = 0 } = values;
  const terms = {
    tier,
    lossExponent: lossExponent + (isStaged ? segmentLossDigits : 0),
    adversary,
  };
  const { perLane } = planOf({ ...terms, spare, subtasks: 1 }, seats, 0);
  let fuel = 0n;
  let entryFees = 0n;
  for (const stage of estimate.stages) {
    fuel += BigInt(stage.fuel);
    entryFees += entryFeeOf(stage.items, defaultFee, defaultFee);
  }
  return {
    ...estimate,
    fuel,
    tokens: BigInt(perLane) * priceOf(fuel, defaultFee) + entryFees,
    seats,
  };
}

function stageLines(stages: QueryEstimate['stages']): readonly string[] {
  return stages.map(({ label, inputs, items, fuel, readBytes, writtenBytes }, at) => {
    const after =
      inputs.length === 0 ? '' : ` (after ${inputs.map((input) => input + 1).join(', ')})`;
    const sizes = `${sizeText(readBytes)} in, ${sizeText(writtenBytes)} out`;
    return `stage ${at + 1}${after}: ${label}; ${itemsText(items)}, ${sizes}, ${formatFuel(BigInt(fuel))} fuel`;
  });
}

function costLines({
  fuel,
  tokens,
  seats,
  uploadedBytes,
  downloadedBytes,
  sampled,
}: QueryCost): readonly string[] {
  const samples = sampled.map(({ table, items, of }) => `${items} of the ${of} items of ${table}`);
  return [
    `estimated cost: ${formatFuel(fuel)} units of fuel, about ${tokens} ${tokens === 1n ? 'token' : 'tokens'} on ${seats} validators at the default fee`,
    `estimated data moved: ${sizeText(uploadedBytes)} uploaded, ${sizeText(downloadedBytes)} downloaded`,
    samples.length === 0
      ? 'measured by running the query on this computer'
      : `scaled up from a sample that ran on this computer (${samples.join(', ')}); the full run may need more stages and partitions, and joins may cost more`,
  ];
}

function itemsText(count: number): string {
  return `${count} ${count === 1 ? 'item' : 'items'}`;
}

function sizeText(bytes: number): string {
  return bytes < 1e6 ? `${Math.ceil(bytes / 1e3)} kB` : `${(bytes / 1e6).toFixed(1)} MB`;
}
