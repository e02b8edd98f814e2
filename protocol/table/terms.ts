/** The limits and deadlines of a group. They differ between groups of small and of large orders. */
import { mark } from '../assert.ts';
import { minBigInt, total } from '../big-integers.ts';
import { slowItemMsMax } from '../params.ts';
import {
  type GroupResult,
  type GroupTerms,
  largeGroupLimits,
  orderLimitsOf,
  type TableOrder,
} from './encoding/orders.ts';
import { smallGroupRules } from './legacy/small-groups.ts';
import { largeOrderLimits } from './limits.ts';

export type GroupRules = {
  /** A group starts no further order once it has reached one of these. */
  readonly limits: { readonly fuel: bigint; readonly pages: number; readonly rowBytes: number };
  /** How much fuel a round may spend on reading rows, if its order has `left`. */
  readonly readAllowance: (left: bigint) => bigint;
  /** The units of time that the deadlines of its job allow for these orders. */
  readonly timeUnits: (orders: readonly TableOrder[]) => number;
  /** The cap on the total time that the job declares for the group, in milliseconds. */
  readonly slowItemMsMax: number;
  /** Whether a result is valid under these rules. The codec also accepts the results of other rules. */
  readonly allowsResult: (result: GroupResult) => boolean;
};

/** Deadlines allow one unit of time for each such amount of declared fuel. */
const timedFuel = 2n ** 30n;

const largeGroupRules: GroupRules = {
  limits: largeGroupLimits,
  readAllowance: (left) => left,
  /** @see spec/protocol/orders.md Z122 */
  timeUnits: (orders) => {
    mark('Z122');
    const declared = total(orders.map((order) => orderLimitsOf(order).fuel));
    const most = largeGroupLimits.fuel + largeOrderLimits.fuel;
    return Number(minBigInt(declared, most) / timedFuel);
  },
  slowItemMsMax,
  allowsResult: () => true,
};

export const groupRules: Readonly<Record<GroupTerms['allows'], GroupRules>> = {
  small: smallGroupRules,
  large: largeGroupRules,
  transactions: largeGroupRules,
};
