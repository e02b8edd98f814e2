// Goal: the scheduled workflow runs every long test.
// Method: compare the parts in the configuration with the files on disk and with the workflow's list.
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { longParts } from '../vitest.long.config.ts';
import { packageRoot } from './support/cli/anwansi-process.ts';

test('every long file is in a part, and no part is empty', () => {
  const included = longParts.flatMap(({ include }) => include);
  const files = globSync('test/**/*.long.test.ts', { cwd: packageRoot });
  expect(files.filter((path) => !included.includes(path))).toEqual([]);
  expect(longParts.filter(({ include }) => include.length === 0)).toEqual([]);
});

test('the workflow lists every part', () => {
  const workflow = readFileSync(join(packageRoot, '.github/workflows/long.yml'), 'utf8');
  const listed = [...workflow.matchAll(/^ {10}- ([\w-]+)$/gm)].map(([, name]) => name);
  expect(listed).toEqual(longParts.map(({ name }) => name));
});
