/** Summarizes the latest draws, and computes how likely it was that a seat was not drawn. */

import { type Hex, hex } from '../../../../protocol/bytes.ts';
import type { ChainState } from '../../../../protocol/ledger/chain.ts';
import type { JobPlan, JobRecord } from '../../../../protocol/ledger/job-record.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { formatRatio, type Ratio, ratio } from '../../../../protocol/ratio.ts';
import { type DutySummaryView, type DutyView, dutyStates } from '../../../api-schema/duty-view.ts';
import { observeRunningLanes } from './lane-kinds.ts';

/** Maximum number of jobs in a summary, because the exact fraction gets longer with each job. */
export const summaryJobsMax = 1_000;
/** Maximum length at which an exact ratio is still readable. */
const exactLengthMax = 24;

/**
 * Probability that a given seat is in the first wave of at least one of these jobs, which are all in one
 * block. The jobs take slices of the same permutation, so a shared slice is counted once.
 */
export function drawChance(plans: readonly JobPlan[]): Ratio {
  const [first] = plans;
  if (first === undefined) return ratio(0n);
  const covered = new Set<number>();
  for (const { offset, lanes, lanesMax, perLane } of plans)
    for (let lane = 0; lane < lanes; lane++) {
      const start = ((offset + lane) % lanesMax) * perLane;
      for (let place = start; place < start + perLane; place++) covered.add(place);
    }
  return ratio(BigInt(covered.size), BigInt(first.seats));
}

/** Probability that at least one of several independent events occurs. */
function anyOf(chances: readonly Ratio[]): Ratio {
  let none = 1n;
  let all = 1n;
  for (const { numerator, denominator } of chances) {
    none *= denominator - numerator;
    all *= denominator;
  }
  return ratio(all - none, all);
}

/**
 * Summarizes the draws of a seat for some jobs.
 * @param ids - At most {@link summaryJobsMax} jobs; unknown and undrawn ones are ignored.
 * @param duties - Duties of the seat; those for other jobs are ignored.
 * @throws RangeError for more jobs
 */
export function dutySummary(
  { map }: Pick<ChainState, 'map'>,
  ids: readonly Uint8Array[],
  duties: readonly DutyView[],
  seat: number,
): DutySummaryView {
  if (ids.length > summaryJobsMax)
    throw new RangeError(`at most ${summaryJobsMax} jobs are summarized`);
  const cursor = new StateCursor(map);
  const names = new Set<Hex>();
  const blocks = new Map<number, JobPlan[]>();
  let firstSlots = 0;
  let laterSlots = 0;
  for (const id of ids) {
    const record = cursor.job(id);
    if (record === null || record.plan === null || names.has(hex(id))) continue;
    names.add(hex(id));
    const { plan, includedHeight } = record;
    blocks.set(includedHeight, [...(blocks.get(includedHeight) ?? []), plan]);
    const first = plan.lanes * plan.perLane;
    firstSlots += first;
    // The record of a job that was voided by a bug has no lanes.
    laterSlots += Math.max(0, slotCount(cursor, id, record) - first);
  }
  const heights = [...blocks.keys()].map((height) => height + 1);
  const own = duties.filter((duty) => duty.seat === seat && names.has(duty.job as Hex));
  const states = Object.fromEntries(
    dutyStates.map((state) => [state, own.filter((duty) => duty.state === state).length]),
  );
  const chance = anyOf([...blocks.values()].map(drawChance));
  const summary = {
    seat,
    jobs: names.size,
    fromHeight: heights.length === 0 ? 0 : Math.min(...heights),
    toHeight: heights.length === 0 ? 0 : Math.max(...heights),
    firstSlots,
    laterSlots,
    drawn: own.length,
    states,
    paid: String(own.reduce((sum, { paid }) => sum + BigInt(paid), 0n)),
    chance: ratioText(chance),
  };
  return { ...summary, text: textOf(summary, chance) };
}

function slotCount(cursor: StateCursor, id: Uint8Array, record: JobRecord): number {
  const { lanes, ended } = record;
  if (ended !== null)
    return lanes.flatMap(({ waves }) => waves).reduce((sum, { seats }) => sum + seats, 0);
  return observeRunningLanes(cursor, id, record).flatMap(({ state }) => state.slots).length;
}

function textOf(summary: Omit<DutySummaryView, 'text'>, chance: Ratio): string {
  const { seat, jobs, firstSlots, laterSlots, drawn, fromHeight, toHeight } = summary;
  if (jobs === 0) return `No job was drawn, so seat ${seat} could not be.`;
  const { numerator, denominator } = chance;
  const missed = ratio(denominator - numerator, denominator);
  const where =
    fromHeight === toHeight ? `at height ${fromHeight}` : `at heights ${fromHeight} to ${toHeight}`;
  const draws = `${jobs} ${jobs === 1 ? 'job was' : 'jobs were'} drawn ${where}: ${firstSlots} slots in first waves, ${laterSlots} in later ones`;
  return drawn === 0
    ? `${draws}. Seat ${seat} was not drawn; the first waves pass a seat over with probability ${ratioText(missed)}.`
    : `${draws}. Seat ${seat} was drawn ${drawn} ${drawn === 1 ? 'time' : 'times'}; the first waves draw a seat at least once with probability ${ratioText(chance)}.`;
}

/** Formats a ratio exactly if the result is short, and otherwise rounded up. */
function ratioText(value: Ratio): string {
  const exact =
    value.denominator === 1n ? `${value.numerator}` : `${value.numerator}/${value.denominator}`;
  return exact.length <= exactLengthMax ? exact : `about ${formatRatio(value)}`;
}
