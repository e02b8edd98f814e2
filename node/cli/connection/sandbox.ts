/** The sandbox in which a command runs programs on this computer. */
import { createExecutor } from '../../executor/pool.ts';
import type { FiledExecutor } from '../../executor/thread.ts';
import { folderFiles } from '../../program/files.ts';
import type { Context } from '../frame/command.ts';
import { scratchFolder } from './connect.ts';

/** Starts a sandbox process that is closed when the command ends. */
export async function sandboxFor(context: Context): Promise<FiledExecutor> {
  const folder = scratchFolder(context);
  const executor = await createExecutor({ readable: [folder], children: 1 });
  context.onExit(() => executor.close());
  return { ...executor, files: folderFiles(folder) };
}
