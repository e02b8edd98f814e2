/**
 * The list of engines, through which the commands submit jobs.
 *
 * An *engine* turns a request, such as a query or a script, into a program and its input. Each has up
 * to three parts:
 *
 * - A folder here turns its request into work for the pipeline (`../jobs/engine.ts`).
 * - The verifier recognizes its program in a receipt, and says what was asked
 *   (`node/verifier/jobs/describers.ts`).
 * - Both use the same planner, reader or linker, so that they build the same bytes.
 *
 * Each engine is loaded when it is first called, so a command does not wait for those it does not use.
 */
import type { EngineWork } from '../jobs/arrangement.ts';
import type { EngineContext } from '../jobs/engine.ts';
import type { CommandRequest, InvocationRequest } from './exec/work.ts';
import type { ProgramRequest } from './program/work.ts';
import type { ScriptRequest } from './python/work.ts';
import type { QueryRequest } from './sql/open-query.ts';
import type * as rerun from './sql/reexecute.ts';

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

/** Runs the stages of a receipt again on this computer. */
export const reexecuteStages: typeof rerun.reexecuteStages = async (work, session) =>
  (await import('./sql/reexecute.ts')).reexecuteStages(work, session);
