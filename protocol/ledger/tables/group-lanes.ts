/** Decides among how many lanes a group is split, from the profile of the table's last group. */
import { mark } from '../../assert.ts';
import type { TableOrder } from '../../table/encoding/orders.ts';
import { divide } from '../../table/parts/division.ts';
import { isWorthSplitting } from '../../table/parts/policy.ts';
import type { JobPlan } from '../job-record.ts';
import { certifiedLaneSeatsMax } from '../jobs/certified-draw.ts';
import type { OrderStore } from './order-store.ts';

/** Each lane costs every node a certificate, and the merge limits what more lanes could gain. */
export const groupLaneCountMax = 8;

/** @see spec/protocol/parts.md PT10 */
export function laneCountOfGroup(
  store: OrderStore,
  orders: readonly TableOrder[],
  { perLane, lanesMax }: Pick<JobPlan, 'perLane' | 'lanesMax'>,
): number {
  const last = store.profile().get();
  if (last === null || perLane > certifiedLaneSeatsMax) return 1;
  mark('PT10');
  const division = divide(orders);
  if (division === null) return 1;
  const width = Math.min(division.sizes.length, lanesMax, groupLaneCountMax);
  return isWorthSplitting(last, { calls: division.calls, width }) ? width : 1;
}
