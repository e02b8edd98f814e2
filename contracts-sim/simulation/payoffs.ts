/** What honest, lazy, copying and lying seats earn under a contract: `npm run payoffs`. */

import { paidWork } from '../../protocol/ledger/jobs/jobs.ts';
import { planFor } from '../../protocol/sampling/plan.ts';
import { cast, type Habit, play } from '../../test/simulation/habits.ts';
import { truth } from '../../test/support/lane/scene.ts';
import type { Contracts } from '../contracts.ts';
import { fees } from '../fees.ts';

const strategies = { honest: 'honest', lazy: 'guesser', copying: 'copier', lying: 'liar' } as const;
export type Strategy = keyof typeof strategies;

/** Averages in tokens over all lanes, including those for which the seat was not drawn. */
export type Payoff = { readonly pay: number; readonly cost: number; readonly net: number };

/** With this fee, the fuel of a simulated lane pays 100 tokens. */
const fee = 100_000n;
/** What running the program costs a seat. */
const executionCost = 50;
const plan = planFor({ seats: 7, adversarial: 2, lossExponent: 9, skippedViews: 0 });

/**
 * What one of seven seats earns with a strategy, if `liars` of the others report the same lie and the
 * rest are honest. Every strategy gets the same draws.
 */
export function payoff(
  contracts: Contracts,
  strategy: Strategy,
  liars: number,
  lanes: number,
): Payoff {
  let [pay, cost] = [0, 0];
  for (let run = 0; run < lanes; run++) {
    const others: Habit[] = cast(plan.seats - 1, run, ['liar', liars], ['honest', plan.seats]);
    let worked = false;
    const onWork = (seat: number): void => {
      worked ||= seat === 0;
    };
    const { lane, rules } = play({ plan, habits: [strategies[strategy], ...others], run, onWork });
    // One item at its fuel limit. A lane without a result then pays for its commits in full, the
    // maximum.
    const job = { ...rules, lane: 0, lanes: 1, subtasks: 1, items: 1, fuelItem: truth.mapFuel };
    const escrow = contracts.escrow({ ...job, fee });
    const outcome = lane.outcome === 'accepted' ? 'settled' : 'expired';
    const { payments } = contracts.settle({ outcome, fee, escrow, work: paidWork(lane, job) });
    pay += Number(payments.find(({ seat }) => seat === 0)?.tokens ?? 0n);
    if (worked) cost += executionCost;
  }
  return { pay: pay / lanes, cost: cost / lanes, net: (pay - cost) / lanes };
}

export function printPayoffs(): void {
  const lanes = 2_000;
  console.log(
    `Tokens per lane for one of 7 seats, over ${lanes} lanes. Three must agree; a counted execution ` +
      `is paid 100 and costs ${executionCost}.`,
  );
  for (const liars of [0, 1, 2]) {
    console.log(`\nbeside ${liars} lying seats`.padEnd(23), '  pay   cost    net');
    for (const strategy of Object.keys(strategies) as Strategy[]) {
      const figures = Object.values(payoff(fees, strategy, liars, lanes));
      console.log(strategy.padEnd(20), ...figures.map((one) => one.toFixed(1).padStart(6)));
    }
  }
}

if (import.meta.main) printPayoffs();
