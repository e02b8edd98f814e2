// Goal: seats come and go while the chain goes on: one chain, every job ends, no honest seat pays.
// Method: seeded worlds in which owners wish, seats lie and machines crash; a twin must fail.
import { expect, test } from 'vitest';
import { linesElsewhere } from '../support/line-shares.ts';
import { reachEveryLine } from '../support/lines.ts';
import {
  convictionsFor,
  crashAtBoundary,
  epochCaseOf,
  epochWorld,
  joinInAbsence,
  repeatedAccusations,
  replaceDying,
  runEpochs,
} from './epochs.ts';
import { type Machine, realMachine } from './machine.ts';

reachEveryLine('epochs', linesElsewhere('epochs', [[40, 45]]));

const seeds = Array.from({ length: 24 }, (_, seed) => seed);

test('two dozen worlds of four to seven seats over four epochs', () => {
  const outcomes = seeds.map((seed) => {
    const one = { ...epochCaseOf(seed, 4), seats: 4 + (Math.floor(seed / 2) % 4) };
    const outcome = runEpochs(one, epochWorld(one, { newcomers: 2 }));
    expect(outcome.violations, JSON.stringify(one)).toEqual([]);
    return outcome;
  });
  expect(outcomes.filter(({ changes }) => changes > 0).length).toBeGreaterThan(12);
  expect(outcomes.some(({ convictions }) => convictions > 0)).toBe(true);
}, 180_000);

test('two votes, two proposals or two commits each convict by themselves', () => {
  const topics = ['votes', 'proposals', 'statements', null] as const;
  expect(topics.map(convictionsFor)).toEqual([1, 1, 1, 0]);
});

test.each([0, 30, 60])('all machines crash %i effects into the end of an epoch', (effects) => {
  expect(crashAtBoundary(effects, 'all')).toEqual([]);
});

test('three of four seats die for good, each after a newcomer has taken the place of the last', () => {
  expect(replaceDying(4, 3)).toEqual([]);
});

test('strangers that pay for seats and never start do not stop the chain', () => {
  expect(joinInAbsence()).toBeGreaterThan(10);
});

test('one accusation is enough: nobody repeats his own once a seat is convicted', () => {
  expect(repeatedAccusations()).toBe(0);
});

test('who asks nobody for final blocks stays behind in an epoch that is long over', () => {
  const step: Machine['step'] = (state, input) =>
    realMachine.step(state, input.kind === 'answered' ? { ...input, response: null } : input);
  const found = replaceDying(4, 1, { machine: { ...realMachine, step } });
  expect(found.join()).toMatch(/some stay behind/);
});

test('a disk that forgets votes is caught: its seat signs twice', () => {
  const forgets = new Set(['votes'] as const);
  const chaos = { untilMs: 12_000, crashPerEffects: 80, triggerPercent: 60 };
  const found = [0, 1, 2].flatMap((seed) => {
    const one = { ...epochCaseOf(seed, 4), seats: 4, role: 'none', weather: 'lossy' } as const;
    return runEpochs(one, epochWorld(one, { forgets, chaos, skewMs: 300 })).violations;
  });
  expect(found.join('\n')).toMatch(/I10 equivocation/);
});

test('under rules 4 no honest seat is convicted, however often it crashes and starts again', () => {
  const chaos = { untilMs: 12_000, crashPerEffects: 20, triggerPercent: 40 };
  for (const seed of [0, 2, 4, 6]) {
    const one = { ...epochCaseOf(seed, 4), seats: 4, role: 'none', weather: 'lossy' } as const;
    const outcome = runEpochs(one, epochWorld(one, { version: 4, chaos, skewMs: 300 }));
    expect(outcome, `seed ${seed}`).toMatchObject({ violations: [], convictions: 0 });
  }
}, 60_000);
