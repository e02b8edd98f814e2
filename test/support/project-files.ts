/** Lists the project's files for a check, so that the check cannot pass by reading nothing. */
import { globSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';

const root = join(import.meta.dirname, '../..');

/** One pattern for each folder: `{a,b}/*.{ts,tsx}` becomes `a/*.{ts,tsx}` and `b/*.{ts,tsx}`. */
function byFolder(pattern: string): string[] {
  const found = /^([^{]*)\{([^}]*)\}(.*\/.*)$/.exec(pattern);
  if (found === null) return [pattern];
  const [, before, names = '', after] = found;
  return names.split(',').flatMap((name) => byFolder(`${before}${name}${after}`));
}

/**
 * The sorted paths, relative to the project's root, of the files that match these glob patterns.
 * @throws if a pattern, or one of the folders that it lists in braces, has no matching file.
 */
export function projectFiles(...patterns: [string, ...string[]]): string[] {
  const paths = patterns.flatMap(byFolder).flatMap((pattern) => {
    const files = globSync(pattern, {
      cwd: root,
      withFileTypes: true,
      exclude: ({ name }) => name === 'node_modules',
    }).filter((entry) => entry.isFile());
    if (files.length === 0)
      throw new Error(`No file matches ${pattern}. If the files have moved, update the pattern.`);
    return files.map(({ parentPath, name }) => relative(root, resolve(root, parentPath, name)));
  });
  return [...new Set(paths)].map((path) => path.replaceAll('\\', '/')).sort();
}

/** Throws unless each path is a file, or ends with a slash and is a folder that contains a file. */
export function requirePaths(paths: readonly string[]): void {
  for (const path of paths) projectFiles(path.endsWith('/') ? `${path}**/*` : path);
}
