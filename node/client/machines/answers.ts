/** Waits for the answers to all of an account's messages, using one request at a time. */
import { unhex } from '../../../protocol/bytes.ts';
import { nextSerialOf, taskKeys } from '../../../protocol/ledger/tasks/store.ts';
import { type OwnedEntry, ownedEntryCodec } from '../../../protocol/machine/value.ts';
import { serialOf } from '../../program/machine.ts';
import { type InboxDeps, nextMessages } from './listen.ts';

/** The largest page size that a node returns. */
const pageCountMax = 1_000;

export type ReceivedEntry = readonly [key: string, entry: OwnedEntry];

export type AwaitedAnswer = {
  /** Rejects if the inbox cannot be read. */
  readonly answer: Promise<ReceivedEntry>;
  /** Call this when the answer is no longer needed. */
  readonly forget: () => void;
};

type Waiter = {
  readonly resolve: (answer: ReceivedEntry) => void;
  readonly reject: (error: unknown) => void;
};

/**
 * Returns a function that starts waiting for the reply with a given context. Call it before sending the
 * message.
 */
export function openAnswers(deps: InboxDeps): (context: string) => Promise<AwaitedAnswer> {
  const { node, retryPolicy } = deps;
  const waiters = new Map<string, Waiter>();
  /** Entries with a lower serial number were already seen, or are older than the first message. */
  let nextSerial = 0;
  let begun: Promise<void> | null = null;
  let watching: AbortController | null = null;
  const begin = async (): Promise<void> => {
    const { value } = await node.state(taskKeys.counters(), { signal: retryPolicy.signal });
    nextSerial = value === null ? 0 : nextSerialOf(unhex(value)!);
  };
  const forget = (context: string): void => {
    waiters.delete(context);
    if (waiters.size > 0) return;
    watching?.abort(null);
    watching = null;
  };
  const watch = async (over: AbortSignal): Promise<void> => {
    const signal = AbortSignal.any([retryPolicy.signal, over]);
    const until = { ...deps, retryPolicy: { ...retryPolicy, signal } };
    try {
      while (!over.aborted) {
        const found = await nextMessages(until, { cursor: `${nextSerial}`, limit: pageCountMax });
        for (const { key, bytes, envelope } of found) {
          nextSerial = Math.max(nextSerial, serialOf(key) + 1);
          const context = envelope?.context ?? '';
          const waiter = waiters.get(context);
          if (waiter === undefined) continue;
          waiter.resolve([key, ownedEntryCodec.decode(unhex(bytes)!)]);
          forget(context);
        }
      }
    } catch (error) {
      if (over.aborted) return;
      for (const [context, { reject }] of [...waiters]) {
        reject(error);
        forget(context);
      }
    }
  };
  return async (context) => {
    begun ??= begin().catch((error: unknown) => {
      begun = null;
      throw error;
    });
    await begun;
    const answer = new Promise<ReceivedEntry>((resolve, reject) =>
      waiters.set(context, { resolve, reject }),
    );
    answer.catch(() => undefined); // It is awaited once the message is final.
    if (watching === null) {
      watching = new AbortController();
      void watch(watching.signal);
    }
    return { answer, forget: () => forget(context) };
  };
}
