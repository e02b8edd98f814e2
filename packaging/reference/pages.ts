/** Lists the generated reference pages, and finds those that are out of date. */

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { codesPage } from './codes.ts';
import { commandsPage, commandTree } from './commands.ts';
import { readExports } from './exports.ts';
import { readFieldComments } from './field-comments.ts';
import { httpPage } from './http.ts';
import { bodiesPage } from './http-bodies.ts';
import { libraryPage } from './library.ts';
import { settingsPage } from './settings.ts';

const root = join(import.meta.dirname, '../..');

export const referenceFolder = join(root, 'docs/reference');

/** The text of each page, by file name. */
export type ReferencePages = Readonly<Record<string, string>>;

export async function generatePages(): Promise<ReferencePages> {
  const tree = await commandTree();
  return {
    'codes.md': codesPage(),
    'commands.md': commandsPage(tree),
    'settings.md': settingsPage(tree),
    'http.md': httpPage(readFieldComments(root)),
    'http-bodies.md': bodiesPage(),
    'library.md': libraryPage(readExports(root)),
  };
}

/** The names of the pages whose file is missing or has different text. */
export function stalePages(pages: ReferencePages): string[] {
  return Object.keys(pages).filter((name) => {
    const file = join(referenceFolder, name);
    return !existsSync(file) || readFileSync(file, 'utf8') !== pages[name];
  });
}
