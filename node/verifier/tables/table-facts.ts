/** The rows of a report about a table's row, range, transition or transaction. */
import { hex } from '../../../protocol/bytes.ts';
import { isGroup } from '../../../protocol/ledger/tables/order-store.ts';
import type { TableHead, TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { formatCid, isCid } from '../../../protocol/merkle/cid.ts';
import type { ProvedEntry } from '../../../protocol/receipt/state/audit.ts';
import {
  entryOf,
  orderText,
  type TaggedOrder,
  type TaggedProof,
} from '../../../protocol/receipt/table/audit.ts';
import {
  type SignedOutcome,
  signedOutcomeText,
} from '../../../protocol/receipt/table/signed-outcome.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import { isConversion } from '../../../protocol/table/encoding/change.ts';
import type { FailureCause } from '../../../protocol/table/transact/outcomes.ts';
import { counted, oneLine } from '../../base/text.ts';
import type { AccountInRole, Fact, ProvedOutcome } from '../evidence.ts';
import { accountText } from '../submitters.ts';
import { dateText } from '../text.ts';
import { type CallWords, callWords } from './call-words.ts';
import { controlText } from './control-text.ts';
import { mayHaveTransactions, receiptLimitText } from './refusals.ts';
import { originText, type ScheduleOrigin, scheduleOrigin } from './schedule-origin.ts';

/** If all seats of a lane lie, they can name any bytes as a root. */
export const idText = (cid: Uint8Array): string => (isCid(cid) ? formatCid(cid) : hex(cid));

export function factsOf(texts: Readonly<Record<string, string>>): readonly Fact[] {
  return Object.entries(texts).map(([name, text]) => ({ name, text: oneLine(text) }));
}

/** Which table it is, and what was asked of it. */
export function tableFacts(proved: TaggedProof): readonly Fact[] {
  const { name } = entryOf(proved);
  const each = 'head' in proved ? null : proved.record.each;
  const table = `${JSON.stringify(name)}, ${hex(proved.table)}`;
  return factsOf({ table, ...(each !== null && { each }) });
}

/** A creator can name any accounts as owners without their consent, so they never count as submitters. */
export function controlFacts(
  { control }: Pick<TableHead, 'control'>,
  trust: Trust | null,
): readonly Fact[] {
  if (control === undefined) return [];
  const owners = control.owners.map((key) => `co-owner ${accountText(hex(key), trust)}`);
  const details = [...owners, 'these terms replace the powers of the owner who created the table'];
  return [{ name: 'control', text: controlText(control), details }];
}

export function tableAccounts(proved: TaggedProof): readonly AccountInRole[] {
  if ('head' in proved) return [{ role: 'owner', key: proved.head.owner }];
  const owner = { role: 'owner', key: proved.record.owner } as const;
  return isGroup(proved.record) ? [owner] : [owner, { role: 'writer', key: proved.record.writer }];
}

export function outcomeFacts(
  proved: Extract<TaggedProof, { kind: 'row' | 'transition' }>,
  entry: ProvedEntry,
): readonly Fact[] {
  if (proved.kind === 'transition')
    return factsOf({
      ...transitionTexts(proved.record),
      ...transactionTexts(proved.record, proved.order),
      ...(mayHaveTransactions(proved) && {
        requests: `${receiptLimitText}; one that its handler refused is counted as applied`,
      }),
      ...groupTexts(proved.record, proved.order),
    });
  return factsOf({
    version: headText(proved.head),
    key: JSON.stringify(proved.key),
    value: proved.value ?? 'none: the table has no such row',
    at: provedAtText(entry),
  });
}

export function provedAtText({ height, timeMs }: Pick<ProvedEntry, 'height' | 'timeMs'>): string {
  return `height ${height}, ${dateText(timeMs)}; later versions are not covered`;
}

const headText = ({ version, root }: TableHead): string => `${version}, root ${idText(root)}`;

function transactionTexts(
  { messages, refused }: TransitionRecord,
  order: TaggedOrder | undefined,
): Readonly<Record<string, string>> {
  if (order?.entry !== 'transact') return {};
  const entry = 'transact: each message is a transaction';
  if (order.outcomes === null) return { entry };
  return {
    messages: `${messages.toLocaleString('en')}, of which ${refused.toLocaleString('en')} had no effect`,
    entry,
    outcomes: `root ${hex(order.outcomes)}; it takes a proof of one outcome to show a message's reply or refusal`,
  };
}

function groupTexts(
  record: TransitionRecord,
  order: TaggedOrder | undefined,
): Readonly<Record<string, string>> {
  if (isGroup(record))
    return { group: 'the batch is a log of several orders, each with its own writer and outcome' };
  if (order === undefined) return {};
  if (order.count === 1) return { group: orderText(record, order) };
  return {
    ...(record.outcome.kind === 'failed' && { after: 'not changed by this order, which failed' }),
    group: `${orderText(record, order)}; the roots are those of the whole group`,
  };
}

function transitionTexts(record: TransitionRecord): Readonly<Record<string, string>> {
  const { version, root, outcome, timeMs } = record;
  const start = { began: dateText(timeMs), before: `version ${version}, root ${idText(root)}` };
  if (outcome.kind === 'done')
    return {
      ...start,
      after: `version ${version + 1}, root ${idText(outcome.root)}, ${counted(outcome.rows, 'row')}`,
      ...(!isConversion(record) && {
        messages: `${record.messages.toLocaleString('en')} in ${counted(record.round, 'round')}, ${record.refused.toLocaleString('en')} refused`,
      }),
    };
  const { code, detail, key, line } = outcome.failure;
  const words = [
    code,
    detail,
    key !== null && `key ${JSON.stringify(key)}`,
    line !== null && `message ${line}`,
  ];
  return {
    ...start,
    after: 'unchanged, because the transition failed',
    failure: words.filter(Boolean).join(', '),
  };
}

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
  const version = headText(head);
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
      ...factsOf({ at: provedAtText(entry) }),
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

type ReplyTexts = ReportedEnd['texts'];

function requestWithoutEffect(request: SignedOutcome, reply: ReplyTexts): ReportedEnd {
  const { status, reason, signer, repeated } = request;
  const what = signedOutcomeText(request);
  if (status === 'done')
    return {
      title: 'signed request repeated',
      summary: `This message is ${what}, so it did not change the table.`,
      warnings: ['The signed request was applied by an earlier message. Do not count it twice.'],
      texts: { outcome: `no effect: ${what}`, ...reply },
    };
  return {
    title: `signed request ${repeated ? 'repeated' : 'without effect'}`,
    summary: `This message is ${what}. The request had no effect, and is used up.`,
    failure: `the signed request ${status === 'failed' ? 'failed' : 'was refused'}`,
    texts: { outcome: `no effect: ${what}`, reason: JSON.stringify(reason), signer },
  };
}

function endOfMessage(proved: ProvedAs<'outcome'>, words: CallWords | null): ReportedEnd {
  const { cause, refusal, request } = proved;
  if (cause !== null)
    return {
      title: 'transaction without effect',
      summary: `This message did not change the table, because ${causeTexts[cause]}.`,
      failure: `the transaction ${cause === 'refused' ? 'was refused' : 'failed'}`,
      texts: { outcome: `no effect: ${causeTexts[cause]}`, reason: JSON.stringify(refusal) },
    };
  const reply: ReplyTexts =
    words?.result == null
      ? { reply: proved.reply! }
      : { result: words.result, ...(request && { signer: request.signer }) };
  if (request && (request.status !== 'done' || request.repeated))
    return requestWithoutEffect(request, reply);
  if (words?.repeated)
    return {
      title: 'transaction repeated',
      summary: 'The program replied with the result of an earlier call that had the same id.',
      warnings: ['The call was applied by an earlier message. Do not count it twice.'],
      texts: { outcome: 'a repeat of a call that was applied earlier', ...reply },
    };
  return {
    title: 'transaction applied',
    summary: 'The network applied this message to the table, and the program gave this reply.',
    texts: { outcome: 'applied', ...reply },
  };
}

function callTexts({ operation, input, id, createdMs, signed }: CallWords): ReportedEnd['texts'] {
  return {
    operation: JSON.stringify(operation),
    input: input ?? 'none',
    ...(id !== null && {
      id: `${JSON.stringify(id)}, which its caller dated ${dateText(createdMs!)}`,
    }),
    ...(signed !== null && { request: signed }),
  };
}

function originFacts(origin: ScheduleOrigin): readonly Fact[] {
  const { kind, id, timeMs, totals, failure } = origin;
  const text = `${originText(origin)}, with the id ${JSON.stringify(id)}`;
  if (kind !== 'finish') return factsOf({ origin: text });
  const facts = factsOf({ origin: text, scanned: `the rows as of ${dateText(timeMs!)}` });
  if (failure) return [...facts, ...factsOf({ 'scan failed': JSON.stringify(failure) })];
  const lines = Object.entries(totals ?? {}).flatMap(([by, all]) =>
    Object.entries(all ?? {}).map(([name, total]) => `${by} ${JSON.stringify(name)}: ${total}`),
  );
  return [
    ...facts,
    { name: 'totals', text: `${lines.length}`, lines: lines.map((one) => oneLine(one)) },
  ];
}

const repetitionWarning =
  'The totals in this message come from a stored row. This proof does not show that a scan computed them.';

export function messageOutcome(proved: ProvedAs<'outcome'>): ProvedOutcome {
  const { record, order, line, key, message } = proved;
  const origin = scheduleOrigin(hex(record.writer), message);
  const words = callWords(proved, origin);
  const { title, texts, ...end } = endOfMessage(proved, words);
  return {
    ...end,
    ...(origin && { summary: `This message is ${originText(origin)}. ${end.summary}` }),
    ...(origin?.kind === 'repetition' && { warnings: [repetitionWarning] }),
    title: `${title} in version ${record.version + 1}`,
    facts: [
      ...factsOf({
        began: dateText(record.timeMs),
        line: `${line} of ${record.messages}, in ${orderText(record, order)}`,
        ...(words === null ? { key: JSON.stringify(key), message } : callTexts(words)),
      }),
      ...(origin === null ? [] : originFacts(origin)),
      ...factsOf(texts),
    ],
  };
}
