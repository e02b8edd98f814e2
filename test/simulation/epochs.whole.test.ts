// Goal: while seats join and leave, there is one chain, every job ends, and no honest seat is
// penalized.
// Method: seeded worlds in which owners request seat changes, seats lie and machines crash. Planted
// faults must be caught.
import { expect, test } from 'vitest';
import { rounds } from '../support/effort.ts';
import { linesElsewhere } from '../support/spec/line-shares.ts';
import { reachEveryLine } from '../support/spec/lines.ts';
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
import { loadMachine } from './mutant.ts';

reachEveryLine('epochs', linesElsewhere('epochs', [[40, 45]]));

const seeds = Array.from({ length: rounds(24, 8) }, (_, seed) => seed);

test('worlds of 4 to 7 seats keep all invariants over 4 epochs', () => {
  const outcomes = seeds.map((seed) => {
    const one = { ...epochCaseOf(seed, 4), seats: 4 + (Math.floor(seed / 2) % 4) };
    const outcome = runEpochs(one, epochWorld(one, { newcomers: 2 }));
    expect(outcome.violations, JSON.stringify(one)).toEqual([]);
    return outcome;
  });
  expect(outcomes.filter(({ changes }) => changes > 0).length).toBeGreaterThan(seeds.length / 2);
  expect(outcomes.some(({ convictions }) => convictions > 0)).toBe(true);
});

test('conflicting votes, proposals or commits are each enough to slash a seat', () => {
  const topics = ['votes', 'proposals', 'statements', null] as const;
  expect(topics.map(convictionsFor)).toEqual([1, 1, 1, 0]);
});

test.each([0, 30, 60])(
  'recovers when all nodes crash %i effects into an epoch change',
  (effects) => {
    expect(crashAtBoundary(effects, 'all')).toEqual([]);
  },
);

test('the chain continues when 3 of 4 seats fail and are replaced one after another', () => {
  expect(replaceDying(4, 3)).toEqual([]);
});

test('outsiders that pay for seats and never start do not stop the chain', () => {
  expect(joinInAbsence()).toBeGreaterThan(10);
});

test('nodes stop repeating their accusations once the seat is slashed', () => {
  expect(repeatedAccusations()).toBe(0);
});

test('a node that cannot fetch final blocks is stuck in an old epoch', () => {
  const step: Machine['step'] = (state, input) =>
    realMachine.step(state, input.kind === 'answered' ? { ...input, response: null } : input);
  const found = replaceDying(4, 1, { machine: { ...realMachine, step } });
  expect(found.join()).toMatch(/some stay behind/);
});

test('a seat whose disk loses votes is caught equivocating', () => {
  const forgets = new Set(['votes'] as const);
  const chaos = { untilMs: 12_000, crashPerEffects: 80, triggerPercent: 60 };
  const found = [0, 1, 2].flatMap((seed) => {
    const one = { ...epochCaseOf(seed, 4), seats: 4, role: 'none', weather: 'lossy' } as const;
    return runEpochs(one, epochWorld(one, { forgets, chaos, skewMs: 300 })).violations;
  });
  expect(found.join('\n')).toMatch(/SIM10 equivocation/);
});

test('no honest seat is slashed, however often it crashes and restarts', () => {
  const chaos = { untilMs: 12_000, crashPerEffects: 20, triggerPercent: 40 };
  for (const seed of [0, 2, 4, 6]) {
    const one = { ...epochCaseOf(seed, 4), seats: 4, role: 'none', weather: 'lossy' } as const;
    const outcome = runEpochs(one, epochWorld(one, { chaos, skewMs: 300 }));
    expect(outcome, `seed ${seed}`).toMatchObject({ violations: [], convictions: 0 });
  }
});

test('an equivocator is slashed, but not if nobody submits the evidence', async () => {
  const calm = { weather: 'calm', crashes: false } as const;
  const one = { ...calm, seed: 0, epochs: 4, seats: 6, role: 'equivocating' } as const;
  expect(runEpochs(one)).toMatchObject({ violations: [], convictions: 1 });
  const cut = {
    file: 'replica/evidence.ts',
    text: 'insertTransaction(transactions, signed, true, undefined, claim);',
    by: '',
  };
  const world = epochWorld(one, { machine: await loadMachine([cut]) });
  expect(runEpochs(one, world).violations.join()).toMatch(/evidence: /);
});

/**
 * Delivers each proposal again just after its epoch has ended, as a queue of validated gossip can. Returns
 * their number, and throws as soon as a node keeps one.
 */
function lateProposals(inner: Machine): number {
  let delivered = 0;
  const queues = new WeakMap<object, Parameters<Machine['step']>[1][]>();
  const step: Machine['step'] = (state, input) => {
    const { epoch } = state.rules.ledger;
    if (input.kind === 'heard' && input.topic === 'proposals')
      queues.set(state, [...(queues.get(state) ?? []), input]);
    const effects = [...inner.step(state, input).effects];
    if (state.rules.ledger.epoch === epoch) return { state, effects };
    for (const late of queues.get(state) ?? []) {
      effects.push(...inner.step(state, { ...late, now: input.now }).effects);
      delivered += 1;
    }
    queues.delete(state);
    if ([...state.tree.values()].some(({ header }) => header.epoch === epoch))
      throw new Error('a late proposal was kept');
    return { state, effects };
  };
  for (const seed of [0, 4]) {
    const one = { ...epochCaseOf(seed, 4), seats: 4, weather: 'shuffled', role: 'none' } as const;
    runEpochs(one, epochWorld(one, { newcomers: 1, machine: { ...inner, step } }));
  }
  return delivered;
}

test('a proposal that waited in a queue does not enter the next epoch', async () => {
  expect(lateProposals(realMachine)).toBeGreaterThan(0);
  const cut = {
    file: 'replica/tree.ts',
    text: ' || header.epoch !== state.rules.ledger.epoch',
    by: '',
  };
  const twin = await loadMachine([cut]);
  expect(() => lateProposals(twin)).toThrow('a late proposal was kept');
});
