/**
 * Submits a transaction, bids again while it is outbid, and waits until it is final: `transact`.
 *
 * This folder holds what a client does in the name of an account, which is a key pair. The clients of
 * machines and tables make all their changes through `transactOn`, which is `transact` with hooks.
 *
 * - A *bid* is the transaction signed with one price. A higher one replaces it when the price rises.
 * - A node may restart and forget a pending transaction. The client then submits it again.
 * - A node may lie. A transaction counts as gone, and is signed again, only with a proof from `fate.ts`.
 */

import {
  type SignedTransaction,
  type Transaction,
  transactionHexId,
  transactionMessage,
} from '../../../protocol/account/transaction.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { isDevGenesis } from '../../../protocol/receipt/trust/trust.ts';
import { type BidTerms, createBidder, lifeMs } from '../../api-schema/bids.ts';
import type { AccountView } from '../../api-schema/schemas.ts';
import { awakeTimer, wait } from '../../base/async.ts';
import { plainText } from '../../base/text.ts';
import { ClientError } from '../../program/error.ts';
import { awaitChainTime } from '../http/catch-up.ts';
import { ApiError, isOverload, isRefusal, nullIfCode, nullIfFailed } from '../http/error.ts';
import type { Client, Status, TransactionView } from '../http/http.ts';
import { checkLiveRules } from '../http/live-rules.ts';
import type { Submitting } from '../http/overload.ts';
import { type Retrier, retryWhileDown } from '../http/retry.ts';
import { nodeListOf } from '../http/transport.ts';
import { accountSafeguards, checkOptions, networkFields, type OptionNames } from '../options.ts';
import { type FateSource, provedFailure, provedFate, provedValue } from './fate.ts';
import { checkActions } from './identifiers.ts';
import { type AccountKeys, AccountSignerError, signAs } from './signer.ts';

/** Polling interval in milliseconds. It starts at about the block time and then grows. */
const pauseMs = { first: 100, most: 1_000 } as const;
/** How long to wait for a stalled network, in milliseconds. */
const waitMsMax = 120_000;
/** How often a transaction is signed again after it expired at an overloaded node: five minutes in all. */
const renewalCountMax = 10;
/** The same while chain time catches up, when a transaction can expire within a fraction of a second. */
const catchUpRenewalCountMax = 100;
/** Milliseconds before a bid is raised: longer than the wait at a node that is merely busy. */
const rebidMs = 3_000;
const lateCode = 'TRANSACTION_NOT_INCLUDED_IN_TIME';

/** The request for {@link transact}. */
export type TransactionRequest = BidTerms & {
  readonly node: Client;
  /** Keys of the account (default: a public account of development networks). */
  readonly keys?: AccountKeys | undefined;
  /** Stops waiting. A transaction that was submitted may still be ordered. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Called before the transaction is sent, and for each replacement: a higher bid, or a new transaction
   * after the old one expired at an overloaded node. `id` has 64 hexadecimal digits.
   */
  readonly sending?: (transaction: { readonly id: string; readonly price: bigint }) => void;
  /** Retry policy for when the node is temporarily down. */
  readonly retryPolicy?: Omit<Retrier, 'signal'>;
  /** The earlier name of `retryPolicy`, which takes precedence. */
  readonly patience?: Omit<Retrier, 'signal'>;
};

/** The options of every call that signs with an account. */
export const accountOptionNames: OptionNames<Omit<TransactionRequest, 'actions'>> = {
  ...networkFields,
  keys: true,
  priceLimit: true,
  sending: true,
  retryPolicy: true,
  patience: true,
};
const transactSafeguards = [...accountSafeguards, 'id', 'expected'] as const;

/** The retry policy of a request, under either of its names. */
export function retryPolicyOf(
  request: Pick<TransactionRequest, 'retryPolicy' | 'patience'>,
): Omit<Retrier, 'signal'> {
  return request.retryPolicy ?? request.patience ?? {};
}

/** The outcome of a transaction. */
export type TransactionOutcome = {
  readonly id: string;
  /**
   * - `ordered`: the node reports that the transaction is final.
   * - `gone`: it is proved that none of its actions was applied or ever will be. Either it expired, or
   *   it failed at `height` and paid its price.
   * - `unknown`: the network stalled, or the node did not prove a failure. Check the balance.
   */
  readonly state: 'ordered' | 'gone' | 'unknown';
  /** Height of the block that ordered it; null if there is none, or if the node has restarted since. */
  readonly height: number | null;
  /** Its cost in tokens if it is ordered, not counting the tokens that it transfers. */
  readonly price: bigint;
  /** The error code if the state is `gone`; otherwise null. */
  readonly reason: string | null;
  /** If the state is `unknown`: the error code that the node reported, and the transaction's deadline. */
  readonly unproved?: { readonly reason: string | null; readonly latestMs: number };
};

