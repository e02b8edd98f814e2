/** Runs the stages of a query on a host, and leaves no work behind if one of them fails. */

import type { StagedPlan } from '../../../engines/sql/choose-run.ts';
import { runStages, type ScannedTable, type StageHost } from '../../../engines/sql/stages/run.ts';
import { isOutOfFuel } from './sandbox.ts';

/** @param hostFor - Creates the host. Its signal fires as soon as the query has ended. */
export async function hostStages<Proof>(
  { planner, lacksFuel }: Pick<StagedPlan, 'planner' | 'lacksFuel'>,
  tables: readonly ScannedTable[],
  hostFor: (signal: AbortSignal) => StageHost<Proof>,
  {
    signal,
    ...options
  }: NonNullable<Parameters<typeof runStages>[3]> & { readonly signal: AbortSignal },
): ReturnType<typeof runStages<Proof>> {
  const stop = new AbortController();
  const host = hostFor(AbortSignal.any([signal, stop.signal]));
  const started: Promise<unknown>[] = [];
  const tracked = async <T>(work: () => Promise<T>): Promise<T> => {
    stop.signal.throwIfAborted();
    const running = work();
    started.push(running.then(ignore, ignore));
    return running;
  };
  const watched: StageHost<Proof> = {
    ...host,
    tryItem: (...call) => tracked(() => host.tryItem(...call)),
    runJob: (...call) => tracked(() => host.runJob(...call)),
  };
  try {
    return await runStages(planner, tables, watched, { ...options, lacksFuel, isOutOfFuel });
  } finally {
    stop.abort(new Error('the query has ended'));
    await Promise.all(started);
  }
}

function ignore(): void {}
