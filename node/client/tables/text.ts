/** Formats tables and their transitions for the command line and the explorer. */

import type { SignedOutcome } from '../../../protocol/receipt/table/signed-outcome.ts';
import type { RoundProgress, TableView, TransitionView } from '../../api-schema/table-views.ts';
import { cutText, seatsText } from '../../base/text.ts';
import { isSchedule } from '../../verifier/tables/schedule-origin.ts';
import type { PiecesDone } from './write-types.ts';

export function howMany(count: number, one: string, many = `${one}s`): string {
  return `${count.toLocaleString('en')} ${count === 1 ? one : many}`;
}

export function versionText({
  version,
  rows,
  pages,
}: NonNullable<TransitionView['after']>): string {
  const stored = pages > 0 ? ` in ${howMany(pages, 'page')}` : '';
  return `version ${version}, ${howMany(rows, 'row')}${stored}`;
}

export function formatText({
  tableFormat,
  separator,
}: Pick<TableView, 'tableFormat' | 'separator'>): string {
  return `${tableFormat}${separator ? `, with the separator ${JSON.stringify(separator)}` : ''}`;
}

export function stageText({
  stage,
  round,
  parts,
  stored,
  orders,
  progress,
}: NonNullable<TableView['run']>): string {
  if (stage === 'storing')
    return `storing the new version: ${howMany(stored ?? 0, 'validator')} done`;
  if (orders !== undefined)
    return orders === 0 ? 'waiting to start' : `running ${howMany(orders, 'write')}`;
  if (stage === 'step')
    return `round ${round}: running ${howMany(parts ?? 0, 'part')}${partsDoneText(progress)}`;
  return round === 0 ? 'dividing the work into parts' : `round ${round}: collecting the results`;
}

/** A lane is accepted only as a whole, so the node's own count shows the progress in between. */
function partsDoneText(progress: RoundProgress | undefined): string {
  if (progress === undefined) return '';
  const { acceptedParts, ownParts } = progress;
  const own = ownParts ? `; this node has run ${ownParts.done} of its ${ownParts.total}` : '';
  return `, ${acceptedParts} accepted${own}`;
}

/** Why more validators were drawn for the running job; null if none were. */
export function redrawText({ progress }: NonNullable<TableView['run']>): string | null {
  if (progress === undefined || progress.redraws === 0) return null;
  return progress.late.length === 0
    ? 'too few validators gave the same result, so more were drawn'
    : `${seatsText(progress.late, 'validator')} missed a deadline, so more were drawn`;
}

/** What holds up a table's schedule, and what to do about it; null if nothing does. */
export function stallText({ address, schedule }: TableView): string | null {
  switch (schedule?.stall) {
    case 'program':
      return 'scheduled work is waiting, because the table has no program';
    case 'tokens':
      return `scheduled work is waiting for tokens, because the table has ${schedule.balance} and needs ${schedule.needed}. Unused tokens stay in its balance. Send some with: anwansi account send --to ${address} --tokens ${2n * BigInt(schedule.needed)}`;
    case 'failures':
      return "the schedule's orders keep failing; `anwansi table log` shows why";
    default:
      return null;
  }
}

export function batchText({
  writer,
  edit,
  batch,
  each,
  group,
  conversion,
}: TableView['queue'][number] | TransitionView) {
  if (group) return 'group of transactions';
  if (isSchedule(writer)) return 'due calls';
  if (conversion) return 'conversion to format 2';
  const parts = [
    batch && `of ${howMany(batch.bytes, 'byte')}`,
    each && `on every row: ${cutText(each, 60)}`,
  ];
  // Without `each`, this can be a lone transaction as well as an import.
  const kind = each ? 'bulk operation' : 'write';
  return `${edit ? 'edit' : kind} ${parts.filter(Boolean).join(' and ')}`;
}

/** @param failedCount - How many of the messages that `refused` counts are known to have failed instead. */
export function tallyText(
  { messages, round, refused }: Pick<TransitionView, 'messages' | 'round' | 'refused'>,
  failedCount = 0,
): string {
  const failed = failedCount === 0 ? '' : `, ${failedCount.toLocaleString('en')} failed`;
  return `${howMany(messages, 'message')} in ${howMany(round, 'round')}, ${(refused - failedCount).toLocaleString('en')} refused${failed}`;
}

export function piecesText({ appliedThrough, openThrough }: PiecesDone): string {
  const applied = appliedThrough === null ? [] : [`the lines up to ${appliedThrough} were applied`];
  const those = appliedThrough === null ? 'the lines' : 'the following lines';
  const open = openThrough === null ? [] : [`${those} up to ${openThrough} may have been applied`];
  return `${[...applied, ...open].join(', ')}, and no later line was applied`;
}

export function endText(transition: TransitionView, isVerbose = false): string {
  const { after, failure, conversion, refused } = transition;
  if (failure === null) {
    const version = `version ${after?.version}`;
    if (conversion) return `${version}: no row changed`;
    if (isVerbose) return `${version}: ${tallyText(transition)}`;
    return refused === 0 ? version : `${version}: ${refused.toLocaleString('en')} refused`;
  }
  const { code, key, line, detail } = failure;
  const place = [line && ` in message ${line}`, key && ` at ${JSON.stringify(key)}`].filter(
    Boolean,
  );
  return `failed with ${code}${place.join('')}${detail && `: ${detail}`}`;
}

/** Null unless the message is a signed request without effect. */
export function requestText(request: SignedOutcome | undefined): string | null {
  if (request === undefined) return null;
  const { status, reason, repeated } = request;
  if (status !== 'done') return `${repeated ? 'repeated ' : ''}request ${status}: ${reason}`;
  return repeated ? 'repeated request, not applied again' : null;
}

export function outcomeOfMessage({
  failure,
  refusal,
  cause,
  request,
}: Readonly<Record<'failure' | 'refusal' | 'cause', string | null>> & {
  readonly request?: SignedOutcome;
}): string {
  if (failure !== null) return `failed with ${failure}`;
  if (cause === null) return requestText(request) ?? 'applied';
  return cause === 'out-of-fuel' ? 'out of fuel' : `${cause}: ${refusal}`;
}
