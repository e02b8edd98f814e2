/** Makes HTTP requests to a node, each with a timeout and a limit on the size of the response. */

import { parseJson as parseText } from '../../../protocol/json.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { problemSchema } from '../../api-schema/schemas.ts';
import {
  type AwakeTimer,
  abortable,
  awakeTimer,
  backoffMs,
  jitter,
  retry,
  wait,
  wholeWithin,
} from '../../base/async.ts';
import { leavesUnencrypted } from '../../base/loopback.ts';
import { plainText } from '../../base/text.ts';
import { ClientError, type ClientErrorDetail } from '../../program/error.ts';
import { ApiError, isBehind, isTransient, proxyPauseMs, retryAfterOf } from './error.ts';
import { nothingProved, type ProvedState } from './proved.ts';
import { proxyError } from './proxy-error.ts';

/** The runtime's `fetch`. Tests and web pages may supply their own. */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

/** The option for canceling a request. The promise then rejects with the signal's reason. */
export type Asking = { readonly signal?: AbortSignal | undefined };

/** `repeating` is called when a request is resent. The earlier attempt may have reached the node. */
export type Repeating = Asking & { readonly repeating?: () => void };

/** `timeOf` marks a read of the latest state. A list of nodes uses it to pass over one that is behind. */
export type AttemptTerms<T> = Repeating & {
  readonly timeOf?: ((answer: T) => number | undefined) | undefined;
};

export type TransportOptions = {
  /** Base of all paths, such as `http://127.0.0.1:26922`. */
  readonly url: string;
  /** Bearer token for the routes that require authorization. */
  readonly token?: string | undefined;
  /** Allows sending the token over plain HTTP to another computer. Use it only on a private network. */
  readonly allowHttpToken?: boolean | undefined;
  readonly fetch?: Fetch | undefined;
  /** Timeout in milliseconds for the start of a response, and between any two of its chunks. */
  readonly answerMs?: number | undefined;
  /** Retries of an idempotent request after a broken connection. 0 also disables retries when busy. */
  readonly retries?: number | undefined;
  /** Milliseconds before the first retry. Later retries wait longer, up to 80 times as long. */
  readonly pauseMs?: number | undefined;
};

export type Request = {
  readonly method?: 'GET' | 'HEAD' | 'POST' | 'DELETE';
  /** Path and query below the base, without a leading slash. */
  readonly path: string;
  readonly accept: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | ReadableStream<Uint8Array>;
  readonly contentType?: string;
  /** Overrides the timeout for the start of the response. */
  readonly answerMs?: number;
  /** Overrides the timeout between chunks of the response. */
  readonly idleMs?: number;
  /** An error status that is treated as a normal response, such as 404. */
  readonly expected?: number;
  /** True for event streams, which may stay slow indefinitely when nothing happens. */
  readonly endless?: boolean;
  readonly signal?: AbortSignal | undefined;
};

/** A response whose headers have arrived. Read `chunks` to the end, or call `close`. */
export type Answer = {
  readonly status: number;
  readonly type: string;
  readonly header: (name: string) => string | null;
  /** Can be called once. @throws ClientError CLIENT_TIMEOUT, CLIENT_BROKEN_OFF; the signal's reason */
  readonly chunks: () => AsyncGenerator<Uint8Array, void, undefined>;
  readonly close: () => void;
};

export type Transport = {
  readonly url: string;
  /** @throws ApiError, ClientError; the signal's reason */
  readonly open: (request: Request) => Promise<Answer>;
  /** Reads the whole response. @throws ClientError CLIENT_ANSWER_TOO_LARGE; the errors of `open` */
  readonly bytes: (request: Request, bytesMax: number) => Promise<Uint8Array>;
  /** Runs `attempt` on one node, and retries it after a transient error, up to the retry limit. */
  readonly again: <T>(
    attempt: (node: Transport) => Promise<T>,
    terms: AttemptTerms<T> | undefined,
  ) => Promise<T>;
  /** Waits before the next try, longer after each. @throws the signal's reason */
  readonly pause: (tries: number, signal: AbortSignal | undefined) => Promise<void>;
  readonly proved: ProvedState;
  /** Only on the list itself: prefers the next node, because a write makes no progress. */
  readonly moveOn?: () => void;
};

