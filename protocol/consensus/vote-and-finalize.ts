/** Acts on a vote or certificate: enters views, finalizes blocks and casts votes. */
import { mark, unreachable } from '../assert.ts';
import { hex } from '../bytes.ts';
import type { Digest } from '../crypto/hash.ts';
import { entered, withPossibleParent } from './chain.ts';
import { mayHaveLostView } from './fence.ts';
import { type Certificate, type Subject, type Vote, type VoteKind, votesOf } from './message.ts';
import { Versions } from './persistent-map.ts';
import { signVote } from './sign-vote.ts';
import {
  type EngineEffect,
  type EngineRules,
  type EngineState,
  type Line,
  ownVotes,
  recordOf,
  type ViewRecord,
  withOwnVote,
  withRecord,
} from './state.ts';
import { accuse, certify, contradiction, countAll, isAdmissible, keep, settled } from './tally.ts';

/**
 * A step under construction: `state` is replaced, never mutated, so that the old one stays valid.
 */
export type EngineDraft = {
  readonly rules: EngineRules;
  readonly now: number;
  state: EngineState;
  readonly effects: EngineEffect[];
  readonly lines: Line[];
};

/** Records which line of the specification was followed. */
export function follow(draft: EngineDraft, line: Line): void {
  mark(line);
  draft.lines.push(line);
}

/** Counts a verified vote that the tally has room for. A quorum of votes forms a certificate. */
export function countVote(draft: EngineDraft, vote: Vote): void {
  remember(draft, vote, [vote]);
  const { tally } = recordOf(draft.state, vote.view);
  const certificate = certify(tally, vote, draft.rules.seats);
  follow(draft, certificate === null ? 'C7' : 'C8');
  if (certificate !== null) adopt(draft, certificate);
}

/** Adopts a verified certificate received from other seats, and the votes in it. */
export function takeCertificate(draft: EngineDraft, certificate: Certificate): void {
  const { tally } = recordOf(draft.state, certificate.view);
  const votes = votesOf(certificate).filter((vote) => isAdmissible(tally, vote));
  remember(draft, certificate, votes);
  adopt(draft, certificate);
}

/** Signs a vote of our own, logs it, and counts it. */
export function castVote(draft: EngineDraft, kind: VoteKind, view: number, block: Digest): void {
  const subject = { kind, epoch: draft.rules.epoch, view, block };
  const vote = signVote(draft.state, subject, draft.rules);
  draft.state = withOwnVote(draft.state, vote);
  draft.effects.push({ kind: 'vote', vote });
  if (isAdmissible(recordOf(draft.state, view).tally, vote)) countVote(draft, vote);
}

/** Requests a block that a certificate names, if its header is missing. */
export function wantBlock(draft: EngineDraft, block: Digest, view: number): void {
  if (draft.state.blocks.has(hex(block))) return;
  follow(draft, 'C15');
  draft.effects.push({ kind: 'wanted', block, view });
}

function remember(draft: EngineDraft, { kind, view }: Subject, votes: readonly Vote[]): void {
  let { tally } = recordOf(draft.state, view);
  for (const vote of votes) {
    const first = contradiction(tally, vote);
    if (first === null) continue;
    follow(draft, 'C9');
    draft.effects.push({ kind: 'equivocation', first, second: vote });
    tally = accuse(tally, vote.seat);
  }
  draft.state = withRecord(draft.state, view, { tally: countAll(tally, kind, votes) });
}

function adopt(draft: EngineDraft, certificate: Certificate): void {
  const { kind, view, block } = certificate;
  const { tally } = recordOf(draft.state, view);
  draft.state = withRecord(draft.state, view, { tally: keep(tally, certificate) });
  draft.effects.push({ kind: 'relay', certificate });
  switch (kind) {
    case 'notar':
      follow(draft, 'C11');
      draft.state = withPossibleParent(draft.state, view);
      draft.effects.push({ kind: 'notarized', block, view });
      wantBlock(draft, block, view);
      leave(draft, certificate);
      castFinal(draft, view, block);
      break;
    case 'skip':
      follow(draft, 'C12');
      leave(draft, certificate);
      break;
    case 'final':
      follow(draft, 'C13');
      finalize(draft, certificate);
      leave(draft, certificate);
      break;
    default:
      unreachable(kind);
  }
}

/** Enters the view after the certificate's, unless we are beyond it. */
function leave(draft: EngineDraft, certificate: Certificate): void {
  const { state, now } = draft;
  if (certificate.view < state.view) return;
  follow(draft, 'C14');
  draft.state = entered(state, certificate, now);
}

/** Moves the root, and forgets everything older. */
function finalize(draft: EngineDraft, certificate: Certificate): void {
  const { state, now, rules } = draft;
  const { view, block } = certificate;
  const id = hex(block);
  const { tally } = recordOf(state, view);
  const views = new Map<number, ViewRecord>([[view, { tally: settled(tally), blocks: [id] }]]);
  for (const [other, kept] of state.views.entries()) if (other > view) views.set(other, kept);
  draft.state = {
    ...withPossibleParent(state, view),
    root: { id, view },
    finalCertificate: certificate,
    repeatAt: now + rules.standstillMs,
    views: new Versions(views),
    blocks: only(state.blocks, (key, { ref }) => key === id || ref.view > view),
    own: only(state.own, (other) => other > view),
  };
  draft.effects.push({ kind: 'finalized', block, view, certificate });
  wantBlock(draft, block, view);
}

function only<K, V>(map: Versions<K, V>, keeps: (key: K, value: V) => boolean): Versions<K, V> {
  const entries = map.entries();
  return new Versions(new Map(entries.filter(([key, value]) => keeps(key, value))));
}

/** Votes Final for a block just notarized, unless we have voted Skip or Final in its view. */
function castFinal(draft: EngineDraft, view: number, block: Digest): void {
  const { skip, final } = ownVotes(draft.state, view);
  if (draft.rules.self === null || skip !== null || final !== null) return;
  if (mayHaveLostView(draft.rules, view)) return;
  follow(draft, 'C22');
  castVote(draft, 'final', view, block);
}
