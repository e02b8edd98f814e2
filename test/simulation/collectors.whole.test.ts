// Goal: above 17 seats, votes and statements go to the seats that need them. No fault on that path costs
// safety, a leader's view, a payment, or more than a bounded delay.
// Method: whole replicas in virtual time with few connections each, under the faults of `routing.ts`.

import { afterEach, expect, test } from 'vitest';
import { jobId } from '../../protocol/job/job.ts';
import {
  type Statement,
  signedStatementCodec,
  statementMessage,
} from '../../protocol/job/statement.ts';
import { defaultParameters } from '../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import type { Effect } from '../../protocol/replica/effect.ts';
import { isLeaderAbsent } from '../../protocol/replica/leader-timeout.ts';
import { usesCollectors } from '../../protocol/replica/presence.ts';
import { readGossip } from '../../protocol/replica/validate-gossip.ts';
import { defaultRules } from '../../protocol/versions.ts';
import { rounds } from '../support/effort.ts';
import { reachEveryLine } from '../support/spec/lines.ts';
import { adversary } from './adversaries.ts';
import { epochWorld, runEpochs } from './epochs.ts';
import { realMachine } from './machine.ts';
import { simulatedJob } from './network.ts';
import type { RoutingFault } from './routing.ts';
import { weathers } from './weather.ts';
import { type Plan, World } from './world.ts';

const host = 'seat-router.test.ts';
reachEveryLine('collectors', { CL13: host, CL16: host, CL17: host });

const worlds: World[] = [];
afterEach(() => {
  expect(worlds.splice(0).flatMap(({ checker }) => checker.violations)).toEqual([]);
});

const pass = (world: World, ms: number) => world.run(ms, () => false);
const users = ({ nodes }: World) =>
  nodes.filter(({ state }) => state && usesCollectors(state)).length;
const first = (count: number) => Array.from({ length: count }, (_, seat) => seat);

/** A world in which announcements and routes have had time to spread. */
function started(plan: Partial<Plan> = {}, fault?: RoutingFault, faulty: number[] = []): World {
  const world = new World({ seed: 1, seats: 19, peers: 6, weather: weathers.calm, ...plan });
  for (const seat of faulty) world.routing.faults.set(seat, fault!);
  worlds.push(world);
  pass(world, 5_000);
  return world;
}

function messageOf(effect: Effect) {
  return 'topic' in effect ? readGossip(effect.topic, effect.bytes) : null;
}

/** Counts from now on: gossiped votes and statements, Skip votes, and the longest time to finality. */
function watch(world: World) {
  const seen = { votes: 0, statements: 0, skips: 0, blocks: 0, finalityMs: 0 };
  const proposedAt = new Map<number, number>();
  world.watchers.push((_, effect) => {
    const message = effect.kind === 'publish' ? messageOf(effect) : null;
    if (message?.topic === 'votes' && message.ballot.kind === 'vote') seen.votes += 1;
    if (message?.topic === 'statements') seen.statements += 1;
    if (effect.kind === 'log-vote' && effect.vote.kind === 'skip') seen.skips += 1;
    if (effect.kind === 'log-proposal')
      seen.blocks = proposedAt.set(effect.block.header.view, world.now).size;
    if (effect.kind !== 'finalize') return;
    const sinceMs = proposedAt.get(effect.blocks[0]!.header.view) ?? world.now;
    seen.finalityMs = Math.max(seen.finalityMs, world.now - sinceMs);
  });
  return seen;
}

/** Runs a job until it has settled on all machines. Returns its duration and its unpaid executions. */
function runJob(world: World, { spare = 1, runMs = 30 } = {}) {
  const { now, nodes, network } = world;
  const node = world.honest().findLast(({ state }) => state !== null)!;
  const change = { nonce: BigInt(now), spare, slowItemMs: runMs };
  const signed = simulatedJob(network, node.state!.final.header, change);
  let unpaid = 0;
  world.watchers.push((one, effect) => {
    if (effect.kind === 'execute') unpaid += 1;
    if (effect.kind === 'finalize' && one === node)
      for (const { payments } of effect.ended) unpaid -= payments.length;
  });
  world.submit(node.seat, signed, { runMs });
  const id = jobId(signed.job);
  world.run(60_000, () => world.ended([id]));
  expect(world.jobState(nodes[node.seat]!, id)?.state).toBe('settled');
  return { ms: world.now - now, unpaid };
}

