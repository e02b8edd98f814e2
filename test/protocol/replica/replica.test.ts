// Goal: a replica repeats its messages until they are received, serves what it has, tolerates any
// clock, and restarts from disk in the same state.
// Method: run one replica in a harness that holds all keys, and test properties over random inputs.

import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { hex } from '../../../protocol/bytes.ts';
import { certificateId } from '../../../protocol/consensus/message.ts';
import { quorum } from '../../../protocol/consensus/seats.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { type SignedJob, signedJobCodec } from '../../../protocol/job/job.ts';
import { statementMessage } from '../../../protocol/job/statement.ts';
import { devParameters } from '../../../protocol/ledger/genesis.ts';
import { gossipBytesMax } from '../../../protocol/params.ts';
import { publishBallot } from '../../../protocol/replica/consensus-effects.ts';
import type { Effect } from '../../../protocol/replica/effect.ts';
import type { Topic } from '../../../protocol/replica/input.ts';
import { serveFromMemory } from '../../../protocol/replica/sync.ts';
import { readGossip } from '../../../protocol/replica/validate-gossip.ts';
import { ballotCodec } from '../../../protocol/replica/wire.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { type ComputedValue, laboratory, linesBut, lone, only } from '../../simulation/lone.ts';
import { simulatedJob } from '../../simulation/network.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('replica', linesBut(55, 68));

const lab = laboratory(4, 1, defaultRules, { parameters: devParameters });
const { network, genesis, leader, block, certificate } = lab;
const { viewTimeoutMs, heartbeatMs } = network.rules.genesis.parameters;

const job = (nonce: bigint): SignedJob => simulatedJob(network, genesis.header, { nonce });
const ballots = (effects: readonly Effect[]): string[] =>
  only(effects, 'publish').flatMap(({ topic, bytes }) => {
    if (topic !== 'votes') return [];
    const ballot = ballotCodec.decode(bytes);
    const { kind, view } = ballot.kind === 'vote' ? ballot.vote : ballot.certificate;
    return [`${ballot.kind} ${kind} ${view}`];
  });
const announced = (effects: readonly Effect[]): number[] =>
  only(effects, 'publish').flatMap(({ topic, bytes }) => {
    const message = topic === 'proposals' ? readGossip(topic, bytes) : null;
    if (message?.topic !== 'proposals' || message.items !== null) return [];
    return [message.proposal.header.view];
  });
/** A block whose body must be requested. */
const full = (view: number): ComputedValue =>
  block(genesis, view, { items: [{ kind: 'job', signed: job(1n) }] });

describe('rebroadcasting', () => {
  test('repeats votes, the entry certificate and the proposal while a view continues', () => {
    const seat = leader(2);
    const one = lone(lab, { seat });
    one.settle(block(genesis, 1));
    const quarter = Math.floor(viewTimeoutMs / 4);
    expect(ballots(one.tick(quarter))).toEqual([]);
    one.feed({ kind: 'submitted', signed: job(1n) });
    const made = one.tick(500 - quarter);
    expect(announced(made)).toEqual([2]);
    expect(ballots(made)).toEqual(['vote notar 2']);
    // The view had lasted 500 ms when we broadcast, so we repeat after the same interval.
    expect(ballots(one.tick(499))).toEqual([]);
    const again = one.tick(1);
    expect(announced(again)).toEqual([2]);
    expect(ballots(again)).toEqual(['certificate final 1', 'vote notar 2']);
    expect(ballots(one.tick(499))).toEqual([]);
  });

  test('stops while everything is final', () => {
    const one = lone(lab, { seat: leader(3) });
    one.settle(block(genesis, 1));
    expect(ballots(one.tick(heartbeatMs - 1))).toEqual([]);
  });

  test('repeats everything at a standstill', () => {
    const one = lone(lab, { seat: leader(3) });
    const first = block(genesis, 1);
    one.shown(first);
    one.certified(certificate('notar', 1, first.hash));
    const effects = one.tick(3_000);
    expect(ballots(effects)).toEqual(
      expect.arrayContaining(['vote notar 1', 'vote final 1', 'certificate notar 1']),
    );
  });

  test('work starts the view timer, and the engine is told when no work is left', () => {
    const one = lone(lab, { seat: leader(2) });
    one.hear('jobs', signedJobCodec.encode(job(1n)));
    expect(one.state().busy).toBe(true);
    expect(one.state().engine.busySince).toBe(network.startMs);
    one.tick(61_000);
    let at = genesis;
    for (let view = 1; view <= 16; view++) {
      const made = block(at, view, { timeMs: at.header.timeMs + 4_000 });
      one.settle(made);
      at = made.chain;
    }
    expect(one.state().pool.jobs.size).toBe(0);
    expect(one.state().busy).toBe(false);
    expect(one.state().engine.busySince).toBeNull();
  });
});

