// Goal: a node does not give up on an address or a peer that is silent at first. It tries another
// address, and asks the peer again to identify itself.
// Method: real hosts on loopback, with shortened timeouts.

import { createServer } from 'node:net';
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys';
import type { Stream } from '@libp2p/interface';
import { multiaddr } from '@multiformats/multiaddr';
import { expect, test, vi } from 'vitest';
import { createHost } from '../../../../node/validator/network/libp2p-host.ts';
import { dialMsMax } from '../../../../node/validator/network/limits.ts';
import { stopHost } from '../../../../node/validator/network/patches/host-internals.ts';
import { createRedial } from '../../../../node/validator/network/peers/dial-peers.ts';
import { eventually } from '../interfaces/network.ts';
import { addressOf, bare, hostParts, logged, names, ours, quiet } from './hosts.ts';

vi.mock('../../../../node/validator/network/limits.ts', async (original) => ({
  ...(await original<typeof import('../../../../node/validator/network/limits.ts')>()),
  dialMsMax: 500,
  foundPoliteMs: 1,
  watchMs: 200,
  watchGraceMs: 1_000,
}));

test('a peer whose first address is silent is reached at its second address', async () => {
  const silent = createServer(() => undefined).listen(0, '127.0.0.1');
  await eventually('it listens', () => silent.listening);
  const good = await ours('good');
  await good.start(quiet);
  const key = await generateKeyPairFromSeed('Ed25519', new Uint8Array(32));
  const { host } = await createHost(key, [], hostParts(false));
  await host.handle(names.protocol('sync'), () => undefined);
  await host.start();
  const isHere = (peer: string): boolean => host.getPeers().some((id) => id.toString() === peer);
  const redial = createRedial(
    () => host,
    host.peerId.toString(),
    isHere,
    () => undefined,
  );
  try {
    const { port } = silent.address() as { port: number };
    const targets = [multiaddr(`/ip4/127.0.0.1/tcp/${port}/p2p/${good.self}`), addressOf(good)];
    const signal = AbortSignal.timeout(dialMsMax);
    await expect(host.dial(targets, { signal }), 'the twin: one time for both').rejects.toThrow();
    redial.found(good.self, targets);
    await eventually('it is reached', () => isHere(good.self));
  } finally {
    await redial.stop();
    await stopHost(host);
    silent.close();
  }
});

test('a peer that fails to identify itself is disconnected and asked again', async () => {
  const busy = await bare();
  const { registrar } = (busy as unknown as { components: { registrar: Registrar } }).components;
  const identify = registrar.handlers.get('/ipfs/id/1.0.0')!;
  const answer = identify.handler;
  let asked = 0;
  identify.handler = async (...all) => (asked++ === 0 ? undefined : answer(...all));
  const a = await ours('a', { peers: [busy.getMultiaddrs()[0]!.toString()] });
  await a.start(quiet);
  await eventually('it is a peer', () => a.peers().includes(busy.peerId.toString()));
  expect(asked).toBeGreaterThan(1);
  expect(logged(a, 'zombie').length).toBeGreaterThan(0);
});

type Registrar = {
  readonly handlers: Map<string, { handler: (stream: Stream, ...more: unknown[]) => unknown }>;
};
