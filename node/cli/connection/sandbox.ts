/** The sandbox in which a command runs programs on this computer. */

import { folderFiles } from '../../program/files.ts';
import { createExecutor } from '../../sandbox/executor/pool.ts';
import type { FiledExecutor } from '../../sandbox/executor/thread.ts';
import type { Context } from '../frame/command.ts';
import { scratchFolder } from './connect.ts';

/** Starts sandbox processes that are closed when the command ends. */
export async function sandboxFor(context: Context, children = 1): Promise<FiledExecutor> {
  const folder = scratchFolder(context);
  const executor = await createExecutor({ readable: [folder], children });
  context.onExit(() => executor.close());
  return { ...executor, files: folderFiles(folder) };
}
