/** Requests to a store: signed, never redirected, bounded in time, and repeated after passing failures. */
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { AwsV4Signer } from 'aws4fetch';
import { wait } from '../async.ts';
import { systemCode } from '../system-error.ts';
import { spanText } from '../text.ts';
import type { KeySource } from './credentials.ts';
import { StoreError, shownUrl } from './error.ts';

export type StoreRetryPolicy = {
  /** Milliseconds for which a connection may be silent. */
  readonly idleMs: number;
  /** Attempts in a row that bring nothing, and the pause after the first; it doubles. */
  readonly attempts: number;
  readonly pauseMs: number;
};

/** Rides out about 10 s of refusals, or a minute of silence. */
export const defaultRetryPolicy: StoreRetryPolicy = { idleMs: 15_000, attempts: 7, pauseMs: 200 };
/** Silent attempts in a row: each takes long. */
const silenceCountMax = 4;

/** One object, or one listing, and how to ask for it. */
export type StoreTarget = {
  /** Its name, for messages. */
  readonly url: string;
  /** What is dialled. */
  readonly address: string;
  readonly region: string;
  readonly keys: KeySource;
  readonly patience: StoreRetryPolicy;
};

export type StoreRequest = {
  readonly method?: 'PUT';
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
};

/** A failure after which the same request may succeed. */
class PassingFailure extends Error {}
class Silence extends PassingFailure {}

const passingStatuses: readonly number[] = [408, 429, 500, 502, 503, 504];
/** Bytes of the explanation of a refusal that are read. */
const refusalBytesMax = 16 * 1024;
/** Keys that were derived from secrets; one a day for each. */
const signingKeys = new Map<string, ArrayBuffer>();

/** Sends one request. The caller reads or destroys the answer, which has the status of a success. */
async function send(
  target: StoreTarget,
  { method, headers = {}, body }: StoreRequest,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const { address, region, patience } = target;
  const keys = await target.keys();
  // A range means other bytes if the server compresses.
  let sent = { ...headers, 'accept-encoding': 'identity' };
  if (keys !== null) {
    if (signingKeys.size > 256) signingKeys.clear();
    const parts = { url: address, method: method ?? 'GET', service: 's3', region };
    const signed = await new AwsV4Signer({ ...keys, ...parts, cache: signingKeys }).sign();
    sent = { ...sent, ...Object.fromEntries(signed.headers) };
  }
  signal.throwIfAborted();
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const open = /^https:/i.test(address) ? httpsRequest : httpRequest;
    const request = open(address, { method, headers: sent, timeout: patience.idleMs });
    let answer: IncomingMessage | null = null;
    const end = (error: Error): void => void (answer ?? request).destroy(error);
    const abort = (): void => end(new Error('aborted'));
    signal.addEventListener('abort', abort);
    request.on('close', () => signal.removeEventListener('abort', abort));
    request.on('timeout', () => end(new Silence(`it was silent for ${spanText(patience.idleMs)}`)));
    request.on('error', reject);
    request.on('response', (arrived) => {
      // Whoever reads it gets its error, also one that came before.
      answer = arrived.on('error', () => undefined);
      resolve(arrived);
    });
    request.end(body);
  });
  if (response.statusCode! >= 200 && response.statusCode! < 300) return response;
  throw await refusal(target, response, keys !== null);
}

/** The text of an answer; null if it is longer. */
export async function answerText(
  response: IncomingMessage,
  bytesMax: number,
): Promise<string | null> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bytesMax) return null;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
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
  const said = `status ${status}${code === undefined ? '' : `, ${code}`}`;
  if (passingStatuses.includes(status) || code === 'RequestTimeout')
    return new PassingFailure(`it answered with ${said}`);
  const right = headers['x-amz-bucket-region'] ?? field('Region');
  if (right !== undefined && right !== region && status !== 403 && status !== 404) {
    const remedy = 'set AWS_REGION, or `region` of the store on a node';
    return new StoreError('OBJECT_REDIRECTED', url, `its bucket is in region ${right}: ${remedy}`);
  }
  if (status >= 300 && status < 400) {
    const to = shownUrl(headers.location ?? 'another address');
    return new StoreError('OBJECT_REDIRECTED', url, `the store redirects to ${to}; not followed`);
  }
  if (status === 404 || status === 410) {
    const what = code === 'NoSuchBucket' ? 'bucket' : 'object';
    return new StoreError('OBJECT_MISSING', url, `there is no such ${what} (${said})`);
  }
  if (status === 416) return new StoreError('OBJECT_CHANGED', url, 'it is shorter than it was');
  if (status !== 401 && status !== 403 && !/Token|Signature|AccessKey|Algorithm/.test(code ?? ''))
    return new StoreError('OBJECT_ANSWER', url, `the store answered with ${said}`);
  return new StoreError('OBJECT_DENIED', url, `${denial(code ?? '', isSigned)} (${said})`);
}

