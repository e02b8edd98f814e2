/** Measure jobs and messages a second on four processes, beside another checkout, and under overload. */
import { resolve } from 'node:path';
import { packageRoot } from '../../test/support/cli/anwansi-process.ts';
import { buildMachine } from '../../test/support/machines/programs.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { type Checkout, startCheckout } from '../support/checkout.ts';
import { exactly, paired, spread, take } from '../support/measure.ts';

const machineCount = 100;
const roundMs = 4_000;
/** Jobs in flight, beyond which no more are settled in a second. */
const saturating = 64;

type Act = (turn: number) => Promise<unknown>;

/** Keeps so many under way for a time, and waits for the last. Returns how many there were. */
export async function keepUp(flight: number, ms: number, act: Act): Promise<number> {
  const untilMs = performance.now() + ms;
  let turn = 0;
  const work = async (): Promise<void> => {
    do await act(turn++);
    while (performance.now() < untilMs);
  };
  await Promise.all(Array.from({ length: flight }, work));
  return turn;
}

export async function rateOf(flight: number, ms: number, act: Act): Promise<number> {
  const taken = await take(() => keepUp(flight, ms, act));
  return (1_000 * taken.value) / taken.ms;
}

/** Rounds of ours and of the peer in turns, after one for the compiler. */
async function inTurns(
  what: string,
  unit: string,
  runs: number,
  rounds: (() => Promise<number>)[],
): Promise<Row> {
  const figures = rounds.map((): number[] => []);
  for (let run = 0; run <= runs; run++)
    for (const [at, round] of rounds.entries()) figures[at]!.push(await round());
  const [own, values] = figures.map((all) => all.slice(1));
  if (values === undefined) return { what, unit, figure: spread(own!) };
  return paired(what, unit, own!, { name: 'the release', values });
}

function rateRow(what: string, flight: number, runs: number, acts: Act[]): Promise<Row> {
  const rounds = acts.map((act) => () => rateOf(flight, roundMs, act));
  return inTurns(`${what}, ${flight} in flight`, '/s', runs, rounds);
}

async function blockMs({ meter }: Checkout, act: Act): Promise<number> {
  const before = await meter();
  await keepUp(1, roundMs, act);
  const { height, cpuMs } = await meter();
  return (cpuMs - before.cpuMs) / (height - before.height) / 4;
}

async function withCheckouts(
  roots: readonly string[],
  use: (all: readonly Checkout[]) => Promise<readonly Row[]>,
): Promise<readonly Row[]> {
  const all: Checkout[] = [];
  try {
    for (const root of roots) all.push(await startCheckout(root));
    return await use(all);
  } finally {
    await Promise.all(all.map(({ stop }) => stop()));
  }
}

async function rates(effort: Effort): Promise<readonly Row[]> {
  const peer = process.env.BENCH_RELEASED;
  const counter = await buildMachine('programs/templates/machine/source');
  const runs = effort.runs(3);
  return withCheckouts([packageRoot, ...(peer ? [resolve(peer)] : [])], async (all) => {
    const jobs = all.map(({ job }) => job);
    const rows = [
      await rateRow('small jobs', 1, runs, jobs),
      await rateRow('small jobs', 32, runs, jobs),
    ];
    const sent = all.map(() => 0);
    const toOne = all.map(({ account }, at) => () => {
      sent[at]!++;
      return account.send('one', 'add', 1);
    });
    for (const { account } of all) await account.create('one', counter);
    rows.push(await rateRow('messages to one machine', 50, runs, toOne));
    const blocks = all.map((one, at) => () => blockMs(one, toOne[at]!));
    rows.push(await inTurns('a block for one node, one message in flight', 'ms', runs, blocks));
    for (const [at, { account }] of all.entries()) {
      if ((await account.send('one', 'tell')) !== sent[at]) throw new Error('a counter is wrong');
      for (let first = 0; first < machineCount; first += 25)
        await keepUp(25, 0, (turn) => account.create(`m${first + turn}`, counter));
    }
    const toMany = all.map(
      ({ account }) =>
        (turn: number) =>
          account.send(`m${turn % machineCount}`, 'add', 1),
    );
    return [...rows, await rateRow(`messages to ${machineCount} machines`, 50, runs, toMany)];
  });
}

/** A job that was acknowledged and is not settled ends the benchmark. */
function overloaded(effort: Effort): Promise<readonly Row[]> {
  return withCheckouts([packageRoot], async ([network]) => {
    const { job, peakMb } = network!;
    await rateOf(saturating, 2 * roundMs, job);
    const [peak, twice, eightfold]: [number[], number[], number[]] = [[], [], []];
    const memories = [await peakMb()];
    for (let run = 0; run < effort.runs(4); run++) {
      peak.push(await rateOf(saturating, roundMs, job));
      twice.push(await rateOf(2 * saturating, roundMs, job));
      eightfold.push(await rateOf(8 * saturating, 3 * roundMs, job));
      memories.push(await peakMb());
    }
    const values = peak.map((rate, run) => Math.max(rate, twice[run]!));
    const name = `the better of ${saturating} and ${2 * saturating} in flight`;
    return [
      {
        ...paired(`small jobs, ${8 * saturating} in flight`, '/s', eightfold, { name, values }),
        note: 'all were settled',
      },
      {
        what: 'peak memory of the largest validator',
        unit: 'MB',
        figure: exactly(memories.at(-1)!),
        note: `before the first overload, and after each: ${memories.map(Math.round).join(', ')}`,
      },
    ];
  });
}

export const load: Benchmark = {
  name: 'load',
  question: 'How many small jobs and messages do four validator processes take in a second?',
  run: rates,
};

export const overload: Benchmark = {
  name: 'overload',
  question: 'What do they still settle at eight times the load that saturates them?',
  run: overloaded,
};
