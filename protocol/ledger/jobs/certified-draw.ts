/** Which tasks have certificate lanes, how they are drawn, and the constants of each lane. */
import { mark, present } from '../../assert.ts';
import type { Digest } from '../../crypto/hash.ts';
import type { CryptoSuite } from '../../crypto/suite.ts';
import { statementMessage } from '../../job/statement.ts';
import type { CertifiedDraw, CertifiedRules } from '../../lane/certified/lane.ts';
import { laneTable } from '../../lane/common.ts';
import { growingWaves } from '../../lane/phases.ts';
import { drawId } from '../../sampling/draw.ts';
import type { LedgerRules } from '../chain.ts';
import type { BlockContext } from '../context.ts';
import type { NetworkParameters, Seat } from '../genesis.ts';
import {
  certifiedTermsOf,
  firstWindowMs,
  hasPartLanes,
  type JobRecord,
  rulesOfLane,
} from '../job-record.ts';
import type { StateCursor } from '../state.ts';
import { jumpGapMs } from '../time-jump.ts';
import { orderOfLane, planOf } from './draw.ts';

/** A certificate with this many voters and eight dissents fits into a block's item beside the longest value. */
export const certifiedLaneSeatsMax = 192;
/** A group has at least this multiple of the commit window and its declared time. */
const groupLifeFactor = 6;

/**
 * Chain time can lag the clock by this much without a jump, and can lead it by the slack. A faulty leader can
 * add all of it to running time at once, so a deadline must allow for it.
 */
function spendableMs({ stepMaxMs, clockSlackMs }: NetworkParameters): number {
  return stepMaxMs + jumpGapMs + clockSlackMs;
}

/**
 * Gives certificate lanes to the job of a table that this block has just ordered, if the rules have them.
 * @see spec/protocol/certificates.md CT1, CT5
 */
export function chooseCertifiedLanes(
  cursor: StateCursor,
  id: Uint8Array,
  isGroup: boolean,
  { features, seats, genesis: { parameters } }: LedgerRules,
): void {
  if (!features.certificateLanes) return;
  mark('CT1');
  const record = present(cursor.job(id), 'the record of a job that was just ordered');
  const { perLane, adversarial, lanes } = planOf(record, seats.length, 0);
  if (perLane > certifiedLaneSeatsMax) return;
  mark('CT5');
  const lifeMs = isGroup
    ? spendableMs(parameters) + groupLifeFactor * (parameters.commitWindowMs + record.slowItemMs)
    : firstWindowMs(record, lanes, parameters) * windowCountOf(record.waves);
  cursor.setJob(id, { ...record, isDrawnEarly: perLane > adversarial, lifeMs });
}

/** The commit windows of all waves of a hidden lane, in units of the first. */
function windowCountOf(waves: number): number {
  let count = 0;
  for (let wave = 0; wave < waves; wave++) count += 2 ** Math.min(wave, growingWaves);
  return count;
}

/** The block that ordered a task. */
export type OrderingBlock = Pick<BlockContext['parent'], 'hash' | 'beacon' | 'height' | 'timeMs'>;

/**
 * The tasks that a block has ordered and drawn, each with the record that the next block writes.
 * @param cursor - The state of that block.
 * @see spec/protocol/certificates.md CT2
 */
export function earlyDraws(
  cursor: StateCursor,
  { beacon, timeMs: drawnMs }: OrderingBlock,
  { seats: { length: seats }, seatSet: seatSetHash }: LedgerRules,
): readonly { readonly id: Uint8Array; readonly record: JobRecord }[] {
  let offset = 0;
  return cursor.ordered().flatMap((id) => {
    const ordered = present(cursor.job(id), 'the record of an ordered job');
    if (!certifiedTermsOf(ordered)?.isDrawnEarly) return [];
    mark('CT2');
    const plan = {
      seats,
      seatSetHash,
      ...planOf(ordered, seats, 0),
      offset,
      skippedViews: 0,
      drawnMs,
    };
    offset += plan.lanes;
    return {
      id,
      record: { ...ordered, state: 'running', reason: 'JOB_AWAITS_LANES', plan, beacon },
    };
  });
}

/** The draw of a running task. @param blockHash - That of the block that ordered it. */
export function certifiedDrawOf(
  { includedHeight: base, beacon }: JobRecord,
  blockHash: Uint8Array,
  network: Uint8Array,
): CertifiedDraw {
  const drawing = { network, height: base, blockHash, wave: 0 };
  return {
    base,
    drawId: drawId({ ...drawing, beacon: present(beacon, 'the beacon of a drawn job') }),
  };
}

/** A network, with the seats from which a task was drawn. */
export type DrawnNetwork = {
  readonly id: Digest;
  readonly suite: CryptoSuite;
  readonly genesis: { readonly parameters: NetworkParameters };
  readonly seats: readonly Seat[];
};

export function certifiedRulesOf(
  job: Uint8Array,
  record: JobRecord,
  lane: number,
  { id, suite, genesis, seats }: DrawnNetwork,
): CertifiedRules {
  const rules = rulesOfLane(job, record, genesis.parameters, lane);
  return {
    ...rules,
    isOptional: lane > 0 && hasPartLanes(record),
    order: orderOfLane(record, lane, id),
    needed: laneTable({ waves: [present(record.plan, 'the plan of a drawn job')] }, rules).needed,
    isSigned: (statement, signature) => {
      const holder = seats[statement.seat];
      const message = statementMessage(statement, id);
      return holder !== undefined && suite.verify(holder.publicKey, message, signature);
    },
  };
}
