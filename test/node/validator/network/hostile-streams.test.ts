// Goal: a peer cannot leave bytes in a request stream, grow libp2p's list of observed addresses, or
// keep a node from dialing.
// Method: our hosts and a bare one on loopback.
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { generateKeyPair } from '@libp2p/crypto/keys';
import type { Libp2p } from '@libp2p/interface';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { multiaddr } from '@multiformats/multiaddr';
import { expect, onTestFinished, test } from 'vitest';
import { immediate } from '../../../../node/base/async.ts';
import { createHost } from '../../../../node/validator/network/libp2p-host.ts';
import { foundPeerCountMax } from '../../../../node/validator/network/limits.ts';
import { stopHost } from '../../../../node/validator/network/patches/host-internals.ts';
import { createRedial } from '../../../../node/validator/network/peers/dial-peers.ts';
import { eventually } from '../interfaces/network.ts';
import { addressOf, bare, hostParts, names, ours, quiet, soon } from './hosts.ts';

async function ownHost() {
  const { host } = await createHost(await generateKeyPair('Ed25519'), [], hostParts(false));
  onTestFinished(() => stopHost(host));
  await host.start();
  return host;
}

test('bytes that follow a request or a response reset the stream', async () => {
  let response = [2, 0, 7];
  const hostile = await bare((stream) =>
    stream.addEventListener('message', () => stream.send(Uint8Array.from(response))),
  );
  const node = await ours('node');
  await node.start(quiet);
  const connection = await hostile.dial(addressOf(node));
  const outcomeOf = async (...bytes: number[]): Promise<string> => {
    const stream = await connection.newStream(names.protocol('sync'));
    stream.send(Uint8Array.from(bytes));
    const [event] = await Promise.race([once(stream, 'message'), once(stream, 'close')]);
    return event.type;
  };
  expect(await outcomeOf(1, 7), 'the twin').toBe('message');
  expect(await outcomeOf(1, 7, 9)).toBe('close');

  const ask = () => node.request(`${hostile.peerId}`, 'sync', new Uint8Array(1), soon());
  expect([...(await ask())], 'the twin').toEqual([7]);
  response = [2, 0, 7, 9];
  await expect(ask()).rejects.toMatchObject({ code: 'NETWORK_CLOSED' });
});

test('a host stores no address at which a peer claims to see it', async () => {
  const liar = await bare();
  // It is only reported, and never dialed.
  const remoteAddr = multiaddr('/ip4/11.0.0.1/udp/1');
  liar.addEventListener('connection:open', ({ detail }) => Object.assign(detail, { remoteAddr }));
  const observedBy = async (host: Libp2p): Promise<readonly unknown[]> => {
    await Promise.all([once(host, 'peer:identify'), host.dial(liar.getMultiaddrs())]);
    const { components } = host as unknown as {
      components: { addressManager: { getObservedAddrs: () => readonly unknown[] } };
    };
    return components.addressManager.getObservedAddrs();
  };
  expect(await observedBy(await ownHost())).toHaveLength(0);
  expect(await observedBy(await bare()), 'the twin').toHaveLength(1);
});

test('dials of silent addresses do not wait for each other', async () => {
  const sockets: Socket[] = [];
  const silent = createServer((socket) => sockets.push(socket.on('error', () => {})));
  await once(silent.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    silent.close();
  });
  const { port } = silent.address() as AddressInfo;
  const keys = await Promise.all(Array.from({ length: 101 }, () => generateKeyPair('Ed25519')));
  const queuedAt = async (host: Libp2p): Promise<number> => {
    const stop = new AbortController();
    for (const key of keys) {
      const address = multiaddr(`/ip4/127.0.0.1/tcp/${port}/p2p/${peerIdFromPrivateKey(key)}`);
      host.dial(address, { signal: stop.signal }).catch(() => {});
    }
    await eventually('all dials are known', () => host.getDialQueue().length === keys.length);
    const queued = host.getDialQueue().filter(({ status }) => status === 'queued');
    stop.abort();
    return queued.length;
  };
  expect(await queuedAt(await ownHost())).toBe(0);
  expect(await queuedAt(await bare()), 'the twin').toBe(1);
});

test('a discovered peer is not replaced while it is being dialed', async () => {
  const dials: ((error: Error) => void)[] = [];
  const dial = () => new Promise((_, reject) => dials.push(reject));
  const host = { getPeers: () => [], getConnections: () => [], dial } as unknown as Libp2p;
  const never = (): boolean => false;
  const redial = createRedial(() => host, 'z', never, never);
  const found = (peer: string): boolean => {
    redial.found(peer, [multiaddr('/ip4/127.0.0.1/tcp/1')]);
    return redial.wanted().some(({ id }) => id === peer);
  };
  const failAll = async (): Promise<void> => {
    for (const reject of dials.splice(0)) reject(new Error('refused'));
    await immediate();
  };
  onTestFinished(async () => void (await Promise.all([redial.stop(), failAll()])));
  for (let count = 0; count < foundPeerCountMax; count++) found(`a${count}`);
  await failAll();
  await eventually('all are dialed again', () => dials.length === foundPeerCountMax);
  expect(found('b')).toBe(false);
  await failAll();
  expect(found('b'), 'the twin').toBe(true);
});
