/** Decides among how many lanes a group is split, from the profile of the table's last group. */
import { mark } from '../../assert.ts';
import type { TableOrder } from '../../table/encoding/orders.ts';
import { countCalls, divide } from '../../table/parts/division.ts';
import { isWorthSplitting } from '../../table/parts/policy.ts';
import type { JobPlan } from '../job-record.ts';
import { certifiedLaneSeatsMax } from '../jobs/certified-draw.ts';
import type { StateCursor } from '../state.ts';
import { orderStore } from './order-store.ts';

/** Each lane costs every node a certificate, and the merge limits what more lanes could gain. */
export const groupLaneCountMax = 8;

/** Counting and dividing this many calls weighs 1. */
const callsPerWeight = 16;

/** @see spec/protocol/parts.md PT10 */
export function chooseLaneCount(
  cursor: StateCursor,
  table: Uint8Array,
  orders: readonly TableOrder[],
  { perLane, lanesMax }: Pick<JobPlan, 'perLane' | 'lanesMax'>,
): number {
  const profile = orderStore(cursor, table).profile();
  const last = profile.get();
  if (last === null || perLane > certifiedLaneSeatsMax) return 1;
  mark('PT10');
  const counted = countCalls(orders);
  cursor.load!.weight += Math.floor(counted.calls / callsPerWeight);
  const division = divide(orders, counted);
  if (division === null) return 1;
  const width = Math.min(division.sizes.length, lanesMax, groupLaneCountMax);
  if (!isWorthSplitting(last, { calls: division.calls, width })) return 1;
  // Otherwise one heavy group could be followed by any number whose parts run, but whose calls never pay.
  profile.set(null);
  return width;
}
