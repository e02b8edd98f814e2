// Goal: under rules 7, a lane of a table ends with one valid certificate and with nothing less, and a task
// that nobody finishes ends soon and is paid for.
// Method: a bare ledger with real blocks. Scripted seats sign honest, forged and random certificates.
import { describe, expect, test } from 'vitest';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { builtInAddress } from '../../../../protocol/crypto/built-in-addresses.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { stream } from '../../../../protocol/crypto/stream.ts';
import {
  type AbstainClass,
  type CertifiedResult,
  fitsStatement,
  type SignedStatement,
} from '../../../../protocol/job/statement.ts';
import { laneVote } from '../../../../protocol/lane/certified/certificate.ts';
import { certifiedLaneCodec } from '../../../../protocol/lane/certified/lane.ts';
import { isClosed } from '../../../../protocol/ledger/epochs/epoch-change.ts';
import { type Genesis, quickParameters } from '../../../../protocol/ledger/genesis.ts';
import { firstWindowMs, laneKindOf } from '../../../../protocol/ledger/job-record.ts';
import { certifiedWork } from '../../../../protocol/ledger/jobs/certified.ts';
import {
  certifiedLaneSeatsMax,
  chooseCertifiedLanes,
} from '../../../../protocol/ledger/jobs/certified-draw.ts';
import { planOf } from '../../../../protocol/ledger/jobs/draw.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { taskStore } from '../../../../protocol/ledger/tasks/store.ts';
import { jumpGapMs } from '../../../../protocol/ledger/time-jump.ts';
import { draftBlock } from '../../../../protocol/ledger/transition.ts';
import { statementWeight } from '../../../../protocol/ledger/weight.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { mapEntries } from '../../../../protocol/merkle/map.ts';
import { ledgerValueBytesMax } from '../../../../protocol/params.ts';
import { issueLaneProof } from '../../../../protocol/receipt/job/issue.ts';
import { checkLaneProof, laneProofCodec } from '../../../../protocol/receipt/job/lane-proof.ts';
import { checkpointOf, devPolicy } from '../../../../protocol/receipt/trust/trust.ts';
import type { TableChangeOf } from '../../../../protocol/table/encoding/change.ts';
import { groupLogCodec } from '../../../../protocol/table/encoding/orders.ts';
import { linesOfBytes } from '../../../../protocol/table/row.ts';
import { rounds } from '../../../support/effort.ts';
import { type ScriptedLane, scriptedLanes } from '../../../support/ledger/certified-seats.ts';
import { switchItem } from '../../../support/ledger/rules-switch.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { centsOf } from '../../../support/tables/model.ts';
import { endOf, TableWorld } from '../../../support/tables/world.ts';

reachEveryLine('certificates');

let world: TableWorld;
let table: Uint8Array;

function begin(
  seats = 4,
  terms: Partial<TableChangeOf<'create'>> = {},
  genesis: Partial<Genesis> = {},
  seed = 1,
) {
  world = new TableWorld(seats, seed, { version: 7, parameters: quickParameters, ...genesis });
  world.stepMs = 100;
  table = world.create({ separator: '/', ...terms });
}

const deposit = (key = 'a') => [key, { kind: 'deposit', cents: 1 }];
const cursor = () => new StateCursor(world.tip.map);
const keysUnder = (prefix: string) =>
  [...mapEntries(world.tip.map)]
    .map(({ key }) => hex(key))
    .filter((key) => key.startsWith(hex(utf8(prefix))));
const itemOf = (signed: SignedStatement) => ({ kind: 'statement', signed }) as const;
const ordering = (change: TableChangeOf<'order'>, account = 1) =>
  world.signed(world.keys.account(account), { kind: 'table', change });

/** Orders a group, and returns its order and its lane. A sampled lane needs one more block. */
function orderGroup(options: Partial<TableChangeOf<'order'>> = {}) {
  const order = world.order(table, [deposit()], options);
  expect(world.block([ordering(order)], { stepMs: 100 })).toEqual([]);
  if (scriptedLanes(world).length === 0) world.block([], { stepMs: 100 });
  return { order, lane: scriptedLanes(world)[0]! };
}

