/** A job as the API shows it: its state, what it is waiting for, from which seats, and until when. */

import { hex } from '../../../protocol/bytes.ts';
import { itemCount, type SignedJob } from '../../../protocol/job/job.ts';
import { laneItemCount } from '../../../protocol/job/split.ts';
import { laneKindOf } from '../../../protocol/ledger/job-record.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { type Cid, formatCid } from '../../../protocol/merkle/cid.ts';
import { formatRatio, one, type Ratio } from '../../../protocol/ratio.ts';
import { describeJob, type ProvisionalJob } from '../../../protocol/replica/job-progress.ts';
import type { LanePhase, LeadingClaim } from '../../../protocol/replica/lane-handler.ts';
import type { JobView } from '../../api-schema/schemas.ts';
import { plainText, seatsText } from '../../base/text.ts';
import type { JobLabel } from '../runtime/job-label.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import { HistoryError } from '../storage/chain/history-limit.ts';
import { ApiServerError } from './error.ts';
import { nextLeader, reasonOf, stallText } from './status-view.ts';

/**
 * A job as a node knows it; null if it is unknown.
 * @param now - This machine's clock, milliseconds since 1970.
 */
export async function jobView(
  node: AnwansiNode,
  id: Uint8Array,
  now: number = Date.now(),
): Promise<JobView | null> {
  return labelledView(node, id, await node.label(id), now);
}

/** Like {@link jobView}, for a caller that already has the label, which takes several store reads. */
export async function labelledView(
  node: AnwansiNode,
  id: Uint8Array,
  label: JobLabel | null,
  now: number = Date.now(),
): Promise<JobView | null> {
  const view = await stateView(node, id, now);
  return view === null || label === null ? view : { ...view, ...labelView(label) };
}

/** Maximum length of the parameters in a view. */
const parametersShownMax = 200;

function labelView(label: JobLabel): Partial<JobView> {
  const { name, submittedMs, program, programName, parameters } = label;
  // A character has at most four bytes.
  const begins = new TextDecoder().decode(parameters.subarray(0, 4 * parametersShownMax));
  return {
    name,
    submittedAt: submittedMs === null ? null : new Date(submittedMs).toISOString(),
    program: { cid: formatCid(program as Cid), name: programName },
    parameters: plainText(begins, parametersShownMax),
  };
}

async function stateView(node: AnwansiNode, id: Uint8Array, now: number): Promise<JobView | null> {
  const ordered = describeJob(node.state().final, id, node.rules);
  if (ordered !== null) return orderedView(node, id, ordered, now);
  const submission = await node.submission(id);
  const signed = submission?.signed ?? heardJob(node, id);
  // A block may have ordered it in the meantime.
  const meanwhile = describeJob(node.state().final, id, node.rules);
  if (meanwhile !== null) return orderedView(node, id, meanwhile, now);
  const record = await node.endedRecord(id);
  if (record !== null) return orderedView(node, id, { record, lanes: [], bound: one }, now);
  if (signed === null) return null;
  // It may have been ordered and have ended in blocks that this node skipped.
  const { anchorHeight, includeByMs } = signed.job;
  if (anchorHeight + 1 < node.history.start() && includeByMs <= node.state().final.header.timeMs)
    return null;
  return waitingView(node, id, signed, submission?.state ?? 'pending', now);
}

/** The error for a job without a view. Only a node with the whole history knows that there is none. */
export function unknownJob({ history }: AnwansiNode, job: string): Error {
  return history.start() > 1
    ? new HistoryError(`job ${job}`, history.start())
    : new ApiServerError({ code: 'API_JOB_UNKNOWN', job });
}

/** A job from gossip, or in a block that is not final. */
function heardJob(node: AnwansiNode, id: Uint8Array): SignedJob | null {
  const { pool, jobs } = node.state();
  return pool.jobs.get(hex(id))?.signed ?? jobs.get(hex(id)) ?? null;
}

function orderedView(node: AnwansiNode, id: Uint8Array, job: ProvisionalJob, now: number): JobView {
  const { record } = job;
  const { final } = node.state();
  const stall = record.ended === null ? stallText(node, now) : null;
  return {
    id: hex(id),
    state: record.state,
    reason: reasonOf(stall === null ? record.reason : 'NETWORK_NO_QUORUM'),
    awaits:
      record.ended !== null
        ? null
        : stall !== null
          ? `Awaits ${stall}.`
          : record.plan === null
            ? `Awaits the beacon of the next block, which draws its seats: ${leaderText(node)}.`
            : awaitsSentence(job, final.header.timeMs),
    submitter: hex(record.submitter),
    items: record.items,
    subtasks: record.subtasks,
    fee: String(record.fee),
    fuelItem: String(record.fuelItem),
    mapFuel: usedFuel(record),
    ...(record.fuelCombine ? { fuelCombine: String(record.fuelCombine) } : {}),
    includedHeight: record.includedHeight,
    endedHeight: record.ended,
    provisional: provisionalView(job),
    at: final.header.height,
  };
}

