/** Issues the receipt of a settled or failed job from a node's stored data. */

import { type LaneLeaf, laneRoot } from '../../algebra/result.ts';
import { assert, mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import type { Certificate } from '../../consensus/message.ts';
import type { SignedJob } from '../../job/job.ts';
import { jobsIn, statementsIn } from '../../ledger/block.ts';
import { type Genesis, genesisCodec } from '../../ledger/genesis.ts';
import { type Header, headerHash } from '../../ledger/header.ts';
import { featuresOfJob, type JobRecord, recordCodec } from '../../ledger/job-record.ts';
import type { ProvedEnd } from '../../ledger/jobs/end.ts';
import { stateKeys } from '../../ledger/state.ts';
import { blobCid } from '../../merkle/blob.ts';
import { listRoot } from '../../merkle/list.ts';
import { mapGet, mapRoot, type StateMap } from '../../merkle/map.ts';
import { proveKey } from '../../merkle/proof.ts';
import { receiptValueBytesMax } from '../../params.ts';
import { versionAt } from '../../versions.ts';
import { ReceiptError } from '../error.ts';
import type { RecordEvidence } from '../finality.ts';
import type { Handover } from '../handover.ts';
import { type History, historyProofs, itemPath, type PathStep } from '../inclusion.ts';
import { finalVotes } from '../votes.ts';
import { neededHeights } from './heights.ts';
import { logEntries } from './lane-auditor.ts';
import type { LaneProof } from './lane-proof.ts';
import { omitsProgram } from './named-program.ts';
import {
  type LoggedStatement,
  type Receipt,
  type ReceiptLane,
  receiptMagic,
  valueBytes,
} from './receipt.ts';

/** The data that a node gathers from its store. A function returns null if the store lacks the data. */
export type ReceiptPieces = {
  readonly genesis: Genesis;
  readonly jobId: Uint8Array;
  /** A header at or after the job's end, the Final votes of a quorum for it, and its state. */
  readonly final: Header;
  readonly certificate: Certificate;
  readonly map: StateMap;
  /**
   * For a job of rules 2 or later: its record, proved under the state root of the block that
   * ended it. It may have left the state since.
   */
  readonly ended?: ProvedEnd;
  /** The header hashes of the heights below the final one. */
  readonly history: History;
  /** The handovers of all epochs before the final header's that changed the seats, in order. */
  readonly handovers?: readonly Handover[];
  readonly header: (height: number) => Header | null;
  /**
   * The ascending heights of all blocks that order statements about the job, after the job's own block
   * and up to its end. The list may include other heights too.
   */
  readonly statementHeights: readonly number[];
  /**
   * The encoded items of the job's own block and of the blocks at `statementHeights`. For the latter,
   * items that are not about the job may be left out.
   */
  readonly body: (height: number) => readonly Uint8Array[] | null;
  /** Per lane, the leaves under the accepted laneRoot and the value; null if a leaf failed. */
  readonly lanes: readonly LanePiece[];
  readonly program: Uint8Array;
};

export type LanePiece = {
  readonly leaves: readonly LaneLeaf[];
  readonly value: Uint8Array | null;
};

/**
 * Issues a receipt. Pure: any node with the same store issues the same bytes for the same final
 * header and certificate.
 * @throws {@link ReceiptError} `RECEIPT_JOB_UNFINISHED`, including if the job ended above the final
 *   header; `RECEIPT_PIECE_MISSING`, `RECEIPT_TOO_LARGE`.
 * @see spec/protocol/receipt.md V10, V11
 */
export function issueReceipt(pieces: ReceiptPieces): Receipt {
  const job = provedJob(pieces);
  const { signed, path } = orderedJob(pieces, job.record.includedHeight);
  const lanes = laneEvidence(pieces, job.record);
  const evidence = recordEvidence(pieces, job, signed);
  const isOmitted = omitsProgram(signed.job);
  const program = isOmitted ? new Uint8Array(0) : pieces.program;
  if (!isOmitted && !sameBytes(blobCid(program), signed.job.program))
    missing('the program of the job');
  mark('V11');
  return { magic: receiptMagic, ...evidence, jobPath: path, lanes, program };
}

/** What a node has in its own blocks. */
export type ChainPieces = Omit<ReceiptPieces, 'lanes' | 'program'>;

/** @throws {@link ReceiptError} as {@link issueReceipt} does. */
export function issueLaneProof(
  pieces: ChainPieces,
  signed: SignedJob,
  task: LaneProof['task'],
): LaneProof {
  const job = provedJob(pieces);
  return {
    handovers: [],
    ...recordEvidence(pieces, job, signed),
    logs: laneLogs(pieces, job.record),
    task,
  };
}

type ProvedJob = { readonly record: JobRecord; readonly ended: number; readonly end: ProvedEnd };

function provedJob(pieces: ChainPieces): ProvedJob {
  const { final, certificate, map, ended: own } = pieces;
  assert(sameBytes(mapRoot(map), final.stateRoot), 'the state is that of the final header');
  assert(
    certificate.kind === 'final' && sameBytes(certificate.block, headerHash(final)),
    'the certificate is of Final votes for the final header',
  );
  const key = stateKeys.job(pieces.jobId);
  const bytes =
    own?.record ?? mapGet(map, key) ?? missing('the record of the job in the final state');
  const record = recordCodec.decode(bytes);
  const { state, ended } = record;
  if ((state !== 'settled' && state !== 'failed') || ended === null) {
    mark('V10');
    throw new ReceiptError({ code: 'RECEIPT_JOB_UNFINISHED', state });
  }
  assert(ended <= final.height, 'what is recorded in a state has happened by then');
  const end = featuresOfJob(record).retiredRecords
    ? (own ?? missing('the record of the job'))
    : { record: bytes, proof: proveKey(map, key) };
  return { record, ended, end };
}

function recordEvidence(pieces: ChainPieces, job: ProvedJob, signed: SignedJob): RecordEvidence {
  const { genesis, final, certificate, handovers = [] } = pieces;
  return {
    version: versionAt(final, genesis),
    genesis: genesisCodec.encode(genesis),
    final,
    votes: finalVotes(certificate),
    ...provedHeaders(pieces, neededHeights({ ...job, anchorHeight: signed.job.anchorHeight })),
    job: signed,
    record: job.end.record,
    recordProof: job.end.proof,
    ...(handovers.length === 0 ? {} : { handovers }),
  };
}

function orderedJob(
  pieces: ReceiptPieces,
  height: number,
): { readonly signed: SignedJob; readonly path: readonly PathStep[] } {
  const items = bodyAt(pieces, height);
  const { signed, place } =
    jobsIn(items).find(({ id }) => sameBytes(id, pieces.jobId)) ??
    missing(`the job in the block of height ${height}`);
  return { signed, path: itemPath(items, place) };
}

/** Blocks contain only valid items, so every statement about a lane is an entry of the lane's log. */
function laneLogs(pieces: ChainPieces, record: JobRecord): readonly LoggedStatement[][] {
  const logs: LoggedStatement[][] = record.lanes.map(() => []);
  for (const height of pieces.statementHeights)
    for (const { signed } of statementsIn(bodyAt(pieces, height)))
      if (sameBytes(signed.statement.job, pieces.jobId))
        logs[signed.statement.lane]?.push({ height, signed });
  for (const [lane, { logRoot }] of record.lanes.entries())
    if (!sameBytes(listRoot(logEntries(logs[lane]!)), logRoot))
      missing(`the whole log of lane ${lane}`);
  return logs;
}

function laneEvidence(pieces: ReceiptPieces, record: JobRecord): readonly ReceiptLane[] {
  const logs = laneLogs(pieces, record);
  const bytes = valueBytes(pieces.lanes);
  if (bytes > receiptValueBytesMax) {
    mark('V10');
    throw new ReceiptError({
      code: 'RECEIPT_TOO_LARGE',
      valueBytes: bytes,
      valueBytesMax: receiptValueBytesMax,
    });
  }
  return record.lanes.map(({ claim }, lane) => {
    assert(claim !== null, 'a lane of an ended job has an accepted claim');
    const piece = pieces.lanes[lane];
    if (piece === undefined || !sameBytes(laneRoot(piece.leaves), claim.laneRoot))
      return missing(`the leaves of lane ${lane}`);
    const { leaves } = piece;
    if (claim.valueCid === null) return { log: logs[lane]!, leaves, value: null };
    if (piece.value === null || !sameBytes(blobCid(piece.value), claim.valueCid))
      return missing(`the value of lane ${lane}`);
    return { log: logs[lane]!, leaves, value: piece.value };
  });
}

function bodyAt(pieces: ChainPieces, height: number): readonly Uint8Array[] {
  return pieces.body(height) ?? missing(`the block of height ${height}`);
}

function provedHeaders(
  { final, history, header: headerAt }: ChainPieces,
  needed: readonly number[],
): Pick<RecordEvidence, 'genesisProof' | 'headers'> {
  const heights = needed.filter((height) => height < final.height);
  const proofs = historyProofs(history, final.height, [0, ...heights]);
  if (proofs === null) return missing(`a header hash below height ${final.height}`);
  const headers = heights.map((height) => {
    const header = headerAt(height) ?? missing(`the header of height ${height}`);
    return { header, proof: proofs.get(height)! };
  });
  return { genesisProof: proofs.get(0)!, headers };
}

function missing(piece: string): never {
  mark('V10');
  throw new ReceiptError({ code: 'RECEIPT_PIECE_MISSING', piece });
}
