/**
 * What a replica does in certificate lanes. No rule of the ledger depends on it.
 *
 * A *voting* is one lane of a valid block, final or not (`draws.ts`). Every node follows it, so that any leader
 * has its certificate (`offer.ts`), and a seat also takes part:
 *
 * 1. It runs the task if the seats before it in the lane's order would not be enough, because they are too
 *    few, *doubted* or late (`start.ts`).
 * 2. It sends its vote, or a certificate if the votes are enough (`send.ts`).
 *
 * Votes and certificates never enter the pool, and those that arrive before their block wait in `early.ts`.
 * This file has the inputs: blocks, messages, the host's results, and timers.
 *
 * The rules are in spec/protocol/voting.md.
 */

import { mark } from '../../assert.ts';
import { hex } from '../../bytes.ts';
import type { LaneCertificate, LaneClaim, LaneMessage, SignedOf } from '../../job/statement.ts';
import { answerFor, certificateFault } from '../../lane/certified/certificate.ts';
import { sameClaim } from '../../lane/common.ts';
import { jobClasses } from '../../lane/phases.ts';
import { statementsIn } from '../../ledger/block.ts';
import type { ChainState } from '../../ledger/chain.ts';
import type { LaneRef } from '../../ledger/state.ts';
import { dutyKey } from '../duty.ts';
import type { Duty } from '../effect.ts';
import type { LaneOutcome } from '../input.ts';
import type { ReplicaState } from '../state.ts';
import { newVotings } from './draws.ts';
import { dropEarlyBelow, keepEarly, takeEarly } from './early.ts';
import { canClose } from './offer.ts';
import { castVote, passOn, relayMs, sendVoteOrCertificate } from './send.ts';
import { canExtend, considerStart, noteStrikes, waitMsMin } from './start.ts';
import type { Voting } from './state.ts';
import { stragglerName } from './state.ts';

/** A message is kept for a block that is at most this far above the final one. */
export const earlyHeightMax = 64;
const stragglerMs = 10_000;
/** Half of the lanes that a host runs at once, so that lanes which have ended cannot keep others waiting. */
export const stragglerCountMax = 4;
const finalityCount = 5;

const keyOf = ({ drawId, job, lane }: LaneMessage): string => dutyKey(drawId, job, lane);

/**
 * Follows the lanes that a valid block has drawn.
 * @param refs - The lanes of its state that may be new.
 * @see spec/protocol/voting.md VT1
 */
export function startVotings(
  state: ReplicaState,
  chain: ChainState,
  refs: Iterable<LaneRef>,
): void {
  const votings = newVotings(state, chain, refs);
  for (const voting of votings) {
    mark('VT1');
    state.votings.lanes.set(voting.key, voting);
    state.votings.ending = null;
    for (const signed of takeEarly(state.votings.early, voting.key)) record(state, voting, signed);
  }
  // Lanes in which we are among the first seats go before those in which we only stand in.
  for (const voting of votings.toSorted((a, b) => (a.own?.place ?? 0) - (b.own?.place ?? 0)))
    follow(state, voting);
}

/** Takes the certificates of a valid block. Call this before the lanes that the block has drawn start. */
export function learnCertificates(state: ReplicaState, items: readonly Uint8Array[]): void {
  if (state.votings.lanes.size === 0) return;
  for (const {
    signed: { statement, signature },
  } of statementsIn(items)) {
    const voting = statement.kind === 'certify' && state.votings.lanes.get(keyOf(statement));
    if (!voting) continue;
    // A block can have another claim than the certificate that we know, which our operator must hear of.
    const { result } = statement;
    const known = certifiedClaim(voting);
    const isOtherClaim = result.kind === 'claim' && !(known && sameClaim(known, result.claim));
    if (voting.certificate === null || isOtherClaim) adopt(state, voting, { statement, signature });
    noteStrikes(state, voting, statement);
  }
}

/**
 * Takes a vote or a certificate from a peer.
 * @param isOfCurrentSeat - Whether a seat of this epoch has signed it. It is asked only if the lane is unknown.
 * @see spec/protocol/voting.md VT10
 */
