/** The main loop of an adapter: handles each message to an endpoint, then removes and answers it. */

import { minBigInt } from '../../../protocol/big-integers.ts';
import { unhex, utf8 } from '../../../protocol/bytes.ts';
import { reserveOf } from '../../../protocol/machine/update.ts';
import {
  emptyUpdate,
  jsonValue,
  type Message,
  type OwnedEntry,
  ownedEntryCodec,
  plainMessage,
  textBytesMax,
  type Update,
} from '../../../protocol/machine/value.ts';
import { retry, wait } from '../../base/async.ts';
import {
  type Adapter,
  type Delivery,
  dataOf,
  MachineError,
  type ReadEntry,
  serialOf,
} from '../../program/machine.ts';
import { sentJson } from '../../program/machine-json.ts';
import type { Client, EntryView } from '../http/http.ts';
import { type Retrier, retryWhileDown } from '../http/retry.ts';

/** How long the node is asked to wait for a message, and the polling interval if it does not (in ms). */
const waitMs = 5_000;
const pauseMs = 200;
/** How many messages are fetched at once after a message that was for another endpoint. */
const skippedCountMax = 64;
/** Maximum transactions per answer: a transaction can expire while the network is stalled. */
const tryCountMax = 5;
/** What the account adds to an answer's deposit, as a multiple of the price: enough for about 1 KiB. */
const freePrices = 12n;

export type InboxDeps = {
  readonly node: Client;
  readonly address: Uint8Array;
  readonly retryPolicy: Retrier;
};

type InboxFilter = { readonly context?: string; readonly from?: string; readonly cursor?: string };

/** Returns the oldest messages that match the filter; empty if none arrives within a few seconds. */
export async function nextMessages(
  { node, address, retryPolicy }: InboxDeps,
  filter: InboxFilter & { readonly limit: number },
): Promise<readonly EntryView[]> {
  const { signal } = retryPolicy;
  const ask = () => node.inbox(address, { ...filter, waitMs, signal });
  const { data } = await retryWhileDown(ask, retryPolicy);
  if (data.length === 0) await wait(pauseMs, signal);
  return data;
}

/** Returns the oldest message that matches the filter, with its key. */
export async function nextMessage(
  deps: InboxDeps,
  filter: InboxFilter,
): Promise<readonly [string, OwnedEntry] | null> {
  const [found] = await nextMessages(deps, { ...filter, limit: 1 });
  return found === undefined ? null : [found.key, ownedEntryCodec.decode(unhex(found.bytes)!)];
}

/** An adapter returns this to leave a message in the inbox until `hasChanged` returns true. */
export const notYet = Symbol('not yet');

export type ListenOptions = {
  /** Called before each message, and at least every five seconds. See {@link notYet}. */
  readonly hasChanged?: ((signal: AbortSignal) => Promise<boolean>) | undefined;
  /** Stop after this many messages. Default: run until the account's signal fires. */
  readonly count?: number | undefined;
  /** Called for a message that failed or that stays in the inbox. */
  readonly trouble?: (key: string, reason: string) => void;
};

type ListenDeps = InboxDeps & {
  readonly price: bigint;
  readonly entry: ReadEntry;
  readonly update: (update: Update) => Promise<void>;
};

/** Returns the fields that a context adds to a delivery; null if it belongs to another endpoint. */
type OpenContext = (context: string) => Promise<Pick<Delivery, 'context'> | null>;

/**
 * Each message is removed and answered exactly once. If the process exits before that, the adapter
 * handles the message again.
 */
