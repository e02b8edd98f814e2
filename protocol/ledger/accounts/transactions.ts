/**
 * Orders a transaction, or returns why it is refused.
 *
 * An *account* is a public key with a balance and the nonces that it has used. A *transaction*
 * (`../../account/transaction.ts`) pays a price to be ordered, and has *actions* of these kinds:
 *
 * - a transfer of tokens, which is applied here;
 * - an action on seats, which `../epochs/seat-actions.ts` applies;
 * - an update of what an account holds of machines, which `../machines/delivery.ts` applies.
 *
 * A refused transaction changes nothing and pays nothing. The rules are in spec/protocol/account.md.
 */

import {
  type Action,
  type ActionOf,
  admitTransaction,
  knowsTransaction,
  type SignedTransaction,
  type Transaction,
  transactionCodec,
} from '../../account/transaction.ts';
import { code, mark } from '../../assert.ts';
import type { OrderedAt } from '../../lane/hidden/order.ts';
import {
  blockTransactionCountMax,
  jobLifeMsMax,
  ledgerValueBytesMax,
  secondNonceCountMax,
} from '../../params.ts';
import type { LedgerRules } from '../chain.ts';
import { admitSeat } from '../epochs/admission.ts';
import {
  accuseSeat,
  entrustSeat,
  joinSeats,
  leaveSeats,
  rekeySeat,
} from '../epochs/seat-actions.ts';
import { applyUpdate } from '../machines/delivery.ts';
import { machineLedger } from '../machines/store.ts';
import { leastPrice } from '../pricing.ts';
import type { StateCursor } from '../state.ts';

/** Applies an action of an account. Returns null, or the code of a refusal. */
type ApplyAction<K extends Action['kind']> = (
  cursor: StateCursor,
  account: Uint8Array,
  action: ActionOf<K>,
  rules: LedgerRules,
  block: OrderedAt,
) => string | null;

const applied: { readonly [K in Action['kind']]: ApplyAction<K> } = {
  transfer: (cursor, account, { to, tokens }) => {
    const held = cursor.tokens(account);
    if (held < tokens) return code('Q12', 'TRANSACTION_TOKENS');
    cursor.setTokens(account, held - tokens);
    cursor.setTokens(to, cursor.tokens(to) + tokens);
    return null;
  },
  join: joinSeats,
  leave: leaveSeats,
  rekey: rekeySeat,
  entrust: entrustSeat,
  accuse: accuseSeat,
  admit: admitSeat,
  update: (cursor, account, update, rules, block) =>
    rules.features.machines
      ? applyUpdate(machineLedger(cursor, block, rules), account, update)
      : code('U31', 'MACHINES_UNSUPPORTED'),
};

/** Bytes of a transaction in networks without machines. */
export const plainBytesMax = 4_096;

/**
 * Applies a transaction, without a look at its signature. Returns null, or the code of a refusal:
 * then some of it may be applied, and the caller has to undo it.
 * @see spec/protocol/account.md Q6 to Q12, Q20
 */
export function applyTransaction(
  cursor: StateCursor,
  transaction: Transaction,
  block: OrderedAt,
  rules: LedgerRules,
): string | null {
  const { account, nonce, latestMs, price, actions } = transaction;
  const { timeMs } = block;
  if (!knowsTransaction(rules.features, transaction)) return code('F6', 'TRANSACTION_UNSUPPORTED');
  const bytesMax = rules.features.machines ? ledgerValueBytesMax : plainBytesMax;
  if (transactionCodec.encode(transaction).length > bytesMax)
    return code('U30', 'TRANSACTION_TOO_LONG');
  if (latestMs < timeMs) return code('Q6', 'TRANSACTION_NOT_INCLUDED_IN_TIME');
  if (latestMs > timeMs + jobLifeMsMax) return code('Q7', 'TRANSACTION_LIVES_TOO_LONG');
  if (cursor.usedNonce(account, nonce)) return code('Q8', 'TRANSACTION_REPLAYED');
  if (cursor.noncesUntil(latestMs) >= secondNonceCountMax)
    return code('Q20', 'TRANSACTION_SECOND_FULL');
  // Evidence is worth its place: whoever has lost his tokens to a liar can still bring it.
  const isEvidence = actions.every(({ kind }) => kind === 'accuse');
  const least = isEvidence ? 0n : leastPrice(rules, cursor.open().length);
  if (price < least) return code('Q10', 'TRANSACTION_PRICE');
  const tokens = cursor.tokens(account);
  if (tokens < price) return code('Q11', 'TRANSACTION_TOKENS');
  cursor.setTokens(account, tokens - price);
  cursor.useNonce(account, nonce, latestMs);
  for (const action of actions) {
    const apply = applied[action.kind] as ApplyAction<Action['kind']>;
    const refusal = apply(cursor, account, action, rules, block);
    if (refusal !== null) return refusal;
  }
  return null;
}

/**
 * Orders a transaction. Its signature is checked last: it costs the most.
 * @see spec/protocol/account.md Q5, Q13
 */
export function orderTransaction(
  cursor: StateCursor,
  signed: SignedTransaction,
  block: OrderedAt,
  rules: LedgerRules,
): string | null {
  if (cursor.transactions >= blockTransactionCountMax)
    return code('Q5', 'BLOCK_TOO_MANY_TRANSACTIONS');
  const refusal = cursor.attempt(() => {
    const fault = applyTransaction(cursor, signed.transaction, block, rules);
    if (fault !== null) return fault;
    const verdict = admitTransaction(signed, rules);
    return verdict.verdict === 'accept' ? null : verdict.code;
  });
  if (refusal !== null) return refusal;
  mark('Q13');
  cursor.transactions++;
  return null;
}
