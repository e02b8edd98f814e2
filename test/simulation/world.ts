/** Runs replicas in virtual time over an unreliable network, deterministically from one seed. */
import { nativeSha256 } from '../../node/base/crypto.ts';
import { queue } from '../../node/extras/simulate/queue.ts';
import type { SignedTransaction } from '../../protocol/account/transaction.ts';
import { type Hex, hex } from '../../protocol/bytes.ts';
import { installSha256 } from '../../protocol/crypto/hash.ts';
import { jobId, type SignedJob } from '../../protocol/job/job.ts';
import { type Genesis, hasEpochs } from '../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import type { Duty, Effect } from '../../protocol/replica/effect.ts';
import type { Input, LaneOutcome, Topic } from '../../protocol/replica/input.ts';
import { isCollectorSize } from '../../protocol/replica/presence.ts';
import { routeReviewMs } from '../../protocol/replica/routes.ts';
import type { ReplicaState } from '../../protocol/replica/state.ts';
import { judgeGossip, judgeRules } from '../../protocol/replica/validate-gossip.ts';
import { type Adversary, adversary, type Role } from './adversaries.ts';
import { type Checker, checker } from './checker.ts';
import { emptyDisk, type Forgets, keptOn, store } from './disk.ts';
import { type Behaviour, type Lie, simulateLane } from './lane.ts';
import { type Machine, realMachine, type SimNode } from './machine.ts';
import { type SimulatedNetwork, simulatedNetwork } from './network.ts';
import { Processor } from './processor.ts';
import { type Chance, chance } from './random.ts';
import { Routing, randomLinks } from './routing.ts';
import { type Partition, type Transport, transport } from './transport.ts';
import type { Weather } from './weather.ts';

installSha256(nativeSha256);

/** The crashes that are injected until `untilMs`. */
export type Chaos = {
  readonly untilMs: number;
  /** The expected number of crashes per 10,000 effects. */
  readonly crashPerEffects: number;
  /** The percentage of heights whose first finalization triggers isolation and crashes. */
  readonly triggerPercent: number;
};

export type Plan = {
  readonly seed: number;
  readonly seats: number;
  readonly weather: Weather;
  /** Role of each faulty seat; the others are honest. */
  readonly roles?: ReadonlyMap<number, Role>;
  /** Alters the outgoing messages of a `scripted` seat. */
  readonly script?: (seat: number, network: SimulatedNetwork) => Adversary | null;
  /** Whether hosts tell their replicas that a machine has stopped or started, after one message's delay. */
  readonly reportsConnections?: boolean;
  readonly chaos?: Chaos;
  readonly partition?: Partition;
  /** The maximum offset of each clock. */
  readonly skewMs?: number;
  readonly forgets?: ReadonlySet<Forgets>;
  readonly machine?: Machine;
  /** Version of the network's rules. */
  readonly version?: number;
  readonly genesis?: Partial<Genesis>;
  /** The number of machines in addition to those of the initial seats. */
  readonly newcomers?: number;
  /** About how many connections each machine has for directed messages. Default: 32. */
  readonly peers?: number;
  /** Runs the lanes of machines and tables. */
  readonly runTask?: (duty: Duty, lie: Lie | null, machine: number) => LaneOutcome;
  /**
   * The milliseconds of processor time that a lane takes. If it is set, each machine has one processor,
   * which its lanes share.
   */
  readonly workMs?: (duty: Duty, machine: number) => number;
};

/** How a seat with this role falsifies its lane results. */
function lieOf(role: Role | null): Lie | null {
  if (role === 'lying') return 'value';
  return role === 'miscounting' ? 'fuel' : null;
}

/** The default time to execute a lane, in milliseconds. */
const executionMs = 30;
const eventCountMax = 3_000_000;

