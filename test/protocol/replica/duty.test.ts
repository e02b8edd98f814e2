// Goal: a drawn seat performs its duty once, repeats its statements until they are ordered, and resumes
// after any restart without signing conflicting statements.
// Method: run one replica in a harness that holds all keys, and complete worlds for later waves.

import { describe, expect, test } from 'vitest';
import { hex } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { jobId } from '../../../protocol/job/job.ts';
import {
  type SignedStatement,
  type StatementKind,
  signedStatementCodec,
  statementMessage,
} from '../../../protocol/job/statement.ts';
import type { BlockItem } from '../../../protocol/ledger/block.ts';
import type { ChainState } from '../../../protocol/ledger/chain.ts';
import { devParameters } from '../../../protocol/ledger/genesis.ts';
import { laneEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import { legacyLaneEntry } from '../../../protocol/ledger/legacy/jobs.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { openDrawHeights } from '../../../protocol/replica/duty.ts';
import type { Duty, Effect } from '../../../protocol/replica/effect.ts';
import type { LaneOutcome } from '../../../protocol/replica/input.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { runCase } from '../../simulation/campaign.ts';
import { simulateLane } from '../../simulation/lane.ts';
import { type ComputedValue, laboratory, linesBut, lone, only } from '../../simulation/lone.ts';
import { simulatedJob } from '../../simulation/network.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

const { R73: _, ...elsewhere } = linesBut(46, 54);
reachEveryLine('replica', elsewhere);

const lab = laboratory(7, 1, defaultRules, { parameters: devParameters });
const { network, genesis, block } = lab;
const signed = simulatedJob(network, genesis.header, { subtasks: 1 });
const id = jobId(signed.job);

/** The next block, by a seat other than ours. */
function next(
  parent: ChainState,
  seat: number,
  items: readonly BlockItem[] = [],
  ms = 250,
): ComputedValue {
  let view = parent.header.view + 1;
  while (lab.leader(view) === seat) view += 1;
  return block(parent, view, { items, timeMs: parent.header.timeMs + ms });
}

// The draw depends on who leads, so search for a seat that is drawn in its own scenario.
const scene = (() => {
  for (let seat = 0; seat < 7; seat++) {
    const ordered = next(genesis, seat, [{ kind: 'job', signed }]);
    const drawn = next(ordered.chain, seat);
    const lane = laneEntry(new StateCursor(drawn.chain.map), id, 0).existing();
    if (lane.slots.some((slot) => slot.seat === seat)) return { seat, ordered, drawn, lane };
  }
  throw new Error('no seat is drawn in its own scene');
})();
const { seat, ordered, drawn, lane } = scene;
const at = { job: id, lane: 0, wave: 0, drawId: lane.waves[0]!.drawId };

function sign(statement: SignedStatement['statement']): SignedStatement {
  const message = statementMessage(statement, network.rules.network);
  return { statement, signature: network.keys(statement.seat).sign(message) };
}
/** Commits of all drawn seats but ours. */
const otherCommits: readonly BlockItem[] = lane.slots
  .filter((slot) => slot.seat !== seat)
  .map((slot) => ({
    kind: 'statement',
    signed: sign({ kind: 'commit', ...at, seat: slot.seat, digest: hash('dev', slot.seat) }),
  }));

const logged = (effects: readonly Effect[]): StatementKind[] =>
  only(effects, 'log-statement').map((effect) => effect.signed.statement.kind);
const said = (effects: readonly Effect[]): SignedStatement[] =>
  only(effects, 'publish').flatMap(({ topic, bytes }) =>
    topic === 'statements' ? [signedStatementCodec.decode(bytes)] : [],
  );

/** A replica that has been drawn, with its duty. */
function drawnReplica() {
  const one = lone(lab, { seat });
  one.settle(ordered);
  const effects = one.shown(drawn);
  const [execute] = only(effects, 'execute');
  if (execute === undefined) throw new Error('a drawn seat begins at once');
  return { one, duty: execute.duty };
}
const outcomeOf = (duty: Parameters<typeof simulateLane>[0]): LaneOutcome => simulateLane(duty, {});

describe('a duty', () => {
  test('starts on a valid block, is signed once that is final, and is repeated until ordered', () => {
    const { one, duty } = drawnReplica();
    expect(duty).toMatchObject({ seat, lane: 0, wave: 0, beacon: drawn.chain.header.beacon });
    const early = one.feed({ kind: 'executed', key: duty.key, outcome: outcomeOf(duty) });
    expect(logged(early)).toEqual([]);
    const final = one.settle(drawn);
    expect(logged(final)).toEqual(['commit']);
    const place = final.findIndex(({ kind }) => kind === 'log-statement');
    const sent = final.findIndex(
      (effect) => effect.kind === 'publish' && effect.topic === 'statements',
    );
    expect(place).toBeLessThan(sent);
    expect(said(final)).toHaveLength(1);
    const [again] = said(one.tick(1_000));
    expect(again).toEqual(said(final)[0]);
    // The block that orders all commits closes the phase; once it is final, the name follows.
    const own: BlockItem = { kind: 'statement', signed: said(final)[0]! };
    const committed = next(drawn.chain, seat, [...otherCommits, own]);
    expect(committed.sealed.items).toHaveLength(otherCommits.length + 1);
    expect(logged(one.shown(committed))).toEqual([]);
    expect(logged(one.settle(committed))).toEqual(['name']);
    expect(said(one.tick(1_000)).map(({ statement }) => statement.kind)).toEqual(['name']);
    // A second outcome changes nothing.
    one.feed({ kind: 'executed', key: duty.key, outcome: { kind: 'local', class: 'timeout' } });
    expect(one.state().said.size).toBe(2);
  });

  test('that fails locally abstains, and never commits afterward', () => {
    const { one, duty } = drawnReplica();
    one.settle(drawn);
    const local: LaneOutcome = { kind: 'local', class: 'unavailable' };
    const effects = one.feed({ kind: 'executed', key: duty.key, outcome: local });
    expect(logged(effects)).toEqual(['abstain']);
    const kept = { ...restartOf(drawn.chain, said(effects)) };
    const two = lone(lab, { seat, kept });
    const [again] = only(two.booted, 'execute');
    expect(again?.duty.key).toBe(duty.key);
    const later = two.feed({ kind: 'executed', key: duty.key, outcome: outcomeOf(duty) });
    expect(logged(later)).toEqual([]);
    expect(said(two.tick(1_000))).toEqual(said(effects));
  });

  test('that is late ends when its seat is drawn again for the lane', () => {
    const { one, duty } = drawnReplica();
    one.settle(drawn);
    const begun: Duty[] = [];
    for (let { chain } = drawn; begun.length === 0; ) {
      const made = next(chain, seat, [], 4_000);
      one.tick(4_000);
      const effects = one.settle(made);
      const duties = [...one.state().duties.values()].map((held) => held.duty);
      begun.push(...duties.filter(({ key }) => key !== duty.key));
      // The new duty takes over the execution.
      expect([only(effects, 'forget'), only(effects, 'execute')]).toEqual([[], []]);
      expect(duties).toHaveLength(1);
      chain = made.chain;
    }
    expect(begun).toMatchObject([{ seat, lane: 0 }]);
    expect(begun[0]!.wave).toBeGreaterThan(duty.wave);
  });

  test('on a losing branch is dropped without being signed', () => {
    const { one, duty } = drawnReplica();
    one.feed({ kind: 'executed', key: duty.key, outcome: outcomeOf(duty) });
    // The job was ordered in the final block, and another child of that block drew other seats.
    let view = drawn.view + 1;
    while (lab.leader(view) === seat) view += 1;
    const rival = block(ordered.chain, view, { timeMs: drawn.chain.header.timeMs + 1 });
    const effects = one.settle(rival);
    expect(only(effects, 'forget').map(({ key }) => key)).toContain(duty.key);
    expect(logged(effects)).toEqual([]);
    expect([...one.state().duties.keys()]).not.toContain(duty.key);
  });
});

/** What a disk holds when `final` is the last final block. */
function restartOf(final: ChainState, statements: readonly SignedStatement[]) {
  const { view } = final.header;
  return {
    final,
    finalCertificate: lab.certificate('final', view, final.hash),
    statements,
    jobs: [signed],
    beacons: new Map<number, Uint8Array>([
      [ordered.chain.header.height, ordered.chain.header.beacon],
      [drawn.chain.header.height, drawn.chain.header.beacon],
    ]),
  };
}

test('a replica with a slow clock follows the others and performs its duty', () => {
  const one = lone(lab, { seat, startMs: network.startMs - 10_000 });
  const effects = [...one.settle(ordered), ...one.settle(drawn)];
  expect(one.state().finalRef.height).toBe(2);
  expect(only(effects, 'log-vote').filter(({ vote }) => vote.kind === 'notar')).toEqual([]);
  expect(only(effects, 'store-job')).toHaveLength(1);
  expect(one.state().engine.blocks.get(hex(drawn.hash))?.validated).toBe(true);
  const [execute] = only(effects, 'execute');
  const { key } = execute!.duty;
  const done = one.feed({ kind: 'executed', key, outcome: outcomeOf(execute!.duty) });
  expect(logged(done)).toEqual(['commit']);
});

describe('after a restart', () => {
  const committed = () => {
    const { one, duty } = drawnReplica();
    one.settle(drawn);
    const effects = one.feed({ kind: 'executed', key: duty.key, outcome: outcomeOf(duty) });
    return { duty, statements: said(effects) };
  };

  test('a commit is repeated unchanged and then named', () => {
    const { duty, statements } = committed();
    const one = lone(lab, { seat, kept: restartOf(drawn.chain, statements) });
    expect(said(one.booted)).toEqual(statements);
    const rerun = one.feed({ kind: 'executed', key: duty.key, outcome: outcomeOf(duty) });
    expect(logged(rerun)).toEqual([]);
    const own: BlockItem = { kind: 'statement', signed: statements[0]! };
    const made = next(drawn.chain, seat, [...otherCommits, own]);
    expect(logged(one.settle(made))).toEqual(['name']);
  });

  test('a failed second run does not abstain if the seat has committed', () => {
    const { duty, statements } = committed();
    const one = lone(lab, { seat, kept: restartOf(drawn.chain, statements) });
    const failure: LaneOutcome = { kind: 'local', class: 'host-oom' };
    expect(logged(one.feed({ kind: 'executed', key: duty.key, outcome: failure }))).toEqual([]);
    const made = next(drawn.chain, seat, otherCommits);
    expect(logged(one.settle(made))).toEqual([]);
  });

  test('a duty drawn below the final block restarts with its original beacon', () => {
    const { duty, statements } = committed();
    const own: BlockItem = { kind: 'statement', signed: statements[0]! };
    const later = next(drawn.chain, seat, [own]);
    expect(openDrawHeights(later.chain)).toEqual([drawn.chain.header.height]);
    const one = lone(lab, { seat, kept: restartOf(later.chain, statements) });
    expect(only(one.booted, 'execute').map((effect) => effect.duty)).toEqual([
      { ...duty, fetchTimeoutMs: expect.any(Number) },
    ]);
    const blind = { ...restartOf(later.chain, statements), beacons: new Map() };
    expect(only(lone(lab, { seat, kept: blind }).booted, 'execute')).toEqual([]);
  });

  test('an observer has no duties and signs nothing', () => {
    const one = lone(lab, { seat: null });
    const effects = [...one.settle(ordered), ...one.settle(drawn), ...one.tick(10_000)];
    expect(one.state().finalRef.height).toBe(2);
    const signing = effects.filter(({ kind }) =>
      /^log-(vote|statement|proposal)|execute/.test(kind),
    );
    expect(signing).toEqual([]);
  });
});

test('after a job with several waves, a replica keeps nothing of it', () => {
  let waves = 0;
  for (let seed = 0; seed < 6; seed++) {
    const { world, violations, ends } = runCase({
      seed,
      seats: 4,
      role: 'silent',
      weather: 'calm',
    });
    expect(violations).toEqual([]);
    expect(ends).not.toContain(null);
    for (const { state } of world.honest())
      expect([state!.said.size, state!.duties.size, state!.jobs.size]).toEqual([0, 0, 0]);
    for (const { job } of world.nodes[0]!.clients.slice(0, 1)) {
      const record = world.jobState(world.nodes[0]!, jobId(job));
      waves = Math.max(waves, ...(record?.lanes.map((one) => one.waves.length) ?? []));
    }
  }
  expect(waves).toBeGreaterThan(1);
});

test('under rules 1, a seat does no work, and repeats only what an earlier release has signed', () => {
  const old = laboratory(4, 1, 1);
  const job = simulatedJob(old.network, old.genesis.header, { subtasks: 1 });
  const first = old.block(old.genesis, 1, { items: [{ kind: 'job', signed: job }] });
  const second = old.block(first.chain, 2);
  const cursor = new StateCursor(second.chain.map);
  const { slots, waves } = legacyLaneEntry(cursor, jobId(job.job), 0).existing();
  const { seat } = slots[0]!;
  const one = lone(old, { seat });
  const effects = [...one.settle(first), ...one.settle(second), ...one.tick(1_000)];
  expect([only(effects, 'execute'), logged(effects)]).toEqual([[], []]);

  const subject = { seat, job: jobId(job.job), lane: 0, wave: 0, drawId: waves[0]!.drawId };
  const statement = { kind: 'commit', ...subject, digest: hash('dev', 'work') } as const;
  const message = statementMessage(statement, old.network.rules.network);
  const statements = [{ statement, signature: old.network.keys(seat).sign(message) }];
  const finalCertificate = old.certificate('final', second.view, second.hash);
  const kept = { final: second.chain, finalCertificate, statements, jobs: [job] };
  const { booted } = lone(old, { seat, kept });
  expect([only(booted, 'execute'), logged(booted), said(booted)]).toEqual([[], [], statements]);
});
