// Goal: the resources that one peer or writer can consume are bounded, and a peer claims only what it
// knows.
// Method: real peers in this process; the other side is a socket on loopback or a synthetic entry.
import { once } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { caughtUp } from '../../../../node/extras/collections/host.ts';
import { latest, memoryStore } from '../../../../node/extras/collections/index.ts';
import { PeerLink } from '../../../../node/extras/collections/link.ts';
import { folderStore, servePeer } from '../../../../node/extras/collections/node.ts';
import { link, testFolder, testPeer } from '../../../support/network/collection-peers.ts';

test('a peer on the same store does not count as a copy', async () => {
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

test('a server refuses to start with an empty token', async () => {
  const serving = servePeer(testPeer(), { port: 0, token: '' }).then(({ close }) => close());
  await expect(serving).rejects.toMatchObject({ code: 'COLLECTION_LISTEN' });
});

test('a server queues only one pong for a client that does not read', async () => {
  const { url, close } = await servePeer(testPeer(), { port: 0 });
  onTestFinished(close);
  const client = new WebSocket(url);
  onTestFinished(() => client.terminate());
  await once(client, 'open');
  client.ping();
  await once(client, 'pong');
  // Simulate a full socket without sending the megabytes that would fill one.
  const pong = vi.spyOn(WebSocket.prototype, 'pong').mockImplementation(() => {});
  onTestFinished(() => pong.mockRestore());
  for (let count = 0; count < 10; count++) client.ping();
  client.close();
  await once(client, 'close');
  expect(pong.mock.calls.length).toBe(1);
});

test('a reply that is dropped for a slow reader is not encoded', () => {
  const stalled = new WritableStream<Uint8Array>({ write: () => new Promise(() => {}) });
  const slow = new PeerLink({ readable: new ReadableStream(), writable: stalled });
  const id = new Uint8Array(32);
  slow.send(id, { kind: 'entries', sealed: [] }, new Uint8Array(33 * 1024 * 1024));
  const read = vi.fn(() => []);
  slow.send(id, {
    kind: 'entries',
    get sealed() {
      return read();
    },
  });
  expect(read).not.toHaveBeenCalled();
});

test('calls that wait for a stuck lock on the folder time out together', async () => {
  const folder = testFolder();
  const stuck = folderStore(folder);
  const [taken, freed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  void stuck.exclusive(() => {
    taken.resolve();
    return freed.promise;
  });
  await taken.promise;
  const peer = testPeer({ store: folderStore(folder) });
  let waitedMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => (waitedMs += 8_000));
  const calls = await Promise.allSettled(Array.from({ length: 10 }, () => peer.publicKey()));
  clock.mockRestore();
  freed.resolve();
  expect(calls).toMatchObject(Array(10).fill({ reason: { code: 'STORE_LOCKED' } }));
  expect(waitedMs).toBeLessThan(10 * 30_000);
  await stuck.close!();
  await peer.publicKey();
});
