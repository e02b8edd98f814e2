/** Worlds whose machines run different releases, and whose operators signal readiness for new rules. */
import { hex } from '../../protocol/bytes.ts';
import { jobId } from '../../protocol/job/job.ts';
import type { Header } from '../../protocol/ledger/header.ts';
import { readyCodec, readyMessage } from '../../protocol/ledger/switch-certificate.ts';
import type { ReplicaState } from '../../protocol/replica/state.ts';
import { asRelease, type Release } from '../support/ledger/rules-switch.ts';
import { type EpochCase, epochWorld } from './epochs.ts';
import { type Machine, realMachine } from './machine.ts';
import { simulatedJob, simulatedNetwork } from './network.ts';
import type { Plan, World } from './world.ts';

/** The release that a machine runs and the version it is ready for. Both can change while it is down. */
export type Operator = { release: Release; ready: number | null };

export type SwitchWorld = {
  readonly world: World;
  readonly operators: readonly Operator[];
  /** The last final header of a machine that is up. */
  readonly top: (machine: number) => Header;
  /** For each stopped machine, the unknown rules version that made it stop. */
  readonly stopped: Map<number, number>;
  /** Headers that were proposed with a version. */
  readonly proposed: readonly Header[];
  /** Restarts a machine with changed operator settings. */
  readonly restart: (machine: number, operator: Partial<Operator>) => void;
  /**
   * Tells every node that a seat is ready for a version in the node's next epoch, whatever the seat
   * runs.
   */
  readonly signFalsely: (seat: number, version: number) => void;
  readonly submit: (runMs: number) => Uint8Array;
  readonly violations: () => readonly string[];
};

/** Creates a world that starts under rules 2, unless the plan gives another version. */
export function switchWorld(
  one: Partial<EpochCase>,
  plan: Partial<Plan>,
  operatorOf: (machine: number) => Partial<Operator> = () => ({}),
): SwitchWorld {
  const calm = {
    seed: 2,
    seats: 4,
    weather: 'calm',
    role: 'none',
    crashes: false,
    epochs: 4,
  } as const;
  const whole = { ...calm, ...one };
  const { newcomers = 0, machine: base = realMachine } = plan;
  const operators = Array.from(
    { length: whole.seats + newcomers },
    (_, at): Operator => ({ release: 'this', ready: 4, ...operatorOf(at) }),
  );
  const { keys } = simulatedNetwork(whole.seats, whole.seed, 2);
  const byKey = new Map(operators.map((operator, at) => [hex(keys(at).publicKey), operator]));
  const operatorAt = ({ keys }: Pick<ReplicaState['rules'], 'keys'>) =>
    byKey.get(hex(keys!.publicKey))!;
  const machine: Machine = {
    ...base,
    boot: (setup, kept, now) =>
      asRelease(operatorAt(setup).release, () => {
        const booted = base.boot(setup, kept, now);
        const effects = [...booted.effects];
        const next = base.step(booted.state, {
          kind: 'ready',
          now,
          version: operatorAt(setup).ready,
        });
        return { state: next.state, effects: [...effects, ...next.effects] };
      }),
    step: (state, input) =>
      asRelease(operatorAt(state.rules).release, () => base.step(state, input)),
  };
  const world = epochWorld(whole, { version: 2, ...plan, newcomers, machine });
  const [stopped, proposed] = [new Map<number, number>(), [] as Header[]];
  world.watchers.push((node, effect) => {
    if (effect.kind === 'store-block' && effect.block.header.version !== undefined)
      proposed.push(effect.block.header);
    if (effect.kind !== 'notice' || effect.notice.kind !== 'rules-unknown') return;
    stopped.set(node.seat, effect.notice.version);
    world.bury(node);
  });
  const top = (at: number): Header => world.nodes[at]!.state!.final.header;
  let nonce = 1_000n;
  return {
    ...{ world, operators, top, stopped, proposed },
    restart: (at, operator) => {
      world.bury(world.nodes[at]!);
      Object.assign(operators[at]!, operator);
      stopped.delete(at);
      world.raise(world.nodes[at]!);
    },
    signFalsely: (seat, version) => {
      for (const { seat: to, state } of world.nodes) {
        if (state === null) continue;
        const word = { epoch: state.readiness.epoch, version };
        const signature = keys(seat).sign(readyMessage(world.network.rules.network, word));
        world.inject(to, 'rules', readyCodec.encode({ ...word, seat, signature }), false);
      }
    },
    submit: (runMs) => {
      const terms = { nonce: nonce++, adversary: 'max' } as const;
      const signed = simulatedJob(world.network, top(0), terms);
      world.submit(0, signed, { runMs });
      return jobId(signed.job);
    },
    violations: () => world.checker.violations.map(({ name, detail }) => `${name}: ${detail}`),
  };
}
