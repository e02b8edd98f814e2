/**
 * Worlds in which so many seats lose their disks that the chain halts, and their operators resume it.
 *
 * Before the loss, some links are cut in one direction, so that the doomed seats see certificates that
 * nobody else sees. A third party keeps all their messages, and may replay them at any later time. The
 * checker remembers everything that each key has ever signed.
 */
import { hex } from '../../protocol/bytes.ts';
import { quorum } from '../../protocol/consensus/seats.ts';
import { genesisChain } from '../../protocol/ledger/chain.ts';
import { isClosed } from '../../protocol/ledger/epochs/epoch-change.ts';
import { type Header, headerHash } from '../../protocol/ledger/header.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { openJobs } from '../../protocol/replica/block-content.ts';
import type { Fence } from '../../protocol/replica/fence.ts';
import type { Input, Topic } from '../../protocol/replica/input.ts';
import { nextRestoreWait, type RestoreWait, restoreStart } from '../../protocol/replica/restore.ts';
import { planResumption, type VoteReport, voteReport } from '../../protocol/replica/resume.ts';
import type { ReplicaState } from '../../protocol/replica/state.ts';
import { ballotCodec } from '../../protocol/replica/wire.ts';
import { type Disk, emptyDisk } from './disk.ts';
import { epochWorld, order, seatRequests } from './epochs.ts';
import { type Machine, realMachine, type SimNode } from './machine.ts';
import { simulatedJob } from './network.ts';
import { type Chance, chance } from './random.ts';
import { weathers } from './weather.ts';
import { World } from './world.ts';

export type HaltCase = {
  readonly seed: number;
  readonly seats: number;
  readonly version: number;
  readonly hasEpochs: boolean;
  /** Whether the operators are ready for rules 6, so that the halt can meet the switch. */
  readonly isSwitching?: boolean;
  /** Whether to go on until all jobs have ended, and the other seats have finished their restores. */
  readonly isThorough?: boolean;
};

/** The planted faults. */
export type HaltTwin = {
  readonly machine?: Machine;
  /** The step simply ends the wait, without reports or a fence. */
  readonly endsWait?: boolean;
  /** Changes a fence before it is stored. */
  readonly fence?: (fence: Fence) => Fence;
};

export type HaltOutcome = {
  readonly violations: readonly string[];
  /** The situations that occurred, so that a test can require each of them. */
  readonly seen: ReadonlySet<string>;
};

const weatherNames = ['calm', 'delayed', 'calm', 'lossy', 'shuffled'] as const;
/** Each round gives every operator one attempt. */
const roundCountMax = 40;

type Scene = {
  readonly world: World;
  readonly pick: Chance;
  readonly seen: Set<string>;
  /** The links, as `from/to`, that carry no gossip. */
  readonly cut: Set<string>;
  /** The machines that receive no Final votes or certificates. */
  readonly deafToFinals: Set<number>;
  /** The executions that each machine has begun, as `machine/duty`. A second one ends differently. */
  readonly executed: Set<string>;
};

function isAboutFinality(input: Input): boolean {
  if (input.kind === 'answered') return input.response?.kind === 'final';
  if (input.kind !== 'heard' || input.topic !== 'votes') return false;
  const ballot = ballotCodec.decode(input.bytes);
  return (ballot.kind === 'vote' ? ballot.vote : ballot.certificate).kind === 'final';
}

