// Goal: nodes of commit 6aac2c4 and current nodes exchange pages in both directions, and a data directory
// can be upgraded, downgraded and upgraded again without losing a page.
// Method: the sources of that commit are taken from git, and four nodes with real disks run in this
// process. All page requests are recorded.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { nativeKeys } from '../../node/base/crypto.ts';
import type { Network } from '../../node/base/interfaces.ts';
import { type AnwansiNode, startNode } from '../../node/validator/runtime/node.ts';
import { devGenesis, devSeatSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { createMemoryNetworks } from '../support/network/memory-network.ts';
import { createMachines } from '../support/nodes/in-process.ts';
import { extractCommit, hasCommit } from '../support/released/commit-sources.ts';
import {
  accountsBatch,
  applyAt,
  createTableAt,
  tablesAt,
  untilHeld,
} from '../support/tables/owner.ts';

// This test needs the repository's git history.
test.skipIf(!hasCommit('6aac2c4'))('tables work across releases', async () => {
  const { nonce: _, ...changes } = devGenesis({
    seats: 4,
    nonce: new Uint8Array(32),
    timeMs: Date.now(),
    version: 4,
  });
  const { genesis, executor, directoryOf, scratch, remove } = await createMachines(4, {
    changes,
  });
  extractCommit('6aac2c4', scratch);
  const released = createRequire(import.meta.url)(join(scratch, 'node/runtime/node.ts'));
  const starters: Record<string, typeof startNode> = { old: released.startNode, new: startNode };
  let nodes: AnwansiNode[] = [];
  const stop = () => Promise.all(nodes.splice(0).map((node) => node.stop()));
  onTestFinished(() => stop().then(remove));

  const failures: unknown[] = [];
  const answers: { route: string; kind: number; bytes: number }[] = [];
  const recorded = (inner: Network): Network => ({
    ...inner,
    request: async (peer, protocol, body, signal) => {
      const answer = await inner.request(peer, protocol, body, signal);
      const route = `${inner.self.slice(0, 3)} asks ${peer.slice(0, 3)}`;
      if (protocol === 'blob') answers.push({ route, kind: body[0]!, bytes: answer.length });
      return answer;
    },
  });
  const restart = async (...releases: readonly string[]): Promise<void> => {
    await stop();
    const networks = createMemoryNetworks();
    nodes = await Promise.all(
      releases.map((release, seat) =>
        starters[release]!({
          genesis,
          seat,
          executor,
          keys: nativeKeys(devSeatSeed(seat)),
          network: recorded(networks.create(`${release}${seat}`)),
          directory: directoryOf(seat),
          blobQuotaBytes: 2 ** 28,
        }),
      ),
    );
    for (const node of nodes)
      node.watch((event) => event.kind === 'failed' && failures.push(event.reason));
  };

  await restart('old', 'old', 'old', 'old');
  const table = await createTableAt(nodes[0]!, 'accounts', null);
  const head = () => tablesAt(nodes[0]!).head(table).get()!;
  const addRows = async (count: number): Promise<void> => {
    await applyAt(nodes[0]!, table, { batch: accountsBatch(count, head().rows), isEdit: true });
    await untilHeld(nodes, table);
  };
  await addRows(10_000);

  await restart('new', 'new', 'new', 'new');
  await untilHeld(nodes, table);
  answers.length = 0;
  await addRows(100);
  // Each changed page reaches at least one holder that has not computed it.
  const deltaBytes = answers.reduce((sum, { kind, bytes }) => sum + (kind === 6 ? bytes : 0), 0);
  expect(deltaBytes).toBeGreaterThan(2_000);
  expect(deltaBytes).toBeLessThan(head().bytes / 4);

  await restart('old', 'old', 'old', 'old');
  expect(nodes.map((node) => node.tables.bytes(table).all)).toEqual([0, 0, 0, 0]);

  await restart('new', 'old', 'new', 'old');
  await untilHeld(nodes, table);
  const sentPages = (route: string): boolean =>
    answers.some((one) => one.route === route && one.kind === 3 && one.bytes > 10_000);
  // The draw decides which seats compute the pages.
  for (let tries = 0; tries < 15 && !sentPages('new asks old'); tries++) await addRows(100);
  expect([sentPages('old asks new'), sentPages('new asks old')]).toEqual([true, true]);

  await restart('new', 'new', 'new', 'new');
  await addRows(100);
  expect(failures).toEqual([]);
});
