/** Replays traces of spec/model/certificates.qnt against the ledger, and compares the lane after every step. */
import { present } from '../../protocol/assert.ts';
import { hash } from '../../protocol/crypto/hash.ts';
import {
  type AbstainClass,
  abstainClasses,
  type CertifiedResult,
  type LaneCertificate,
  type LaneClaim,
  type LaneMessage,
  type SignedOf,
  statementMessage,
} from '../../protocol/job/statement.ts';
import { answerFor, laneVote } from '../../protocol/lane/certified/certificate.ts';
import type { CertifiedDraw } from '../../protocol/lane/certified/lane.ts';
import type { BlockContext } from '../../protocol/ledger/context.ts';
import { tickMs } from '../../protocol/ledger/jobs/agenda.ts';
import {
  certifiedWork,
  followCertifiedLane,
  openCertifiedJob,
  orderCertificate,
} from '../../protocol/ledger/jobs/certified.ts';
import { certifiedDrawOf, certifiedRulesOf } from '../../protocol/ledger/jobs/certified-draw.ts';
import { certifiedEntry } from '../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { drawnRecord } from '../support/ledger/drawn-task.ts';
import { fakeWorld, type LedgerWorld } from '../support/ledger/world.ts';
import { type Comparison, firstMismatch } from './compare-states.ts';
import type { Trace } from './quint.ts';
import { storedTraces } from './stored-traces.ts';

type Vote = { seat: number; draw: number; answer: string; isProved: boolean };
type Certificate = { draw: number; claim: string; voters: Vote[]; dissents: Vote[] };
type Plan = { n: number; k: number; l: number };
type Block = { leader: number; time: number };

export type CertificatesTrace = Trace<{
  world: { plan: Plan };
  blocks: Block[];
  lane: {
    outcome: string;
    result: string;
    overdue: number;
    slots: { seat: number; verdict: string; fuel: number }[];
  };
  last: { certificate: Certificate; refusal: string };
}>;

// The model's FUEL and DEADLINE. Its unit of time is a tick.
const mapFuel = 10n;
const lifeMs = 4 * tickMs;

const job = hash('dev', 'job');
const anyDigest = hash('dev', 'any digest');
const base = 1;
const blockHashOf = (fork: number): Uint8Array => hash('dev', 'fork', fork);
const claimOf = (name: string): LaneClaim => ({
  laneRoot: hash('dev', name),
  valueCid: null,
  mapFuel,
});
const isClass = (answer: string): answer is AbstainClass =>
  abstainClasses.some((one) => one === answer);

const worlds = new Map([4, 7, 10].map((seats) => [seats, fakeWorld(seats, 1, { version: 7 })]));

/** Turns the model's blocks and certificates into real ones. The model numbers seats in the lane's order. */
function translation(world: LedgerWorld, { k, l }: Plan) {
  const { network } = world.rules;
  // With this loss, S1 gives the model's accept tables.
  const record = {
    ...drawnRecord(world.rules, { adversarial: k, perLane: l }),
    lossExponent: 1,
    includedHeight: base,
    lifeMs,
  };
  const rules = certifiedRulesOf(job, record, 0, { ...world.rules, id: network });
  const drawOf = (fork: number): CertifiedDraw =>
    certifiedDrawOf(record, blockHashOf(fork), network);
  const sign = (statement: LaneMessage): Uint8Array =>
    world.keys.seat(statement.seat).sign(statementMessage(statement, network));

  function signerOf({ seat: place, draw: fork, answer: given, isProved }: Vote) {
    const seat = rules.order[place]!;
    const draw = drawOf(fork);
    const right = answerFor(rules, draw, seat, claimOf(given));
    const named = isProved ? right : { ...right, proof: anyDigest };
    const answer = isClass(given) ? ({ kind: 'abstain', class: given } as const) : named;
    const signer = { seat, signature: sign(laneVote(rules, draw, seat, answer)) };
    return { signer, dissent: { ...signer, name: named.name, proof: named.proof } };
  }

  function resultOf({ claim, voters, dissents }: Certificate): CertifiedResult {
    if (claim === '')
      return {
        kind: 'abstain',
        voters: voters.map((vote) => ({
          ...signerOf(vote).signer,
          class: vote.answer as AbstainClass,
        })),
      };
    return {
      kind: 'claim',
      claim: claimOf(claim),
      value: null,
      voters: voters.map((vote) => signerOf(vote).signer),
      dissents: dissents.map((vote) => signerOf(vote).dissent),
    };
  }

  function certificateOf(certificate: Certificate): SignedOf<LaneCertificate> {
    const subject = { seat: 0, job, lane: 0, wave: 0, ...drawOf(certificate.draw) };
    const statement = { kind: 'certify', ...subject, result: resultOf(certificate) } as const;
    return { statement, signature: sign(statement) };
  }

  function lastBlockOf(blocks: readonly Block[]): BlockContext {
    const { leader, time } = blocks.at(-1)!;
    const height = base + blocks.length;
    const timeMs = time * tickMs;
    const common = { height, view: height, timeMs, runningMs: timeMs, beacon: anyDigest };
    // Only the first block's parent is read.
    const parent = { ...common, hash: blockHashOf(0) };
    return { ...common, version: 7, proposer: rules.order[leader]!, parent };
  }

  return { record, rules, certificateOf, lastBlockOf };
}

function* replay(trace: CertificatesTrace): Iterable<Comparison> {
  const first = trace[0]!.state;
  const world = present(worlds.get(first.world.plan.n), 'a world for each plan');
  const { record, rules, certificateOf, lastBlockOf } = translation(world, first.world.plan);
  const cursor = new StateCursor(world.tip.map);
  let block = lastBlockOf(first.blocks);
  openCertifiedJob(cursor, job, record, block, world.rules);
  for (const { state } of trace) {
    const { certificate, refusal } = state.last;
    const next = lastBlockOf(state.blocks);
    if (next.height > block.height) {
      if (block.runningMs >= lifeMs)
        followCertifiedLane(cursor, { job, lane: 0 }, block, world.rules);
      const { height, view, timeMs, proposer } = block;
      cursor.setRecent({ height, view, timeMs, proposer, hash: anyDigest });
      block = next;
    }
    const code =
      certificate.voters.length === 0
        ? null
        : orderCertificate(cursor, certificateOf(certificate), block, world.rules);
    const lane = certifiedEntry(cursor, job, 0).existing();
    const work = certifiedWork(lane, rules);
    const { outcome, result, overdue, slots } = state.lane;
    yield {
      input: certificate,
      model: {
        refusal: refusal || null,
        outcome,
        claim: outcome === 'accepted' ? claimOf(result) : null,
        abstained: outcome === 'abstained' ? result : null,
        overdue: overdue === 0 ? null : base + 1 + overdue,
        slots,
      },
      code: {
        ...lane,
        refusal: code,
        slots: lane.slots.map(({ seat, verdict }) => ({
          seat: rules.order.indexOf(seat),
          verdict,
          fuel: Number(work.find((one) => one.seat === seat)?.fuel ?? 0),
        })),
      },
    };
  }
}

export function certificatesMismatch(
  traces: readonly CertificatesTrace[] = storedTraces('certificates'),
): string | null {
  return firstMismatch(traces.map(replay));
}
