// Goal: the resources that one peer or writer can consume are bounded, and a peer claims only what it
// knows.
// Method: real peers in this process; the other side is a socket on loopback or a synthetic entry.
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { immediate } from '../../../../node/base/async.ts';
import { openConnections } from '../../../../node/extras/collections/connections.ts';
import { caughtUp } from '../../../../node/extras/collections/host.ts';
import { latest, memoryStore } from '../../../../node/extras/collections/index.ts';
import { PeerLink } from '../../../../node/extras/collections/link.ts';
import { MemoryCap } from '../../../../node/extras/collections/memory.ts';
import { folderStore, servePeer } from '../../../../node/extras/collections/node.ts';
import type { Replicator, ReplicatorHost } from '../../../../node/extras/collections/replicator.ts';
import { link, testFolder, testPeer } from '../../../support/network/collection-peers.ts';

test('a peer on the same store does not count as a copy', async () => {
  const store = memoryStore();
  const peer = testPeer({ store });
  const server = testPeer({ store });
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
  const taken = Promise.withResolvers<void>();
  const freed = Promise.withResolvers<void>();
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

test('slow readers share a limit on unsent bytes, even without a memory cap', () => {
  const links: PeerLink[] = [];
  const replicator = { attach: (one: PeerLink) => links.push(one), detach: () => {} };
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const connections = openConnections(new Map([['', replicator as unknown as Replicator]]), {
    closed: stop.signal,
    memory: new MemoryCap(),
  } as ReplicatorHost);
  for (let count = 0; count < 64; count++)
    connections.connect({
      readable: new ReadableStream(),
      writable: new WritableStream({ write: () => new Promise(() => {}) }),
    });
  const frame = new Uint8Array(2 ** 20);
  const mebibytes = links.map((one) => {
    for (let count = 0; count < 40; count++)
      one.send(frame, { kind: 'entries', sealed: [] }, frame);
    return Math.round(one.queuedBytes / frame.length);
  });
  expect(mebibytes[0], 'the twin').toBe(32);
  expect(mebibytes.at(-1)).toBe(256 / 64);
});

/** Opens a raw WebSocket. Resolves to null if the server closes the connection instead. */
function upgraded(url: string, localAddress: string): Promise<Socket | null> {
  const socket = connect({ port: Number(new URL(url).port), host: '127.0.0.1', localAddress });
  onTestFinished(() => void socket.destroy());
  socket.setNoDelay().on('error', () => {});
  socket.write(
    'GET / HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n' +
      `Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${'A'.repeat(22)}==\r\n\r\n`,
  );
  return new Promise((resolve) =>
    socket.once('data', () => resolve(socket)).once('close', () => resolve(null)),
  );
}

test('an address that has all connections of a server loses one to another address', async () => {
  const { url, close } = await servePeer(testPeer(), { port: 0 });
  onTestFinished(close);
  const crowd = await Promise.all(Array.from({ length: 256 }, () => upgraded(url, '127.0.0.1')));
  expect(crowd).not.toContain(null);
  expect(await upgraded(url, '127.0.0.1'), 'the twin').toBeNull();
  expect(await upgraded(url, '127.0.0.2')).not.toBeNull();
});

test('a server closes a connection that sends a frame in too many chunks', async () => {
  const { url, close } = await servePeer(testPeer(), { port: 0 });
  onTestFinished(close);
  const socket = (await upgraded(url, '127.0.0.1'))!;
  const frameBytes = 0xffff;
  socket.write(Uint8Array.of(0x82, 0xfe, 0xff, 0xff, 0, 0, 0, 0));
  let sent = 0;
  for (; socket.writable && sent < frameBytes - 1; sent++) {
    socket.write('x');
    await immediate();
  }
  expect(socket.writable).toBe(false);
  expect(sent, 'the twin').toBeGreaterThan(8_000);
});
