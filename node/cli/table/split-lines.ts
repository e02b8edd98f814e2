/** Prints how a transition was split among validators, as a table with one line for each lane. */
import { laneSubtasks } from '../../../protocol/job/split.ts';
import type { DrawnStatus } from '../../api-schema/lane-views.ts';
import { plainText } from '../../base/text.ts';
import {
  groupText,
  type JobSplit,
  partName,
  type SplitLane,
  shortResult,
  type TransitionSplit,
} from '../../client/split/shapes.ts';
import type { TableSession } from '../../client/tables/session.ts';
import type { Context } from '../frame/command.ts';
import { table } from '../frame/output.ts';

const namedPartCountMax = 4;
const fetchMsMax = 60_000;

/** A column is left out if no lane has a validator in it. */
const statusColumns: Readonly<Record<string, readonly DrawnStatus[]>> = {
  'signed by': ['agreed'],
  outvoted: ['dissenting'],
  'passed over': ['passed-over'],
  silent: ['silent', 'unopened'],
  declined: ['abstaining'],
  invalid: ['equivocating', 'unproven'],
};

/** Each once, in the order of the draw. Default: all that were drawn. */
export function validatorsOf(
  { drawn }: SplitLane,
  statuses?: readonly DrawnStatus[],
): readonly number[] {
  const matching = drawn.filter(({ status }) => statuses?.includes(status) ?? true);
  return [...new Set(matching.map(({ validator }) => validator))];
}

/** Empty for a step that is not divided. */
export function partsOf({ step, parts, lanes }: JobSplit, lane: number): readonly number[] {
  return step === 'run' ? laneSubtasks(parts, lanes.length, lane) : [];
}

function partsText(parts: readonly number[]): string {
  if (parts.length > namedPartCountMax)
    return `${parts.slice(0, 2).map(partName).join(', ')} and ${parts.length - 2} more`;
  return parts.map(partName).join(', ') || 'all';
}

export function splitLines({
  rootBefore,
  jobs,
  rootAfter,
  guarantee,
  caveat,
}: TransitionSplit): readonly string[] {
  const columns = Object.entries(statusColumns).filter(([, statuses]) =>
    jobs.some(({ lanes }) => lanes.some((lane) => validatorsOf(lane, statuses).length > 0)),
  );
  const header = [
    'step',
    'parts',
    'drawn validators',
    'result hash',
    ...columns.map(([name]) => name),
  ];
  const rows = jobs.flatMap((job) => {
    const step = `${job.step ?? 'job'}${job.verified ? '' : ` (${job.state}, not verified)`}`;
    if (job.lanes.length === 0) return [[step]];
    return job.lanes.map((lane, number) => [
      step,
      partsText(partsOf(job, number)),
      validatorsOf(lane).join(', '),
      lane.result === null ? 'none' : shortResult(lane.result),
      ...columns.map(([, statuses]) => validatorsOf(lane, statuses).join(', ') || '-'),
    ]);
  });
  const inner = [
    ...(rows.length === 0 ? [] : table([header, ...rows]).split('\n')),
    ...(jobs[0]?.step === 'group' ? [groupText] : []),
    ...(caveat === null ? [] : [caveat]),
  ];
  return [
    `root before  ${rootBefore}`,
    ...inner.map((line) => `  ${line}`),
    `root after   ${rootAfter ?? 'unchanged'}`,
    `error bound  ${guarantee}`,
  ];
}

/**
 * With `-v`, prints the split of a transition, and returns it as a field for the JSON document. It never
 * fails, because that would hide the outcome of a write.
 */
export async function showSplit(
  { output }: Context,
  session: TableSession,
  address: Uint8Array,
  number: number | undefined,
): Promise<{ readonly split?: TransitionSplit | null }> {
  if (!output.verbose || number === undefined) return {};
  try {
    const { transitionSplit } = await import('../../client/split/transition.ts');
    const { withSignal } = await import('../../client/tables/session.ts');
    const split = await transitionSplit(
      withSignal(session, AbortSignal.timeout(fetchMsMax)),
      address,
      number,
    );
    for (const line of splitLines(split)) output.detail(line);
    return { split };
  } catch (error) {
    output.warn(
      `the lanes of this transition are not shown: ${plainText(`${Object(error).message}`, 300)}`,
    );
    return { split: null };
  }
}
