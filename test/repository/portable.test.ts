// Goal: a checkout on Windows builds the same programs and the same package.
// Method: let Git check out a file with its defaults for Windows, and copy the data of a small tree in
// which the link is a text file.
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { copyDataFiles } from '../../packaging/data-files.ts';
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

test.each(['link', 'text file'])('the package has programs/bank/, which was a %s', (form) => {
  const root = emptyFolder();
  for (const folder of ['programs/tables/bank', 'python/anwansi', 'spec'])
    mkdirSync(join(root, folder), { recursive: true });
  writeFileSync(join(root, 'programs/tables/bank/accounts.csv'), 'id\n');
  if (form === 'link') symlinkSync('tables/bank', join(root, 'programs/bank'));
  else writeFileSync(join(root, 'programs/bank'), 'tables/bank');
  copyDataFiles(root);
  for (const folder of ['bank', 'tables/bank'])
    expect(readFileSync(join(root, 'dist/programs', folder, 'accounts.csv'), 'utf8')).toBe('id\n');
});
