/** Measure the start, the memory and the blocks of a node whose state has many machines and entries. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { immediate } from '../node/async.ts';
import { installHashes } from '../node/runtime/hashes.ts';
import { createMachineIndex } from '../node/runtime/machine-index.ts';
import { hash } from '../protocol/crypto/hash.ts';
import { machineKeys } from '../protocol/ledger/machines/store.ts';
import { applyBlock } from '../protocol/ledger/transition.ts';
import { publicCapability } from '../protocol/machine/capability.ts';
import { jsonValue, ownedEntryCodec } from '../protocol/machine/value.ts';
import { type MapChange, mapEntries, mapGet, type StateMap } from '../protocol/merkle/map.ts';
import { machineRules } from '../protocol/versions.ts';
import { logging, MachineWorld } from '../test/support/machine-world.ts';
import type { Benchmark, Effort, Row } from './benchmark.ts';
import { exactly, growthRow, spread, take } from './measure.ts';
import { withStoredState } from './stored-state.ts';

const machineCount = 10_000;
const entryCounts = [100_000, 1_000_000];
/** Machines that get a message in one block. */
const busyCount = 64;

const addressOf = (machine: number): Uint8Array => hash('dev', 'machine', machine % machineCount);

async function run(effort: Effort): Promise<readonly Row[]> {
  await installHashes();
  const sizes: (readonly Row[])[] = [];
  for (const entries of entryCounts) sizes.push(await rowsOf(entries, effort.runs(7)));
  return sizes[0]!.flatMap(({ what }, at) => [
    ...sizes.map((rows, size) => ({ ...rows[at]!, what: `${entryCounts[size]} entries: ${what}` })),
    growthRow(
      `${what}, as entries grow`,
      sizes.map((rows, size) => [entryCounts[size]!, rows[at]!.figure.median]),
    ),
  ]);
}

function rowsOf(entries: number, runs: number): Promise<readonly Row[]> {
  const world = new MachineWorld();
  const { owner, admin } = world.create(logging);
  world.call(admin, 'publish', { methods: ['add'] });
  const value = mapGet(world.tip.map, machineKeys.machine(owner.to));
  const state = (): readonly MapChange[] => [
    ...mapEntries(world.tip.map),
    ...Array.from({ length: machineCount }, (_, at) => ({
      key: machineKeys.machine(addressOf(at)),
      value,
    })),
    ...Array.from({ length: entries }, (_, at) => ({
      key: machineKeys.entry(addressOf(at), `key ${at}`),
      value: ownedEntryCodec.encode({ value: jsonValue(at), deposit: 2n, envelope: null }),
    })),
  ];
  return withStoredState(machineRules, state, async (read) => {
    const before = await liveMegabytes();
    const index = createMachineIndex(() => undefined);
    const start = await take(async () => {
      const final = (await read()).final!;
      index.follow(final);
      return final.map;
    });
    const megabytes = (await liveMegabytes()) - before;
    if ([...index.addresses()].length <= machineCount) throw new Error('machines are missing');
    return [
      { what: 'start from disk', unit: 'ms', figure: exactly(start.ms) },
      { what: 'live memory', unit: 'MB', figure: exactly(megabytes) },
      {
        what: `the three blocks of ${busyCount} turns`,
        unit: 'ms',
        figure: spread(blockTimes(world, start.value, runs)),
      },
    ];
  });
}

function blockTimes(world: MachineWorld, map: StateMap, runs: number): readonly number[] {
  world.chains.push({ ...world.chains.pop()!, map });
  let ms = 0;
  world.transition.applyBlock = (...block) => {
    const at = performance.now();
    const applied = applyBlock(...block);
    ms += performance.now() - at;
    return applied;
  };
  return Array.from({ length: runs }, (_, run) => {
    ms = 0;
    const sends = Array.from({ length: busyCount }, (_, at) =>
      world.message(1, publicCapability(addressOf(run * busyCount + at)), 'add', 1, {
        tokens: 10n,
      }),
    );
    world.step(...sends.map((one) => [1, { sends: [one] }] as const));
    world.step();
    world.step();
    if (world.fate(sends.at(-1)!) !== 1) throw new Error('a message has failed');
    return ms;
  });
}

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

export const scale: Benchmark = {
  name: 'scale',
  question: `What do ${machineCount} machines and their entries cost a node?`,
  run,
};
