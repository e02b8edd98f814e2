/** Prints how a transition was split among validators, as a table with one line for each lane. */
import type { DrawnStatus } from '../../api-schema/lane-views.ts';
import { plainText } from '../../base/text.ts';
import {
  conflictsText,
  groupText,
  isSplitGroup,
  isUncertified,
  type JobSplit,
  partName,
  partsOf,
  type SplitLane,
  scanText,
  shortResult,
  shownLanes,
  type TransitionSplit,
  uncertifiedText,
} from '../../client/split/shapes.ts';
import type { TableSession } from '../../client/tables/session.ts';
import { quoted } from '../../verifier/tables/error.ts';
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

function stepText(job: JobSplit, lane: number): string {
  const inGroup = lane === 0 ? 'run, merge' : 'run';
  const step = isSplitGroup(job) ? inGroup : (job.step ?? 'job');
  return `${step}${job.verified ? '' : ` (${job.state}, not verified)`}`;
}

function resultText(job: JobSplit, lane: number): string {
  const { result } = job.lanes[lane]!;
  if (result !== null) return shortResult(result);
  return isUncertified(job, lane) ? uncertifiedText : 'none';
}

function groupLines(job: JobSplit): readonly string[] {
  if (job.step === 'scan') return [scanText(job)];
  if (job.step !== 'group') return [];
  return [groupText(job), ...(job.profile ? [conflictsText(job.profile, quoted)] : [])];
}

function partsText(job: JobSplit, lane: number): string {
  const parts = partsOf(job, lane);
  if (parts.length > namedPartCountMax)
    return `${parts.slice(0, 2).map(partName).join(', ')} and ${parts.length - 2} more`;
  return parts.map(partName).join(', ') || (isSplitGroup(job) ? 'some' : 'all');
}

/** @param explain - The sentences about a job, which follow the table. */
export function splitLines(
  { rootBefore, jobs, rootAfter, guarantee, caveat }: TransitionSplit,
  explain: (job: JobSplit) => readonly string[] = groupLines,
): readonly string[] {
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
    if (job.lanes.length === 0) return [[stepText(job, 0)]];
    return shownLanes(job).map((lane) => {
      const validators = (statuses?: readonly DrawnStatus[]): string =>
        validatorsOf(job.lanes[lane]!, statuses).join(', ') || '-';
      return [
        stepText(job, lane),
        partsText(job, lane),
        validators(),
        resultText(job, lane),
        ...columns.map(([, statuses]) => validators(statuses)),
      ];
    });
  });
  const inner = [
    ...(rows.length === 0 ? [] : table([header, ...rows]).split('\n')),
    ...jobs.flatMap((job) => explain(job)),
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
