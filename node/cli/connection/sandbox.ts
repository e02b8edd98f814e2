/** The sandbox in which a command runs programs on this computer. */

import { availableParallelism } from 'node:os';
import { sandboxCountMax } from '../../base/defaults.ts';
import { folderFiles } from '../../program/files.ts';
import type { FiledExecutor } from '../../sandbox/executor/thread.ts';
import type { Context } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { scratchFolder } from './connect.ts';

/**
 * The setting `sandboxes.count`, for a command that runs groups again. A command has no settings file.
 * @throws CliError USAGE
 */
export function sandboxCount({ environment }: Pick<Context, 'environment'>): number {
  const text = environment.ANWANSI_SANDBOXES_COUNT?.trim();
  if (!text) return availableParallelism();
  const count = Number(text);
  if (/^\d+$/.test(text) && count >= 1 && count <= sandboxCountMax) return count;
  throw usageError(
    `ANWANSI_SANDBOXES_COUNT must be a whole number from 1 to ${sandboxCountMax}`,
    'Unset it to use one sandbox for each core.',
  );
}

/** Starts sandbox processes that are closed when the command ends. */
export async function sandboxFor(context: Context, children = 1): Promise<FiledExecutor> {
  const { createExecutor } = await import('../../sandbox/executor/pool.ts');
  const folder = scratchFolder(context);
  const executor = await createExecutor({ readable: [folder], children });
  context.onExit(() => executor.close());
  return { ...executor, files: folderFiles(folder) };
}