/** Describes a transaction that was not ordered, for an error message. */
export function outcomeText({ id, state, unproved }: TransactionOutcome): string {
  if (unproved === undefined) return `transaction ${id} is ${state}`;
  const { reason, latestMs } = unproved;
  const claim =
    reason === null ? '' : `: the node reported ${plainText(reason, 64)} without a proof`;
  return `the outcome of transaction ${id} is unknown${claim}; its deadline is ${new Date(latestMs).toISOString()}`;
}

/**
 * Signs a transaction, submits it, and waits until it is final or can never be.
 * @throws ApiError with the code of a refusal, which is not proved; IdentifierError; ClientError;
 *   AccountSignerError, only while no bid can be ordered; the signal's reason
 */
export async function transact(request: TransactionRequest): Promise<TransactionOutcome> {
  checkOptions('transact', request, { ...accountOptionNames, actions: true }, transactSafeguards);
  const { node, signal } = request;
  await checkActions(request.actions, { node, signal, own: request.keys?.publicKey });
  const [status, genesis] = await Promise.all([node.status({ signal }), node.genesis({ signal })]);
  return transactOn(request, { genesis, status });
}

/** The network information needed to sign a transaction, and the hooks of {@link transactOn}. */
export type TransactionOptions<Found = never> = {
  readonly genesis: Genesis;
  readonly status: Status;
  /** Awaited before every submission of a bid. If it throws, that bid is not sent. */
  readonly beforeSend?: ((bid: SignedTransaction) => unknown) | undefined;
  /** Called with the id of a bid, every time that the node has taken it. */
  readonly afterSend?: (id: string) => void;
  /**
   * Looks for the transaction's effect before every poll of its status. A result other than null ends
   * the bidding, and is returned instead of the outcome.
   */
  readonly until?: () => Promise<Found | null>;
  /**
   * Selects the refusals after which the caller would sign again. They are not thrown: the client waits
   * for the deadline, and returns the proved outcome.
   */
  readonly needsProof?: ((code: string) => boolean) | undefined;
  /** Milliseconds before the first poll of the transaction's status. */
  readonly firstPauseMs?: number | undefined;
  /** The least number of milliseconds before a pending bid is repeated unchanged. */
  readonly repeatMs?: number | undefined;
};

/** {@link transact} for a caller that already has the genesis and status. */
export async function transactOn<Found = never>(
  request: TransactionRequest,
  options: TransactionOptions<Found>,
): Promise<TransactionOutcome | NoInfer<Found>> {
  checkLiveRules(options.status);
  const { node, signal = new AbortController().signal } = request;
  // An accusation cannot wait: the bond could be released while chain time runs fast.
  const isUrgent = request.actions.some(({ kind }) => kind === 'accuse');
  const retrier = { ...retryPolicyOf(request), signal };
  const { genesis } = options;
  let { status } = options;
  for (let renewals = 0; ; renewals++) {
    if (!isUrgent) status = await awaitChainTime(node, { genesis, status, isWrite: true }, retrier);
    const bidder = await signingBidder(request, { genesis, status }, signal);
    const end = await follow(bidder, request, { ...options, status }, retrier);
    if ('found' in end) return end.found;
    const { isHeldUp, ...claim } = end;
    const outcome = await checkedOutcome(claim, bidder.first, { node, genesis, retrier });
    // While chain time catches up, a transaction's lifetime is only a few blocks.
    const isCatchingUp = status.catchUp !== undefined;
    const hadNoTime = isHeldUp || isCatchingUp;
    const countMax = isCatchingUp ? catchUpRenewalCountMax : renewalCountMax;
    if (!hadNoTime || outcome.reason !== lateCode || renewals >= countMax) return outcome;
    status = await node.status({ signal });
  }
}

type SigningBidder = {
  readonly first: SignedTransaction;
  readonly canRaise: boolean;
  /** Null if `last` is high enough, has reached the limit, or is the last that the signer gave. */
  readonly raise: (last: Transaction, account: AccountView) => Promise<SignedTransaction | null>;
};

