// Goal: under `fees`, no seat earns more by guessing, copying or lying than by working.
// Method: the same seeded draws for each strategy. Without pay, or with too many liars, the claim
// fails.
import { expect, test } from 'vitest';
import { fees } from '../../contracts-sim/fees.ts';
import { none } from '../../contracts-sim/none.ts';
import { payoff } from '../../contracts-sim/simulation/payoffs.ts';

const lanes = 100;

test('honest work earns most while the liars are within the bound', () => {
  for (const liars of [0, 1]) {
    const { net } = payoff(fees, 'honest', liars, lanes);
    expect(net).toBeGreaterThan(0);
    expect(payoff(fees, 'copying', liars, lanes).net).toBeLessThanOrEqual(net);
    expect(payoff(fees, 'lazy', liars, lanes).net).toBe(0);
    expect(payoff(fees, 'lying', liars, lanes).net).toBe(0);
  }
});

test('without pay, work is a loss; beyond the bound, a lie is paid', () => {
  expect(payoff(none, 'honest', 0, lanes).net).toBeLessThan(payoff(none, 'lazy', 0, lanes).net);
  expect(payoff(fees, 'lying', 2, lanes).net).toBeGreaterThan(0);
});
