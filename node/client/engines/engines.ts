/**
 * The list of engines, through which the commands submit jobs and the verifier describes them.
 *
 * An *engine* turns a request, such as a query or a script, into a program and its input. It has a folder
 * here, and implements two interfaces:
 *
 * - To submit, it turns its request into work for the pipeline (`../jobs/engine.ts`).
 * - To verify, it recognizes its program in a receipt, and says what was asked
 *   (`../verify/job-description.ts`). Plain programs need no description of their own.
 *
 * Each part is loaded when it is first called, so a command does not wait for engines that it does not
 * use. Each is also a separate export, so a bundle of the verifier has no code for submitting.
 */
import type { EngineWork } from '../jobs/arrangement.ts';
import type { EngineContext } from '../jobs/engine.ts';
import type { JobDescriber } from '../verify/job-description.ts';
import type { CommandRequest, InvocationRequest } from './exec/work.ts';
import type { ProgramRequest } from './program/work.ts';
import type { PythonFields } from './python/verify/python.ts';
import type { ScriptRequest } from './python/work.ts';
import type { QueryRequest } from './sql/open-query.ts';
import type * as rerun from './sql/reexecute.ts';
import type { QueryFields } from './sql/verify/query.ts';
import type * as staged from './sql/verify/staged.ts';

export type { InvocationRequest, QueryRequest };

type WorkPreparer<Request> = (request: Request, context: EngineContext) => Promise<EngineWork>;

export const programWork: WorkPreparer<ProgramRequest> = async (request, context) =>
  (await import('./program/work.ts')).programWork(request, context);

export const queryWork: WorkPreparer<QueryRequest> = async (request, context) =>
  (await import('./sql/work.ts')).queryWork(request, context);

export const commandWork: WorkPreparer<CommandRequest> = async (request, context) =>
  (await import('./exec/work.ts')).commandWork(request, context);

export const scriptWork: WorkPreparer<ScriptRequest> = async (request, context) =>
  (await import('./python/work.ts')).scriptWork(request, context);

/** The fields that the engines add to the report of a job. */
export type EngineFields = QueryFields & PythonFields;

export const noEngineFields: EngineFields = { sql: null, fromPrevious: [] };

/** The first that recognizes a job describes it. Engines that rebuild a program from a recipe come first. */
export const jobDescribers: readonly JobDescriber<Partial<EngineFields>>[] = [
  async (job, request) =>
    (await import('./python/verify/python.ts')).describePythonJob(job, request),
  async (job, request) => (await import('./sql/verify/query.ts')).describeSqlJob(job, request),
  async (job, request) =>
    (await import('./exec/verify/command.ts')).describeCommandJob(job, request),
];

/** Reads a staged receipt. Only queries run in stages. */
export const stagedEvidence: typeof staged.stagedEvidence = async (file, request) =>
  (await import('./sql/verify/staged.ts')).stagedEvidence(file, request);

/** Runs the stages of a receipt again on this computer. */
export const reexecuteStages: typeof rerun.reexecuteStages = async (work, session) =>
  (await import('./sql/reexecute.ts')).reexecuteStages(work, session);
