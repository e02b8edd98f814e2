/** The errors for receipts, state proofs and trust files that cannot be issued or read. */
import { ProtocolError } from '../errors.ts';

export type ReceiptErrorDetail = Readonly<
  | { code: 'RECEIPT_NOT_A_RECEIPT'; isStaged?: true }
  | { code: 'RECEIPT_VERSION'; version: number; expected: number }
  | { code: 'RECEIPT_MALFORMED'; reason: string }
  | { code: 'RECEIPT_TOO_LARGE'; valueBytes: number; valueBytesMax: number }
  | { code: 'RECEIPT_JOB_UNFINISHED'; state: string }
  | { code: 'RECEIPT_OF_MACHINE'; table?: string }
  | { code: 'RECEIPT_PIECE_MISSING'; piece: string }
>;

/** A receipt that cannot be issued from the stored data, or bytes that are not a valid receipt. */
export class ReceiptError extends ProtocolError<ReceiptErrorDetail> {
  constructor(detail: ReceiptErrorDetail) {
    super(detail, describe(detail));
  }
}

function describe(detail: ReceiptErrorDetail): string {
  switch (detail.code) {
    case 'RECEIPT_NOT_A_RECEIPT':
      if (detail.isStaged)
        return 'this is the receipt of a staged query: use verify() of anwansi/client';
      return 'the file is not a receipt; use the file that --receipt saved';
    case 'RECEIPT_VERSION':
      return (
        `the receipt has format version ${detail.version}, but this release reads versions 1 to ` +
        `${detail.expected}; use the release that wrote it, or a newer one`
      );
    case 'RECEIPT_MALFORMED':
      return `the receipt is damaged or malformed: ${detail.reason}`;
    case 'RECEIPT_TOO_LARGE':
      return (
        `the job's intermediate values total ${detail.valueBytes} bytes, but a receipt holds at ` +
        `most ${detail.valueBytesMax}; make the program's combine step return less data`
      );
    case 'RECEIPT_JOB_UNFINISHED':
      return `the job is ${detail.state}; a receipt is available only after a job has settled or failed in a final block`;
    case 'RECEIPT_OF_MACHINE':
      return detail.table === undefined
        ? 'the ledger ordered this job for a table or a machine, so it has no receipt of its own'
        : `this job is one step of a transition of the table ${detail.table}, so it has no receipt of its own`;
    case 'RECEIPT_PIECE_MISSING':
      return `this node does not have ${detail.piece}; try another node`;
  }
}

export type StateProofErrorDetail = Readonly<
  | { code: 'STATE_PROOF_NOT_A_PROOF' }
  | { code: 'STATE_PROOF_VERSION'; version: number; expected: number }
  | { code: 'STATE_PROOF_MALFORMED'; reason: string }
  | { code: 'STATE_PROOF_NOTHING_FINAL' }
  | { code: 'STATE_PROOF_PIECE_MISSING'; piece: string }
  | { code: 'STATE_PROOF_KEY_TOO_LONG'; keyBytes: number; keyBytesMax: number }
>;

/** A state proof that cannot be issued from the stored data, or bytes that are not a valid one. */
export class StateProofError extends ProtocolError<StateProofErrorDetail> {
  constructor(detail: StateProofErrorDetail) {
    super(detail, describeStateProof(detail));
  }
}

function describeStateProof(detail: StateProofErrorDetail): string {
  switch (detail.code) {
    case 'STATE_PROOF_NOT_A_PROOF':
      return 'the file is not a state proof; use the file that --proof saved';
    case 'STATE_PROOF_VERSION':
      return (
        `the state proof has format version ${detail.version}, but this release reads versions 1 to ` +
        `${detail.expected}; use the release that wrote it, or a newer one`
      );
    case 'STATE_PROOF_MALFORMED':
      return `the state proof is damaged or malformed: ${detail.reason}`;
    case 'STATE_PROOF_NOTHING_FINAL':
      return 'this node has no final block yet; try again later, or try another node';
    case 'STATE_PROOF_PIECE_MISSING':
      return `this node does not have ${detail.piece}; try another node`;
    case 'STATE_PROOF_KEY_TOO_LONG':
      return `the key is ${detail.keyBytes} bytes long, but the limit for state keys is ${detail.keyBytesMax}`;
  }
}

export type TrustErrorDetail = Readonly<
  | { code: 'TRUST_MALFORMED'; at: string; expected: string }
  | { code: 'TRUST_HEIGHT_UNSUPPORTED'; height: number }
>;

/** An invalid trust file. */
export class TrustError extends ProtocolError<TrustErrorDetail> {
  constructor(detail: TrustErrorDetail) {
    super(
      detail,
      detail.code === 'TRUST_MALFORMED'
        ? `trust file, ${detail.at}: expected ${detail.expected}`
        : `trust file: the checkpoint is at height ${detail.height}, but only height 0 (the genesis) is supported`,
    );
  }
}