/** The key of a client's transport, for requests that are not part of the public `Client` type. */
export const transportKey = Symbol('transport');

/** The key of a client's function that makes a client for one node of its list. */
export const memberKey = Symbol('member');

export function transportOf(client: object): Transport {
  return (client as { readonly [transportKey]: Transport })[transportKey];
}

/** Undefined unless the client has a list of nodes. It also accepts a client that a user has written. */
export function nodeListOf(client: object): Required<Transport> | undefined {
  const transport: Transport | undefined = transportOf(client);
  return transport?.moveOn && (transport as Required<Transport>);
}

const answerMsDefault = 30_000;
const retriesDefault = 2;
/** A response slower than this is aborted, after a grace period of twice the first-byte timeout. */
const bytesPerSecondMin = 4_096;
/** The slowest upload that a node accepts. */
const uploadBytesPerSecondMin = 2_048;
const problemBytesMax = 64 * 1024;
const pauseMsDefault = 100;
const pauseFactorMax = 80;
const busyTriesMax = 56;
/** About a minute, which covers a restart. Operations that wait for the network try for longer. */
const proxyTriesMax = 16;
/** The average pause of those tries. The longer pauses that a proxy asks for must not add to their total. */
const tryMs = 5_000;
/** How often the response timeout is extended because the node is answering other requests. */
const extensionCountMax = 3;

/**
 * @param hasSpare - Whether another node can take over. A timeout is then not extended for a slow node.
 * @throws ClientError CLIENT_URL, CLIENT_HTTP_TOKEN
 */
export function createTransport(options: TransportOptions, hasSpare = false): Transport {
  const base = baseOf(options.url);
  if (options.token !== undefined && options.allowHttpToken !== true && leavesUnencrypted(base))
    throw new ClientError({ code: 'CLIENT_HTTP_TOKEN', url: base });
  const retries = options.retries ?? retriesDefault;
  const shared: Shared = {
    closed: new ClientError({ code: 'CLIENT_BROKEN_OFF', url: base, reason: 'closed' }),
    base,
    send: options.fetch ?? ((url, init) => fetch(url, init)),
    answerMs: options.answerMs ?? answerMsDefault,
    token: options.token,
    extensionsMax: hasSpare ? 0 : extensionCountMax,
    answers: 0,
    pause: null,
  };
  const pauseMs = options.pauseMs ?? pauseMsDefault;
  const delayMs = (failures: number): number =>
    jitter(backoffMs(failures, pauseMs, pauseMs * pauseFactorMax));
  const open = (request: Request): Promise<Answer> => openAnswer(shared, request);
  const transport: Transport = {
    url: base,
    open,
    bytes: async (request, bytesMax) => readAll(await open(request), base, bytesMax),
    again: (attempt, asking) => {
      let askedMs = 0;
      return retry(() => attempt(transport), {
        delayMs: (error, failures) => {
          // A read has already waited for nodes that are behind.
          const retriesMax = retries === 0 || isBehind(error) ? 0 : triesAfter(error, retries);
          askedMs += proxyPauseMs(error);
          const isExhausted = failures > retriesMax || askedMs > retriesMax * tryMs;
          if (isExhausted || asking?.signal?.aborted || !isTransient(error)) return null;
          asking?.repeating?.();
          return proxyPauseMs(error) + delayMs(failures);
        },
        signal: asking?.signal,
      });
    },
    pause: (tries, signal) => wait(delayMs(tries + 1), signal),
    proved: nothingProved(),
  };
  return transport;
}

