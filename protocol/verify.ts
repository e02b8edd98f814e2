/** The public API `anwansi/verify`: audits receipts and proofs, without network or disk. */
export { hex, unhex } from './bytes.ts';
export { installSha256 } from './crypto/hash.ts';
export { portableSuite } from './crypto/signature.ts';
export type { CryptoSuite } from './crypto/suite.ts';
export { ProtocolError } from './errors.ts';
export { formatStateKey, readStateEntry, type StateReading } from './ledger/state-entry.ts';
export { type Cid, formatCid, parseCid } from './merkle/blob.ts';
export { formatRatio, type Ratio } from './ratio.ts';
export { ReceiptError, StateProofError, TrustError } from './receipt/error.ts';
export { type Assurance, assuranceSentence, plainAssurance } from './receipt/job/assurance.ts';
export {
  type Audit,
  type AuditOptions,
  type AuditOutcome,
  auditReceipt,
  type Conclusion,
  concludeAudit,
  type FoldOutcome,
  type FoldWork,
  failureSentence,
  type JobFailure,
  nothingRun,
} from './receipt/job/audit.ts';
export type { LaneReport } from './receipt/job/lane.ts';
export type { InputCopy, Question } from './receipt/job/question.ts';
export {
  parseReceipt,
  type Receipt,
  receiptBytesMax,
  receiptCodec,
} from './receipt/job/receipt.ts';
export type {
  ReexecutedSubtask,
  ReexecutionOptions,
  /** The earlier name of `ReexecutionOptions`. */
  ReexecutionOptions as ReexecutionWish,
  ReexecutionTask,
} from './receipt/job/reexecution.ts';
export { type ProofKind, proofKindOf } from './receipt/kind.ts';
export { type Signers, signerSentences } from './receipt/signers.ts';
export {
  auditStateProof,
  type ProvedEntry,
  type StateAudit,
  type StateAuditOptions,
  type StateCheck,
  type StateFinding,
  stateChecks,
} from './receipt/state/audit.ts';
export {
  parseStateProof,
  type StateProof,
  stateProofBytesMax,
  stateProofCodec,
} from './receipt/state/proof.ts';
export type { TableFinding } from './receipt/table/audit.ts';
export { isTableProof } from './receipt/table/proof.ts';
export {
  auditRowsProof,
  auditTableProof,
  type ProvedOfTable,
  type ProvedOrder,
  type ProvedRows,
  type RowsAudit,
  type TableAudit,
} from './receipt/table/released.ts';
export { isRowsProof } from './receipt/table/rows-proof.ts';
export {
  auditStatement,
  type ProvedStatement,
  type StatementAudit,
} from './receipt/table/statement-audit.ts';
export { confirmTrust, renewTrust } from './receipt/trust/renewal.ts';
export {
  type Checkpoint,
  devPolicy,
  devTrust,
  formatTrust,
  type Policy,
  parseTrust,
  type Renewal,
  type Trust,
} from './receipt/trust/trust.ts';
export {
  type AuditVerdict,
  type Check,
  checks,
  type Finding,
  type FindingStatus,
} from './receipt/verdict.ts';
