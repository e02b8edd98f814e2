/** Builds a project, and saves its program with the stamp that shows what it was built from. */
import { rm } from 'node:fs/promises';
import { buildProgram } from '../../authoring/build.ts';
import { asidePath, sourceHashes, stampPath, stampText } from '../../authoring/build-stamp.ts';
import type { Project } from '../../authoring/project.ts';
import type { Context } from '../frame/command.ts';
import { writeTarget } from '../frame/write-files.ts';

/** @param onFailure - Called if the compiler fails, before its error is thrown. */
export async function buildProject(
  { environment, output, signal }: Context,
  project: Project,
  onFailure?: (error: unknown) => Promise<void>,
): Promise<Uint8Array> {
  // Hash the sources before the compiler reads them, because later changes are not in the module.
  const sources = await sourceHashes(project);
  const options = { environment, signal, tell: output.detail, warn: output.warn };
  const bytes = await buildProgram(project.recipe, options).catch(async (error: unknown) => {
    await onFailure?.(error);
    throw error;
  });
  await writeTarget(project.target, bytes);
  await writeTarget(stampPath(project), Buffer.from(await stampText(project, bytes, sources)));
  await rm(asidePath(project), { force: true });
  return bytes;
}
