/**
 * Orders a transaction, or returns why it is refused.
 *
 * An *account* is a public key with a balance and the nonces that it has used. A *transaction*
 * (`../../account/transaction.ts`) pays a price to be ordered, and has *actions* of these kinds:
 *
 * - a transfer of tokens, which is applied here;
 * - an action on seats, which `../epochs/seat-actions.ts` applies;
 * - a vote on a motion, which `../epochs/motions.ts` or `../epochs/limit-motions.ts` applies;
 * - an update of an account's entries and messages to machines, which `../machines/delivery.ts`
 *   applies;
 * - a change to a table, which `../tables/tables.ts` applies.
 *
 * A refused transaction changes nothing and pays nothing; `transaction-price.ts` computes what an ordered one
 * pays. The rules are in spec/protocol/account.md.
 */

import {
  type Action,
  type ActionOf,
  admitTransaction,
  isLegacyTransaction,
  knowsTransaction,
  type SignedTransaction,
  type Transaction,
  transactionCodec,
} from '../../account/transaction.ts';
import { code, mark } from '../../assert.ts';
import type { OrderedAt } from '../../lane/order.ts';
import { jobLifeMsMax, ledgerValueBytesMax, secondNonceCountMax } from '../../params.ts';
import type { LedgerRules } from '../chain.ts';
import { admitSeat } from '../epochs/admission.ts';
import { voteOnLimits } from '../epochs/limit-motions.ts';
import { expelSeat, restrictSeats } from '../epochs/motions.ts';
import {
  accuseSeat,
  entrustSeat,
  joinSeats,
  leaveSeats,
  rekeySeat,
} from '../epochs/seat-actions.ts';
import { lackOfLegacyRoom } from '../legacy/unlimited.ts';
import { applyUpdate } from '../machines/delivery.ts';
import { machineLedger } from '../machines/store.ts';
import type { StateCursor } from '../state.ts';
import { wakeFundedTable } from '../tables/lifecycle.ts';
import { changeTable } from '../tables/tables.ts';
import { costOfTransaction } from './transaction-price.ts';

/** Applies an action of an account. Returns null, or the code of a refusal. */
type ApplyAction<K extends Action['kind']> = (
  cursor: StateCursor,
  account: Uint8Array,
  action: ActionOf<K>,
  rules: LedgerRules,
  block: OrderedAt,
) => string | null;

const applied: { readonly [K in Action['kind']]: ApplyAction<K> } = {
  transfer: (cursor, account, { to, tokens }, rules, block) => {
    const held = cursor.tokens(account);
    if (held < tokens) return code('Q12', 'TRANSACTION_TOKENS');
    cursor.setTokens(account, held - tokens);
    cursor.setTokens(to, cursor.tokens(to) + tokens);
    if (rules.features.schedule) wakeFundedTable(machineLedger(cursor, block, rules), to);
    return null;
  },
  join: joinSeats,
  leave: leaveSeats,
  rekey: rekeySeat,
  entrust: entrustSeat,
  accuse: accuseSeat,
  admit: admitSeat,
  restrict: restrictSeats,
  expel: expelSeat,
  motion: voteOnLimits,
  table: (cursor, account, { change }, rules, block) =>
    changeTable(machineLedger(cursor, block, rules), account, change),
  update: (cursor, account, update, rules, block) =>
    rules.features.machines
      ? applyUpdate(machineLedger(cursor, block, rules), account, update)
      : code('U31', 'MACHINES_UNSUPPORTED'),
};

/** The maximum size of a transaction, in bytes, in networks without machines. */
export const plainBytesMax = 4_096;

/**
 * Charges a transaction's price and uses up its nonce. Returns null, or the code of a refusal.
 * @see spec/protocol/account.md Q6 to Q11, Q20
 */
export function chargeTransaction(
  cursor: StateCursor,
  transaction: Transaction,
  { timeMs }: OrderedAt,
  rules: LedgerRules,
): string | null {
  const { account, nonce, latestMs } = transaction;
  if (!knowsTransaction(rules.features, transaction)) return code('F6', 'TRANSACTION_UNSUPPORTED');
  const bytesMax = rules.features.machines ? ledgerValueBytesMax : plainBytesMax;
  if (transactionCodec.encode(transaction).length > bytesMax)
    return code('U30', 'TRANSACTION_TOO_LONG');
  if (latestMs < timeMs) return code('Q6', 'TRANSACTION_NOT_INCLUDED_IN_TIME');
  if (latestMs > timeMs + jobLifeMsMax) return code('Q7', 'TRANSACTION_LIVES_TOO_LONG');
  if (cursor.usedNonce(account, nonce)) return code('Q8', 'TRANSACTION_REPLAYED');
  if (cursor.noncesUntil(latestMs) >= secondNonceCountMax)
    return code('Q20', 'TRANSACTION_SECOND_FULL');
  const cost = costOfTransaction(cursor, transaction, rules);
  if (typeof cost === 'string') return cost;
  const tokens = cursor.tokens(account);
  if (tokens < cost) return code('Q11', 'TRANSACTION_TOKENS');
  cursor.setTokens(account, tokens - cost);
  cursor.useNonce(account, nonce, latestMs);
  if (cost > transaction.price) cursor.charge(account, nonce).set({ tokens: cost, failure: null });
  return null;
}

type TransactionStep = typeof chargeTransaction;

const applyActions: TransactionStep = (cursor, { account, actions }, block, rules) => {
  for (const action of actions) {
    const apply = applied[action.kind] as ApplyAction<Action['kind']>;
    const refusal = apply(cursor, account, action, rules, block);
    if (refusal !== null) return refusal;
  }
  return null;
};

/**
 * Applies a transaction without checking its signature. Returns null, or the code with which it was
 * refused or failed. In that case it may be partly applied, and the caller must roll it back.
 */
export const applyTransaction: TransactionStep = (...all) =>
  chargeTransaction(...all) ?? applyActions(...all);

/** Adds a transaction to the block if `step` and its signature pass. Otherwise returns why it is refused. */
function include(
  step: TransactionStep,
  cursor: StateCursor,
  signed: SignedTransaction,
  block: OrderedAt,
  rules: LedgerRules,
): string | null {
  const unsigned = (): string | null => {
    const verdict = admitTransaction(signed, rules);
    return verdict.verdict === 'accept' ? null : verdict.code;
  };
  const refusal = cursor.attempt(
    () => step(cursor, signed.transaction, block, rules) ?? unsigned(),
  );
  if (refusal !== null) return refusal;
  mark('Q13');
  cursor.transactions++;
  return null;
}

/**
 * Orders a transaction. A transaction with `priceMax` pays and is ordered even if an action fails.
 * @see spec/protocol/legacy.md Q5; account.md Q13, F29
 */
export function orderTransaction(
  cursor: StateCursor,
  signed: SignedTransaction,
  block: OrderedAt,
  rules: LedgerRules,
): string | null {
  const { transaction } = signed;
  // Rules 2 and 3 count a block's transactions, and their transactions are refused if an action fails.
  const lack = rules.features.weights ? null : lackOfLegacyRoom(cursor);
  if (lack !== null) return lack;
  if (isLegacyTransaction(transaction))
    return include(applyTransaction, cursor, signed, block, rules);

  const refusal = include(chargeTransaction, cursor, signed, block, rules);
  if (refusal !== null) return refusal;
  const failure = cursor.attempt(() => applyActions(cursor, transaction, block, rules));
  if (failure === null) return null;
  mark('F29');
  const charge = cursor.charge(transaction.account, transaction.nonce);
  charge.set({ tokens: charge.get()?.tokens ?? transaction.price, failure });
  return null;
}
