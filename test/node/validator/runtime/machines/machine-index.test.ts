// Goal: after a start, the index has the lists that the state implies, wherever the node stopped, and
// even if a version without an index wrote some or all of the blocks.
// Method: the chain of a test world with machines is written to a store. The index is compared with
// lists that are derived from every value of the state.
import { expect, test, vi } from 'vitest';
import type { Store, StoreChange } from '../../../../../node/base/interfaces.ts';
import { machineOf } from '../../../../../node/program/machine.ts';
import {
  createMachineIndex,
  type MachineLists,
} from '../../../../../node/validator/runtime/machines/catalog.ts';
import { hex, textOf } from '../../../../../protocol/bytes.ts';
import type { ChainState } from '../../../../../protocol/ledger/chain.ts';
import { recordCodec } from '../../../../../protocol/ledger/job-record.ts';
import { machineCodec } from '../../../../../protocol/ledger/machines/store.ts';
import { readStateKey } from '../../../../../protocol/ledger/state-entry.ts';
import { heldIn, ownedEntryCodec } from '../../../../../protocol/machine/value.ts';
import { mapEntries } from '../../../../../protocol/merkle/map.ts';
import { logging, MachineWorld } from '../../../../support/machines/world.ts';
import { openMemoryStore } from '../../../../support/storage/memory-store.ts';

const world = new MachineWorld();
const [one, other] = [world.create(logging), world.create(logging)];
world.call(one.owner, 'add', 1);
world.call(other.admin, 'upgrade', { program: world.program(logging) });
world.call(other.owner, 'add', 2);
const { chains } = world;
const names = [one.owner.to, other.owner.to, world.address(0)].map(hex);

/** The lists that a state implies, with one line per member. */
function implied({ map }: ChainState): readonly string[] {
  const lines = new Set<string>();
  for (const { key, value } of mapEntries(map)) {
    const { kind, parts } = readStateKey(key)!;
    if (kind === 'machine')
      lines
        .add(`machine ${hex(parts[0]!)}`)
        .add(`program ${hex(machineCodec.decode(value).program)}`);
    const record = kind === 'job' ? recordCodec.decode(value) : null;
    if (record !== null) lines.add(`turn ${hex(record.submitter)} ${hex(parts[0]!)}`);
    if (kind !== 'entry') continue;
    const [owner, name] = [hex(parts[0]!), textOf(parts[1]!)];
    lines.add(`key ${owner} ${name}`);
    if (name.startsWith('inbox/')) lines.add(`received ${owner} ${name.slice(6)}`);
    for (const held of heldIn(ownedEntryCodec.decode(value)))
      lines.add(`holder ${hex(machineOf(held))} ${owner}${name}`);
  }
  return [...lines].sort();
}

function linesOf(lists: MachineLists, programs: Iterable<string>): readonly string[] {
  const { keys: key, holders: holder, received, turns: turn } = lists;
  return [
    ...[...lists.addresses()].map((address) => `machine ${address}`),
    ...[...programs].map((program) => `program ${program}`),
    ...Object.entries({ key, holder, received, turn }).flatMap(([word, list]) =>
      names.flatMap((name) => [...list(name)].map((member) => `${word} ${name} ${member}`)),
    ),
  ].sort();
}

/** Starts the index at a height, and returns the operations that a node performs on it. */
async function start(store: Store, height: number) {
  const programs = new Set<string>();
  const index = createMachineIndex((before, after) => {
    if (before !== null) programs.delete(hex(before));
    programs.add(hex(after!));
  });
  for (const { key } of mapEntries(chains[height]!.map)) index.noteKey(key);
  await index.restore(store, chains[height]!);
  const write = (to: number) =>
    store.batch(index.changes(chains[to - 1]!, chains[to]!), { durable: false });
  return { write, follow: index.follow, lines: () => linesOf(index, programs) };
}

async function storeAt(height: number): Promise<Store> {
  const store = openMemoryStore();
  const { write } = await start(store, 0);
  for (let to = 1; to <= height; to++) await write(to);
  return store;
}

const last = chains.length - 1;
/**
 * The height at which the first answer is in the inbox, with capabilities. It is unpacked one block
 * later.
 */
const early = chains.findIndex((chain) => implied(chain).some((line) => line.startsWith('holder')));

test('the fixture has every kind of list, and members that are later removed', () => {
  const all = new Set(chains.flatMap(implied));
  const kinds = (lines: Iterable<string>) => new Set([...lines].map((line) => line.split(' ')[0]));
  expect(kinds(all).size).toBe(6);
  const left = implied(world.tip);
  expect(kinds([...all].filter((line) => !left.includes(line)))).toEqual(
    new Set(['holder', 'key', 'program', 'received']),
  );
});

test('the lists are correct after each block, and a start reads them without writing', async () => {
  const store = openMemoryStore();
  const node = await start(store, 0);
  const batch = vi.spyOn(store, 'batch');
  for (let height = 1; height <= last; height++) {
    await node.write(height);
    expect(node.lines(), 'before it is written').toEqual(implied(chains[height - 1]!));
    node.follow(chains[height]!);
    expect(node.lines()).toEqual(implied(chains[height]!));
    expect((await start(store, height)).lines()).toEqual(implied(chains[height]!));
    expect(batch).toHaveBeenCalledTimes(height);
  }
});

test('several blocks may be written before the first is followed', async () => {
  const node = await start(openMemoryStore(), 0);
  for (let height = 1; height <= last; height++) await node.write(height);
  for (const chain of chains.slice(1)) {
    node.follow(chain);
    expect(node.lines()).toEqual(implied(chain));
  }
});

test.each([
  ['no index', async (): Promise<Store> => openMemoryStore()],
  ['that of an earlier block', () => storeAt(early)],
])('a store with %s is reindexed correctly, wherever that is interrupted', async (_, open) => {
  const expected = await (await storeAt(last)).range('meta', {});
  let isCut = true;
  for (let count = 0; isCut; count++) {
    const store = await open();
    let left = count;
    const batch: Store['batch'] = (changes, options) =>
      left-- > 0 ? store.batch(changes, options) : Promise.reject(new Error('cut off'));
    isCut = await start({ ...store, batch }, last).then(
      () => false,
      ({ message }) => message === 'cut off',
    );
    expect(isCut || count > 1).toBe(true);
    expect((await start(store, last)).lines()).toEqual(implied(world.tip));
    expect(await store.range('meta', {})).toEqual(expected);
  }
});

test("control: stale rows are trusted if they are marked with the final block's hash", async () => {
  const store = await storeAt(early);
  const forged: StoreChange = { bucket: 'meta', key: Uint8Array.of(1), value: world.tip.hash };
  await store.batch([forged], { durable: false });
  expect((await start(store, last)).lines()).not.toEqual(implied(world.tip));
});
