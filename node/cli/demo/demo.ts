/**
 * The command `demo`: shows on one screen how a state transition is split, signed and aggregated.
 *
 * It starts an embedded network in which one validator reports wrong results. `transition.ts` applies a
 * bulk batch to a table, while `jobs.ts` runs three stateless jobs. `check.ts` verifies their proofs and
 * receipts offline. This file prints what they recorded.
 */

import { type Context, defineCommand } from '../frame/command.ts';
import { startProgress } from '../frame/output.ts';
import { developmentCaveat } from '../job/print-summary.ts';
import type { DemoResults } from './jobs.ts';
import type { DemoTransition } from './transition.ts';

/** Six seats make three lanes of two, so the dishonest seat is always drawn. */
const seatCount = 6;
const liar = seatCount - 1;
/** All seats share this computer, so drawing more of them cannot help a lane that is slow. */
const ampleWindows = { commitWindowMs: 30_000, revealWindowMs: 30_000 };

export const demo = defineCommand({
  name: 'demo',
  summary: 'Split a state transition among validators, outvote a liar, and verify the result.',
  examples: [['anwansi demo', 'Start six validators, apply a batch, and run three jobs.']],
  run: async (context) => {
    const { embeddedConnection, startNetwork } = await import('../job/embedded-network.ts');
    const { primesBelow, runJobs } = await import('./jobs.ts');
    const { runTransition } = await import('./transition.ts');
    const { splitLines } = await import('../table/split-lines.ts');
    const { output } = context;
    output.note(
      `Starting ${seatCount} validators on libp2p gossipsub. Validator ${liar} lies about every result.`,
    );
    const network = await startNetwork(
      {
        seats: seatCount,
        faulty: 1,
        fault: 'wrong-result',
        seed: null,
        seatsCheckLaws: false,
        overLibp2p: true,
        parameters: ampleWindows,
      },
      context,
    );
    const connection = await embeddedConnection(network, context);
    const [{ transition, split }, results] = await Promise.all([
      runTransition(connection, context),
      runJobs(connection, withoutProgress(context)),
    ]);
    const lines = [
      ...transitionLines(transition, splitLines(split)),
      ...jobLines(results, primesBelow),
    ];
    output.result({ primes: results.primes, words: results.words, transition }, lines.join('\n'));
    output.note(developmentCaveat);
  },
});

function withoutProgress(context: Context): Context {
  return { ...context, output: { ...context.output, progress: () => startProgress(null, false) } };
}

function transitionLines(transition: DemoTransition, split: readonly string[]): readonly string[] {
  const { lanes, row, tampered } = transition;
  const accounts = transition.accounts.toLocaleString('en');
  const partCount = lanes.flatMap(({ parts }) => parts).length;
  return [
    `A transition pays interest on ${accounts} accounts. It is split into ${partCount} parts that`,
    'share no row, so their results merge in any order. Each line below is a lane:',
    'validators are drawn at random until two of them sign the same result.',
    '',
    ...split,
    `             With one liar, that meets the requested error probability, ${transition.loss}.`,
    `offline      Merkle proof of ${row.key} = ${JSON.stringify(row.value)}: ${row.verdict.toUpperCase()}`,
    `             the same proof with one byte changed: ${tampered.verdict.toUpperCase()} (${tampered.code})`,
    '',
  ];
}

function jobLines({ rain, primes, words }: DemoResults, primesBelow: number): readonly string[] {
  return [
    'Jobs without state are split likewise. Their receipts were verified offline:',
    `  SQL, Seattle's rain (NOAA), ${rain[0]?.[0]} to ${rain.at(-1)?.[0]}: ${rain.map(([, mm]) => mm).join(', ')} mm`,
    `  primes below ${primesBelow}: ${primes}; words in the specification: ${words}`,
  ];
}
