/** What a batch cost, and what the error of a failed batch says about it. */

import { total } from '../../../../protocol/big-integers.ts';
import type { TransitionCostView, TransitionView } from '../../../api-schema/table-views.ts';

/** The tokens that a batch cost its writer, as reported by the node. `total` is the sum of the rest. */
export type BatchCost = TransitionCostView & {
  readonly transaction: string;
  readonly total: string;
};

type CostItem = Exclude<keyof BatchCost, 'total'>;
export type CostItems = Readonly<Record<CostItem, bigint | string>>;

export function sumOfCosts(costs: readonly CostItems[]): BatchCost {
  const sum = (...parts: CostItem[]): string =>
    `${total(costs.flatMap((cost) => parts.map((part) => BigInt(cost[part]))))}`;
  return {
    total: sum('transaction', 'queue', 'jobs', 'deposit'),
    transaction: sum('transaction'),
    queue: sum('queue'),
    jobs: sum('jobs'),
    deposit: sum('deposit'),
  };
}

// The verifier throws the same class, but does not depend on the types of the HTTP API.
declare module '../../../verifier/tables/error.ts' {
  interface TableErrorDetail {
    /** For a failed transition: its record, and the receipt that proves it. */
    readonly transition?: TransitionView;
    readonly receipt?: Uint8Array;
    readonly cost?: BatchCost | null;
  }
}