/** What the next block would say to some statements. The chain stays as it is. */
function codesOf(...statements: SignedStatement[]): string[] {
  const rules = world.nextRules();
  const seal = world.seal(rules, world.tip.header.view + 1, 100);
  return draftBlock(world.tip, seal, statements.map(itemOf), rules).left.map(({ code }) => code);
}

function close(lane: ScriptedLane, result: CertifiedResult, skip = 0) {
  expect(world.block([itemOf(lane.certificate(result))], { stepMs: 100, skip })).toEqual([]);
  return world.ended.at(-1)![0]!;
}

function abstention(lane: ScriptedLane, classes: readonly AbstainClass[]): CertifiedResult {
  const voters = classes.map((reason, place) => {
    const seat = lane.rules.order[place]!;
    return {
      seat,
      class: reason,
      signature: lane.signature(seat, { kind: 'abstain', class: reason }),
    };
  });
  return { kind: 'abstain', voters };
}

/** The views to skip, so that the next block has a proposer that passes this test. */
function skipUntil(isWanted: (seat: number) => boolean): number {
  const skip = [...Array(200).keys()].find((one) =>
    isWanted(world.leader(world.tip.header.view + 1 + one)),
  );
  return skip!;
}

describe('a write', () => {
  test.each([
    [7, 2],
    [6, 3],
  ])('under rules %i takes %i blocks', (version, blocks) => {
    begin(4, {}, { version });
    const { height } = world.tip.header;
    const order = world.order(table, [deposit()]);
    world.step([1, order]);
    world.settle(table);
    expect([endOf(world.outcome(1, order)!.record), world.tip.header.height - height]).toEqual([
      'done',
      blocks,
    ]);
  });

  test.each(['silent', 'lie', 'miscount', 'unproven', 'abstain'] as const)(
    'takes no longer with a seat that is %s',
    (role) => {
      begin();
      world.roles.set(2, role);
      for (let count = 1; count <= 8; count++) {
        world.step([1, world.order(table, [deposit()])]);
        world.step();
        expect(centsOf(world.host.rows(world.head(table).root))).toBe(count);
      }
      expect(world.surplus()).toBe(0n);
      expect(keysUnder('certified/')).toEqual([]);
    },
  );

  test('in bulk has certificates for its gathers and rounds, but a signed job keeps hidden lanes', () => {
    begin(7);
    world.roles.set(0, 'lie').set(1, 'silent');
    const lines = Array.from({ length: 60 }, (_, at) => deposit(`k${at}`));
    expect(world.apply(table, lines, { fuel: 2n ** 28n, budget: 10n ** 8n })).toBe('done');
    const records = world.ended.flat().map(({ record }) => record);
    expect(records.map((record) => [laneKindOf(record), record.lanes.length])).toEqual([
      ['certified', 1],
      ['certified', 2],
      ['certified', 1],
    ]);
    expect([centsOf(world.host.rows(world.head(table).root)), world.surplus()]).toEqual([60, 0n]);
    const [job] = world.run([world.job({ program: utf8('a job') }, { nonce: 1_000n })]);
    expect(laneKindOf(world.record(job!)!)).toBe('hidden');
  });

  test("in bulk does not store the value of a round's lane in the state", () => {
    begin(7);
    const lines = Array.from({ length: 60 }, (_, at) => deposit(`k${at}`));
    world.step([0, world.request(table, lines, { fuel: 2n ** 28n, budget: 10n ** 8n })]);
    for (let blocks = 0; blocks < 10 && scriptedLanes(world).length < 2; blocks++) world.step();
    const [lane] = scriptedLanes(world);
    expect(world.block([itemOf(lane!.due()!)], { stepMs: 100 })).toEqual([]);
    expect([scriptedLanes(world).length, keysUnder('result/')]).toEqual([1, []]);
  });

  test('tells a transaction the rules, and of a seal, only from rules 7', () => {
    const inputUnder = (version: number, threshold: number | null = 1) => {
      begin(4, {}, { version });
      const control = { owners: [world.address(0)], threshold, reservesBulk: false };
      const { program, writers } = world.head(table);
      world.step([0, { kind: 'configure', table, program, writers, control }]);
      const order = world.order(table, [['a', 1]], { entry: 'transact', fuelMax: 2n ** 28n });
      world.step([1, order]);
      world.settle(table);
      const { outcomes } = groupLogCodec.decode(world.host.get(world.outcome(1, order)!.log!.cid));
      return JSON.parse(linesOfBytes(outcomes![0]!)[0]!)[1];
    };
    expect(inputUnder(7)).toMatchObject({ rules: 7, key: 'a' });
    expect(inputUnder(6)).toMatchObject({ key: 'a' });
    expect(inputUnder(6)).not.toHaveProperty('rules');
    expect(inputUnder(7, null)).toMatchObject({ sealed: true });
    expect(inputUnder(7)).not.toHaveProperty('sealed');
    expect(inputUnder(6, null)).not.toHaveProperty('sealed');
  });
});

