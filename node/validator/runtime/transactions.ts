/** Tracks the transactions that were submitted to a node, and the outcome of each. */
import {
  admitTransaction,
  type SignedTransaction,
  transactionHexId,
} from '../../../protocol/account/transaction.ts';
import { type Hex, hex } from '../../../protocol/bytes.ts';
import { accept, ignore, reject, type Verdict } from '../../../protocol/errors.ts';
import { transactionsIn } from '../../../protocol/ledger/block.ts';
import type { ChainState } from '../../../protocol/ledger/chain.ts';
import { type Charge, StateCursor } from '../../../protocol/ledger/state.ts';
import { recent } from '../../../protocol/lru.ts';
import {
  actionFault,
  poolRefusal,
  poolRefusals,
  transactionFault,
  tryTransaction,
} from '../../../protocol/replica/transaction-pool.ts';
import type { SealedBlock } from '../../../protocol/replica/wire.ts';
import { batchMissingCode } from '../tables/batch-gate.ts';
import type { Driver } from './driver.ts';
import type { AnwansiNode, TransactionTerms } from './node-interface.ts';

/** Maximum number of remembered transactions, separately for local submissions and final blocks. */
const knownCountMax = 4_096;
/** A transaction can have 48 KiB, so only this many submissions are kept whole, and of the others their terms. */
const wholeCountMax = 256;

/** Tracks transactions in memory only, since none of them stays pending for more than a minute. */
export type TransactionTracker = {
  readonly add: (signed: SignedTransaction) => void;
  /** Records the transactions of newly final blocks, up to `chain`. */
  readonly follow: (
    blocks: readonly SealedBlock[],
    chain: ChainState,
    charges?: ReadonlyMap<Hex, Charge>,
  ) => void;
  /** The chain up to which blocks have been recorded; null before the first. */
  readonly chain: () => ChainState | null;
  readonly find: (id: Hex) => Entry | undefined;
  /** A recent submission, which the pool may have dropped. */
  readonly whole: (id: Hex) => SignedTransaction | undefined;
};

type Entry = {
  readonly terms: TransactionTerms;
  height: number | null;
  /** Why a block would have refused the transaction at the last status query before it expired. */
  refusal?: string | null;
  charge?: Charge | undefined;
};

function entryOf({ transaction }: SignedTransaction): Entry {
  const { account, nonce, price, latestMs } = transaction;
  // The account is copied, because a view would keep its whole block in memory.
  return { terms: { account: new Uint8Array(account), nonce, price, latestMs }, height: null };
}

export function createTransactionBook(): TransactionTracker {
  const submitted = recent<Entry>(knownCountMax);
  const ordered = recent<Entry>(knownCountMax);
  const whole = recent<SignedTransaction>(wholeCountMax);
  let last: ChainState | null = null;
  const find = (id: Hex): Entry | undefined => submitted.get(id) ?? ordered.get(id);
  return {
    find,
    whole: whole.get,
    chain: () => last,
    add: (signed) => {
      const id = transactionHexId(signed.transaction);
      submitted.set(id, find(id) ?? entryOf(signed));
      whole.set(id, signed);
    },
    follow: (blocks, chain, charges) => {
      last = chain;
      for (const { header, items } of blocks)
        for (const signed of transactionsIn(items)) {
          const id = transactionHexId(signed.transaction);
          const entry = submitted.get(id) ?? entryOf(signed);
          entry.height = header.height;
          entry.charge = charges?.get(id);
          ordered.set(id, entry);
        }
    },
  };
}

/** The transaction methods of the node's interface. */
export function transactionAnswers(
  { find, whole, add, chain }: TransactionTracker,
  driver: Pick<Driver, 'state' | 'take'>,
  lacksInputs: (signed: SignedTransaction) => boolean = () => false,
): Pick<AnwansiNode, 'submitTransaction' | 'transaction'> {
  const judge = (signed: SignedTransaction): Verdict => {
    const { final, pool, rules } = driver.state();
    // Check the signature first, as it is cheaper than most trials. On a network without transactions,
    // skip it so that the lack of support is reported first.
    const verdict = rules.ledger.features.transactions
      ? admitTransaction(signed, rules.ledger)
      : accept;
    if (verdict.verdict !== 'accept') return verdict;
    const trial = tryTransaction(final, signed, rules.ledger);
    const fault = trial.code ?? actionFault(final, signed, rules.ledger);
    if (fault !== null) return reject(fault);
    const refusal = poolRefusal(pool.transactions, signed, trial);
    if (refusal === null) return lacksInputs(signed) ? reject(batchMissingCode) : verdict;
    return (refusal === 'full' ? ignore : reject)(poolRefusals[refusal]);
  };
  return {
    submitTransaction: (signed) => {
      const id = transactionHexId(signed.transaction);
      const known = find(id);
      // A pending transaction may still be ordered, even if it would be refused right now.
      const isWaiting = driver.state().pool.transactions.own.has(id);
      if (known !== undefined && (known.height !== null || isWaiting)) return accept;
      const verdict = judge(signed);
      // After a restart, only the state shows that the nonce was consumed by a failed transaction.
      const { account, nonce } = signed.transaction;
      const isReplayed = verdict.verdict === 'reject' && verdict.code === 'TRANSACTION_REPLAYED';
      const charge =
        isReplayed && new StateCursor(driver.state().final.map).charge(account, nonce).get();
      if (charge && charge.failure !== null) {
        add(signed);
        find(id)!.charge = charge;
        return accept;
      }
      if (verdict.verdict === 'accept') {
        add(signed);
        driver.take({ kind: 'submitted-transaction', signed });
      }
      return verdict;
    },
    transaction: (id) => {
      const waiting = driver.state().pool.transactions.waiting.get(hex(id));
      const entry = find(hex(id)) ?? (waiting && entryOf(waiting));
      if (entry === undefined) return null;
      const { terms, height, charge } = entry;
      const paid = charge?.tokens ?? terms.price;
      if (charge?.failure) return { terms, state: 'gone', height, reason: charge.failure, paid };
      if (height !== null) return { terms, state: 'ordered', height, reason: null, paid };
      const { account, nonce, latestMs } = terms;
      const gone = (reason: string) => ({ terms, state: 'gone', height, reason }) as const;
      // Do not use the replica's chain, which is ahead of the recorded blocks.
      const final = chain();
      if (final !== null && latestMs <= final.header.timeMs)
        return gone(entry.refusal ?? 'TRANSACTION_NOT_INCLUDED_IN_TIME');
      if (final !== null && new StateCursor(final.map).usedNonce(account, nonce))
        return gone('TRANSACTION_REPLAYED');
      const signed = waiting ?? whole(hex(id));
      if (final !== null && signed !== undefined)
        entry.refusal = transactionFault(final, signed, driver.state().rules.ledger);
      return { terms, state: 'pending', height, reason: null };
    },
  };
}