describe('votes and certificates', () => {
  test('that are too large for gossip are not published', () => {
    const large = laboratory(1_500);
    const one = lone(large, { seat: null });
    const skip = large.certificate('skip', 1);
    expect(skip.seats).toHaveLength(quorum(1_500));
    one.state().effects = [];
    publishBallot(one.state(), { kind: 'certificate', certificate: skip });
    expect(one.state().effects).toEqual([]);
    const small = certificate('skip', 1);
    publishBallot(one.state(), { kind: 'certificate', certificate: small });
    const [published] = only(one.state().effects, 'publish');
    expect(published!.bytes.length).toBeLessThan(gossipBytesMax);
  });

  test('are logged when adopted, and a body is stored before it is voted for', () => {
    const one = lone(lab, { seat: leader(3) });
    const first = block(genesis, 1);
    const effects = [
      ...one.shown(first),
      ...one.certified(certificate('notar', 1, first.hash)),
      ...one.certified(certificate('final', 1, first.hash)),
    ];
    const order = effects.flatMap((effect) =>
      effect.kind === 'log-vote'
        ? [`vote ${effect.vote.kind}`]
        : effect.kind === 'log-certificate'
          ? [`certificate ${effect.certificate.kind}`]
          : effect.kind === 'store-block' || effect.kind === 'finalize'
            ? [effect.kind]
            : [],
    );
    expect(order).toEqual([
      'store-block',
      'vote notar',
      'certificate notar',
      'vote final',
      'certificate final',
      'finalize',
    ]);
  });

  test("a seat's own block is neither announced nor kept if its parent has since lost", () => {
    const seat = leader(3);
    const one = lone(lab, { seat });
    const lost = block(genesis, 1);
    one.shown(lost);
    one.certified(certificate('notar', 1, lost.hash));
    one.certified(certificate('skip', 2));
    expect(one.state().leadership).toMatchObject({ view: 3, parent: { id: hex(lost.hash) } });
    // View 2 turns out to be final, with an unseen block, so nothing can be built on view 1 now.
    const other = block(genesis, 2);
    one.certified(certificate('final', 2, other.hash));
    const effects = one.tick(heartbeatMs + 250);
    expect(announced(effects)).toEqual([]);
    expect(only(effects, 'log-vote').filter(({ vote }) => vote.kind === 'notar')).toEqual([]);
    const own = only(effects, 'log-proposal').map(({ block: made }) => made.header.view);
    expect(own).toEqual([3]);
    expect([...one.state().tree.values()].filter(({ ref }) => ref.view === 3)).toEqual([]);
  });
});

