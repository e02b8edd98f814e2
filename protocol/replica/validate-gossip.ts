/** Validates a gossip message in isolation, so that all honest nodes relay the same messages. */

import {
  admitTransaction,
  knowsTransaction,
  signedTransactionCodec,
  transactionCodec,
} from '../account/transaction.ts';
import { mark } from '../assert.ts';
import { sameBytes } from '../bytes.ts';
import { tryDecode } from '../codec/codec.ts';
import { checkCertificate, voteMessage, wellFormed } from '../consensus/message.ts';
import { leaderOf } from '../consensus/seats.ts';
import { accept, ignore, reject, type Verdict } from '../errors.ts';
import { admitJob } from '../job/admit.ts';
import { signedJobCodec } from '../job/job.ts';
import {
  knowsStatement,
  type SignedStatement,
  signedStatementCodec,
  statementMessage,
} from '../job/statement.ts';
import { plainBytesMax } from '../ledger/accounts/transactions.ts';
import { type ItemOf, itemsRoot } from '../ledger/block.ts';
import { inVersion, type LedgerRules } from '../ledger/chain.ts';
import { isUpgrade } from '../ledger/epochs/switch.ts';
import { hasEpochs, type Seat } from '../ledger/genesis.ts';
import { type Header, type Proposal, proposalCodec, proposalMessage } from '../ledger/header.ts';
import { itemFault, unlessFault } from '../ledger/item-fault.ts';
import { type Ready, readyCodec, readyMessage } from '../ledger/switch-certificate.ts';
import { inlineValueBytesMax } from '../params.ts';
import { latestRules } from '../versions.ts';
import type { Topic } from './input.ts';
import { type Presence, presenceCodec, presenceMessage } from './presence.ts';
import type { Readiness, ReplicaState } from './state.ts';
import { type Ballot, ballotCodec, pushedBlockCodec } from './wire.ts';

/** A decoded gossip message. */
export type GossipMessage =
  | { readonly topic: 'jobs'; readonly item: ItemOf<'job'> | ItemOf<'transaction'> }
  | {
      readonly topic: 'proposals';
      readonly proposal: Proposal;
      /** The body, if the leader pushed it. */
      readonly items: readonly Uint8Array[] | null;
    }
  | { readonly topic: 'votes'; readonly ballot: Ballot }
  | { readonly topic: 'statements'; readonly signed: SignedStatement }
  | { readonly topic: 'presence'; readonly presence: Presence }
  | { readonly topic: 'rules'; readonly ready: Ready };

/** The rules by which a replica validates gossip. */
export function judgeRules({ rules, otherSeats, readiness }: ReplicaState): GossipRules {
  return { ...rules.ledger, otherSeats, readiness };
}

// A message is validated first and processed later. This cache lets both share one decoding.
const readings = new WeakMap<Uint8Array, GossipMessage>();

/** Decodes a message; null if its bytes are not a message of that topic. */
export function readGossip(topic: Topic, bytes: Uint8Array): GossipMessage | null {
  const known = readings.get(bytes);
  if (known?.topic === topic) return known;
  const message = decodeGossip(topic, bytes);
  if (message !== null) readings.set(bytes, message);
  return message;
}

/** A pushed block is a CBOR list of one field, and a proposal is one of three. */
const pushedBlockHead = 0x81;

function decodeGossip(topic: Topic, bytes: Uint8Array): GossipMessage | null {
  switch (topic) {
    case 'jobs': {
      // A failed attempt is expensive, so the more frequent kind comes first.
      const signed = tryDecode(signedTransactionCodec, bytes);
      if (signed !== null) return { topic, item: { kind: 'transaction', signed } };
      const job = tryDecode(signedJobCodec, bytes);
      return job === null ? null : { topic, item: { kind: 'job', signed: job } };
    }
    case 'proposals': {
      const proposal = bytes[0] === pushedBlockHead ? null : tryDecode(proposalCodec, bytes);
      if (proposal !== null) return { topic, proposal, items: null };
      const pushed = tryDecode(pushedBlockCodec, bytes);
      if (pushed === null) return null;
      const { header, signature, items } = pushed.block;
      return { topic, proposal: { header, signature, rests: [] }, items };
    }
    case 'votes': {
      const ballot = tryDecode(ballotCodec, bytes);
      return ballot === null ? null : { topic, ballot };
    }
    case 'statements': {
      const signed = tryDecode(signedStatementCodec, bytes);
      return signed === null ? null : { topic, signed };
    }
    case 'presence': {
      const presence = tryDecode(presenceCodec, bytes);
      return presence === null ? null : { topic, presence };
    }
    case 'rules': {
      const ready = tryDecode(readyCodec, bytes);
      return ready === null ? null : { topic, ready };
    }
  }
}

