/** Requests to a store: signed, never redirected, with timeouts, and retried after transient failures. */

import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { AwsV4Signer } from 'aws4fetch';
import { backoffMs, jitter, retry, wait, wholeWithin } from '../base/async.ts';
import { systemCode } from '../base/system-error.ts';
import { spanText } from '../base/text.ts';
import type { StoreAccess } from './access.ts';
import type { StoreEnvironment } from './credentials.ts';
import { StoreError, shownUrl } from './error.ts';
import { proxyPool } from './proxy.ts';

/** Maximum consecutive attempts that time out. This limit is lower because each one takes long. */
const silenceCountMax = 4;
/** The longest `Retry-After` that is waited for. A longer one ends the request at once. */
const retryAfterMsMax = 60_000;

/** An object or a listing, and how to request it. */
export type StoreTarget = Pick<StoreAccess, 'region' | 'keys' | 'retryPolicy'> & {
  /** Its name, for messages. */
  readonly url: string;
  /** The address that the request is sent to. */
  readonly address: string;
  /** The variables that name a proxy. Default: those of the process. */
  readonly environment?: StoreEnvironment;
};

export type StoreRequest = {
  readonly method?: 'PUT';
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
};

/** A failure after which the same request may succeed. */
export class TransientFailure extends Error {
  /** The pause that the store has asked for. */
  readonly retryAfterMs: number;

  constructor(message: string, retryAfterMs = 0) {
    super(message);
    this.retryAfterMs = retryAfterMs;
  }
}
class Silence extends TransientFailure {}

const transientStatuses: readonly number[] = [408, 429, 500, 502, 503, 504];
/** Maximum bytes to read from the body of an error response. */
const refusalBytesMax = 16 * 1024;
/** Cache of signing keys, which are derived from each secret once a day. */
const signingKeys = new Map<string, ArrayBuffer>();

/** Returns a successful response with the bytes as they are stored. The caller must read or destroy it. */
async function send(
  target: StoreTarget,
  request: StoreRequest,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  // A server that may use gzip could compress an object, and a range would then refer to other bytes.
  // But unless it may, Google Cloud Storage decompresses an object that was stored with that encoding.
  for (const encoding of ['identity', 'gzip']) {
    const response = await sendOnce(target, request, encoding, signal);
    const { 'x-goog-stored-content-encoding': stored, 'content-encoding': sent } = response.headers;
    if (stored !== 'gzip' || sent === 'gzip') return response;
    response.destroy();
  }
  throw recodedError(target.url);
}

function recodedError(url: string): StoreError {
  const reason =
    'the store sends more bytes than it lists, as when it decompresses an object: ' +
    'store the object without Content-Encoding, or download it first';
  return new StoreError('OBJECT_ANSWER', url, reason);
}

async function sendOnce(
  target: StoreTarget,
  { method, headers = {}, body }: StoreRequest,
  encoding: string,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const { address, region, retryPolicy } = target;
  const keys = await target.keys();
  // Accept-Encoding is not signed, because proxies and some stores rewrite it.
  let sent = { ...headers, 'accept-encoding': encoding };
  if (keys !== null) {
    if (signingKeys.size > 256) signingKeys.clear();
    const parts = { url: address, method: method ?? 'GET', headers, service: 's3', region };
    const signed = await new AwsV4Signer({ ...keys, ...parts, cache: signingKeys }).sign();
    sent = { ...sent, ...Object.fromEntries(signed.headers) };
  }
  signal.throwIfAborted();
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const open = /^https:/i.test(address) ? httpsRequest : httpRequest;
    const agent = proxyPool(address, target.environment ?? process.env);
    const request = open(address, { agent, method, headers: sent, timeout: retryPolicy.idleMs });
    let answer: IncomingMessage | null = null;
    const end = (error: Error): void => void (answer ?? request).destroy(error);
    const abort = (): void => end(new Error('aborted'));
    signal.addEventListener('abort', abort);
    request.on('close', () => signal.removeEventListener('abort', abort));
    request.on('timeout', () =>
      end(new Silence(`it sent nothing for ${spanText(retryPolicy.idleMs)}`)),
    );
    request.on('error', (error) => reject(withoutProxyUrl(error)));
    request.on('response', (arrived) => {
      // The reader of the response still gets its error, even one that occurred before reading began.
      answer = arrived.on('error', () => undefined);
      resolve(arrived);
    });
    request.end(body);
  });
  if (response.statusCode! >= 200 && response.statusCode! < 300) return response;
  throw await refusal(target, response, keys !== null);
}

