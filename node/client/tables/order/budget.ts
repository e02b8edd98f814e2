/** Chooses the budget of an order, using the ledger's own charges. */

import { minBigInt } from '../../../../protocol/big-integers.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { machinePrice } from '../../../../protocol/ledger/contract-calls.ts';
import { orderFee } from '../../../../protocol/ledger/tables/order-outcomes.ts';
import { orderSizeOf, type TableChangeOf } from '../../../../protocol/table/encoding/change.ts';
import {
  orderCharges,
  orderGrowthMax,
  orderLimitsOf,
} from '../../../../protocol/table/encoding/orders.ts';
import { callBaseFuel } from '../../../../protocol/table/encoding/rounds.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { listFuelOf } from '../legacy/paged-writes.ts';
import { failureCodeOf } from '../read/outcomes.ts';
import type { AuditedOrder } from '../read/read.ts';
import type { OrderBasis, TableSession } from '../session.ts';

/** The weight that a large order is expected to add at most, for each byte of its lines. */
const lineGrowthFactor = 32;

/** Reserved for the transaction itself, as a multiple of the price. Its cost rises under load. */
const transactionPrices = 256n;

/** Chooses a budget from `least` to `ample`. @throws TableError TRANSACTION_TOKENS */
export function affordableBudget(
  { genesis, account }: TableSession,
  { tokens, fee, least, ample }: Readonly<Record<'tokens' | 'fee' | 'least' | 'ample', bigint>>,
  orderCount = 1,
): bigint {
  const needed = least + fee + transactionPrices * machinePrice({ genesis });
  if (tokens < needed)
    throw new TableError(
      'TRANSACTION_TOKENS',
      `account ${hex(account)} has ${tokens} tokens and needs ${needed}; unused tokens are refunded`,
    );
  // Leave half of the spare tokens for the account's other work.
  return ample > least
    ? minBigInt(ample, least + (tokens - needed) / BigInt(2 * orderCount))
    : least;
}

/** By default, enough for all the fuel that the order may use. @throws TableError TRANSACTION_TOKENS */
export function orderBudget(
  session: TableSession,
  { head, status, tokens }: OrderBasis,
  { lines, hints, fuelMax }: Pick<TableChangeOf<'order'>, 'lines' | 'hints' | 'fuelMax'>,
  { budget: given, orderCount }: { budget?: bigint | undefined; orderCount?: number | undefined },
): bigint {
  const price = machinePrice({ genesis: session.genesis });
  // A lane needs at most one seat more than consensus tolerates as faulty.
  const rate = price * BigInt(Math.ceil(status.seats / 3));
  const listFuel = listFuelOf(head);
  const order = { lines, hints: hints ?? null, ...orderSizeOf(fuelMax) };
  const growthMax = orderGrowthMax + (order.size === 'large' ? lineGrowthFactor * lines.length : 0);
  const charge = (fuel: bigint, growth: number): bigint => {
    const { work, deposit } = orderCharges({ rate, price }, { fuel: listFuel + fuel, growth });
    return work + deposit;
  };
  const least = given ?? charge(2n * callBaseFuel, 0);
  const ample = given ?? charge(orderLimitsOf(order).fuel, growthMax);
  return affordableBudget(
    session,
    { tokens, fee: orderFee(order, price), least, ample },
    orderCount,
  );
}

/** A later attempt may succeed, and would hide that this one has cost far more than usual. */
export function adviseOfExpiry(
  { advise }: Pick<TableSession, 'advise'>,
  { proved, isRepeated }: { readonly proved: AuditedOrder; readonly isRepeated?: boolean },
): void {
  const { work } = proved.order.cost;
  if (isRepeated || work === 0n || failureCodeOf(proved) !== 'TABLE_JOB_FAILED') return;
  advise?.(
    `an order expired without effect, and paid ${work} tokens for its declared fuel; see \`anwansi explain JOB_OUT_OF_TIME\``,
  );
}