export function receiveLaneMessage(
  state: ReplicaState,
  signed: SignedOf<LaneMessage>,
  isOfCurrentSeat: () => boolean,
): void {
  mark('VT10');
  const key = keyOf(signed.statement);
  const voting = state.votings.lanes.get(key);
  if (voting !== undefined) {
    if (record(state, voting, signed)) follow(state, voting);
    return;
  }
  const ahead = signed.statement.base - state.final.header.height;
  if (ahead >= 0 && ahead <= earlyHeightMax && isOfCurrentSeat())
    keepEarly(state.votings.early, key, signed);
}

/** Returns whether the message was new. Gossip accepts the signature of any epoch, so it is checked again. */
function record(
  state: ReplicaState,
  voting: Voting,
  { statement, signature }: SignedOf<LaneMessage>,
): boolean {
  const { rules, draw, votes, refused, certificate, own } = voting;
  const { seat } = statement;
  if (statement.kind === 'vote') {
    const known = votes.get(seat)?.answer;
    const isNew =
      known === undefined || (known.kind === 'abstain' && statement.answer.kind === 'claim');
    // After a restart, our earlier vote can come back, but we no longer know its claim.
    const isUseful = isNew && certificate === null && seat !== own?.duty.seat;
    if (!isUseful || statement.base !== draw.base || !rules.isSigned(statement, signature))
      return false;
    votes.set(seat, { answer: statement.answer, signature });
    return true;
  }
  const isBetter =
    certificate === null ||
    (certificate.statement.result.kind === 'abstain' && statement.result.kind === 'claim');
  if (!isBetter || refused.has(seat) || !rules.isSigned(statement, signature)) return false;
  const isValid = certificateFault(rules, draw, statement) === null;
  if (isValid) adopt(state, voting, { statement, signature });
  else refused.add(seat);
  return isValid;
}

function adopt(state: ReplicaState, voting: Voting, signed: SignedOf<LaneCertificate>): void {
  const { key, own, seats, table, rules } = voting;
  const { result, seat: sender } = signed.statement;
  voting.certificate = signed;
  state.votings.ending = null;
  if (own !== null) {
    own.pauseMs = relayMs(state);
    own.at.send = state.now + own.pauseMs * (sender === own.duty.seat ? 1 : own.place + 2);
    wakeBy(state, own.at.send);
    if (own.result !== null) compare(state, own.duty, own.result.claim, certifiedClaim(voting));
  }
  if (!rules.needsValue || voting.isScan) return;
  const keys = result.voters.map(({ seat }) => hex(seats[seat]!.publicKey));
  const value = result.kind === 'claim' ? result.value : null;
  if (rules.isOptional) state.effects.push({ kind: 'parts-certified', key, keys, value });
  else if (result.kind === 'claim') state.effects.push({ kind: 'certified', table, keys, value });
}

function certifiedClaim({ certificate }: Voting): LaneClaim | null {
  const result = certificate?.statement.result;
  return result?.kind === 'claim' ? result.claim : null;
}

/** @see spec/protocol/voting.md VT11 */
function compare(
  state: ReplicaState,
  { job, lane }: Duty,
  own: LaneClaim,
  certified: LaneClaim | null,
): void {
  if (certified === null || sameClaim(own, certified)) return;
  mark('VT11');
  state.effects.push({ kind: 'notice', notice: { kind: 'result-differs', job: hex(job), lane } });
}

/** Takes the outcome of an execution, if it is that of a certificate lane. */
export function noteLaneOutcome(state: ReplicaState, key: string, outcome: LaneOutcome): void {
  const { lanes, stragglers } = state.votings;
  for (const [table, { duty, claim }] of stragglers) {
    if (duty.key !== key) continue;
    if (outcome.kind === 'done') compare(state, duty, outcome.claim, claim);
    stragglers.delete(table);
    followAll(state);
  }
  const voting = lanes.get(key);
  if (voting?.own?.execution !== 'running') return;
  const { own, rules, draw } = voting;
  own.execution = 'ended';
  if (outcome.kind === 'done') {
    const { claim, inlineValue: value } = outcome;
    own.result = { claim, value };
    compare(state, own.duty, claim, certifiedClaim(voting));
    if (voting.certificate === null)
      castVote(state, voting, own, answerFor(rules, draw, own.duty.seat, claim));
  } else {
    if (!jobClasses.includes(outcome.class)) own.at.restart = state.now + rules.commitWindowMs;
    castVote(state, voting, own, { kind: 'abstain', class: outcome.class });
  }
  follow(state, voting, true);
  // Another lane of the job may have been waiting for this one.
  if (rules.lanes > 1) followAll(state);
}