describe('a certificate', () => {
  test('is refused for each flaw', () => {
    begin(7);
    const { lane } = orderGroup();
    const [a, b, c, d, e] = lane.rules.order as [number, number, number, number, number];
    const valid = lane.votedBy([a, b, c]);
    const dissent = (seat: number, answer = lane.answer(seat, 'value')) => ({
      seat,
      name: answer.name,
      proof: answer.proof,
      signature: lane.signature(seat, answer),
    });
    const withThird = (signature: Uint8Array) => ({
      ...valid,
      voters: [...valid.voters.slice(0, 2), { seat: c, signature }],
    });
    const overspent = { ...valid.claim, mapFuel: 2n ** 60n };
    const results: [flaw: string, CertifiedResult, code: string | null][] = [
      ['none', valid, null],
      [
        'none, with later seats and dissents',
        { ...lane.votedBy([b, c, e]), dissents: [dissent(a), dissent(d)] },
        null,
      ],
      ['K voters', lane.votedBy([a, b]), 'LANE_CERTIFICATE'],
      ['a repeated seat', lane.votedBy([a, b, b]), 'LANE_CERTIFICATE'],
      ['a surplus voter', lane.votedBy([a, b, c, d]), 'LANE_CERTIFICATE'],
      ['another order', lane.votedBy([b, a, c]), 'LANE_CERTIFICATE'],
      [
        'a seat that does not exist',
        { ...valid, voters: [...valid.voters.slice(0, 2), { ...valid.voters[2]!, seat: 7 }] },
        'LANE_CERTIFICATE',
      ],
      [
        'a vote for another claim',
        withThird(lane.signature(c, lane.answer(c, 'fuel'))),
        'STATEMENT_SIGNATURE',
      ],
      ["another seat's proof", withThird(lane.signature(c, lane.answer(a))), 'STATEMENT_SIGNATURE'],
      ["another seat's signature", withThird(lane.signature(d)), 'STATEMENT_SIGNATURE'],
      ['no value', { ...valid, value: null }, 'LANE_VALUE_MISMATCH'],
      ['another value', { ...valid, value: Uint8Array.of(0) }, 'LANE_VALUE_MISMATCH'],
      ['too much fuel', { ...valid, claim: overspent }, 'LANE_VALUE_MISMATCH'],
      [
        'a dissent of no seat',
        { ...valid, dissents: [{ ...dissent(d), seat: 7 }] },
        'LANE_CERTIFICATE',
      ],
      ['a dissent of a voter', { ...valid, dissents: [dissent(c)] }, 'LANE_CERTIFICATE'],
      [
        'a dissent that agrees',
        { ...valid, dissents: [dissent(d, lane.answer(d))] },
        'LANE_CERTIFICATE',
      ],
      [
        'dissents in another order',
        { ...valid, dissents: [dissent(e), dissent(d)] },
        'LANE_CERTIFICATE',
      ],
      [
        'a forged dissent',
        { ...valid, dissents: [{ ...dissent(d), signature: lane.signature(d) }] },
        'STATEMENT_SIGNATURE',
      ],
    ];
    expect(
      results.map(([flaw, result]) => [flaw, codesOf(lane.certificate(result))[0] ?? null]),
    ).toEqual(results.map(([flaw, , code]) => [flaw, code]));
    const signed = lane.certificate(valid);
    const { job } = lane.rules;
    const vote = laneVote(lane.rules, lane.draw, a, lane.answer(a));
    const commit = {
      kind: 'commit',
      seat: a,
      job,
      lane: 0,
      wave: 0,
      drawId: lane.draw.drawId,
      digest: job,
    } as const;
    expect(
      codesOf(
        lane.certificate(valid, { base: lane.draw.base + 1 }),
        lane.certificate(valid, { lane: 1 }),
        lane.certificate(valid, { job: lane.draw.drawId }),
        { ...signed, signature: valid.voters[0]!.signature },
        { statement: vote, signature: valid.voters[0]!.signature },
        world.sign(commit),
        signed,
        lane.certificate(valid, { seat: e }),
      ),
    ).toEqual([
      'LANE_NOT_DRAWN',
      'STATEMENT_JOB_NOT_RUNNING',
      'STATEMENT_JOB_UNKNOWN',
      'STATEMENT_SIGNATURE',
      'BLOCK_ITEM_MALFORMED',
      'STATEMENT_JOB_NOT_RUNNING',
      'LANE_CLOSED',
    ]);
    begin(7, {}, { version: 6 });
    expect(codesOf(signed)).toEqual(['BLOCK_ITEM_MALFORMED']);
  });

  test('of one proposal certifies nothing on its twin, which has the same job and the same seats', () => {
    const twinWith = (key: string) => {
      begin();
      world.block([ordering(world.order(table, [deposit(key)]))], { stepMs: 100 });
      const [lane] = scriptedLanes(world);
      return { lane: lane!, result: lane!.votedBy(lane!.rules.order.slice(0, 2)) };
    };
    const lost = twinWith('a');
    const won = twinWith('b');
    expect([lost.lane.rules.job, lost.lane.rules.order]).toEqual([
      won.lane.rules.job,
      won.lane.rules.order,
    ]);
    expect(lost.result.claim).not.toEqual(won.result.claim);
    expect(
      codesOf(
        lost.lane.certificate(lost.result),
        won.lane.certificate(lost.result),
        won.lane.certificate(won.result),
      ),
    ).toEqual(['LANE_NOT_DRAWN', 'STATEMENT_SIGNATURE']);
  });

  test('of a sampled lane is valid exactly if its voters first become enough with the last one', () => {
    begin(100, { lossExponent: 1 });
    const { lane } = orderGroup();
    const { order, needed, perLane, adversarial } = lane.rules;
    expect(lane.record).toMatchObject({ isDrawnEarly: false, beacon: world.tip.header.beacon });
    expect(perLane).toBeLessThan(adversarial);
    const seen = new Set<string>();
    for (let seed = 0; seed < rounds(2_000, 60); seed++) {
      const chance = stream(hash('dev', 'sampled certificates', seed));
      const percent = 40 + chance.below(61);
      const places = [...order.keys()].filter(() => chance.below(100) < percent);
      const enoughAt = places.findIndex((place, votes) => votes + 1 >= needed(place - votes));
      const count = enoughAt + chance.below(3);
      if (enoughAt < 1 || count > places.length) continue;
      const codes = codesOf(
        lane.certificate(lane.votedBy(places.slice(0, count).map((place) => order[place]!))),
      );
      expect(codes, `seed ${seed}`).toEqual(count === enoughAt + 1 ? [] : ['LANE_CERTIFICATE']);
      seen.add(`${count - enoughAt} ${count > perLane + 1}`);
    }
    expect(seen.size).toBe(6);
    expect(codesOf(lane.certificate(lane.votedBy(order.slice(-adversarial))))).toEqual([
      'LANE_CERTIFICATE',
    ]);
    const late = lane.votedBy(order.slice(-adversarial - 1));
    const [closed] = close(
      lane,
      late,
      skipUntil((seat) => order.indexOf(seat) < perLane),
    ).certified!;
    // However many voters a leader chooses, the lane costs no more than its size.
    const work = certifiedWork(closed!, lane.rules);
    expect(work).toHaveLength(adversarial + 1);
    expect(work[0]!.fuel).toBe((late.claim.mapFuel * BigInt(perLane)) / BigInt(adversarial + 1));
  });

  test('tells passed over from outvoted, and pays a proposer only among the first seats', () => {
    const endWith = (proposerPlace: number) => {
      begin(7);
      const { lane } = orderGroup();
      const [, b, c, d, e, f] = lane.rules.order as number[] as [
        number,
        number,
        number,
        number,
        number,
        number,
      ];
      const echo = { ...lane.answer(f), proof: lane.draw.drawId };
      const dissents = [
        [b, lane.answer(b, 'value')],
        [f, echo],
      ] as const;
      const result = {
        ...lane.votedBy([c, d, e]),
        dissents: dissents.map(([seat, answer]) => ({
          seat,
          name: answer.name,
          proof: answer.proof,
          signature: lane.signature(seat, answer),
        })),
      };
      const tokens = () => [c, d, e].map((seat) => cursor().tokens(lane.seats[seat]!.publicKey));
      const before = tokens();
      const { slots } = close(
        lane,
        result,
        skipUntil((seat) => seat === lane.rules.order[proposerPlace]),
      ).certified![0]!;
      expect(slots.map(({ verdict }) => verdict)).toEqual([
        'passed-over',
        'dissenting',
        'agreed',
        'agreed',
        'agreed',
        'unproven',
      ]);
      return tokens().map((after, at) => after > before[at]!);
    };
    expect(endWith(2)).toEqual([true, true, true]);
    expect(endWith(3)).toEqual([true, false, true]);
  });

  test('weighs its signatures, and fits beside the longest value in the largest lane', () => {
    begin();
    const { lane } = orderGroup();
    const result = lane.votedBy(lane.rules.order.slice(0, 2));
    const signer = { seat: 4_095, signature: result.voters[0]!.signature };
    const { statement } = lane.certificate(result);
    const withVoters = (count: number) => {
      const value = new Uint8Array(ledgerValueBytesMax);
      const dissents = new Array(8).fill({ ...signer, name: statement.job, proof: statement.job });
      const claim = { laneRoot: statement.job, valueCid: blobCid(value), mapFuel: 2n ** 63n - 1n };
      return {
        ...statement,
        base: 2 ** 48,
        result: { ...result, claim, value, dissents, voters: new Array(count).fill(signer) },
      };
    };
    expect(statementWeight(withVoters(12)) - statementWeight(withVoters(2))).toBe(730);
    expect([certifiedLaneSeatsMax, 230].map((count) => fitsStatement(withVoters(count)))).toEqual([
      true,
      false,
    ]);
  });

  test.each([
    [287, 'certified'],
    [288, 'hidden'],
  ])('of a quorum of %i seats gives %s lanes', (seats, kind) => {
    begin(seats, { adversary: 'quorum' });
    world.block([ordering(world.order(table, [deposit()]))]);
    expect(laneKindOf(world.record(cursor().ordered()[0]!)!)).toBe(kind);
  });

  test('is what the proof of its lanes shows', () => {
    begin(7);
    const { lane } = orderGroup();
    const { order, job } = lane.rules;
    const signed = {
      job: taskStore(cursor()).task(job).existing().job,
      signature: new Uint8Array(64),
    };
    const unordered = lane.certificate(lane.votedBy(order.slice(0, 3)));
    close(lane, lane.votedBy(order.slice(1, 4)));
    const proof = issueLaneProof(world.pieces(job), signed, null);
    const options = {
      trust: checkpointOf(world.genesis, devPolicy),
      suite: world.keys.suite,
      nowMs: world.tip.header.timeMs,
    };
    const check = (logs = proof.logs) =>
      checkLaneProof(job, laneProofCodec.encode({ ...proof, logs }), options);
    expect(check().value!.lanes[0]!.seats.map(({ seat, verdict }) => [seat, verdict])).toEqual([
      [order[0], 'passed-over'],
      ...order.slice(1, 4).map((seat) => [seat, 'agreed']),
    ]);
    const other = { ...proof.logs[0]![0]!, signed: unordered };
    expect(check([[other]]).code).toBe('AUDIT_LOG');
  });
});

