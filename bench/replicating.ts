/** Measure what replicating a collection costs a validator. */
import { wait } from '../node/async.ts';
import { storeOfDataDirectory } from '../node/collections/host.ts';
import { latest, webSocket } from '../node/collections/index.ts';
import { openNodePeer } from '../node/collections/node.ts';
import { defaultRules } from '../protocol/versions.ts';
import { type Fleet, startFleet } from '../test/support/nodes/process-network.ts';
import type { Benchmark, Effort, Row } from './benchmark.ts';
import { paired } from './measure.ts';
import { settle } from './processes.ts';
import { recordOf } from './transfers.ts';

const spellMs = 8_000;
const flight = 8;
const recordsPerSecond = 100;

async function jobsPerSecond(fleet: Fleet): Promise<number> {
  const start = performance.now();
  let jobs = 0;
  const submitter = async (): Promise<void> => {
    while (performance.now() - start < spellMs) await settle(fleet, jobs++);
  };
  await Promise.all(Array.from({ length: flight }, submitter));
  return (1_000 * jobs) / (performance.now() - start);
}

async function run(effort: Effort): Promise<readonly Row[]> {
  const fleet = await startFleet(4, { rules: defaultRules, started: [1, 2, 3] });
  const writer = openNodePeer();
  try {
    const own = openNodePeer({ store: storeOfDataDirectory(fleet.machines[0]!.paths) });
    await own.collection('records', latest).status();
    await own.close();
    const settings = { ANWANSI_COLLECTIONS_SERVE: 'true', ANWANSI_COLLECTIONS_PORT: '0' };
    Object.assign(process.env, settings);
    await fleet.start(0).finally(() => {
      for (const name of Object.keys(settings)) delete process.env[name];
    });
    writer.connect(webSocket(/collections (ws:\S+)/.exec(fleet.log(0))![1]!));
    const records = writer.collection('records', latest);
    let written = 0;
    const write = async (): Promise<void> => {
      const start = performance.now();
      for (let at = 0; at < (recordsPerSecond * spellMs) / 1_000; at++) {
        await wait(Math.max(0, start + (1_000 * at) / recordsPerSecond - performance.now()));
        await records.put(`${written}`, recordOf(written++));
      }
    };
    await Promise.all([jobsPerSecond(fleet), write()]);
    const [beside, alone]: [number[], number[]] = [[], []];
    for (let turn = 0; turn < effort.runs(9); turn++) {
      await records.stored(1, AbortSignal.timeout(60_000));
      alone.push(await jobsPerSecond(fleet));
      beside.push((await Promise.all([jobsPerSecond(fleet), write()]))[0]);
    }
    await records.stored(1, AbortSignal.timeout(60_000));
    const what = `n = 4, ${flight} jobs in flight, ${recordsPerSecond} records a second to one node`;
    const row = paired(what, 'jobs/s', beside, { name: 'without records', values: alone });
    return [{ ...row, note: 'each record is signed alone; its writer shares the two cores' }];
  } finally {
    await writer.close();
    await fleet.remove();
  }
}

export const replicating: Benchmark = {
  name: 'replicating',
  question: 'How many settled jobs does a validator lose while it replicates?',
  run,
};
