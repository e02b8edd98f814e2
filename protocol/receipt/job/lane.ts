/** Checks one lane of a receipt: its log, its acceptance, its results and its value. */

import { type LaneLeaf, laneRoot } from '../../algebra/result.ts';
import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import type { Job } from '../../job/job.ts';
import { laneSubtasks, subtaskItems } from '../../job/split.ts';
import { type LaneClaim, statementMessage } from '../../job/statement.ts';
import type { WaveDraw } from '../../lane/common.ts';
import { headerHash } from '../../ledger/header.ts';
import { featuresOfJob, recordCodec } from '../../ledger/job-record.ts';
import { blobCid } from '../../merkle/blob.ts';
import { listRoot } from '../../merkle/list.ts';
import { cutLane, drawId, drawSeats, laneCut, laneOrder } from '../../sampling/draw.ts';
import { skippedWaveViews } from '../../sampling/plan.ts';
import type { HeaderAt, Network, ProvedRecord } from '../finality.ts';
import { type ProofTrace, traceHashes } from '../trace.ts';
import { type CheckOutcome, fails, holds } from '../verdict.ts';
import { logEntries, type ReplayedLane, type SeatVerdict } from './lane-auditor.ts';
import { laneAuditorOf } from './lane-kinds.ts';
import type { LoggedStatement, ReceiptLane } from './receipt.ts';

/** What the checks of a lane need. */
export type LaneAuditInput = {
  readonly network: Network;
  readonly proved: ProvedRecord;
  readonly headerAt: HeaderAt;
  readonly job: Job;
  /** Permutation of a wave drawn by block b. */
  readonly orderOf: (base: number, wave: number) => readonly number[];
};

/** Permutations, computed on first use. */
export function permutations(
  { id, seats }: Network,
  headerAt: HeaderAt,
): LaneAuditInput['orderOf'] {
  const known = new Map<string, readonly number[]>();
  return (base, wave) => {
    const key = `${base}/${wave}`;
    let order = known.get(key);
    if (order === undefined) {
      const { beacon } = headerAt(base + 1);
      order = drawSeats({ network: id, height: base, wave, beacon, seats: seats.length });
      known.set(key, order);
    }
    return order;
  };
}

/** A lane whose result was checked. */
export type AuditedLane = ReplayedLane<SeatVerdict> & {
  readonly claim: LaneClaim;
  readonly leaves: readonly LaneLeaf[];
  readonly value: Uint8Array | null;
};

/**
 * The status of a lane's seats, for information. Disagreeing with a claim is not evidence of
 * misbehavior.
 */
export type LaneReport = {
  readonly lane: number;
  readonly claim: LaneClaim;
  readonly waves: number;
  /** Height at which the claim was accepted. */
  readonly closed: number | null;
  readonly seats: AuditedLane['seats'];
};

export function laneReport({ claim, closed, waves, seats }: AuditedLane, lane: number): LaneReport {
  return { lane, claim, waves: waves.length, closed: closed.closed, seats };
}

/** Checks who was drawn for a lane, and what they signed. @see spec/protocol/receipt.md V30 to V33 */
export function checkLaneLog(
  lane: number,
  carried: Pick<ReceiptLane, 'log'>,
  question: LaneAuditInput,
): CheckOutcome<ReplayedLane> {
  const { record } = question.proved;
  const closed = record.lanes[lane]!;
  if (
    carried.log.length !== closed.logSize ||
    !sameBytes(listRoot(logEntries(carried.log)), closed.logRoot)
  )
    return wrong(
      'V30',
      'AUDIT_LOG',
      "the lane's message log does not match the hash in the job record",
    );
  const statementFault = unsigned(lane, carried.log, question);
  if (statementFault !== null) return wrong('V31', 'AUDIT_STATEMENT', statementFault);
  const { network, proved, headerAt } = question;
  const auditor = laneAuditorOf(record);
  const audited = { id: proved.id, record, parameters: network.genesis.parameters, lane };
  const drawOf = drawsOf(lane, question);
  const state = auditor.replay(audited, {
    closed,
    log: carried.log,
    drawOf,
    headerAt,
    network,
    plan: proved.plan,
  });
  if (typeof state === 'string')
    return wrong('V32', 'AUDIT_REPLAY', `the lane's message log violates the protocol: ${state}`);
  const encode = (end: typeof closed): Uint8Array =>
    recordCodec.encode({ ...record, lanes: [end] });
  if (!sameBytes(encode(state.closed), encode(closed)))
    return wrong(
      'V33',
      'AUDIT_ACCEPTANCE',
      "replaying the lane's messages gives a different outcome from the job record",
    );
  return holds("the lane's messages lead to the outcome in the job record", state);
}

/** @see spec/protocol/receipt.md V30 to V36 */
export function checkLane(
  lane: number,
  carried: ReceiptLane,
  question: LaneAuditInput,
  trace?: ProofTrace,
): CheckOutcome<AuditedLane> {
  const { value: state, ...logged } = checkLaneLog(lane, carried, question);
  if (state === null) return { ...logged, value: null };
  const claim = question.proved.record.lanes[lane]!.claim!;
  const fault = leafFault(lane, carried, claim, question);
  if (fault !== null) return wrong('V34', 'AUDIT_LEAVES', fault);
  const { leaves, value } = carried;
  const expected = claim.valueCid;
  const agreed = state.seats.flatMap(({ seat, verdict }) => (verdict === 'agreed' ? seat : []));
  const fits =
    value === null || expected === null
      ? value === expected
      : traceHashes(trace, { name: 'lane', lane, agreed, expected }, () =>
          sameBytes(blobCid(value), expected),
        );
  if (!fits)
    return wrong(
      'V35',
      'AUDIT_VALUE',
      "the lane's value differs from the one that the validators accepted",
    );
  mark('V36');
  // Only a certificate passes a seat over, and no job that has a receipt has certificates.
  const seats = state.seats.flatMap(({ seat, wave, verdict }) =>
    verdict === 'passed-over' ? [] : { seat, wave, verdict },
  );
  const audited = { ...state, seats, claim, leaves, value };
  return holds(laneFacts(audited), audited);
}