test('voters earn a whole execution each if they agree and are paid, and otherwise nothing', () => {
  begin(7);
  const { lane } = orderGroup();
  const { order } = lane.rules;
  const result = lane.votedBy(order.slice(1, 4));
  const [closed] = close(
    lane,
    result,
    skipUntil((seat) => seat === order[3]),
  ).certified!;
  expect(certifiedLaneCodec.decode(certifiedLaneCodec.encode(closed!))).toEqual(closed);
  const slots = [{ ...closed!.slots[0]!, seat: 4_096 }];
  expect(() => certifiedLaneCodec.encode({ ...closed!, slots })).toThrow();
  expect(world.ended.at(-1)).toMatchObject([{ lanes: [], hidden: [] }]);
  expect(closed!.slots.map(({ isPaid }) => isPaid)).toEqual([false, true, true, false]);
  expect(certifiedWork(closed!, lane.rules)).toEqual(
    order.slice(1, 3).map((seat) => ({ seat, fuel: result.claim.mapFuel })),
  );
});

test('a task whose lane has exactly K seats is not drawn early', () => {
  begin(13);
  const { rules, record } = orderGroup().lane;
  const looser = { ...record, lossExponent: 1 };
  expect(planOf(looser, 13, 0)).toMatchObject({ perLane: 4, adversarial: 4 });
  const state = cursor();
  state.setJob(rules.job, looser);
  chooseCertifiedLanes(state, rules.job, true, world.nextRules());
  expect([record, state.job(rules.job)]).toMatchObject([
    { isDrawnEarly: true },
    { isDrawnEarly: false },
  ]);
});

