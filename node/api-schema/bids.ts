/**
 * Signs the bids of one transaction: the first at the minimum price, later ones at the entry price.
 *
 * All bids have the same nonce and the same `latestMs`. The ledger remembers a nonce until the
 * `latestMs` of the bid that used it, so at most one of them is ever ordered and paid.
 */
import {
  type Action,
  isFree,
  type SignedTransaction,
  type Transaction,
  transactionMessage,
} from '../../protocol/account/transaction.ts';
import type { SeatKeys } from '../../protocol/crypto/suite.ts';
import { priceCount } from '../../protocol/ledger/accounts/transaction-price.ts';
import { leastPrice, machinePrice } from '../../protocol/ledger/contract-calls.ts';
import { type Genesis, networkId } from '../../protocol/ledger/genesis.ts';
import { minBigInt } from '../../protocol/machine/value.ts';
import { devAccount } from '../../protocol/receipt/trust/dev-keys.ts';
import { isDevGenesis } from '../../protocol/receipt/trust/trust.ts';
import { replacementPrice, spentBy } from '../../protocol/replica/bids.ts';
import { featuresOf } from '../../protocol/versions.ts';
import { defaultPriceLimitFactor } from '../base/defaults.ts';
import { ClientError } from '../program/error.ts';
import { freshNonce } from './nonce.ts';
import type { AccountView, Status } from './schemas.ts';

/** How long a transaction can be ordered, in milliseconds of chain time. */
export const lifeMs = 30_000;
/** How far the minimum price may rise while a bid waits. */
const priceFactor = 8n;

export type BidTerms = {
  /** What the transaction does: 1 to 16 actions, applied atomically. */
  readonly actions: readonly Action[];
  /** Keys of the account (default: a public account of development networks). */
  readonly keys?: Pick<SeatKeys, 'publicKey' | 'sign'> | undefined;
  /** The maximum cost in tokens (default: 1,024 times the cost on an idle network). */
  readonly priceLimit?: bigint | undefined;
};

export type Bidder = {
  readonly first: SignedTransaction;
  /** Whether the node quotes an entry price and the transaction has a price that can be raised. */
  readonly canRaise: boolean;
  /**
   * Returns a bid that replaces `last` at the price quoted for the account. Null if `last` is high
   * enough or has reached the limit.
   */
  readonly raise: (last: SignedTransaction, account: AccountView) => SignedTransaction | null;
};

type PriceStatus = Pick<Status, 'rules' | 'transactionPrice' | 'entryPrice' | 'openJobs'> & {
  readonly final: { readonly timeMs: number };
};

/** @throws ClientError ACCOUNT_KEY_NEEDED */
export function createBidder(terms: BidTerms, genesis: Genesis, status: PriceStatus): Bidder {
  const { actions, keys, priceLimit } = terms;
  if (keys === undefined && !isDevGenesis(genesis))
    throw new ClientError({ code: 'ACCOUNT_KEY_NEEDED' });
  const account = keys ?? devAccount(0);
  // A node that understated the rules would get a transaction without `priceMax`.
  const isWeighed = featuresOf(Math.max(status.rules ?? 0, genesis.version)).weights;
  const parts = isWeighed ? priceCount({ actions }) : 1n;
  const unit = machinePrice({ genesis });
  const limited = (price: bigint): bigint =>
    minBigInt(price, priceLimit ?? defaultPriceLimitFactor * parts * unit);
  const minimum = BigInt(status.transactionPrice ?? leastPrice({ genesis }, status.openJobs));
  const firstPrice = limited(parts * minimum);
  const firstMax = limited(priceFactor * firstPrice);
  const common = {
    network: networkId(genesis),
    account: account.publicKey,
    nonce: freshNonce(),
    latestMs: status.final.timeMs + lifeMs,
    actions,
  };
  const sign = (offer: Pick<Transaction, 'price' | 'priceMax'>): SignedTransaction => {
    const transaction: Transaction = { ...common, ...offer };
    return { transaction, signature: account.sign(transactionMessage(transaction)) };
  };
  const bid = (price: bigint): SignedTransaction =>
    sign(isWeighed ? { price, priceMax: price > firstMax ? price : firstMax } : { price });
  const isPaid = !isFree({ actions });
  return {
    first: isPaid ? bid(firstPrice) : sign({ price: 0n }),
    canRaise: isPaid && status.entryPrice !== undefined,
    raise: ({ transaction: last }, { entryPrice = '0', tokens }) => {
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
