/** The engines' descriptions of a job. Each is loaded when it is first needed. */
import type { PythonFields } from '../engines/python/verify/python.ts';
import type { QueryFields } from '../engines/sql/verify/query.ts';
import type * as staged from '../engines/sql/verify/staged.ts';
import type { JobDescriber } from './job-description.ts';

/** The fields that the engines add to the report of a job. */
export type EngineFields = QueryFields & PythonFields;

export const noEngineFields: EngineFields = { sql: null, fromPrevious: [] };

/** The first that recognizes a job describes it. Engines that rebuild a program from a recipe come first. */
export const jobDescribers: readonly JobDescriber<Partial<EngineFields>>[] = [
  async (job, request) =>
    (await import('../engines/python/verify/python.ts')).describePythonJob(job, request),
  async (job, request) =>
    (await import('../engines/sql/verify/query.ts')).describeSqlJob(job, request),
  async (job, request) =>
    (await import('../engines/exec/verify/command.ts')).describeCommandJob(job, request),
];

/** Reads a staged receipt. Only queries run in stages. */
export const stagedEvidence: typeof staged.stagedEvidence = async (file, request) =>
  (await import('../engines/sql/verify/staged.ts')).stagedEvidence(file, request);
