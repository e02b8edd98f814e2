// Goal: a mirror deletes the trie that a killed mirror has left, and never that of a running one.
// Method: open folders beside each other. A killed mirror's folder is one whose lock is free.
import { existsSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { openTrieFolder } from '../../../node/mirror/trie-folder.ts';

test('deletes only the folders of killed mirrors', async () => {
  const parent = temporaryFolder('tries');
  onTestFinished(() => removeTemporaryFolder(parent));
  const running = await openTrieFolder(parent);
  const killed = join(parent, 'anwansi-mirror-trie-killed/tries');
  const starting = join(parent, 'anwansi-mirror-trie-starting');
  const other = join(parent, 'other');
  for (const path of [running.path, killed, starting, join(other, 'tries')])
    mkdirSync(path, { recursive: true });
  symlinkSync(other, join(parent, 'anwansi-mirror-trie-link'));

  await (await openTrieFolder(parent)).remove();
  expect([killed, running.path, starting].map(existsSync)).toEqual([false, true, true]);
  expect(readdirSync(other)).toEqual(['tries']);
  await running.remove();
  expect(existsSync(running.path)).toBe(false);
});
