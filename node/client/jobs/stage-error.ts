/** The error that stops work in stages after at least one of its jobs has ended. */
import { JobError } from '../../program/job-error.ts';
import type { EndedJob } from './submit.ts';

export class StageError extends JobError {
  // Private, so that logging the error does not print every job.
  readonly #ended: EndedJob;

  constructor(ended: EndedJob, ...error: ConstructorParameters<typeof JobError>) {
    super(...error);
    this.name = 'JobError';
    this.#ended = ended;
  }

  /** The job that failed, or else the last one that ended. Its `staged.paid` lists all that ended. */
  get ended(): EndedJob {
    return this.#ended;
  }
}
