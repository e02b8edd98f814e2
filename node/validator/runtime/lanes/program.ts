/** Fetches a job's program for the seat, and checks that the job may run it. */
import { stat } from 'node:fs/promises';
import { mark } from '../../../../protocol/assert.ts';
import { hex } from '../../../../protocol/bytes.ts';
import type { Job } from '../../../../protocol/job/job.ts';
import { recent } from '../../../../protocol/lru.ts';
import { largeProgramBytesMax, programBytesMax } from '../../../../protocol/params.ts';
import type { Executor } from '../../../base/interfaces.ts';
import { Abstention } from './supply.ts';

/** Rewriters with the content ids of programs that they admit, cached so that later lanes can skip that task. */
const admitted = recent<true>(1_024);
/** The size of each program, by its content id. */
const sizes = recent<number>(1_024);

type ProgramDeps = {
  readonly bring: (cid: Uint8Array, bytesMax: number) => Promise<string>;
  readonly executor: Pick<Executor, 'admit'>;
};

/**
 * Returns the program's path. A sandbox runs anything that some rewriter admits, so the job's own terms
 * are checked here.
 * @throws Abstention
 * @see spec/protocol/execution.md F51
 */
export async function bringProgram(
  { program, programBytes, rewriter }: Pick<Job, 'program' | 'programBytes' | 'rewriter'>,
  { bring, executor }: ProgramDeps,
  signal: AbortSignal,
  turn: string,
): Promise<string> {
  mark('F51');
  if (programBytes !== undefined) {
    // Fetch up to the global size limit. Otherwise only the seats that already have the program would
    // know why they abstain.
    const path = await bring(program, largeProgramBytesMax);
    const size = sizes.get(hex(program)) ?? (await stat(path).catch(() => null))?.size;
    if (size === undefined) throw new Abstention('unavailable');
    sizes.set(hex(program), size);
    if (size > programBytes) throw new Abstention('inadmissible');
    return path;
  }
  const path = await bring(program, programBytesMax);
  const name = `${rewriter} ${hex(program)}`;
  if (admitted.get(name) === true) return path;
  // A large program may be here for another job. Do not open it for a job that has not paid for it.
  if (((await stat(path).catch(() => null))?.size ?? 0) > programBytesMax)
    throw new Abstention('inadmissible');
  const outcome = await executor.admit?.(path, rewriter, signal, turn);
  if (outcome?.kind === 'local') throw new Abstention(outcome.class);
  if (outcome?.kind === 'ok') admitted.set(name, true);
  return path;
}
