/** Limits how many jobs of tables are under way; the others wait in a line of their own. */
import { mark } from '../../assert.ts';
import { enqueue, type MachineLedger } from '../machines/store.ts';
import { placeCountMax, tableStore } from './store.ts';

/** A task joins the queue of machines now, or when a place is free. @see spec/protocol/table.md Z48 */
export function askForPlace(ledger: MachineLedger, task: Uint8Array): void {
  const { places, waiting } = tableStore(ledger.cursor);
  const before = places().get() ?? { taken: 0, head: 0, tail: 0 };
  if (before.taken < placeCountMax) {
    places().set({ ...before, taken: before.taken + 1 });
    enqueue(ledger, task);
    return;
  }
  mark('Z48');
  waiting(before.tail).set(task);
  places().set({ ...before, tail: before.tail + 1 });
}

/** Removes a task that had a place, which goes to the one that has waited longest. */
export function dropTask(ledger: MachineLedger, task: Uint8Array): void {
  const { places, waiting } = tableStore(ledger.cursor);
  const { taken, head, tail } = places().get()!;
  ledger.task(task).set(null);
  if (head === tail) {
    places().set(taken > 1 ? { taken: taken - 1, head: 0, tail: 0 } : null);
    return;
  }
  enqueue(ledger, waiting(head).get()!);
  waiting(head).set(null);
  places().set({ taken, head: head + 1, tail });
}
