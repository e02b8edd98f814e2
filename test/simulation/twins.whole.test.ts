// Goal: the campaign checker detects the violations that it should.
// Method: the same worlds with one rule removed from the source, or with disks that lose data. Each
// fault must be reported within a few seeds, and the real replica must pass in the same world. The slow
// cases are in twins.long.test.ts.
import { expect, test } from 'vitest';
import { runCase } from './campaign.ts';
import { loadMachine } from './mutant.ts';
import { calm, expectFound, firstSeed, halves, type Twin } from './twin.ts';

const twins: readonly Twin[] = [
  {
    name: 'a quorum of 2f forks when the network is cut in two',
    cuts: [
      {
        file: 'consensus/seats.ts',
        text: 'Math.floor((2 * n) / 3) + 1',
        by: '2 * Math.floor((n - 1) / 3)',
      },
    ],
    one: calm,
    plan: halves,
    pattern: /SIM1 agreement/,
  },
  {
    name: 'a vote that is published before it is logged is seen',
    cuts: [
      {
        file: 'replica/consensus-effects.ts',
        text: "state.effects.push({ kind: 'log-vote', vote: effect.vote });",
        by: '',
      },
    ],
    one: calm,
    pattern: /SIM9 durable/,
  },
  {
    name: 'a block that is announced without being logged is seen',
    cuts: [
      {
        file: 'replica/propose.ts',
        text: "state.effects.push({ kind: 'log-proposal', block });",
        by: '',
      },
    ],
    one: calm,
    pattern: /SIM9 durable/,
  },
  {
    name: 'a refund that is not paid is seen',
    cuts: [
      {
        file: 'ledger/jobs/end.ts',
        text: 'cursor.setTokens(submitter, cursor.tokens(submitter) + refund);',
        by: '',
      },
    ],
    one: calm,
    pattern: /SIM7 conservation/,
  },
];

test.each(twins)('$name', expectFound);

test('replicas that lose their vote log on restart are caught equivocating', () => {
  const one = { seats: 4, role: 'none', weather: 'stormy', crashes: true } as const;
  const forgets = new Set(['votes', 'proposals'] as const);
  expect(firstSeed(one, { forgets }, /SIM10 equivocation/)).not.toBeNull();
});

test('an unmodified copy behaves like the original, and a replacement without a match throws', async () => {
  const one = { ...calm, seed: 1 };
  const copy = runCase(one, { machine: await loadMachine([]) });
  expect(copy.violations).toEqual([]);
  expect(copy.world.trace).toBe(runCase(one).world.trace);
  await expect(
    loadMachine([{ file: 'replica/block-requests.ts', text: 'no such', by: '' }]),
  ).rejects.toThrow('does not say once');
  await expect(loadMachine([{ file: 'nowhere.ts', text: '', by: '' }])).rejects.toThrow('no file');
});
