/** Schedules a holder's work on tables. Each decision takes constant time, however many are queued. */
import type { Hex } from '../../../protocol/bytes.ts';
import { immediate } from '../../base/async.ts';

/** Maximum tables processed concurrently. Urgent tables have the same number of extra slots. */
const tableCountMax = 4;
/** Milliseconds between attempts for a table. */
const retryMs = { min: 250, max: 60_000 };

export type TableSchedule = {
  /** Schedules work on a table. It starts after this call, and never runs concurrently with itself. */
  readonly add: (name: Hex) => void;
  /** Resolves when the running work on a table has ended. */
  readonly ended: (name: Hex) => Promise<void>;
  readonly drained: () => Promise<unknown>;
};

/** A FIFO queue without duplicates. It reuses its iterator: a new one would scan all deleted members. */
function uniqueQueue() {
  const members = new Set<Hex>();
  let reader = members.values();
  const take = (): Hex | undefined => {
    const { value } = reader.next();
    if (value === undefined) reader = members.values();
    else members.delete(value);
    return value;
  };
  return { members, take };
}

/** @param work - It is repeated, with growing pauses, if it resolves to false or fails. */
export function scheduleTables(
  { signal, failed }: { readonly signal: AbortSignal; readonly failed: (reason: unknown) => void },
  work: (name: Hex) => Promise<boolean>,
  isUrgent: (name: Hex) => boolean = () => false,
): TableSchedule {
  const urgent = uniqueQueue();
  const others = uniqueQueue();
  const running = new Map<Hex, Promise<void>>();
  /** Running tables that were added again. */
  const again = new Set<Hex>();
  const retries = new Map<Hex, { readonly timer: NodeJS.Timeout; readonly pauseMs: number }>();
  signal.addEventListener('abort', () => {
    for (const { timer } of retries.values()) clearTimeout(timer);
  });

  const run = async (name: Hex): Promise<void> => {
    const last = retries.get(name);
    clearTimeout(last?.timer);
    retries.delete(name);
    const isDone = await work(name).catch((reason: unknown) => {
      if (!signal.aborted) failed(reason);
      return false;
    });
    // Yield, because a series of tables that need no disk access would otherwise starve consensus.
    await immediate();
    running.delete(name);
    if (!isDone && !signal.aborted) {
      const pauseMs = last === undefined ? retryMs.min : Math.min(2 * last.pauseMs, retryMs.max);
      retries.set(name, { timer: setTimeout(add, pauseMs, name), pauseMs });
    }
    if (again.delete(name)) add(name);
    fill();
  };
  const fill = (): void => {
    while (!signal.aborted && running.size < 2 * tableCountMax) {
      const name = urgent.take() ?? (running.size < tableCountMax ? others.take() : undefined);
      if (name === undefined) return;
      running.set(name, run(name));
    }
  };
  let isFillQueued = false;
  const add = (name: Hex): void => {
    if (running.has(name)) again.add(name);
    else if (isUrgent(name)) {
      others.members.delete(name);
      urgent.members.add(name);
    } else if (!urgent.members.has(name)) others.members.add(name);
    if (isFillQueued) return;
    isFillQueued = true;
    queueMicrotask(() => {
      isFillQueued = false;
      fill();
    });
  };
  return {
    add,
    ended: async (name) => running.get(name),
    drained: () => Promise.all(running.values()),
  };
}
