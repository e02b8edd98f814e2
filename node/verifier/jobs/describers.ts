/** The engines' descriptions of a job. Each is loaded when it is first needed. */

import type { PythonFields } from '../python/python.ts';
import type { QueryFields } from '../sql/query.ts';
import type * as staged from '../sql/staged.ts';
import type { JobDescriber } from './job-description.ts';

/** The fields that the engines add to the report of a job. */
export type EngineFields = QueryFields & PythonFields;

export const noEngineFields: EngineFields = { sql: null, fromPrevious: [] };

/** The first that recognizes a job describes it. Engines that rebuild a program from a recipe come first. */
export const jobDescribers: readonly JobDescriber<Partial<EngineFields>>[] = [
  async (job, request) => (await import('../python/python.ts')).describePythonJob(job, request),
  async (job, request) => (await import('../sql/query.ts')).describeSqlJob(job, request),
  async (job, request) => (await import('../exec/command.ts')).describeCommandJob(job, request),
];

/** Reads a staged receipt. Only queries run in stages. */
export const stagedEvidence: typeof staged.stagedEvidence = async (file, request) =>
  (await import('../sql/staged.ts')).stagedEvidence(file, request);
