/** The loop of every adapter: handles the messages to an endpoint, and takes each with its answer. */
import { unhex, utf8 } from '../../protocol/brand.ts';
import { reserveOf } from '../../protocol/machine/update.ts';
import {
  emptyUpdate,
  jsonValue,
  lesser,
  type Message,
  type OwnedEntry,
  ownedEntryCodec,
  plainMessage,
  textBytesMax,
  type Update,
} from '../../protocol/machine/value.ts';
import { wait } from '../async.ts';
import {
  type Adapter,
  dataOf,
  MachineError,
  type ReadEntry,
  serialOf,
} from '../program/machine.ts';
import { sentJson } from '../program/machine-json.ts';
import type { Client, EntryView } from './http.ts';
import { outlast, type Retrier } from './retry.ts';

/** Milliseconds that the node is asked to wait for a message, and between questions if it does not. */
const waitMs = 5_000;
const pauseMs = 200;
/** Transactions for one answer: one can run out of time while the network stands still. */
const tryCountMax = 5;
/** What the account adds to the deposit of an answer, in prices: enough for about 1 KiB. */
const freePrices = 12n;

export type InboxParts = {
  readonly node: Client;
  readonly address: Uint8Array;
  readonly patience: Retrier;
};

type InboxFilter = { readonly context?: string; readonly from?: string; readonly cursor?: string };

/** The oldest messages that fit; none if none has come for some seconds. */
export async function nextMessages(
  { node, address, patience }: InboxParts,
  filter: InboxFilter & { readonly limit: number },
): Promise<readonly EntryView[]> {
  const { signal } = patience;
  const ask = () => node.inbox(address, { ...filter, waitMs, signal });
  const { data } = await outlast(ask, patience);
  if (data.length === 0) await wait(pauseMs, signal);
  return data;
}

/** The oldest of them, with its key. */
export async function nextMessage(
  parts: InboxParts,
  filter: InboxFilter,
): Promise<readonly [string, OwnedEntry] | null> {
  const [found] = await nextMessages(parts, { ...filter, limit: 1 });
  return found === undefined ? null : [found.key, ownedEntryCodec.decode(unhex(found.bytes)!)];
}

export type ListenOptions = {
  /** Ends after so many messages. Default: only by the account's signal. */
  readonly count?: number | undefined;
  /** Hears of a message that failed, or that stays in the inbox. */
  readonly trouble?: (key: string, reason: string) => void;
};

type ListenParts = InboxParts & {
  readonly price: bigint;
  readonly entry: ReadEntry;
  readonly update: (update: Update) => Promise<void>;
};

/** A message is taken and answered exactly once. It is handled again if the process ends in between. */
export async function listenTo(
  parts: ListenParts,
  context: string,
  adapter: Adapter,
  { count = Number.POSITIVE_INFINITY, trouble }: ListenOptions = {},
): Promise<void> {
  for (let [handled, least] = [0, 0]; handled < count; ) {
    const found = await nextMessage(parts, { context, cursor: `${least}` });
    if (found === null) continue;
    const [key, { value, envelope }] = found;
    least = serialOf(key) + 1;
    if (value.capabilities.some(({ use }) => use !== 'many')) {
      trouble?.(key, 'stays in the inbox: taking it would destroy a capability without copies');
      continue;
    }
    if (value.capabilities.length > 0) trouble?.(key, 'the capabilities in its value are not kept');
    const { method, reply, tokens } = envelope!;
    const { signal } = parts.patience;
    const answer = await answerOf(
      () => adapter({ id: serialOf(key), method, value: dataOf(value) }, signal),
      signal,
      (reason) => trouble?.(key, reason),
    );
    const sends =
      reply === null
        ? []
        : [funded(plainMessage(reply, answer.method, answer.value), tokens, parts.price)];
    await take(parts, key, sends);
    handled += 1;
  }
}

/** The sender pays for a long answer, whose deposit it gets, and for the steps that follow. */
function funded(answer: Message, tokens: bigint, price: bigint): Message {
  const reserve = (one: Message): bigint => reserveOf([{ ...one, budget: 2n ** 63n }], price);
  const own = lesser(reserve(answer), freePrices * price);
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
  tell: (reason: string) => void,
): Promise<Pick<Message, 'method' | 'value'>> {
  try {
    const value = { text: sentJson(await handle()), capabilities: [] };
    if (utf8(value.text).length <= textBytesMax) return { method: 'answer', value };
    throw new MachineError('ADAPTER_FAILED', `the answer has more than ${textBytesMax} bytes`);
  } catch (error) {
    signal.throwIfAborted();
    tell(error instanceof Error ? error.message : String(error));
    // The answer is public, and other errors name paths and hosts.
    return error instanceof MachineError
      ? failure(error.code, error.message)
      : failure('ADAPTER_FAILED', '');
  }
}

async function take(
  { entry, update, patience }: ListenParts,
  key: string,
  sends: readonly Message[],
): Promise<void> {
  const taking = { ...emptyUpdate, uses: [key], writes: [{ key, value: null }], sends };
  for (let tries = 1; ; tries++)
    try {
      return await update(taking);
    } catch (error) {
      if ((await outlast(() => entry(key), patience)) === null) return;
      if (tries === tryCountMax) throw error;
      await wait(tries * pauseMs, patience.signal);
    }
}
