// Goal: in certificate lanes, a lone write takes six hops and two blocks even with a faulty seat, about l seats
// run each lane, others take over when they fail, and votes outside blocks use bounded memory.
// Method: whole replicas in virtual time, where only messages and executions take time.

import { afterEach, describe, expect, test } from 'vitest';
import { hex } from '../../protocol/bytes.ts';
import { hash } from '../../protocol/crypto/hash.ts';
import {
  type CertifiedResult,
  fitsStatement,
  type LaneMessage,
  statementMessage,
  type VoteAnswer,
} from '../../protocol/job/statement.ts';
import { assembleAbstention, assembleClaim } from '../../protocol/lane/certified/assemble.ts';
import { answerFor, laneVote } from '../../protocol/lane/certified/certificate.ts';
import { transactionsIn } from '../../protocol/ledger/block.ts';
import { quickParameters } from '../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { ledgerValueBytesMax } from '../../protocol/params.ts';
import { usesCollectors } from '../../protocol/replica/presence.ts';
import type { Voting } from '../../protocol/replica/voting/state.ts';
import {
  followAll,
  startVotings,
  stragglerCountMax,
} from '../../protocol/replica/voting/voting.ts';
import { reachEveryLine } from '../support/spec/lines.ts';
import { signedStatement } from './adversaries.ts';
import { sizes } from './checker.ts';
import { laneMessageOf } from './coalition.ts';
import { loadMachine } from './mutant.ts';
import type { Plan } from './world.ts';
import { hopMs, median, stalledMs, Writes, wideBatchSizes, workMs } from './writes.ts';

reachEveryLine('voting');

const { commitWindowMs } = quickParameters;
const started: Writes[] = [];
afterEach(() => {
  expect(started.splice(0).flatMap(({ world }) => world.checker.violations)).toEqual([]);
});

function start(plan?: Partial<Plan>): Writes {
  started.push(new Writes(plan));
  return started.at(-1)!;
}

const warnedSeats = (writes: Writes): number[] =>
  writes
    .effects('notice')
    .flatMap(({ notice, seat }) => (notice.kind === 'result-differs' ? seat : []));

describe('a lone write', () => {
  const faults: Record<string, (writes: Writes) => void> = {
    healthy: () => {},
    dead: (writes) => {
      writes.world.bury(writes.world.nodes[3]!);
      writes.pass(10_000);
    },
    stalled: (writes) => {
      writes.workMs = ({ seat }) => (seat === 3 ? stalledMs : workMs);
    },
    lying: (writes) => {
      writes.outcome = (duty) => writes.runTask(duty, duty.seat === 3 ? 'value' : null);
    },
  };

  test.each(Object.keys(faults))(
    'takes six hops and two blocks if the last seat is %s',
    (fault) => {
      const writes = start();
      faults[fault]!(writes);
      const lone = writes.lone(15);
      expect(median(lone.map(({ ms }) => ms))).toBeLessThanOrEqual(6 * hopMs + workMs);
      expect(median(lone.map(({ blocks }) => blocks))).toBe(2);
      expect(new Set(writes.finish())).toEqual(new Set(['done']));
      expect(new Set(warnedSeats(writes))).toEqual(new Set(fault === 'lying' ? [3] : []));
    },
  );

  test.each([
    [4, 2],
    [10, 4],
  ])('runs on only the first seats of a healthy lane: of %i, %i', (seats, perLane) => {
    const lone = start({ seats }).lone(6);
    expect(lone.map(({ executions }) => executions)).toEqual(lone.map(() => perLane));
  });
});

test.each([
  { version: 7, isOneBlock: true },
  { version: 6, isOneBlock: false },
])(
  'under rules $version, confirmations that arrive one by one share a block: $isOneBlock',
  ({ version, isOneBlock }) => {
    const writes = start({ seats: 10, version });
    writes.holderGapMs = 5 * hopMs;
    writes.bulk(wideBatchSizes[0]);
    expect(writes.finish()).toEqual(['done']);
    const confirming = writes
      .effects('log-proposal')
      .filter(({ block }) =>
        transactionsIn(block.items).some(({ transaction }) => transaction.price === 0n),
      );
    expect(confirming.length === 1).toBe(isOneBlock);
  },
);

