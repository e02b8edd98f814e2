/** Prints a transition in one line, and a version with its messages and changed rows. */
import { parseJson } from '../../../protocol/json.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import type { TransitionView } from '../../api-schema/table-views.ts';
import type { TextChange } from '../../client/feed/format-replica.ts';
import type { SentMessage, VersionDetails } from '../../client/feed/one-version.ts';
import { batchText, endText, outcomeOfMessage } from '../../client/tables/text.ts';
import { logPrefix, shortAccount } from '../connection/admin-log.ts';
import type { Context } from '../frame/command.ts';
import { printResult } from './open.ts';

export function transitionLine(one: TransitionView, isVerbose: boolean, trust: Trust): string {
  // The writer in the record of a group is not an account.
  const prefix = logPrefix(one.timeMs, one.group ? '-'.padEnd(64) : one.writer, trust);
  return `${one.number}  ${prefix}  ${batchText(one)}  ${endText(one, isVerbose)}`;
}

type RowDifference = Omit<TextChange, 'place'>;

function withParsedValues(change: RowDifference): object {
  const { before, after } = change;
  return { ...change, before: parseJson(before ?? 'null'), after: parseJson(after ?? 'null') };
}

function changeText({ key, before, after }: RowDifference): string {
  return `${JSON.stringify(key)}: ${before ?? 'none'} -> ${after ?? 'none'}`;
}

/** Each change of a transaction has the position of its call. */
function messageLines(one: SentMessage, trust: Trust): readonly string[] {
  const { writer, key, message, reply, order, line, changes = [] } = one;
  const target = key === null ? 'every row' : JSON.stringify(key);
  const end = `${outcomeOfMessage(one)}${reply === null ? '' : `, reply ${reply}`}`;
  return [
    `message  ${shortAccount(writer, trust)} to ${target}: ${message}  ${end}`,
    ...changes.map((change) => `  call ${order + 1}.${line} changed ${changeText(change)}`),
  ];
}

export function printVersion(context: Context, details: VersionDetails, trust: Trust): void {
  const { version, transition, messages, changes, omitted } = details;
  if (omitted !== null) context.output.warn(`its messages and changes are not shown: ${omitted}`);
  const data = {
    ...details,
    messages: messages.map((one) => ({
      ...one,
      message: parseJson(one.message),
      reply: parseJson(one.reply ?? 'null'),
      changes: one.changes?.map(withParsedValues),
    })),
    changes: changes.map(({ place, ...change }) => ({ ...withParsedValues(change), order: place })),
  };
  printResult(context, data, [
    transition
      ? transitionLine(transition, context.output.verbose, trust)
      : `version ${version}: the table ${version ? 'was deleted' : 'is empty'}`,
    ...messages.flatMap((one) => messageLines(one, trust)),
    ...changes.map((change) => `row      ${changeText(change)}`),
  ]);
}
