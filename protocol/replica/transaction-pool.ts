/**
 * The transaction pool: which transactions wait for a block, and in which order a leader offers them.
 *
 * - A *trial* checks a transaction against the last final state. One that passes has a *bid* (`bids.ts`).
 * - Its *rank* is the price per part that it would pay now. It has no rank if its last trial failed, if
 *   it pays nothing, or if its account cannot cover all of its waiting transactions together.
 * - A full pool evicts its lowest rank for a higher one. An account has one transaction for each nonce,
 *   which a clearly better bid replaces.
 * - Evidence, holders' confirmations (`stored`) and votes on the limits pay nothing. They have reserved
 *   room and go first.
 *
 * An insertion scans the pool at most once and reads no state. A final block costs two reads for each
 * waiting transaction and a bounded number of trials. None of this decides whether a block is valid.
 */
import {
  isLegacyTransaction,
  type SignedTransaction,
  transactionHexId,
} from '../account/transaction.ts';
import { mark } from '../assert.ts';
import { type Hex, hex } from '../bytes.ts';
import type { Digest } from '../crypto/hash.ts';
import { presentPrice } from '../ledger/accounts/transaction-price.ts';
import { applyTransaction, chargeTransaction } from '../ledger/accounts/transactions.ts';
import type { ItemOf } from '../ledger/block.ts';
import type { ChainState, LedgerRules } from '../ledger/chain.ts';
import { refusalOf } from '../ledger/item-fault.ts';
import { StateCursor } from '../ledger/state.ts';
import { transactionsWeightMax, transactionWeight } from '../ledger/weight.ts';
import { blockTransactionCountMax } from '../params.ts';
import { type Bid, bidOf, type Reservation, rateScale, replacementPrice } from './bids.ts';

/** Pool limits: 16 blocks' worth of transactions in total, and one block's worth per account. */
export const pooledTransactionCountMax = 16 * blockTransactionCountMax;
export const pooledTransactionsOfAccountMax = blockTransactionCountMax;
/** Reserved slots, in addition to those limits. Blocks take a few seconds to drain each kind. */
export const reservedCountMax = { evidence: 128, stored: 512, motion: 64 } as const;
/** The weight of reserved transactions that goes first. The other half of a block is for bids. */
const reservedWeightMax = transactionsWeightMax / 2;

/**
 * Work (`StateCursor.work`) after which a leader stops adding transactions to its block (about 500
 * messages), and after which a node stops retrying its pool (a quarter of that). Before version 4 the
 * rules limit neither, and a full block of the most expensive transactions would take several views.
 */
export const draftedWorkMax = 8_192;
export const retriedWorkMax = 2_048;
/** How much work of one account is offered in arrival order before other accounts go ahead of it. */
const sharedWork = 512;
/** The weight that counts as one unit of work. */
const workWeight = 16;

/** The result of trying a transaction on the chain at a given height. */
export type Trial = {
  readonly code: string | null;
  readonly work: number;
  readonly height: number;
  /** Missing if it failed. */
  readonly bid?: Bid;
};

type PooledAccount = {
  readonly key: Uint8Array;
  readonly byNonce: Map<bigint, Hex>;
  balance: bigint;
  /** The sum over the bids of its waiting transactions. */
  committed: bigint;
};

type Place = {
  readonly id: Hex;
  readonly signed: SignedTransaction;
  readonly account: PooledAccount;
  readonly reservation: Reservation | null;
  trial: Trial;
};

export type TransactionPool = {
  /** The oldest come first. */
  readonly waiting: Map<Hex, SignedTransaction>;
  readonly places: Map<Hex, Place>;
  /** The transactions that were submitted to this node, least recently announced first. */
  readonly own: Set<Hex>;
  /** All entries, least recently tried first. */
  readonly trials: Set<Place>;
  readonly accounts: Map<Hex, PooledAccount>;
  /** The subjects that hold a reserved slot. */
  readonly reserved: Record<Reservation['kind'], Set<string>>;
  /** The minimum price per part in the last final state. */
  minimumPrice: bigint;
};

