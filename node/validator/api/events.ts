/** Streams the changes of a job as server-sent events: the current state first, the end last. */

import { type Hex, hex, sameBytes, utf8 } from '../../../protocol/bytes.ts';
import { recent } from '../../../protocol/lru.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { eventsType, type JobView } from '../../api-schema/schemas.ts';
import { withTimeout } from '../../base/async.ts';
import type { JobLabel } from '../runtime/job-label.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import type { ApiLog } from './dependencies.ts';
import { ApiServerError } from './error.ts';
import { labelledView, unknownJob } from './job-view.ts';

/** Limits for the streams of a node; tests use smaller ones. */
export type StreamLimits = {
  readonly streamCountMax: number;
  /** Milliseconds between two heartbeats. */
  readonly heartbeatMs: number;
  /** Milliseconds after which a stream is closed; the client reconnects and continues. */
  readonly lifeMs: number;
};

export const streamLimits: StreamLimits = {
  streamCountMax: 256,
  heartbeatMs: 10_000,
  lifeMs: 3_600_000,
};

/** Job views that are cached for all streams of the same job. */
const sharedViewCountMax = 512;

/** Milliseconds that each additional open stream adds between two updates of a running job. */
const updatePauseMs = 25;
/** Upper limit on the total added delay. */
const updatePauseMsMax = 2_000;

const endedStates: readonly string[] = ['settled', 'failed', 'expired', 'voided'];

/** Whether a job cannot change any more. A cancelled job may still be ordered. */
export function hasEnded({ state, awaits }: Pick<JobView, 'state' | 'awaits'>): boolean {
  return endedStates.includes(state) || (state === 'cancelled' && awaits === null);
}

/** The last event that a client received: its height, and whether it was the end. */
export type LastEvent = { readonly height: number; readonly end: boolean };

/**
 * Parses the id of the last event that a client received; null if it is malformed.
 *
 * The id is the height. The id of the end event has a leading zero: a standard `EventSource` reconnects
 * after every stream, and the zero shows that it has already received the end.
 */
export function readEventId(text: string): LastEvent | null {
  if (text === '') return { height: -1, end: false };
  if (!/^\d{1,16}$/.test(text)) return null;
  return { height: Number(text), end: /^0\d/.test(text) };
}

/**
 * Streams the events of a job that follow the last one that the client received. If that was the end,
 * the response is 204 (no content).
 * @throws ApiServerError API_JOB_UNKNOWN, API_BUSY
 */
type OpenStream = (id: Uint8Array, heard: LastEvent, signal: AbortSignal) => Promise<Response>;

/** Opens event streams, up to the limit. */
export function streamOpener(node: AnwansiNode, limits: StreamLimits, log: ApiLog): OpenStream {
  const shared = recent<{
    readonly at: number;
    readonly freshUntil: number;
    readonly view: Promise<JobView | null>;
  }>(sharedViewCountMax);
  let open = 0;
  const count = (change: 1 | -1): void => {
    open += change;
    log({ kind: 'streams', open });
  };
  /** One query per final block or heartbeat serves all streams of a job. */
  const look = async (id: Uint8Array, label: JobLabel | null): Promise<JobView | null> => {
    const labelled = label ?? (await node.label(id));
    const key: Hex = hex(id);
    const at = node.state().final.header.height;
    const known = shared.get(key);
    if (known !== undefined && known.at === at && Date.now() < known.freshUntil) return known.view;
    const view = labelledView(node, id, labelled);
    shared.set(key, { at, freshUntil: Date.now() + limits.heartbeatMs / 2, view });
    return view;
  };
  return async (id, heard, signal) => {
    if (open >= limits.streamCountMax) {
      const what = `${limits.streamCountMax} streams of events`;
      throw new ApiServerError({ code: 'API_BUSY', what, retrySeconds: 5 });
    }
    count(1);
    let closed = false;
    const close = (): void => {
      if (!closed) count(-1);
      closed = true;
    };
    try {
      // A cached view may be older than a cancellation, so the first view is always a new one.
      const label = await node.label(id);
      const first = await labelledView(node, id, label);
      if (first === null) throw unknownJob(node, hex(id));
      if (heard.end && hasEnded(first)) {
        close();
        return new Response(null, { status: 204 });
      }
      const body = streamOf({
        node,
        limits,
        first,
        after: heard.height,
        signal,
        id,
        look: () => look(id, label),
        pauseMs: () => Math.min((open - 1) * updatePauseMs, updatePauseMsMax),
        close,
        log,
      });
      return new Response(body, {
        headers: { 'content-type': eventsType, 'x-accel-buffering': 'no' },
      });
    } catch (error) {
      close();
      throw error;
    }
  };
}

