// Goal: the campaign checker detects the violations that it should, in large or stalled worlds.
// Method: as in twins.whole.test.ts: remove one rule from the source, and expect a report within a few seeds.
import { test } from 'vitest';
import { expectFound, type Twin } from './twin.ts';

const twins: readonly Twin[] = [
  {
    name: 'a plain majority accepts what K liars say',
    cuts: [
      {
        file: 'lane/votes.ts',
        text: 'votes >= table.needed(place + 1 - votes)',
        by: '2 * votes > lane.slots.length',
      },
    ],
    one: { seats: 7, role: 'lying', weather: 'calm' },
    pattern: /SIM12 soundness/,
    from: 13,
  },
  {
    name: 'replicas that say nothing twice get stuck',
    cuts: [
      {
        file: 'replica/replica.ts',
        text: '  if (state.now >= state.repeatAt) repeatAll(state);\n  repeatView(state);\n',
        by: '',
      },
      {
        file: 'replica/consensus-effects.ts',
        text: "for (const vote of effect.votes) publishBallot(state, { kind: 'vote', vote });",
        by: '',
      },
    ],
    one: { seats: 4, role: 'silent', weather: 'lossy' },
    pattern: /SIM20 progress/,
  },
];

test.each(twins)('$name', expectFound);
