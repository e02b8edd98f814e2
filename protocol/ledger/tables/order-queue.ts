/** The queue of a table's orders: who gets a place, and who is served next. */

import { mark } from '../../assert.ts';
import { byteText, sameBytes } from '../../bytes.ts';
import {
  type OrderName,
  type OrderStore,
  orderPageCount,
  type QueuedOrder,
  waitingOrderCountMax,
} from './order-store.ts';

/** Places for writers that have no waiting order. */
const reservedCount = 512;

export function queuedOrders(store: OrderStore): readonly QueuedOrder[] {
  const names: QueuedOrder[] = [];
  const count = store.count().get() ?? 0;
  for (let page = 0; names.length < count; page++) names.push(...store.page(page).existing());
  return names;
}

/** The orders that do not wait for a bulk batch of their writer. */
export function readyOrders(store: OrderStore): readonly QueuedOrder[] {
  return queuedOrders(store).filter(({ ahead }) => ahead === 0);
}

/**
 * The ready orders that may share a group with the first one. None overtakes an order of its writer.
 * @see spec/protocol/orders.md Z169
 */
export function groupableOrders(store: OrderStore): readonly QueuedOrder[] {
  const ready = readyOrders(store);
  const blocked = new Set<string>();
  return ready.filter(({ writer, half }) => {
    if (half !== ready[0]!.half) {
      mark('Z169');
      blocked.add(byteText(writer));
    }
    return blocked.size === 0 || !blocked.has(byteText(writer));
  });
}

export function countOwn(
  entries: readonly Pick<OrderName, 'writer'>[],
  writer: Uint8Array,
): number {
  return entries.filter((entry) => sameBytes(entry.writer, writer)).length;
}

/** Notes that a bulk batch has left its queue. `rank` is its index among those of its writer. */
export function releaseOrders(store: OrderStore, writer: Uint8Array, rank: number): void {
  const isBehind = (order: QueuedOrder): boolean =>
    order.ahead > rank && sameBytes(order.writer, writer);
  const count = store.count().get() ?? 0;
  for (let page = 0; page * orderPageCount < count; page++) {
    const orders = store.page(page).existing();
    if (orders.some(isBehind))
      store
        .page(page)
        .set(orders.map((one) => (isBehind(one) ? { ...one, ahead: one.ahead - 1 } : one)));
  }
}

const placeCount = (orders: readonly QueuedOrder[]): number =>
  orders.reduce((sum, { places = 1 }) => sum + places, 0);

/** No writer gets more places than remain for the others. */
function hasRoom(store: OrderStore, writer: Uint8Array, places: number): boolean {
  const taken = (store.count().get() ?? 0) + (store.room().get() ?? 0);
  // What remains before the order takes its last place.
  const shared = waitingOrderCountMax - reservedCount - (taken + places - 1);
  if (taken + places - 1 < shared) return true;
  const own = placeCount(queuedOrders(store).filter((one) => sameBytes(one.writer, writer)));
  if (own > 0) return own + places - 1 < shared;
  return places === 1 ? taken < waitingOrderCountMax : shared > 0;
}

/** Returns false if there is no place. */
export function appendOrder(
  store: OrderStore,
  { writer, tag }: OrderName,
  ahead: number,
  places = 1,
): boolean {
  if (!hasRoom(store, writer, places)) return false;
  const count = store.count().get() ?? 0;
  const page = store.page(Math.floor(count / orderPageCount));
  page.set([...(page.get() ?? []), { writer, tag, ahead, ...(places > 1 && { places }) }]);
  store.count().set(count + 1);
  if (places > 1) store.room().set((store.room().get() ?? 0) + places - 1);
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

export function removeOrders(store: OrderStore, ended: readonly OrderName[]): void {
  if (ended.length > 0) replaceOrders(store, ended, () => []);
}

/**
 * Replaces the entries of orders that have had their turn. All orders of their writers move to the back, so
 * that a backlog cannot keep newcomers out.
 * @param replace - Gets an entry and its index in `names`.
 */
export function replaceOrders(
  store: OrderStore,
  names: readonly OrderName[],
  replace: (order: QueuedOrder, index: number) => readonly QueuedOrder[],
): void {
  const textOf = ({ writer, tag }: OrderName): string => byteText(writer) + tag;
  const indexes = new Map(names.map((name, index) => [textOf(name), index]));
  const before = queuedOrders(store);
  const served = new Set(names.map(({ writer }) => byteText(writer)));
  const isServed = ({ writer }: OrderName): boolean => served.has(byteText(writer));
  const others = before.flatMap((order) => {
    const index = indexes.get(textOf(order));
    return index === undefined ? [order] : replace(order, index);
  });
  const left = [...others.filter((name) => !isServed(name)), ...others.filter(isServed)];
  for (let first = 0; first < before.length; first += orderPageCount)
    store
      .page(first / orderPageCount)
      .set(first < left.length ? left.slice(first, first + orderPageCount) : null);
  store.count().set(left.length || null);
  if (placeCount(before) > before.length) store.room().set(placeCount(left) - left.length || null);
}