function sceneOf(one: HaltCase, inner: Machine): Scene {
  const { seed, seats, version, hasEpochs } = one;
  const pick = chance(seed, `halt/${seats}/${version}/${hasEpochs}`);
  const cut = new Set<string>();
  const executed = new Set<string>();
  const deafToFinals = new Set<number>();
  const distorted = (state: ReplicaState, input: Input): Input => {
    const { now } = input;
    const { seat } = world.nodes.find((node) => node.state === state)!;
    if (input.kind === 'heard' && cut.has(`${input.from}/${seat}`)) return { kind: 'tick', now };
    if (deafToFinals.has(seat) && isAboutFinality(input)) return { kind: 'tick', now };
    if (input.kind !== 'executed') return input;
    const name = `${seat}/${input.key}`;
    if (executed.has(name)) return { ...input, outcome: { kind: 'local', class: 'timeout' } };
    executed.add(name);
    return input;
  };
  const machine: Machine = {
    ...inner,
    boot: (setup, kept, now) => {
      const booted = inner.boot(setup, kept, now);
      if (!one.isSwitching) return booted;
      const { state, effects } = inner.step(booted.state, { kind: 'ready', now, version: 6 });
      return { state, effects: [...booted.effects, ...effects] };
    },
    step: (state, input) => inner.step(state, distorted(state, input)),
  };
  const weather = weatherNames[pick.below(weatherNames.length)]!;
  const world: World = hasEpochs
    ? epochWorld(
        // Seeds that are multiples of four have no partition.
        { seed: 4 * seed, seats, weather, role: 'none', crashes: false, epochs: 0 },
        { machine, version, newcomers: 1 },
      )
    : new World({ seed, seats, version, machine, weather: weathers[weather] });
  return { world, pick, seen: new Set(), cut, deafToFinals, executed };
}

function shuffled<T>(values: readonly T[], { below }: Chance): T[] {
  const ranked = values.map((value) => ({ value, rank: below(1_000_000) }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ value }) => value);
}

/** Every block for which a quorum has ever signed Final votes, whether or not anyone has seen them all. */
function watchFinalVotes({ watchers, network, checker }: World) {
  const headers = new Map<string, Header>();
  const voters = new Map<string, Set<number>>();
  watchers.push((_, effect) => {
    if (effect.kind === 'log-proposal')
      headers.set(hex(headerHash(effect.block.header)), effect.block.header);
    if (effect.kind !== 'log-vote' || effect.vote.kind !== 'final') return;
    const block = hex(effect.vote.block);
    voters.set(block, (voters.get(block) ?? new Set<number>()).add(effect.vote.seat));
  });
  const certified = (): Header[] =>
    [...voters].flatMap(([block, { size }]) => {
      const header = headers.get(block);
      const seats = header && network.book.seats(header.epoch);
      return header && seats && size >= quorum(seats.length) ? [header] : [];
    });
  /** A block past the end of an epoch is not in the chain, but that end must be. */
  const isKept = (header: Header): boolean => {
    const final = checker.finals.get(header.height);
    if (final === undefined || final === hex(headerHash(header))) return true;
    const parent = headers.get(hex(header.parent));
    return headers.get(final)!.epoch > header.epoch && parent !== undefined && isKept(parent);
  };
  return { certified, isKept };
}

/** The chain of a backup. A restore sets aside a database with votes, but keeps an imported one. */
function backupOf(disk: Disk): Disk {
  return {
    ...emptyDisk(),
    final: disk.final,
    finalCertificate: disk.finalCertificate,
    chain: [...disk.chain],
    jobs: new Map(disk.jobs),
    beacons: new Map(disk.beacons),
    heights: new Map(disk.heights),
    finalCertificates: new Map(disk.finalCertificates),
    overruns: new Map(disk.overruns),
  };
}

/** Submits jobs, and with epochs a change of seats, and runs for a while. */
function work({ world, pick }: Scene, hasEpochs: boolean): void {
  const anchor = genesisChain(world.network.rules).header;
  for (let nonce = 1n; nonce <= 3n; nonce++) {
    const change = { nonce, subtasks: 2, input: { kind: 'generated', items: 4 } } as const;
    // Such a lane cannot do without the restored seats.
    const adversary = nonce === 3n && world.network.rules.features.quorumLanes ? 'quorum' : 'max';
    const job = simulatedJob(world.network, anchor, { ...change, adversary });
    world.submit(0, job, { runMs: pick.below(400) }, pick.below(hasEpochs ? 7_000 : 2_500));
  }
  const wanted =
    hasEpochs && seatRequests(world, pick)(new StateCursor(world.nodes[0]!.state!.final.map));
  if (wanted) order(world, 0, wanted.who, wanted.what, 9n);
}

/** Runs until a block that ends the epoch has been proposed. */
function untilEpochCloses(world: World): void {
  const isClosing = ({ state }: SimNode): boolean =>
    [...state!.tree.values()].some(({ chain }) => chain !== null && isClosed(chain));
  for (let ms = 0; ms < 10_000 && !world.nodes.some(isClosing); ms += 5) world.run(5, () => false);
}

