// Goal: what one peer or writer can cost a peer is bounded, and a peer says no more than it knows.
// Method: real peers in this process; the other side is a socket on loopback or a made-up entry.
import { expect, test } from 'vitest';
import { caughtUp } from '../../node/replicate/host.ts';
import { latest, memoryStore } from '../../node/replicate/index.ts';
import { servePeer } from '../../node/replicate/node.ts';
import { link, testPeer } from '../support/peers.ts';

test('a peer on the same store is no copy', async () => {
  const store = memoryStore();
  const [peer, server] = [testPeer({ store }), testPeer({ store })];
  const here = peer.collection('c', latest);
  await here.put('k', 1);
  server.collection('c', latest);
  link(peer, server);
  await caughtUp(here, new AbortController().signal);
  expect((await here.status()).copies).toBe(0);
  await expect(here.stored(1, AbortSignal.timeout(50))).rejects.toThrow(/timeout/);
});

test('an empty token opens no server', async () => {
  const serving = servePeer(testPeer(), { port: 0, token: '' }).then(({ close }) => close());
  await expect(serving).rejects.toMatchObject({ code: 'COLLECTION_LISTEN' });
});