describe('serving', () => {
  const first = full(1);
  const one = lone(lab, { seat: leader(2) });
  const ask = (request: Parameters<typeof serveFromMemory>[1]) =>
    serveFromMemory(one.state(), request);
  const notar = certificate('notar', 1, first.hash);

  test('returns blocks of the tree whose body is available', () => {
    expect(ask({ kind: 'block', hash: first.hash })).toBeNull();
    one.hear('proposals', first.proposal);
    expect(ask({ kind: 'block', hash: first.hash })).toBeNull();
    one.answer(`block/${hex(first.hash)}`, { kind: 'block', block: first.sealed });
    expect(ask({ kind: 'block', hash: first.hash })).toEqual({
      kind: 'block',
      block: first.sealed,
    });
  });

  test('returns only certificates that were adopted', () => {
    one.certified(notar);
    const ids = [certificateId(notar), hash('dev', 'unknown')];
    expect(ask({ kind: 'certificates', ids })).toEqual({
      kind: 'certificates',
      certificates: [notar],
    });
  });

  test('returns no final blocks above its own, and leaves earlier ones to the disk', () => {
    const empty = { kind: 'final', blocks: [], certificate: null };
    expect(ask({ kind: 'final', from: 1 })).toEqual(empty);
    one.certified(certificate('final', 1, first.hash));
    expect(ask({ kind: 'final', from: 1 })).toBeNull();
    expect(ask({ kind: 'final', from: 2 })).toEqual(empty);
    expect(ask({ kind: 'block', hash: first.hash })).toBeNull();
  });

  test('returns no more certificates than fit in a response', () => {
    const large = laboratory(1_000);
    const two = lone(large, { seat: null });
    const each = large.certificate('skip', 1);
    const ids = Array.from({ length: 100 }, (_, i) => hash('dev', 'certificate', i));
    for (const id of ids) two.state().certificates.set(hex(id), { view: 1, certificate: each });
    const response = serveFromMemory(two.state(), { kind: 'certificates', ids });
    const { length } = response?.kind === 'certificates' ? response.certificates : [];
    expect(length).toBeGreaterThan(50);
    expect(length).toBeLessThan(100);
  });
});

describe('the clock', () => {
  test('can be set back by an hour without stalling anything', () => {
    const one = lone(lab, { seat: leader(2) });
    one.feed({ kind: 'submitted', signed: job(1n) });
    one.hear('proposals', full(1).proposal);
    one.tick(5_000);
    const [wake] = only(one.tick(-3_600_000), 'wake');
    const now = network.startMs + 5_000 - 3_600_000;
    expect(wake?.at).toBeGreaterThan(now);
    expect(wake?.at).toBeLessThanOrEqual(now + 1_000);
    const effects = one.tick(1_000);
    const topics = only(effects, 'publish').map(({ topic }) => topic);
    expect(topics).toContain('jobs');
    expect(only(effects, 'request')).toHaveLength(1);
  });

  test('always has a next wake time, even when idle', () => {
    const one = lone(lab, { seat: null });
    for (const ms of [0, 1, 999, 60_000, 3_600_000]) {
      const wakes = only(one.tick(ms), 'wake');
      expect(wakes).toHaveLength(1);
      expect(wakes[0]!.at).toBeGreaterThan(one.state().now);
    }
  });
});

