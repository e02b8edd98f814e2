/**
 * Entry point of `anwansi/client`: everything that a program does with a network, in Node or a web page.
 *
 * A client does not trust its node: it verifies each result and each proof on its own machine.
 *
 * The command line and the web pages use the same code, and only add their input and output.
 */

export { AttestError } from '../../protocol/attest/error.ts';
export { ProtocolError as AnwansiError } from '../../protocol/errors.ts';
export { InputError } from '../../protocol/input/error.ts';
export { TrustError } from '../../protocol/receipt/error.ts';
export type { SignedOutcome } from '../../protocol/receipt/table/signed-outcome.ts';
export { devAccount } from '../../protocol/receipt/trust/dev-keys.ts';
export type { Freshness } from '../api-schema/freshness.ts';
export { SqlError } from '../base/sql-error.ts';
export { PythonError } from '../engines/python/error.ts';
export { formatResult } from '../engines/sql/format.ts';
export type { SqlResult } from '../engines/sql/result.ts';
export type { ResultType, ResultTypeName } from '../engines/sql/result-types.ts';
export { CommandError } from '../engines/wasi/error.ts';
export { JobError } from '../program/job-error.ts';
export { type Adapter, type Delivery, MachineError } from '../program/machine.ts';
export type { FiledExecutor } from '../sandbox/executor/thread.ts';
export { VerifyError } from '../verifier/error.ts';
export type { Dependency, Fact, ReportFinding } from '../verifier/evidence.ts';
export { type FileKind, fileKindOf } from '../verifier/kinds.ts';
export type { CommonReport } from '../verifier/report.ts';
export type { Requirements, VerifyCondition } from '../verifier/request.ts';
export type { TableMessage, TableRow } from '../verifier/tables/batch.ts';
export {
  checkOpening,
  type FieldOpening,
  type FieldPlace,
  isPrivateField,
  type PrivateField,
} from '../verifier/tables/opening.ts';
export type { VerifyReport } from '../verifier/verify.ts';
export {
  type AddressOptions,
  type AddressWish,
  addressOfKey,
  findAddress,
  publishAddress,
} from './accounts/addresses.ts';
export { IdentifierError, type IdentifierKind } from './accounts/identifiers.ts';
export { type AccountKeys, AccountSignerError } from './accounts/signer.ts';
export {
  type TransactionOutcome,
  type TransactionRequest,
  transact,
} from './accounts/transaction.ts';
export type { Attestation } from './attest/attestation.ts';
export { type AttestOptions, attest, attestSigners, openAttestation } from './attest/library.ts';
export type { ContractSigners, SignersOptions } from './attest/signers.ts';
export {
  type CompareOptions,
  compareNodes,
  type NodeComparison,
  type NodeVerdict,
} from './compare-nodes.ts';
export { type ExecOptions, exec } from './engines/exec/library.ts';
export { type ProgramOptions, run } from './engines/program/library.ts';
export { type PythonOptions, python } from './engines/python/library.ts';
export { runSql, type SqlEvent, type SqlRequest, sqlEngine } from './engines/sql/generator.ts';
export { type QueryOptions, type QueryResult, type QueryRow, sql } from './engines/sql/library.ts';
export type {
  CallChange,
  RowChange,
  WatchedMessage,
  WatchedOrder,
  WatchedVersion,
  WatchOptions,
} from './feed/watch.ts';
export * from './http/http.ts';
export {
  type JobOutcome,
  type JobRequest,
  type RunEvent,
  type RunOptions,
  runJob,
} from './jobs/generator.ts';
export type { CallOptions, JobUpdate, VerifiedResult } from './jobs/library.ts';
export type { JobFile } from './jobs/open-files.ts';
export { type MachineAccount, openAccount } from './machines/machines.ts';
export type { OutcomeOptions, RequestOutcome } from './requests/outcome.ts';
export { parseRequest } from './requests/parse.ts';
export {
  createPasskey,
  findPasskey,
  type PasskeyOptions,
  type PasskeySigner,
  passkeyOf,
  type SavedPasskey,
} from './requests/passkeys.ts';
export type { RequestSigner, SignedRequest } from './requests/request.ts';
export { openRequests, type RequestsOptions, type RequestTable } from './requests/requests.ts';
export {
  createSigner,
  type KeySigner,
  SignerError,
  type SignerKeys,
  signerOf,
  type UserSigner,
} from './requests/signers.ts';
export type { OwnerSettings } from './tables/admin/owners.ts';
export type { TransitionOptions } from './tables/batches/request.ts';
export type { AppliedBatch, AppliedPiece } from './tables/batches/result.ts';
export type { TicketKeeper } from './tables/batches/tickets.ts';
export type { DryRunOptions, DryRunResult } from './tables/local/dry-run.ts';
export type { WriteDeadline } from './tables/order/deadline.ts';
export {
  committedField,
  createGroupKey,
  createOpening,
  type HideOptions,
  hideField,
  openField,
} from './tables/private-fields.ts';
export type { AuditedTable, TableAuditOptions } from './tables/read/audit.ts';
export type { ManyRows } from './tables/read/many-rows.ts';
export type { OutcomeProof } from './tables/read/outcome-proof.ts';
export type { TransactionReply } from './tables/read/outcomes.ts';
export type { CallPosition, CallProof, WantedCall } from './tables/read/prove-call.ts';
export type { RangeOptions, RowRange } from './tables/read/range.ts';
export type { TableRefusal, VerifiedRow } from './tables/read/read.ts';
export type { RowStatement } from './tables/read/statements.ts';
export type { TableVersion } from './tables/read/version.ts';
export type { TableEntry } from './tables/session.ts';
export {
  type NewTable,
  openTables,
  type TableAccount,
  TableError,
  type TableSettings,
  type TablesOptions,
} from './tables/tables.ts';
export type {
  ApplyProgress,
  BatchTicket,
  TableWriter,
  WriteError,
  WriteOutcome,
  WriterSendOptions,
} from './tables/write-types.ts';
export type { BulkCallOptions, TableReadOptions } from './typed/access.ts';
export type { OperationOutcome } from './typed/calls.ts';
export { type OpenTableOptions, openTable } from './typed/client.ts';
export type { RefusalOf, TableClient } from './typed/client-types.ts';
export { RefusalError } from './typed/errors.ts';
export type { ImportOptions } from './typed/import/import.ts';
export type { LiveAnswer, LiveOptions } from './typed/live.ts';
export type { ScheduleClient } from './typed/schedule.ts';
export { type FileCopy, type VerifyOptions, verify } from './verify.ts';
