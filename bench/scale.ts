/** Measure the start, the memory and the blocks of a node whose state has many machines and entries. */
import { execFile } from 'node:child_process';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { installHashes } from '../node/validator/runtime/hashes.ts';
import type { LevelStoreOptions } from '../node/validator/storage/level.ts';
import { hex } from '../protocol/bytes.ts';
import { hash } from '../protocol/crypto/hash.ts';
import { machineKeys } from '../protocol/ledger/machines/store.ts';
import { applyBlock } from '../protocol/ledger/transition.ts';
import { publicCapability } from '../protocol/machine/capability.ts';
import { jsonValue, ownedEntryCodec } from '../protocol/machine/value.ts';
import {
  emptyMap,
  type MapChange,
  mapEntries,
  mapGet,
  mapRoot,
  mapUpdate,
  type StateMap,
} from '../protocol/merkle/map.ts';
import { packageRoot } from '../test/support/cli/anwansi-process.ts';
import { logging, MachineWorld } from '../test/support/machines/world.ts';
import type { Benchmark, Effort, Row } from './benchmark.ts';
import { exactly, growthRow, paired, spread } from './measure.ts';
import { grownNodeRows } from './scale-node.ts';
import type { StartFigures } from './start-once.ts';
import { withStoredState } from './stored-state.ts';

const machineCount = 10_000;
const entryCounts = [100_000, 1_000_000];
/** Machines that get a message in one block. */
const busyCount = 64;

const addressOf = (machine: number): Uint8Array => hash('dev', 'machine', machine % machineCount);

async function run(effort: Effort): Promise<readonly Row[]> {
  await installHashes();
  // First, so that the garbage of the large states is not collected during its idle epochs.
  const byNode = await grownNodeRows(effort.runs(7));
  const sizes: (readonly Row[])[] = [];
  for (const entries of entryCounts) sizes.push(await rowsOf(entries, effort.runs(7)));
  const byEntries = sizes[0]!.flatMap(({ what }, at) => [
    ...sizes.map((rows, size) => ({ ...rows[at]!, what: `${entryCounts[size]} entries: ${what}` })),
    growthRow(
      `${what}, as entries grow`,
      sizes.map((rows, size) => [entryCounts[size]!, rows[at]!.figure.median]),
    ),
  ]);
  return [...byNode, ...byEntries];
}

async function rowsOf(entries: number, runs: number): Promise<readonly Row[]> {
  const world = new MachineWorld(4, 1, { version: 3 });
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
  const starts = await withStoredState(3, state, async (store) => {
    // The store is like one of a released version: the first start makes the index.
    const first = await startOnce(packageRoot, store);
    const usual = await startOnce(packageRoot, store);
    const released = process.env.BENCH_RELEASED;
    return { first, usual, old: released ? await startOnce(resolve(released), store) : null };
  });
  const startRow = (what: string, unit: string, field: keyof StartFigures): Row =>
    starts.old === null
      ? { what, unit, figure: exactly(starts.usual[field]) }
      : paired(what, unit, [starts.usual[field]], {
          name: 'released',
          values: [starts.old[field]],
        });
  const map = mapUpdate(emptyMap, state());
  mapRoot(map);
  return [
    startRow('start from disk', 'ms', 'ms'),
    startRow('processor time of a start', 'ms', 'cpuMs'),
    { what: 'first start after an upgrade', unit: 'ms', figure: exactly(starts.first.ms) },
    startRow('live memory', 'MB', 'megabytes'),
    {
      what: `the three blocks of ${busyCount} turns`,
      unit: 'ms',
      figure: spread(blockTimes(world, map, runs)),
    },
  ];
}

/** In a process of its own, with the code of a checkout. */
async function startOnce(
  checkout: string,
  { directory, network }: LevelStoreOptions,
): Promise<StartFigures> {
  const words = [join(import.meta.dirname, 'start-once.ts'), checkout, directory, hex(network)];
  const { stdout } = await promisify(execFile)(process.execPath, words);
  const figures: StartFigures = JSON.parse(stdout);
  if (figures.machines <= machineCount) throw new Error('machines are missing');
  return figures;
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

export const scale: Benchmark = {
  name: 'scale',
  question: `What do ${machineCount} tables, accounts and machines, and their entries, cost a node?`,
  run,
};