/** A world of replicas, all in this process, all on one virtual clock. */
export class World {
  readonly network: SimulatedNetwork;
  readonly nodes: SimNode[];
  readonly checker: Checker;
  /** Called after each effect of an honest machine is performed. A watcher may crash machines. */
  readonly watchers: ((node: SimNode, effect: Effect, step: readonly Effect[]) => void)[] = [];
  readonly behaviours = new Map<Hex, Behaviour>();
  readonly routing: Routing;
  /** By machine. They are used only if the plan has `workMs`. */
  readonly processors: readonly Processor[];
  readonly #queue = queue();
  readonly #transport: Transport;
  readonly #crashes: Chance;
  readonly #plan: Plan;
  readonly #machine: Machine;
  now: number;
  events = 0;
  /**
   * Counters for benchmarks: gossip messages, the copies sent to peers, and the bytes of those copies.
   */
  readonly traffic = { published: 0, sent: 0, sentBytes: 0 };
  /** A fingerprint of everything that happened, which is identical for identical plans. */
  trace = 0;
  crashes = 0;
  #finality = 0;

  constructor(plan: Plan) {
    this.#plan = plan;
    this.#machine = plan.machine ?? realMachine;
    this.network = simulatedNetwork(plan.seats, plan.seed, plan.version, plan.genesis);
    const machines = plan.seats + (plan.newcomers ?? 0);
    this.checker = checker(this.network, new Set(plan.roles?.keys()));
    this.#crashes = chance(plan.seed, 'crashes');
    this.now = this.network.startMs;
    const clocks = chance(plan.seed, 'clocks');
    this.nodes = Array.from({ length: machines }, (_, seat): SimNode => {
      const role = plan.roles?.get(seat) ?? null;
      const skew = plan.skewMs ?? 0;
      return {
        seat,
        role,
        tongue:
          role === 'scripted'
            ? plan.script!(seat, this.network)
            : adversary(role, this.network, this.network.keys(seat)),
        disk: emptyDisk(),
        clients: [],
        state: null,
        life: 0,
        clockOffset: clocks.below(2 * skew + 1) - skew,
        isolatedUntil: 0,
        wakeAt: Number.POSITIVE_INFINITY,
      };
    });
    this.processors = this.nodes.map(
      (node) =>
        new Processor(
          () => this.now,
          (delay, act) => this.#during(node, delay, act),
        ),
    );
    this.#transport = transport({
      weather: plan.weather,
      partition: plan.partition ?? null,
      chance: chance(plan.seed, 'net'),
      nodes: this.nodes,
      machine: this.#machine,
      elapsed: () => this.elapsedMs,
      at: (delay, act) => this.#at(delay, act),
    });
    this.routing = new Routing({
      nodes: this.nodes,
      links: randomLinks(machines, plan.peers ?? 32, chance(plan.seed, 'links')),
      carry: this.#transport.send,
      hear: (node, { topic, bytes }, author) => this.#hear(node, topic, bytes, author),
    });
    for (const node of this.nodes) this.#boot(node);
    if (isCollectorSize(machines)) this.#reviewRoutes();
  }

  #reviewRoutes(): void {
    this.routing.review();
    this.#at(routeReviewMs, () => this.#reviewRoutes());
  }

  /** Virtual milliseconds since the world began. */
  get elapsedMs(): number {
    return this.now - this.network.startMs;
  }

  get #chaotic(): boolean {
    const { chaos } = this.#plan;
    return chaos !== undefined && this.elapsedMs < chaos.untilMs;
  }

  /** Submits a job to one node, and resubmits it after every restart of the node, as its client would. */
  submit(to: number, signed: SignedJob, behaviour: Behaviour = {}, afterMs = 0): void {
    this.behaviours.set(hex(jobId(signed.job)), behaviour);
    const node = this.nodes[to]!;
    this.#at(afterMs, () => {
      node.clients.push(signed);
      this.#step(node, { kind: 'submitted', now: this.#clock(node), signed });
    });
  }

  /** Submits a transaction to one node. */
  transact(to: number, signed: SignedTransaction): void {
    const node = this.nodes[to]!;
    this.#step(node, { kind: 'submitted-transaction', now: this.#clock(node), signed });
  }

  /**
   * Runs until `done` returns true or `limitMs` has passed. `done` is checked after each finalization.
   */
  run(limitMs: number, done: () => boolean): boolean {
    const end = this.now + limitMs;
    for (let seen = -1; ; ) {
      if (seen !== this.#finality && done()) return true;
      seen = this.#finality;
      const next = this.#queue.next();
      if (next === null || next.at > end || this.events > eventCountMax) {
        if (next !== null) this.#queue.add(next.at, next.act);
        if (this.events > eventCountMax) this.checker.violate('SIM20 progress', 'too many events');
        this.now = Math.max(this.now, end);
        return done();
      }
      this.now = Math.max(this.now, next.at);
      this.events += 1;
      next.act();
    }
  }

  honest(): readonly SimNode[] {
    return this.nodes.filter(({ role }) => role === null);
  }

  /** The state of a job at a node's last final block, or null if the node does not know the job. */
  jobState(node: SimNode, id: Uint8Array): ReturnType<StateCursor['job']> {
    return node.state === null ? null : new StateCursor(node.state.final.map).job(id);
  }

  /** The number of requests sent to peers. */
  get asked(): number {
    return this.#transport.asked();
  }

  /** Whether every honest node has a final block in which every job has ended. */
  ended(ids: readonly Uint8Array[]): boolean {
    return this.honest().every((node) => ids.every((id) => this.jobState(node, id)?.ended != null));
  }

  /** Hands bytes to one node as if a peer had published them. */
  inject(to: number, topic: Topic, bytes: Uint8Array, judged = true): void {
    const node = this.nodes[to]!;
    const { rules } = this.network;
    if (judged && judgeGossip(topic, bytes, rules).verdict !== 'accept') return;
    if (node.state !== null)
      this.#step(node, { kind: 'heard', now: this.#clock(node), topic, bytes, from: 'stranger' });
  }

  /** Sends a statement from one machine to another, past the sender's replica. */
  whisper(from: SimNode, to: SimNode, bytes: Uint8Array): void {
    this.#transport.send(from, to, () => this.#hear(to, 'statements', bytes, from));
  }

  /** Tells a replica that its operator is ready for a version of the rules. */
  ready(node: SimNode, version: number): void {
    this.#step(node, { kind: 'ready', now: this.#clock(node), version });
  }

  /** Tells a replica that its connection to a machine has broken, or is open again. */
  report(node: SimNode, about: number, isOpen: boolean): void {
    const key = this.network.keys(about).publicKey;
    this.#step(node, { kind: 'connection', now: this.#clock(node), key, isOpen });
  }

  #reportToPeers(node: SimNode, isOpen: boolean): void {
    if (!this.#plan.reportsConnections) return;
    for (const peer of this.nodes)
      if (peer !== node)
        this.#during(peer, this.#plan.weather.delayMinMs, () =>
          this.report(peer, node.seat, isOpen),
        );
  }

  crash(node: SimNode): void {
    if (node.state === null) return;
    this.bury(node);
    this.crashes += 1;
    this.#at(100 + this.#crashes.below(1_500), () => this.#boot(node));
  }

  /** Stops a machine without scheduling a restart. `raise` starts it again. */
  bury(node: SimNode): void {
    node.state = null;
    node.life += 1;
    node.wakeAt = Number.POSITIVE_INFINITY;
    this.#reportToPeers(node, false);
  }
  raise(node: SimNode): void {
    this.#boot(node);
  }

  #boot(node: SimNode): void {
    if (node.state !== null) return;
    node.life += 1;
    this.processors[node.seat]!.clear();
    const { state, effects } = this.#machine.boot(
      {
        ledger: this.network.rules,
        seat: node.seat,
        keys: node.isRestoring ? null : this.network.keys(node.seat),
        repeatMs: 1_000,
        retryMs: 300,
        standstillMs: 3_000,
      },
      keptOn(node.disk, this.#plan.forgets ?? new Set(), node.seat),
      this.#clock(node),
    );
    node.state = state;
    this.#reportToPeers(node, true);
    this.#perform(node, effects);
    for (const signed of node.clients)
      this.#step(node, { kind: 'submitted', now: this.#clock(node), signed });
  }

  #clock(node: SimNode): number {
    return this.now + node.clockOffset;
  }

  #at(delay: number, act: () => void): void {
    this.#queue.add(this.now + delay, act);
  }

  /** Runs `act` after a delay, unless the machine has stopped in the meantime. */
  #during(node: SimNode, delay: number, act: () => void): void {
    const { life } = node;
    this.#at(delay, () => {
      if (node.life === life && node.state !== null) act();
    });
  }

  #step(node: SimNode, input: Input): void {
    if (node.state === null) return;
    this.trace = (Math.imul(this.trace, 31) + input.now + node.seat) | 0;
    const { state, effects } = this.#machine.step(node.state, input);
    node.state = state;
    this.#perform(node, effects);
  }

  #perform(node: SimNode, effects: readonly Effect[]): void {
    const { life } = node;
    const honest = node.role === null;
    const { chaos } = this.#plan;
    const stop = this.#chaotic ? this.#stopAt(effects.length, chaos!.crashPerEffects) : null;
    // The hosts of even seats persist a step atomically. Those of odd seats persist effect by effect.
    const whole = node.seat % 2 === 0;
    if (whole && stop !== 0) for (const effect of effects) store(node.disk, effect);
    for (const [place, effect] of effects.entries()) {
      if (stop === place) {
        if (whole && stop !== 0 && honest)
          for (const late of effects.slice(place)) this.checker.durable(node.seat, late);
        this.crash(node);
        return;
      }
      if (!whole) store(node.disk, effect);
      if (honest) this.checker.performed(node.seat, effect);
      this.#act(node, effect);
      if (honest) for (const watch of this.watchers) watch(node, effect, effects);
      if (node.life !== life) {
        if (whole && honest)
          for (const late of effects.slice(place + 1)) this.checker.durable(node.seat, late);
        return;
      }
    }
  }

  #stopAt(count: number, perTenThousand: number): number | null {
    for (let place = 0; place < count; place++)
      if (this.#crashes.below(10_000) < perTenThousand) return place;
    return null;
  }

  #act(node: SimNode, effect: Effect): void {
    switch (effect.kind) {
      case 'publish':
        this.#publish(node, effect.topic, effect.bytes);
        return;
      case 'send':
        this.#send(node, effect);
        return;
      case 'request': {
        const { id } = effect;
        this.#transport.ask(node, effect, (response) =>
          this.#step(node, { kind: 'answered', now: this.#clock(node), id, response }),
        );
        return;
      }
      case 'execute': {
        const { key, job } = effect.duty;
        const behaviour = this.behaviours.get(hex(job)) ?? {};
        const finish = (): void => {
          const lie = lieOf(node.role);
          const outcome =
            effect.duty.task === undefined
              ? simulateLane(effect.duty, behaviour, lie)
              : this.#plan.runTask!(effect.duty, lie, node.seat);
          this.#step(node, { kind: 'executed', now: this.#clock(node), key, outcome });
        };
        const workMs = this.#plan.workMs?.(effect.duty, node.seat);
        if (workMs === undefined) this.#during(node, behaviour.runMs ?? executionMs, finish);
        else this.processors[node.seat]!.run(key, workMs, finish);
        return;
      }
      case 'forget':
        this.processors[node.seat]!.abort(effect.key);
        return;
      case 'finalize':
        this.#finality += 1;
        this.checker.bounded(node.seat, node.state!);
        this.#trigger(node, effect.chain.header.height);
        return;
      case 'wake':
        this.#wake(node, effect.at - node.clockOffset);
        return;
      default:
        return;
    }
  }

  #wake(node: SimNode, at: number): void {
    if (at >= node.wakeAt) return;
    node.wakeAt = at;
    this.#during(node, at - this.now, () => {
      if (this.now < node.wakeAt) return;
      node.wakeAt = Number.POSITIVE_INFINITY;
      this.#step(node, { kind: 'tick', now: this.#clock(node) });
    });
  }

  #triggered = 0;
  /**
   * Injects the targeted faults when a height first becomes final. Either the finalizing node is
   * isolated and others restart, or all honest nodes crash at once. Some clocks are also reset.
   */
  #trigger(node: SimNode, height: number): void {
    if (height <= this.#triggered) return;
    this.#triggered = height;
    const { chaos, skewMs = 0 } = this.#plan;
    const { percent, below } = this.#crashes;
    if (!this.#chaotic || !percent(chaos!.triggerPercent)) return;
    const blackout = percent(25);
    if (!blackout) node.isolatedUntil = this.elapsedMs + 3_000 + below(4_000);
    for (const other of this.nodes) {
      if (percent(20)) other.clockOffset = below(2 * skewMs + 1) - skewMs;
      const stops = blackout ? other.role === null : other !== node && percent(60);
      const { life } = other;
      if (stops) this.#at(1 + below(20), () => other.life === life && this.crash(other));
    }
  }

  #send(node: SimNode, effect: Extract<Effect, { kind: 'send' }>): void {
    if (node.role === 'silent') return;
    const { topic, to } = effect;
    const outgoing = node.tongue?.speak(topic, effect.bytes, to[0]!) ?? [effect.bytes];
    for (const bytes of outgoing) this.checker.heard(topic, bytes);
    const routed = outgoing.map((bytes) => this.routing.send(node, { ...effect, bytes }));
    if (routed.includes(false)) this.#publish(node, topic, effect.bytes);
  }

  #publish(node: SimNode, topic: Topic, bytes: Uint8Array): void {
    if (node.role === 'silent') return;
    this.traffic.published += 1;
    if (node.tongue === null) this.checker.heard(topic, bytes);
    for (const to of this.nodes) {
      if (to === node) continue;
      const outgoing = node.tongue === null ? [bytes] : node.tongue.speak(topic, bytes, to.seat);
      for (const message of outgoing) {
        if (node.tongue !== null) this.checker.heard(topic, message);
        this.traffic.sent += 1;
        this.traffic.sentBytes += message.length;
        this.#transport.send(node, to, () => this.#hear(to, topic, message, node));
      }
    }
  }

  // Gossip validation is pure, so one verdict serves all listeners that have the same epoch, rules and term.
  readonly #verdicts = new WeakMap<Uint8Array, Map<string, boolean>>();

  #admits(state: ReplicaState, topic: Topic, bytes: Uint8Array, from: SimNode): boolean {
    const { epoch, version } = state.rules.ledger;
    const place = `${epoch}/${state.final.header.epoch}/${version}/${state.readiness.epoch}`;
    const verdicts = this.#verdicts.get(bytes) ?? new Map<string, boolean>();
    const known = verdicts.get(place);
    if (known !== undefined) return known;
    const judgment = this.#machine.judgeGossip(topic, bytes, judgeRules(state));
    const maySwitch = () =>
      topic === 'rules' || this.nodes.some((node) => node.state?.readyFor != null);
    if (
      from.role === null &&
      this.routing.faults.get(from.seat) !== 'lying' &&
      judgment.verdict !== 'accept' &&
      (judgment.verdict === 'reject' || !(hasEpochs(this.network.rules) || maySwitch()))
    )
      this.checker.refused(from.seat, judgment.code);
    this.#verdicts.set(bytes, verdicts.set(place, judgment.verdict === 'accept'));
    return judgment.verdict === 'accept';
  }

  #hear(node: SimNode, topic: Topic, sent: Uint8Array, from: SimNode): void {
    const bytes = this.routing.filter(from, node, topic, sent);
    if (bytes === null || node.state === null || !this.#admits(node.state, topic, bytes, from))
      return;
    const now = this.#clock(node);
    this.#step(node, { kind: 'heard', now, topic, bytes, from: String(from.seat) });
  }
}
