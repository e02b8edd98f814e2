// Goal: gossip delivers each entry to each server in a logarithmic number of rounds, even if exchanges
// fail.
// Method: simulated peers with seeded choices; the command and two servers on loopback.
import { expect, onTestFinished, test } from 'vitest';
import { collectionCommands } from '../../../../node/cli/collection/collection.ts';
import { latest } from '../../../../node/extras/collections/index.ts';
import { servePeer } from '../../../../node/extras/collections/node.ts';
import { freePort } from '../../../../node/validator/operator/dev-network.ts';
import { putDraft } from '../../../../protocol/collections/verbs.ts';
import { PeerWorld } from '../../../simulation/peers.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { converged, testFolder, testPeer } from '../../../support/network/collection-peers.ts';

/**
 * Counts the rounds until all peers have all entries. New entries are not pushed, and 3 of 10 exchanges
 * fail.
 */
function simulatedRounds(count: number, seed: number, isRandom = true): number {
  const world = new PeerWorld(count, seed);
  const { peers } = world;
  const { below, percent } = world.chance;
  world.neighbours = () => [];
  for (const at of [0, 1, 2, 3]) world.write(peers[at]!, [putDraft(`${at}`, '1')]);
  let rounds = 0;
  for (; rounds < 200 && peers.some(({ entries }) => entries.length < 4); rounds++) {
    const pairs = peers.map((_, at) => [at, (at + 1 + (isRandom ? below(count - 1) : 0)) % count]);
    while (pairs.length > 0) {
      const [from, to] = pairs.splice(below(pairs.length), 1)[0]!;
      if (!percent(30)) world.exchange(peers[from!]!, peers[to!]!);
    }
  }
  return rounds;
}

test('random partners need at most 2 log2 n rounds, and fixed partners need more', () => {
  for (const count of [8, 64, 512])
    for (const seed of [0, 1])
      expect(simulatedRounds(count, seed)).toBeLessThanOrEqual(2 * Math.log2(count));
  expect(simulatedRounds(64, 0, false)).toBeGreaterThan(2 * Math.log2(64));
});

test('`collection serve --gossip` syncs two servers, even if a third is down', async () => {
  const directory = testFolder();
  const { promise: done, resolve: stop } = Promise.withResolvers<void>();
  const run = (line: string) =>
    runWords(collectionCommands, `collection ${line} --data-dir data`.split(' '), {
      directory,
      interrupt: (give) => void (line.startsWith('serve') && done.then(() => give('SIGINT'))),
    });
  await run('new todos --order none');
  const peers = [testPeer(), testPeer()];
  const [a, b] = peers.map((peer) => peer.collection('todos', latest));
  await Promise.all([a!.put('a', 1), b!.put('b', 2)]);
  const servers = await Promise.all(peers.map((peer) => servePeer(peer, { port: 0 })));
  for (const { close } of servers) onTestFinished(close);
  const urls = [...servers.map(({ url }) => url), `ws://127.0.0.1:${await freePort()}`];
  const serving = run(`serve --port 0 ${urls.map((url) => `--gossip ${url}`).join(' ')}`);
  await converged(a!, b!).finally(stop);
  expect((await serving).exitCode).toBe(0);
  expect((await run('get todos')).out).toBe('a  1\nb  2\n');
  expect((await run('serve --port 0 --gossip nowhere')).err).toContain('nowhere is not a URL');
});
