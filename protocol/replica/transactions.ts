/** Transactions that wait for a block: which are kept, announced and offered. */
import { type SignedTransaction, transactionId } from '../account/transaction.ts';
import { mark } from '../assert.ts';
import { type Hex, hex } from '../brand.ts';
import type { Digest } from '../crypto/hash.ts';
import { applyTransaction, chargeTransaction } from '../ledger/accounts/transactions.ts';
import type { ItemOf } from '../ledger/block.ts';
import type { ChainState, LedgerRules } from '../ledger/chain.ts';
import { refusalOf } from '../ledger/item-fault.ts';
import { StateCursor } from '../ledger/state.ts';
import { transactionWeight } from '../ledger/weight.ts';
import { blockTransactionCountMax } from '../params.ts';

/** Transactions of all accounts and of one that a pool keeps: what 16 blocks order, and one. */
export const pooledTransactionCountMax = 16 * blockTransactionCountMax;
export const pooledTransactionsOfAccountMax = blockTransactionCountMax;
const offeredTransactionCountMax = 2 * blockTransactionCountMax;

/**
 * Work (`StateCursor.work`) after which a leader adds no transaction to its block, and a node tries no
 * more of its pool again: some 500 messages, and a quarter of that. Before version 4 the rules bound neither, and a
 * full block of the dearest would outlast several views.
 */
export const draftedWorkMax = 8_192;
export const retriedWorkMax = 2_048;
/** Work of one account that comes in the order of arrival, before more of any other. */
const sharedWork = 512;
/** The weight that counts as one unit of work. */
const workWeight = 16;

/** What a transaction came to on the chain of a height. */
export type Trial = {
  readonly code: string | null;
  readonly work: number;
  readonly height: number;
};

/** The oldest come first. */
export type TransactionPool = {
  readonly waiting: Map<Hex, SignedTransaction>;
  /** Of these, the ones that were submitted here; who was announced longest ago comes first. */
  readonly own: Set<Hex>;
  readonly ofAccount: Map<Hex, number>;
  /** The last trial of each; the oldest comes first. */
  readonly trials: Map<Hex, Trial>;
};

export function emptyTransactions(): TransactionPool {
  return { waiting: new Map(), own: new Set(), ofAccount: new Map(), trials: new Map() };
}

/** Why the next block on a chain would refuse a transaction, or null. Its signature has been judged. */
export function transactionFault(
  chain: ChainState,
  signed: SignedTransaction,
  rules: LedgerRules,
): string | null {
  return tryTransaction(chain, signed, rules).code;
}

/** Why a transaction would fail in the next block on a chain, though it is ordered and pays; or null. */
export function actionFault(
  { map, header }: ChainState,
  { transaction }: SignedTransaction,
  rules: LedgerRules,
): string | null {
  if (transaction.priceMax === undefined) return null;
  return refusalOf(() => applyTransaction(new StateCursor(map), transaction, header, rules));
}

// A transaction is asked about when it is judged, when it is heard, and by each who waits for it.
const tried = new WeakMap<SignedTransaction, { on: Digest; rules: LedgerRules; trial: Trial }>();

/** @see spec/protocol/account.md Q19 */
export function tryTransaction(
  { map, header, hash }: ChainState,
  signed: SignedTransaction,
  rules: LedgerRules,
): Trial {
  const { height } = header;
  if (!rules.features.transactions) {
    mark('Q19');
    return { code: 'TRANSACTION_UNSUPPORTED', work: 0, height };
  }
  const known = tried.get(signed);
  if (known?.on === hash && known.rules === rules) return known.trial;
  const cursor = new StateCursor(map);
  const { transaction } = signed;
  // One that pays for failing need not be run to be kept.
  const isRun = transaction.priceMax === undefined;
  const apply = isRun ? applyTransaction : chargeTransaction;
  const code = refusalOf(() => apply(cursor, transaction, header, rules));
  const work = isRun ? cursor.work : Math.floor(transactionWeight(transaction) / workWeight);
  const trial = { code, work, height };
  tried.set(signed, { on: hash, rules, trial });
  return trial;
}

