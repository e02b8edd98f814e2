// Goal: a peer of the second release (commit 4a8ff12) and a current peer synchronize without warnings.
// Method: the sources of that commit are taken from git, and both peers run in this process.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import * as today from '../../node/extras/collections/index.ts';
import { meet, testFolder, testPeer } from '../support/network/collection-peers.ts';
import { extractCommit, hasCommit } from '../support/released/commit-sources.ts';

// This test needs the repository's git history.
test.skipIf(!hasCommit('4a8ff12'))(
  'small and large collections sync in both directions',
  async () => {
    const folder = testFolder();
    extractCommit('4a8ff12', folder);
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
  },
);
