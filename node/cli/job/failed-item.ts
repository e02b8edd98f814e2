/** Finds out why an item of a job failed, since validators report only that it failed. */
import { sandboxLoaded } from '../../authoring/workspace.ts';
import type { JobOptions } from '../../client/jobs/prepare.ts';
import type { JobInput, ReadItem } from '../../program/input.ts';
import { measureFuel } from '../../program/measure.ts';
import type { JobData } from '../data/open.ts';
import type { Context } from '../frame/command.ts';

export type ReadJob = Pick<JobOptions, 'program' | 'parameters'> & {
  readonly input: JobInput;
  readonly data?: JobData | undefined;
};

/**
 * Runs an item locally. `said` is the program's error message. Returns null if there is no item with
 * that index.
 */
export async function runAgain(
  index: number,
  job: ReadJob,
  context: Context,
): Promise<{ readonly item: ReadItem; readonly said: string | null } | null> {
  const { program, programPath, executor, files, signal, ...given } = await sandboxLoaded(
    context,
    job.program,
    job.parameters,
  );
  const readAll = async () => {
    let count = 0;
    let item = null as ReadItem | null;
    // Read the whole input, because the job's parameters may depend on all of it.
    const { parameters } = await job.input.read(
      { program: program.bytes, parameters: given.parameters, signal },
      async (one) => {
        if (count++ === index) item = one;
      },
    );
    return { item, parameters };
  };
  const { item, parameters } = await (job.data?.itemOf?.(index) ?? readAll());
  if (item === null) return null;
  const items = [{ kind: 'file', path: await files.write(item.bytes) } as const];
  const fuel = { item: measureFuel, combine: measureFuel };
  const outcome = await executor.runSubtask(
    { programPath, parameters, items, plan: [0], fuel },
    signal,
  );
  return { item, said: outcome.kind === 'local' ? null : (outcome.said ?? null) };
}