type StreamOptions = {
  readonly node: AnwansiNode;
  readonly limits: StreamLimits;
  readonly first: JobView;
  readonly after: number;
  /** Aborted when the connection closes, which is otherwise only noticed when writing. */
  readonly signal: AbortSignal;
  readonly id: Uint8Array;
  readonly look: () => Promise<JobView | null>;
  /** Minimum time between two queries, so that many streams do not cost one view each per block. */
  readonly pauseMs: () => number;
  readonly close: () => void;
  readonly log: ApiLog;
};

/**
 * The stream of one client. Events are only created when the client has read the previous one: a
 * slow client skips intermediate states and uses no memory.
 */
function streamOf(options: StreamOptions) {
  const { node, limits, first, after, signal, id, look, pauseMs, close, log } = options;
  const until = Date.now() + limits.lifeMs;
  const bell = alarm();
  const eventOf = eventFilter(first, after);
  let beatAt = Date.now() + limits.heartbeatMs;
  let over = false;
  let cancelled = false;
  let pending: JobView | null = first;
  let rungAt = performance.now();
  const unwatch = node.watch((event) => {
    if (event.kind !== 'final') return;
    const now = performance.now();
    if (now - rungAt < pauseMs() && !event.ended.some((job) => sameBytes(job.id, id))) return;
    rungAt = now;
    bell.ring();
  });
  // The job may have ended while its first view was being built.
  if (node.state().final.header.height > first.at) bell.ring();
  const end = (): void => {
    over = true;
    unwatch();
    signal.removeEventListener('abort', end);
    bell.ring();
    close();
  };
  signal.addEventListener('abort', end);
  if (signal.aborted) end();
  const next = async (): Promise<string | null> => {
    for (;;) {
      if (over || Date.now() >= until) return null;
      const beat = Date.now() >= beatAt;
      const looks = pending === null && (bell.takeRung() || beat);
      const view: JobView | null = pending ?? (looks ? await look() : null);
      pending = null;
      const text = view === null ? null : eventOf(view);
      if (text !== null || beat) {
        beatAt = Date.now() + limits.heartbeatMs;
        return text ?? ': still here\n\n';
      }
      await bell.wait(Math.min(beatAt, until) - Date.now());
    }
  };
  return new ReadableStream<Uint8Array>(
    {
      start: (controller) => controller.enqueue(utf8('retry: 2000\n\n')),
      pull: async (controller) => {
        // Any failure closes the stream. The client reconnects and gets the error response.
        const text = await next().catch((reason: unknown) => {
          log({ kind: 'unexpected', route: routes.jobEvents.path, reason });
          return null;
        });
        if (cancelled) return;
        if (text !== null) controller.enqueue(utf8(text));
        if (text !== null && !text.startsWith('event: ended')) return;
        end();
        controller.close();
      },
      cancel: () => {
        cancelled = true;
        end();
      },
    },
    { highWaterMark: 0 },
  );
}

/** Filters out views that the client already has. The end is always sent. */
function eventFilter(first: JobView, after: number) {
  let lastSent = first.at <= after && !hasEnded(first) ? contentOf(first) : '';
  let height = after;
  /** The event for a view; null if nothing has changed. */
  return (view: JobView): string | null => {
    const ended = hasEnded(view);
    // Some changes happen without a block, such as which seats are awaited.
    const content = ended ? '' : contentOf(view);
    if (!ended && (view.at < height || content === lastSent)) return null;
    lastSent = content;
    height = Math.max(height, view.at);
    const [kind, id] = ended ? ['ended', `0${view.at}`] : ['seen', view.at];
    return `event: ${kind}\nid: ${id}\ndata: ${JSON.stringify(view)}\n\n`;
  };
}

/** The content of a view without its height. */
function contentOf(view: JobView): string {
  return JSON.stringify({ ...view, at: 0 });
}

/** A signal that stays set until it is taken, so that none is missed. */
function alarm() {
  let rung = false;
  let wake = (): void => {};
  return {
    ring: (): void => {
      rung = true;
      wake();
    },
    takeRung: (): boolean => {
      const was = rung;
      rung = false;
      return was;
    },
    wait: async (ms: number): Promise<void> => {
      if (rung) return;
      const { promise: woken, resolve } = Promise.withResolvers<void>();
      wake = resolve;
      await withTimeout(woken, Math.max(0, ms), () => {});
    },
  };
}
