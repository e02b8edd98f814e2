/** What is checked in spec/model/epochs.qnt. */
import type { Model } from './quint.ts';

export const model: Model = {
  name: 'epochs',
  invariants: [
    'agreement',
    'finality',
    'nothingLost',
    'sameSeats',
    'atomicChange',
    'drawnAsPlanned',
    'switchIsSupported',
  ],
  witnesses: [
    'seatsChangedTwice',
    'seatsAndRulesChanged',
    'closedByLaterBlock',
    'trailingBlockDiscarded',
    'rivalClosingBlocks',
    'twoEpochsBehind',
    'retiredQuorumSigned',
  ],
  weakenedRules: [
    {
      name: 'trailing blocks stay final (G40)',
      original: 'final: b.closed,',
      replacement: 'final: id,',
      violates: 'agreement',
    },
    {
      name: 'an epoch starts too early (G40)',
      original: 'finals.contains(blocks[i].root),',
      replacement: '',
      violates: 'agreement',
    },
    {
      name: 'a replica keeps the old seats (G40)',
      original: 'seats: b.next }',
      replacement: 'seats: r.seats }',
      violates: 'sameSeats',
    },
    {
      name: 'votes count in other epochs (C10)',
      original: 'c.epoch == r.epoch,',
      replacement: '',
      violates: 'finality',
    },
    {
      name: 'trailing blocks order items (G17)',
      original: 'implies b.item == "none"',
      replacement: 'implies true',
      violates: 'nothingLost',
    },
    {
      name: 'a closing block orders a job (G18)',
      original: 'implies b.item != "job"',
      replacement: 'implies true',
      violates: 'drawnAsPlanned',
    },
    {
      name: 'any block can switch (F1)',
      original: 'isFirst, // F1',
      replacement: '',
      violates: 'atomicChange',
    },
    {
      name: 'a quorum can switch (F2)',
      original: 'and 6 * ready >= 5 * seats.size()',
      replacement: '',
      violates: 'switchIsSupported',
    },
  ],
  steps: 60,
  samples: 100,
};