/** Keeps some messages from the machines that will survive. */
function disturb({ world, pick, cut, deafToFinals }: Scene, doomed: readonly SimNode[]): void {
  const others = world.nodes.filter((node) => !doomed.includes(node));
  const mode = pick.below(5);
  if (mode < 2) for (const { seat } of others) deafToFinals.add(seat);
  const deaf = mode === 2 ? others : mode === 3 ? others.slice(1) : [];
  for (const from of world.nodes)
    for (const to of world.nodes)
      if (deaf.includes(to) || (mode === 4 && pick.percent(30))) cut.add(`${from.seat}/${to.seat}`);
}

/** Stops each doomed machine after one of its next effects, while messages are lost. */
function strike(scene: Scene, doomed: readonly SimNode[]): void {
  const { world, pick, cut, deafToFinals } = scene;
  disturb(scene, doomed);
  const spread = [8, 30, 120][pick.below(3)]!;
  const left = new Map(doomed.map((node) => [node, 1 + pick.below(spread)]));
  world.watchers.push((node, effect) => {
    const count = left.get(node);
    if (count === undefined || effect.kind === 'wake') return;
    left.set(node, count - 1);
    if (count === 1) world.bury(node);
  });
  for (let ms = 0; ms < 6_000 && doomed.some(({ state }) => state !== null); ms += 50)
    world.run(50, () => false);
  left.clear();
  for (const node of doomed) world.bury(node);
  world.run(pick.below(3_000), () => false);
  cut.clear();
  deafToFinals.clear();
}

/** Asks the machines one after another, while the world goes on. A few answers are lost. */
function collect({ world, pick }: Scene, asker: SimNode): VoteReport[] {
  return world.nodes.flatMap((node) => {
    world.run(pick.below(40), () => false);
    if (node === asker || node.state === null || pick.percent(10)) return [];
    const { publicKey } = world.network.keys(node.seat);
    return [voteReport(node.state, publicKey, node.isRestoring === true)];
  });
}

