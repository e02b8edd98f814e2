/** Requests with JSON answers, which are checked against the schemas of the API. */
import { createParser, type EventSourceMessage } from 'eventsource-parser';
import type { z } from 'zod';
import { unhex } from '../../protocol/brand.ts';
import { protocolName } from '../../protocol/params.ts';
import { type JobEvent, jobSchema, pageOf } from '../api-schema/schemas.ts';
import { ClientError } from '../program/error.ts';
import { plainText } from '../text.ts';
import { type Asking, isPassing, parseJson, type Transport, triesAfter } from './transport.ts';

/** Bytes of the longest JSON answer. */
export const jsonBytesMax = 16 * 1024 * 1024;

/** A page of a list; `next` is the cursor of the next one, null at the end. */
export type Page<T> = { readonly data: readonly T[]; readonly next: string | null };

export type PageOptions = Asking & {
  readonly cursor?: string | undefined;
  /** Entries of the page; the node gives fewer if it wants. */
  readonly limit?: number | undefined;
};

/** A block by its height, its hash in hexadecimal, or the last final one. */
export type BlockName = number | string;

type JsonRequest = {
  readonly path: string;
  readonly method?: 'POST';
  readonly contentType?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  readonly expected?: number;
};

/** The JSON of an answer. @throws ClientError CLIENT_NOT_ANWANSI, and those of the transport */
export async function json(
  transport: Transport,
  request: JsonRequest,
  asking: Asking | undefined,
): Promise<unknown> {
  const whole = { ...request, accept: 'application/json', ...asking };
  return transport.again(async () => {
    const value = parseJson(await transport.bytes(whole, jsonBytesMax));
    if (value === undefined)
      throw new ClientError({
        code: 'CLIENT_NOT_ANWANSI',
        url: transport.url,
        reason: 'it does not answer with JSON',
      });
    return value;
  }, asking);
}

/** The JSON of an answer, in the shape that it should have. */
export async function get<T>(
  transport: Transport,
  path: string,
  schema: z.ZodType<T>,
  asking: Asking | undefined,
): Promise<T> {
  return shaped(schema, await json(transport, { path }, asking), transport.url);
}

// Making a schema costs more than checking a page with it.
const pageSchemas = new WeakMap<z.ZodType, z.ZodType>();

/** A page of a list. */
export async function page<T extends z.ZodType>(
  transport: Transport,
  path: string,
  item: T,
  { cursor, limit, signal }: PageOptions = {},
  more: Readonly<Record<string, string | undefined>> = {},
): Promise<Page<z.infer<T>>> {
  const query = new URLSearchParams();
  const given = { ...more, cursor, limit: limit === undefined ? undefined : String(limit) };
  for (const [name, value] of Object.entries(given))
    if (value !== undefined) query.set(name, value);
  const whole = query.size === 0 ? path : `${path}?${query}`;
  const value = await json(transport, { path: whole }, { signal });
  const schema = pageSchemas.get(item) ?? pageOf(item);
  pageSchemas.set(item, schema);
  return shaped(schema, value, transport.url) as Page<z.infer<T>>;
}

/** A value of a shape. @throws ClientError CLIENT_ANSWER_MALFORMED */
export function shaped<T>(schema: z.ZodType<T>, value: unknown, url: string): T {
  const read = schema.safeParse(value);
  if (read.success) return read.data;
  const [issue] = read.error.issues;
  const where = issue === undefined || issue.path.length === 0 ? 'it' : issue.path.join('.');
  throw malformed(url, `${plainText(where, 80)}: ${plainText(issue?.message ?? '', 160)}`);
}

/** Tells another version, and what is no node at all, from a node with a fault. */
export function refuseStrangers(value: unknown, url: string): void {
  const protocol =
    typeof value === 'object' && value !== null ? (value as { protocol?: unknown }).protocol : null;
  if (protocol === protocolName) return;
  const [family] = protocolName.split('/');
  if (typeof protocol === 'string' && protocol.startsWith(`${family}/`))
    throw new ClientError({
      code: 'CLIENT_OTHER_PROTOCOL',
      url,
      protocol: plainText(protocol, 40),
    });
  const reason = 'its status names no protocol of ours';
  throw new ClientError({ code: 'CLIENT_NOT_ANWANSI', url, reason });
}

/** The error of an answer that breaks the contract. */
export function malformed(url: string, reason: string): ClientError {
  return new ClientError({ code: 'CLIENT_ANSWER_MALFORMED', url, reason });
}

