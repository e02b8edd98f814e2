/** How a job was divided among validators, as the API and the commands show it. */
import { z } from '@hono/zod-openapi';
import { jobStates } from '../../protocol/ledger/job-record.ts';
import type { TableTask } from '../../protocol/ledger/tasks/store.ts';
import { seatCountMax, subtaskCountMax } from '../../protocol/params.ts';
import { roundCountMax } from '../../protocol/table/encoding/rounds.ts';
import { digestText } from './schemas.ts';

/** A split, and a run and a merge for each round. */
export const transitionJobCountMax = 1 + 2 * roundCountMax;

const drawnSchema = z.object({
  validator: z.number().int().min(0),
  /** Only an open lane has the first two. `passed-over` needs rules 7. */
  status: z.enum([
    'working',
    'answered',
    'agreed',
    'dissenting',
    'silent',
    'abstaining',
    'equivocating',
    'unopened',
    'unproven',
    'passed-over',
  ]),
});
export type DrawnStatus = z.infer<typeof drawnSchema>['status'];

const stepSchema = z.enum(['split', 'run', 'merge', 'group', 'scan']);
export type TransitionStep = z.infer<typeof stepSchema>;

export const jobLanesSchema = z
  .object({
    state: z.enum(jobStates),
    /** Part number `p` belongs to lane `p` modulo the number of lanes. */
    parts: z.number().int().min(1).max(subtaskCountMax),
    /** For a job of a table: the version that its transition makes if it succeeds, or that it scans. */
    table: z
      .object({ address: digestText, version: z.number().int(), step: stepSchema })
      .nullable(),
    /** Empty unless the job is running. `result` is the content id of the accepted value. */
    lanes: z
      .array(
        z.object({
          result: z
            .string()
            .regex(/^\w{1,80}$/)
            .nullable(),
          drawn: z.array(drawnSchema),
        }),
      )
      .max(seatCountMax),
  })
  .openapi('JobLanes');
export type JobLanesView = z.infer<typeof jobLanesSchema>;

export function stepOfTask(task: TableTask): TransitionStep {
  if (task.kind === 'gather') return task.input.values.length === 0 ? 'split' : 'merge';
  return task.kind === 'step' ? 'run' : task.kind;
}