export function runHalt(one: HaltCase, twin: HaltTwin = {}): HaltOutcome {
  const scene = sceneOf(one, twin.machine ?? realMachine);
  const { world, pick, seen } = scene;
  const { checker, network } = world;
  const finalVotes = watchFinalVotes(world);
  const needed = quorum(one.seats);
  const spare = one.seats - needed;
  const doomed = shuffled(world.nodes.slice(0, one.seats), pick).slice(
    0,
    spare + 1 + pick.below(needed - spare - 1),
  );
  // One machine may never return, and the operators of others may never run the step.
  const gone = pick.percent(20) ? doomed[0]! : null;
  const idle = doomed.slice(0, one.hasEpochs ? 0 : pick.below(spare + 1));

  const kept: { readonly topic: Topic; readonly bytes: Uint8Array }[] = [];
  const waits = new Map<SimNode, RestoreWait>();
  world.watchers.push((node, effect) => {
    if (effect.kind === 'publish' && doomed.includes(node) && waits.size === 0) kept.push(effect);
    if (effect.kind !== 'finalize' || !node.isRestoring || node.state === null) return;
    const wait = nextRestoreWait(waits.get(node)!, {
      final: effect.chain,
      rules: node.state.rules.ledger,
      publicKey: network.keys(node.seat).publicKey,
      nowMs: world.now,
    });
    waits.set(node, wait);
    if (wait.kind !== 'safe') return;
    seen.add('restored without the step');
    node.isRestoring = false;
    node.disk.fence = null;
    world.crash(node);
  });
  const lose = (node: SimNode, disk: Disk): void => {
    world.bury(node);
    Object.assign(node.disk, disk);
    checker.jumped(node.seat, disk.final ?? genesisChain(network.rules));
    node.isRestoring = true;
    waits.set(node, restoreStart);
    if (node !== gone) world.raise(node);
  };

  work(scene, one.hasEpochs);
  world.run(pick.below(1_500), () => false);
  const backups = doomed.map(({ disk }) => (pick.percent(40) ? backupOf(disk) : emptyDisk()));
  world.run(pick.below(one.hasEpochs ? 7_000 : 1_500), () => false);
  // The backups differ in age.
  if (backups[0]!.final !== null) backups[0] = backupOf(doomed[0]!.disk);
  if (one.hasEpochs && pick.percent(70)) untilEpochCloses(world);
  strike(scene, doomed);
  const others = world.nodes.filter((node) => !doomed.includes(node));
  const knownView = Math.max(...others.map(({ state }) => state!.engine.root.view));
  const knownEpoch = Math.max(...others.map(({ state }) => state!.rules.ledger.epoch));
  if (finalVotes.certified().some(({ view }) => view > knownView))
    seen.add('a final block that no witness knows');
  if (doomed.some(({ disk }) => disk.votes.some(({ epoch }) => epoch > knownEpoch)))
    seen.add('lost votes in the next epoch');
  const versions = (): number[] => others.flatMap(({ state }) => state?.rules.ledger.version ?? []);
  const haltedVersion = Math.max(...versions());
  for (const [at, node] of doomed.entries()) lose(node, backups[at]!);
  if (backups.some(({ final }) => final !== null)) seen.add('a backup');
  // The witness that has heard the most may be out of reach for a while, except for its reports.
  if (pick.percent(40)) others[0]!.isolatedUntil = world.elapsedMs + pick.below(20_000);
  if (gone !== null) seen.add('a seat that is gone');

  const replayPercent = pick.percent(50) ? 30 : 0;
  const replay = (): void => {
    for (const { topic, bytes } of kept.slice(-40))
      if (pick.percent(replayPercent))
        world.inject(pick.below(world.nodes.length), topic, bytes, false);
  };
  const resume = (node: SimNode): void => {
    const reports = collect(scene, node);
    if (node.state === null || !node.isRestoring) return;
    if (twin.endsWait) {
      node.isRestoring = false;
      world.crash(node);
      return;
    }
    const plan = planResumption(node.state, network.keys(node.seat).publicKey, reports);
    seen.add(plan.kind);
    if (plan.kind !== 'fence') return;
    seen.add(plan.fence.block === null ? 'a fence without a block' : 'a fence with a block');
    world.bury(node);
    // The process may end before the fence is stored.
    if (!pick.percent(10)) {
      node.disk.fence = twin.fence?.(plan.fence) ?? plan.fence;
      node.isRestoring = false;
    }
    world.raise(node);
  };

  let target = checker.finals.size + 6;
  const running = world.nodes.filter((node) => node !== gone);
  const isDone = (): boolean =>
    checker.violations.some(({ name }) => name !== 'SIM10 equivocation') ||
    running.every(({ state }) => (state?.finalRef.height ?? 0) >= target);
  let lossesLeft = pick.below(2);
  for (let round = 0; round < roundCountMax && !isDone(); round++) {
    world.run(3_000, isDone);
    for (const node of shuffled(doomed, pick)) {
      if (node.isRestoring && node !== gone && !idle.includes(node)) resume(node);
      world.run(pick.below(1_500), isDone);
      if (round > 3) continue;
      replay();
      if (pick.percent(15)) world.crash(running[pick.below(running.length)]!);
      if (node.isRestoring || lossesLeft === 0 || !pick.percent(40)) continue;
      lossesLeft -= 1;
      seen.add('a second loss');
      lose(node, emptyDisk());
      // The chain may have halted again, and must then be resumed again.
      target = checker.finals.size + 6;
    }
  }
  if (!isDone()) checker.violate('progress', 'the chain has not resumed');
  const areRestored = (): boolean => running.every(({ isRestoring }) => !isRestoring);
  if (one.isThorough && !one.hasEpochs && !world.run(600_000, areRestored))
    checker.violate('progress', 'a restore has not ended');
  const isIdle = (): boolean =>
    others.every(({ state }) => state && openJobs(state.final).size === 0);
  if (one.isThorough && !world.run(600_000, isIdle))
    checker.violate('progress', 'a job has not ended');
  if (Math.max(...versions()) > haltedVersion) seen.add('a switch of rules after the halt');
  if (!finalVotes.certified().every(finalVotes.isKept))
    checker.violate('finality', 'a block with a quorum of Final votes is not in the chain');
  return { violations: checker.violations.map(({ name, detail }) => `${name}: ${detail}`), seen };
}