/**
 * The rules of the current epoch, and other seat sets that may still send statements about their lanes.
 */
export type GossipRules = LedgerRules & {
  readonly otherSeats?: readonly (readonly Seat[])[];
  /** The term for which seats signal that they are ready. */
  readonly readiness?: Pick<Readiness, 'epoch' | 'seats'>;
};

/**
 * Rejects a message that is invalid regardless of what the node may learn later, ignores one that
 * belongs to another time, and accepts the rest.
 * @see spec/protocol/replica.md R1 to R11
 */
export function judgeGossip(topic: Topic, bytes: Uint8Array, rules: GossipRules): Verdict {
  // Do not penalize the sender for a bug in our own code.
  return unlessFault(
    () => judgeLeniently(topic, bytes, rules),
    () => ignore(itemFault),
  );
}

/**
 * Ignores, instead of rejecting, a message that later or earlier rules allow. Its sender may have seen a switch
 * before us, or may not have seen it yet.
 * @see spec/protocol/upgrades.md F44
 */
function judgeLeniently(topic: Topic, bytes: Uint8Array, rules: GossipRules): Verdict {
  const verdict = judgeMessage(topic, bytes, rules);
  if (verdict.verdict !== 'reject') return verdict;
  const isAllowedBy = (version: number): boolean =>
    judgeMessage(topic, bytes, inVersion(rules, version)).verdict !== 'reject';
  const first = rules.genesis.version;
  const isEarly = isUpgrade(rules.version, latestRules()) && isAllowedBy(latestRules());
  if (!isEarly && (first === rules.version || !isAllowedBy(first))) return verdict;
  mark('F44');
  return ignore(verdict.code);
}

function judgeMessage(topic: Topic, bytes: Uint8Array, rules: GossipRules): Verdict {
  const message = readGossip(topic, bytes);
  if (message === null) return refuse('R1', 'GOSSIP_MALFORMED');
  switch (message.topic) {
    case 'jobs': {
      const { network, suite, version, seats } = rules;
      const { item } = message;
      if (item.kind === 'job')
        return admitJob(item.signed, { network, seats: seats.length, suite, version });
      const { transaction } = item.signed;
      const isEarly =
        !rules.features.machines &&
        (transaction.actions.some(({ kind }) => kind === 'update') ||
          transactionCodec.encode(transaction).length > plainBytesMax);
      const isKnown = rules.features.transactions && knowsTransaction(rules.features, transaction);
      if (!isKnown || isEarly) return refuse('Q14', 'GOSSIP_MALFORMED');
      return admitTransaction(item.signed, rules);
    }
    case 'proposals':
      return judgeProposal(message.proposal, message.items, rules);
    case 'votes':
      return judgeBallot(message.ballot, rules);
    case 'statements':
      return judgeStatement(message.signed, rules);
    case 'presence':
      return judgePresence(message.presence, rules);
    case 'rules':
      return judgeReady(message.ready, rules);
  }
}

/** @see spec/protocol/collectors.md CL2 */
function judgePresence(presence: Presence, { epoch, seats, suite, network }: GossipRules): Verdict {
  if (presence.epoch !== epoch) return otherEpoch();
  const key = seats[presence.seat]?.publicKey;
  const isSigned = key && suite.verify(key, presenceMessage(network, presence), presence.signature);
  mark('CL2');
  return isSigned ? accept : reject('PRESENCE_SIGNATURE');
}

