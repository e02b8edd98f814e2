/** Measure how long messages to machines take, against jobs of the same network. */

import { nativeKeys } from '../../node/base/crypto.ts';
import { type MachineAccount, openAccount } from '../../node/client/machines/machines.ts';
import { localNode } from '../../node/embedded/local-node.ts';
import { devAccountSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { buildMachine } from '../../test/support/machines/programs.ts';
import { primesJob, runJob } from '../jobs/job.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { paired, take } from '../support/measure.ts';
import { type MeasuredNetwork, startMeasured } from '../support/network.ts';

const hopCount = 4;

async function run(effort: Effort): Promise<readonly Row[]> {
  const counter = await buildMachine('programs/templates/machine/source');
  const rows: Row[] = [];
  for (const seats of [4, 7]) {
    const network = await startMeasured({ seats });
    try {
      const account = await openAccount({
        node: localNode(network).node,
        keys: nativeKeys(devAccountSeed(1)),
      });
      await account.create('counter', counter);
      rows.push(await latencyRow(network, account, effort.runs(21)));
      if (seats === 4) rows.push(await hopRow(account, effort.runs(5)));
    } finally {
      await network.stop();
    }
  }
  return rows;
}

async function latencyRow(
  network: MeasuredNetwork,
  account: MachineAccount,
  runs: number,
): Promise<Row> {
  const [sends, jobs]: [number[], number[]] = [[], []];
  for (let run = 0; run <= runs; run++) {
    sends.push((await take(() => account.send('counter', 'add', 1))).ms);
    jobs.push((await runJob(network, primesJob(1))).settledMs);
  }
  const what = `n = ${network.nodes.length}: send to final answer`;
  return paired(what, 'ms', sends.slice(1), { name: 'a job', values: jobs.slice(1) });
}

/** A lookup through a chain of registries, less one in the last of them. */
async function hopRow(account: MachineAccount, runs: number): Promise<Row> {
  const registry = await buildMachine('programs/machines/registry/source');
  await inFlight(hopCount + 1, (at) => account.create(`r${at}`, registry));
  await inFlight(hopCount, (at) =>
    account.send(`r${at + 1}`, 'parent', { $capability: `r${at}` }, { capabilities: 'any' }),
  );
  await account.send('r0', 'register', { name: 'a', service: 1 });
  const lookUp = async (from: number): Promise<number> => {
    const { ms, value } = await take(() => account.send(`r${from}`, 'lookup', { name: 'a' }));
    check(value, 1);
    return ms;
  };
  const [hops, sends]: [number[], number[]] = [[], []];
  for (let run = 0; run < runs; run++) {
    sends.push(await lookUp(0));
    hops.push(((await lookUp(hopCount)) - sends[run]!) / hopCount);
  }
  return paired('n = 4: a hop from machine to machine', 'ms', hops, {
    name: 'send to answer',
    values: sends,
  });
}

function inFlight(count: number, act: (at: number) => Promise<unknown>): Promise<unknown> {
  return Promise.all(Array.from({ length: count }, (_, at) => act(at)));
}

function check(found: unknown, expected: number): void {
  if (found !== expected) throw new Error(`expected ${expected}, found ${found}`);
}

export const machines: Benchmark = {
  name: 'machines',
  question: 'How long does a message to a counter in TypeScript take?',
  run,
};
