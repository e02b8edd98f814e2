/** What is checked in spec/model/consensus.qnt. */
import type { Model } from './quint.ts';

export const model: Model = {
  name: 'consensus',
  invariants: ['agreement', 'finality', 'validity', 'noEvidence'],
  witnesses: [
    'threeFinalBlocks',
    'finalAfterSkip',
    'skippedViewInChain',
    'notarizedFork',
    'splitVote',
    'unseenRoot',
    'restartedAfterVoting',
  ],
  weakenedRules: [
    {
      name: 'two seats are a quorum',
      original: 'QUORUM = 3',
      replacement: 'QUORUM = 2',
      violates: 'agreement',
    },
    {
      name: 'two seats are Byzantine',
      original: 's.size() == 1',
      replacement: 's.size() == 2',
      violates: 'agreement',
    },
    {
      name: 'Final may follow Skip (VR2)',
      original: 'and not(n.log.has("skip", c.view))',
      replacement: '',
      violates: 'finality',
    },
    {
      name: 'a gap needs no Skip certificates (VR3)',
      original: 'not(n.certs.contains(skip(v)))',
      replacement: 'false',
      violates: 'agreement',
    },
    {
      name: 'a block need not be validated (VR3)',
      original: 'and n.valid.contains(b)',
      replacement: '',
      violates: 'validity',
    },
    {
      name: 'a restart loses the vote log (VR5)',
      original: 'signed.select(s => s.view > viewOf(root))',
      replacement: '[]',
      violates: 'noEvidence',
    },
  ],
  steps: 80,
  samples: 100,
  storedTraces: 40,
};
