// Goal: a checkout on Windows builds the same programs.
// Method: let Git check out a file with its defaults for Windows.
import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { newPlace, packageRoot } from '../support/cli/anwansi-process.ts';

function emptyFolder(): string {
  const { directory, remove } = newPlace();
  onTestFinished(remove);
  return directory;
}

test('Git converts no line endings', () => {
  const cwd = emptyFolder();
  const git = (...words: string[]) =>
    execFileSync('git', ['-c', 'core.autocrlf=true', ...words], { cwd, stdio: 'pipe' });
  const file = join(cwd, 'prelude.js');
  const checkedOut = (): string => {
    rmSync(file);
    git('checkout', '--', 'prelude.js');
    return readFileSync(file, 'utf8');
  };
  writeFileSync(file, 'a\n');
  git('init');
  git('add', '.');
  expect(checkedOut(), 'without the attributes').toBe('a\r\n');
  cpSync(join(packageRoot, '.gitattributes'), join(cwd, '.gitattributes'));
  expect(checkedOut()).toBe('a\n');
});