export function emptyTransactions(): TransactionPool {
  return {
    waiting: new Map(),
    places: new Map(),
    own: new Set(),
    trials: new Set(),
    accounts: new Map(),
    reserved: { evidence: new Set(), stored: new Set(), motion: new Set() },
    minimumPrice: 0n,
  };
}

/**
 * Why the next block on a chain would reject a transaction, or null. Its signature is already verified.
 */
export function transactionFault(
  chain: ChainState,
  signed: SignedTransaction,
  rules: LedgerRules,
): string | null {
  return tryTransaction(chain, signed, rules).code;
}

/**
 * Why a transaction would fail in the next block on a chain, despite being ordered and charged; or null.
 */
export function actionFault(
  { map, header }: ChainState,
  { transaction }: SignedTransaction,
  rules: LedgerRules,
): string | null {
  if (isLegacyTransaction(transaction)) return null;
  return refusalOf(() => applyTransaction(new StateCursor(map), transaction, header, rules));
}

// Cached, because a transaction is tried when it is validated, when it is received, and by every caller
// that waits for it.
const tried = new WeakMap<SignedTransaction, { on: Digest; rules: LedgerRules; trial: Trial }>();

/** @see spec/protocol/legacy.md Q19 */
export function tryTransaction(
  chain: ChainState,
  signed: SignedTransaction,
  rules: LedgerRules,
): Trial {
  const { map, header, hash } = chain;
  const { height } = header;
  if (!rules.features.transactions) {
    mark('Q19');
    return { code: 'TRANSACTION_UNSUPPORTED', work: 0, height };
  }
  const known = tried.get(signed);
  if (known?.on === hash && known.rules === rules) return known.trial;
  const cursor = new StateCursor(map);
  const { transaction } = signed;
  // A transaction that pays even when it fails can be kept without being executed.
  const isRun = isLegacyTransaction(transaction);
  const apply = isRun ? applyTransaction : chargeTransaction;
  const code = refusalOf(() => apply(cursor, transaction, header, rules));
  const work = isRun ? cursor.work : Math.floor(transactionWeight(transaction) / workWeight);
  const trial: Trial =
    code === null
      ? { code, work, height, bid: bidOf(chain, transaction, rules) }
      : { code, work, height };
  tried.set(signed, { on: hash, rules, trial });
  return trial;
}

export function isWaiting({ waiting }: TransactionPool, signed: SignedTransaction): boolean {
  return waiting.has(transactionHexId(signed.transaction));
}

const unranked = -1n;

function rankOfBid(bid: Bid | undefined, isCovered: boolean, minimumPrice: bigint): bigint {
  if (bid === undefined || bid.rate === null || !isCovered) return unranked;
  const minimum = minimumPrice * rateScale;
  // A bid that is about to expire may never be paid, so it must not raise the price of entry.
  return bid.hasTimeLeft && bid.rate > minimum ? bid.rate : minimum;
}

/** @see spec/protocol/account.md Q24 */
function rankOf({ minimumPrice }: TransactionPool, { trial, account }: Place): bigint {
  return rankOfBid(trial.bid, account.committed <= account.balance, minimumPrice);
}

/** The rank with which a new transaction may displace another. */
function rankOfNew({ bid }: Trial, account?: PooledAccount, replaced?: Place): bigint {
  mark('Q24');
  if (bid === undefined || !bid.hasTimeLeft) return unranked;
  const others = (account?.committed ?? 0n) - (replaced?.trial.bid?.committed ?? 0n);
  return rankOfBid(bid, others + bid.committed <= bid.balance, bid.minimumPrice);
}

/** The unreserved entry with the lowest rank below a given rank; the newest in a tie. */
function lowestBelow(pool: TransactionPool, rank: bigint, except?: PooledAccount): Place | null {
  let lowest: Place | null = null;
  let bound = rank - 1n;
  if (bound < unranked) return null;
  for (const place of pool.places.values()) {
    if (place.reservation !== null || place.account === except) continue;
    const own = rankOf(pool, place);
    if (own > bound) continue;
    lowest = place;
    bound = own;
  }
  return lowest;
}

