// Goal: a check that scans the project fails if it finds no file, or if a folder that it names is gone.
// Method: list files with patterns that are right, and with patterns that have one wrong part.
import { expect, test } from 'vitest';
import { projectFiles, requirePaths } from '../support/project-files.ts';

test('lists each matching file once, in order, and no folders', () => {
  expect(projectFiles('{spec,docs}/README.{md,txt}', 'docs/README.md', 'package.json')).toEqual([
    'docs/README.md',
    'package.json',
    'spec/README.md',
  ]);
  expect(projectFiles('spec/*')).not.toContain('spec/protocol');
});

test.each<[[string, ...string[]], string]>([
  [['poetry/**/*.ts'], 'poetry/**/*.ts'],
  [['protocol/**/*.poem'], 'protocol/**/*.poem'],
  [['node/cli/{frame,poetry}/*.ts'], 'node/cli/poetry/*.ts'],
  [['{node,pages}/{base,audit}/*.ts'], 'node/audit/*.ts'],
  [['README.md', 'POETRY.md'], 'POETRY.md'],
])('%s fails, and names %s', (patterns, missing) => {
  expect(() => projectFiles(...patterns)).toThrow(`No file matches ${missing}.`);
});

test('a list of paths fails if one of its folders or files is gone', () => {
  expect(() => requirePaths(['spec/', 'README.md'])).not.toThrow();
  expect(() => requirePaths(['spec/', 'poetry/'])).toThrow('poetry/');
  expect(() => requirePaths(['spec/poetry.md'])).toThrow('spec/poetry.md');
});
