/** Generates spec/vectors/certificates.json: early draws, and certificates that are valid or refused. */
import { utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import type { AdversaryName } from '../../../protocol/job/job.ts';
import {
  type AbstainClass,
  type CertifiedResult,
  type LaneCertificate,
  type LaneClaim,
  type LaneMessage,
  signedStatementCodec,
  statementMessage,
  type VoteAnswer,
} from '../../../protocol/job/statement.ts';
import { answerFor, laneVote } from '../../../protocol/lane/certified/certificate.ts';
import { type CertifiedDraw, openCertifiedLane } from '../../../protocol/lane/certified/lane.ts';
import type { BlockContext } from '../../../protocol/ledger/context.ts';
import { certifiedTermsOf } from '../../../protocol/ledger/job-record.ts';
import { certifiedWork, orderCertificate } from '../../../protocol/ledger/jobs/certified.ts';
import {
  certifiedDrawOf,
  certifiedRulesOf,
  chooseCertifiedLanes,
  earlyDraws,
} from '../../../protocol/ledger/jobs/certified-draw.ts';
import { orderOfLane } from '../../../protocol/ledger/jobs/draw.ts';
import { certifiedEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { drawnRecord } from '../ledger/drawn-task.ts';
import { devWorld, fakeWorld } from '../ledger/world.ts';
import { plain, type Vectors, vectors } from './vector-cases.ts';

const some = (name: string): Uint8Array => hash('dev', 'vector', name);

function taskOf(adversary: AdversaryName, subtasks: number, lossExponent = 9) {
  const isGroup = subtasks === 1;
  return { isGroup, adversary, lossExponent, subtasks, slowItemMs: 250, waves: 12 };
}

function drawCase(seats: number, tasks: readonly ReturnType<typeof taskOf>[]) {
  const block = { height: 9, hash: some('block'), beacon: some('beacon'), timeMs: 1_234 };
  const times = { commitWindowMs: 1_000, stepMaxMs: 4_000, clockSlackMs: 1_000 };
  return { network: some('network'), seats, times, block, tasks };
}

function drawnBy({ network, seats, times, block, tasks }: ReturnType<typeof drawCase>) {
  const world = fakeWorld(seats, 1, { version: 7 });
  const parameters = { ...world.genesis.parameters, ...times };
  const rules = { ...world.rules, genesis: { ...world.genesis, parameters } };
  const cursor = new StateCursor(world.tip.map);
  const {
    isDrawnEarly: _,
    lifeMs: __,
    ...usual
  } = drawnRecord(rules, { adversarial: 1, perLane: 2 });
  const ids = tasks.map(({ isGroup, ...task }, at) => {
    const id = some(`task ${at}`);
    const undrawn = {
      items: task.subtasks,
      includedHeight: block.height,
      plan: null,
      beacon: null,
    };
    cursor.setJob(id, { ...usual, ...task, ...undrawn });
    chooseCertifiedLanes(cursor, id, isGroup, rules);
    return id;
  });
  cursor.setOrdered(ids);
  return {
    terms: ids.map((id) => certifiedTermsOf(cursor.job(id)!)),
    draws: earlyDraws(cursor, block, rules).map(({ record }) => {
      const { seatSetHash: _hash, ...plan } = record.plan!;
      return {
        plan,
        drawId: certifiedDrawOf(record, block.hash, network).drawId,
        orders: Array.from({ length: plan.lanes }, (_lane, at) => orderOfLane(record, at, network)),
      };
    }),
  };
}

const value = utf8('a value');
const claim: LaneClaim = { laneRoot: some('root'), valueCid: blobCid(value), mapFuel: 1_000n };
const otherClaim: LaneClaim = { ...claim, laneRoot: some('another root') };

/** An open lane on development seats. Its functions take places in the lane's order instead of seats. */
function openLane(seats: number, adversarial: number, perLane: number) {
  const world = devWorld(seats, 7);
  const { network } = world.rules;
  const job = some('job');
  const record = { ...drawnRecord(world.rules, { adversarial, perLane }), lossExponent: 1 };
  const rules = certifiedRulesOf(job, record, 0, { ...world.rules, id: network });
  const { order } = rules;
  const draw = certifiedDrawOf(record, some('block'), network);
  const twin = certifiedDrawOf(record, some('twin block'), network);
  const sign = (statement: LaneMessage, seat = statement.seat): Uint8Array =>
    world.keys.seat(seat).sign(statementMessage(statement, network));
  const answerOf = (place: number, of = claim, on = draw) =>
    answerFor(rules, on, order[place]!, of);
  const signer = (place: number, answer: VoteAnswer, on = draw) => ({
    seat: order[place]!,
    signature: sign(laneVote(rules, on, order[place]!, answer)),
  });
  const dissent = (place: number, answer = answerOf(place, otherClaim), on = draw) => ({
    ...signer(place, answer, on),
    name: answer.name,
    proof: answer.proof,
  });
  const votedBy = (places: readonly number[], of = claim, on: CertifiedDraw = draw) => ({
    kind: 'claim' as const,
    claim: of,
    value,
    voters: places.map((place) => signer(place, answerOf(place, of, on), on)),
    dissents: [],
  });
  const abstainedBy = (...classes: readonly AbstainClass[]) => ({
    kind: 'abstain' as const,
    voters: classes.map((reason, place) => ({
      ...signer(place, { kind: 'abstain', class: reason }),
      class: reason,
    })),
  });

  type Options = { changes?: Partial<LaneCertificate>; proposer?: number; signedBy?: number };
  function vector(name: string, result: CertifiedResult, options: Options = {}) {
    const subject = { seat: 0, job, lane: 0, wave: 0, ...draw };
    const statement = { kind: 'certify', ...subject, result, ...options.changes } as const;
    const signed = { statement, signature: sign(statement, options.signedBy) };
    const proposer = order[options.proposer ?? 0]!;
    const cursor = new StateCursor(world.tip.map);
    cursor.setJob(job, record);
    const entry = certifiedEntry(cursor, job, 0);
    entry.set(openCertifiedLane(draw, 0));
    const block = { height: 2, proposer } as BlockContext;
    const code = orderCertificate(cursor, signed, block, world.rules);
    const closed = entry.existing();
    const { outcome, abstained, slots } = closed;
    const { lossExponent, fuelItem } = record;
    const sizes = { adversarial, perLane, lanesMax: 1, lossExponent, fuelMax: fuelItem };
    const lane = { network, job, lane: 0, ...draw, order, ...sizes };
    return {
      given: plain({ name, lane, proposer, certificate: signedStatementCodec.encode(signed) }),
      gives: plain(code ?? { outcome, abstained, slots, work: certifiedWork(closed, rules) }),
    };
  }
  return { twin, answerOf, signer, dissent, votedBy, abstainedBy, vector };
}

function claimCases(): Vectors['cases'] {
  const { twin, answerOf, signer, dissent, votedBy, vector } = openLane(7, 2, 3);
  const late = votedBy([2, 3, 5]);
  const copied = (place: number) => ({ ...answerOf(place), proof: answerOf(2).proof });
  const copying = { ...late, voters: late.voters.with(1, signer(3, copied(3))) };
  const dissenting = (...dissents: ReturnType<typeof dissent>[]) => ({ ...late, dissents });
  return [
    vector('the first seats', votedBy([0, 1, 2])),
    vector('later seats', late),
    vector('a proposer outside the first seats', late, { proposer: 5 }),
    vector('a dissent and a copied name', dissenting(dissent(0), dissent(6, copied(6)))),
    vector('a failed item', { ...votedBy([0, 1, 2], { ...claim, valueCid: null }), value: null }),
    vector('a sender that did not sign', late, { signedBy: 1 }),
    vector('another height', late, { changes: { base: 2 } }),
    vector('a certificate of the twin block', votedBy([0, 1, 2], claim, twin), { changes: twin }),
    vector('no value', { ...late, value: null }),
    vector('another value', { ...late, value: utf8('another value') }),
    vector('too much fuel', votedBy([0, 1, 2], { ...claim, mapFuel: 1_001n })),
    vector('too few voters', votedBy([0, 1])),
    vector('too many voters', votedBy([0, 1, 2, 3])),
    vector('a repeated voter', votedBy([0, 1, 1, 2])),
    vector('voters out of order', votedBy([1, 0, 2])),
    vector('votes on the twin block', votedBy([0, 1, 2], claim, twin)),
    vector('a voter with the T of another seat', copying),
    vector('a dissent that agrees', dissenting(dissent(0, answerOf(0)))),
    vector('a voter that dissents', dissenting(dissent(2))),
    vector('dissents out of order', dissenting(dissent(1), dissent(0))),
    vector('a dissent on the twin block', dissenting(dissent(0, answerOf(0, claim, twin), twin))),
  ];
}

function sampledCases(): Vectors['cases'] {
  const { votedBy, vector } = openLane(10, 3, 3);
  return [
    vector('K voters at the start of a sampled lane', votedBy([0, 1, 2])),
    vector('K voters after another seat', votedBy([1, 2, 3])),
    vector('more voters than the lane pays for', votedBy([1, 2, 3, 9])),
  ];
}

function abstentionCases(): Vectors['cases'] {
  const { abstainedBy, vector } = openLane(4, 1, 2);
  const lists: readonly (readonly AbstainClass[])[] = [
    ['inadmissible', 'inadmissible'],
    ['timeout', 'unavailable', 'timeout'],
    ['timeout', 'killed', 'lawless'],
    ['lawless'],
    ['lawless', 'lawless', 'lawless'],
    ['inadmissible', 'lawless'],
    ['timeout', 'timeout'],
    ['timeout', 'timeout', 'timeout', 'timeout'],
  ];
  const { voters } = abstainedBy('lawless', 'lawless');
  const relabeled = voters.map((voter) => ({ ...voter, class: 'inadmissible' as const }));
  const quorum = openLane(4, 2, 3);
  return [
    ...lists.map((classes) => vector(classes.join(', '), abstainedBy(...classes))),
    vector('a class that was not signed', { kind: 'abstain', voters: relabeled }),
    quorum.vector('f + 1 seats with the adversary quorum', quorum.abstainedBy(...lists[0]!)),
  ];
}

export function certificateVectors(): Readonly<Record<string, Vectors>> {
  const draws = [
    drawCase(7, [taskOf('max', 1), taskOf('1/20', 2), taskOf('quorum', 5)]),
    drawCase(31, [taskOf('max', 2, 1), taskOf('1/10', 1), taskOf('max', 1)]),
    drawCase(288, [taskOf('quorum', 1)]),
  ];
  return {
    earlyDraws: vectors(
      'CT1 to CT5, for the tasks of one block. Each subtask has one item',
      draws,
      drawnBy,
    ),
    certificate: {
      lines: 'L31, CT7 to CT12, for a lane on development seats that is paid only for mapFuel',
      cases: [...claimCases(), ...sampledCases(), ...abstentionCases()],
    },
  };
}
