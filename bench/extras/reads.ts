/** Measure what a read without a turn costs its reader, and how many are served as nodes are added. */
import { createClient } from '../../node/client/http/http.ts';
import { openAccount } from '../../node/client/machines/machines.ts';
import { devTrust } from '../../protocol/receipt/trust/trust.ts';
import { defaultRules } from '../../protocol/versions.ts';
import { buildMachine } from '../../test/support/machines/programs.ts';
import { type Fleet, startFleet } from '../../test/support/nodes/process-network.ts';
import { keepUp } from '../network/load.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { paired, selfCpuMs, spread } from '../support/measure.ts';

const seatCount = 4;
const roundMs = 2_500;
/** Reads that each serving node has in flight, and milliseconds for which it runs at a time. */
const flight = 6;
const sliceMs = 25;

/** Reads as a user does. Returns the cost of that, and the paths that one read requests. */
async function realReads(fleet: Fleet, runs: number) {
  let paths: string[] = [];
  const { url } = fleet.client(0);
  const noting = (asked: string, init: RequestInit): Promise<Response> => {
    paths.push(asked.slice(new URL(url).origin.length));
    return fetch(asked, init);
  };
  const account = await openAccount({ node: createClient({ url, fetch: noting }) });
  await account.create('counter', await buildMachine('programs/templates/machine/source'));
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

/** Lets one node run at a time, so that each has a computer of its own with a quarter of a core. */
function takeTurns(fleet: Fleet): () => void {
  const signal = (seat: number, name: NodeJS.Signals) => process.kill(fleet.pid(seat), name);
  let running = 0;
  for (let seat = 1; seat < seatCount; seat++) signal(seat, 'SIGSTOP');
  const timer = setInterval(() => {
    signal(running, 'SIGSTOP');
    running = (running + 1) % seatCount;
    signal(running, 'SIGCONT');
  }, sliceMs);
  return () => {
    clearInterval(timer);
    for (let seat = 0; seat < seatCount; seat++) signal(seat, 'SIGCONT');
  };
}

/** Reads a second: the requests of one read, again and again at each of the first nodes. */
async function rate(fleet: Fleet, paths: readonly string[], serving: number): Promise<number> {
  const readAt = (port: number) => async (): Promise<void> => {
    for (const path of paths) {
      const response = await fetch(`http://127.0.0.1:${port}${path}`);
      await response.arrayBuffer();
      if (!response.ok) throw new Error(`${path} has status ${response.status}`);
    }
  };
  const startMs = performance.now();
  const counts = await Promise.all(
    fleet.machines.slice(0, serving).map(({ ports }) => keepUp(flight, roundMs, readAt(ports.api))),
  );
  return (1_000 * counts.reduce((a, b) => a + b)) / (performance.now() - startMs);
}

async function run(effort: Effort): Promise<readonly Row[]> {
  const fleet = await startFleet(seatCount, { rules: defaultRules });
  let release = (): void => {};
  try {
    const { paths, row } = await realReads(fleet, effort.runs(9));
    // For the compiler.
    for (let left = 3; left > 0; left--) await rate(fleet, paths, seatCount);
    release = takeTurns(fleet);
    const servings = [1, 2, seatCount];
    const rates = servings.map((): number[] => []);
    for (let left = effort.runs(3); left > 0; left--)
      for (const [at, serving] of servings.entries())
        rates[at]!.push(await rate(fleet, paths, serving));
    const one = { name: 'by one', values: rates[0]! };
    return [
      row,
      ...[1, 2].map((at) => paired(`reads served by ${servings[at]} nodes`, '/s', rates[at]!, one)),
    ];
  } finally {
    release();
    await fleet.remove();
  }
}

export const reads: Benchmark = {
  name: 'reads',
  question: 'What does a read without a turn cost, and do more nodes serve more of them?',
  run,
};