describe('starting', () => {
  test.each([
    [1, 2],
    [2, 0],
  ])('for a valid block that is %i views ahead, %i seats start', (ahead, count) => {
    const writes = start();
    writes.lone(1);
    const drawing = writes
      .effects('finalize')
      .flatMap(({ chains = [] }) => chains)
      .find(({ map }) => new StateCursor(map).ordered().length > 0)!;
    const executions = writes.world.nodes.flatMap(({ state }) => {
      const header = { ...drawing.header, view: state!.engine.view + ahead };
      startVotings(state!, { ...drawing, header, hash: hash('dev', 'future') }, []);
      return state!.effects.splice(0).filter(({ kind }) => kind === 'execute');
    });
    expect(executions).toHaveLength(count);
  });

  test('a seat that was passed over twice is replaced at once, until it votes again', () => {
    const writes = start();
    writes.workMs = ({ seat }) => (seat === 3 ? stalledMs : workMs);
    const strikes = () =>
      writes.world.nodes[0]!.state!.votings.strikes.get(
        hex(writes.world.network.keys(3).publicKey),
      );
    writes.lone(10);
    expect(strikes()).toBeGreaterThanOrEqual(2);
    const { ms } = writes.effects('execute').at(-1)!;
    writes.lone(6);
    const later = writes.effects('execute').filter((effect) => effect.ms > ms && effect.seat !== 3);
    for (const [first, second] of Map.groupBy(later, ({ duty }) => duty.key).values())
      expect(second!.ms - first!.ms).toBeLessThanOrEqual(hopMs);
    writes.workMs = () => workMs;
    writes.pass(10_000);
    writes.lone(10);
    expect(strikes()).toBe(0);
    expect(writes.lone(4).map(({ executions }) => executions)).toEqual([2, 2, 2, 2]);
  });

  test('without any vote, all seats start in turn, also after a clock was set back', () => {
    const writes = start();
    writes.workMs = () => stalledMs;
    const { rules } = writes.open();
    const openedMs = writes.world.now;
    writes.world.nodes[rules.order[3]!]!.clockOffset = -3_600_000;
    writes.pass(2 * commitWindowMs);
    const later = writes.effects('execute').slice(2);
    expect(later.map(({ seat }) => seat)).toEqual(rules.order.slice(2));
    expect(later[0]!.ms - openedMs).toBeGreaterThanOrEqual(commitWindowMs / 2 - 2 * hopMs);
  });

  test('a lane continues after all seats have restarted', () => {
    const writes = start();
    writes.workMs = () => stalledMs;
    writes.open();
    writes.pass(3_000);
    writes.workMs = () => workMs;
    for (const node of writes.world.nodes) writes.world.crash(node);
    expect(writes.finish()).toEqual(['done']);
  });

  test('a seat runs again after a temporary abstention', () => {
    const writes = start();
    const endMs = writes.world.now + commitWindowMs;
    writes.workMs = ({ seat }) => (seat < 2 ? workMs : stalledMs);
    writes.outcome = (duty) =>
      writes.world.now < endMs
        ? { kind: 'local', class: 'unavailable' }
        : writes.runTask(duty, null);
    writes.order();
    expect(writes.finish()).toEqual(['done']);
    expect(writes.effects('execute').filter(({ seat }) => seat < 2).length).toBeGreaterThan(2);
  });

  test.each(['inadmissible', 'timeout'] as const)(
    'a lane ends if all seats abstain with %s',
    (reason) => {
      const writes = start();
      writes.outcome = () => ({ kind: 'local', class: reason });
      writes.order();
      expect(writes.finish()).toEqual(['TABLE_JOB_FAILED']);
      expect(writes.ended[0]!.certified).toMatchObject([
        { outcome: 'abstained', abstained: reason },
      ]);
    },
  );

  test('an execution outlives its lane for ten seconds, and its seat starts others only if they are late', () => {
    const writes = start();
    writes.workMs = ({ seat }) => (seat === 3 ? stalledMs : workMs);
    writes.lone(8);
    writes.pass(11_000);
    const [execution, ...others] = writes.effects('execute').filter(({ seat }) => seat === 3);
    const canceledMs = (key: string): number =>
      writes.effects('forget').find((one) => one.seat === 3 && one.key === key)!.ms;
    const outlivedMs = canceledMs(execution!.duty.key) - execution!.ms;
    expect(outlivedMs).toBeGreaterThanOrEqual(10_000);
    expect(outlivedMs).toBeLessThan(10_000 + commitWindowMs);
    for (const { duty, ms } of others) {
      const first = writes.effects('execute').find((one) => one.duty.key === duty.key)!;
      expect(ms - first.ms).toBeGreaterThan(2 * hopMs);
      expect(canceledMs(duty.key) - ms).toBeLessThan(commitWindowMs);
    }
  });

  test('an execution ends with its lane if those of four other tables have outlived theirs', () => {
    const writes = start();
    const { stragglers } = writes.world.nodes[3]!.state!.votings;
    for (let table = 0; table < stragglerCountMax; table++)
      stragglers.set(hex(Uint8Array.of(table)), {
        duty: { key: 'other' },
        untilMs: Infinity,
      } as never);
    writes.workMs = ({ seat }) => (seat === 3 ? stalledMs : workMs);
    writes.lone(8);
    const atLastSeat = (kind: 'execute' | 'forget') =>
      writes.effects(kind).filter(({ seat }) => seat === 3).length;
    expect(atLastSeat('execute')).toBeGreaterThan(0);
    expect(atLastSeat('forget')).toBe(atLastSeat('execute'));
  });

  test('a seat that is stuck in one lane of a round stands in for another as soon as the first is final', () => {
    const writes = start();
    writes.bulk(wideBatchSizes[0]);
    writes.finish();
    const lanesAt = (seat: number) => [...writes.world.nodes[seat]!.state!.votings.lanes.values()];
    // With the orders ABCD and CDAB, lane 0 gets the votes of B and C, and lane 1 needs those of C and A.
    const stalledPlaces = [
      [0, 3],
      [1, 3],
    ];
    writes.workMs = ({ seat, key, lane, lanes }) => {
      const { place } = lanesAt(seat).find((voting) => voting.key === key)!.own!;
      return lanes === 2 && stalledPlaces[lane]!.includes(place) ? stalledMs : workMs;
    };
    writes.bulk(wideBatchSizes[1]);
    expect(writes.finish()).toEqual(['done', 'done']);
    const round = writes.effects('execute').filter(({ duty }) => duty.lanes === 2);
    const { seat, ms } = round.findLast(({ duty }) => duty.lane === 1)!;
    expect(round.filter((effect) => effect.seat === seat).map(({ duty }) => duty.lane)).toEqual([
      0, 1,
    ]);
    expect(writes.effects('finalize')).toContainEqual(expect.objectContaining({ seat, ms }));
  });
});

