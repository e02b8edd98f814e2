/**
 * Runs a failed group again in halves, until the order that caused the failure is alone.
 *
 * The seats cannot name that order in their value, because each knows only which pages it lacks itself.
 * Writers are separated first, so that a writer who sends many such orders is soon in a group of its own.
 */

import { mark } from '../../assert.ts';
import { byteText } from '../../bytes.ts';
import type { TableFailure } from '../../table/failure.ts';
import type { TaskLedger } from '../tasks/store.ts';
import { replaceOrders } from './order-queue.ts';
import { type OrderName, orderStore } from './order-store.ts';

/** Even a job that expires counts: a quorum has made blocks meanwhile, so its seats were not down. */
function mayStemFromOneOrder({ code, detail }: TableFailure): boolean {
  if (code === 'TABLE_JOB_FAILED') return detail !== 'PROGRAM_INADMISSIBLE';
  return code === 'TABLES_FULL' || code === 'TABLE_DAMAGED';
}

/** For each order, 0 or 1. */
function halvesOf(orders: readonly OrderName[]): readonly number[] {
  const writers = [...new Set(orders.map(({ writer }) => byteText(writer)))];
  return writers.length === 1
    ? orders.map((_, place) => Number(2 * place >= orders.length))
    : orders.map(({ writer }) => Number(2 * writers.indexOf(byteText(writer)) >= writers.length));
}

/**
 * Returns whether the running group was halved, so that none of its orders ends.
 * @see spec/protocol/orders.md Z168
 */
export function halveGroup(
  { cursor, rules, height }: TaskLedger,
  table: Uint8Array,
  failure: TableFailure,
): boolean {
  if (!rules.features.halvedGroups || !mayStemFromOneOrder(failure)) return false;
  const store = orderStore(cursor, table);
  const group = store.group().existing();
  const orders = group.orders.slice(0, group.result?.results.length);
  if (orders.length === 1) return false;
  mark('Z168');
  const halves = halvesOf(orders);
  // A table ends at most one job at each height, so no other half has these numbers.
  replaceOrders(store, orders, (order, place) => [{ ...order, half: 2 * height + halves[place]! }]);
  store.group().set(null);
  return true;
}
