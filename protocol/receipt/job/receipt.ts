/** The receipt format and its encoding. */
import { laneLeafShape } from '../../algebra/result.ts';
import { mark } from '../../assert.ts';
import { type Codec, codec } from '../../codec/codec.ts';
import { CodecError } from '../../codec/error.ts';
import {
  bytesUpTo,
  extended,
  list,
  nullable,
  type Shape,
  type ShapeOf,
  struct,
  text,
  uint,
} from '../../codec/schema.ts';
import { signedJobShape } from '../../job/job.ts';
import { signedStatementShape } from '../../job/statement.ts';
import { genesisCodec } from '../../ledger/genesis.ts';
import { headerShape } from '../../ledger/header.ts';
import { recordCodec } from '../../ledger/job-record.ts';
import { listProofShape } from '../../merkle/list.ts';
import { mapProofShape } from '../../merkle/proof.ts';
import {
  heightMax,
  programBytesMax,
  receiptValueBytesMax,
  seatCountMax,
  subtaskCountMax,
  valueBytesMax,
} from '../../params.ts';
import { isKnownVersion, latestRules } from '../../versions.ts';
import { ReceiptError } from '../error.ts';
import { handoverCountMax, handoverShape } from '../handover.ts';
import { pathShape } from '../inclusion.ts';
import { frontVersion } from '../magic.ts';
import { finalVotesShape } from '../votes.ts';

/** The version that follows it is the rules version of the receipt's final header. */
export const receiptMagic = 'anwansi-receipt';
/** The start of the format in `staged.ts`. */
export const stagedMagic = 'anwansi-staged';

/** Maximum bytes of a receipt, excluding its values and its program. */
export const receiptProofBytesMax = 32 * 1024 * 1024;
/** The maximum size of a receipt, in bytes. */
export const receiptBytesMax = receiptValueBytesMax + programBytesMax + receiptProofBytesMax;
/**
 * Maximum number of headers in a receipt: two or three for each wave of a lane, and a few others.
 */
const headerCountMax = 32_768;
/** Maximum number of messages in the log of one lane. */
const logLengthMax = 65_536;

const provedHeaderShape = struct({ header: headerShape, proof: listProofShape });
const loggedShape = struct({ height: uint(heightMax), signed: signedStatementShape });
export const laneLogShape = list(loggedShape, logLengthMax);
const laneShape = struct({
  log: laneLogShape,
  /** Leaves under the accepted laneRoot, and the lane's value; null if a leaf records a failure. */
  leaves: list(laneLeafShape, subtaskCountMax + 1, 1),
  value: nullable(bytesUpTo(valueBytesMax)),
});

export const receiptFields = {
  magic: text(receiptMagic.length),
  version: uint(2 ** 32),
  /** The encoded genesis. Its digest identifies the network, and its seats are the seat set. */
  genesis: bytesUpTo(genesisCodec.bytesMax),
  /** A header with the Final votes of a quorum. */
  final: headerShape,
  votes: finalVotesShape,
  /** Proof of header 0, which is derived from the genesis, under the final header's history root. */
  genesisProof: listProofShape,
  /**
   * Every header that the receipt needs, in ascending order, without header 0 and the final one.
   */
  headers: list(provedHeaderShape, headerCountMax),
  job: signedJobShape,
  jobPath: pathShape,
  /** The encoded record, and its proof under the final header's state root. */
  record: bytesUpTo(recordCodec.bytesMax),
  recordProof: mapProofShape,
  lanes: list(laneShape, seatCountMax, 1),
  /** Empty if it is too large (`named-program.ts`). */
  program: bytesUpTo(programBytesMax),
};

const bodyShape = extended(receiptFields, {
  /** Every seat change from the genesis up to the final header; absent if there was none. */
  handovers: list(handoverShape, handoverCountMax, 1),
});

/** A receipt: everything that is needed to check a job offline. */
export type Receipt = ShapeOf<typeof bodyShape>;
export type ReceiptLane = ShapeOf<typeof laneShape>;
export type LoggedStatement = ShapeOf<typeof loggedShape>;

const receiptShape: Shape<Receipt> = {
  write: (receipt) => bodyShape.write(receipt),
  read: (wire, at) => {
    const receipt = bodyShape.read(wire, at);
    if (valueBytes(receipt.lanes) > receiptValueBytesMax)
      throw new CodecError({
        code: 'CODEC_SHAPE',
        at: `${at}.lanes`,
        expected: `at most ${receiptValueBytesMax} bytes of values`,
      });
    return receipt;
  },
};

/** The canonical encoding of a receipt. @see spec/protocol/receipt.md */
export const receiptCodec: Codec<Receipt> = codec(
  'receipt',
  receiptBytesMax,
  receiptShape,
  2 ** 22,
);

/** Total bytes of the lanes' values. */
export function valueBytes(lanes: readonly { readonly value: Uint8Array | null }[]): number {
  return lanes.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
}

/**
 * Reads a receipt.
 * @throws {@link ReceiptError} `RECEIPT_NOT_A_RECEIPT`, `RECEIPT_VERSION`, `RECEIPT_MALFORMED`.
 * @see spec/protocol/receipt.md V4 to V7
 */
export function parseReceipt(bytes: Uint8Array): Receipt {
  const version = frontVersion(bytes, receiptMagic);
  if (version === null) {
    mark('V4');
    const isStaged = frontVersion(bytes, stagedMagic) !== null;
    throw new ReceiptError({ code: 'RECEIPT_NOT_A_RECEIPT', ...(isStaged && { isStaged }) });
  }
  if (!isKnownVersion(version)) {
    mark('V5');
    throw new ReceiptError({ code: 'RECEIPT_VERSION', version, expected: latestRules() });
  }
  try {
    const receipt = receiptCodec.decode(bytes);
    mark('V7');
    return receipt;
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
    mark('V6');
    throw new ReceiptError({ code: 'RECEIPT_MALFORMED', reason: cause.message });
  }
}