/** @throws ClientError ACCOUNT_KEY_NEEDED; AccountSignerError */
async function signingBidder(
  { actions, keys: given, priceLimit }: TransactionRequest,
  { genesis, status }: TransactionOptions,
  signal: AbortSignal,
): Promise<SigningBidder> {
  if (given === undefined && !isDevGenesis(genesis))
    throw new ClientError({ code: 'ACCOUNT_KEY_NEEDED' });
  const keys = given ?? devAccount(0);
  const bids = createBidder({ actions, priceLimit, account: keys.publicKey }, genesis, status);
  const sign = async (transaction: Transaction): Promise<SignedTransaction> => ({
    transaction,
    signature: await signAs(keys, transactionMessage(transaction), signal),
  });
  let hasFailed = false;
  const raise: SigningBidder['raise'] = async (last, account) => {
    const next = hasFailed ? null : bids.raise(last, account);
    try {
      return next && (await sign(next));
    } catch (error) {
      if (!(error instanceof AccountSignerError)) throw error;
      // The earlier bid can still be ordered, so the caller needs its outcome and not this error.
      hasFailed = true;
      return null;
    }
  };
  return { first: await sign(bids.first), canRaise: bids.canRaise, raise };
}

/** Replaces a reported failure with what the node can prove. One proof covers all bids. */
async function checkedOutcome(
  claim: TransactionOutcome,
  { transaction }: SignedTransaction,
  source: FateSource,
): Promise<TransactionOutcome> {
  if (claim.state === 'ordered') {
    // The proof's block makes later reads wait for this transaction, whichever node answers them.
    if (nodeListOf(source.node)) await provedValue(source, stateKeys.epoch());
    return claim;
  }
  const fate =
    (await provedFailure(source, transaction)) ??
    // For an unknown outcome, the client has already waited for the stalled network.
    (await provedFate(source, transaction, claim.state === 'unknown' ? 0 : undefined));
  if (fate === null) {
    const unproved = { reason: claim.reason, latestMs: transaction.latestMs };
    return { ...claim, state: 'unknown', height: null, reason: null, unproved };
  }
  if (!fate.isUsed)
    return { ...claim, state: 'gone', height: null, reason: claim.reason ?? lateCode };
  const { tokens: price = claim.price, failure: reason = null } = fate.charge ?? {};
  return { ...claim, state: reason === null ? 'ordered' : 'gone', price, reason };
}

/** What the node claims about a transaction. */
type Followed = TransactionOutcome & {
  /** Whether much or all of the transaction's lifetime passed before the node accepted it. */
  readonly isHeldUp: boolean;
};

const idOf = ({ transaction }: SignedTransaction): string => transactionHexId(transaction);

/** Submits the bids of one nonce, until the node reports an end or the hook `until` finds one. */
async function follow<Found>(
  bidder: SigningBidder,
  request: TransactionRequest,
  options: TransactionOptions<Found>,
  retrier: Retrier,
): Promise<Followed | { readonly found: Found }> {
  const { node } = request;
  const { status, until, needsProof, firstPauseMs = pauseMs.first } = options;
  const { signal } = retrier;
  const bids = trackBids(bidder, request, options, signal);
  const signedAt = performance.now();
  let isKnown = false;
  let isHeldUp = false;
  let pause = firstPauseMs;
  const ended = (state: Followed['state'], reason: string | null = null): Followed => {
    const { price } = bids.current().transaction;
    return { id: idOf(bids.current()), state, height: null, price, reason, isHeldUp };
  };
  const endedAs = (signed: SignedTransaction, view: TransactionView): Followed => ({
    id: idOf(signed),
    state: view.state === 'ordered' ? 'ordered' : 'gone',
    height: view.height,
    price: BigInt(view.price ?? signed.transaction.price),
    reason: view.reason?.code ?? null,
    isHeldUp,
  });
  /** A block may have ordered a bid other than the current one. */
  const orOtherBid = async (own: Followed): Promise<Followed> => {
    for (const other of own.height === null ? bids.others() : []) {
      const ask = () => node.transaction(idOf(other), { signal });
      const view = await retryWhileDown(ask, retrier).catch(nullIfCode('API_TRANSACTION_UNKNOWN'));
      if (view !== null && view.height !== null) return endedAs(other, view);
    }
    return own;
  };
  const ask = () => (isKnown ? node.transaction(idOf(bids.current()), { signal }) : bids.submit());
  let timer = awakeTimer(waitMsMax);
  let seenHeight = status.final.height;
  try {
    for (;;) {
      try {
        const found = isKnown && until ? await retryWhileDown(until, retrier) : null;
        if (found !== null) return { found };
        const view = await retryWhileDown(ask, retrier);
        if (!isKnown && bids.isFirstSubmission())
          isHeldUp = performance.now() - signedAt > lifeMs / 2;
        if (view.state !== 'pending') return await orOtherBid(endedAs(bids.current(), view));
        isKnown = true;
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        const { code } = error;
        // A restarted node has forgotten the transaction, but still knows that its nonce was used.
        if (code === 'TRANSACTION_REPLAYED') return await orOtherBid(ended('ordered'));
        if (code === lateCode) return await orOtherBid({ ...ended('gone', code), isHeldUp: true });
        const isRefused = isRefusal(error);
        if (isRefused && bids.isFirstSubmission() && needsProof?.(code)) return ended('gone', code);
        // Whatever the reason for this refusal, an earlier submission may still be ordered.
        const isInDoubt = isRefused && !bids.isFirstSubmission();
        if (!isInDoubt && code !== 'API_TRANSACTION_UNKNOWN') throw error;
        isKnown = isInDoubt;
        if (!isKnown) continue;
      }
      await bids.renewIfDue();
      await wait(pause, signal);
      pause = Math.min(1.5 * pause, pauseMs.most);
      if (!timer.isOver()) continue;
      const { final } = await retryWhileDown(() => node.status({ signal }), retrier);
      const { latestMs } = bidder.first.transaction;
      if (final.height <= seenHeight || final.timeMs > latestMs) return ended('unknown');
      timer = awakeTimer(waitMsMax);
      seenHeight = final.height;
    }
  } finally {
    timer.clear();
  }
}

