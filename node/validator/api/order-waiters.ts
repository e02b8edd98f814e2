/** Holds requests until their orders end. A block costs one lookup per ended order, however many wait. */
import { hex } from '../../../protocol/bytes.ts';
import type { BatchEvent } from '../../../protocol/ledger/events.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';

/** Further requests return at once, so that a quarter of the server's connections stay free. */
export const orderWaiterCountMax = 3_072;

type AwaitedOrder = Pick<BatchEvent, 'table' | 'writer' | 'tag'>;

/** Resolves when the order ends, the time is over, or the signal fires. */
export type OrderWaiter = (order: AwaitedOrder, ms: number, signal: AbortSignal) => Promise<void>;

export const orderName = ({ table, writer, tag }: AwaitedOrder): string =>
  hex(table) + hex(writer) + tag;

export function orderWaiter(node: Pick<AnwansiNode, 'watch'>): OrderWaiter {
  const waiters = new Map<string, Set<() => void>>();
  let count = 0;
  let unwatch: () => void;
  const watch = (): (() => void) =>
    node.watch((final) => {
      if (final.kind !== 'final') return;
      for (const event of final.events?.flat() ?? [])
        if (event.kind === 'order-ended')
          for (const wake of waiters.get(orderName(event)) ?? []) wake();
    });
  return (order, ms, signal) =>
    new Promise((resolve) => {
      if (ms <= 0 || signal.aborted || count === orderWaiterCountMax) return resolve();
      const name = orderName(order);
      const own = waiters.get(name) ?? new Set();
      const wake = (): void => {
        clearTimeout(timer);
        signal.removeEventListener('abort', wake);
        own.delete(wake);
        if (own.size === 0) waiters.delete(name);
        if (--count === 0) unwatch();
        resolve();
      };
      const timer = setTimeout(wake, ms);
      signal.addEventListener('abort', wake);
      waiters.set(name, own.add(wake));
      if (count++ === 0) unwatch = watch();
    });
}
