/** Performs the effects of the consensus engine inside the replica. */
import { mark, unreachable } from '../assert.ts';
import { type Hex, hex } from '../bytes.ts';
import { type Certificate, certificateId } from '../consensus/message.ts';
import { type EngineEffect, ownVotes } from '../consensus/state.ts';
import type { Digest } from '../crypto/hash.ts';
import { gossipBytesMax } from '../params.ts';
import { askFinal } from './block-requests.ts';
import { holdCertificate } from './certificate-relay.ts';
import { sendVote } from './collectors.ts';
import { accuseVoter } from './evidence.ts';
import { isFencedView } from './fence.ts';
import { certify, seekAncestors } from './finality.ts';
import { isCollectorSize, usesCollectors } from './presence.ts';
import { announce, takeLead } from './propose.ts';
import type { ReplicaState, TreeEntry } from './state.ts';
import { type Ballot, ballotCodec, certificateBytes } from './wire.ts';

/**
 * Performs one effect of the engine.
 * @param gossiped - The certificate that caused the effect, if gossip has already relayed it.
 * @see spec/protocol/replica.md R21, R60 to R62; collectors.md CL9, CL10
 */
export function follow(
  state: ReplicaState,
  effect: EngineEffect,
  gossiped: Certificate | null = null,
): void {
  switch (effect.kind) {
    case 'vote':
      if (effect.vote.kind === 'notar') storeVoted(state, effect.vote.block);
      state.effects.push({ kind: 'log-vote', vote: effect.vote });
      state.viewSaidAt = state.now;
      if (!sendVote(state, effect.vote)) publishBallot(state, { kind: 'vote', vote: effect.vote });
      return;
    case 'relay':
      relay(state, effect.certificate, effect.certificate === gossiped);
      return;
    case 'repeat':
      mark('R62');
      askFinal(state);
      seekFencedBlock(state);
      for (const vote of effect.votes) publishBallot(state, { kind: 'vote', vote });
      for (const certificate of effect.certificates)
        publishBallot(state, { kind: 'certificate', certificate });
      for (const entry of state.tree.values())
        if (isOwnVote(state, entry.ref.view, entry.ref.id) && isOursToAnnounce(state, entry))
          announce(state, entry);
      return;
    case 'lead':
      takeLead(state, effect);
      return;
    case 'notarized':
    case 'wanted':
      seek(state, effect.block, effect.view);
      return;
    case 'finalized':
      certify(state, effect.certificate);
      return;
    case 'equivocation': {
      const { seat, view } = effect.first;
      state.effects.push({ kind: 'notice', notice: { kind: 'equivocation', seat, view } });
      accuseVoter(state, effect.first, effect.second);
      if (!isCollectorSize(state.rules.engine.seats)) return;
      // We may be the only node with both votes, and a node without keys cannot accuse.
      mark('CL10');
      for (const vote of [effect.first, effect.second])
        publishBallot(state, { kind: 'vote', vote });
      return;
    }
    case 'wake':
      return;
    default:
      unreachable(effect);
  }
}

function relay(state: ReplicaState, certificate: Certificate, isGossiped: boolean): void {
  const knownCount = state.certificates.size;
  keepCertificate(state, certificate);
  state.effects.push({ kind: 'log-certificate', certificate });
  // The engine relays a certificate again before a Skip vote, when some seat may lack it.
  const isNew = state.certificates.size > knownCount;
  if (isGossiped && usesCollectors(state)) mark('CL9');
  else if (isGossiped || !isNew || !holdCertificate(state, certificate))
    publishBallot(state, { kind: 'certificate', certificate });
}

function isOwn({ rules }: ReplicaState, { header }: TreeEntry): boolean {
  // A proposal from before a restore is not in our log.
  return header.proposer === rules.seat && !isFencedView(rules.fence, header.view);
}

function isOursToAnnounce(state: ReplicaState, entry: TreeEntry): boolean {
  const fenced = state.rules.fence?.block ?? null;
  return isOwn(state, entry) || (fenced !== null && hex(fenced) === entry.ref.id);
}

/**
 * Requests the block that our fence names. We can leave its view only by voting for it, and its leader may
 * have lost it.
 * @see spec/protocol/halt.md Y62
 */
function seekFencedBlock(state: ReplicaState): void {
  const { fence, ledger } = state.rules;
  if (fence === null || fence.block === null) return;
  if (fence.epoch !== ledger.epoch || fence.view !== state.engine.view) return;
  mark('Y62');
  seek(state, fence.block as Digest, fence.view);
}

/** Whether we have voted Notar for a block. We announce our own block only after that vote. */
export function isOwnVote(state: ReplicaState, view: number, id: Hex): boolean {
  const { notar } = ownVotes(state.engine, view);
  return notar !== null && hex(notar.block) === id;
}

/** Persists a block before our vote for it, so that it survives even if a whole quorum restarts. */
function storeVoted(state: ReplicaState, block: Digest): void {
  const entry = state.tree.get(hex(block));
  if (entry?.items == null || isOwn(state, entry)) return;
  mark('R60');
  const { header, signature, items } = entry;
  state.effects.push({ kind: 'store-block', block: { header, signature, items } });
}

/** Finds a block that a certificate references, locally or from a peer. */
function seek(state: ReplicaState, block: Digest, view: number): void {
  const id = hex(block);
  const known = state.engine.blocks.has(id);
  if (!known && (id === state.finalRef.id || state.tree.has(id))) state.recalled.push(id);
  if (id !== state.finalRef.id && view > state.finalRef.view) seekAncestors(state, { id, view });
}

/** Keeps a certificate for peers that ask for it by its digest. */
export function keepCertificate(state: ReplicaState, certificate: Certificate): void {
  const { view } = certificate;
  if (view >= state.finalRef.view)
    state.certificates.set(hex(certificateId(certificate)), { view, certificate });
}

/** Publishes a vote or a certificate. A certificate too large for gossip is only sent on request. */
export function publishBallot(state: ReplicaState, ballot: Ballot): void {
  const large =
    ballot.kind === 'certificate' && certificateBytes(ballot.certificate) > gossipBytesMax;
  if (large) mark('R61');
  else state.effects.push({ kind: 'publish', topic: 'votes', bytes: ballotCodec.encode(ballot) });
}