type Shared = {
  readonly base: string;
  readonly send: Fetch;
  readonly answerMs: number;
  readonly token: string | undefined;
  /** Ends every request. It is shared, because creating an error takes a stack trace. */
  readonly closed: ClientError;
  readonly extensionsMax: number;
  /** Number of responses that have started so far. */
  answers: number;
  /** A proxy has asked for this pause. Until it ends, every request gets that answer without being sent. */
  pause: { readonly answer: ProxyBusyDetail; readonly untilMs: number } | null;
};

type ProxyBusyDetail = Extract<ClientErrorDetail, { code: 'CLIENT_PROXY_BUSY' }>;

function notePause(shared: Shared, error: unknown): void {
  const ms = proxyPauseMs(error);
  if (ms === 0) return;
  const answer = (error as ClientError).detail as ProxyBusyDetail;
  shared.pause = { answer, untilMs: performance.now() + ms };
}

function throwIfPaused({ pause }: Shared): void {
  if (pause === null) return;
  const retryAfterMs = Math.ceil(pause.untilMs - performance.now());
  if (retryAfterMs > 0) throw new ClientError({ ...pause.answer, retryAfterMs });
}

/** The base URL without a trailing slash. @throws ClientError CLIENT_URL */
function baseOf(url: string): string {
  const refuse = (reason: string): never => {
    // A URL that is not valid can have its password anywhere before the last @.
    const shown = url.replace(/^(\w+:\/\/)?.*@/s, '$1***@');
    throw new ClientError({ code: 'CLIENT_URL', url: plainText(shown, 200), reason });
  };
  if (!URL.canParse(url)) refuse('it is not a URL');
  const parsed = new URL(url);
  if (parsed.protocol !== 'http:' && parsed.protocol !== 'https:')
    refuse('it must start with http: or https:');
  if (parsed.username !== '' || parsed.password !== '')
    refuse('it contains a password: put that in a token file instead');
  if (parsed.search !== '' || parsed.hash !== '') refuse('it must not have a query string');
  return `${parsed.origin}${parsed.pathname.replace(/(?<!\/)\/+$/, '')}`;
}

/** The retry limit: `defaultTries`, or many more if the node has no free slot or is still fetching. */
export function triesAfter(error: unknown, defaultTries: number): number {
  if (error instanceof ClientError && error.detail.code === 'CLIENT_PROXY_BUSY')
    return Math.max(defaultTries, error.detail.status === 429 ? busyTriesMax : proxyTriesMax);
  const isBusy = error instanceof ApiError && ['API_BUSY', 'API_TOO_SLOW'].includes(error.code);
  return isBusy ? Math.max(defaultTries, busyTriesMax) : defaultTries;
}

async function openAnswer(shared: Shared, request: Request): Promise<Answer> {
  const { base, send } = shared;
  const { signal } = request;
  signal?.throwIfAborted();
  throwIfPaused(shared);
  const control = new AbortController();
  const follow = (): void => control.abort(signal!.reason);
  signal?.addEventListener('abort', follow, { once: true });
  const timeout = (ms: number, what: string): ClientError =>
    new ClientError({ code: 'CLIENT_TIMEOUT', url: base, ms, what });
  const close = (): void => {
    signal?.removeEventListener('abort', follow);
    control.abort(shared.closed);
  };
  const ms = request.answerMs ?? shared.answerMs;
  let timer: AwakeTimer | undefined;
  // A node that is answering other requests is merely slow, so extend the timeout. Extensions are
  // limited, because this connection may be dead.
  const uploadBytes = request.body instanceof Uint8Array ? request.body.length : 0;
  const uploadExtensions = Math.floor((1_000 * uploadBytes) / uploadBytesPerSecondMin / ms);
  const awaitAnswer = (extensions: number): void => {
    const { answers } = shared;
    // `fetch` does not report the progress of an upload. But a node that is alive ends a silent one.
    if (extensions > 0 && extensions <= uploadExtensions) checkAlive(shared, control.signal);
    timer = awakeTimer(ms, () => {
      const isAlive = shared.answers > answers || (extensions === 0 && uploadExtensions > 0);
      if (isAlive && extensions < shared.extensionsMax + uploadExtensions)
        awaitAnswer(extensions + 1);
      else control.abort(timeout((extensions + 1) * ms, 'no response'));
    });
  };
  // A streamed upload has no overall timeout: each of its chunks has its own.
  if (!(request.body instanceof ReadableStream)) awaitAnswer(0);
  try {
    const sent = send(`${base}/${request.path}`, requestInit(shared, request, control.signal));
    const response = await abortable(sent, control.signal);
    timer?.clear();
    shared.answers += 1;
    const answer: Answer = {
      status: response.status,
      type: (response.headers.get('content-type') ?? '').split(';')[0]!.trim().toLowerCase(),
      header: (name) => response.headers.get(name),
      chunks: () => chunksOf(response, { base, request, control, answerMs: ms, timeout, close }),
      close,
    };
    if (!response.ok && response.status !== request.expected) throw await refusal(answer, base);
    return answer;
  } catch (error) {
    timer?.clear();
    const given = failureOf(error, control.signal, base);
    close();
    notePause(shared, given);
    throw given;
  }
}

