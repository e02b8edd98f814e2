/** Opens a program in a sandbox for a test, and runs whole jobs in it. */

import { type LocalJob, runLocally } from '../../../node/authoring/local-job.ts';
import { openItems, sandboxProgram } from '../../../node/authoring/workspace.ts';
import type { SandboxedProgram } from '../../../node/program/program.ts';

export type OpenGround = SandboxedProgram & { readonly close: () => Promise<void> };

/** Opens a program by name or file path. */
export async function groundOf(program: string, parameters = ''): Promise<OpenGround> {
  const cleanUps: (() => unknown)[] = [];
  const sandboxed = await sandboxProgram(
    {
      signal: new AbortController().signal,
      resolvePath: (path) => path,
      onExit: (cleanUp) => void cleanUps.unshift(cleanUp),
    },
    program,
    parameters,
  );
  const close = async (): Promise<void> => {
    for (const cleanUp of cleanUps) await cleanUp();
  };
  return { ...sandboxed, close };
}

/** Runs a job with the given parameters on an open program. */
export async function jobOn(
  sandboxed: SandboxedProgram,
  parameters: string,
  inputPath: string | null = null,
): Promise<LocalJob> {
  const other = { ...sandboxed, parameters: new TextEncoder().encode(parameters) };
  const opened = await openItems(other, inputPath);
  return runLocally(opened.sandboxed, opened.items, 'test');
}

/**
 * The result of a job as a string.
 * @throws Error if the job did not succeed.
 */
export async function resultOf(...asked: Parameters<typeof jobOn>): Promise<string> {
  const job = await jobOn(...asked);
  if (job.kind !== 'done') throw new Error(JSON.stringify(job));
  return new TextDecoder().decode(job.result);
}
