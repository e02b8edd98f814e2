/** Measure messages to machines beside jobs of the same network. */
import { fileURLToPath } from 'node:url';
import { localNode } from '../node/client/local-node.ts';
import { openAccount } from '../node/client/machines.ts';
import { nativeKeys, nativeSha256 } from '../node/crypto.ts';
import { buildProgram } from '../node/program/build.ts';
import { installSha256 } from '../protocol/crypto/hash.ts';
import { machineRules } from '../protocol/params.ts';
import { devAccountSeed } from '../protocol/receipt/dev.ts';
import type { Benchmark, Effort, Row } from './benchmark.ts';
import { primesWish, putJob } from './job.ts';
import { paired, take, wall } from './measure.ts';
import { startMeasured } from './network.ts';

/** Messages in flight: as many transactions as a pool keeps of one account. */
const together = 64;

async function run(effort: Effort): Promise<readonly Row[]> {
  installSha256(nativeSha256);
  const source = fileURLToPath(new URL('../programs/template-machine/source', import.meta.url));
  const counter = await buildProgram({
    name: 'counter',
    version: '1',
    language: 'ts',
    cut: { kind: 'whole' },
    sources: [source],
    entry: 'program.ts',
  });
  return [...(await rowsOf(4, counter, effort)), ...(await rowsOf(7, counter, effort))];
}

async function rowsOf(seats: number, counter: Uint8Array, effort: Effort): Promise<readonly Row[]> {
  const network = await startMeasured({ seats, rules: machineRules });
  try {
    const account = await openAccount({
      node: localNode(network).node,
      keys: nativeKeys(devAccountSeed(1)),
    });
    await account.create('counter', counter);
    const add = () => account.send('counter', 'add', 1);
    const [single, jobs, many]: [number[], number[], number[]] = [[], [], []];
    await add();
    await putJob(network, primesWish(1));
    for (let run = 0; run < effort.runs(9); run++) {
      single.push(...wall([await take(add)]));
      jobs.push((await putJob(network, primesWish(1))).settledMs);
    }
    for (let run = 0; run < effort.runs(3); run++)
      many.push(...wall([await take(() => Promise.all(Array.from({ length: together }, add)))]));
    if ((await add()) !== 2 + single.length + together * many.length)
      throw new Error('the count is wrong');
    return [
      paired(`n = ${seats}: send to final answer`, 'ms', single, { name: 'a job', values: jobs }),
      paired(
        `n = ${seats}: ${together} in flight to one machine`,
        'messages/s',
        many.map((ms) => (1_000 * together) / ms),
        {
          name: 'one at a time',
          values: single.slice(-many.length).map((ms) => 1_000 / ms),
        },
      ),
    ];
  } finally {
    await network.stop();
  }
}

export const machines: Benchmark = {
  name: 'machines',
  question: 'How fast is a counter in TypeScript?',
  run,
};