test('seat 0 is not paid either as a proposer outside the first seats', () => {
  begin(7);
  let { lane } = orderGroup();
  for (let count = 0; count < 20 && lane.rules.order.indexOf(0) < 3; count++) {
    world.settle(table);
    ({ lane } = orderGroup());
  }
  const result = lane.votedBy([...lane.rules.order.slice(0, 2), 0]);
  const { slots } = close(
    lane,
    result,
    skipUntil((seat) => seat === 0),
  ).certified![0]!;
  expect(slots.at(-1)).toEqual({ seat: 0, verdict: 'agreed', isPaid: false });
});

test('the early draws of one block have consecutive offsets', () => {
  begin();
  const tables = [table, world.create({ name: 'second', separator: '/' })];
  world.block(tables.map((one) => ordering(world.order(one, [deposit()]))));
  expect(scriptedLanes(world).map(({ record }) => record.plan!.offset)).toEqual([0, 1]);
});

test('a gather lives as long as the commit windows of all its waves', () => {
  begin();
  world.step([0, world.request(table, [deposit()])]);
  const { record } = scriptedLanes(world)[0]!;
  const windows = 1 + 2 + 4 + 8 * (record.waves - 3);
  expect(record.lifeMs).toBe(windows * firstWindowMs(record, 1, quickParameters));
});

