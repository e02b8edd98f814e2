/** What a report says about a range of rows, and about the outcome of one transaction. */
import type { ProvedEntry } from '../../../protocol/receipt/state/audit.ts';
import { orderText, type TaggedProof } from '../../../protocol/receipt/table/audit.ts';
import {
  type SignedOutcome,
  signedOutcomeText,
} from '../../../protocol/receipt/table/signed-outcome.ts';
import type { FailureCause } from '../../../protocol/table/transact/outcomes.ts';
import { counted, oneLine } from '../../base/text.ts';
import type { ProvedOutcome } from '../evidence.ts';
import { dateText } from '../text.ts';
import { factsOf, headTexts } from './table-facts.ts';

type ProvedAs<Kind> = Extract<TaggedProof, { kind: Kind }>;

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

/** `texts` are the last rows of the report. */
type ReportedEnd = Omit<ProvedOutcome, 'facts'> & {
  readonly title: string;
  readonly texts: Readonly<Record<string, string>>;
};

function requestWithoutEffect(request: SignedOutcome, reply: string): ReportedEnd {
  const { status, reason, signer, repeated } = request;
  const what = signedOutcomeText(request);
  if (status === 'done')
    return {
      title: 'signed request repeated',
      summary: `This message is ${what}, so it did not change the table.`,
      warnings: ['The signed request was applied by an earlier message. Do not count it twice.'],
      texts: { outcome: `no effect: ${what}`, reply },
    };
  return {
    title: `signed request ${repeated ? 'repeated' : 'without effect'}`,
    summary: `This message is ${what}. The request had no effect, and is used up.`,
    hasFailed: true,
    texts: { outcome: `no effect: ${what}`, reason: JSON.stringify(reason), signer },
  };
}

function endOfMessage({ cause, refusal, reply, request }: ProvedAs<'outcome'>): ReportedEnd {
  if (cause !== null)
    return {
      title: 'transaction without effect',
      summary: `This message did not change the table, because ${causeTexts[cause]}.`,
      hasFailed: true,
      texts: { outcome: `no effect: ${causeTexts[cause]}`, reason: JSON.stringify(refusal) },
    };
  if (request && (request.status !== 'done' || request.repeated))
    return requestWithoutEffect(request, reply);
  return {
    title: 'transaction applied',
    summary: 'The network applied this message to the table, and the program gave this reply.',
    texts: { outcome: 'applied', reply },
  };
}

export function messageOutcome(proved: ProvedAs<'outcome'>): ProvedOutcome {
  const { record, order, line, key, message } = proved;
  const { title, texts, ...end } = endOfMessage(proved);
  return {
    ...end,
    title: `${title} in version ${record.version + 1}`,
    facts: factsOf({
      began: dateText(record.timeMs),
      line: `${line} of ${record.messages}, in ${orderText(record, order)}`,
      key: JSON.stringify(key),
      message,
      ...texts,
    }),
  };
}