/** Makes a small request, whose response is counted in `shared.answers`. */
function checkAlive(shared: Shared, signal: AbortSignal): void {
  const path = routes.status.path.slice(1);
  openAnswer(shared, { path, accept: 'application/json', signal }).then(
    (answer) => answer.close(),
    () => undefined,
  );
}

function requestInit(shared: Shared, request: Request, signal: AbortSignal): RequestInit {
  const { body, contentType, method = 'GET', accept } = request;
  return {
    method,
    signal,
    // A node never redirects, and following a redirect could leak the token.
    // Only 'manual' reveals the target, but with it, fetch keeps a copy of a streamed body.
    redirect: body instanceof ReadableStream ? 'error' : 'manual',
    credentials: 'omit',
    // Browsers cache no other method, and Chromium repeats every preflight of a request that bypasses its cache.
    ...(method === 'GET' || method === 'HEAD' ? { cache: 'no-store' } : {}),
    headers: {
      accept,
      ...(shared.token === undefined ? {} : { authorization: `Bearer ${shared.token}` }),
      ...(contentType === undefined ? {} : { 'content-type': contentType }),
      ...request.headers,
    },
    ...(body === undefined ? {} : { body: body as NonNullable<RequestInit['body']> }),
    ...(body instanceof ReadableStream ? { duplex: 'half' } : {}),
  } as RequestInit;
}

type Reading = {
  readonly base: string;
  readonly request: Request;
  readonly control: AbortController;
  readonly answerMs: number;
  readonly timeout: (ms: number, what: string) => ClientError;
  readonly close: () => void;
};

async function* chunksOf(
  response: Response,
  { base, request, control, answerMs, timeout, close }: Reading,
): AsyncGenerator<Uint8Array, void, undefined> {
  const reader = response.body?.getReader();
  const idleMs = request.idleMs ?? answerMs;
  let received = 0;
  let elapsedMs = 0;
  try {
    if (reader === undefined) return;
    for (;;) {
      const timer = awakeTimer(idleMs, () =>
        control.abort(timeout(idleMs, 'the response stalled')),
      );
      const read = await abortable(reader.read(), control.signal).finally(timer.clear);
      if (read.done) return;
      received += read.value.length;
      elapsedMs += timer.elapsedMs();
      const minBytes = ((elapsedMs - 2 * answerMs) / 1_000) * bytesPerSecondMin;
      if (request.endless !== true && received < minBytes)
        throw timeout(Math.round(elapsedMs), `the response is too slow, ${received} bytes so far`);
      yield read.value;
    }
  } catch (error) {
    throw failureOf(error, control.signal, base, 'the response ended early');
  } finally {
    close();
    void reader?.cancel().catch(() => {});
  }
}

