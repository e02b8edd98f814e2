/** Prints a transition in one line, and a version with its messages and changed rows. */
import { parseJson } from '../../../protocol/json.ts';
import type { TransitionView } from '../../api-schema/table-views.ts';
import type { VersionDetails } from '../../client/feed/one-version.ts';
import { batchText, endText, outcomeOfMessage } from '../../client/tables/text.ts';
import { logPrefix } from '../connection/admin-log.ts';
import { shortened } from '../connection/connect.ts';
import type { Context } from '../frame/command.ts';
import { printResult } from './open.ts';

export function transitionLine(one: TransitionView, isVerbose: boolean): string {
  // The writer in the record of a group is not an account.
  const prefix = logPrefix(one.timeMs, one.group ? '-'.padEnd(64) : one.writer);
  return `${one.number}  ${prefix}  ${batchText(one)}  ${endText(one, isVerbose)}`;
}

export function printVersion(context: Context, details: VersionDetails): void {
  const { version, transition, messages, changes, omitted } = details;
  if (omitted !== null) context.output.warn(`its messages and changes are not shown: ${omitted}`);
  const data = {
    ...details,
    messages: messages.map((one) => ({
      ...one,
      message: parseJson(one.message),
      reply: parseJson(one.reply ?? 'null'),
    })),
    changes: changes.map(({ key, before, after, place }) => ({
      key,
      before: parseJson(before ?? 'null'),
      after: parseJson(after ?? 'null'),
      order: place,
    })),
  };
  printResult(context, data, [
    transition
      ? transitionLine(transition, context.output.verbose)
      : `version ${version}: the table ${version ? 'was deleted' : 'is empty'}`,
    ...messages.map(
      (one) =>
        `message  ${shortened(one.writer)} to ${one.key === null ? 'every row' : JSON.stringify(one.key)}: ${one.message}  ${outcomeOfMessage(one)}${one.reply === null ? '' : `, reply ${one.reply}`}`,
    ),
    ...changes.map(
      ({ key, before, after }) =>
        `row      ${JSON.stringify(key)}: ${before ?? 'none'} -> ${after ?? 'none'}`,
    ),
  ]);
}