test('a certificate is refused if its sender is not a seat', () => {
  begin();
  const { lane } = orderGroup();
  const { statement, signature } = lane.certificate(lane.votedBy(lane.rules.order.slice(0, 2)));
  expect(codesOf({ statement: { ...statement, seat: 4 }, signature })).toHaveLength(1);
  expect(lane.rules.isSigned({ ...statement, seat: 4 }, signature)).toBe(false);
});

describe('abstentions of seven seats', () => {
  test.each<[readonly AbstainClass[], string | null, boolean]>([
    [['inadmissible', 'inadmissible'], null, false],
    [['inadmissible', 'inadmissible', 'lawless'], null, false],
    [['inadmissible', 'inadmissible', 'inadmissible'], 'PROGRAM_INADMISSIBLE', false],
    [['inadmissible', 'inadmissible', 'inadmissible', 'inadmissible'], null, false],
    [['timeout', 'timeout', 'timeout', 'timeout'], null, false],
    [['timeout', 'timeout', 'timeout', 'unavailable', 'unavailable'], 'PROGRAM_TOO_SLOW', true],
    [['timeout', 'timeout', 'unavailable', 'unavailable', 'killed'], 'INPUT_UNAVAILABLE', false],
    [['killed', 'killed', 'killed', 'killed', 'killed'], 'PROGRAM_UNRUNNABLE', true],
    [['killed', 'killed', 'killed', 'killed', 'killed', 'killed'], null, false],
  ])('%j end the task with %s; the order pays: %s', (classes, reason, pays) => {
    begin(7);
    const { lane, order } = orderGroup();
    const result = abstention(lane, classes);
    expect(codesOf(lane.certificate(result))).toEqual(reason === null ? ['LANE_CERTIFICATE'] : []);
    if (reason === null) return;
    expect(close(lane, result).record).toMatchObject({ state: 'voided', reason });
    expect(world.outcome(1, order)!.cost.work > 0n).toBe(pays);
  });
});