/** The text of UTF-8 bytes. @throws ClientError CLIENT_ANSWER_MALFORMED */
export function textOf(bytes: Uint8Array, url: string): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    throw malformed(url, 'a text is not UTF-8');
  }
}

/** @throws RangeError for what is no id */
export function jobPath(id: string): string {
  if (unhex(id)?.length !== 32) throw new RangeError('a job id has 64 hexadecimal digits');
  return id;
}

/** @throws RangeError for what names no block */
export function blockPath(name: BlockName): string {
  const good =
    typeof name === 'number'
      ? Number.isSafeInteger(name) && name >= 0
      : name === 'final' || unhex(name)?.length === 32;
  if (!good) throw new RangeError('a block is named by its height, its hash, or "final"');
  return String(name);
}

/** Times in a row that a stream may end, break or stay silent before it is given up. */
export const eventTriesMax = 8;
/** Milliseconds without a byte, comments included, after which a stream is opened again. */
const silenceMs = 30_000;
/** Characters that one event may have. */
const eventLengthMax = 4 * 1024 * 1024;
/** Events of one chunk that may wait for their reader. */
const waitingCountMax = 65_536;

export type EventOptions = Asking & {
  /** Height of the last event that is known already. */
  readonly lastEventId?: string | undefined;
};

/**
 * The events of a job until it has ended. A stream that breaks is opened again where it broke,
 * at most {@link eventTriesMax} times in a row without anything new.
 * @throws ApiError, ClientError; the signal's reason
 */
export async function* jobEvents(
  transport: Transport,
  path: string,
  { signal, lastEventId }: EventOptions,
): AsyncGenerator<JobEvent, void, undefined> {
  let last = lastEventId;
  for (let tries = 0; ; tries++) {
    try {
      for await (const message of messagesOf(transport, path, last, signal)) {
        const event = eventOf(message, transport.url);
        if (event === null) continue;
        // A server that repeats itself for ever makes no progress.
        if (message.id !== undefined && message.id !== last) {
          last = message.id;
          tries = 0;
        }
        yield event;
        if (event.kind === 'ended') return;
      }
      if (tries + 1 >= eventTriesMax)
        throw new ClientError({
          code: 'CLIENT_BROKEN_OFF',
          url: transport.url,
          reason: `the events ended ${eventTriesMax} times before the job did`,
        });
    } catch (error) {
      const silent = error instanceof ClientError && error.code === 'CLIENT_TIMEOUT';
      if (tries + 1 >= triesAfter(error, eventTriesMax) || !(silent || isPassing(error)))
        throw error;
    }
    await transport.pause(tries, signal);
  }
}

async function* messagesOf(
  transport: Transport,
  path: string,
  last: string | undefined,
  signal: AbortSignal | undefined,
): AsyncGenerator<EventSourceMessage, void, undefined> {
  const { url } = transport;
  const answer = await transport.open({
    path,
    accept: 'text/event-stream',
    headers: last === undefined ? {} : { 'last-event-id': last },
    idleMs: silenceMs,
    endless: true,
    signal,
  });
  if (answer.type !== 'text/event-stream') {
    answer.close();
    throw malformedEvent(url, 'the events are no text/event-stream');
  }
  const waiting: EventSourceMessage[] = [];
  let tooMuch = false;
  const parser = createParser({
    maxBufferSize: eventLengthMax,
    onEvent: (message) => {
      if (waiting.length < waitingCountMax) waiting.push(message);
      else tooMuch = true;
    },
    onError: ({ type }) => {
      if (type === 'max-buffer-size-exceeded') tooMuch = true;
    },
  });
  const decoder = new TextDecoder();
  for await (const chunk of answer.chunks()) {
    parser.feed(decoder.decode(chunk, { stream: true }));
    if (tooMuch)
      throw new ClientError({ code: 'CLIENT_ANSWER_TOO_LARGE', url, bytesMax: eventLengthMax });
    yield* waiting.splice(0);
  }
}

/** The event of a message; null for kinds that a later server may have. */
function eventOf({ event: kind, data }: EventSourceMessage, url: string): JobEvent | null {
  if (kind !== 'seen' && kind !== 'ended') return null;
  const job = jobSchema.safeParse(parseJson(new TextEncoder().encode(data)));
  if (!job.success)
    throw malformedEvent(url, `an event is not a job: ${job.error.issues[0]?.path.join('.')}`);
  return { kind, job: job.data };
}

function malformedEvent(url: string, reason: string): ClientError {
  return new ClientError({ code: 'CLIENT_ANSWER_MALFORMED', url, reason });
}