async function readAll(answer: Answer, base: string, bytesMax: number): Promise<Uint8Array> {
  const announcesTooMuch = Number(answer.header('content-length') ?? 0) > bytesMax;
  if (announcesTooMuch) answer.close();
  const whole = announcesTooMuch ? null : await wholeWithin(answer.chunks(), bytesMax);
  if (whole !== null) return whole;
  throw new ClientError({ code: 'CLIENT_ANSWER_TOO_LARGE', url: base, bytesMax });
}

/** The error for an unsuccessful response. */
async function refusal(answer: Answer, url: string): Promise<Error> {
  const { status } = answer;
  const unexplained = (reason: string): ClientError =>
    proxyError(url, status, answer.header) ??
    new ClientError({
      code: status >= 500 ? 'CLIENT_ANSWER_MALFORMED' : 'CLIENT_NOT_ANWANSI',
      url,
      // A proxy in front of a node also responds with 5xx.
      reason: `status ${status}, ${reason}${status >= 500 ? '; the response may come from a proxy or another server' : ''}`,
    });
  if (!/^application\/(problem\+)?json$/.test(answer.type)) {
    answer.close();
    return unexplained(`type ${plainText(answer.type, 60) || 'unknown'}`);
  }
  const bytes = await readAll(answer, url, problemBytesMax);
  const problem = problemSchema.safeParse(parseJson(bytes));
  if (!problem.success || !/^[A-Z][A-Z0-9_]{0,63}$/.test(problem.data.code))
    return unexplained('without a reason');
  const { code, title, detail, remedy, retryable } = problem.data;
  return new ApiError(
    {
      code,
      status,
      title: plainText(title, 200),
      remedy: plainText(remedy, 500),
      retryable,
      ...retryAfterOf(answer.header('retry-after')),
    },
    plainText(detail === '' ? title : detail, 500),
  );
}

/** Parses JSON bytes; undefined if they are not valid JSON. */
export function parseJson(bytes: Uint8Array): unknown {
  try {
    return parseText(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  } catch {
    return undefined;
  }
}

/** Converts a thrown value to one of this client's errors. */
function failureOf(error: unknown, signal: AbortSignal, url: string, otherwise?: string): unknown {
  if (error instanceof ApiError || error instanceof ClientError) return error;
  if (signal.aborted) return signal.reason;
  // The fetch of Next.js throws this during a build, to render the page for each request instead.
  if (Object(error).digest === 'DYNAMIC_SERVER_USAGE') return error;
  const failed = (
    code: 'CLIENT_NOT_ANWANSI' | 'CLIENT_BROKEN_OFF' | 'CLIENT_UNREACHABLE',
    reason: string,
  ): ClientError => new ClientError({ code, url, reason }, { cause: error });
  const reason = plainText(innermost(error), 200);
  if (speaksNoHttp(error))
    return failed('CLIENT_NOT_ANWANSI', `the response is not HTTP: ${reason}`);
  if (otherwise !== undefined) return failed('CLIENT_BROKEN_OFF', `${otherwise} (${reason})`);
  return failed('CLIENT_UNREACHABLE', reason + originHint(url));
}

/** A browser hides a node's refusal of the page's origin, so it looks like a failed connection. */
function originHint(url: string): string {
  const origin = (globalThis as { location?: { origin?: string } }).location?.origin;
  const isCrossOrigin = origin !== undefined && new URL(url).origin !== origin;
  return isCrossOrigin ? `; if it is running, check that it lists the origin ${origin}` : '';
}

/** Whether the response was not HTTP, for example from a server of another protocol. */
function speaksNoHttp(error: unknown): boolean {
  for (let at = error; at instanceof Error; at = at.cause)
    if (at.name === 'HTTPParserError') return true;
  return false;
}

/** The message of the innermost cause, because `fetch failed` alone is not informative. */
function innermost(error: unknown): string {
  let at = error;
  while (at instanceof Error && at.cause instanceof Error) at = at.cause;
  if (at instanceof AggregateError && at.errors[0] instanceof Error) at = at.errors[0];
  return at instanceof Error ? at.message || at.name : String(at);
}
