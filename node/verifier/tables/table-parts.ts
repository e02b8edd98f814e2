/** What a report says about a range of rows, and about the outcome of one transaction. */
import type { ProvedEntry } from '../../../protocol/receipt/state/audit.ts';
import { orderText, type ProvedOfTable } from '../../../protocol/receipt/table/audit.ts';
import type { FailureCause } from '../../../protocol/table/transact/outcomes.ts';
import { counted, oneLine } from '../../base/text.ts';
import type { ProvedOutcome } from '../evidence.ts';
import { dateText } from '../text.ts';
import { factsOf, headTexts } from './table-facts.ts';

type ProvedAs<Kind> = Extract<ProvedOfTable, { kind: Kind }>;

function extentText({
  prefix,
  from,
  isAfter,
  rows,
  hasMore,
  isComplete,
}: ProvedAs<'range'>): string {
  if (isComplete) return 'all rows with this prefix';
  const start = `${isAfter ? 'after' : 'from'} ${JSON.stringify(from)}`;
  const bounds = [
    (isAfter || from !== prefix) && start,
    hasMore ? `up to ${JSON.stringify(rows.at(-1)!.key)}; more follow` : 'to the end',
  ];
  return `only the rows with this prefix ${bounds.filter(Boolean).join(' ')}`;
}

export function rangeOutcome(proved: ProvedAs<'range'>, entry: ProvedEntry): ProvedOutcome {
  const { head, prefix, rows, isComplete } = proved;
  const { version, at } = headTexts(head, entry);
  const count = counted(rows.length, 'row');
  const lines = rows.map(({ key, value }) => oneLine(`${JSON.stringify(key)}: ${value}`));
  return {
    title: `${isComplete ? 'complete' : 'partial'} range of ${count} in version ${head.version}`,
    summary: isComplete
      ? 'These are all the rows that the table had with this prefix at that time.'
      : 'These rows are only a part of the range. The table may have had other rows with this prefix.',
    facts: [
      ...factsOf({ version, prefix: JSON.stringify(prefix), shows: extentText(proved) }),
      { name: 'rows', text: count, ...(rows.length > 0 && { lines }) },
      ...factsOf({ at }),
    ],
    warnings: isComplete ? [] : ['This proof does not cover all rows with its prefix.'],
  };
}

const causeTexts: Readonly<Record<FailureCause, string>> = {
  refused: 'the program refused it',
  threw: 'the program threw an exception',
  'out-of-fuel': 'the program ran out of fuel',
  trapped: 'the program crashed',
  invalid: 'the program broke a rule of transactions',
};

export function messageOutcome(proved: ProvedAs<'outcome'>): ProvedOutcome {
  const { record, order, line, key, message, cause } = proved;
  const end: Readonly<Record<string, string>> =
    cause === null
      ? { outcome: 'applied', reply: proved.reply }
      : { outcome: `no effect: ${causeTexts[cause]}`, reason: JSON.stringify(proved.refusal) };
  return {
    title: `transaction ${cause === null ? 'applied' : 'without effect'} in version ${record.version + 1}`,
    summary:
      cause === null
        ? 'The network applied this message to the table, and the program gave this reply.'
        : `This message did not change the table, because ${causeTexts[cause]}.`,
    hasFailed: cause !== null,
    facts: factsOf({
      began: dateText(record.timeMs),
      line: `${line} of ${record.messages}, in ${orderText(record, order)}`,
      key: JSON.stringify(key),
      message,
      ...end,
    }),
  };
}
