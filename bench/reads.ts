/** Measure what a read without a turn costs its reader and its node, as nodes are added. */
import { wait } from '../node/async.ts';
import { createClient } from '../node/client/http.ts';
import { openAccount } from '../node/client/machines.ts';
import { devTrust } from '../protocol/receipt/trust.ts';
import { usualRules } from '../protocol/versions.ts';
import { type Fleet, startFleet } from '../test/support/fleet.ts';
import { buildMachine } from '../test/support/machine-programs.ts';
import type { Benchmark, Effort, Row } from './benchmark.ts';
import { keepUp } from './load.ts';
import { paired, processCpuMs, selfCpuMs, spread } from './measure.ts';

const seatCount = 4;
const roundMs = 1_000;
const flight = 12;

type Round = { readonly reads: number; readonly seconds: number; readonly cpuMs: number[] };

/** Reads as a user does. Returns the cost of that, and the paths that one read requests. */
async function realReads(fleet: Fleet, runs: number) {
  let paths: string[] = [];
  const { url } = fleet.client(0);
  const noting = (asked: string, init: RequestInit): Promise<Response> => {
    paths.push(asked.slice(new URL(url).origin.length));
    return fetch(asked, init);
  };
  const account = await openAccount({ node: createClient({ url, fetch: noting }) });
  await account.create('counter', await buildMachine('programs/template-machine/source'));
  await account.send('counter', 'add', 7);
  const costs: number[] = [];
  for (let run = -2; run < runs; run++) {
    let count: unknown;
    const before = selfCpuMs();
    paths = [];
    await account.send('counter', 'tell', null, {
      ...{ mayAsk: true, trust: devTrust },
      asked: ({ answer }) => {
        count = answer;
      },
    });
    if (count !== 7) throw new Error('a read had a turn, or a wrong answer');
    if (run >= 0) costs.push(selfCpuMs() - before);
  }
  const note = `${paths.length} requests`;
  return {
    paths,
    row: { what: 'a read: processor time of the reader', unit: 'ms', figure: spread(costs), note },
  };
}

/** Repeats the requests of a read at the first nodes in turns; with none, only waits. */
async function round(fleet: Fleet, paths: readonly string[], serving: number): Promise<Round> {
  const meter = () => fleet.machines.map(({ seat }) => processCpuMs(fleet.pid(seat)));
  const read = async (turn: number): Promise<void> => {
    for (const path of paths) {
      const response = await fetch(
        `http://127.0.0.1:${fleet.machines[turn % serving]!.ports.api}${path}`,
      );
      await response.arrayBuffer();
      if (!response.ok) throw new Error(`${path} has status ${response.status}`);
    }
  };
  const [before, startMs] = [meter(), performance.now()];
  const reads = await (serving === 0 ? wait(roundMs).then(() => 0) : keepUp(flight, roundMs, read));
  const seconds = (performance.now() - startMs) / 1_000;
  return { reads, seconds, cpuMs: meter().map((ms, at) => ms - before[at]!) };
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

function rateRows(serving: number, done: readonly Round[]): readonly Row[] {
  const what = `served by ${serving}: reads`;
  const own = done.map(({ reads, cpuMs }) => (1_000 * reads) / sum(cpuMs.slice(0, serving)));
  return [
    { what: `${what} in a processor-second of a node`, unit: 'reads', figure: spread(own) },
    { what, unit: '/s', figure: spread(done.map(({ reads, seconds }) => reads / seconds)) },
  ];
}

async function run(effort: Effort): Promise<readonly Row[]> {
  const fleet = await startFleet(seatCount, { rules: usualRules });
  try {
    const { paths, row } = await realReads(fleet, effort.runs(9));
    const rounds = async (...servings: readonly number[]): Promise<Round[][]> => {
      const done = servings.map((): Round[] => []);
      // For the compiler.
      for (let left = 2; left > 0; left--) await round(fleet, paths, servings.at(-1)!);
      for (let left = effort.runs(3); left > 0; left--)
        for (const [at, serving] of servings.entries())
          done[at]!.push(await round(fleet, paths, serving));
      return done;
    };
    // First, while the others have nothing to compile or to collect from reads of their own.
    const [idle, one] = await rounds(0, 1);
    const [two, all] = await rounds(2, seatCount);
    const others = (done: readonly Round[]): number[] =>
      done.map(({ cpuMs, seconds }) => sum(cpuMs.slice(1)) / (seatCount - 1) / seconds);
    const peer = { name: 'without reads', values: others(idle!) };
    return [
      row,
      ...[...rateRows(1, one!), ...rateRows(2, two!), ...rateRows(seatCount, all!)],
      paired('served by 1: processor time of another node', 'ms/s', others(one!), peer),
    ];
  } finally {
    await fleet.remove();
  }
}

export const reads: Benchmark = {
  name: 'reads',
  question: 'What does a read without a turn cost, and who works for it?',
  run,
};
