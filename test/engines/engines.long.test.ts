// Goal: all engines agree on all cases.
// Method: run `npm run test:engines` in a separate process, as a developer would.
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { isLong } from '../support/effort.ts';

test('npm run test:engines passes', () => {
  const cwd = fileURLToPath(new URL('../..', import.meta.url));
  const reduced = isLong ? [] : ['--one-engine', '--without-wabt'];
  const words = ['run', '-s', 'test:engines', '--', '--fuzz', '0', ...reduced];
  const { stdout, status } = spawnSync('npm', words, { cwd, encoding: 'utf8', maxBuffer: 2 ** 26 });
  expect(stdout).toMatch(/\n[1-9]\d* passed, 0 failed\n$/);
  expect(status).toBe(0);
});
