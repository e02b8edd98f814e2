/** The bank example with another content id, for tests that replace a table's program. */
import { join } from 'node:path';
import { buildProgram } from '../../../node/authoring/build.ts';
import { openProject } from '../../../node/authoring/project.ts';
import { packageRoot } from '../cli/anwansi-process.ts';

export async function otherBank(): Promise<Uint8Array> {
  const { recipe } = await openProject(join(packageRoot, 'programs/tables/bank'));
  return buildProgram({ ...recipe, version: '2.0.0' });
}
