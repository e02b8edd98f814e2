/** Lists the generated reference pages, and finds those that are out of date. */

import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { codesPage } from './codes.ts';
import { commandsPage, commandTree } from './commands.ts';
import { readExports } from './exports.ts';
import { readFieldComments } from './field-comments.ts';
import { httpPage } from './http.ts';
import { bodiesPage } from './http-bodies.ts';
import { libraryFolder, libraryPages } from './library.ts';
import { settingsPage } from './settings.ts';

const root = join(import.meta.dirname, '../..');

export const referenceFolder = join(root, 'docs/reference');

/** The text of each page, by its path in the reference folder. */
export type ReferencePages = Readonly<Record<string, string>>;

export async function generatePages(): Promise<ReferencePages> {
  const tree = await commandTree();
  return {
    'codes.md': codesPage(),
    'commands.md': commandsPage(tree),
    'settings.md': settingsPage(tree),
    'http.md': httpPage(readFieldComments(root)),
    'http-bodies.md': bodiesPage(),
    ...libraryPages(readExports(root)),
  };
}

/** The pages whose file is missing or has different text, and the files that are no longer generated. */
export function stalePages(pages: ReferencePages): string[] {
  const stored = globSync('*.md', { cwd: join(referenceFolder, libraryFolder) });
  const names = [...Object.keys(pages), ...stored.map((file) => `${libraryFolder}/${file}`)];
  return [...new Set(names)].filter((name) => {
    const file = join(referenceFolder, name);
    return !existsSync(file) || readFileSync(file, 'utf8') !== pages[name];
  });
}