/** Why a pool rejects a transaction, with the code that is reported to its submitter. */
export const poolRefusals = { full: 'POOL_FULL', underbid: 'TRANSACTION_UNDERBID' } as const;
type PoolRefusal = keyof typeof poolRefusals;

type PoolPlacement = { readonly reservation: Reservation | null; readonly displaced: Place | null };

/** @see spec/protocol/account.md Q25 to Q27 */
function placementOf(
  pool: TransactionPool,
  { transaction }: SignedTransaction,
  trial: Trial,
  claim: Reservation | null,
): PoolPlacement | PoolRefusal {
  const account = pool.accounts.get(hex(transaction.account));
  const rivalId = account?.byNonce.get(transaction.nonce);
  if (rivalId !== undefined) {
    mark('Q26');
    const rival = pool.places.get(rivalId)!;
    const before = rival.trial.bid?.rate ?? 0n;
    const isBetter =
      rival.reservation === null &&
      rankOfNew(trial, account, rival) !== unranked &&
      trial.bid!.rate! >= replacementPrice(before);
    return isBetter ? { reservation: null, displaced: rival } : 'underbid';
  }
  const isAccountFull = (account?.byNonce.size ?? 0) >= pooledTransactionsOfAccountMax;
  if (claim !== null && (claim.kind !== 'stored' || !isAccountFull)) {
    mark('Q27');
    const subjects = pool.reserved[claim.kind];
    if (!subjects.has(claim.subject) && subjects.size < reservedCountMax[claim.kind])
      return { reservation: claim, displaced: null };
  }
  if (isAccountFull) return 'full';
  const { evidence, stored, motion } = pool.reserved;
  const ordinary = pool.places.size - evidence.size - stored.size - motion.size;
  if (ordinary < pooledTransactionCountMax) return { reservation: null, displaced: null };
  mark('Q25');
  const displaced = lowestBelow(pool, rankOfNew(trial, account));
  return displaced === null ? 'full' : { reservation: null, displaced };
}

/** Why {@link insertTransaction} would not keep a transaction, or null. */
export function poolRefusal(
  pool: TransactionPool,
  signed: SignedTransaction,
  trial: Trial,
): PoolRefusal | null {
  if (isWaiting(pool, signed)) return null;
  const placement = placementOf(pool, signed, trial, trial.bid?.reservation ?? null);
  return typeof placement === 'string' ? placement : null;
}

/** Adds a transaction, possibly displacing another, or returns why it was rejected. */
export function insertTransaction(
  pool: TransactionPool,
  signed: SignedTransaction,
  own: boolean,
  trial: Trial = { code: null, work: 0, height: 0 },
  claim: Reservation | null = trial.bid?.reservation ?? null,
): 'kept' | PoolRefusal {
  const id = transactionHexId(signed.transaction);
  if (!pool.waiting.has(id)) {
    const placement = placementOf(pool, signed, trial, claim);
    if (typeof placement === 'string') return placement;
    const { reservation, displaced } = placement;
    if (displaced !== null) removeTransaction(pool, displaced);
    const { account: key, nonce } = signed.transaction;
    const account = pool.accounts.get(hex(key)) ?? {
      key,
      byNonce: new Map(),
      balance: 0n,
      committed: 0n,
    };
    pool.accounts.set(hex(key), account);
    account.byNonce.set(nonce, id);
    pool.waiting.set(id, signed);
    const untried = { code: null, work: 0, height: 0 };
    pool.places.set(id, { id, signed, account, reservation, trial: untried });
    if (reservation !== null) pool.reserved[reservation.kind].add(reservation.subject);
  }
  noteTrial(pool, id, trial);
  if (own) pool.own.add(id);
  return 'kept';
}

