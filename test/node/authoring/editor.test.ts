// Goal: in a project that `program new` creates, an editor finds the AssemblyScript types and reports no
// errors, wherever the project is located.
// Method: run the TypeScript compiler, as editors do, on projects with and without a node_modules folder
// above them. As a control, use settings that cannot be resolved from the project.
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { editorSettings } from '../../../node/authoring/languages/assemblyscript.ts';
import { beginProject } from '../../../node/authoring/project.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-kit-editor-'));
afterAll(() => rmSync(directory, { recursive: true }));
const template = join(packageRoot, 'programs/templates/as/source/tsconfig.json');
const byPackage = 'assemblyscript/std/assembly.json';

/** Returns TypeScript's errors for a project, or an empty string if there are none. */
function seen(folder: string): string {
  const compiler = join(packageRoot, 'node_modules', '.bin', 'tsc');
  const settings = join(folder, 'source', 'tsconfig.json');
  // Errors in the library's own declarations do not concern the author.
  const words = ['--noEmit', '--skipLibCheck', '-p', settings];
  try {
    return execFileSync(compiler, words, { encoding: 'utf8', timeout: 60_000 });
  } catch (error) {
    return (error as { stdout: string }).stdout;
  }
}

test('outside the repository, tsconfig.json refers to AssemblyScript by its full path', async () => {
  const { folder } = await beginProject(join(directory, 'far'), 'as');
  const path = editorSettings(folder);
  expect(path).not.toBe(byPackage);
  const text = readFileSync(join(folder, 'source', 'tsconfig.json'), 'utf8');
  expect(text).toContain(JSON.stringify(path));
  expect(text).toMatch(/^\/\/ For editors only/);
  expect(seen(folder)).toBe('');
  cpSync(template, join(folder, 'source', 'tsconfig.json'));
  expect(seen(folder)).toContain(`'${byPackage}' not found`);
});

test('if a parent folder has AssemblyScript installed, tsconfig.json uses the package name', async () => {
  const above = join(directory, 'near', 'node_modules');
  mkdirSync(above, { recursive: true });
  symlinkSync(join(packageRoot, 'node_modules', 'assemblyscript'), join(above, 'assemblyscript'));
  const { folder } = await beginProject(join(directory, 'near', 'mine'), 'as');
  expect(editorSettings(folder)).toBe(byPackage);
  const text = readFileSync(join(folder, 'source', 'tsconfig.json'), 'utf8');
  expect(text).toBe(readFileSync(template, 'utf8'));
  expect(seen(folder)).toBe('');
});
