/** Makes requests with JSON responses and checks the responses against the API's schemas. */
import { createParser, type EventSourceMessage } from 'eventsource-parser';
import type { z } from 'zod';
import { unhex } from '../../../protocol/bytes.ts';
import { protocolName } from '../../../protocol/params.ts';
import { type JobEvent, jobSchema, pageOf } from '../../api-schema/schemas.ts';
import { ClientError } from '../../program/error.ts';
import { plainText } from '../../text.ts';
import { isTransient, malformed } from './error.ts';
import { type Asking, parseJson, type Transport, triesAfter } from './transport.ts';

/** Maximum size of a JSON response, in bytes. */
export const jsonBytesMax = 16 * 1024 * 1024;

/** A page of a list. `next` is the cursor of the next page, or null on the last page. */
export type Page<T> = { readonly data: readonly T[]; readonly next: string | null };

export type PageOptions = Asking & {
  readonly cursor?: string | undefined;
  /** Maximum number of entries. The node may return fewer. */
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

/**
 * Sends a request and parses the JSON response.
 * @throws ClientError CLIENT_NOT_ANWANSI; errors of the transport
 */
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

/** Sends a GET request and checks the JSON response against a schema. */
export async function get<T>(
  transport: Transport,
  path: string,
  schema: z.ZodType<T>,
  asking: Asking | undefined,
): Promise<T> {
  return shaped(schema, await json(transport, { path }, asking), transport.url);
}

// Cached, because building a schema costs more than checking a page with it.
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

/** Checks a value against a schema. @throws ClientError CLIENT_ANSWER_MALFORMED */
export function shaped<T>(schema: z.ZodType<T>, value: unknown, url: string): T {
  const read = schema.safeParse(value);
  if (read.success) return read.data;
  const [issue] = read.error.issues;
  const where = issue === undefined || issue.path.length === 0 ? 'it' : issue.path.join('.');
  throw malformed(url, `${plainText(where, 80)}: ${plainText(issue?.message ?? '', 160)}`);
}

/** Throws a specific error if the server speaks another protocol version or is not a node at all. */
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

/** Decodes UTF-8 bytes. @throws ClientError CLIENT_ANSWER_MALFORMED */
export function textOf(bytes: Uint8Array, url: string): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    throw malformed(url, 'a text is not UTF-8');
  }
}

/** @throws RangeError if the id is invalid */
export function jobPath(id: string): string {
  if (unhex(id)?.length !== 32) throw new RangeError('a job id has 64 hexadecimal digits');
  return id;
}

/** @throws RangeError if the block name is invalid */
export function blockPath(name: BlockName): string {
  const good =
    typeof name === 'number'
      ? Number.isSafeInteger(name) && name >= 0
      : name === 'final' || unhex(name)?.length === 32;
  if (!good) throw new RangeError('a block is named by its height, its hash, or "final"');
  return String(name);
}

/** How many times in a row a stream may end, break or stay silent before the client gives up. */
export const eventTriesMax = 8;
/** The stream is reopened after this many milliseconds without a byte (comments count as bytes). */
const silenceMs = 30_000;
/** Maximum length of one event, in characters. */
const eventLengthMax = 4 * 1024 * 1024;
/** Maximum number of events from one chunk that are buffered for the reader. */
const waitingCountMax = 65_536;

export type EventOptions = Asking & {
  /** Height of the last event that was already received. */
  readonly lastEventId?: string | undefined;
};

/**
 * Streams the events of a job until it has ended. A broken stream is resumed where it stopped, at most
 * {@link eventTriesMax} times in a row without a new event.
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
        // A repeated event is not progress, or a server could repeat itself forever.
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
      if (tries + 1 >= triesAfter(error, eventTriesMax) || !(silent || isTransient(error)))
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
    throw malformed(url, 'the events are no text/event-stream');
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

/** Parses an SSE message; null for event kinds that a newer server may send. */
function eventOf({ event: kind, data }: EventSourceMessage, url: string): JobEvent | null {
  if (kind !== 'seen' && kind !== 'ended') return null;
  const job = jobSchema.safeParse(parseJson(new TextEncoder().encode(data)));
  if (!job.success)
    throw malformed(url, `an event is not a job: ${job.error.issues[0]?.path.join('.')}`);
  return { kind, job: job.data };
}
