/** Compares the projects in a release's fixture with what the current code builds from them. */
import { readFileSync, utimesSync } from 'node:fs';
import { expect } from 'vitest';
import { buildProgram } from '../../../node/authoring/build.ts';
import { builtModule } from '../../../node/authoring/build-stamp.ts';
import { openProject } from '../../../node/authoring/project.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';

export const idOf = (module: Uint8Array): string => formatCid(blobCid(module));

/** Checks that the released module is up to date, and that its source builds to it. Returns its id. */
export async function expectSameBuild(folder: string): Promise<string> {
  const project = await openProject(folder);
  // If the stamp were not understood, the modification times would decide.
  utimesSync(project.target, 0, 0);
  const released = idOf(readFileSync(await builtModule(project)));
  expect(idOf(await buildProgram(project.recipe))).toBe(released);
  return released;
}