/** Node's error for a failed tunnel quotes the proxy's URL, which may contain a password. */
function withoutProxyUrl(error: Error & { readonly statusCode?: number }): Error {
  if (systemCode(error) !== 'ERR_PROXY_TUNNEL') return error;
  return error.statusCode === undefined
    ? new Silence('the proxy in HTTPS_PROXY did not answer')
    : new TransientFailure(`the proxy in HTTPS_PROXY answered with status ${error.statusCode}`);
}

/** The body of a response as a string; null if it exceeds `bytesMax`. */
export async function answerText(
  response: IncomingMessage,
  bytesMax: number,
): Promise<string | null> {
  const bytes = await wholeWithin(response, bytesMax);
  return bytes && Buffer.from(bytes).toString();
}

async function refusal(
  { url, region }: StoreTarget,
  response: IncomingMessage,
  isSigned: boolean,
): Promise<Error> {
  const { statusCode: status = 0, headers } = response;
  const text = (await answerText(response, refusalBytesMax).catch(() => null)) ?? '';
  const field = (name: string) => new RegExp(`<${name}>([\\w.-]{1,64})</${name}>`).exec(text)?.[1];
  const code = field('Code');
  const statusText = `status ${status}${code === undefined ? '' : `, ${code}`}${await explanationOf(text)}`;
  if (transientStatuses.includes(status) || code === 'RequestTimeout') {
    const pauseMs = requestedPauseMs(response);
    const asked = pauseMs > 0 ? ` asked for a pause of ${spanText(pauseMs)} and` : '';
    return new TransientFailure(`it${asked} answered with ${statusText}`, pauseMs);
  }
  if (code === 'InvalidObjectState')
    return new StoreError('OBJECT_ANSWER', url, `it is archived: restore it first (${statusText})`);
  const bucketRegion = headers['x-amz-bucket-region'] ?? field('Region');
  if (bucketRegion !== undefined && bucketRegion !== region && status !== 403 && status !== 404) {
    const remedy = 'set AWS_REGION, or `region` of the store on a node';
    return new StoreError(
      'OBJECT_REDIRECTED',
      url,
      `its bucket is in region ${bucketRegion}: ${remedy}`,
    );
  }
  if (status >= 300 && status < 400) {
    const to = shownUrl(headers.location ?? 'another address');
    return new StoreError('OBJECT_REDIRECTED', url, `the store redirects to ${to}; not followed`);
  }
  if (status === 404 || status === 410) {
    const what = code === 'NoSuchBucket' ? 'bucket' : 'object';
    return new StoreError('OBJECT_MISSING', url, `there is no such ${what} (${statusText})`);
  }
  if (status === 416) return new StoreError('OBJECT_CHANGED', url, 'it is shorter than it was');
  if (status !== 401 && status !== 403 && !/Token|Signature|AccessKey|Algorithm/.test(code ?? ''))
    return new StoreError('OBJECT_ANSWER', url, `the store answered with ${statusText}`);
  return new StoreError('OBJECT_DENIED', url, `${denial(code ?? '', isSigned)} (${statusText})`);
}

/** The `<Message>` of an error document, after a colon. Its other fields may repeat a session token. */
async function explanationOf(document: string): Promise<string> {
  const element = /<Message>[^<]+<\/Message>/.exec(document)?.[0];
  if (element === undefined) return '';
  const { XMLParser } = await import('fast-xml-parser');
  const parser = new XMLParser({ parseTagValue: false, htmlEntities: true });
  return `: ${parser.parse(element).Message}`;
}

/** `Retry-After` is a number of seconds, or a time on the server's clock. */
function requestedPauseMs({ headers }: IncomingMessage): number {
  const { 'retry-after': after = '', date = '' } = headers;
  if (/^\d+(\.\d+)?$/.test(after)) return Number(after) * 1_000;
  return Math.max(0, Date.parse(after) - (Date.parse(date) || Date.now()) || 0);
}

function denial(code: string, isSigned: boolean): string {
  if (!isSigned) return 'the store requires credentials, and none were given';
  if (/Expired|TokenRefresh/.test(code)) return 'the credentials have expired: renew them';
  if (code === 'RequestTimeTooSkewed') return 'the clock of this computer is wrong';
  return 'the store refuses these credentials';
}

/** Counts the failures of a transfer. */
type StoreRetries = {
  /** The delay before the next attempt. @throws StoreError if no attempts remain; the signal's reason */
  readonly delayMs: (error: unknown) => number;
  /** Resets the failure count, because data has arrived. */
  readonly reset: () => void;
};