export function removeTransaction(pool: TransactionPool, place: Place): void {
  const { id, signed, account, reservation, trial } = place;
  pool.waiting.delete(id);
  pool.places.delete(id);
  pool.own.delete(id);
  pool.trials.delete(place);
  if (reservation !== null) pool.reserved[reservation.kind].delete(reservation.subject);
  account.committed -= trial.bid?.committed ?? 0n;
  account.byNonce.delete(signed.transaction.nonce);
  if (account.byNonce.size === 0) pool.accounts.delete(hex(account.key));
}

/** Records a trial of a pending transaction. */
export function noteTrial(pool: TransactionPool, id: Hex, trial: Trial): void {
  const place = pool.places.get(id);
  if (place === undefined) return;
  const { bid } = trial;
  place.account.committed += (bid?.committed ?? 0n) - (place.trial.bid?.committed ?? 0n);
  place.trial = trial;
  pool.trials.delete(place);
  pool.trials.add(place);
  if (bid === undefined) return;
  place.account.balance = bid.balance;
  pool.minimumPrice = bid.minimumPrice;
}

function isOver(cursor: StateCursor, timeMs: number, { transaction }: SignedTransaction): boolean {
  return transaction.latestMs <= timeMs || cursor.usedNonce(transaction.account, transaction.nonce);
}

/**
 * Drops the transactions that a final block has ordered or made obsolete. On the submitter's own node, a
 * failing transaction stays until then, because its account may still receive tokens.
 * @see spec/protocol/account.md Q17
 */
export function pruneTransactions(
  pool: TransactionPool,
  chain: ChainState,
  rules: LedgerRules,
): void {
  if (pool.places.size === 0) return;
  const cursor = new StateCursor(chain.map);
  for (const place of pool.places.values())
    if (isOver(cursor, chain.header.timeMs, place.signed)) drop(pool, place);
  pool.minimumPrice = presentPrice(cursor, rules);
  for (const account of pool.accounts.values()) account.balance = cursor.tokens(account.key);
  // Reserved slots have their own retry budget, so that a flood cannot keep obsolete entries in them.
  const reserved = [...pool.trials].filter(({ reservation }) => reservation !== null);
  const ordinary = [...pool.trials].filter(({ reservation }) => reservation === null);
  retry(pool, reserved, chain, rules);
  retry(pool, ordinary, chain, rules);
}

function drop(pool: TransactionPool, place: Place): void {
  mark('Q17');
  removeTransaction(pool, place);
}

/** A free transaction that fails with one of these has been overtaken, and must give up its reserved slot. */
const lateCodes: readonly (string | null)[] = [
  'EVIDENCE_KNOWN',
  'TABLE_NOT_STORING',
  'MOTION_NUMBER',
];

function retry(
  pool: TransactionPool,
  places: readonly Place[],
  chain: ChainState,
  rules: LedgerRules,
): void {
  let work = 0;
  const failing = new Set<PooledAccount>();
  for (const place of places) {
    const { id, signed, account, trial: last } = place;
    if (work >= retriedWorkMax) {
      // Otherwise expensive, mutually exclusive transactions would hold their slots for a long time.
      // Valid ones are rebroadcast.
      if (!pool.own.has(id) && failing.has(account)) drop(pool, place);
      continue;
    }
    // The next block is the first whose leader could have seen the transaction.
    if (last.code === null && last.height + 1 >= chain.header.height) continue;
    const trial = tryTransaction(chain, signed, rules);
    work += trial.work;
    if (trial.code !== null) failing.add(account);
    const isLate = lateCodes.includes(trial.code);
    const isKept = pool.own.has(id) && !isLate;
    if (isKept || trial.code === null) noteTrial(pool, id, trial);
    else drop(pool, place);
  }
}

/**
 * The entries that passed their last trial and that a chain has not made obsolete. Runs no new trials.
 */
export function* eligible(
  { places }: TransactionPool,
  { map, header }: ChainState,
): Generator<Place> {
  const cursor = new StateCursor(map);
  for (const place of places.values())
    if (place.trial.code === null && !isOver(cursor, header.timeMs, place.signed)) yield place;
}

type Ranked = { readonly place: Place; readonly rank: bigint };

