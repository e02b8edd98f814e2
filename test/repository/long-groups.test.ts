// Goal: the scheduled workflow runs every long test, with the tools that it needs.
// Method: compare the groups in the configuration with the files on disk, the workflow and `.ci/tools`.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { groupOf, longGroups, needsOf } from '../../vitest.long.config.ts';
import { packageRoot } from '../support/cli/anwansi-process.ts';
import { projectFiles } from '../support/project-files.ts';

const read = (path: string): string => readFileSync(join(packageRoot, path), 'utf8');

test('the workflow runs every shard of every group, and so every long file', () => {
  const workflow = read('.github/workflows/long.yml');
  const listed = (name: string) =>
    new RegExp(`${name}: \\[(.*)\\]`).exec(workflow)![1]!.split(', ');
  const groups = listed('group').map((name) => longGroups.get(name)!);
  expect(groups.flat()).toEqual(expect.arrayContaining(projectFiles('test/**/*.long.test.ts')));
  const count = Number(/matrix.shard \}\}\/(\d+)/.exec(workflow)![1]);
  expect(listed('shard')).toEqual(Array.from({ length: count }, (_, at) => `${at + 1}`));
  expect(groups.filter((files) => files.length < count)).toEqual([]);
});

test('CI can install exactly the tools that tests name', () => {
  const named = projectFiles('test/**/*.test.ts').flatMap((path) => needsOf(read(path)));
  expect(new Set(named)).toEqual(new Set(read('.ci/tools').match(/(?<=^provide_)\w+/gm)));
});

test.each([
  ['// Goal: none.', 'ordinary'],
  ['// Needs: nats, s3', 'tools'],
  ['// Needs: nats, namespaces', 'privileged'],
])('a file with "%s" is in the group %s', (text, group) => {
  expect(groupOf(text)).toBe(group);
});
