/** Checks schedules against the rules of batches, and provides machines that record their schedule. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  loadMachine,
  noFaults,
  type Scenario,
  type SimulatedMachine,
  type SimulatedProgram,
  type SimulatedWorld,
  simulate,
} from '../../../node/extras/simulate/index.ts';

/** A message that instructs its machine to send further orders, and then optionally to throw. */
export type Order = { id: number; to: string; throws: boolean; sends: Order[] };
/** The orders that hosts sent and, for each machine, the messages whose effects it kept, in order. */
export type RecordedSchedule = { roots: Order[]; kept: Record<string, number[]> };

const probe = `export function step(state, { method, value }) {
  if (method === 'know') return state.set('others', value);
  if (method === 'wait') return state.get('others').clock.send('wake', value, { reply: state.capability('') });
  state.set('kept', [...(state.get('kept') ?? []), value.id ?? -1]);
  for (const next of value.sends ?? []) state.get('others')[next.to].send('do', next);
  if (value.throws) throw new Error('as ordered');
}`;
export const probeNames = ['a', 'b', 'c'];

export function loadProbe(folder: string): Promise<SimulatedProgram> {
  const project = { name: 'probe', version: '1.0.0', language: 'js', cut: { kind: 'whole' } };
  mkdirSync(join(folder, 'source'), { recursive: true });
  writeFileSync(join(folder, 'program.json'), JSON.stringify({ ...project, machine: true }));
  writeFileSync(join(folder, 'source/program.js'), probe);
  return loadMachine(folder);
}

export function probesIn(world: SimulatedWorld, program: SimulatedProgram): SimulatedMachine[] {
  const others = [...probeNames, 'clock'].map((name) => [name, { $capability: name }]);
  return probeNames.map((name) => {
    const machine = world.machine(name, program);
    machine.prepare('know', Object.fromEntries(others));
    return machine;
  });
}

/** A random tree of orders. Its ids count up from the current time plus `offset`. */
export function orderIn(world: SimulatedWorld, offset = 0): Order {
  let id = world.nowMs + offset;
  const order = (depth: number): Order => ({
    id: id++,
    to: probeNames[world.random(probeNames.length)]!,
    throws: world.random(10) === 0,
    sends: Array.from({ length: depth && world.random(5) }, () => order(depth - 1)),
  });
  return order(2);
}

/** Records one run. Turns are delayed at random, so batches reach inboxes in many different orders. */
export async function recordedSchedule(
  program: SimulatedProgram,
  seed: number,
  failedTurns = 0,
): Promise<RecordedSchedule> {
  const roots: Order[] = [];
  let machines: SimulatedMachine[] = [];
  const setup: Scenario['setup'] = (world) => {
    machines = probesIn(world, program);
    for (const [at, name] of ['x', 'y'].entries())
      world.host(name, (host) => {
        const send = (): void => {
          roots.push(orderIn(world, 50 * at));
          host.send(roots.at(-1)!.to, 'do', roots.at(-1), { budget: 1_000_000n });
        };
        host.sometimes('orders', send, 3);
      });
  };
  const faults = { ...noFaults, delays: 0.5, failedTurns };
  await simulate({ setup, faults, durationMs: 2_000, settleMs: 5_000 }, { seed });
  const kept = probeNames.map((name, at) => [name, machines[at]!.get('kept') ?? []]);
  return { roots, kept: Object.fromEntries(kept) };
}

/**
 * The rules that a schedule breaks. The batches are derived independently, from the orders alone.
 * @param mayFail - Whether a turn may have ended without a result, so that a valid batch can be
 *   missing.
 */
export function brokenRules({ roots, kept }: RecordedSchedule, mayFail = false): string[] {
  const broken = new Set<string>();
  const check = (holds: boolean, rule: string): void => void (holds || broken.add(rule));
  const explained = new Set<number>();
  /** For each pair of machines: the positions at which each batch was sent and applied. */
  const pairs = new Map<string, [sent: number, applied: number][]>();
  const verify = (batch: readonly Order[], from: { name: string; at: number } | null): void => {
    const { to } = batch[0]!;
    const places = batch.map(({ id }) => kept[to]!.indexOf(id));
    const throws = batch.some((order) => order.throws);
    if (places.every((place) => place < 0)) {
      check(throws || mayFail, 'one batch for each destination');
      return;
    }
    const isWhole = !throws && !places.includes(-1);
    check(isWhole, 'atomic');
    if (!isWhole) return;
    const first = Math.min(...places);
    const isInOrder = places.every((place, at) => at === 0 || place > places[at - 1]!);
    check(isInOrder, 'in order within a batch');
    check(Math.max(...places) - first === batch.length - 1, 'not interleaved');
    for (const { id } of batch) explained.add(id);
    const pair = `${from?.name} ${to}`;
    if (from !== null) pairs.set(pair, [...(pairs.get(pair) ?? []), [from.at, first]]);
    const sent = batch.flatMap(({ sends }) => sends);
    for (const next of Map.groupBy(sent, (order) => order.to).values())
      verify(next, { name: to, at: first });
  };
  for (const root of roots) verify([root], null);
  // This also catches messages sent by a failed batch, and messages that were applied twice.
  check(Object.values(kept).flat().length === explained.size, 'atomic');
  for (const batches of pairs.values()) {
    const applied = batches.sort(([a], [b]) => a - b).map(([, place]) => place);
    const isInOrder = applied.every((place, at) => at === 0 || place > applied[at - 1]!);
    check(isInOrder, 'in order between two machines');
  }
  return [...broken].sort();
}
