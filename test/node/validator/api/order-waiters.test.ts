// Goal: thousands of requests wait for their orders with one watcher, and each wakes only for its own.
// Method: fill all places, and deliver the events of final blocks directly.
import { expect, test } from 'vitest';
import { orderWaiter, orderWaiterCountMax } from '../../../../node/validator/api/order-waiters.ts';
import type { NodeEvent } from '../../../../node/validator/runtime/node-interface.ts';

test('wakes only the requests whose orders have ended, and leaves nothing behind', async () => {
  const listeners = new Set<(event: NodeEvent) => void>();
  const awaitEnd = orderWaiter({
    watch: (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
  });
  const order = (tag: number, writer = 0) => ({
    table: Uint8Array.of(0),
    writer: Uint8Array.of(writer),
    tag: BigInt(tag),
  });
  const woken: number[] = [];
  const stops = Array.from({ length: orderWaiterCountMax + 1 }, () => new AbortController());
  const waits = stops.map(({ signal }, tag) =>
    awaitEnd(order(tag), 3_600_000, signal).then(() => woken.push(tag)),
  );
  expect(listeners.size).toBe(1);
  const events = [order(5, 1), order(7)].map((one) => [{ kind: 'order-ended', ...one }]);
  for (const listener of listeners) listener({ kind: 'final', events } as unknown as NodeEvent);
  await waits[7];
  expect(woken).toEqual([orderWaiterCountMax, 7]);
  for (const stop of stops) stop.abort();
  await Promise.all(waits);
  expect(listeners.size).toBe(0);
});
