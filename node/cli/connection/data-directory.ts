/** Decides which data directory a command uses. */

import type { Context } from '../frame/command.ts';
import type { SavedName } from '../frame/saved-options.ts';

export const dataDirOption = {
  kind: 'path',
  placeholder: 'DIR',
  describe:
    'Folder for all data of the node (or ANWANSI_DATA_DIR); ' +
    'default: the standard folders of this system.',
} as const;

/** The directory from a flag or the environment, or null for the standard folders. */
export function dataDirectory(
  { environment, resolvePath }: Pick<Context, 'environment' | 'resolvePath'>,
  flag: string | undefined,
): string | null {
  if (flag !== undefined) return flag;
  const named = environment.ANWANSI_DATA_DIR?.trim() ?? '';
  return named === '' ? null : resolvePath(named);
}

/** A command that acts on the node of a data directory ignores the saved node and key. */
export const ownNodeOptions = (): readonly SavedName[] => ['api', 'keyFile'];
