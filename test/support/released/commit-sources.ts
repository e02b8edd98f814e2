/** Extracts the sources of an earlier commit from the repository's git history. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, symlinkSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../cli/anwansi-process.ts';

const git = { cwd: packageRoot, maxBuffer: 2 ** 26 };

export const hasCommit = (commit: string): boolean =>
  spawnSync('git', ['cat-file', '-e', commit], git).status === 0;

/** The sources use the current dependencies. */
export function extractCommit(commit: string, folder: string): void {
  const input = execFileSync('git', ['archive', commit, ':!test', ':!bench'], git);
  execFileSync('tar', ['-x', '-C', folder], { input });
  symlinkSync(join(packageRoot, 'node_modules'), join(folder, 'node_modules'));
}

/** The same for a commit that runs a node, whose sandbox does not follow a link to the dependencies. */
export function installCommit(commit: string, folder: string): void {
  extractCommit(commit, folder);
  unlinkSync(join(folder, 'node_modules'));
  const from = join(packageRoot, 'node_modules');
  const to = join(folder, 'node_modules');
  mkdirSync(to, { recursive: true });
  // Other tests create and remove files in the caches meanwhile, which would fail the copy.
  const names = readdirSync(from).filter((name) => !/^\.(cache|vite)/.test(name));
  const copy = ['--archive', '--remove-destination', ...names.map((name) => join(from, name)), to];
  // Hard links are faster, but work only within one file system.
  if (spawnSync('cp', ['--link', ...copy]).status !== 0) execFileSync('cp', copy);
}
