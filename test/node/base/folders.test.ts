// Goal: a folder is created with its parents, or the error names the real cause. It never loops
// forever.
// Method: use real folders, files and links in a temporary folder, and /proc if it exists.
import { existsSync } from 'node:fs';
import { stat, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { flushFolder, makeFolder } from '../../../node/base/folders.ts';
import { systemReason, systemRefusal } from '../../../node/base/system-error.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';

const root = temporaryFolder('folders');
afterAll(() => removeTemporaryFolder(root));

const refusal = (path: string): Promise<string> => makeFolder(path).then(() => '', systemReason);

test('creates parents with the given mode, even with concurrent callers', async () => {
  await Promise.all([1, 2, 3].map(() => makeFolder(join(root, 'a/b/c'), 0o700)));
  for (const made of ['a', 'a/b', 'a/b/c'])
    expect((await stat(join(root, made))).mode & 0o777).toBe(0o700);
  await symlink(join(root, 'a'), join(root, 'to-a'));
  expect(await refusal(join(root, 'to-a'))).toBe('');
  expect(await refusal('/')).toBe('');
});

test('reports a file or a broken link that is in the way', async () => {
  await writeFile(join(root, 'file'), '');
  await symlink(join(root, 'unmounted'), join(root, 'link'));
  for (const below of ['', 'x/y']) {
    expect(await refusal(join(root, 'file', below))).toMatch(/is a file, not a folder/);
    expect(await refusal(join(root, 'link', below))).toMatch(/broken symbolic link/);
  }
});

// Only Linux has /proc.
test.runIf(existsSync('/proc/self'))(
  'fails instead of looping if an existing parent returns ENOENT',
  async () => {
    expect(await makeFolder('/proc/anwansi/keys').catch(systemRefusal)).toMatchObject({
      code: 'FILE_REFUSED',
      message: '/proc/anwansi: a folder cannot be created there',
    });
  },
);

test('flushes a folder, and fails for a missing one', async () => {
  await flushFolder(root);
  await expect(flushFolder(join(root, 'missing'))).rejects.toMatchObject({ code: 'ENOENT' });
});
