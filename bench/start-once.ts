/** `start-once.ts CHECKOUT DIRECTORY NETWORK`: reads a store as a node of a checkout does at its start. */

import { existsSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { immediate } from '../node/base/async.ts';
import { importFrom, pathIn } from './import-from.ts';

export type StartFigures = {
  readonly ms: number;
  readonly cpuMs: number;
  readonly megabytes: number;
  readonly machines: number;
};

const [checkout, directory, network] = process.argv.slice(2) as [string, string, string];
const load = (path: string) => importFrom(checkout, `node/validator/${path}`);
const { tuneHeap } = await importFrom(checkout, 'node/base/heap.ts');
const { installHashes } = await load('runtime/hashes.ts');
// Released versions have the second path.
const indexPath = ['runtime/machines/catalog.ts', 'runtime/machine-index.ts'].find((path) =>
  existsSync(pathIn(checkout, `node/validator/${path}`)),
);
const { createMachineIndex } = await load(indexPath!);
const { openLevelStore } = await load('storage/level.ts');
const { readKept } = await load('storage/recovery.ts');
tuneHeap();
await installHashes();

const before = await liveMegabytes();
const [at, usage] = [performance.now(), process.cpuUsage()];
const store = await openLevelStore({ directory, network: Buffer.from(network, 'hex') });
const index = createMachineIndex(() => undefined);
const { final } = await readKept(store, directory, undefined, index.noteKey);
// Released versions have no stored index.
await (index.restore?.(store, final) ?? index.follow(final));
const ms = performance.now() - at;
const { user, system } = process.cpuUsage(usage);
await store.close();
const megabytes = (await liveMegabytes()) - before;
const figures: StartFigures = {
  ms,
  cpuMs: (user + system) / 1_000,
  megabytes,
  machines: [...index.addresses()].length,
};
process.stdout.write(JSON.stringify(figures));

async function liveMegabytes(): Promise<number> {
  setFlagsFromString('--expose-gc');
  // Buffers are freed after the collection that finds them dead.
  for (let round = 0; round < 2; round++) {
    await immediate();
    runInNewContext('gc')();
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return (heapUsed + arrayBuffers) / 1e6;
}
