/**
 * Prints the calls of a table as they become final. Validators discard logs and source lines, so each group
 * of transactions runs again here.
 */
import { isGroup } from '../../../protocol/ledger/tables/order-store.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { groupLogCodec } from '../../../protocol/table/encoding/orders.ts';
import { idleKey, isDueOrder } from '../../../protocol/table/encoding/schedule.ts';
import { wait } from '../../base/async.ts';
import type { MessageNote } from '../../base/interfaces.ts';
import { counted, cutText } from '../../base/text.ts';
import { type FeedSource, nodeSource } from '../../client/feed/source.ts';
import { messagesOf, type WatchedMessage } from '../../client/feed/watch.ts';
import { runGroupLocally } from '../../client/tables/local/local-group.ts';
import type { TableSession } from '../../client/tables/session.ts';
import type { Context } from '../frame/command.ts';
import { printEvent } from './print.ts';

const pollMs = 250;
/** Under load, the terminal skips calls instead of falling behind, or slowing down the validators. */
const lagCountMax = 20;
const rerunCountMax = 200;
/** Of one group. Calls that went wrong or have a log are shown first. */
const shownCountMax = 20;
const shownLengthMax = 200;

type ShownCall = {
  readonly operation: string;
  /** Both as JSON. */
  readonly input: string;
  readonly reply: string | null;
  readonly status: 'done' | 'repeated' | 'refused' | 'failed';
  readonly reason: string | null;
  readonly source: string | null;
  readonly log: readonly string[];
};

function callOf(sent: WatchedMessage<string>, { source, log }: MessageNote): ShownCall {
  const { request, cause } = sent;
  const message = Object(JSON.parse(sent.message));
  const answer = Object(JSON.parse(sent.reply ?? 'null'));
  const reason = sent.refusal ?? request?.reason ?? null;
  const failure = (request?.status ?? cause) === 'refused' ? 'refused' : 'failed';
  const body: unknown = message.signed?.body;
  return {
    operation: sent.key ?? '',
    input: typeof body === 'string' ? body : JSON.stringify(message.input ?? null),
    reply: reason === null ? JSON.stringify(answer.reply ?? null) : null,
    status: answer.repeated === true ? 'repeated' : reason === null ? 'done' : failure,
    reason: reason || cause,
    source: (reason !== null && source) || null,
    log,
  };
}

function linesOf({ operation, input, reply, status, reason, source, log }: ShownCall): string[] {
  const end = {
    done: cutText(reply ?? '', shownLengthMax),
    repeated: 'a repeat, which changed nothing',
    refused: `refused with ${reason}`,
    failed: `failed: ${reason}`,
  }[status];
  return [
    `call ${operation} ${cutText(input, shownLengthMax)} -> ${end}${source ? `, ${source}` : ''}`,
    ...log.map((line) => `  log ${line}`),
  ];
}

async function callsIn(session: TableSession, input: Uint8Array): Promise<readonly ShownCall[]> {
  const log = groupLogCodec.decode(input);
  const { noted } = await runGroupLocally(session, log);
  return [...noted].flatMap(([place, { outcomes, notes }]) => {
    // A due order that has failed does not have the lines of its calls.
    if (isDueOrder(log.orders[place]!) && !log.outcomes?.[place]?.length) return [];
    const ends = new TextEncoder().encode(outcomes.map((line) => `${line}\n`).join(''));
    const order = { lines: log.orders[place]!.lines, each: null, refusals: [], outcomes: ends };
    return [...messagesOf(order)].map((sent, at) => callOf(sent, notes[at]!));
  });
}

async function printRecord(
  context: Context,
  session: TableSession,
  source: FeedSource,
  record: TransitionRecord,
): Promise<void> {
  const { outcome, messages, number } = record;
  const printSummary = (text: string): void =>
    printEvent(context, { event: 'transition', number, text }, [text]);
  const isRerun = isGroup(record) && outcome.kind === 'done' && messages <= rerunCountMax;
  const input = isRerun ? await source.input(record) : null;
  const calls = input === null ? [] : await callsIn(session, input);
  if (calls.length === 0) {
    const what = `${isGroup(record) ? 'a group' : 'a batch'} of ${counted(messages, 'message')}`;
    if (outcome.kind === 'done') return printSummary(`${what} made version ${record.version + 1}`);
    const { code, detail, key } = outcome.failure;
    return printSummary(`${what} has failed${key === null ? '' : ` at ${key}`}: ${code} ${detail}`);
  }
  const isPlain = ({ reason, log }: ShownCall): number =>
    Number(reason === null && log.length === 0);
  // A deployment has printed its plan already, and an idle call does nothing.
  const quiet = ['$migrate', idleKey];
  const own = calls.filter((call) => !quiet.includes(call.operation) || !isPlain(call));
  const more = own.length - shownCountMax;
  const sorted = more > 0 ? own.toSorted((a, b) => isPlain(a) - isPlain(b)) : own;
  for (const call of sorted.slice(0, shownCountMax))
    printEvent(context, { event: 'call', ...call }, linesOf(call));
  if (more > 0) printSummary(`and ${counted(more, 'more call')}`);
}

/** The number of the table's next transition. Read it before anyone is told that the table is ready. */
export async function nextTransition(session: TableSession, table: Uint8Array): Promise<number> {
  return (await nodeSource(session, table).head()).head.transitions;
}

/** Runs until the command ends. */
export async function printCalls(
  context: Context,
  session: TableSession,
  table: Uint8Array,
  first: number,
): Promise<never> {
  const { output, signal } = context;
  const source = nodeSource(session, table);
  for (let next = first; ; await wait(pollMs, signal)) {
    // The cheap report is enough to know when to look. It fails while the table is deleted.
    const { transitions } = await session.ask.table(table).catch(() => ({ transitions: next }));
    if (transitions - next > lagCountMax) {
      output.note(`skipped the calls of ${transitions - 1 - next} versions`);
      next = transitions - 1;
    }
    for (; next < transitions; next++) {
      try {
        const found = await source.record(next);
        if (found === null) break;
        await printRecord(context, session, source, found.record);
      } catch (error) {
        signal.throwIfAborted();
        output.warn(`the calls of transition ${next} are not shown: ${(error as Error).message}`);
      }
    }
  }
}
