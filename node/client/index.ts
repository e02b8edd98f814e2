/** Entry point of `anwansi/client`: the HTTP client, jobs, queries, machines, tables and the verifier. */
export type { FiledExecutor } from '../executor/thread.ts';
export { type Adapter, type Delivery, MachineError } from '../program/machine.ts';
export { SqlError } from '../sql/error.ts';
export { formatResult } from '../sql/format.ts';
export type { SqlResult } from '../sql/result.ts';
export {
  type AddressOptions,
  type AddressWish,
  addressOfKey,
  findAddress,
  publishAddress,
} from './accounts/addresses.ts';
export { IdentifierError, type IdentifierKind } from './accounts/identifiers.ts';
export {
  type TransactionOutcome,
  type TransactionRequest,
  transact,
} from './accounts/transaction.ts';
export * from './http/http.ts';
export {
  type JobOutcome,
  type JobRequest,
  type RunEvent,
  type RunOptions,
  runJob,
} from './jobs/run.ts';
export { runSql, type SqlEvent, type SqlRequest, sqlEngine } from './jobs/sql.ts';
export { type MachineAccount, openAccount } from './machines/machines.ts';
export type {
  AppliedBatch,
  ApplyProgress,
  TicketKeeper,
  TransitionOptions,
} from './tables/apply.ts';
export type { TableMessage, TableRow } from './tables/batch.ts';
export type { BatchTicket } from './tables/follow.ts';
export type { TableRefusal, TableVersion } from './tables/read.ts';
export {
  type NewTable,
  openTables,
  type TableAccount,
  TableError,
  type TableSettings,
  type TablesOptions,
} from './tables/tables.ts';
export {
  type CompareOptions,
  compareNodes,
  type NodeComparison,
  type NodeVerdict,
} from './verify/compare-nodes.ts';
export { VerifyError } from './verify/error.ts';
export type { Dependency, Fact, ReportFinding } from './verify/evidence.ts';
export { type FileKind, fileKindOf } from './verify/kinds.ts';
export { type FileCopy, type VerifyOptions, verify } from './verify/library.ts';
export type { VerifyReport } from './verify/verify.ts';
