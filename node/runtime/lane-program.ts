/** Brings the program of a job to its seat, if the job may run it. */
import { stat } from 'node:fs/promises';
import { mark } from '../../protocol/assert.ts';
import { hex } from '../../protocol/brand.ts';
import type { Job } from '../../protocol/job/job.ts';
import { recent } from '../../protocol/lru.ts';
import { largeProgramBytesMax, programBytesMax } from '../../protocol/params.ts';
import type { Executor } from '../ports.ts';
import { Abstention } from './supply.ts';

/** Content ids of programs that rewriter 1 has admitted, so that a lane needs no further task. */
const admitted = recent<true>(1_024);

type ProgramParts = {
  readonly bring: (cid: Uint8Array, bytesMax: number) => Promise<string>;
  readonly executor: Pick<Executor, 'admit'>;
};

/**
 * Its path. A sandbox runs what any rewriter admits, so the terms of the job are checked here.
 * @throws Abstention
 * @see spec/protocol/four.md F51
 */
export async function bringProgram(
  { program, programBytes, rewriter }: Pick<Job, 'program' | 'programBytes' | 'rewriter'>,
  { bring, executor }: ProgramParts,
  signal: AbortSignal,
  turn: string,
): Promise<string> {
  mark('F51');
  if (programBytes !== undefined) {
    // Up to the limit of all jobs: else only the seats that have it already would know why they abstain.
    const path = await bring(program, largeProgramBytesMax);
    const found = await stat(path).catch(() => null);
    if (found === null) throw new Abstention('unavailable');
    if (found.size > programBytes) throw new Abstention('inadmissible');
    return path;
  }
  const path = await bring(program, programBytesMax);
  if (admitted.get(hex(program)) === true) return path;
  // It may be here for another job, and is not opened for one that has not paid for that.
  if (((await stat(path).catch(() => null))?.size ?? 0) > programBytesMax)
    throw new Abstention('inadmissible');
  const outcome = await executor.admit?.(path, rewriter, signal, turn);
  if (outcome?.kind === 'local') throw new Abstention(outcome.class);
  if (outcome?.kind === 'ok') admitted.set(hex(program), true);
  return path;
}