/** @see spec/protocol/upgrades.md F41 */
function judgeReady(ready: Ready, { readiness, suite, network }: GossipRules): Verdict {
  if (readiness?.epoch !== ready.epoch) return otherEpoch();
  const key = readiness.seats[ready.seat]?.publicKey;
  const isSigned = key && suite.verify(key, readyMessage(network, ready), ready.signature);
  mark('F41');
  return isSigned ? accept : reject('READY_SIGNATURE');
}

function judgeProposal(
  { header, signature }: Proposal,
  items: readonly Uint8Array[] | null,
  rules: LedgerRules,
): Verdict {
  const verdict = judgeHeader(header, signature, rules);
  if (verdict.verdict !== 'accept' || items === null) return verdict;
  return sameBytes(itemsRoot(items), header.itemsRoot) ? accept : refuse('R11', 'PROPOSAL_BODY');
}

/** Validates a header and its leader's signature. */
export function judgeHeader(header: Header, signature: Uint8Array, rules: LedgerRules): Verdict {
  if (!sameBytes(header.network, rules.network)) return refuse('R2', 'GOSSIP_OTHER_NETWORK');
  if (header.epoch !== rules.epoch) return otherEpoch();
  const { network, leaderSeed, suite, seats } = rules;
  const { epoch, view } = header;
  const leader = leaderOf({ network, leaderSeed, epoch, view, seats: seats.length });
  if (view === 0 || header.proposer !== leader) return refuse('R4', 'PROPOSAL_NOT_LEADER');
  const { publicKey } = seats[header.proposer]!;
  if (!suite.verify(publicKey, proposalMessage(header), signature))
    return refuse('R5', 'PROPOSAL_SIGNATURE');
  mark('R6');
  return accept;
}

function judgeBallot(ballot: Ballot, rules: LedgerRules): Verdict {
  const { network, suite, epoch, seats } = rules;
  const verify = (seat: number, message: Uint8Array, signature: Uint8Array): boolean => {
    const holder = seats[seat];
    return holder !== undefined && suite.verify(holder.publicKey, message, signature);
  };
  if (ballot.kind === 'vote') {
    const { vote } = ballot;
    if (vote.epoch !== epoch) return otherEpoch();
    if (!wellFormed(vote)) return refuse('R7', 'VOTE_SUBJECT');
    if (!verify(vote.seat, voteMessage(network, vote, vote.seat), vote.signature))
      return refuse('R7', 'VOTE_SIGNATURE');
    mark('R8');
    return accept;
  }
  const { certificate } = ballot;
  if (certificate.epoch !== epoch) return otherEpoch();
  const error = checkCertificate(certificate, { network, epoch, seats: seats.length, verify });
  return error === null ? accept : refuse('R9', error);
}

function judgeStatement(signed: SignedStatement, rules: GossipRules): Verdict {
  const { suite, seats, otherSeats = [] } = rules;
  const { statement } = signed;
  const { features } = rules;
  const isLong =
    statement.kind === 'publish' && (statement.value?.length ?? 0) > inlineValueBytesMax;
  if (!knowsStatement(features, statement.kind) || (isLong && !features.machines))
    return refuse('R1', 'GOSSIP_MALFORMED');
  const message = statementMessage(signed.statement, rules.network);
  const { seat } = signed.statement;
  const isSigned = [seats, ...otherSeats].some((some) => {
    const holder = some[seat];
    return holder !== undefined && suite.verify(holder.publicKey, message, signed.signature);
  });
  if (isSigned) return accept;
  if (!hasEpochs(rules)) return refuse('R10', 'STATEMENT_SIGNATURE');
  // It may come from a seat set that we do not know yet.
  mark('G46');
  return ignore('STATEMENT_SIGNATURE');
}

function refuse(line: string, code: string): Verdict {
  mark(line);
  return reject(code);
}

function otherEpoch(): Verdict {
  mark('R3');
  return ignore('GOSSIP_OTHER_EPOCH');
}
