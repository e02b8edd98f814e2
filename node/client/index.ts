/** Entry of the package `anwansi/client`: an HTTP client of a node, and `runJob`. */
export type { FiledExecutor } from '../executor/thread.ts';
export { type Adapter, type Delivery, MachineError } from '../program/machine.ts';
export * from './http.ts';
export { type MachineAccount, openAccount } from './machines.ts';
export { type JobOutcome, type JobRequest, type RunEvent, type RunOptions, runJob } from './run.ts';
export {
  type TransactionOutcome,
  type TransactionRequest,
  transact,
} from './transaction.ts';