/** The provisional result, and how much of the job it covers; null if there is none. */
function provisionalView({ record, lanes, bound }: ProvisionalJob): JobView['provisional'] {
  const { plan, ended, items, subtasks } = record;
  if (ended !== null || plan === null || lanes.length === 0) return null;
  const covered = lanes.filter(({ leading }) => leading !== null);
  return {
    bound: boundText(bound, plan),
    coverage: {
      lanes: covered.length,
      lanesAll: lanes.length,
      items: covered.reduce(
        (sum, { lane }) => sum + laneItemCount(items, subtasks, plan.lanes, lane),
        0,
      ),
      itemsAll: items,
    },
    lanes: lanes.map(({ untilMs, awaited, bound: ofLane, leading, ...lane }) => ({
      ...lane,
      leading: leadingView(leading),
      awaited: [...awaited],
      until: untilMs === null ? null : new Date(untilMs).toISOString(),
      bound: boundText(ofLane, plan),
    })),
  };
}

type ProvisionalLane = NonNullable<JobView['provisional']>['lanes'][number];

function leadingView(leading: LeadingClaim | null): ProvisionalLane['leading'] {
  if (leading === null) return null;
  return leading.kind === 'failed'
    ? { claim: 'failed', cid: null }
    : { claim: 'value', cid: formatCid(leading.cid as Cid) };
}

/** Fuel of the accepted lanes; null while the job runs, and if there are none. */
function usedFuel({ lanes }: ProvisionalJob['record']): string | null {
  const claims = lanes.flatMap(({ claim }) => (claim === null ? [] : [claim]));
  return claims.length === 0
    ? null
    : String(claims.reduce((sum, { mapFuel }) => sum + mapFuel, 0n));
}

/**
 * Formats an error bound, never as 0. If more seats agree than are assumed adversarial, the assumption
 * is shown instead.
 */
function boundText(
  bound: Ratio,
  { adversarial, seats }: { readonly adversarial: number; readonly seats: number },
): string {
  return bound.numerator === 0n
    ? `only if more than ${adversarial} of ${seats} collude`
    : formatRatio(bound);
}

/** A job that no final block has ordered. */
function waitingView(
  node: AnwansiNode,
  id: Uint8Array,
  signed: SignedJob,
  submitted: 'pending' | 'cancelled',
  now: number,
): JobView {
  const { job } = signed;
  const { header } = node.state().final;
  const over = header.timeMs > job.includeByMs;
  const cancelled = submitted === 'cancelled';
  const stall = over ? null : stallText(node, now);
  const [state, code] = cancelled
    ? (['cancelled', 'JOB_CANCELLED'] as const)
    : over
      ? (['expired', 'NOT_INCLUDED'] as const)
      : (['pending', stall === null ? 'JOB_AWAITS_ORDER' : 'NETWORK_NO_QUORUM'] as const);
  return {
    id: hex(id),
    state,
    reason: reasonOf(code),
    awaits: over ? null : waitingText(node, id, job.includeByMs, { cancelled, stall }),
    submitter: hex(job.submitter),
    items: itemCount(job),
    subtasks: job.subtasks,
    fee: String(job.fee),
    fuelItem: String(job.fuelItem),
    mapFuel: null,
    includedHeight: null,
    endedHeight: null,
    provisional: null,
    at: header.height,
  };
}

function waitingText(
  node: AnwansiNode,
  id: Uint8Array,
  includeByMs: number,
  { cancelled, stall }: { readonly cancelled: boolean; readonly stall: string | null },
): string {
  const until = new Date(includeByMs).toISOString();
  const height = unfinalHeight(node, id);
  if (height !== null)
    return stall === null
      ? `Awaits finality of the block at height ${height}, which orders it.`
      : `Awaits ${stall}; a block at height ${height} orders the job, and is not final.`;
  if (cancelled)
    return `Awaits nothing: a validator that has received it may still order it until ${until} chain time.`;
  if (stall !== null) return `Awaits ${stall}.`;
  return `Awaits a block that orders it, until ${until} chain time: ${leaderText(node)}.`;
}

/** The height of a block that orders a job and is not final; null without one. */
function unfinalHeight(node: AnwansiNode, id: Uint8Array): number | null {
  const included = [...node.state().tree.values()].flatMap(({ chain }) => {
    const record = chain === null ? null : new StateCursor(chain.map).job(id);
    return record === null ? [] : [record.includedHeight];
  });
  return included.length === 0 ? null : Math.min(...included);
}