describe('a group that nobody finishes', () => {
  const slow = { entry: 'transact', fuelMax: 2n ** 33n } as const;
  const silence = () => [0, 1, 2, 3].map((seat) => world.roles.set(seat, 'silent'));

  test.each([
    [1_000_000n, 2n * 8_590n],
    [500n, 500n],
  ])('expires, and its order with a budget of %i pays %i to nobody', (budget, work) => {
    begin();
    silence();
    const burnt = () => cursor().tokens(builtInAddress('null'));
    const order = world.order(table, [['a', 1]], { ...slow, budget });
    world.step([1, order]);
    const before = burnt();
    const fromMs = world.tip.header.timeMs;
    world.settle(table);
    const { record, cost } = world.outcome(1, order)!;
    expect(record.outcome).toMatchObject({
      failure: { code: 'TABLE_JOB_FAILED', detail: 'JOB_OUT_OF_TIME' },
    });
    expect([cost.work, burnt() - before, world.surplus()]).toEqual([work, work, 0n]);
    expect(world.tip.header.timeMs - fromMs).toBeGreaterThanOrEqual(26_000);
  });

  test('lives for less than a minute', () => {
    begin();
    const orders = [1, 2, 3, 4].map(() => world.order(table, [['a', 1]], slow));
    world.block(orders.map((order) => ordering(order)));
    expect(scriptedLanes(world)[0]!.record.lifeMs).toBe(58_500);
  });

  test('outlives faulty leaders that add the whole lag of chain time at once', () => {
    begin();
    const { lane, order } = orderGroup();
    const { stepMaxMs, clockSlackMs } = world.genesis.parameters;
    for (let leftMs = stepMaxMs + jumpGapMs + clockSlackMs; leftMs > 0; leftMs -= stepMaxMs)
      world.block([], { stepMs: Math.min(leftMs, stepMaxMs) });
    // The seats still get seven seconds by the clock.
    for (let count = 0; count < 14; count++) world.block([], { stepMs: 500 });
    expect(world.outcome(1, order)).toBeNull();
    close(lane, lane.votedBy(lane.rules.order.slice(0, 2)));
    expect(endOf(world.outcome(1, order)!.record)).toBe('done');
  });

  test('outlives its deadline for as long as only f seats lead, and can still be certified', () => {
    begin();
    const { lane, order } = orderGroup();
    for (let count = 0; count < 12; count++)
      world.block([], { stepMs: 4_000, skip: skipUntil((seat) => seat === 3) });
    expect(world.outcome(1, order)).toBeNull();
    close(
      lane,
      lane.votedBy(lane.rules.order.slice(0, 2)),
      skipUntil((seat) => seat === 0),
    );
    expect(endOf(world.outcome(1, order)!.record)).toBe('done');
  });

  test('expires with the second leader after its deadline, however many came before', () => {
    begin();
    const { order } = orderGroup();
    const lead = (leader: number, stepMs: number) =>
      world.block([], { stepMs, skip: skipUntil((seat) => seat === leader) });
    for (const leader of [0, 1, 2]) lead(leader, 3_000);
    for (const _ of [0, 1, 2, 3, 4]) lead(3, 4_000);
    expect(world.outcome(1, order)).toBeNull();
    expect(keysUnder('due/')).not.toEqual([]);
    lead(0, 100);
    expect(endOf(world.outcome(1, order)!.record)).toBe('TABLE_JOB_FAILED');
    expect(keysUnder('due/')).toEqual([]);
  });

  test.each([
    [7, 'TABLE_NOT_WAITING', true],
    [6, null, false],
  ])('is split for free under rules %i; canceling a half gives %s', (version, refusal, pays) => {
    begin(4, {}, { version });
    silence();
    const first = world.order(table, [deposit()]);
    const second = world.order(table, [deposit()]);
    world.step([1, first], [1, second]);
    world.stepMs = 4_000;
    for (
      let count = 0;
      count < 200 && world.orders(table).group().get()?.orders.length !== 1;
      count++
    )
      world.step();
    expect(
      world.step([1, { kind: 'cancel', table, writer: world.address(1), tag: second.tag }]),
    ).toEqual([refusal]);
    world.settle(table, null, 2);
    expect([first, second].map((order) => world.outcome(1, order)!.cost.work > 0n)).toEqual([
      pays,
      pays,
    ]);
  });
});