export function isWaiting({ waiting }: TransactionPool, signed: SignedTransaction): boolean {
  return waiting.has(hex(transactionId(signed.transaction)));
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
  trial: Trial = { code: null, work: 0, height: 0 },
): 'kept' | 'full' {
  const { waiting, ofAccount } = pool;
  const id = hex(transactionId(signed.transaction));
  if (!waiting.has(id)) {
    if (!hasRoomFor(pool, signed)) return 'full';
    waiting.set(id, signed);
    const account = hex(signed.transaction.account);
    ofAccount.set(account, (ofAccount.get(account) ?? 0) + 1);
  }
  noteTrial(pool, id, trial);
  if (own) pool.own.add(id);
  return 'kept';
}

function removeTransaction({ waiting, own, ofAccount, trials }: TransactionPool, id: Hex): void {
  const account = hex(waiting.get(id)!.transaction.account);
  const count = ofAccount.get(account)! - 1;
  waiting.delete(id);
  own.delete(id);
  trials.delete(id);
  if (count === 0) ofAccount.delete(account);
  else ofAccount.set(account, count);
}

/** Notes a trial of a transaction that waits. */
export function noteTrial({ waiting, trials }: TransactionPool, id: Hex, trial: Trial): void {
  trials.delete(id);
  if (waiting.has(id)) trials.set(id, trial);
}

function isOver(cursor: StateCursor, timeMs: number, { transaction }: SignedTransaction): boolean {
  return transaction.latestMs <= timeMs || cursor.usedNonce(transaction.account, transaction.nonce);
}

/**
 * Drops what a final block has ordered or overtaken. What its submitter's node repeats stays until
 * then: tokens may still come for it.
 * @see spec/protocol/account.md Q17
 */
export function pruneTransactions(
  pool: TransactionPool,
  chain: ChainState,
  rules: LedgerRules,
): void {
  const { height, timeMs } = chain.header;
  const cursor = new StateCursor(chain.map);
  const drop = (id: Hex): void => {
    mark('Q17');
    removeTransaction(pool, id);
  };
  for (const [id, signed] of pool.waiting) if (isOver(cursor, timeMs, signed)) drop(id);
  let work = 0;
  const failing = new Set<Hex>();
  for (const [id, last] of [...pool.trials]) {
    const signed = pool.waiting.get(id)!;
    if (work >= retriedWorkMax) {
      // Else dear ones that exclude each other would hold their places for long. Good ones come again.
      if (!pool.own.has(id) && failing.has(hex(signed.transaction.account))) drop(id);
      continue;
    }
    // The block after this one is the first that its leader made with it at hand.
    if (last.code === null && last.height + 1 >= height) continue;
    const trial = tryTransaction(chain, signed, rules);
    work += trial.work;
    if (trial.code !== null) failing.add(hex(signed.transaction.account));
    const isLate = trial.code === 'EVIDENCE_KNOWN' || trial.code === 'TABLE_NOT_STORING';
    const isKept = pool.own.has(id) && !isLate;
    if (isKept || trial.code === null) noteTrial(pool, id, trial);
    else drop(id);
  }
}

/** Those that passed their last trial, and that a chain has not overtaken; none is tried for that. */
function* hopeful({ waiting, trials }: TransactionPool, { map, header }: ChainState) {
  const cursor = new StateCursor(map);
  for (const [id, signed] of waiting) {
    const { code, work } = trials.get(id)!;
    if (code === null && !isOver(cursor, header.timeMs, signed)) yield { signed, work };
  }
}

export function hasOffer(pool: TransactionPool, chain: ChainState): boolean {
  return !hopeful(pool, chain).next().done;
}

/**
 * What a leader offers to the next block on a chain. Accounts share its work evenly, so that the dear
 * transactions of one do not hold up the others.
 * @see spec/protocol/account.md Q18
 */
export function offeredTransactions(
  pool: TransactionPool,
  chain: ChainState,
): readonly ItemOf<'transaction'>[] {
  const ofAccount = new Map<Hex, number>();
  const ranked = Array.from(hopeful(pool, chain), ({ signed, work }) => {
    mark('Q18');
    const account = hex(signed.transaction.account);
    const before = ofAccount.get(account) ?? 0;
    ofAccount.set(account, before + work);
    return { signed, rank: Math.floor(before / sharedWork) };
  });
  return ranked
    .sort((a, b) => a.rank - b.rank)
    .slice(0, offeredTransactionCountMax)
    .map(({ signed }) => ({ kind: 'transaction', signed }));
}
