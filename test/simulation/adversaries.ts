/** Plays the faulty seats of a simulated world, using only their own keys. */
import { type Hex, hex } from '../../protocol/bytes.ts';
import { type VoteKind, voteMessage } from '../../protocol/consensus/message.ts';
import { type Digest, hash, zeroDigest } from '../../protocol/crypto/hash.ts';
import type { SeatKeys } from '../../protocol/crypto/suite.ts';
import {
  type Statement,
  signedStatementCodec,
  statementMessage,
} from '../../protocol/job/statement.ts';
import {
  type Header,
  headerHash,
  type Proposal,
  proposalCodec,
  proposalMessage,
} from '../../protocol/ledger/header.ts';
import type { Topic } from '../../protocol/replica/input.ts';
import { readGossip } from '../../protocol/replica/validate-gossip.ts';
import { ballotCodec, pushedBlockCodec, type SealedBlock } from '../../protocol/replica/wire.ts';
import type { SimulatedNetwork } from './network.ts';

/**
 * The ways in which a seat can be faulty.
 * - silent: sends nothing.
 * - equivocating: sends conflicting messages.
 * - lying: reports wrong results, but votes honestly.
 * - miscounting: reports correct results with the wrong fuel.
 * - withholding: proposes blocks and never serves their bodies.
 * - forging: proposes wrong state roots.
 */
export const roles = [
  'silent',
  'equivocating',
  'lying',
  'miscounting',
  'withholding',
  'forging',
] as const;
/** A `scripted` seat has the faults that its world's plan gives it. */
export type Role = (typeof roles)[number] | 'scripted';

/** The messages that a faulty seat sends to one listener instead of its honest message. */
export type Speech = (topic: Topic, bytes: Uint8Array, listener: number) => readonly Uint8Array[];

/** A faulty seat's filter for outgoing messages, and the extra blocks that it has made. */
export type Adversary = {
  readonly speak: Speech;
  /** The extra blocks by hash. Each has the body of another block of this seat, whose hash is `of`. */
  readonly twins: ReadonlyMap<
    Hex,
    { readonly block: Omit<SealedBlock, 'items'>; readonly of: Hex }
  >;
};

/** The adversary for a role, or null if the role does not alter outgoing messages. */
export function adversary(
  role: Role | null,
  network: SimulatedNetwork,
  keys: SeatKeys,
): Adversary | null {
  if (role === 'forging') return forger(keys);
  if (role === 'withholding') return withholder;
  return role === 'equivocating' ? equivocator(network, keys) : null;
}

function resealed(header: Header, keys: SeatKeys): Omit<SealedBlock, 'items'> {
  return { header, signature: keys.sign(proposalMessage(header)) };
}

/** Announces headers, but never sends a body. */
const withholder: Adversary = {
  speak: (topic, bytes) => {
    const message = topic === 'proposals' ? readGossip(topic, bytes) : null;
    return message?.topic === 'proposals' && message.items !== null ? [] : [bytes];
  },
  twins: new Map(),
};

/** Encodes an announcement or a pushed block with a replaced header. */
function announced(
  block: Omit<SealedBlock, 'items'>,
  { items, proposal }: { items: readonly Uint8Array[] | null; proposal: Proposal },
): Uint8Array {
  if (items !== null) return pushedBlockCodec.encode({ block: { ...block, items } });
  return proposalCodec.encode({ ...block, rests: proposal.rests });
}

function forger(keys: SeatKeys): Adversary {
  const twins = new Map<Hex, { block: Omit<SealedBlock, 'items'>; of: Hex }>();
  const speak: Speech = (topic, bytes) => {
    const message = topic === 'proposals' ? readGossip(topic, bytes) : null;
    if (message?.topic !== 'proposals') return [bytes];
    const { header } = message.proposal;
    const stateRoot = hash('dev', 'another state', header.stateRoot);
    const block = resealed({ ...header, stateRoot }, keys);
    twins.set(hex(headerHash(block.header)), { block, of: hex(headerHash(header)) });
    return [announced(block, message)];
  };
  return { speak, twins };
}

/**
 * Sends conflicting messages: two blocks in a view, both with an available body; Notar for both; Final
 * to some listeners and Skip to others; two commits; two answers in a certificate lane. Half of the
 * listeners receive the honest message first, and the other half receive only the conflicting one.
 * @param rebuild - Makes a second block with other items, if it can. Such a block is only pushed.
 */
export function equivocator(
  network: SimulatedNetwork,
  keys: SeatKeys,
  rebuild: (header: Header) => SealedBlock | null = () => null,
): Adversary {
  const twins = new Map<Hex, { block: Omit<SealedBlock, 'items'>; of: Hex }>();
  const twinOf = new Map<Hex, Digest>();
  const other = (topic: Topic, bytes: Uint8Array): Uint8Array | null => {
    const message = readGossip(topic, bytes);
    if (message?.topic === 'votes' && message.ballot.kind === 'vote')
      return otherVote(message.ballot.vote, twinOf, network, keys);
    if (message?.topic === 'proposals') {
      const { header } = message.proposal;
      const rebuilt = rebuild(header);
      const block = rebuilt ?? resealed({ ...header, timeMs: header.timeMs + 1 }, keys);
      const [of, twin] = [hex(headerHash(header)), headerHash(block.header)];
      twinOf.set(of, twin);
      if (rebuilt !== null) return pushedBlockCodec.encode({ block: rebuilt });
      twins.set(hex(twin), { block, of });
      return announced(block, message);
    }
    const changed = message?.topic === 'statements' && otherStatement(message.signed.statement);
    return changed ? signedStatement(network, keys, changed) : null;
  };
  const others = new Map<Uint8Array, Uint8Array | null>();
  const speak: Speech = (topic, bytes, listener) => {
    let said = others.get(bytes);
    if (said === undefined) {
      others.clear();
      said = other(topic, bytes);
      others.set(bytes, said);
    }
    if (said === null) return [bytes];
    return listener % 2 === 0 ? [bytes, said] : [said];
  };
  return { speak, twins };
}

function otherStatement(statement: Statement): Statement | null {
  if (statement.kind === 'commit')
    return { ...statement, digest: hash('commit', statement.digest) };
  if (statement.kind !== 'vote') return null;
  return { ...statement, answer: { kind: 'abstain', class: 'inadmissible' } };
}

export function signedStatement(
  { rules }: SimulatedNetwork,
  keys: SeatKeys,
  statement: Statement,
): Uint8Array {
  const signature = keys.sign(statementMessage(statement, rules.network));
  return signedStatementCodec.encode({ statement, signature });
}

type Vote = { kind: VoteKind; epoch: number; view: number; block: Digest; seat: number };

function otherVote(
  vote: Vote,
  twinOf: ReadonlyMap<Hex, Digest>,
  { rules }: SimulatedNetwork,
  keys: SeatKeys,
): Uint8Array | null {
  const { epoch, view, seat } = vote;
  const block = twinOf.get(hex(vote.block)) ?? hash('header', vote.block, 'other');
  const subject =
    vote.kind === 'notar'
      ? ({ kind: 'notar', epoch, view, block } as const)
      : vote.kind === 'final'
        ? ({ kind: 'skip', epoch, view, block: zeroDigest } as const)
        : null;
  if (subject === null) return null;
  const signature = keys.sign(voteMessage(rules.network, subject, seat));
  return ballotCodec.encode({ kind: 'vote', vote: { ...subject, seat, signature } });
}
