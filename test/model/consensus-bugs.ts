/** Bugs that the replay must detect in the consensus engine. The search must detect the first two. */
import type { PlantedBug } from './planted-bug.ts';

export const uncheckedGap: PlantedBug = {
  name: 'a gap needs no Skip certificates',
  file: 'protocol/consensus/chain.ts',
  original: ' && gapSkipped(state, parentView, view)',
  replacement: '',
};

export const forgottenVotes: PlantedBug = {
  name: 'a restart ignores the vote log',
  file: 'protocol/consensus/engine.ts',
  original: 'if (vote.view > root.view) recall',
  replacement: 'if (false) recall',
};

export const bugs: readonly PlantedBug[] = [
  uncheckedGap,
  forgottenVotes,
  {
    name: 'a parent need not be notarized',
    file: 'protocol/consensus/chain.ts',
    original: 'supported(state, parent, parentView) && ',
    replacement: '',
  },
  {
    name: 'a block need not be validated',
    file: 'protocol/consensus/sign-vote.ts',
    original: ' || !known.validated',
    replacement: '',
  },
  {
    name: 'any seat may propose',
    file: 'protocol/consensus/validate.ts',
    original: 'block.proposer !== rules.leaderOf(view) || ',
    replacement: '',
  },
  {
    name: 'a leader keeps a late block',
    file: 'protocol/consensus/validate.ts',
    original: '!late && ',
    replacement: '',
  },
  {
    name: 'a third vote is counted',
    file: 'protocol/consensus/tally.ts',
    original: 'votesKeptMax = 2',
    replacement: 'votesKeptMax = 3',
  },
  {
    name: 'an old certificate sets the view back',
    file: 'protocol/consensus/vote-and-finalize.ts',
    original: 'if (certificate.view < state.view) return;',
    replacement: '',
  },
];
