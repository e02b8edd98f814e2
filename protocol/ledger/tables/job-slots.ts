/** Limits how many table jobs are in progress; the others wait in a separate queue. */
import { mark } from '../../assert.ts';
import { enqueue } from '../tasks/queue.ts';
import type { TaskLedger } from '../tasks/store.ts';
import { placeCountMax, scanPlaceCountMax, tableStore } from './store.ts';

/** The places for a task's kind. The task must be in the state. */
function placesOf(ledger: TaskLedger, task: Uint8Array) {
  const store = tableStore(ledger.cursor);
  return ledger.task(task).get()?.kind === 'scan'
    ? { places: store.scanPlaces, waiting: store.scanWaiting, countMax: scanPlaceCountMax }
    : { places: store.places, waiting: store.waiting, countMax: placeCountMax };
}

/**
 * Adds a task to the task queue, now or as soon as a slot is free. @see spec/protocol/table.md
 * Z48
 */
export function askForPlace(ledger: TaskLedger, task: Uint8Array): void {
  const { places, waiting, countMax } = placesOf(ledger, task);
  const before = places().get() ?? { taken: 0, head: 0, tail: 0 };
  if (before.taken < countMax) {
    places().set({ ...before, taken: before.taken + 1 });
    enqueue(ledger, task);
    return;
  }
  mark('Z48');
  waiting(before.tail).set(task);
  places().set({ ...before, tail: before.tail + 1 });
}

/** Removes a task that held a slot, and gives the slot to the task that has waited longest. */
export function dropTask(ledger: TaskLedger, task: Uint8Array): void {
  const { places, waiting } = placesOf(ledger, task);
  const { taken, head, tail } = places().existing();
  ledger.task(task).set(null);
  if (head === tail) {
    places().set(taken > 1 ? { taken: taken - 1, head: 0, tail: 0 } : null);
    return;
  }
  enqueue(ledger, waiting(head).existing());
  waiting(head).set(null);
  places().set({ taken, head: head + 1, tail });
}
