/** Signs a transaction, submits it, and waits until it is final: `transact`. */
import {
  type Action,
  isFree,
  type SignedTransaction,
  type Transaction,
  transactionId,
  transactionMessage,
} from '../../protocol/account/transaction.ts';
import { hex } from '../../protocol/brand.ts';
import type { SeatKeys } from '../../protocol/crypto/suite.ts';
import { priceCount } from '../../protocol/ledger/accounts/price.ts';
import { type Genesis, networkId } from '../../protocol/ledger/genesis.ts';
import { leastPrice } from '../../protocol/ledger/pricing.ts';
import { devAccount } from '../../protocol/receipt/dev.ts';
import { isDevGenesis } from '../../protocol/receipt/trust.ts';
import { featuresOf } from '../../protocol/versions.ts';
import { awakeTimer, wait } from '../async.ts';
import { ApiError, ClientError } from '../program/error.ts';
import type { Client, Status } from './http.ts';
import { freshNonce } from './job.ts';
import { outlast, type Retrier } from './retry.ts';

/** Milliseconds of chain time within which a transaction is ordered, or never. */
const lifeMs = 30_000;
/** Milliseconds between two questions of what became of it: first about a block's, then longer. */
const pauseMs = { first: 100, most: 1_000 } as const;
/** Milliseconds after which a network that does not move is waited for no longer. */
const waitMsMax = 120_000;
/** Times that it is signed again because an overloaded node let its time run out: five minutes. */
const renewalCountMax = 10;
/** How far the price may rise while a transaction waits. */
const priceFactor = 8n;
const lateCode = 'TRANSACTION_NOT_INCLUDED_IN_TIME';

export type TransactionRequest = {
  readonly node: Client;
  /** What the transaction does: 1 to 16 actions, all or none. */
  readonly actions: readonly Action[];
  /** Keys of the account (default: a public account of development networks). */
  readonly keys?: Pick<SeatKeys, 'publicKey' | 'sign'> | undefined;
  /** Stops waiting. A transaction that was submitted may still be ordered. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Hears of the transaction before it is sent, and of each that replaces one whose time ran out at an
   * overloaded node. `id` has 64 hexadecimal digits.
   */
  readonly sending?: (transaction: { readonly id: string; readonly price: bigint }) => void;
  /** For a node that is away for a while. */
  readonly patience?: Omit<Retrier, 'signal'>;
};

/** What became of a transaction, on the node's word. */
export type TransactionOutcome = {
  readonly id: string;
  /**
   * `ordered`: it is final. `gone`: none of its actions counts, or ever will. Its time is over, or
   * from rules 4 on it has a height, where it failed and paid its price.
   * `unknown`: the network did not move, or the node was away for too long. The balance tells.
   */
  readonly state: 'ordered' | 'gone' | 'unknown';
  /** Height of the block that ordered it; null if there is none, or the node was restarted meanwhile. */
  readonly height: number | null;
  /** Tokens that it costs if it is ordered, beside what it sends. */
  readonly price: bigint;
  /** Code of why it is gone; null otherwise. */
  readonly reason: string | null;
};

/**
 * Signs a transaction, submits it, and waits until it is final or can never be.
 * @throws ApiError with the code of a refusal; ClientError; the signal's reason
 */
export async function transact(request: TransactionRequest): Promise<TransactionOutcome> {
  const { node, signal } = request;
  const [status, genesis] = await Promise.all([node.status({ signal }), node.genesis({ signal })]);
  return transactOn({ status, genesis }, request);
}

/** What a transaction is signed on. */
export type TransactionBasis = {
  readonly genesis: Genesis;
  readonly status: Status;
  /** Milliseconds before the first question of what became of it. */
  readonly firstPauseMs?: number;
};

/**
 * {@link transact} for a caller who knows the network. A refusal with status 422 is thrown only if no
 * node can have taken the transaction, so that its actions may safely be signed again.
 */
