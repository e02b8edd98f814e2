/** Ignore rules for a synchronized folder, with patterns in .gitignore syntax. */
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import ignore from 'ignore';
import { isMissing, systemReason } from '../../../base/system-error.ts';
import { skipped } from './files.ts';

/** This file is in the root of the folder, and is synchronized like any other file. */
export const ignoreFile = '.anwansiignore';

/** Temporary and metadata files that editors and desktop environments create. */
const defaultPatterns = [
  ...['.*.sw[a-px]', '*~', '.#*', '\\#*#', '.~lock.*#', '~$*', '*.kate-swp', '*___jb_*___'],
  ...['.goutputstream-*', '.DS_Store', 'Thumbs.db', 'desktop.ini', 'lost+found/', '.Trash-*/'],
];

/** A folder's path ends with a slash. */
export type IgnoreRules = {
  /** Whether the user's patterns match. Such a file is never stored, written or removed. */
  readonly isIgnored: (path: string) => boolean;
  /** Whether the user's patterns or the defaults match. Such a file is not added to the collection. */
  readonly isUnwanted: (path: string) => boolean;
};

/** @throws CollectionError FOLDER_UNUSABLE, because continuing would permanently store excluded files */
export async function readIgnoreRules(root: string, more: readonly string[]): Promise<IgnoreRules> {
  const patterns = [...(await patternsIn(join(root, ignoreFile))), ...more];
  return { isIgnored: matcher(patterns), isUnwanted: matcher([...defaultPatterns, ...patterns]) };
}

function matcher(patterns: readonly string[]): (path: string) => boolean {
  const rules = ignore({ ignorecase: false, allowRelativePaths: true });
  // Accept ./build as a common way to write git's /build.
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
  if (!found.isFile()) refuse('it is not a file');
  const bytes = await readFile(file).catch((error: unknown) => refuse(systemReason(error)));
  const encoding = { 255: 'utf-16le', 254: 'utf-16be' }[bytes[0] ?? 0] ?? 'utf-8';
  const text = new TextDecoder(encoding).decode(bytes);
  if (/[\0\ufffd]/.test(text)) refuse('its encoding is unknown; save it as UTF-8');
  return text.split(/\r\n?|\n/);
}
