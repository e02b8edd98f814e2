/** A back end that pays at a steady rate and retries with the same id, and a reader of its events. */
import { wait } from '../../../node/base/async.ts';
import type { TableClient } from '../../../node/client/typed/client-types.ts';
import { chance } from '../../simulation/random.ts';
import { until } from '../until.ts';
import type bank from './bank.ts';
import type { Payment } from './checks.ts';

export type Bank = TableClient<typeof bank>;

const pauseMs = 100;
/** No payment begins while this many are open, so that a slow computer is not overloaded. */
const openCountMax = 50;
const timeoutMs = 20_000;
/** This share of the payments is repeated after its reply, as if the reply had been lost. */
const repeatedEvery = 20;

export function startLoad(
  clients: { readonly writer: Bank; readonly reader: Bank },
  accounts: readonly string[],
  seed: number,
) {
  const random = chance(seed, 'payments');
  const sent: Payment[] = [];
  const createdMs: number[] = [];
  const replies = new Map<number, number>();
  const events: (Payment & { readonly emittedMs: number })[] = [];
  /** How often each error or other notable outcome occurred. */
  const counts: Record<string, number> = {};
  const problems: string[] = [];
  const stopping = new AbortController();
  const { signal } = stopping;
  let openCount = 0;
  let cursor: string | null = null;

  const count = (name: string): void => {
    counts[name] = (counts[name] ?? 0) + 1;
  };
  const codeOf = (error: unknown): string => {
    const { code = `${error}` } = error as { code?: string };
    if (!signal.aborted && counts[code] === undefined) console.log(`first ${code}: ${error}`);
    count(code);
    return code;
  };

  /** Ends with a reply, or when the table says that the id has expired. */
  const settle = async (number: number): Promise<'replied' | 'expired'> => {
    const call = { id: `id-${number}`, createdMs: createdMs[number]!, timeoutMs, signal };
    while (!signal.aborted)
      try {
        const outcome = await clients.writer.pay.attempt(sent[number]!, call);
        if (!outcome.ok) problems.push(`payment ${number} was refused: ${outcome.refusal}`);
        else if ((replies.get(number) ?? outcome.reply.left) !== outcome.reply.left)
          problems.push(`payment ${number} has two different replies`);
        else replies.set(number, outcome.reply.left);
        if (outcome.ok && outcome.repeated) count('repeated');
        return 'replied';
      } catch (error) {
        if (codeOf(error) === 'TABLE_FATE_UNKNOWN') break;
        await wait(1_000);
      }
    return 'expired';
  };

  const pay = async (): Promise<void> => {
    const number = sent.length;
    const account = (): string => accounts[random.below(accounts.length)]!;
    sent.push({ number, from: account(), to: account(), cents: 1 + random.below(100) });
    createdMs.push(Date.now());
    openCount++;
    await settle(number);
    if (number % repeatedEvery === 0) await settle(number);
    openCount--;
  };
  const paying = setInterval(() => openCount < openCountMax && void pay(), pauseMs);

  /** The version up to which all events have been read. */
  let readVersion = 0;
  const follow = async (): Promise<void> => {
    while (!signal.aborted)
      try {
        const deadline = AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
        const page = await clients.reader.$events.paid.read({ after: cursor, signal: deadline });
        events.push(...page.events.map(({ value, emittedMs }) => ({ ...value, emittedMs })));
        cursor = page.cursor;
        if (page.hasMore) continue;
        readVersion = page.version;
        await wait(1_000);
      } catch (error) {
        if (codeOf(error) === 'TABLE_EVENTS_MISSED') {
          problems.push(`${error}`);
          cursor = (error as { detail: { cursor: string } }).detail.cursor;
        }
        await wait(1_000);
      }
  };
  void follow();

  return {
    sent,
    replies,
    events,
    counts,
    problems,
    settle,
    drain: (): Promise<void> => {
      clearInterval(paying);
      return until('all payments end', () => openCount === 0, 300_000);
    },
    readUpTo: (version: number): Promise<void> =>
      until(`the reader has version ${version}`, () => readVersion >= version),
    stop: (): void => {
      clearInterval(paying);
      stopping.abort();
    },
  };
}