test('an order that has never been in a group can be canceled while another waits in a half', () => {
  begin();
  for (const seat of [0, 1, 2, 3]) world.roles.set(seat, 'silent');
  world.step([1, world.order(table, [deposit()])], [1, world.order(table, [deposit()])]);
  world.stepMs = 4_000;
  for (
    let count = 0;
    count < 200 && world.orders(table).group().get()?.orders.length !== 1;
    count++
  )
    world.step();
  const later = world.order(table, [deposit()]);
  const cancel = { kind: 'cancel', table, writer: world.address(1), tag: later.tag } as const;
  expect(world.step([1, later], [1, cancel])).toEqual([null, null]);
  expect(endOf(world.outcome(1, later)!.record)).toBe('TABLE_CANCELLED');
});

test('a transition goes on through a switch from rules 6, whichever of its jobs is running', () => {
  const seen = new Set<string>();
  for (let blocksBefore = 1; blocksBefore <= 9; blocksBefore++) {
    begin(4, {}, { version: 6, epochMs: 12_000, leastBond: 1n });
    world.stepMs = 1_000;
    const { endMs } = cursor().epoch()!;
    while (endMs - world.tip.header.timeMs > 1_000 * blocksBefore) world.step();
    world.step([0, world.request(table, [deposit('a'), deposit('b')])]);
    while (!isClosed(world.tip)) world.step();
    expect(world.block([switchItem(world, { version: 7 })])).toEqual([]);
    world.settle(table);
    expect([
      world.records(table).map(endOf),
      centsOf(world.host.rows(world.head(table).root)),
    ]).toEqual([['done'], 2]);
    seen.add(`${world.ended.flat().map(({ record }) => laneKindOf(record))}`);
  }
  expect([...seen]).toEqual([
    'certified,certified,certified',
    'hidden,certified,certified',
    'hidden,hidden,certified',
    'hidden,hidden,hidden',
  ]);
});
