// Goal: the scheduled workflow runs every long test.
// Method: compare the parts in the configuration with the files on disk and with the workflow's list.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { longParts } from '../../vitest.long.config.ts';
import { packageRoot } from '../support/cli/anwansi-process.ts';
import { projectFiles } from '../support/project-files.ts';
import { ownShare } from '../support/share.ts';

test('every long file is in a part, and no part is empty', () => {
  const included = longParts.flatMap(({ include }) => include);
  const files = projectFiles('test/**/*.long.test.ts');
  expect(files.filter((path) => !included.includes(path))).toEqual([]);
  expect(longParts.filter(({ include }) => include.length === 0)).toEqual([]);
});

test('the workflow lists every part', () => {
  const workflow = readFileSync(join(packageRoot, '.github/workflows/long.yml'), 'utf8');
  const listed = [...workflow.matchAll(/^ {10}- ([\w-]+)$/gm)].map(([, name]) => name);
  expect(listed).toEqual(longParts.map(({ name }) => name));
});

test.each(['stages', 'worlds'])('the parts of %s run every chunk of seeds once', (campaign) => {
  const chunks = Array.from({ length: 53 }, (_, at) => at);
  const run = longParts
    .filter(({ name }) => name.startsWith(campaign))
    .flatMap(({ env }) => ownShare(chunks, (env as { SHARE: string }).SHARE));
  expect(run.toSorted((a, b) => a - b)).toEqual(chunks);
});
