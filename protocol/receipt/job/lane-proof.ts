/**
 * The proof of who was drawn for a job, and what each of them signed.
 *
 * It is a receipt without the program and the results, so the ledger's own jobs can have one too. For the
 * job of a table, it adds the job's task in the state, which names the table and the step.
 */
import { sameBytes } from '../../bytes.ts';
import { type Codec, codec, tryDecode } from '../../codec/codec.ts';
import { bytesUpTo, list, nullable, type ShapeOf, struct } from '../../codec/schema.ts';
import type { CryptoSuite } from '../../crypto/suite.ts';
import type { Seat } from '../../ledger/genesis.ts';
import type { JobRecord } from '../../ledger/job-record.ts';
import { type TableTask, tableTaskOf, taskBytesMax, taskKeys } from '../../ledger/tasks/store.ts';
import { mapProofShape, verifyMapProof } from '../../merkle/proof.ts';
import { seatCountMax } from '../../params.ts';
import {
  checkFinality,
  checkHistory,
  checkNetwork,
  checkRecord,
  networkOfJob,
} from '../finality.ts';
import { handoverCountMax, handoverShape } from '../handover.ts';
import type { Trust } from '../trust/trust.ts';
import { type CheckOutcome, fails, holds } from '../verdict.ts';
import { checkLaneLog, permutations } from './lane.ts';
import type { ReplayedLane } from './lane-auditor.ts';
import {
  type LoggedStatement,
  laneLogShape,
  receiptFields,
  receiptProofBytesMax,
} from './receipt.ts';

/** An encoded task, and its proof under the state root of the block that ordered its job. */
export const taskProofShape = struct({ task: bytesUpTo(taskBytesMax), proof: mapProofShape });

const {
  magic: _magic,
  jobPath: _path,
  lanes: _lanes,
  program: _program,
  ...recordFields
} = receiptFields;

const laneProofShape = struct({
  ...recordFields,
  handovers: list(handoverShape, handoverCountMax),
  logs: list(laneLogShape, seatCountMax, 1),
  task: nullable(taskProofShape),
});
export type LaneProof = ShapeOf<typeof laneProofShape>;
export const laneProofCodec: Codec<LaneProof> = codec(
  'lane proof',
  receiptProofBytesMax,
  laneProofShape,
  2 ** 22,
);

export type ProvedLanes = {
  readonly record: JobRecord;
  /** The time of the block that ordered the job. */
  readonly orderedMs: number;
  /** The validators of that block. */
  readonly seats: readonly Seat[];
  readonly lanes: readonly (ReplayedLane & { readonly log: readonly LoggedStatement[] })[];
  /** Null if the proof does not show that the job belongs to a table. */
  readonly task: TableTask | null;
};

/** Has a value only if every check has passed. @see spec/protocol/receipt.md V12 to V21, V30 to V33 */
export function checkLaneProof(
  id: Uint8Array,
  bytes: Uint8Array,
  {
    trust,
    suite,
    nowMs,
  }: { readonly trust: Trust; readonly suite: CryptoSuite; readonly nowMs: number },
): CheckOutcome<ProvedLanes> {
  const proof = tryDecode(laneProofCodec, bytes);
  if (proof === null) return fails('RECEIPT_MALFORMED', 'the proof is truncated or damaged');
  const start = checkNetwork(proof, trust, suite);
  if (start.status !== 'ok') return { ...start, value: null };
  const finality = checkFinality(proof, start.value!, trust, nowMs);
  if (finality.status !== 'ok') return { ...finality, value: null };
  const { sets } = finality.value!;
  const { value: proved, ...recorded } = checkRecord(proof, proof.final);
  if (proved === null) return { ...recorded, value: null };
  if (!sameBytes(proved.id, id)) return fails('AUDIT_JOB', 'the proof is about another job');
  const { value: headerAt, ...history } = checkHistory(proof, start.value!, sets, proved);
  if (headerAt === null) return { ...history, value: null };

  const { record } = proved;
  const ordering = headerAt(record.includedHeight);
  if (
    proof.task &&
    !verifyMapProof(ordering.stateRoot, taskKeys.task(id), proof.task.task, proof.task.proof)
  )
    return fails('AUDIT_STATE', "the job's task does not match the finalized state");
  if (proof.logs.length !== record.lanes.length)
    return fails('AUDIT_LANES', 'the proof does not have the lanes of the job record');
  const network = networkOfJob(start.value!, sets, ordering);
  const input = {
    network,
    proved,
    headerAt,
    job: proof.job.job,
    orderOf: permutations(network, headerAt),
  };
  const lanes: ProvedLanes['lanes'][number][] = [];
  for (const [number, log] of proof.logs.entries()) {
    const lane = checkLaneLog(number, { log }, input);
    if (lane.value === null) return { ...lane, value: null };
    lanes.push({ ...lane.value, log });
  }
  return holds('every lane follows from its signed messages', {
    record,
    orderedMs: ordering.timeMs,
    seats: network.seats,
    lanes,
    task: proof.task && tableTaskOf(proof.task.task),
  });
}
