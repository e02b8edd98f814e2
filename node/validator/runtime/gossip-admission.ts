/** Validates gossiped jobs and transactions: whether they can be paid for, and how many a peer sends. */

import type { SignedTransaction, Transaction } from '../../../protocol/account/transaction.ts';
import { mark } from '../../../protocol/assert.ts';
import { accept, ignore, type Verdict } from '../../../protocol/errors.ts';
import { recent } from '../../../protocol/lru.ts';
import { blockBytesMax } from '../../../protocol/params.ts';
import { paymentFault } from '../../../protocol/replica/block-content.ts';
import type { Topic } from '../../../protocol/replica/input.ts';
import { isNewPresence } from '../../../protocol/replica/presence.ts';
import type { ReplicaState } from '../../../protocol/replica/state.ts';
import {
  actionFault,
  isWaiting,
  poolRefusal,
  poolRefusals,
  transactionFault,
  tryTransaction,
} from '../../../protocol/replica/transaction-pool.ts';
import { readGossip } from '../../../protocol/replica/validate-gossip.ts';
import { type TokenBucket, tokenBucket } from '../../base/token-bucket.ts';
import { type BatchGate, batchMissingCode } from '../tables/batch-gate.ts';

export type GossipValidator = (topic: Topic, bytes: Uint8Array, from: string) => Verdict;

export type GossipInputs = Pick<BatchGate, 'lacks'> & {
  /** Fetches the inputs of a transaction that a peer sent. Returns whether they have arrived. */
  readonly bring: (signed: SignedTransaction, peer: string) => Promise<boolean>;
  /** Accepts and forwards a message that was ignored until its inputs arrived. */
  readonly arrived: (bytes: Uint8Array, from: string) => void;
};

/** Job and transaction bytes per peer (rate and burst). This is more than a network can order. */
export const jobBytesPerSecondMax = blockBytesMax;
const jobBytesAtOnceMax = 2 * blockBytesMax;
/** Limits on statements not signed by a known seat. Each costs a check, and nobody can be blamed. */
const strangersPerSecondMax = 64;
const strangersAtOnceMax = 512;
/** Limits on the signature checks a peer may cause with jobs and transactions the chain would refuse. */
const unpaidPerSecondMax = 128;
const unpaidAtOnceMax = 1_024;
/** Limits on the milliseconds spent validating jobs and transactions, per peer and for all peers. */
const peerMsPerSecondMax = 150;
const peerMsAtOnceMax = 1_000;
const commonMsPerSecondMax = 300;
/**
 * Once the shared budget is spent, time is charged at this multiple. Many peers together then get little
 * extra time, but each peer still gets some.
 */
const scarceTimeFactor = 16;
/** Verifying the proof of a seat's VRF key takes about as long as this many signature checks. */
const possessionChecks = 64;
/** Maximum number of tracked peers. The least recently heard peer is evicted first. */
const peerCountMax = 1_024;

/**
 * Stops messages that nobody can pay for, and floods from a single peer, from being forwarded. They are
 * ignored rather than rejected, because the peer may know a later block or may be relaying another
 * node's flood.
 * @param judge - Validates a message on its own.
 * @param now - A monotonic clock in milliseconds, which refills the budgets.
 * @param chargedNow - The clock that measures what a message has cost.
 * @see spec/protocol/network.md W52 to W55, W62; storage.md B26
 */