test('17 seats neither announce themselves nor send directed messages', () => {
  const world = started({ seats: 17 });
  runJob(world);
  expect(world.routing.counts.messages).toBe(0);
  expect(world.nodes[0]!.state!.presence.seats.size).toBe(0);
});

test.each([18, 64])(
  '%i seats gossip four votes per block and no statement, and an observer follows',
  (seats) => {
    const world = started({ seats, newcomers: 1, peers: 16 });
    const seen = watch(world);
    const before = world.traffic.sent;
    expect(runJob(world).unpaid).toBe(0);
    expect(users(world)).toBe(seats + 1);
    expect(seen).toMatchObject({ statements: 0, skips: 0 });
    expect(seen.votes).toBeLessThanOrEqual(4 * seen.blocks);
    expect(seen.finalityMs).toBeLessThan(250);
    const { hops, arrivals, unrouted } = world.routing.counts;
    expect(unrouted).toBe(0);
    expect(hops / arrivals).toBeGreaterThan(1);
    expect(hops / arrivals).toBeLessThan(2);
    // Gossiping the votes alone would take 2 n² deliveries per block.
    expect(world.traffic.sent - before).toBeLessThan(seats ** 2 * seen.blocks);
  },
);

test.each([
  ['silent', 6],
  ['silent', 19],
  ['lying', 6],
  ['unrouted', 6],
  ['unrouted', 19],
] as const)(
  '%s collectors (%i of 19) cost a bounded delay, and no view or payment',
  (fault, count) => {
    // With this seed, the faults make some votes fall back to gossip.
    const world = started({ seed: 2 }, fault, first(count));
    const seen = watch(world);
    for (const spare of [0, 1, 1]) expect(runJob(world, { spare }).unpaid).toBe(0);
    pass(world, 20_000);
    expect(seen.skips).toBe(0);
    expect(seen.votes + world.routing.counts.unrouted).toBeGreaterThan(4 * seen.blocks);
    // Two fallbacks of 250 ms, and the hops. A missing route needs no timeout.
    expect(seen.finalityMs).toBeLessThan(fault === 'unrouted' && count === 19 ? 100 : 700);
  },
);

test('without the fallback, silent collectors cost views', () => {
  const step: typeof realMachine.step = (state, input) => {
    state.sentVotes.clear();
    return realMachine.step(state, input);
  };
  const world = started({ machine: { ...realMachine, step } }, 'silent', first(19));
  const seen = watch(world);
  pass(world, 10_000);
  expect(seen.skips).toBeGreaterThan(0);
});

test.each(['commit', 'name', 'publish'])(
  'a seat whose directed %s is lost is still paid',
  (kind) => {
    const world = started();
    const seen = watch(world);
    for (const runMs of [30, 30, 30, 7_000]) {
      let victim: number | undefined;
      world.routing.loses = (effect) => {
        const message = messageOf(effect);
        if (message?.topic !== 'statements' || message.signed.statement.kind !== kind) return false;
        victim ??= message.signed.statement.seat;
        return kind === 'publish' || message.signed.statement.seat === victim;
      };
      const { ms, unpaid } = runJob(world, { runMs });
      expect(unpaid).toBe(0);
      expect(ms).toBeLessThan(runMs + 3_500);
    }
    expect(seen.statements).toBeGreaterThan(0);
    expect(seen.skips).toBe(0);
  },
);

test('leaders that leave out all statements cost no other seat its payment', () => {
  const world = started();
  const { engine, rules } = world.nodes[0]!.state!;
  // The job is ordered and drawn in the next two views, so its statements go to these leaders first.
  for (const ahead of [2, 3])
    world.routing.faults.set(rules.engine.leaderOf(engine.view + ahead), 'censoring');
  const seen = watch(world);
  expect(runJob(world).unpaid).toBe(0);
  expect(seen.statements).toBeGreaterThan(0);
});

test('statements that wait behind full blocks go to later leaders, not to gossip', () => {
  const parameters = { ...defaultParameters(defaultRules), revealWindowMs: 4_000 };
  const world = started({ genesis: { parameters } });
  const seen = watch(world);
  const { header } = world.nodes[0]!.state!.final;
  const jobs = first(20).map((at) => simulatedJob(world.network, header, { nonce: BigInt(at) }));
  for (const signed of jobs) world.submit(0, signed);
  expect(world.run(30_000, () => world.ended(jobs.map(({ job }) => jobId(job))))).toBe(true);
  expect(seen).toMatchObject({ statements: 0, skips: 0 });
});