export async function listenTo(
  deps: ListenDeps,
  open: OpenContext,
  adapter: Adapter,
  { count = Number.POSITIVE_INFINITY, trouble, hasChanged }: ListenOptions = {},
): Promise<void> {
  const { signal } = deps.retryPolicy;
  let nextSerial = 0;
  let limit = 1;
  /** Filters locally, because the node cannot tell which sealed contexts belong to this endpoint. */
  const nextOwn = async () => {
    for (const { key, bytes } of await nextMessages(deps, { cursor: `${nextSerial}`, limit })) {
      const entry = ownedEntryCodec.decode(unhex(bytes)!);
      const opened = await open(entry.envelope!.context);
      [nextSerial, limit] = [serialOf(key) + 1, opened === null ? skippedCountMax : 1];
      if (opened !== null) return { key, opened, ...entry };
    }
    return null;
  };
  for (let handled = 0; handled < count; ) {
    if (await hasChanged?.(signal)) nextSerial = 0;
    const found = await nextOwn();
    if (found === null) continue;
    const { key, opened, value, envelope } = found;
    if (value.capabilities.some(({ use }) => use !== 'many')) {
      trouble?.(
        key,
        'stays in the inbox: taking it would destroy a capability that cannot be copied',
      );
      continue;
    }
    if (value.capabilities.length > 0) trouble?.(key, 'the capabilities in its value are not kept');
    const { method, reply, tokens } = envelope!;
    const answer = await answerOf(
      () => adapter({ id: serialOf(key), method, value: dataOf(value), ...opened }, signal),
      signal,
      (reason) => trouble?.(key, reason),
    );
    if (answer === null) continue;
    const sends =
      reply === null
        ? []
        : [funded(plainMessage(reply, answer.method, answer.value), tokens, deps.price)];
    await take(deps, key, sends);
    handled += 1;
  }
}

/** The sender pays for a long answer (and receives its deposit), and for the steps that follow. */
function funded(answer: Message, tokens: bigint, price: bigint): Message {
  const reserve = (one: Message): bigint => reserveOf([{ ...one, budget: 2n ** 63n }], price);
  const own = minBigInt(reserve(answer), freePrices * price);
  if (tokens + own >= reserve(answer)) return { ...answer, budget: tokens + own };
  const notice = {
    ...answer,
    ...failure(
      'ADAPTER_FAILED',
      `the answer is long: send ${reserve(answer) - own} tokens with the message`,
    ),
  };
  return { ...notice, budget: tokens + reserve(notice) };
}

function failure(code: string, detail: string): Pick<Message, 'method' | 'value'> {
  return { method: 'failed', value: jsonValue({ code, detail, at: 0, returned: null }) };
}

async function answerOf(
  handle: () => unknown,
  signal: AbortSignal,
  report: (reason: string) => void,
): Promise<Pick<Message, 'method' | 'value'> | null> {
  try {
    const data = await handle();
    if (data === notYet) return null;
    const value = { text: sentJson(data), capabilities: [] };
    if (utf8(value.text).length <= textBytesMax) return { method: 'answer', value };
    throw new MachineError('ADAPTER_FAILED', `the answer has more than ${textBytesMax} bytes`);
  } catch (error) {
    signal.throwIfAborted();
    report(error instanceof Error ? error.message : String(error));
    // Only a MachineError is passed on: the answer is public, and other errors reveal paths and hosts.
    return error instanceof MachineError
      ? failure(error.code, error.message)
      : failure('ADAPTER_FAILED', '');
  }
}

/** Retries need no proof: the update consumes the entry `key`, so the ledger applies at most one. */
async function take(
  { entry, update, retryPolicy }: ListenDeps,
  key: string,
  sends: readonly Message[],
): Promise<void> {
  const taking = { ...emptyUpdate, uses: [key], writes: [{ key, value: null }], sends };
  let isTaken = false;
  await retry(() => update(taking), {
    delayMs: async (_error, failures) => {
      isTaken = (await retryWhileDown(() => entry(key), retryPolicy)) === null;
      return isTaken || failures === tryCountMax ? null : failures * pauseMs;
    },
    signal: retryPolicy.signal,
  }).catch((error: unknown) => {
    if (!isTaken) throw error;
  });
}
