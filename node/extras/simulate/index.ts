/** The entry point of the package `anwansi/simulate`: hosts, machines and collections in virtual time. */

export type { HostMessage, MachineAnswer } from './call.ts';
export { SimulationError } from './error.ts';
export { explore, type ShrunkRun, simulate } from './explore.ts';
export type { SimulatedHost } from './host.ts';
export {
  loadJob,
  loadMachine,
  loadTable,
  type SimulatedJobProgram,
  type SimulatedProgram,
} from './program.ts';
export type { SimulatedCollection } from './replica.ts';
export { type FaultRates, noFaults, type TraceStep } from './schedule.ts';
export type {
  Scenario,
  SimulatedMachine,
  SimulatedRun,
  SimulatedTable,
  SimulatedWorld,
} from './world.ts';
