// Goal: a peer of the second release (commit 4a8ff12) and a current peer synchronize without warnings.
// Method: the sources of that commit are taken from git, and both peers run in this process.
import { execFileSync, spawnSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import * as today from '../node/collections/index.ts';
import { packageRoot } from './support/cli/anwansi-process.ts';
import { meet, testFolder, testPeer } from './support/network/collection-peers.ts';

const git = { cwd: packageRoot, maxBuffer: 2 ** 26 };
const hasCommit = spawnSync('git', ['cat-file', '-e', '4a8ff12'], git).status === 0;

// This test needs the repository's git history.
test.skipIf(!hasCommit)('small and large collections sync in both directions', async () => {
  const folder = testFolder();
  const input = execFileSync(
    'git',
    ['archive', '4a8ff12', 'package.json', 'protocol', 'node'],
    git,
  );
  execFileSync('tar', ['-x', '-C', folder], { input });
  symlinkSync(join(packageRoot, 'node_modules'), join(folder, 'node_modules'));
  const released: typeof today = createRequire(import.meta.url)(
    join(folder, 'node/replicate/index.ts'),
  );
  const warnings: unknown[] = [];
  const warn = (problem: unknown): void => void warnings.push(problem);
  const peers = [released.openPeer({ warn }), testPeer({ warn })];
  onTestFinished(peers[0]!.close);
  const all = peers.map((peer) => peer.collection('todos', today.latest));
  for (const length of [3, 300, 1]) {
    await Promise.all(
      all.flatMap(({ put }, side) =>
        Array.from({ length }, (_, at) => put(`${length} ${side} ${at}`, at)),
      ),
    );
    await meet(peers, ...all);
  }
  expect([(await all[0]!.status()).entries, warnings]).toEqual([608, []]);
});