test('pooled claims about jobs, lanes and waves that do not exist stop no leader', () => {
  const world = started();
  const claims: Statement[] = [];
  world.watchers.push((_, effect) => {
    if (effect.kind === 'log-statement' && effect.signed.statement.kind === 'publish')
      claims.push(effect.signed.statement);
  });
  runJob(world);
  const { network, nodes } = world;
  const signed = simulatedJob(network, nodes[0]!.state!.final.header);
  const job = jobId(signed.job);
  for (const change of [
    { job },
    { job, lane: 99 },
    { job, wave: 5 },
    { job: new Uint8Array(32) },
  ]) {
    const statement = { ...claims[0]!, ...change };
    const signature = network
      .keys(statement.seat)
      .sign(statementMessage(statement, network.rules.network));
    const bytes = signedStatementCodec.encode({ statement, signature });
    for (const { seat } of nodes) world.inject(seat, 'statements', bytes);
  }
  expect(nodes[0]!.state!.pool.statements.size).toBe(4);
  world.submit(0, signed);
  expect(world.run(5_000, () => world.ended([job]))).toBe(true);
});

test('one seat without support keeps the network on gossip until it is upgraded', () => {
  const world = started({}, 'released', [3]);
  runJob(world);
  expect(world.routing.counts.messages).toBe(0);
  world.routing.faults.clear();
  pass(world, 8_000);
  expect(users(world)).toBe(19);
});

test('a seat that is down is the only absent leader, and collectors stay in use', () => {
  const world = started();
  world.bury(world.nodes[4]!);
  const absent = new Set<number>();
  world.watchers.push(({ state }, { kind }) => {
    if (kind === 'wake' && isLeaderAbsent(state!))
      absent.add(state!.rules.engine.leaderOf(state!.engine.view));
  });
  pass(world, 80_000);
  expect([...absent]).toEqual([4]);
  expect(users(world)).toBe(18);
});

test.each([
  ['a seat', 0, 2],
  ['an observer', 19, 2],
  ['nobody', 0, 1],
])('a double vote that reaches %s', (_, witness, count) => {
  const genesis = { epochMs: 60_000, leastBond: 1_000n };
  const world = started({ newcomers: 1, genesis });
  const observer = world.nodes[19]!.state!;
  observer.rules = { ...observer.rules, keys: null };
  let isDone = false;
  world.watchers.push((node, effect) => {
    if (isDone || effect.kind !== 'send' || node.seat === witness) return;
    isDone = true;
    const liar = adversary('equivocating', world.network, world.network.keys(node.seat))!;
    Object.assign(node, { role: 'lying' as const });
    for (const bytes of liar.speak('votes', effect.bytes, 0).slice(0, count))
      world.inject(witness, 'votes', bytes);
  });
  pass(world, 6_000);
  expect(new StateCursor(observer.final.map).changes()).toHaveLength(count - 1);
});

const epochCases = [
  { seed: 4, seats: 19, weather: 'calm', role: 'equivocating', crashes: false, epochs: 4 },
  { seed: 2, seats: 18, weather: 'calm', role: 'none', crashes: false, epochs: 8 },
  { seed: 6, seats: 19, weather: 'lossy', role: 'lying', crashes: false, epochs: 6 },
] as const;

test.each(epochCases.slice(0, rounds(epochCases.length)))(
  'seats change over epochs: $weather weather, faulty seats: $role',
  (one) => {
    const world = epochWorld(one, { peers: 8 });
    const { violations, changes } = runEpochs(one, world);
    expect(violations).toEqual([]);
    expect(changes).toBeGreaterThan(0);
    expect(world.routing.counts.arrivals).toBeGreaterThan(0);
  },
);

test('jobs settle through crashes in stormy weather', () => {
  const world = started({ weather: weathers.stormy, skewMs: 200 });
  expect(world.run(60_000, () => users(world) === 19)).toBe(true);
  world.watchers.push((node, { kind }) => {
    if (kind === 'send' && world.crashes < 6 && world.events % 16 === 0) world.crash(node);
  });
  runJob(world);
  runJob(world);
  expect(world.crashes).toBeGreaterThan(0);
});
