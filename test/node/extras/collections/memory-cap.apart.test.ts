// Goal: the memory cap of `collection serve` and of a node's settings reaches the peer.
// Method: start both servers with a spy on the function that opens their peer.
import { expect, test, vi } from 'vitest';
import { operatorPaths } from '../../../../node/base/paths.ts';
import { collectionCommands } from '../../../../node/cli/collection/collection.ts';
import { collectionsServer } from '../../../../node/extras/collections/host.ts';
import { openNodePeer } from '../../../../node/extras/collections/node-peer.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { testFolder } from '../../../support/network/collection-peers.ts';

vi.mock('../../../../node/extras/collections/node-peer.ts', { spy: true });
const lastCap = () => vi.mocked(openNodePeer).mock.lastCall?.[0]?.memoryMax;

test('--memory-max sets the cap, and refuses one that is too small', async () => {
  const { promise: done, resolve: stop } = Promise.withResolvers<void>();
  const serve = (bytes: number) =>
    runWords(
      collectionCommands,
      `collection serve --port 0 --data-dir data --memory-max ${bytes}`.split(' '),
      { directory: testFolder(), interrupt: (give) => void done.then(() => give('SIGINT')) },
    );
  expect((await serve(64)).exitCode).toBe(2);
  const serving = serve(2 ** 26);
  await expect.poll(lastCap, { timeout: 20_000 }).toBe(2 ** 26);
  stop();
  await serving;
});

test.each([2 ** 27, undefined])('memory_max_bytes = %s sets the cap', async (bytes) => {
  const config = { collections: { port: 0, peers: [], memory_max_bytes: bytes } };
  const paths = await operatorPaths(testFolder());
  const server = await collectionsServer({ config, paths } as never);
  await server?.stop();
  expect(lastCap()).toBe(bytes);
});
