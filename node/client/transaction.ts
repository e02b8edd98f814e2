/** Signs a transaction, submits it, and waits until it is final: `transact`. */
import {
  type Action,
  type SignedTransaction,
  type Transaction,
  transactionId,
  transactionMessage,
} from '../../protocol/account/transaction.ts';
import { hex } from '../../protocol/brand.ts';
import type { SeatKeys } from '../../protocol/crypto/suite.ts';
import { networkId } from '../../protocol/ledger/genesis.ts';
import { leastPrice } from '../../protocol/ledger/pricing.ts';
import { devAccount } from '../../protocol/receipt/dev.ts';
import { isDevGenesis } from '../../protocol/receipt/trust.ts';
import { wait } from '../async.ts';
import { ApiError, ClientError } from '../program/error.ts';
import type { Client } from './http.ts';
import { freshNonce } from './job.ts';
import { outlast, type Retrier } from './retry.ts';

/** Milliseconds of chain time within which a transaction is ordered, or never. */
const lifeMs = 30_000;
/** Milliseconds between two questions of what became of it: first about a block's, then longer. */
const pauseMs = { first: 100, most: 1_000 } as const;
/** Milliseconds after which a network that does not move is waited for no longer. */
const waitMsMax = 120_000;

export type TransactionRequest = {
  readonly node: Client;
  /** What the transaction does: 1 to 16 actions, all or none. */
  readonly actions: readonly Action[];
  /** Keys of the account (default: a public account of development networks). */
  readonly keys?: Pick<SeatKeys, 'publicKey' | 'sign'> | undefined;
  /** Stops waiting. A transaction that was submitted may still be ordered. */
  readonly signal?: AbortSignal | undefined;
  /** Hears of the transaction before it is sent. `id` has 64 hexadecimal digits. */
  readonly sending?: (transaction: { readonly id: string; readonly price: bigint }) => void;
  /** For a node that is away for a while. */
  readonly patience?: Omit<Retrier, 'signal'>;
};

/** What became of a transaction, on the node's word. */
export type TransactionOutcome = {
  readonly id: string;
  /**
   * `ordered`: it is final. `gone`: its time is over, it has changed nothing and never will.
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
  const { node, signal = new AbortController().signal, sending, patience = {} } = request;
  const signed = await sign(request, signal);
  const { price } = signed.transaction;
  const id = hex(transactionId(signed.transaction));
  sending?.({ id, price });
  const outcome = { id, height: null, price, reason: null };
  const until = performance.now() + waitMsMax;
  let isKnown = false;
  let pause: number = pauseMs.first;
  while (performance.now() < until)
    try {
      const ask = () =>
        isKnown ? node.transaction(id, { signal }) : node.submitTransaction(signed, { signal });
      const { state, height, reason } = await outlast(ask, { ...patience, signal });
      if (state !== 'pending') return { ...outcome, state, height, reason: reason?.code ?? null };
      isKnown = true;
      await wait(pause, signal);
      pause = Math.min(1.5 * pause, pauseMs.most);
    } catch (error) {
      const code = error instanceof ApiError ? error.code : null;
      // A node that was restarted has forgotten it, but not that its nonce was used.
      if (code === 'API_TRANSACTION_UNKNOWN') isKnown = false;
      else if (code === 'TRANSACTION_REPLAYED') return { ...outcome, state: 'ordered' };
      else if (code === 'TRANSACTION_NOT_INCLUDED_IN_TIME') break;
      else throw error;
    }
  return { ...outcome, state: 'unknown' };
}

async function sign(
  { node, actions, keys }: TransactionRequest,
  signal: AbortSignal,
): Promise<SignedTransaction> {
  const [status, genesis] = await Promise.all([node.status({ signal }), node.genesis({ signal })]);
  if (keys === undefined && !isDevGenesis(genesis))
    throw new ClientError({ code: 'ACCOUNT_KEY_NEEDED' });
  const account = keys ?? devAccount(0);
  const transaction: Transaction = {
    network: networkId(genesis),
    account: account.publicKey,
    nonce: freshNonce(),
    latestMs: status.final.timeMs + lifeMs,
    price: leastPrice({ genesis }, status.openJobs),
    actions,
  };
  return { transaction, signature: account.sign(transactionMessage(transaction)) };
}
