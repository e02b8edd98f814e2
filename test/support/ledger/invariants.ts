/**
 * Invariants of every state of a ledger with machines: where its tokens are, and where its work waits.
 */
import { expect } from 'vitest';
import { hex } from '../../../protocol/bytes.ts';
import { waitingAt } from '../../../protocol/ledger/machines/inbox.ts';
import { turnsOf } from '../../../protocol/ledger/machines/turns.ts';
import { readStateKey, type StateKeyKind, toNumber } from '../../../protocol/ledger/state-entry.ts';
import { mapEntries, type StateMap } from '../../../protocol/merkle/map.ts';
import type { MachineWorld } from '../machines/world.ts';
import { tokensIn } from './tokens.ts';

type NamedValue = { readonly name: Uint8Array; readonly value: Uint8Array };
const sorted = new WeakMap<StateMap, Map<StateKeyKind, NamedValue[]>>();
const parsed = new WeakMap<Uint8Array, ReturnType<typeof readStateKey>>();

/** The values under all keys of one kind, each with the first part of its key. */
function valuesOf({ tip: { map } }: MachineWorld, kind: StateKeyKind): readonly NamedValue[] {
  if (!sorted.has(map)) {
    const kinds = new Map<StateKeyKind, NamedValue[]>();
    for (const { key, value } of mapEntries(map)) {
      const known = parsed.get(key) ?? readStateKey(key);
      if (known === null) throw new Error(`a key of no known kind: ${hex(key)}`);
      parsed.set(key, known);
      if (!kinds.has(known.kind)) kinds.set(known.kind, []);
      kinds.get(known.kind)!.push({ name: known.parts[0]!, value });
    }
    sorted.set(map, kinds);
  }
  return sorted.get(map)!.get(kind) ?? [];
}

export function allTokens(world: MachineWorld): bigint {
  return tokensIn(world.tip.map);
}

/**
 * Asserts that the counters are correct, and that each task, each batch and each machine with batches
 * waits in exactly one place.
 */
export function expectOneQueueEach(world: MachineWorld): void {
  const { store } = world;
  const names = (kind: StateKeyKind) => valuesOf(world, kind).map(({ name }) => name);
  const numbers = (kind: StateKeyKind) => names(kind).map((name) => Number(toNumber(name)));
  const same = <T>(a: readonly T[], b: readonly T[], law: string): void =>
    expect(a.map(String).sort(), law).toEqual(b.map(String).sort());
  const { head, tail, turns, computations } = store.counts();
  const places = Array.from({ length: tail - head }, (_, at) => head + at);
  same(numbers('queue'), places, 'the queue has no gap');
  const queued = places.map((place) => hex(store.queue(place).get()!));
  const tasks = names('task').map((id) => ({ id: hex(id), task: store.task(id).get()! }));
  const lanes = tasks.flatMap(({ id, task }) =>
    task.kind === 'turn' || task.kind === 'shared' ? [{ id, turns: turnsOf(task) }] : [],
  );
  const answers = tasks.flatMap(({ task }) => ('answer' in task ? [task.answer] : []));
  expect([turns, computations], 'the counters are true').toEqual([lanes.length, answers.length]);
  const machines = names('machine').map((address) => ({
    name: hex(address),
    turn: store.machine(address).get()!.turn,
    batches: waitingAt(store, address).map(({ batch }) => batch),
  }));
  same(
    lanes.flatMap(({ id, turns }) => turns.map(({ machine }) => `${hex(machine)} ${id}`)),
    machines.flatMap(({ name, turn }) => (turn === null ? [] : [`${name} ${hex(turn)}`])),
    'a machine knows its turn',
  );
  const open = store.cursor.open().filter((id) => store.task(id).get() !== null);
  same(
    [...queued, ...[...open, ...(store.finished().get() ?? [])].map(hex)],
    [
      ...machines
        .filter(({ turn, batches }) => !turn && batches.length > 0)
        .map(({ name }) => name),
      ...tasks.map(({ id }) => id),
    ],
    'each machine and task waits in one place',
  );
  same(
    [
      ...machines.flatMap(({ batches }) => batches),
      ...numbers('wake').flatMap((second) => store.wake(second).get()!),
      ...(store.random().get() ?? []).map(({ answer }) => answer),
      ...answers,
    ],
    numbers('batch'),
    'each batch waits in one place',
  );
  const stray = [...names('result'), ...names('earners')].filter((id) => !store.task(id).get());
  expect(stray, 'a task leaves nothing behind').toEqual([]);
}

/** The kinds of work that are waiting, ignoring clock wake-ups that are more than a day away. */
export function waitingWork(world: MachineWorld): readonly StateKeyKind[] {
  const tomorrow = BigInt(Math.floor(world.tip.header.timeMs / 1_000) + 86_400);
  const kinds = ['open', 'lane', 'task', 'queue', 'inbox', 'random', 'finished', 'behind'] as const;
  return [
    ...kinds.filter((kind) => valuesOf(world, kind).length > 0),
    ...(valuesOf(world, 'wake').some(({ name }) => toNumber(name) < tomorrow)
      ? (['wake'] as const)
      : []),
  ];
}
