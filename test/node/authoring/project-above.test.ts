// Goal: a user who passes a source file instead of a program is told which folder to pass.
// Method: folders on disk, through the commands and the loader; modules and unrelated files are
// controls.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { loadProgram } from '../../../node/authoring/load-program.ts';
import { projectAbove } from '../../../node/authoring/project-folder.ts';
import { programCheck } from '../../../node/cli/program/check.ts';
import { programBuild } from '../../../node/cli/program/program.ts';
import { program } from '../../fixtures/programs/assemble.ts';
import { runWords } from '../../support/cli/command-line.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-above-'));
afterAll(() => rmSync(directory, { recursive: true }));
const project = join(directory, 'mine');
mkdirSync(join(project, 'source', 'deep'), { recursive: true });
mkdirSync(join(directory, 'plain'));
const put = (name: string, content: string | Uint8Array) =>
  writeFileSync(join(directory, name), content);
put('mine/program.json', '{}');
put('mine/source/program.ts', 'export function anw_abi_v1(): void {}\n');
put('mine/source/deep/sum.c', 'int x;\n');
put('mine/notes', 'a text\n');
put('mine/spoiled.wasm', 'no module');
put('mine/module', program({}));
put('plain/program.ts', 'export {};\n');

test.each([
  ['mine/source/program.ts', 'source file'],
  ['mine/source/deep/sum.c', 'source file'],
  ['mine/source', 'folder'],
  ['mine/source/deep', 'folder'],
  ['mine/notes', 'file'],
])('%s is reported as a %s of its project by both check and build', async (name, what) => {
  const says = `a ${what} of the project ${project}: use that folder`;
  const check = await runWords([programCheck], ['program', 'check', name], { directory });
  expect([check.exitCode, check.err]).toEqual([
    2,
    expect.stringContaining(`is not a program but ${says}`),
  ]);
  expect(check.err).toContain('PROGRAM_IS_SOURCE');
  const build = await runWords([programBuild], ['program', 'build', name], { directory });
  expect([build.exitCode, build.err]).toEqual([2, expect.stringContaining(says)]);
});

test('a module inside a project loads, and other invalid paths get the usual errors', async () => {
  const resolved = (path: string): string => join(directory, path);
  expect((await loadProgram('mine/module', resolved)).name).toBe('module');
  for (const [name, code] of [
    ['mine/spoiled.wasm', 'PROGRAM_REJECTED'],
    ['plain/program.ts', 'PROGRAM_REJECTED'],
    ['plain', 'PROGRAM_NOT_FOUND'],
    ['mine/source/none.ts', 'PROGRAM_NOT_FOUND'],
  ] as const)
    await expect(loadProgram(name, resolved), name).rejects.toMatchObject({ code });
});

test('the nearest enclosing project is used, and a missing path has none', async () => {
  put('program.json', '{}');
  try {
    expect(await projectAbove(join(project, 'source'))).toEqual({ project, what: 'folder' });
    expect(await projectAbove(project)).toEqual({ project: directory, what: 'folder' });
    expect(await projectAbove(join(project, 'none'))).toBeNull();
  } finally {
    rmSync(join(directory, 'program.json'));
  }
  expect(await projectAbove(project)).toBeNull();
});
