/** The command `collection demo`: sensors average their readings despite a partition, and get paid. */

import { devTrust as trust } from '../../../protocol/receipt/trust/trust.ts';
import { bundledProgram, loadProgram } from '../../authoring/load-program.ts';
import { poll } from '../../base/async.ts';
import { openNodePeer } from '../../extras/collections/node-peer.ts';
import { reactor, rules } from '../../extras/collections/react.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { nodeFor } from './prove.ts';

/** One reading per sensor, in whole degrees. */
const readings = [18, 19, 17, 20, 21, 24, 25, 23, 26, 30, 31, 28];
/** The index of the first sensor in each partition, followed by the number of sensors. */
const sides = [0, 5, 9, 12];

type SensorSum = { readonly S: number; readonly N: number; readonly T: number };

export const collectionDemo = defineCommand({
  name: 'collection demo',
  summary: 'Run a demo in which twelve sensors sync readings, prove their mean and get paid.',
  examples: [['anwansi collection demo', 'All in this process; nothing is kept.']],
  run: demonstrate,
});

async function demonstrate(context: Context): Promise<void> {
  const { duplexPair, latest } = await import('../../extras/collections/index.ts');
  const proving = await import('../../extras/collections/prove.ts');
  const { output, signal } = context;
  const average = rules({
    combine: {
      takes: ['reading', 'reading'],
      by: 'T',
      gives: (a: SensorSum, b: SensorSum) => [['reading', { S: a.S + b.S, N: a.N + b.N, T: a.T }]],
    },
  });
  const peers = readings.map(() => openNodePeer());
  for (const peer of peers) context.onExit(peer.close);
  const order = await peers[0]!.publicKey();
  const sensors = peers.map((peer) => peer.collection('readings', latest, { order }));
  const link = (sensor: number): void => {
    const [here, there] = duplexPair();
    peers[sensor - 1]!.connect(here);
    peers[sensor]!.connect(there);
  };
  const settle = async (first: number, end: number): Promise<void> => {
    const limit = AbortSignal.any([signal, AbortSignal.timeout(60_000)]);
    const check = async (): Promise<true | undefined> => {
      const states = await Promise.all(sensors.slice(first, end).map((one) => one.status()));
      return new Set(states.map(({ root }) => root)).size === 1 || undefined;
    };
    await poll(check, { intervalMs: 20, signal: limit });
  };
  const printGuess = async (stage: string, first: number, end: number): Promise<void> => {
    await settle(first, end);
    const { facts } = await reactor(sensors[end - 1]!, average).guess();
    const { S, N } = facts[0]!.body as SensorSum;
    const line = `  sensors ${first + 1} to ${end}`.padEnd(20);
    const data = { stage, sensors: [first + 1, end], S, N, final: false };
    output.event(data, `${line}guess ${(S / N).toFixed(2)}, of ${N} readings`);
  };

  output.note('Twelve sensors, split into three disconnected groups, each write one reading.');
  for (const [sensor, S] of readings.entries()) {
    if (!sides.includes(sensor)) link(sensor);
    await reactor(sensors[sensor]!, average).emit('reading', { S, N: 1, T: 0 });
  }
  for (let side = 0; side < 3; side++) await printGuess('apart', sides[side]!, sides[side + 1]!);
  output.note('The first two groups connect.');
  link(sides[1]!);
  await printGuess('healing', 0, sides[2]!);
  output.note('All groups connect. Nobody can know whether a reading is still missing.');
  link(sides[2]!);
  await printGuess('healed', 0, readings.length);

  output.note('Sensor 1 makes a cut, and validators compute its mean.');
  const { node } = await nodeFor({ api: 'embedded', tokenFile: undefined }, false, context);
  const { bytes: program } = await loadProgram(bundledProgram('mean'), String);
  await proving.prove(sensors[0]!, { program, params: { column: '[1].S' } }, { node, signal });
  await reactor(sensors[5]!, average).emit('reading', { S: 22, N: 1, T: 1 });
  await settle(0, readings.length);
  output.note('Sensor 6 writes again. Sensor 12 audits the receipt against its own entries.');
  const [proved] = await proving.provedResults(sensors.at(-1)!, { trust, programs: [program] });
  const { mean, count } = JSON.parse(new TextDecoder().decode(proved!.result));
  const since = proved!.since.length;
  output.event(
    { stage: 'proved', mean, count, since, final: true },
    `${'  sensor 12'.padEnd(20)}proved ${mean}, of ${count} readings; ${since} came since`,
  );
  output.note(proved!.sentence);

  const { paySensors } = await import('./sensor-pay.ts');
  const keys = await Promise.all(peers.map((peer) => peer.publicKey()));
  const witnesses = sides.slice(0, -1).map((first) => sensors[first]!);
  await paySensors(node, keys, witnesses, context);
}
