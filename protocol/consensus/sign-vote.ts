/** The only place that signs votes; it asserts the safety rules VR1 to VR4. */
import { assert } from '../assert.ts';
import { type Hex, hex, sameBytes } from '../bytes.ts';
import { follows } from './chain.ts';
import { mayHaveLostFinal, mayHaveLostView } from './fence.ts';
import { type Subject, type Vote, voteMessage } from './message.ts';
import { certificateOf, type EngineRules, type EngineState, ownVotes } from './state.ts';

/**
 * Our seat's signed vote. Throws if a rule forbids the vote, which is a bug. Rule VR5 is up to the
 * host: it makes the vote durable before anything that depends on it is sent.
 * @see spec/protocol/consensus.md
 */
export function signVote(state: EngineState, subject: Subject, rules: EngineRules): Vote {
  const { self } = rules;
  const { kind, view } = subject;
  assert(self !== null, 'an observer never votes');
  assert(subject.epoch === rules.epoch && view > state.root.view, 'a vote is about what is open');
  const own = ownVotes(state, view);
  assert(own[kind] === null, 'VR1: one vote of a kind in a view');
  assert(kind !== 'final' || own.skip === null, 'VR2: never Final after Skip');
  assert(kind !== 'skip' || own.final === null, 'VR2: never Skip after Final');
  assert(kind !== 'final' || !mayHaveLostView(rules, view), 'VR2: never Final after a lost Skip');
  assert(kind !== 'skip' || !mayHaveLostFinal(rules, view), 'VR2: never Skip after a lost Final');
  assert(
    kind !== 'notar' || mayNotarize(state, view, hex(subject.block), rules),
    'VR3: Notar only for what follows',
  );
  assert(kind !== 'final' || notarized(state, subject), 'VR4: Final only for what is notarized');
  return {
    ...subject,
    seat: self,
    signature: rules.sign(voteMessage(rules.network, subject, self)),
  };
}

/**
 * Rule VR3: the block is the leader's, is validated, and has a notarized or final parent with only
 * skipped views in between.
 */
export function mayNotarize(
  state: EngineState,
  view: number,
  id: Hex,
  { leaderOf }: EngineRules,
): boolean {
  const known = state.blocks.get(id);
  if (known === undefined || !known.validated) return false;
  const { ref } = known;
  return ref.view === view && ref.proposer === leaderOf(view) && follows(state, ref);
}

/** Rule VR4: there is a Notar certificate for exactly this block. */
function notarized(state: EngineState, { view, block }: Subject): boolean {
  const notar = certificateOf(state, 'notar', view);
  return notar !== null && sameBytes(notar.block, block);
}
