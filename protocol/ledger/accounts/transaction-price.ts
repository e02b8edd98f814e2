/** What a transaction pays: a flat price or, from rules 4, a price proportional to its weight. */

import { isFree, isLegacyTransaction, type Transaction } from '../../account/transaction.ts';
import { code, mark } from '../../assert.ts';
import { utf8 } from '../../bytes.ts';
import { codec } from '../../codec/codec.ts';
import { uint } from '../../codec/schema.ts';
import { weightOfPrice } from '../../machine/weight.ts';
import type { LedgerRules } from '../chain.ts';
import type { BlockContext } from '../context.ts';
import { leastPrice, pricingOf } from '../contract-calls.ts';
import { limitsOf } from '../limits.ts';
import type { StateCursor } from '../state.ts';
import { transactionsWeightMax, transactionWeight } from '../weight.ts';

/**
 * A transaction without `priceMax` was signed for a flat price, and may cost up to this multiple of it.
 */
const plainFactor = 16n;

/** The transaction weight that leaves the price unchanged, per block or per `typicalMs` of running time. */
const targetWeight = transactionsWeightMax / 2;
const typicalMs = 200;
/** The price doubles with each eighth of this maximum. One eighth corresponds to 16 full blocks. */
export const excessMax = 8 * 16 * targetWeight;
const excessCodec = codec('excess', 8, uint(excessMax - 1, 1));

export function excessOf(cursor: StateCursor) {
  return cursor.place(excessCodec, utf8('excess'));
}

/**
 * Tracks how far the weight of recent transactions exceeded the target. Free transactions are not
 * counted, since no price would deter them.
 */
export function followLoad(cursor: StateCursor, { runningMs, parent }: BlockContext): void {
  const before = excessOf(cursor).get() ?? 0;
  const expected =
    targetWeight * Math.max(1, Math.floor((runningMs - parent.runningMs) / typicalMs));
  const after = Math.min(Math.max(before + cursor.load!.priced - expected, 0), excessMax - 1);
  if (after !== before) excessOf(cursor).set(after === 0 ? null : after);
}

/** The current minimum price. @see spec/protocol/account.md F26 */
export function presentPrice(cursor: StateCursor, rules: LedgerRules): bigint {
  const idleFee = limitsOf(cursor, rules).leastFee;
  const byJobs = leastPrice(rules, cursor.open().length, idleFee);
  if (!rules.features.weights) return byJobs;
  mark('F26');
  const excess = excessOf(cursor).get() ?? 0;
  const pricing = pricingOf(rules);
  const byWeight = pricing.leastFee(pricing.leastPrice(idleFee), excess, excessMax);
  return byWeight > byJobs ? byWeight : byJobs;
}

/** How many units of price a transaction costs under rules with weights. */
export function priceCount(transaction: Pick<Transaction, 'actions'>): bigint {
  return BigInt(Math.floor((transactionWeight(transaction) + weightOfPrice - 1) / weightOfPrice));
}

/**
 * The tokens that a transaction pays, or the code of its refusal.
 * @see spec/protocol/legacy.md Q10; account.md F27, F28
 */
export function costOfTransaction(
  cursor: StateCursor,
  transaction: Transaction,
  rules: LedgerRules,
): bigint | string {
  const { price, priceMax } = transaction;
  const least =
    isLegacyTransaction(transaction) && isFree(transaction) ? 0n : presentPrice(cursor, rules);
  if (!rules.features.weights) return price < least ? code('Q10', 'TRANSACTION_PRICE') : price;
  const count = priceCount(transaction);
  // A transaction without `priceMax` pays nothing if it fails, so it must be cheap to try.
  if (
    isLegacyTransaction(transaction)
      ? count > plainFactor
      : transactionWeight(transaction) > transactionsWeightMax
  )
    return code('F27', 'TRANSACTION_TOO_HEAVY');
  const cost = count * least > price ? count * least : price;
  return cost > (priceMax ?? plainFactor * price) ? code('F28', 'TRANSACTION_PRICE') : cost;
}
