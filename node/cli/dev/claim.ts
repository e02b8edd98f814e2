/** Checks that a project can be developed here and now, before its network starts. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { openProject, type Project } from '../../authoring/project.ts';
import { tryLockFile } from '../../base/file-lock.ts';
import { makeFolder } from '../../base/files.ts';
import { acceptsConnections } from '../../validator/operator/port-probe.ts';
import { catalogued } from '../connection/transaction.ts';
import type { Context } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';

/** Milliseconds within which a local connection is accepted, even on a busy computer. */
const connectMs = 1_000;

type Claim = {
  readonly folder: string;
  readonly dataDir: string | undefined;
  readonly apiPort: number;
};

/**
 * Opens the project, and locks the data directory of its network, which is `root`.
 * @throws CliError USAGE, DEV_RUNNING; AuthoringError PROGRAM_PROJECT
 */
export async function claimProject(
  { onExit }: Context,
  { folder, dataDir, apiPort }: Claim,
): Promise<{ readonly project: Project; readonly root: string }> {
  const project = await openProject(folder);
  if (!project.recipe.isTable)
    throw usageError(
      `${project.recipe.name} is not the program of a table`,
      'Create one with: anwansi program new NAME --template table',
    );
  const root = dataDir ?? join(folder, '.anwansi');
  await makeFolder(root);
  const lock = tryLockFile(join(root, 'dev.lock'));
  if (lock === null)
    throw catalogued('DEV_RUNNING', `the network in ${root} is running in another terminal`);
  onExit(lock.release);
  if (dataDir === undefined) await writeFile(join(root, '.gitignore'), '*\n');
  if (apiPort !== 0 && (await acceptsConnections({ host: '127.0.0.1', port: apiPort }, connectMs)))
    throw catalogued(
      'DEV_RUNNING',
      `port ${apiPort} is in use, probably by another development network`,
      'Stop that network, or choose another port: npm run dev -- --api-port PORT',
    );
  return { project, root };
}
