/** Measure messages to machines against jobs of the same network, etcd and PBFT. */

import { type MachineAccount, openAccount } from '../node/client/machines.ts';
import { nativeKeys } from '../node/crypto.ts';
import { localNode } from '../node/embedded/local-node.ts';
import { devAccountSeed } from '../protocol/receipt/dev.ts';
import { machineRules } from '../protocol/versions.ts';
import { buildMachine } from '../test/support/machine-programs.ts';
import type { Benchmark, Effort, Row } from './benchmark.ts';
import { hasEtcd, startEtcd } from './etcd.ts';
import { primesJob, runJob } from './job.ts';
import { paired, take } from './measure.ts';
import { type MeasuredNetwork, startMeasured } from './network.ts';
import { startTextbook } from './pbft.ts';

/** Messages in flight: fewer than the transactions that a pool keeps of one account. */
const together = 50;
const incrementCount = 1_000;
const machineCount = 100;
const hopCount = 4;

async function run(effort: Effort): Promise<readonly Row[]> {
  const counter = await buildMachine('programs/template-machine/source');
  const rows: Row[] = [];
  for (const seats of [4, 7]) {
    const network = await startMeasured({ seats, rules: machineRules });
    try {
      const account = await openAccount({
        node: localNode(network).node,
        keys: nativeKeys(devAccountSeed(1)),
      });
      await account.create('counter', counter);
      rows.push(await latencyRow(network, account, effort.runs(21)));
      if (seats === 4)
        rows.push(
          await hopRow(account, effort.runs(5)),
          ...(await rateRows(network, account, counter)),
        );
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
  const registry = await buildMachine('programs/registry/source');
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

async function rateRows(
  network: MeasuredNetwork,
  account: MachineAccount,
  counter: Uint8Array,
): Promise<readonly Row[]> {
  await account.send('counter', 'reset');
  const one = await rateOf(incrementCount, () =>
    inFlight(incrementCount, () => account.send('counter', 'add', 1)),
  );
  check(await account.send('counter', 'tell'), incrementCount);
  const against = (name: string, values: readonly number[]): Row =>
    paired(`n = 4: ${incrementCount} increments, ${together} in flight`, 'messages/s', one, {
      name,
      values,
    });
  const rows = [against('all seats execute', await textbookRate(network, counter))];
  if (hasEtcd) rows.push(against('etcd, one transaction at a time', await etcdRate()));
  await inFlight(machineCount, (at) => account.create(`m${at}`, counter), 16);
  const sends = 3 * machineCount;
  const many = await rateOf(sends, () =>
    inFlight(sends, (at) => account.send(`m${at % machineCount}`, 'add', 1)),
  );
  check(await account.send('m0', 'tell'), 3);
  return [
    ...rows,
    paired(`n = 4: ${sends} increments of ${machineCount} machines`, 'messages/s', many, {
      name: 'of one',
      values: one,
    }),
  ];
}

async function textbookRate(
  network: MeasuredNetwork,
  counter: Uint8Array,
): Promise<readonly number[]> {
  const { add, stop } = await startTextbook(network, counter);
  const batch = async (at: number) => check(await add(together), (at + 1) * together);
  return rateOf(incrementCount, () => inFlight(incrementCount / together, batch, 1)).finally(stop);
}

/** Transactions on one key conflict, so more in flight would only be repeated. */
async function etcdRate(): Promise<readonly number[]> {
  const { increment, stop } = await startEtcd(4);
  return rateOf(incrementCount, () => inFlight(incrementCount, increment, 1)).finally(stop);
}

async function rateOf(count: number, act: () => Promise<void>): Promise<readonly number[]> {
  return [(1_000 * count) / (await take(act)).ms];
}

async function inFlight(
  count: number,
  act: (at: number) => Promise<unknown>,
  width = together,
): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) await act(next++);
  };
  await Promise.all(Array.from({ length: width }, work));
}

function check(found: unknown, expected: number): void {
  if (found !== expected) throw new Error(`expected ${expected}, found ${found}`);
}

export const machines: Benchmark = {
  name: 'machines',
  question: 'How fast is a counter in TypeScript?',
  run,
};
