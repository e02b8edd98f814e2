/** The queue of a table's orders: who gets a place, and who is served next. */

import { byteText, sameBytes } from '../../bytes.ts';
import {
  type OrderName,
  type OrderStore,
  orderPageCount,
  waitingOrderCountMax,
} from './order-store.ts';

/** Places for writers that have no waiting order. */
const reservedCount = 512;

export function queuedOrders(store: OrderStore): readonly OrderName[] {
  const names: OrderName[] = [];
  const count = store.count().get() ?? 0;
  for (let page = 0; names.length < count; page++) names.push(...store.page(page).get()!);
  return names;
}

/** Returns false if there is no place. No writer gets more places than remain for the others. */
export function appendOrder(store: OrderStore, { writer, tag }: OrderName): boolean {
  const count = store.count().get() ?? 0;
  const shared = waitingOrderCountMax - reservedCount - count;
  if (count >= shared) {
    const own = queuedOrders(store).filter((name) => sameBytes(name.writer, writer)).length;
    if (count === waitingOrderCountMax || own >= Math.max(shared, 1)) return false;
  }
  const page = store.page(Math.floor(count / orderPageCount));
  page.set([...(page.get() ?? []), { writer, tag }]);
  store.count().set(count + 1);
  return true;
}

/** The first order of every writer, then the second of every writer, and so on. */
export function inRotation(names: readonly OrderName[]): readonly OrderName[] {
  const rounds: OrderName[][] = [];
  const counts = new Map<string, number>();
  for (const name of names) {
    const writer = byteText(name.writer);
    const rank = counts.get(writer) ?? 0;
    counts.set(writer, rank + 1);
    (rounds[rank] ??= []).push(name);
  }
  return rounds.flat();
}

/** The other orders of the same writers move to the back, so that a backlog cannot keep newcomers out. */
export function removeOrders(store: OrderStore, ended: readonly OrderName[]): void {
  if (ended.length === 0) return;
  const textOf = ({ writer, tag }: OrderName): string => byteText(writer) + tag;
  const gone = new Set(ended.map(textOf));
  const before = queuedOrders(store);
  const served = new Set(ended.map(({ writer }) => byteText(writer)));
  const isServed = ({ writer }: OrderName): boolean => served.has(byteText(writer));
  const others = before.filter((name) => !gone.has(textOf(name)));
  const left = [...others.filter((name) => !isServed(name)), ...others.filter(isServed)];
  for (let first = 0; first < before.length; first += orderPageCount)
    store
      .page(first / orderPageCount)
      .set(first < left.length ? left.slice(first, first + orderPageCount) : null);
  store.count().set(left.length || null);
}
