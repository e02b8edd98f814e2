/**
 * Makes the bids of one transaction: the first at the minimum price, later ones at the entry price.
 *
 * All bids have the same nonce and the same `latestMs`. The ledger remembers a nonce until the
 * `latestMs` of the bid that used it, so at most one of them is ever ordered and paid.
 */
import { type Action, isFree, type Transaction } from '../../protocol/account/transaction.ts';
import { minBigInt } from '../../protocol/big-integers.ts';
import { priceCount } from '../../protocol/ledger/accounts/transaction-price.ts';
import { machinePrice } from '../../protocol/ledger/contract-calls.ts';
import { type Genesis, networkId } from '../../protocol/ledger/genesis.ts';
import { replacementPrice, spentBy } from '../../protocol/replica/bids.ts';
import { defaultPriceLimitFactor } from '../base/defaults.ts';
import { freshNonce } from './nonce.ts';
import type { AccountView, Status } from './schemas.ts';

/** How long a transaction can be ordered, in milliseconds of chain time. */
export const lifeMs = 30_000;
/** How far the minimum price may rise while a bid waits. */
const priceFactor = 8n;

export type BidTerms = {
  /** What the transaction does: 1 to 16 actions, applied atomically. */
  readonly actions: readonly Action[];
  /** The maximum cost in tokens (default: 1,024 times the cost on an idle network). */
  readonly priceLimit?: bigint | undefined;
};

export type Bidder = {
  readonly first: Transaction;
  /** Whether the transaction has a price that can be raised. */
  readonly canRaise: boolean;
  /**
   * Returns a bid that replaces `last` at the price quoted for the account. Null if `last` is high
   * enough or has reached the limit.
   */
  readonly raise: (last: Transaction, account: AccountView) => Transaction | null;
};

type PriceStatus = Pick<Status, 'transactionPrice'> & {
  readonly final: { readonly timeMs: number };
};

/** The caller signs the bids with the key of `account`. */
export function createBidder(
  terms: BidTerms & { readonly account: Uint8Array },
  genesis: Genesis,
  status: PriceStatus,
): Bidder {
  const { actions, account, priceLimit } = terms;
  const parts = priceCount({ actions });
  const unit = machinePrice({ genesis });
  const limited = (price: bigint): bigint =>
    minBigInt(price, priceLimit ?? defaultPriceLimitFactor * parts * unit);
  const minimum = BigInt(status.transactionPrice);
  const firstPrice = limited(parts * minimum);
  const firstMax = limited(priceFactor * firstPrice);
  const common = {
    network: networkId(genesis),
    account,
    nonce: freshNonce(),
    latestMs: status.final.timeMs + lifeMs,
    actions,
  };
  const bid = (price: bigint): Transaction => ({
    ...common,
    price,
    priceMax: price > firstMax ? price : firstMax,
  });
  const isPaid = !isFree({ actions });
  return {
    first: isPaid ? bid(firstPrice) : { ...common, price: 0n },
    canRaise: isPaid,
    raise: (last, { entryPrice, tokens }) => {
      const quoted = parts * BigInt(entryPrice);
      if (quoted <= last.price) return null;
      const minReplacement = replacementPrice(last.price);
      const spare = BigInt(tokens) - spentBy(actions, unit);
      const limit = limited(spare);
      return limit < minReplacement
        ? null
        : bid(minBigInt(quoted > minReplacement ? quoted : minReplacement, limit));
    },
  };
}
