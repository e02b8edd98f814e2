/** Back-pressure: measures the network's pending work and holds new work back. */
import { type Hex, unhex } from '../../../protocol/bytes.ts';
import { itemCount } from '../../../protocol/job/job.ts';
import type { ChainState } from '../../../protocol/ledger/chain.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { openJobs } from '../../../protocol/replica/block-content.ts';
import type { ReplicaState } from '../../../protocol/replica/state.ts';
import { heldMsMax } from '../../api-schema/routes/declaration.ts';
import { poll } from '../../base/async.ts';
import { ApiServerError } from './error.ts';

/**
 * How much chain time the pending work may need, in milliseconds, at the throughput measured over the
 * preceding interval of the same length.
 */
const allowedMs = 2_000;
/** Pending jobs and transactions that are allowed at any throughput: as many as one block orders. */
const allowedCountMin = 64;
/** Up to this many pending jobs and transactions cause no delay. */
const quietCountMax = 8;
/** After this much chain time (ms), a job is long-running or stuck, and no longer indicates load. */
const countedMsMax = 10_000;
/** Maximum number of held requests. Further ones are let through, so that connections stay free. */
const heldCountMax = 256;
const retrySeconds = 1;

export type Backlog = {
  /** Estimated time for the pending work; 0 on an idle network. */
  readonly ms: () => number;
  /**
   * Runs a new submission once there is room for it.
   * @param isAhead - Whether the submission outbids the pending work, and so needs no room.
   * @throws ApiServerError API_OVERLOADED
   */
  readonly admit: <T>(
    request: Request,
    submit: () => T | Promise<T>,
    isAhead?: () => boolean,
  ) => Promise<T>;
};

export function createBacklog(state: () => ReplicaState): Backlog {
  const look = backlogGauge();
  /** Submissions that were admitted but are not in the pool yet. */
  let entering = 0;
  let held = 0;
  const hasRoom = (): boolean => {
    const { waiting, drained } = look(state());
    return waiting + entering < Math.max(allowedCountMin, drained);
  };
  const overloaded = () => new ApiServerError({ code: 'API_OVERLOADED', retrySeconds });
  /** Polls as often as a refused client retries, so that neither kind of client starves the other. */
  const hold = async (signal: AbortSignal): Promise<void> => {
    const intervalMs = (): number => 1_000 * retrySeconds * (1 + Math.random() / 2);
    held += 1;
    try {
      // The caller has just found no room, so the first check does not count.
      const check = (checks: number) => (checks > 1 && hasRoom()) || undefined;
      await poll(check, { intervalMs, timeoutMs: heldMsMax, signal });
    } catch {
      throw overloaded();
    } finally {
      held -= 1;
    }
  };
  return {
    ms: () => {
      const { waiting, drained } = look(state());
      if (waiting <= quietCountMax) return 0;
      return Math.round((allowedMs * waiting) / Math.max(allowedCountMin, drained));
    },
    admit: async (request, submit, isAhead) => {
      if (!hasRoom() && !isAhead?.()) {
        if (/\bwait=0\b/.test(request.headers.get('prefer') ?? '')) throw overloaded();
        // Hold the request, because clients that do not know API_OVERLOADED would fail on it.
        if (held < heldCountMax) await hold(request.signal);
      }
      entering += 1;
      try {
        return await submit();
      } finally {
        entering -= 1;
      }
    },
  };
}

/** The number of pending jobs and transactions, and the number completed within {@link allowedMs}. */
type Load = { readonly waiting: number; readonly drained: number };

/** Scans the pool and the open jobs lazily, at most once per final block. */
function backlogGauge(): (state: ReplicaState) => Load {
  let last: ChainState | null = null;
  /** The chain time until which each job and transaction counts. */
  let counted = new Map<Hex, number>();
  let drains: readonly { readonly timeMs: number; readonly count: number }[] = [];
  /** Added to the pool's size, which changes between blocks, to get the amount of pending work. */
  let offset = 0;
  const follow = (state: ReplicaState): void => {
    const { final, pool, rules } = state;
    const { timeMs } = final.header;
    const until = (sinceMs: number, items: number, slowItemMs: number): number =>
      (items * slowItemMs) / rules.ledger.seats.length >= countedMsMax ? 0 : sinceMs + countedMsMax;
    const before = counted;
    counted = new Map();
    const note = (id: Hex, first: () => number) => counted.set(id, before.get(id) ?? first());
    // Count only local submissions: a flood from a peer must not make this node refuse its own clients.
    for (const id of pool.transactions.own) note(id, () => timeMs + countedMsMax);
    for (const [id, { signed }] of pool.jobs)
      note(id, () => until(timeMs, itemCount(signed.job), signed.job.slowItemMs));
    const cursor = new StateCursor(final.map);
    for (const id of openJobs(final))
      note(id, () => {
        const { plan, items, slowItemMs } = cursor.job(unhex(id)!)!;
        return until(plan?.drawnMs ?? timeMs, items, slowItemMs);
      });
    const done = [...before.keys()].filter((id) => !counted.has(id)).length;
    const passedMs = timeMs - (last ?? final).header.timeMs;
    drains = [
      ...drains.filter((one) => one.timeMs > timeMs - allowedMs),
      { timeMs, count: (done * allowedMs) / Math.max(allowedMs, passedMs) },
    ];
    offset = [...counted.values()].filter((untilMs) => untilMs > timeMs).length - pooled(state);
    last = final;
  };
  return (state) => {
    if (state.final !== last) follow(state);
    const drained = drains.reduce((sum, { count }) => sum + count, 0);
    return { waiting: offset + pooled(state), drained };
  };
}

function pooled({ pool }: ReplicaState): number {
  return pool.jobs.size + pool.transactions.own.size;
}
