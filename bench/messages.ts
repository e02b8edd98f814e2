/** Measure messages a second to machines on four validator processes, against PBFT and etcd. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createExecutor } from '../node/sandbox/executor/pool.ts';
import { packageRoot } from '../test/support/cli/anwansi-process.ts';
import { buildMachine } from '../test/support/machines/programs.ts';
import type { Benchmark, Effort, Row } from './benchmark.ts';
import { startCheckout } from './checkout.ts';
import { hasEtcd, startEtcd } from './etcd.ts';
import { keepUp, rateOf } from './load.ts';
import { paired } from './measure.ts';
import { startTextbook } from './pbft.ts';

const machineCount = 100;
const roundMs = 4_000;
const flights = [50, 500];

/** Rates of each in turns, after one round for the compiler. */
async function inTurns<K extends string>(
  runs: number,
  rounds: Readonly<Record<K, () => Promise<number>>>,
): Promise<Record<K, number[]>> {
  const names = Object.keys(rounds) as K[];
  const rates = Object.fromEntries(names.map((name) => [name, [] as number[]])) as Record<
    K,
    number[]
  >;
  for (let run = 0; run <= runs; run++)
    for (const name of names) {
      const rate = await rounds[name]();
      if (run > 0) rates[name].push(rate);
    }
  return rates;
}

async function run(effort: Effort): Promise<readonly Row[]> {
  const counter = await buildMachine('programs/template-machine/source');
  const scratch = await mkdtemp(join(tmpdir(), 'anwansi-textbook-'));
  const executor = await createExecutor({ readable: [scratch] });
  const peer = (isBatched: boolean) =>
    startTextbook({ seats: 4, executor, scratch, isBatched }, counter);
  const [single, batched] = [await peer(false), await peer(true)];
  const { account, stop } = await startCheckout(packageRoot);
  try {
    for (let first = 0; first < machineCount; first += 25)
      await keepUp(25, 0, (turn) => account.create(`m${first + turn}`, counter));
    const sent = new Array<number>(machineCount).fill(0);
    const send = (at: number) => {
      sent[at]!++;
      return account.send(`m${at}`, 'add', 1);
    };
    await keepUp(machineCount, 0, send);
    const rows: Row[] = [];
    for (const flight of flights) {
      const rates = await inTurns(effort.runs(3), {
        one: () => rateOf(flight, roundMs, () => send(0)),
        many: () => rateOf(flight, roundMs, (turn) => send(turn % machineCount)),
        single: async () => flight * (await rateOf(1, roundMs / 2, () => single.add(flight))),
        batched: async () => flight * (await rateOf(1, roundMs / 2, () => batched.add(flight))),
      });
      const peers = [
        { name: 'PBFT, step by step', values: rates.single },
        { name: 'PBFT, 64 steps at once', values: rates.batched },
        ...(hasEtcd && flight === flights[0] ? [await etcdPeer(rates.one.length)] : []),
      ];
      for (const [to, own] of [
        ['one machine', rates.one],
        [`${machineCount} machines`, rates.many],
      ] as const)
        rows.push(...peers.map((one) => paired(`to ${to}, ${flight} in flight`, '/s', own, one)));
    }
    const told = await Promise.all(sent.map((_, at) => account.send(`m${at}`, 'tell')));
    if (`${told}` !== `${sent}`) throw new Error('a counter is wrong');
    return rows;
  } finally {
    await Promise.all([stop(), single.stop(), batched.stop()]);
    await executor.close();
    await rm(scratch, { recursive: true, force: true });
  }
}

/** Transactions on one key conflict, so more in flight would only be repeated. */
async function etcdPeer(runs: number) {
  const { increment, stop } = await startEtcd(4);
  const { values } = await inTurns(runs, {
    values: () => rateOf(1, roundMs / 2, increment),
  }).finally(stop);
  return { name: 'etcd, one transaction at a time', values };
}

export const messages: Benchmark = {
  name: 'messages',
  question:
    'How many messages a second do machines take, against a counter that all seats execute?',
  run,
};