function wrong(line: string, code: string, because: string): CheckOutcome<never> {
  mark(line);
  return fails(code, because);
}

/** Why a message is not a valid statement about this lane; null if it is. */
function unsigned(
  lane: number,
  log: readonly LoggedStatement[],
  { network, proved }: LaneAuditInput,
): string | null {
  for (const [at, { signed }] of log.entries()) {
    const { statement, signature } = signed;
    if (statement.lane !== lane || !sameBytes(statement.job, proved.id))
      return `log message ${at} belongs to a different lane`;
    const seat = network.seats[statement.seat];
    const message = statementMessage(statement, network.id);
    if (seat === undefined || !network.suite.verify(seat.publicKey, message, signature))
      return `log message ${at} has no valid signature from validator ${statement.seat}`;
  }
  return null;
}

/** The draws of a lane, computed from its record and the headers. */
function drawsOf(lane: number, question: LaneAuditInput): (wave: number) => WaveDraw {
  const { network, proved, headerAt, orderOf } = question;
  const { record, plan } = proved;
  const { waves } = record.lanes[lane]!;
  const { redrawSince } = laneAuditorOf(record);
  return (wave) => {
    const base = wave === 0 ? record.includedHeight : waves[wave]!.base;
    const next = headerAt(base + 1);
    const id = { network: network.id, height: base, wave, beacon: next.beacon };
    const named = { base, drawId: drawId({ ...id, blockHash: headerHash(headerAt(base)) }) };
    const first = orderOf(record.includedHeight, 0);
    const cut = laneCut({ offset: plan.offset, lane, lanesMax: plan.lanesMax });
    if (wave === 0)
      return {
        ...named,
        skippedViews: plan.skippedViews,
        order: cutLane(first, plan.perLane, cut),
      };
    if (featuresOfJob(record).fixedOrder)
      return { ...named, skippedViews: 0, order: laneOrder(first, plan.perLane, cut) };
    const commitClose = headerAt(redrawSince(waves[wave - 1]!));
    const points = { next, parent: headerAt(base - 1), commitClose };
    return { ...named, skippedViews: skippedWaveViews(points), order: orderOf(base, wave) };
  };
}

/** Why leaves are not a valid result of this lane; null if they are. */
function leafFault(
  lane: number,
  { leaves }: ReceiptLane,
  claim: LaneClaim,
  { proved, job }: LaneAuditInput,
): string | null {
  const { lanes } = proved.plan;
  if (!sameBytes(laneRoot(leaves), claim.laneRoot))
    return 'the subtask results do not match the hash that the validators accepted';
  const subtasks = laneSubtasks(job.subtasks, lanes, lane);
  const own = leaves.slice(0, subtasks.length);
  const [fold, ...rest] = leaves.slice(subtasks.length);
  const allOk = own.every(({ result }) => result.ok);
  const foldFails = fold?.subtask === lanes && !fold.result.ok && fold.result.item === null;
  if (rest.length > 0 || (fold !== undefined && !(allOk && foldFails)))
    return 'the lane has a result that belongs to none of its subtasks';
  for (const [at, subtask] of subtasks.entries()) {
    const leaf = own[at];
    if (leaf?.subtask !== subtask) return `the result of subtask ${subtask} is missing`;
    const { first, end } = subtaskItems(job.input.items, job.subtasks, subtask);
    const { result } = leaf;
    if (!result.ok && result.item !== null && (result.item < first || result.item >= end))
      return `the failed item ${result.item} does not belong to subtask ${subtask}`;
  }
  const succeeded = allOk && fold === undefined;
  if (succeeded !== (claim.valueCid !== null))
    return succeeded
      ? 'all subtasks succeeded, but the lane has no value'
      : 'the lane has a value even though it reports a failure';
  return null;
}

const verdictWords: Readonly<Record<SeatVerdict, string>> = {
  agreed: 'agreed',
  dissenting: 'reported a different result',
  silent: 'did not answer in time',
  abstaining: 'declined the job',
  equivocating: 'signed conflicting messages',
  unopened: 'did not provide the requested samples',
  unproven: 'repeated the result without proof of computing it',
};

function laneFacts({ seats, waves, closed, claim: { mapFuel }, leaves }: AuditedLane): string {
  const leafCount = leaves.length;
  const groups = Object.entries(verdictWords).flatMap(([kind, words]) => {
    const some = seats.filter(({ verdict }) => verdict === kind);
    const noun = some.length === 1 ? 'validator' : 'validators';
    return some.length === 0 ? [] : `${noun} ${some.map(({ seat }) => seat).join(', ')} ${words}`;
  });
  const drawings = waves.length === 1 ? 'one wave' : `${waves.length} waves`;
  return (
    `${groups.join('; ')}; accepted at height ${closed.closed} after ${drawings}; ` +
    `${leafCount} subtask ${leafCount === 1 ? 'result' : 'results'}; ${mapFuel} units of fuel`
  );
}
