/** Entry point of `anwansi`: keys, hashes and content ids. It also exports the parts of a node, which applications do not need. */

export type { Contracts, JobEnd, JobTerms, Settlement } from '../contracts-sim/contracts.ts';
export { offerSeat } from './account/seat.ts';
export {
  type Action,
  type SignedTransaction,
  signedTransactionCodec,
  type Transaction,
  transactionId,
  transactionMessage,
} from './account/transaction.ts';
export { type Hex, hex, unhex } from './bytes.ts';
export { type Codec, type CodecOf, tryDecode } from './codec/codec.ts';
export { CodecError } from './codec/error.ts';
export { type Digest, hash, installSha256, sha256 } from './crypto/hash.ts';
export { portableKeys, portableSuite, signedMessage } from './crypto/signature.ts';
export type { CryptoSuite, SeatKeys } from './crypto/suite.ts';
export { ProtocolError, type Verdict } from './errors.ts';
export { cutInput } from './input/cut.ts';
export { InputReader } from './input/input.ts';
export { admitJob, type JobRules } from './job/admit.ts';
export {
  type Job,
  jobCodec,
  jobId,
  type SignedJob,
  signedJobCodec,
} from './job/job.ts';
export { type ItemRange, laneSubtasks, subtaskItems } from './job/split.ts';
export {
  type LaneClaim,
  type SignedStatement,
  type Statement,
  signedStatementCodec,
  statementMessage,
} from './job/statement.ts';
export { type BlockItem, blockItemCodec, itemsRoot } from './ledger/block.ts';
export {
  type ChainState,
  genesisChain,
  type LedgerRules,
  ledgerRules,
} from './ledger/chain.ts';
export {
  devParameters,
  type Genesis,
  genesisCodec,
  type NetworkParameters,
  networkId,
  type Seat,
} from './ledger/genesis.ts';
export { type Header, headerCodec, headerHash } from './ledger/header.ts';
export { type JobRecord, type JobState, recordCodec } from './ledger/job-record.ts';
export { StateCursor, stateKeys } from './ledger/state.ts';
export { formatStateKey, readStateEntry, type StateReading } from './ledger/state-entry.ts';
export {
  type Applied,
  applyBlock,
  type BlockSeal,
  type Draft,
  draftBlock,
} from './ledger/transition.ts';
export { blobCid, type Cid, formatCid, listBlob, parseCid } from './merkle/blob.ts';
export { inclusionProof, listRoot, verifyInclusion } from './merkle/list.ts';
export { mapGet, mapRoot, type StateMap } from './merkle/map.ts';
export { type MapProof, proveKey, verifyMapProof } from './merkle/proof.ts';
export { protocolName, protocolVersion } from './params.ts';
export { formatRatio, parseDecimal, type Ratio, ratio } from './ratio.ts';
export { issueReceipt, type ReceiptPieces } from './receipt/job/issue.ts';
export { type Receipt, receiptCodec } from './receipt/job/receipt.ts';
export {
  issueStateProof,
  type StateProof,
  type StateProofPieces,
  stateProofCodec,
} from './receipt/state/proof.ts';
export { boot, type Kept, nothingKept, type ReplicaSetup } from './replica/boot.ts';
export type { Duty, Effect } from './replica/effect.ts';
export type { Input, LaneOutcome, Topic } from './replica/input.ts';
export { describeJob, type ProvisionalJob } from './replica/job-progress.ts';
export type { LeadingClaim, ProvisionalLane } from './replica/lane-handler.ts';
export { type Stepped, step } from './replica/replica.ts';
export type { ReplicaState } from './replica/state.ts';
export { serveFromMemory } from './replica/sync.ts';
export { judgeGossip } from './replica/validate-gossip.ts';
export { acceptTable } from './sampling/accept-table.ts';
export { SamplingError } from './sampling/error.ts';
export { adversarialSeats, type DrawPlan, defaultAdversary, drawPlan } from './sampling/plan.ts';
export { type Admission, admitProgram } from './wasm/admit.ts';
export {
  type Instrumented,
  type InstrumentOptions,
  instrument,
} from './wasm/instrument.ts';
export { type InstrumentLimits, protocolLimits } from './wasm/limits.ts';
export { type Manifest, packProgram, programManifest } from './wasm/manifest.ts';
export { depthLimit, type RunEnd, type RunOutcome, runOutcome } from './wasm/outcome.ts';
export { programSource } from './wasm/source.ts';
