/** The task queue and tasks that wait for their draw, and how many a block may take from it. */

import { blockJobCountMax, openJobCountMax } from '../../params.ts';
import type { TaskLedger, TaskStore } from './store.ts';

export function enqueue(store: TaskStore, name: Uint8Array): void {
  store.queue(store.count('tail')).set(name);
}

/** Removes and returns the machine or task that has waited longest. */
export function dequeue({ counts, count, queue }: TaskLedger): Uint8Array | null {
  if (counts().head === counts().tail) return null;
  const place = queue(count('head'));
  const name = place.get();
  place.set(null);
  return name;
}

/** The maximum number of concurrent turns. Even with computations, too few to raise the fee of jobs. */
const turnCountMax = 256;

/** How many more tasks this block can order. */
export function placesLeft({ cursor, counts, timeMs }: TaskLedger): number {
  // A job in the last block of an epoch would be drawn from a different set of seats.
  const epoch = cursor.epoch();
  if (epoch !== null && timeMs >= epoch.endMs) return 0;
  const open = openJobCountMax - cursor.open().length;
  return Math.min(blockJobCountMax - cursor.ordered().length, turnCountMax - counts().turns, open);
}
