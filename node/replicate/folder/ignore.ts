/** Which files of a folder are left out: patterns as in .gitignore. */
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import ignore from 'ignore';
import { isMissing, systemReason } from '../../system-error.ts';
import { skipped } from './files.ts';

/** At the top of the folder. It is synchronized as other files are. */
export const ignoreFile = '.anwansiignore';

/** What editors and desktops keep beside the files of their users. */
const defaultPatterns = [
  ...['.*.sw[a-px]', '*~', '.#*', '\\#*#', '.~lock.*#', '~$*', '*.kate-swp', '*___jb_*___'],
  ...['.goutputstream-*', '.DS_Store', 'Thumbs.db', 'desktop.ini', 'lost+found/', '.Trash-*/'],
];

/** The path of a folder ends with a slash. */
export type IgnoreRules = {
  /** By the user's patterns: it is neither stored, nor written, nor removed. */
  readonly isIgnored: (path: string) => boolean;
  /** By those or the default ones: it does not begin to be synchronized. */
  readonly isUnwanted: (path: string) => boolean;
};

/** @throws CollectionError FOLDER_UNUSABLE, since going on would store for ever what is to stay out */
export async function readIgnoreRules(root: string, more: readonly string[]): Promise<IgnoreRules> {
  const patterns = [...(await patternsIn(join(root, ignoreFile))), ...more];
  return { isIgnored: matcher(patterns), isUnwanted: matcher([...defaultPatterns, ...patterns]) };
}

function matcher(patterns: readonly string[]): (path: string) => boolean {
  const rules = ignore({ ignorecase: false, allowRelativePaths: true });
  // People write ./build for what git calls /build.
  rules.add(patterns.map((pattern) => pattern.normalize().replace(/^(!?)\.\//, '$1/')));
  return (path) => rules.ignores(path.normalize());
}

async function patternsIn(file: string): Promise<string[]> {
  const refuse = (reason: string): never => {
    throw skipped(`${file}: ${reason}`);
  };
  const found = await stat(file).catch((error: unknown) =>
    isMissing(error) ? null : refuse(systemReason(error)),
  );
  if (found === null) return [];
  if (!found.isFile()) refuse('it is no file');
  const bytes = await readFile(file).catch((error: unknown) => refuse(systemReason(error)));
  const encoding = { 255: 'utf-16le', 254: 'utf-16be' }[bytes[0] ?? 0] ?? 'utf-8';
  const text = new TextDecoder(encoding).decode(bytes);
  if (/[\0\ufffd]/.test(text)) refuse('its encoding is unknown; save it as UTF-8');
  return text.split(/\r\n?|\n/);
}