function denial(code: string, isSigned: boolean): string {
  if (!isSigned) return 'the store wants credentials, and none were given';
  if (/Expired|TokenRefresh/.test(code)) return 'the credentials have expired: renew them';
  if (code === 'RequestTimeTooSkewed') return 'the clock of this machine is wrong';
  return 'the store refuses these credentials';
}

/** Counts the failures of a transfer. */
type StoreRetries = {
  /** Waits until the next attempt. @throws StoreError if there is none; the signal's reason */
  readonly after: (error: unknown) => Promise<void>;
  /** Something has arrived, so earlier failures are forgotten. */
  readonly reset: () => void;
};

function retries({ url, address, patience }: StoreTarget, signal: AbortSignal): StoreRetries {
  let failures = 0;
  let silences = 0;
  return {
    after: async (error) => {
      signal.throwIfAborted();
      const code = systemCode(error);
      if (error instanceof StoreError || !(error instanceof PassingFailure || code !== ''))
        throw error;
      failures += 1;
      if (error instanceof Silence) silences += 1;
      const isLasting = /CERT|SIGNATURE|^ERR_(TLS|SSL)|^EPROTO$|^ENOTFOUND$/.test(code);
      if (isLasting || failures >= patience.attempts || silences >= silenceCountMax) {
        const tried = failures === 1 ? '' : ` in ${failures} attempts`;
        const reason = `${new URL(address).host} failed${tried}: ${(error as Error).message || code}`;
        throw new StoreError('OBJECT_UNREACHABLE', url, reason, error);
      }
      // By chance, so that seats do not come back together.
      await wait(patience.pauseMs * 2 ** (failures - 1) * (0.5 + Math.random() / 2), signal);
    },
    reset: () => {
      [failures, silences] = [0, 0];
    },
  };
}

/** Sends a request and uses its answer, again after passing failures. @throws StoreError */
export async function exchange<T>(
  target: StoreTarget,
  request: StoreRequest,
  signal: AbortSignal,
  use: (response: IncomingMessage) => Promise<T>,
): Promise<T> {
  const { after } = retries(target, signal);
  for (;;)
    try {
      return await use(await send(target, request, signal));
    } catch (error) {
      await after(error);
    }
}

export type RangeRequest = {
  readonly start: number;
  /** Exclusive. */
  readonly end: number;
  /** Bytes before the range that are read in vain if the store sends the whole object. */
  readonly skippedMax: number;
  /** Sees each answer, with the size of the object if it tells that. May throw. */
  readonly check?: (response: IncomingMessage, objectBytes: number | null) => void;
};

/** Exactly the bytes of a range; goes on where a connection broke. @throws StoreError */
export async function* readRange(
  target: StoreTarget,
  { start, end, skippedMax, check }: RangeRequest,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { url } = target;
  const { after, reset } = retries(target, signal);
  for (let at = start; at < end; ) {
    let response: IncomingMessage | undefined;
    try {
      response = await send(target, { headers: { range: `bytes=${at}-${end - 1}` } }, signal);
      let { from, objectBytes, isExact } = extentOf(response, at, end);
      check?.(response, objectBytes);
      if (objectBytes !== null && objectBytes < end)
        throw new StoreError('OBJECT_CHANGED', url, 'it is shorter than it was');
      if (from > at || at - from > skippedMax)
        throw new StoreError('OBJECT_ANSWER', url, 'the store does not send ranges of objects');
      for await (const chunk of response as AsyncIterable<Buffer>) {
        const piece = chunk.subarray(Math.max(0, at - from), Math.max(0, end - from));
        from += chunk.length;
        at += piece.length;
        if (piece.length > 0) {
          reset();
          yield piece;
        }
        // An answer that is read to its end leaves its connection for the next request.
        if (at === end && !isExact) break;
      }
      if (at < end) throw new PassingFailure('its answer ended early');
    } catch (error) {
      await after(error);
    } finally {
      response?.destroy();
    }
  }
}

/** Where in its object an answer begins. Some stores send a range with the status of a whole. */
function extentOf({ headers }: IncomingMessage, start: number, end: number) {
  const length = Number(headers['content-length'] ?? Number.NaN);
  const [, first, size] = /^bytes (\d+)-\d+\/(\d+)?/.exec(headers['content-range'] ?? '') ?? [];
  const isExact = length === end - start;
  if (first !== undefined)
    return { from: Number(first), objectBytes: size ? Number(size) : null, isExact };
  if (isExact) return { from: start, objectBytes: null, isExact };
  return { from: 0, objectBytes: Number.isNaN(length) ? null : length, isExact };
}
