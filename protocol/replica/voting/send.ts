/** Sends our seat's votes and certificates, and decides who gets them. */
import { mark, present } from '../../assert.ts';
import { parentOf } from '../../consensus/chain.ts';
import {
  type CertifiedResult,
  fitsStatement,
  type LaneCertificate,
  type LaneMessage,
  type SignedOf,
  signedStatementCodec,
  statementMessage,
  type VoteAnswer,
} from '../../job/statement.ts';
import { assembleAbstention, assembleClaim } from '../../lane/certified/assemble.ts';
import { laneVote } from '../../lane/certified/certificate.ts';
import { otherThanSelf } from '../collectors.ts';
import { usesCollectors } from '../presence.ts';
import { recipientCountMax } from '../routes.ts';
import type { ReplicaState } from '../state.ts';
import { waitViews } from '../statement-routing.ts';
import { chainAt } from '../tree.ts';
import { canClose } from './offer.ts';
import { waitMsMin } from './start.ts';
import type { OwnRole, Voting } from './state.ts';

/** This many voters send a certificate without waiting, so that one faulty voter delays nothing. */
const promptVoterCount = 2;
/** A lane that an outage has interrupted needs several repetitions in the rest of its life. */
const pauseMax = { ms: 8_000, lifeParts: 8 };

function signed<Message extends LaneMessage>(
  { rules }: ReplicaState,
  statement: Message,
): SignedOf<Message> {
  const keys = present(rules.keys, 'the keys of a seat');
  return { statement, signature: keys.sign(statementMessage(statement, rules.ledger.network)) };
}

/** Signs our vote, and counts it. It is sent only if it does not complete a certificate. */
export function castVote(
  state: ReplicaState,
  voting: Voting,
  own: OwnRole,
  answer: VoteAnswer,
): void {
  const { signature } = signed(state, laneVote(voting.rules, voting.draw, own.duty.seat, answer));
  voting.votes.set(own.duty.seat, { answer, signature });
}

/** The seats that need a new message of ours, or null if it needs gossip. @see spec/protocol/voting.md VT8 */
function recipients(
  state: ReplicaState,
  voting: Voting,
  own: OwnRole,
  message: LaneMessage,
): number[] | null {
  const { rules, seats } = voting;
  const about = message.kind === 'vote' ? message.answer : message.result;
  const isUsual = about.kind === 'claim' && own.extra === 0 && seats === state.rules.ledger.seats;
  // The seats of lane 0 need the certificate of a lane of parts.
  const isForOthers = rules.isOptional && message.kind === 'certify';
  if (!usesCollectors(state) || !isUsual || isForOthers) return null;
  mark('VT8');
  const { leaderOf } = state.rules.engine;
  const length = message.kind === 'certify' ? waitViews + 1 : 0;
  const leaders = Array.from({ length }, (_, ahead) => leaderOf(state.engine.view + ahead));
  const to = otherThanSelf(state, [...leaders, ...rules.order.slice(0, 2 * rules.perLane)]);
  return to.length <= recipientCountMax ? to : null;
}

/** @param to - Null for gossip. */
function send(
  state: ReplicaState,
  own: OwnRole,
  message: SignedOf<LaneMessage>,
  to: readonly number[] | null,
): void {
  const bytes = signedStatementCodec.encode(message);
  const topic = 'statements';
  state.effects.push(
    to === null ? { kind: 'publish', topic, bytes } : { kind: 'send', topic, to, bytes },
  );
  own.at.send = state.now + own.pauseMs;
  own.pauseMs = Math.min(2 * own.pauseMs, pauseMax.ms, Math.floor(own.lifeMs / pauseMax.lifeParts));
}

/** The first pause before a certificate is passed on, which is as long as a sender gets for each place. */
export function relayMs({ rules }: ReplicaState): number {
  return Math.floor(rules.engine.viewTimeoutMs / 2);
}

/**
 * Sends what is due in a lane that has no certificate yet. Returns the certificate if we have sent one.
 * @param isNew - Whether our vote has just been cast.
 * @see spec/protocol/voting.md VT7
 */
export function sendVoteOrCertificate(
  state: ReplicaState,
  voting: Voting,
  own: OwnRole,
  isNew: boolean,
): SignedOf<LaneCertificate> | null {
  const { rules, draw, votes } = voting;
  const vote = votes.get(own.duty.seat);
  if (vote === undefined || own.execution === 'unstarted') return null;
  mark('VT7');
  const { answer, signature } = vote;
  const statement = laneVote(rules, draw, own.duty.seat, answer);
  const result =
    own.result === null
      ? assembleAbstention(rules, votes)
      : assembleClaim(rules, draw, votes, own.result);
  const certificate = result && certificateOf(voting, own, result);
  if (certificate === null || !fitsStatement(certificate)) own.at.certify = null;
  else {
    const rank = certificate.result.voters.findIndex(({ seat }) => seat === own.duty.seat);
    const isPrompt = isNew || (rank >= 0 && rank < promptVoterCount);
    own.at.certify ??= state.now + waitMsMin * own.place;
    if (isPrompt || state.now >= own.at.certify) {
      const message = signed(state, certificate);
      send(state, own, message, recipients(state, voting, own, certificate));
      return message;
    }
  }
  if (isNew) send(state, own, { statement, signature }, recipients(state, voting, own, statement));
  else if (own.at.send !== null && state.now >= own.at.send)
    send(state, own, { statement, signature }, null);
  return null;
}

function certificateOf(
  { rules, draw }: Voting,
  { duty }: OwnRole,
  result: CertifiedResult,
): LaneCertificate {
  return {
    kind: 'certify',
    seat: duty.seat,
    job: rules.job,
    lane: rules.lane,
    wave: 0,
    ...draw,
    result,
  };
}

/**
 * Gossips a certificate that the chain should have by now. Its sender may have crashed, or may have sent it to
 * some seats only to keep them from starting.
 * @see spec/protocol/voting.md VT9
 */
export function passOn(
  state: ReplicaState,
  voting: Voting,
  own: OwnRole,
  known: SignedOf<LaneCertificate>,
): void {
  if (own.at.send === null || state.now < own.at.send) return;
  const tip = chainAt(state, parentOf(state.engine)?.id ?? state.finalRef.id) ?? state.final;
  if (!canClose(voting, tip)) {
    own.at.send = state.now + relayMs(state) * (own.place + 1);
    return;
  }
  mark('VT9');
  const ours = certificateOf(voting, own, known.statement.result);
  // Our seat's number can need more bytes than the sender's, which may have used the last byte.
  send(state, own, fitsStatement(ours) ? signed(state, ours) : known, null);
}
