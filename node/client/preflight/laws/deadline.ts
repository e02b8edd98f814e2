/** The timer that ends the check before a job. */
import { type Deadline, deadline } from '../../../base/async.ts';
import type { Program } from '../../../program/program.ts';

type DeadlineFactory = (program: Program) => Deadline;

let create: DeadlineFactory = () => deadline();

export function lawDeadline(program: Program): Deadline {
  return create(program);
}

/** Replaces the timer in this process, so that a test's verdict does not depend on the computer's load. */
export function installLawDeadline(factory: DeadlineFactory): void {
  create = factory;
}
