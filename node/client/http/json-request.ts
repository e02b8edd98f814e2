/** Sends requests to declared routes, and checks the responses against the routes' schemas. */
import { createParser, type EventSourceMessage } from 'eventsource-parser';
import type { z } from 'zod';
import { unhex } from '../../../protocol/bytes.ts';
import { protocolName } from '../../../protocol/params.ts';
import {
  type JsonOf,
  type RouteDeclaration,
  type UrlValues,
  urlOf,
} from '../../api-schema/routes/declaration.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import {
  eventsType,
  type JobEvent,
  jobSchema,
  type ReportedFreshness,
} from '../../api-schema/schemas.ts';
import { plainText } from '../../base/text.ts';
import { ClientError } from '../../program/error.ts';
import { malformed } from './error.ts';
import { isAway } from './retry.ts';
import { type Asking, parseJson, type Request, type Transport, triesAfter } from './transport.ts';

/** Maximum size of a JSON response, in bytes. */
export const jsonBytesMax = 16 * 1024 * 1024;

const jsonType = 'application/json';

/** A page of a list. `next` is the cursor of the next page, or null on the last page. */
export type Page<T> = { readonly data: readonly T[]; readonly next: string | null };

/** A page of a list that is read from the latest state. */
export type LatestPage<T> = Page<T> & ReportedFreshness;

/** The options for requesting one page of a list. */
export type PageOptions = Asking & {
  readonly cursor?: string | null | undefined;
  /** Maximum number of entries. The node may return fewer. */
  readonly limit?: number | null | undefined;
};

/** A block by its height, its hash in hexadecimal, or the last final one. */
export type BlockName = number | string;

/** What a request to a route takes: the values of its URL, and what is sent with it. */
export type RouteRequest<R> = UrlValues<R> &
  Pick<Request, 'headers' | 'body' | 'contentType' | 'expected' | 'answerMs'>;

/** The request for a route. By default, a body has the first of the route's media types. */
export function requestTo<R extends RouteDeclaration>(
  route: R,
  given: RouteRequest<R>,
): Omit<Request, 'accept'> {
  const { params: _params, query: _query, ...rest } = given as RouteRequest<RouteDeclaration>;
  return {
    method: route.method.toUpperCase() as Uppercase<RouteDeclaration['method']>,
    path: urlOf(route, given).slice(1),
    ...(route.body === undefined ? {} : { contentType: route.body.types[0]! }),
    ...rest,
  };
}

/** Checks a value against a route's JSON schema. @throws ClientError CLIENT_ANSWER_MALFORMED */
export function responseOf<R extends RouteDeclaration>(
  route: R,
  value: unknown,
  url: string,
): JsonOf<R> {
  const read = contentOf(route)[jsonType]!.safeParse(value);
  if (read.success) return read.data as JsonOf<R>;
  const [issue] = read.error.issues;
  const where = issue === undefined || issue.path.length === 0 ? 'it' : issue.path.join('.');
  throw malformed(url, `${plainText(where, 80)}: ${plainText(issue?.message ?? '', 160)}`);
}

/** The schemas of a route's normal response, which is the one with the lowest status, by media type. */
function contentOf({ answers }: RouteDeclaration): Readonly<Record<string, z.ZodType>> {
  return Object.values(answers)[0]?.content ?? {};
}

/** Sends a request and returns the checked JSON response. */
export async function call<R extends RouteDeclaration>(
  transport: Transport,
  route: R,
  given: RouteRequest<R>,
  asking: Asking | undefined,
  precheck?: (value: unknown, url: string) => void,
): Promise<JsonOf<R>> {
  const request = { ...requestTo(route, given), accept: jsonType, ...asking };
  const attempt = async ({ bytes, url }: Transport): Promise<JsonOf<R>> => {
    const value = parseJson(await bytes(request, jsonBytesMax));
    if (value === undefined)
      throw new ClientError({
        code: 'CLIENT_NOT_ANWANSI',
        url,
        reason: 'it does not answer with JSON',
      });
    precheck?.(value, url);
    return responseOf(route, value, url);
  };
  return transport.again(attempt, { ...asking, timeOf: (view) => Object(view).blockTimeMs });
}

/** Requests one page of a list. */
export function page<R extends RouteDeclaration>(
  transport: Transport,
  route: R,
  given: UrlValues<R>,
  { cursor, limit, signal }: PageOptions = {},
): Promise<JsonOf<R>> {
  const query = { ...(given.query as object | undefined), cursor, limit };
  return call(transport, route, { ...given, query }, { signal });
}

/** Sends a request and returns the bytes of the response, of which there may be up to `bytesMax`. */
export function download<R extends RouteDeclaration>(
  transport: Transport,
  route: R,
  given: RouteRequest<R>,
  bytesMax: number,
  asking: Asking | undefined,
): Promise<Uint8Array> {
  const accept = Object.keys(contentOf(route)).find((type) => type !== jsonType) ?? jsonType;
  const request = { ...requestTo(route, given), accept, ...asking };
  return transport.again((node) => node.bytes(request, bytesMax), asking);
}

/** Throws a specific error if the server speaks another protocol version or is not a node at all. */
export function refuseStrangers(value: unknown, url: string): void {
  const protocol: unknown = Object(value).protocol;
  if (protocol === protocolName) return;
  const [family] = protocolName.split('/');
  if (typeof protocol === 'string' && protocol.startsWith(`${family}/`))
    throw new ClientError({
      code: 'CLIENT_OTHER_PROTOCOL',
      url,
      protocol: plainText(protocol, 40),
    });
  const reason = 'its status does not name an Anwansi protocol';
  throw new ClientError({ code: 'CLIENT_NOT_ANWANSI', url, reason });
}

/** Decodes UTF-8 bytes. @throws ClientError CLIENT_ANSWER_MALFORMED */
export function textOf(bytes: Uint8Array, url: string): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    throw malformed(url, 'the response is not UTF-8');
  }
}

/** @throws RangeError if the id is invalid */
export function checkedId(id: string): string {
  if (unhex(id)?.length !== 32) throw new RangeError('a job id must have 64 hexadecimal digits');
  return id;
}

/** @throws RangeError if the block name is invalid */
export function checkedBlock(name: BlockName): string {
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

/** The options for following a stream of events. */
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
  id: string,
  { signal, lastEventId }: EventOptions,
): AsyncGenerator<JobEvent, void, undefined> {
  const { path } = requestTo(routes.jobEvents, { params: { id } });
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
          reason: `the event stream closed ${eventTriesMax} times before the job ended`,
        });
    } catch (error) {
      if (tries + 1 >= triesAfter(error, eventTriesMax) || !isAway(error)) throw error;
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
    accept: eventsType,
    headers: last === undefined ? {} : { 'last-event-id': last },
    idleMs: silenceMs,
    endless: true,
    signal,
  });
  if (answer.type !== eventsType) {
    answer.close();
    throw malformed(url, 'the events do not have the type text/event-stream');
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