describe('sending', () => {
  test('votes are repeated often enough to end a lane after an outage of most of its life', () => {
    const writes = start();
    const endMs = writes.world.now + 9 * commitWindowMs;
    writes.isLost = () => writes.world.now < endMs;
    writes.order();
    expect(writes.finish()).toEqual(['done']);
  });

  test('a certificate that has reached only one seat is passed on', () => {
    const writes = start();
    writes.workMs = () => stalledMs;
    const voting = writes.open();
    // This seat does not lead before the deadline that the test allows.
    const { engine, rules } = writes.world.nodes[0]!.state!;
    const leaders = [0, 1].map((ahead) => rules.engine.leaderOf(engine.view + ahead));
    const seat = voting.rules.order.find((one) => !leaders.includes(one))!;
    tell(writes, seat, certificateOf(voting, (seat + 1) % 4, claimed(writes, voting)));
    expect(writes.finish()).toEqual(['done']);
    expect(writes.ended[0]!.certified![0]!.log).toMatchObject([{ seat }]);
  });

  test('a certificate of the maximum length is passed on by a seat whose number needs more bytes', () => {
    const writes = start();
    writes.workMs = () => stalledMs;
    const voting = writes.open();
    writes.pass(4 * hopMs);
    const result = claimed(writes, voting);
    // Only a network of about 700 seats has so many voters, so this lane is changed by hand.
    const voters = new Array(250).fill(result.voters[0]);
    const withValue = (bytes: number) =>
      certificateOf(voting, 3, { ...result, voters, value: new Uint8Array(bytes) });
    let bytes = ledgerValueBytesMax;
    expect(fitsStatement(withValue(bytes))).toBe(false);
    while (!fitsStatement(withValue(bytes))) bytes -= 1;
    const certificate = { statement: withValue(bytes), signature: new Uint8Array(64) };
    const state = writes.world.nodes[0]!.state!;
    const { duty, at } = voting.own!;
    const own = { ...voting.own!, duty: { ...duty, seat: 300 }, at: { ...at, send: state.now } };
    state.votings.lanes.set(voting.key, { ...voting, certificate, own });
    followAll(state);
    const sent = state.effects.flatMap((effect) =>
      effect.kind === 'publish' ? laneMessageOf(effect.topic, effect.bytes) : [],
    );
    expect(sent.map((signed) => signed?.statement.seat)).toEqual([3]);
  });

  test('with collectors, votes go to twice the seats of the lane, and nothing is gossiped', () => {
    const writes = start({ seats: 19 });
    writes.until(() => writes.world.nodes.every(({ state }) => usesCollectors(state!)));
    writes.pass(2_000);
    const { order, perLane } = writes.open().rules;
    writes.until(() => writes.ended.length > 0);
    expect(writes.effects('publish').filter(({ topic }) => topic === 'statements')).toEqual([]);
    const votes = writes
      .effects('send')
      .filter(({ topic, bytes }) => laneMessageOf(topic, bytes)?.statement.kind === 'vote');
    expect(votes.length).toBeGreaterThanOrEqual(perLane - 1);
    for (const { seat, to } of votes)
      expect(new Set([seat, ...to])).toEqual(new Set(order.slice(0, 2 * perLane)));
  });
});