type TrackedBids = {
  readonly current: () => SignedTransaction;
  /** The other bids that the node may have accepted. */
  readonly others: () => readonly SignedTransaction[];
  /** Whether the last request is the only one that can have delivered a bid to the node. */
  readonly isFirstSubmission: () => boolean;
  /** Submits the current bid, and raises it while the node has no room for it. */
  readonly submit: () => Promise<TransactionView>;
  /** For a bid that stays pending: raises it, or repeats it in case it was evicted. */
  readonly renewIfDue: () => Promise<void>;
};

function trackBids(
  bidder: SigningBidder,
  { node, sending }: TransactionRequest,
  { beforeSend, afterSend, repeatMs = 0 }: TransactionOptions<unknown>,
  signal: AbortSignal,
): TrackedBids {
  let current = bidder.first;
  const sent = new Set<SignedTransaction>();
  let submissions = 0;
  let sentAt = 0;
  let dueAt = performance.now() + rebidMs;
  const announce = (signed: SignedTransaction): void =>
    sending?.({ id: idOf(signed), price: signed.transaction.price });
  const isDue = (): boolean => bidder.canRaise && performance.now() >= dueAt;
  const raised = async (): Promise<SignedTransaction | null> => {
    dueAt = performance.now() + rebidMs;
    const account = await node
      .account(current.transaction.account, { signal })
      .catch(nullIfFailed(signal));
    const next = account && (await bidder.raise(current.transaction, account));
    if (next !== null) announce(next);
    return next;
  };
  /** The only place where a bid leaves the client. */
  const send = async (signed: SignedTransaction, how: Submitting): Promise<TransactionView> => {
    const isNew = !sent.has(signed);
    const count = ++submissions;
    const repeating = () => submissions++;
    sent.add(signed);
    try {
      await beforeSend?.(signed);
      const view = await node.submitTransaction(signed, { ...how, signal, repeating });
      sentAt = performance.now();
      afterSend?.(view.id);
      return view;
    } catch (error) {
      const isOnlyRequest = isNew && submissions === count;
      if (isOnlyRequest && (isOverload(error) || isRefusal(error))) sent.delete(signed);
      throw error;
    }
  };
  const submit = (): Promise<TransactionView> => {
    const signed = current;
    const givesUp = async ({ code }: ApiError): Promise<boolean> => {
      // A full pool will not make room by itself, so the first bid need not wait.
      const isShutOut = code === 'POOL_FULL' && bidder.canRaise && signed === bidder.first;
      if (isShutOut || isDue()) current = (await raised()) ?? current;
      return current !== signed;
    };
    return send(signed, { givesUp }).catch((error: unknown) => {
      if (current === signed || !isOverload(error)) throw error;
      submissions--;
      return submit();
    });
  };
  announce(current);
  return {
    current: () => current,
    others: () => [...sent].filter((signed) => signed !== current),
    isFirstSubmission: () => submissions === 1,
    submit,
    renewIfDue: async () => {
      if (!isDue()) return;
      const next = (await raised()) ?? current;
      if (next === current && performance.now() - sentAt < repeatMs) return;
      // The node may be holding the transaction back.
      nodeListOf(node)?.moveOn();
      const view = await send(next, { once: true }).catch(nullIfFailed(signal));
      if (view !== null) current = next;
    },
  };
}
