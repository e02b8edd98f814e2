/** Finds the checkout of a release, for the scripts that make its fixtures. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

/** The script's first argument, which must be a checkout of this commit without changes. */
export function releasedCheckout(commit: string): string {
  const root = resolve(process.argv[2] ?? '.');
  const git = (...words: string[]): string =>
    execFileSync('git', words, { cwd: root, encoding: 'utf8' });
  if (!git('rev-parse', 'HEAD').startsWith(commit) || git('diff', '--name-only', 'HEAD') !== '')
    throw new Error(`${root} is not an unchanged checkout of ${commit}`);
  return root;
}

/** Imports an entry of a checkout's `exports`, such as `./client`, wherever that release keeps it. */
export function importEntry(root: string, entry: string) {
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  return import(join(root, exports[entry]));
}
