/** The `bank` example of the releases up to 0.4, which their fixtures ran. It does not check its rows. */
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { openProject } from '../../../node/authoring/project.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { packageRoot } from '../cli/anwansi-process.ts';
import { withOldRuntime } from '../definition/old-runtimes.ts';

export async function releasedBank(): Promise<Uint8Array> {
  const folder = temporaryFolder('bank');
  cpSync(join(packageRoot, 'programs/tables/bank'), folder, { recursive: true });
  const change = (name: string, from: string | RegExp, to: string) =>
    writeFileSync(join(folder, name), readFileSync(join(folder, name), 'utf8').replace(from, to));
  change('program.json', '1.0.1', '1.0.0');
  change('source/program.ts', / {2}\/\/ An imported balance.*\n.*\n.*\n/, '');
  return withOldRuntime(1)((await openProject(folder)).recipe).finally(() =>
    removeTemporaryFolder(folder),
  );
}
