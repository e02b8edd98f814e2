/** Transactions that wait for a block: which are kept, announced and offered. */
import { type SignedTransaction, transactionId } from '../account/transaction.ts';
import { mark } from '../assert.ts';
import { type Hex, hex } from '../brand.ts';
import { applyTransaction } from '../ledger/accounts/transactions.ts';
import type { ItemOf } from '../ledger/block.ts';
import type { ChainState, LedgerRules } from '../ledger/chain.ts';
import { refusalOf } from '../ledger/item-fault.ts';
import { StateCursor } from '../ledger/state.ts';
import { blockTransactionCountMax } from '../params.ts';

/** Transactions of all accounts and of one that a pool keeps: what 16 blocks order, and one. */
export const pooledTransactionCountMax = 16 * blockTransactionCountMax;
export const pooledTransactionsOfAccountMax = blockTransactionCountMax;
const offeredTransactionCountMax = 2 * blockTransactionCountMax;

/** The oldest come first. */
export type TransactionPool = {
  readonly waiting: Map<Hex, SignedTransaction>;
  /** Of these, the ones that were submitted here; who was announced longest ago comes first. */
  readonly own: Set<Hex>;
  readonly ofAccount: Map<Hex, number>;
};

export function emptyTransactions(): TransactionPool {
  return { waiting: new Map(), own: new Set(), ofAccount: new Map() };
}

/**
 * Why the next block on a chain would refuse a transaction, or null. Its signature has been judged.
 * @see spec/protocol/account.md Q19
 */
export function transactionFault(
  { map, header }: ChainState,
  signed: SignedTransaction,
  rules: LedgerRules,
): string | null {
  if (!rules.features.transactions) {
    mark('Q19');
    return 'TRANSACTION_UNSUPPORTED';
  }
  return faultAt(new StateCursor(map), signed, header, rules);
}

const noFault = '';

function faultAt(
  cursor: StateCursor,
  { transaction }: SignedTransaction,
  header: ChainState['header'],
  rules: LedgerRules,
): string | null {
  // Refused in any case, so that the next one finds the state as it is.
  const code = refusalOf(() =>
    cursor.attempt(() => applyTransaction(cursor, transaction, header, rules) ?? noFault),
  );
  return code === noFault ? null : code;
}

/** Whether a pool has a place for one more transaction of an account. */
export function hasRoomFor(
  { waiting, ofAccount }: TransactionPool,
  { transaction }: SignedTransaction,
): boolean {
  const count = ofAccount.get(hex(transaction.account)) ?? 0;
  return waiting.size < pooledTransactionCountMax && count < pooledTransactionsOfAccountMax;
}

/** Keeps a transaction, or returns that there is no room. */
export function insertTransaction(
  pool: TransactionPool,
  signed: SignedTransaction,
  own: boolean,
): 'kept' | 'full' {
  const { waiting, ofAccount } = pool;
  const id = hex(transactionId(signed.transaction));
  if (!waiting.has(id)) {
    if (!hasRoomFor(pool, signed)) return 'full';
    waiting.set(id, signed);
    const account = hex(signed.transaction.account);
    ofAccount.set(account, (ofAccount.get(account) ?? 0) + 1);
  }
  if (own) pool.own.add(id);
  return 'kept';
}

function removeTransaction({ waiting, own, ofAccount }: TransactionPool, id: Hex): void {
  const account = hex(waiting.get(id)!.transaction.account);
  const count = ofAccount.get(account)! - 1;
  waiting.delete(id);
  own.delete(id);
  if (count === 0) ofAccount.delete(account);
  else ofAccount.set(account, count);
}

/**
 * Drops what a final block has ordered or overtaken. What its submitter's node repeats stays until
 * then: tokens may still come for it.
 * @see spec/protocol/account.md Q17
 */
export function pruneTransactions(
  pool: TransactionPool,
  { map, header }: ChainState,
  rules: LedgerRules,
): void {
  const cursor = new StateCursor(map);
  for (const [id, signed] of pool.waiting) {
    const { account, nonce, latestMs } = signed.transaction;
    const isOver = latestMs <= header.timeMs || cursor.usedNonce(account, nonce);
    const fault = isOver ? null : faultAt(cursor, signed, header, rules);
    const isKept = pool.own.has(id) && fault !== 'EVIDENCE_KNOWN';
    if (!isOver && (isKept || fault === null)) continue;
    mark('Q17');
    removeTransaction(pool, id);
  }
}

/**
 * What a leader offers to the next block on a chain.
 * @see spec/protocol/account.md Q18
 */
export function offeredTransactions(
  { waiting }: TransactionPool,
  { map, header }: ChainState,
  rules: LedgerRules,
  most = offeredTransactionCountMax,
): readonly ItemOf<'transaction'>[] {
  const cursor = new StateCursor(map);
  const items: ItemOf<'transaction'>[] = [];
  for (const signed of waiting.values()) {
    if (items.length >= most) break;
    if (faultAt(cursor, signed, header, rules) !== null) continue;
    mark('Q18');
    items.push({ kind: 'transaction', signed });
  }
  return items;
}
