/** Reads request bodies, with limits on size and time. */
import { abortable, withTimeout } from '../../base/async.ts';
import { awakeDeadline, awakeMs } from '../../base/awake.ts';
import { ApiServerError, malformed } from './error.ts';

/** Limits of one body. */
export type BodyLimits = {
  readonly bytesMax: number;
  /** Milliseconds without data after which the request is rejected. */
  readonly idleMs: number;
  /** Milliseconds that are allowed in addition to the time at the minimum rate. */
  readonly graceMs: number;
  /** Minimum transfer rate. */
  readonly bytesPerSecondMin: number;
};

/** The minimum rate is low, because several uploads share a client's line. */
export const bodyPaces = { idleMs: 10_000, graceMs: 20_000, bytesPerSecondMin: 2 * 1024 } as const;

/** Checks the Content-Length before the body is read. @throws ApiServerError */
export function checkBody(headers: Headers, bytesMax: number): void {
  const length = headers.get('content-length');
  if (length === null) return;
  if (!/^\d{1,15}$/.test(length)) throw malformed('Content-Length', 'a count');
  if (Number(length) > bytesMax) throw new ApiServerError({ code: 'API_BODY_TOO_LARGE', bytesMax });
}

/**
 * The chunks of a body. Nothing is read ahead of the consumer.
 * @throws ApiServerError API_BODY_TOO_LARGE, API_BODY_TOO_SLOW, API_BODY_CUT
 */
export async function* bodyChunks(
  request: Request,
  limits: BodyLimits,
): AsyncGenerator<Uint8Array, void, undefined> {
  checkBody(request.headers, limits.bytesMax);
  const reader = (request.body as ReadableStream<Uint8Array> | null)?.getReader();
  if (reader === undefined) return;
  let bytes = 0;
  let waitedMs = 0;
  try {
    for (;;) {
      // Only time spent waiting for the sender counts.
      const askedAt = awakeMs();
      const allowedMs = limits.graceMs + (bytes / limits.bytesPerSecondMin) * 1000 - waitedMs;
      const chunk = await within(
        reader.read(),
        Math.min(limits.idleMs, Math.max(0, allowedMs)),
        bytes,
      );
      waitedMs += awakeMs() - askedAt;
      if (chunk.done) return;
      bytes += chunk.value.length;
      if (bytes > limits.bytesMax)
        throw new ApiServerError({ code: 'API_BODY_TOO_LARGE', bytesMax: limits.bytesMax });
      if (chunk.value.length > 0) yield chunk.value;
    }
  } finally {
    // The consumer may stop early.
    void reader.cancel().catch(() => {});
  }
}

/** Reads a whole body into memory. @throws ApiServerError */
export async function readBody(request: Request, limits: BodyLimits): Promise<Uint8Array> {
  let buffer = new Uint8Array(Math.min(limits.bytesMax, 4_096));
  let length = 0;
  for await (const chunk of bodyChunks(request, limits)) {
    const needed = length + chunk.length;
    if (needed > buffer.length) {
      const larger = new Uint8Array(Math.min(limits.bytesMax, Math.max(needed, 2 * buffer.length)));
      larger.set(buffer.subarray(0, length));
      buffer = larger;
    }
    buffer.set(chunk, length);
    length = needed;
  }
  return buffer.slice(0, length);
}

function within<T>(reading: Promise<T>, ms: number, bytes: number): Promise<T> {
  const read = reading.catch((cause: unknown) => {
    throw new ApiServerError({ code: 'API_BODY_CUT', bytes }, { cause });
  });
  const late = awakeDeadline();
  late.set(ms);
  const tooSlow = (): Error => new ApiServerError({ code: 'API_BODY_TOO_SLOW', bytes });
  return abortable(read, late.signal, tooSlow).finally(late.clear);
}

// Limits for concurrent work and its duration.

/** Runs work unless the limit is reached. @throws ApiServerError API_BUSY */
export type ConcurrencyLimit = <T>(work: () => Promise<T>) => Promise<T>;

/** Runs at most `countMax` tasks at once and rejects the others. */
export function places(countMax: number, what: string): ConcurrencyLimit {
  let taken = 0;
  return async (work) => {
    if (taken >= countMax)
      throw new ApiServerError({ code: 'API_BUSY', what: `${countMax} ${what}`, retrySeconds: 1 });
    taken++;
    try {
      return await work();
    } finally {
      taken--;
    }
  };
}

/**
 * Like `places`, for a route that may read a body without a token. Anonymous requests have their own
 * `countMax` places, so that their stalled uploads cannot block token holders. The request guard has
 * already rejected wrong tokens.
 */
export function placesByCaller(
  countMax: number,
  what: string,
): (request: Request) => ConcurrencyLimit {
  const authorized = places(countMax, what);
  const anonymous = places(countMax, what);
  return ({ headers }) => (headers.has('authorization') ? authorized : anonymous);
}

/** Rejects after `ms`; the work itself continues. @throws ApiServerError API_TOO_SLOW */
export function inTime<T>(made: Promise<T>, ms: number, what: string): Promise<T> {
  return withTimeout(made, ms, () => {
    throw new ApiServerError({ code: 'API_TOO_SLOW', what });
  });
}
