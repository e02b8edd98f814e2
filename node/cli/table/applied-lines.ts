/** The text that reports a batch. It has the program's words, so print it with `printResult`. */
import { total } from '../../../protocol/big-integers.ts';
import { cutText } from '../../base/text.ts';
import type { BatchCost } from '../../client/tables/batches/cost.ts';
import type { AppliedBatch } from '../../client/tables/batches/result.ts';
import type { DryRunResult } from '../../client/tables/local/dry-run.ts';
import type { TableRefusal } from '../../client/tables/read/read.ts';
import { howMany, tallyText, versionText } from '../../client/tables/text.ts';
import { refusedRequests } from './refusals-file.ts';

/** Limits how many refusals and replies are printed, how many logged lines, and the length of each reply but a single one. */
const shownCountMax = 5;
const shownLogCountMax = 40;
const shownReplyLengthMax = 200;

function placeText({ key, line }: Pick<TableRefusal, 'key' | 'line'>): string {
  return `${line === null ? '' : `line ${line}, `}${JSON.stringify(key)}`;
}

function refusalLine(refusal: TableRefusal): string {
  const { cause = 'refused', reason, source } = refusal;
  const why = {
    refused: reason,
    threw: reason,
    'out-of-fuel': 'the program ran out of fuel (--fuel N sets the limit)',
    trapped: `the program trapped (${reason})`,
    invalid: `the program broke a rule (${reason})`,
  }[cause];
  return `${cause === 'refused' ? 'refused' : 'failed'} ${placeText(refusal)}: ${why}${source ? `, ${source}` : ''}`;
}

export function firstLines<T>(
  all: readonly T[],
  countMax: number,
  lineOf: (one: T) => string,
): string[] {
  const more = all.length - countMax;
  return [
    ...all.slice(0, countMax).map(lineOf),
    ...(more > 0 ? [`and ${more} more, which --json lists`] : []),
  ];
}

/** @param file - The file with all refusals. */
export function appliedLines(
  applied: AppliedBatch | DryRunResult,
  file: string | undefined,
): readonly string[] {
  const { refusals, rounds: round, order, pieces } = applied;
  const logs = ('logs' in applied && applied.logs) || [];
  const usedUp = refusedRequests(applied.replies);
  const replies = (applied.replies ?? []).filter(
    (one) => one.reply !== null && refusedRequests([one]).length === 0,
  );
  const replyLengthMax = replies.length === 1 ? Infinity : shownReplyLengthMax;
  const more = applied.refused - Math.min(refusals?.length ?? 0, shownCountMax);
  const refused = applied.refused + usedUp.length;
  const failedCount = [...(refusals ?? []), ...usedUp].filter(
    ({ cause = 'refused' }) => cause !== 'refused',
  ).length;
  return [
    `${versionText(applied)}: ${tallyText({ ...applied, round, refused }, failedCount)}`,
    `root ${applied.root}`,
    ...(order ? [`order ${order.place + 1} of ${order.count} in this version`] : []),
    ...(pieces
      ? [
          `${howMany(pieces.count, 'piece')} from line ${pieces.firstLine}; only each piece is atomic`,
        ]
      : []),
    ...firstLines(logs, shownLogCountMax, (one) => `log ${placeText(one)}: ${one.text}`),
    ...firstLines(
      replies,
      shownCountMax,
      (one) => `reply ${placeText(one)}: ${cutText(JSON.stringify(one.reply), replyLengthMax)}`,
    ),
    ...firstLines(
      usedUp,
      shownCountMax,
      (one) => `${refusalLine(one)} (the signed request is used up)`,
    ),
    ...(refusals ?? []).slice(0, shownCountMax).map(refusalLine),
    ...(more > 0 && refusals !== null
      ? [
          `and ${more} more; ${file === undefined ? 'to save all of them, use --refusals FILE' : `${pieces?.unlisted.length ? 'those that could be fetched' : 'all'} are in ${file}`}`,
        ]
      : []),
  ];
}

export function costLine(cost: BatchCost | null): string {
  if (cost === null)
    return 'cost unknown: an earlier call sent the batch, or the node does not know its cost';
  const tokens = (...parts: string[]): string => total(parts.map(BigInt)).toLocaleString('en');
  const deposit = tokens(cost.deposit);
  return `cost ${tokens(cost.total)} tokens: ${tokens(cost.jobs)} for computing, ${tokens(cost.transaction, cost.queue)} in fees, ${deposit.startsWith('-') ? `${deposit.slice(1)} of the deposit refunded` : `${deposit} as deposit`}`;
}
