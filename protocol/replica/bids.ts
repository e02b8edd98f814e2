/** The bid of a pending transaction, which determines its priority in the pool and in a block. */

import {
  type Action,
  isFree,
  isLegacyTransaction,
  type Transaction,
} from '../account/transaction.ts';
import { total } from '../big-integers.ts';
import { hex } from '../bytes.ts';
import {
  costOfTransaction,
  presentPrice,
  priceCount,
} from '../ledger/accounts/transaction-price.ts';
import type { ChainState, LedgerRules } from '../ledger/chain.ts';
import { machinePrice } from '../ledger/contract-calls.ts';
import { offenderOf } from '../ledger/epochs/evidence.ts';
import { emptySize } from '../ledger/legacy/tables.ts';
import { StateCursor } from '../ledger/state.ts';
import { tableDepositOf } from '../ledger/tables/deposit.ts';
import { transactionsWeightMax, transactionWeight } from '../ledger/weight.ts';
import { blockTransactionCountMax } from '../params.ts';

/** A rate is tokens per part times this. With at most 60 parts, different prices get different rates. */
export const rateScale = 4_096n;
/** Milliseconds of validity that a transaction needs to displace another, so that it is likely to pay. */
export const timeLeftMsMin = 5_000;

/** The lowest price, or rate, that replaces a pending bid: an increase of more than one eighth. */
export function replacementPrice(price: bigint): bigint {
  return price + price / 8n + 1n;
}

/** A request for reserved capacity. The pool reserves one slot for each subject. */
export type Reservation = {
  readonly kind: 'evidence' | 'stored' | 'motion';
  readonly subject: string;
};

export type Bid = {
  /** Its `price` per part, times {@link rateScale}. Null if it pays nothing. */
  readonly rate: bigint | null;
  /** The share of a block that it takes, out of `transactionsWeightMax`. */
  readonly weight: number;
  /** Its cost, and the tokens that its actions take from the account. */
  readonly committed: bigint;
  readonly hasTimeLeft: boolean;
  readonly reservation: Reservation | null;
  /** The balance of its account, and the minimum price per part, on the chain used for its trial. */
  readonly balance: bigint;
  readonly minimumPrice: bigint;
};

/** The bid of a transaction that has passed its trial on this chain. */
export function bidOf(chain: ChainState, transaction: Transaction, rules: LedgerRules): Bid {
  const cursor = new StateCursor(chain.map);
  const cost = costOfTransaction(cursor, transaction, rules) as bigint;
  const hasTimeLeft = transaction.latestMs >= chain.header.timeMs + timeLeftMsMin;
  // Only these transactions were executed in their trial, so only they are known to be genuine.
  const isExempt = isLegacyTransaction(transaction) && isFree(transaction);
  return {
    rate: isExempt ? null : rateOf(transaction, rules),
    weight: rules.features.weights
      ? transactionWeight(transaction)
      : Math.floor(transactionsWeightMax / blockTransactionCountMax),
    committed: cost + spentBy(transaction.actions, machinePrice(rules)),
    hasTimeLeft,
    reservation: isExempt && hasTimeLeft ? reservationOf(cursor, transaction, rules) : null,
    balance: cursor.tokens(transaction.account),
    minimumPrice: presentPrice(cursor, rules),
  };
}

function rateOf(transaction: Transaction, { features }: LedgerRules): bigint {
  const { price, actions } = transaction;
  if (!features.weights) return price * rateScale;
  // Without `priceMax` it pays nothing if an action fails. Only covered transfers cannot fail.
  const isSureToPay =
    !isLegacyTransaction(transaction) || actions.every(({ kind }) => kind === 'transfer');
  return isSureToPay ? (price * rateScale) / priceCount({ actions }) : 0n;
}

/**
 * The tokens that actions take from their account, as far as that is known without running them.
 * @param unit - The network's unit of deposits.
 */
export function spentBy(actions: readonly Action[], unit: bigint): bigint {
  const spent = (action: Action): bigint => {
    if (action.kind === 'transfer') return action.tokens;
    if (action.kind === 'join') return action.bond;
    if (action.kind === 'update')
      return total(action.sends.map(({ tokens, budget }) => tokens + budget));
    if (action.kind !== 'table') return 0n;
    if (action.change.kind === 'create') return tableDepositOf(emptySize, unit);
    return 'budget' in action.change ? action.change.budget : 0n;
  };
  return total(actions.map(spent));
}

/** Anyone can copy evidence and a seat can resend its confirmation, so duplicates share a subject. */
function reservationOf(
  cursor: StateCursor,
  { account, actions }: Transaction,
  rules: LedgerRules,
): Reservation | null {
  const action = actions.length === 1 ? actions[0]! : null;
  if (action?.kind === 'accuse') {
    const offender = offenderOf(cursor, action, rules);
    return typeof offender === 'string' ? null : { kind: 'evidence', subject: hex(offender.key) };
  }
  if (action?.kind === 'motion') return { kind: 'motion', subject: hex(account) };
  if (action?.kind !== 'table' || action.change.kind !== 'stored') return null;
  const { table, root, seatSet } = action.change;
  return { kind: 'stored', subject: [account, table, root, seatSet].map(hex).join('/') };
}