function retries({ url, address, retryPolicy }: StoreTarget, signal: AbortSignal): StoreRetries {
  let failures = 0;
  let silences = 0;
  const delayMs = (error: unknown): number => {
    signal.throwIfAborted();
    const code = systemCode(error);
    if (error instanceof StoreError || !(error instanceof TransientFailure || code !== ''))
      throw error;
    failures += 1;
    if (error instanceof Silence) silences += 1;
    const askedMs = error instanceof TransientFailure ? error.retryAfterMs : 0;
    const isPermanent =
      askedMs > retryAfterMsMax || /CERT|SIGNATURE|^ERR_(TLS|SSL)|^EPROTO$|^ENOTFOUND$/.test(code);
    if (isPermanent || failures >= retryPolicy.attempts || silences >= silenceCountMax) {
      const tried = failures === 1 ? '' : ` in ${failures} attempts`;
      const reason = `${new URL(address).host} failed${tried}: ${(error as Error).message || code}`;
      throw new StoreError('OBJECT_UNREACHABLE', url, reason, error);
    }
    // Add jitter, so that seats do not all retry at the same time.
    return askedMs + jitter(backoffMs(failures, retryPolicy.pauseMs));
  };
  return {
    delayMs,
    reset: () => {
      [failures, silences] = [0, 0];
    },
  };
}

/** Sends a request and processes its response, retrying after transient failures. @throws StoreError */
export async function exchange<T>(
  target: StoreTarget,
  request: StoreRequest,
  signal: AbortSignal,
  use: (response: IncomingMessage) => Promise<T>,
): Promise<T> {
  const { delayMs } = retries(target, signal);
  return retry(async () => use(await send(target, request, signal)), { delayMs, signal });
}

export type RangeRequest = {
  readonly start: number;
  /** Exclusive. */
  readonly end: number;
  /** Maximum bytes to read and discard before the range, if the store sends the whole object. */
  readonly skippedMax: number;
  /** Whether the object should end with the range. More bytes are then an error. */
  readonly isToEnd?: boolean;
  /** Called with each response, and the object's size if the response states it. May throw. */
  readonly check?: (response: IncomingMessage, objectBytes: number | null) => void;
};

/** Yields exactly the bytes of a range, resuming after a broken connection. @throws StoreError */
export async function* readRange(
  target: StoreTarget,
  { start, end, skippedMax, isToEnd = false, check }: RangeRequest,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { url } = target;
  const { delayMs, reset } = retries(target, signal);
  for (let at = start; at < end; ) {
    let response: IncomingMessage | undefined;
    try {
      response = await send(target, { headers: { range: `bytes=${at}-${end - 1}` } }, signal);
      let { from, objectBytes, isExact } = extentOf(response, at, end);
      check?.(response, objectBytes);
      if (objectBytes !== null && objectBytes < end)
        throw new StoreError('OBJECT_CHANGED', url, 'it is shorter than it was');
      if (from > at || at - from > skippedMax)
        throw new StoreError('OBJECT_ANSWER', url, 'the store does not support range requests');
      for await (const chunk of response as AsyncIterable<Buffer>) {
        const piece = chunk.subarray(Math.max(0, at - from), Math.max(0, end - from));
        from += chunk.length;
        if (isToEnd && from > end) throw recodedError(url);
        at += piece.length;
        if (piece.length > 0) {
          reset();
          yield piece;
        }
        // Reading a response to its end lets the next request reuse the connection.
        if (at === end && !isExact && !isToEnd) break;
      }
      if (at < end) throw new TransientFailure('its answer ended early');
    } catch (error) {
      await wait(delayMs(error), signal);
    } finally {
      response?.destroy();
    }
  }
}

/** The offset at which a response begins. Some stores send a range with the status of a full response. */
function extentOf({ headers }: IncomingMessage, start: number, end: number) {
  const length = Number(headers['content-length'] ?? Number.NaN);
  const [, first, size] = /^bytes (\d+)-\d+\/(\d+)?/.exec(headers['content-range'] ?? '') ?? [];
  const isExact = length === end - start;
  if (first !== undefined)
    return { from: Number(first), objectBytes: size ? Number(size) : null, isExact };
  if (isExact) return { from: start, objectBytes: null, isExact };
  return { from: 0, objectBytes: Number.isNaN(length) ? null : length, isExact };
}