export async function transactOn(
  { genesis, status: first, firstPauseMs = pauseMs.first }: TransactionBasis,
  request: TransactionRequest,
): Promise<TransactionOutcome> {
  const { node, signal } = request;
  for (let [status, renewals] = [first, 0]; ; renewals++) {
    const signed = sign(request, genesis, status);
    const { isHeldUp, ...outcome } = await follow(signed, request, status, firstPauseMs);
    if (!isHeldUp || outcome.reason !== lateCode || renewals === renewalCountMax) return outcome;
    status = await node.status({ signal });
  }
}

/** `isHeldUp`: it has spent much of its time before the node took it, or all. */
async function follow(
  signed: SignedTransaction,
  { node, signal = new AbortController().signal, sending, patience }: TransactionRequest,
  status: Status,
  firstPauseMs: number,
): Promise<TransactionOutcome & { readonly isHeldUp: boolean }> {
  const { price } = signed.transaction;
  const id = hex(transactionId(signed.transaction));
  sending?.({ id, price });
  const outcome = { id, height: null, price, reason: null, isHeldUp: false };
  const signedAt = performance.now();
  let [isKnown, submissions, pause] = [false, 0, firstPauseMs];
  const asking = { signal, repeating: () => submissions++ };
  const ask = () => {
    if (isKnown) return node.transaction(id, { signal });
    submissions++;
    return node.submitTransaction(signed, asking);
  };
  let [timer, seenHeight] = [awakeTimer(waitMsMax), status.final.height];
  try {
    for (;;) {
      try {
        const { state, height, reason, price: paid } = await outlast(ask, { ...patience, signal });
        if (!isKnown && submissions === 1)
          outcome.isHeldUp = performance.now() - signedAt > lifeMs / 2;
        if (state !== 'pending')
          return {
            ...outcome,
            state,
            height,
            reason: reason?.code ?? null,
            price: BigInt(paid ?? price),
          };
        isKnown = true;
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        const { code } = error;
        // A node that was restarted has forgotten it, but not that its nonce was used.
        if (code === 'TRANSACTION_REPLAYED') return { ...outcome, state: 'ordered' };
        if (code === lateCode)
          return submissions === 1
            ? { ...outcome, state: 'gone', reason: code, isHeldUp: true }
            : { ...outcome, state: 'unknown' };
        // Whatever refuses it now: an earlier submission may still be ordered.
        const isInDoubt = error.detail.status === 422 && submissions > 1;
        if (!isInDoubt && code !== 'API_TRANSACTION_UNKNOWN') throw error;
        isKnown = isInDoubt;
        if (!isKnown) continue;
      }
      await wait(pause, signal);
      pause = Math.min(1.5 * pause, pauseMs.most);
      if (!timer.isOver()) continue;
      const { final } = await outlast(() => node.status({ signal }), { ...patience, signal });
      const isMoving = final.height > seenHeight && final.timeMs <= signed.transaction.latestMs;
      if (!isMoving) return { ...outcome, state: 'unknown' };
      [timer, seenHeight] = [awakeTimer(waitMsMax), final.height];
    }
  } finally {
    timer.clear();
  }
}

function sign(
  { actions, keys }: TransactionRequest,
  genesis: Genesis,
  status: Status,
): SignedTransaction {
  if (keys === undefined && !isDevGenesis(genesis))
    throw new ClientError({ code: 'ACCOUNT_KEY_NEEDED' });
  const account = keys ?? devAccount(0);
  const least = BigInt(status.transactionPrice ?? leastPrice({ genesis }, status.openJobs));
  const price = priceCount({ actions }) * least;
  const isWeighed = featuresOf(status.rules ?? genesis.version).weights;
  const transaction: Transaction = {
    network: networkId(genesis),
    account: account.publicKey,
    nonce: freshNonce(),
    latestMs: status.final.timeMs + lifeMs,
    ...(isFree({ actions })
      ? { price: 0n }
      : isWeighed
        ? { price, priceMax: priceFactor * price }
        : { price: least }),
    actions,
  };
  return { transaction, signature: account.sign(transactionMessage(transaction)) };
}