/** Does what is due in a lane, and notes when something is due next. */
function follow(state: ReplicaState, voting: Voting, hasNewVote = false): void {
  const { own } = voting;
  if (own === null) return;
  // A faulty seat can sign valid blocks for all its future views. They never become final, so nobody would pay.
  if (voting.view > state.engine.view + 1) {
    wakeBy(state, state.now + waitMsMin);
    return;
  }
  if (voting.certificate !== null) passOn(state, voting, own, voting.certificate);
  else {
    considerStart(state, voting, own);
    const sent = sendVoteOrCertificate(state, voting, own, hasNewVote);
    if (sent !== null) adopt(state, voting, sent);
  }
  const { extend, restart, certify, send } = own.at;
  const untilCertified = voting.certificate === null ? [restart, certify] : [];
  for (const at of [send, ...untilCertified, canExtend(voting, own) ? extend : null])
    wakeBy(state, at);
}

function wakeBy({ votings }: ReplicaState, at: number | null): void {
  if (at !== null) votings.wakeAt = Math.min(votings.wakeAt ?? at, at);
}

/** Call this when something has changed that the lanes do not know of, such as a connection. */
export function followAll(state: ReplicaState): void {
  const { votings, now } = state;
  votings.wakeAt = null;
  for (const [table, { duty, untilMs }] of votings.stragglers) {
    if (now < untilMs) wakeBy(state, untilMs);
    else {
      votings.stragglers.delete(table);
      state.effects.push({ kind: 'forget', key: duty.key });
    }
  }
  for (const voting of votings.lanes.values()) follow(state, voting);
}

/** Handles the timers that have run out. */
export function tickVotings(state: ReplicaState): void {
  const { wakeAt } = state.votings;
  if (wakeAt !== null && state.now >= wakeAt) followAll(state);
}

/** Moves all timers along with a clock that was set back. */
export function shiftVotings({ votings }: ReplicaState, byMs: number): void {
  if (votings.wakeAt !== null) votings.wakeAt += byMs;
  for (const straggler of votings.stragglers.values()) straggler.untilMs += byMs;
  for (const { own } of votings.lanes.values())
    for (const name of own === null ? [] : (Object.keys(own.at) as (keyof typeof own.at)[]))
      if (own?.at[name] != null) own.at[name] += byMs;
}

/** Drops the lanes that the final chain has closed, and those of forks that have lost. */
export function pruneVotings(state: ReplicaState): void {
  const { votings, final, now } = state;
  votings.finalityMs = [...votings.finalityMs, now - state.finalArrivedMs].slice(-finalityCount);
  dropEarlyBelow(votings.early, final.header.height);
  for (const voting of votings.lanes.values()) {
    if (final.header.height < voting.height || canClose(voting, final)) continue;
    votings.lanes.delete(voting.key);
    votings.ending = null;
    const { own } = voting;
    if (own === null || own.execution === 'unstarted') continue;
    const table = stragglerName(voting);
    const hasRoom = !votings.stragglers.has(table) && votings.stragglers.size < stragglerCountMax;
    if (own.execution === 'running' && hasRoom) {
      mark('VT6');
      votings.stragglers.set(table, {
        duty: own.duty,
        claim: certifiedClaim(voting),
        untilMs: now + stragglerMs,
      });
    } else state.effects.push({ kind: 'forget', key: voting.key });
    // Another lane of the job may have been waiting for this execution.
    if (own.execution === 'running') wakeBy(state, now);
  }
}