function leaderText(node: AnwansiNode): string {
  const { seat, view } = nextLeader(node);
  return `seat ${seat} leads view ${view}, other seats the views after it`;
}

// Describes what a running job is waiting for, from which seats, and until when.

/** What one lane waits for. All lanes of a job are listed, in order. */
export type LaneWait = {
  readonly phase: LanePhase;
  readonly awaited: readonly number[];
  readonly untilMs: number | null;
};

/** Lanes that wait for the same thing until the same time. */
type Wait = LaneWait & { readonly lanes: readonly number[] };

const phaseWords: Readonly<Record<Exclude<LanePhase, 'closed'>, string>> = {
  committing: 'commits',
  revealing: 'reveals',
  opening: 'openings',
  drawing: 'the next draw',
};

/** Maximum number of waits listed in a sentence. The rest are only counted. */
const waitsNamedMax = 4;

function waitsOf(lanes: readonly LaneWait[]): readonly Wait[] {
  const waits = new Map<string, Wait>();
  for (const [lane, { phase, awaited, untilMs }] of lanes.entries()) {
    if (phase === 'closed') continue;
    const key = `${phase}/${untilMs}`;
    const known = waits.get(key) ?? { phase, lanes: [], awaited: [], untilMs };
    const seats = [...new Set([...known.awaited, ...awaited])].sort((a, b) => a - b);
    waits.set(key, { phase, untilMs, awaited: seats, lanes: [...known.lanes, lane] });
  }
  return [...waits.values()];
}

/** What a job waits for, short enough for a terminal line; null if nothing. */
export function awaitedText(
  job: {
    readonly state: JobView['state'];
    readonly lanes: readonly Omit<LaneWait, 'untilMs'>[];
  } | null,
): string | null {
  if (job === null || job.state === 'pending' || job.state === 'cancelled')
    return 'a block that orders the job';
  if (job.state === 'ordered') return 'the beacon of the next block';
  // Omit the deadline: it is in chain time, which may be far behind the reader's clock.
  const timeless = job.lanes.map((lane) => ({ ...lane, untilMs: null }));
  const waits = waitsOf(timeless).map(phaseText);
  return waits.length === 0 ? null : waits.join('; ');
}

/**
 * Like {@link awaitedText}, but as one sentence with lanes and full timestamps.
 * @param chainMs - Time of the final block; deadlines before it are shown as passed.
 */
function awaitsSentence(job: ProvisionalJob, chainMs: number): string | null {
  if (laneKindOf(job.record) === 'legacy')
    return 'Awaits validators of an earlier release, or the upgrade of the network, which refunds the job.';
  const waits = waitsOf(job.lanes);
  if (waits.length === 0) return null;
  const named = waits.slice(0, waitsNamedMax).map((wait) => waitText(wait, job, chainMs));
  const rest = waits.length - waitsNamedMax;
  const text = rest > 0 ? `${named.join('; ')}; and ${rest} more` : named.join('; ');
  return `Awaits ${text}.`;
}

function phaseText({ phase, awaited }: LaneWait): string {
  if (phase === 'closed' || phase === 'drawing') return phaseWords.drawing;
  if (awaited.length === 0) return `the end of the ${phaseWords[phase]}`;
  return `${phaseWords[phase]} of ${seatsText(awaited)}`;
}

function waitText(wait: Wait, job: ProvisionalJob, chainMs: number): string {
  const { phase, lanes, untilMs } = wait;
  const where = `in ${lanes.length === 1 ? 'lane' : 'lanes'} ${lanesText(lanes)}`;
  if (phase === 'drawing')
    return `the draw of more seats ${where}, by the beacon of the next block`;
  const awaited =
    laneKindOf(job.record) === 'certified'
      ? `votes of ${seatsText(wait.awaited)} (or of others that take over)`
      : phaseText(wait);
  return `${awaited} ${where}${untilText(untilMs, job, chainMs)}`;
}

function lanesText(lanes: readonly number[]): string {
  const named = lanes.slice(0, waitsNamedMax).join(', ');
  return lanes.length > waitsNamedMax ? `${named} and ${lanes.length - waitsNamedMax} more` : named;
}

/** A phase ends at its deadline, but not before f + 1 leaders have had a block in it. */
function untilText(untilMs: number | null, { record }: ProvisionalJob, chainMs: number): string {
  if (untilMs === null) return '';
  const until = new Date(untilMs).toISOString();
  if (untilMs > chainMs) return `, until ${until} chain time`;
  const leaders = Math.floor(((record.plan?.seats ?? 1) - 1) / 3) + 1;
  return `, until ${until} chain time, which is over: it ends once ${leaders} leaders have had a block since it began`;
}