function highestFirst(a: Ranked, b: Ranked): number {
  return a.rank === b.rank ? 0 : a.rank > b.rank ? -1 : 1;
}

/**
 * Moves the first bid that does not fit to the front, if it is worth more than all before it. Otherwise
 * one light transaction in each block could keep heavy ones in the pool at a price that nobody pays.
 */
function promoteBlocked(ranked: readonly Ranked[]): readonly Ranked[] {
  let weight = 0;
  let worth = 0n;
  for (const [at, one] of ranked.entries()) {
    const own = one.place.trial.bid!.weight;
    const ownWorth = one.rank * BigInt(own);
    weight += own;
    if (weight > transactionsWeightMax)
      return ownWorth > worth ? [one, ...ranked.toSpliced(at, 1)] : ranked;
    worth += ownWorth;
  }
  return ranked;
}

/**
 * The transactions that a leader offers for the next block on a chain: the whole pool, best first. The
 * draft skips those that no longer fit. Within one rank, accounts share the block evenly, so that one
 * account's expensive transactions do not hold up the others.
 * @see spec/protocol/account.md Q18
 */
export function offeredTransactions(
  pool: TransactionPool,
  chain: ChainState,
): readonly ItemOf<'transaction'>[] {
  const byKind: Record<Reservation['kind'], Place[]> = { evidence: [], stored: [], motion: [] };
  const bids: (Ranked & { readonly turn: number })[] = [];
  const workOfAccount = new Map<PooledAccount, number>();
  for (const place of eligible(pool, chain)) {
    mark('Q18');
    if (place.reservation !== null) {
      byKind[place.reservation.kind].push(place);
      continue;
    }
    const before = workOfAccount.get(place.account) ?? 0;
    workOfAccount.set(place.account, before + place.trial.work);
    bids.push({ place, rank: rankOf(pool, place), turn: Math.floor(before / sharedWork) });
  }
  bids.sort((a, b) => highestFirst(a, b) || a.turn - b.turn);
  const reserved = [...byKind.evidence, ...byKind.motion, ...byKind.stored];
  let weight = 0;
  const first = reserved.filter(({ trial }) => {
    weight += trial.bid?.weight ?? 0;
    return weight <= reservedWeightMax;
  });
  const ranked = bids.filter(({ rank }) => rank !== unranked);
  return [
    ...first,
    ...(chain.header.height % 2 === 0 ? ranked : promoteBlocked(ranked)).map(({ place }) => place),
    ...reserved.slice(first.length),
    ...bids.filter(({ rank }) => rank === unranked).map(({ place }) => place),
  ].map(({ signed }) => ({ kind: 'transaction', signed }));
}

/**
 * The price per part that gets a transaction into the pool with at most half a block of bids ahead of it.
 * @param key - An account whose own transactions do not count, so that it does not outbid itself.
 * @see spec/protocol/account.md Q28
 */
export function entryPrice(pool: TransactionPool, minimumPrice: bigint, key?: Uint8Array): bigint {
  mark('Q28');
  const except = key && pool.accounts.get(hex(key));
  const bids = Array.from(pool.places.values(), (place) => ({ place, rank: rankOf(pool, place) }))
    .filter(({ place, rank }) => rank !== unranked && place.account !== except)
    .sort(highestFirst);
  let weight = 0;
  for (const { place, rank } of bids) {
    weight += place.trial.bid!.weight;
    if (weight > transactionsWeightMax - reservedWeightMax) return rank / rateScale + 1n;
  }
  return minimumPrice;
}

/** Whether a new transaction pays the price of entry, and outranks a transaction of another account. */
export function overtakes(pool: TransactionPool, signed: SignedTransaction, trial: Trial): boolean {
  const key = signed.transaction.account;
  const account = pool.accounts.get(hex(key));
  const rank = rankOfNew(trial, account);
  if (lowestBelow(pool, rank, account) === null) return false;
  return rank >= rateScale * entryPrice(pool, trial.bid!.minimumPrice, key);
}
