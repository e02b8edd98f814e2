/** The events of a simulation in time order; simultaneous events keep their insertion order. */
import TinyQueue from 'tinyqueue';

type QueuedEvent = { readonly at: number; readonly order: number; readonly act: () => void };

export type EventQueue = {
  readonly add: (at: number, act: () => void) => void;
  /** Removes and returns the next event; null if the queue is empty. */
  readonly next: () => { readonly at: number; readonly act: () => void } | null;
};

export function queue(): EventQueue {
  const heap = new TinyQueue<QueuedEvent>([], (a, b) => a.at - b.at || a.order - b.order);
  let order = 0;
  return {
    add: (at, act) => heap.push({ at, order: order++, act }),
    next: () => heap.pop() ?? null,
  };
}
