/**
 * The command `demo`: shows on one screen how a state transition is split, signed and aggregated.
 *
 * It starts an embedded network in which one validator reports wrong results. `transition.ts` applies a
 * bulk batch to a table, while `scan.ts` adds up another and `jobs.ts` runs three stateless jobs. Then
 * another validator stops, and `payments.ts` runs a group of transactions. `check.ts` verifies their proofs
 * and receipts offline. This file prints what they recorded.
 */

import type { JobSplit } from '../../client/split/shapes.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { startProgress } from '../frame/output.ts';
import { developmentCaveat } from '../job/print-summary.ts';
import type { DemoResults } from './jobs.ts';
import type { DemoPayments } from './payments.ts';
import type { DemoScan } from './scan.ts';
import type { DemoTransition } from './transition.ts';

/** Six seats make three lanes of two, so both faulty seats are always drawn. */
const seatCount = 6;
const liar = seatCount - 1;
const stopped = liar - 1;
/** All seats share this computer, so drawing more of them cannot help a lane that is slow. */
const ampleWindows = { commitWindowMs: 30_000, revealWindowMs: 30_000 };

export const demo = defineCommand({
  name: 'demo',
  summary: 'Split payments among validators, outvote a liar, and verify the result.',
  examples: [
    [
      'anwansi demo',
      'Start six validators, and run payments, a bulk batch, a scan and three jobs.',
    ],
  ],
  run: async (context) => {
    const { embeddedConnection, startNetwork } = await import('../job/embedded-network.ts');
    const { primesBelow, runJobs } = await import('./jobs.ts');
    const { preparePayments } = await import('./payments.ts');
    const { runScan } = await import('./scan.ts');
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
    const [pay, transition, scan, results] = await Promise.all([
      preparePayments(connection, context),
      runTransition(connection, context),
      runScan(connection, context),
      runJobs(connection, withoutProgress(context)),
    ]);
    // Only now, because the lanes of a stateless job wait for every drawn validator.
    output.note(`Stopping validator ${stopped}.`);
    await network.nodes[stopped]!.stop();
    const payments = await pay();
    const lines = [
      ...paymentLines(payments, splitLines(payments.split, conflictLines)),
      ...otherLines(transition, scan, results, primesBelow),
    ];
    const { primes, words } = results;
    output.result({ primes, words, transition, scan, payments }, lines.join('\n'));
    output.note(developmentCaveat);
  },
});

function withoutProgress(context: Context): Context {
  return { ...context, output: { ...context.output, progress: () => startProgress(null, false) } };
}

function paymentLines(
  { count, groups, loss, row, tampered }: DemoPayments,
  split: readonly string[],
): readonly string[] {
  return [
    `Transition ${groups} of a table runs ${count} payments, each with a fraud check. It is split`,
    'into parts. Each line below is a lane: validators are drawn at random until two',
    'of them sign the same result.',
    '',
    ...split,
    `             With one liar, that meets the requested error probability, ${loss}.`,
    `offline      Merkle proof of ${row.key} = ${JSON.stringify(row.value)}: ${row.verdict.toUpperCase()}`,
    `             the same proof with one byte changed: ${tampered.verdict.toUpperCase()} (${tampered.code})`,
    '',
  ];
}

function conflictLines({ profile }: JobSplit): readonly string[] {
  return profile
    ? [`${profile.conflicts} payments conflicted with another part, so the merge ran them again.`]
    : [];
}

function otherLines(
  { accounts, lanes }: DemoTransition,
  scan: DemoScan,
  { rain, primes, words }: DemoResults,
  primesBelow: number,
): readonly string[] {
  const partCount = lanes.flatMap(({ parts }) => parts).length;
  return [
    'Bulk operations, scans and jobs are split too. These were also verified offline:',
    `  interest on ${accounts.toLocaleString('en')} accounts, in ${partCount} parts that merge in any order`,
    `  a scan of ${scan.accounts.toLocaleString('en')} accounts, in ${scan.parts} parts: ${scan.cents.toLocaleString('en')} cents in all`,
    `  SQL, Seattle's rain (NOAA), ${rain[0]?.[0]} to ${rain.at(-1)?.[0]}: ${rain.map(([, mm]) => mm).join(', ')} mm`,
    `  primes below ${primesBelow}: ${primes}; words in the specification: ${words}`,
  ];
}