/** Hands a node a message that its seat has signed. */
function tell({ world }: Writes, to: number, message: LaneMessage): void {
  const { network } = world;
  world.inject(to, 'statements', signedStatement(network, network.keys(message.seat), message));
}

function votesOfAll(
  { world: { network } }: Writes,
  { rules, draw }: Voting,
  answerOf: (seat: number) => VoteAnswer,
): Voting['votes'] {
  return new Map(
    rules.order.map((seat) => {
      const vote = laneVote(rules, draw, seat, answerOf(seat));
      const signature = network.keys(seat).sign(statementMessage(vote, network.rules.network));
      return [seat, { answer: vote.answer, signature }];
    }),
  );
}

/** The true result of a lane, with enough votes. */
function claimed(writes: Writes, voting: Voting): Extract<CertifiedResult, { kind: 'claim' }> {
  const { rules, draw, own } = voting;
  const outcome = writes.runTask(own!.duty, null);
  if (outcome.kind !== 'done') throw new Error('the task has no result');
  const { claim, inlineValue: value } = outcome;
  const votes = votesOfAll(writes, voting, (seat) => answerFor(rules, draw, seat, claim));
  return assembleClaim(rules, draw, votes, { claim, value }) as never;
}

function certificateOf({ rules, draw }: Voting, seat: number, result: CertifiedResult) {
  return {
    kind: 'certify',
    seat,
    job: rules.job,
    lane: rules.lane,
    wave: 0,
    ...draw,
    result,
  } as const;
}

