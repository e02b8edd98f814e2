/** The groups of rules 5, which have only small orders. */
import { fuelMax } from '../../params.ts';
import {
  type GroupResult,
  logBytesMax,
  type OrderResult,
  orderGrowthMax,
  orderMessageCountMax,
  type TableOrder,
} from '../encoding/orders.ts';

/** Deadlines allow one unit of time for each such number of orders. */
const timedOrderCount = 32;

function isSmall({ growth, messages, refused, entry }: OrderResult): boolean {
  const hasFewMessages = Math.max(messages, refused) <= orderMessageCountMax;
  return growth <= orderGrowthMax && hasFewMessages && entry === 'step';
}

export const smallGroupRules = {
  limits: { fuel: 2n ** 29n, pages: 512, rowBytes: Infinity },
  // A round reads its rows first, and counts their fuel even beyond the order's limit.
  readAllowance: (): bigint => fuelMax,
  timeUnits: (orders: readonly TableOrder[]): number => Math.floor(orders.length / timedOrderCount),
  // If the time does not fit into a job's record, the job is not ordered.
  slowItemMsMax: Infinity,
  allowsResult: ({ log, results }: GroupResult): boolean =>
    log.bytes <= logBytesMax.plain && results.every(isSmall),
} as const;