describe('a restart', () => {
  const first = block(genesis, 1);
  const second = block(first.chain, 2);
  const seat = [0, 1, 2, 3].find((n) => n !== leader(1) && n !== leader(2) && n !== leader(3))!;

  test('restores votes, certificates and bodies, so a quorum that crashed together continues', () => {
    const one = lone(lab, { seat });
    const effects = [
      ...one.shown(first),
      ...one.certified(certificate('notar', 1, first.hash)),
      ...one.shown(second),
    ];
    const kept = {
      votes: only(effects, 'log-vote').map(({ vote }) => vote),
      certificates: only(effects, 'log-certificate').map((each) => each.certificate),
      blocks: only(effects, 'store-block').map((each) => each.block),
    };
    expect(kept.votes.map(({ kind, view }) => `${kind} ${view}`)).toEqual([
      'notar 1',
      'final 1',
      'notar 2',
    ]);
    const two = lone(lab, { seat, kept });
    expect(two.state().engine.view).toBe(2);
    expect(two.state().tree.get(hex(second.hash))?.validated).toBe(true);
    expect(two.state().engine.blocks.get(hex(second.hash))?.validated).toBe(true);
    expect(two.state().wanted.size).toBe(0);
    expect(ballots(two.booted)).toEqual(expect.arrayContaining(['vote notar 2', 'vote final 1']));
    expect(only(two.booted, 'log-vote')).toEqual([]);
    const body = serveFromMemory(two.state(), { kind: 'block', hash: first.hash });
    expect(body).toEqual({ kind: 'block', block: first.sealed });
    const on = two.certified(certificate('final', 2, second.hash));
    expect(only(on, 'finalize')[0]?.blocks).toEqual([first.sealed, second.sealed]);
  });

  test('keeps statements about jobs that have not ended', () => {
    const said = (n: number) => {
      const statement = {
        kind: 'commit',
        seat,
        job: hash('dev', 'job', n),
        lane: 0,
        wave: 0,
        drawId: hash('dev', 'draw'),
        digest: hash('dev', 'digest'),
      } as const;
      const message = statementMessage(statement, network.rules.network);
      return { statement, signature: network.keys(seat).sign(message) };
    };
    const one = lone(lab, { seat, kept: { statements: [said(1), said(2)] } });
    expect(one.state().said.size).toBe(2);
    expect(one.state().pool.statements.size).toBe(2);
  });

  test('requests missing bodies again', () => {
    const one = lone(lab, { seat, kept: { certificates: [certificate('notar', 1, first.hash)] } });
    expect(only(one.booted, 'request').map(({ request }) => request)).toEqual([
      { kind: 'block', hash: first.hash },
    ]);
  });

  test('from any prefix of the vote log signs no conflicting vote', () => {
    const one = lone(lab, { seat });
    const rival = block(genesis, 1, { timeMs: genesis.header.timeMs + 999 });
    const effects = [
      ...one.shown(first),
      ...one.certified(certificate('notar', 1, first.hash)),
      ...one.shown(second),
      ...one.tick(10_000),
    ];
    const votes = only(effects, 'log-vote').map(({ vote }) => vote);
    expect(votes.length).toBeGreaterThan(3);
    for (let length = 0; length <= votes.length; length++) {
      const before = votes.slice(0, length);
      const two = lone(lab, { seat, kept: { votes: before } });
      const after = [
        ...two.booted,
        ...two.shown(rival),
        ...two.tick(2_000),
        ...two.shown(first),
        ...two.certified(certificate('notar', 1, first.hash)),
        ...two.tick(10_000),
      ];
      const all = [...before, ...only(after, 'log-vote').map(({ vote }) => vote)];
      const names = all.map(({ kind, view }) => `${kind} ${view}`);
      expect(new Set(names).size).toBe(names.length);
      for (const { kind, view } of all)
        if (kind === 'final') expect(names).not.toContain(`skip ${view}`);
    }
  });
});

test('any input is handled in any state, with bounded memory', () => {
  const made: ComputedValue[] = [block(genesis, 1), block(genesis, 2)];
  const messages: [Topic, Uint8Array][] = [
    ...made.map(({ proposal }): [Topic, Uint8Array] => ['proposals', proposal]),
    ['jobs', signedJobCodec.encode(job(1n))],
    ...[lab.vote(1, 'notar', 1, made[0]!.hash), lab.vote(2, 'skip', 1)].map(
      (vote): [Topic, Uint8Array] => ['votes', ballotCodec.encode({ kind: 'vote', vote })],
    ),
  ];
  const input = fc.oneof(
    fc.record({ kind: fc.constant('message' as const), place: fc.nat(messages.length - 1) }),
    fc.record({ kind: fc.constant('bytes' as const), bytes: fc.uint8Array({ maxLength: 64 }) }),
    fc.record({ kind: fc.constant('time' as const), ms: fc.integer({ min: -9_000, max: 9_000 }) }),
    fc.record({ kind: fc.constant('answer' as const), id: fc.nat(20), place: fc.nat(3) }),
  );
  fc.assert(
    fc.property(fc.array(input, { maxLength: 60 }), (inputs) => {
      const one = lone(lab, { seat: leader(2) });
      for (const each of inputs) {
        if (each.kind === 'message') one.hear(...messages[each.place]!);
        else if (each.kind === 'bytes') {
          expect(readGossip('votes', each.bytes)).toBeNull();
          one.hear('votes', each.bytes);
        } else if (each.kind === 'time') one.tick(each.ms);
        else {
          const response = [
            { kind: 'block', block: made[0]!.sealed } as const,
            { kind: 'final', blocks: [made[1]!.sealed], certificate: null } as const,
            { kind: 'certificates', certificates: [certificate('skip', 1)] } as const,
            null,
          ][each.place]!;
          one.feed({ kind: 'answered', id: each.id, response });
        }
      }
      expect(one.state().tree.size).toBeLessThanOrEqual(30);
    }),
    { numRuns: 200 },
  );
});