describe('receiving', () => {
  test('a claim replaces an abstention of the same sender, unless that seat has sent an invalid certificate', () => {
    const writes = start();
    writes.workMs = () => stalledMs;
    const voting = writes.open();
    const votes = votesOfAll(writes, voting, () => ({ kind: 'abstain', class: 'timeout' }));
    const result = claimed(writes, voting);
    tell(writes, 0, certificateOf(voting, 2, { ...result, voters: result.voters.slice(1) }));
    tell(writes, 0, certificateOf(voting, 2, result));
    expect(voting.certificate).toBeNull();
    tell(writes, 0, certificateOf(voting, 1, assembleAbstention(voting.rules, votes)!));
    expect(voting.certificate?.statement.result.kind).toBe('abstain');
    tell(writes, 0, certificateOf(voting, 1, result));
    expect(voting.certificate?.statement.result).toEqual(result);
  });

  test('seats that have certified their own result still warn if a block has another', () => {
    const writes = new Writes();
    const endMs = writes.world.now + 2 * commitWindowMs;
    writes.workMs = () => endMs - writes.world.now;
    writes.outcome = (duty) => writes.runTask(duty, duty.seat < 2 ? null : 'fuel');
    writes.isLost = ({ seat }, listener) => seat < 2 !== listener < 2;
    writes.order();
    writes.finish();
    const voters = writes.ended[0]!.certified![0]!.slots.filter(
      ({ verdict }) => verdict === 'agreed',
    );
    expect([...warnedSeats(writes), ...voters.map(({ seat }) => seat)].sort()).toEqual([
      0, 1, 2, 3,
    ]);
  });

  /** One seat sends the first node votes and certificates about a real draw, and about invented ones. */
  function flood(writes: Writes): void {
    writes.workMs = () => 400;
    const voting = writes.open();
    const result = claimed(writes, voting);
    const { world } = writes;
    for (let at = 0; at < 1_200; at++) {
      const name = hash('dev', 'flood', at);
      const invented = { base: voting.draw.base + (at % 100) - 2, drawId: name };
      for (const draw of [voting.draw, invented]) {
        tell(writes, 0, laneVote(voting.rules, draw, 3, { kind: 'claim', name, proof: name }));
        if (at < 900 || at % 4 > 0) continue;
        tell(writes, 0, {
          ...certificateOf(voting, 3, { ...result, value: new Uint8Array(16_000) }),
          ...draw,
        });
      }
      if (at % 100 === 99) world.checker.bounded(0, world.nodes[0]!.state!);
    }
  }

  test('a flood uses bounded memory, which is freed, and delays no write', () => {
    const writes = start();
    flood(writes);
    const { early } = writes.world.nodes[0]!.state!.votings;
    expect(early.ofSeat.get(3)!.bytes).toBeGreaterThan(200_000);
    writes.workMs = () => workMs;
    expect(writes.finish()).toEqual(['done']);
    expect(median(writes.lone(33).map(({ ms }) => ms))).toBeLessThanOrEqual(6 * hopMs + workMs);
    expect([early.ofSeat.size, early.ofLane.size]).toEqual([0, 0]);
  });

  test('the checker reports a replica that keeps every early message', async () => {
    const cuts = [
      { file: 'replica/voting/early.ts', text: '    remove(early, oldest);', by: '' },
      { file: 'replica/voting/voting.ts', text: ' && ahead <= earlyHeightMax', by: '' },
    ];
    const writes = new Writes({ machine: await loadMachine(cuts, ['replica']) });
    flood(writes);
    const exceeded = sizes(writes.world.nodes[0]!.state!, 4).filter(
      ([, size, limit]) => size > limit,
    );
    expect(exceeded.map(([name]) => name)).toEqual([
      'early messages of other heights',
      'early messages of a seat',
      'early bytes of a seat',
    ]);
    expect(writes.world.checker.violations[0]!.name).toBe('SIM19 bounds');
  });
});
