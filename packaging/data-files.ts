/** Copies the data that compiled files read at run time into dist/, under the same relative paths. */
import { cpSync } from 'node:fs';
import { basename, join } from 'node:path';

const dataFolders = ['programs', 'python/anwansi', 'spec'];

/**
 * Earlier manuals name this folder, which is now a link. npm packs no links, and Git for Windows may
 * check one out as a text file, so the package gets a copy of the target.
 */
const bank = { link: 'programs/bank', target: 'programs/tables/bank' } as const;

export function copyDataFiles(root: string): void {
  const at = (path: string): string => join(root, path);
  const filter = (path: string): boolean =>
    !path.endsWith('__pycache__') &&
    path !== at(bank.link) &&
    path !== at('programs/runtime/python/pins.ts') &&
    !(path.startsWith(at('programs')) && basename(path) === 'build.ts');
  const copy = (from: string, to: string): void =>
    cpSync(at(from), at(`dist/${to}`), { recursive: true, dereference: true, filter });
  for (const folder of dataFolders) copy(folder, folder);
  copy(bank.target, bank.link);
}