export function judgeByChain(
  judge: GossipValidator,
  state: () => ReplicaState,
  now: () => number,
  inputs?: GossipInputs,
  chargedNow: () => number = now,
): GossipValidator {
  const jobs = budgetOfPeers(jobBytesPerSecondMax, jobBytesAtOnceMax, now);
  const strangers = budgetOfPeers(strangersPerSecondMax, strangersAtOnceMax, now);
  const wasted = budgetOfPeers(unpaidPerSecondMax, unpaidAtOnceMax, now);
  const time = budgetOfPeers(peerMsPerSecondMax, peerMsAtOnceMax, now);
  const commonTime = budgetOfPeers(commonMsPerSecondMax, 2 * peerMsAtOnceMax, now);
  return (topic, bytes, from) => {
    if (topic === 'statements') {
      if (!strangers(from, 0)) {
        mark('W54');
        return ignore('PEER_TOO_MANY_STATEMENTS');
      }
      const verdict = judge(topic, bytes, from);
      if (verdict.verdict === 'ignore') strangers(from, 1);
      return verdict;
    }
    const message = topic === 'presence' ? readGossip(topic, bytes) : null;
    if (message?.topic === 'presence' && !isNewPresence(state(), message.presence))
      return ignore('PRESENCE_STALE');
    if (topic !== 'jobs') return judge(topic, bytes, from);
    if (!jobs(from, bytes.length)) {
      mark('W53');
      return ignore('PEER_TOO_MANY_JOBS');
    }
    if (!wasted(from, 0)) {
      mark('W55');
      return ignore('PEER_TOO_MANY_JOBS');
    }
    if (!time(from, 0)) {
      mark('W62');
      return ignore('PEER_TOO_MANY_JOBS');
    }
    const beganMs = chargedNow();
    const verdict = judgeItem(bytes, from);
    const ms = chargedNow() - beganMs;
    time(from, commonTime('', ms) ? ms : scarceTimeFactor * ms);
    return verdict;
  };

  function judgeItem(bytes: Uint8Array, from: string): Verdict {
    const topic = 'jobs';
    const verdict = judge(topic, bytes, from);
    const message = verdict.verdict === 'accept' ? readGossip(topic, bytes) : null;
    if (message?.topic !== 'jobs') return verdict;
    const { item } = message;
    const { final, rules, pool } = state();
    if (item.kind === 'transaction' && isWaiting(pool.transactions, item.signed)) return verdict;
    const fault =
      item.kind === 'job'
        ? paymentFault(state(), item.signed.job)
        : transactionFault(final, item.signed, rules.ledger);
    if (fault === null)
      return item.kind === 'job' ? verdict : judgeByPool(item.signed, bytes, from);
    mark('W52');
    wasted(from, item.kind === 'job' ? 1 : checksOf(item.signed.transaction));
    return ignore(fault);
  }

  /**
   * A transaction that this node's pool would refuse is not forwarded: it would cost every node time and
   * its sender nothing.
   */
  function judgeByPool(signed: SignedTransaction, bytes: Uint8Array, from: string): Verdict {
    const { final, rules, pool } = state();
    const trial = tryTransaction(final, signed, rules.ledger);
    const refusal = poolRefusal(pool.transactions, signed, trial);
    if (refusal !== null) return ignore(poolRefusals[refusal]);
    if (!inputs?.lacks(signed)) return accept;
    if (actionFault(final, signed, rules.ledger) === null)
      void inputs.bring(signed, from).then((isHere) => isHere && inputs.arrived(bytes, from));
    return ignore(batchMissingCode);
  }
}

/** The maximum cost of validating a transaction, in signature checks. */
function checksOf({ actions }: Transaction): number {
  const each = actions.map((one) =>
    'seat' in one ? possessionChecks : one.kind === 'accuse' ? 2 : 0,
  );
  return each.reduce<number>((sum, checks) => sum + checks, 1);
}

/** A token bucket per peer. The returned function deducts an amount; false if the bucket is empty. */
export function budgetOfPeers(
  perSecond: number,
  atOnce: number,
  now: () => number,
): (from: string, amount: number) => boolean {
  const buckets = recent<TokenBucket>(peerCountMax);
  return (from, amount) => {
    const bucket = buckets.get(from) ?? tokenBucket({ perSecond, burst: atOnce }, now);
    buckets.set(from, bucket);
    if (bucket.left() <= 0) return false;
    // An overdraft is kept as debt. Otherwise each millisecond of refill would pay for another message.
    bucket.spend(amount);
    return true;
  };
}

/** Only a guest's sponsor could fetch the input of its job. */
export function withoutGuestJobs(
  judge: GossipValidator,
  isGuest: (peer: string) => boolean,
): GossipValidator {
  return (topic, bytes, from) => {
    const message = topic === 'jobs' && isGuest(from) ? readGossip(topic, bytes) : null;
    const isJob = message?.topic === 'jobs' && message.item.kind === 'job';
    return isJob ? ignore('JOB_FROM_GUEST') : judge(topic, bytes, from);
  };
}
