/**
 * Hosts for network tests: our own, and a bare one that follows no rules. They are stopped after each
 * test.
 */
import { hash } from 'node:crypto';
import { gossipsub, StrictNoSign } from '@chainsafe/libp2p-gossipsub';
import { identify } from '@libp2p/identify';
import type { Stream } from '@libp2p/interface';
import { noise } from '@libp2p/noise';
import { tcp } from '@libp2p/tcp';
import { yamux } from '@libp2p/yamux';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';
import { afterEach } from 'vitest';
import type { NetworkHandlers } from '../../../../node/base/interfaces.ts';
import type { HostDeps } from '../../../../node/validator/network/libp2p-host.ts';
import type { NetworkEvent } from '../../../../node/validator/network/limits.ts';
import { networkNames, topics } from '../../../../node/validator/network/names.ts';
import {
  createLibp2pNetwork,
  type Libp2pNetwork,
  type Libp2pNetworkOptions,
} from '../../../../node/validator/network/network.ts';
import { banList } from '../../../../node/validator/network/peers/expiring-peer-list.ts';
import { peerBudgets } from '../../../../node/validator/network/peers/peer-budget.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { accept } from '../../../../protocol/errors.ts';

export const networkId = sha256(utf8('a network of tests'));
export const names = networkNames(networkId);

/** One of our hosts, with the events that it logged. */
export type Ours = Libp2pNetwork & { readonly events: NetworkEvent[] };

const endings: (() => Promise<void>)[] = [];
afterEach(async () => {
  await Promise.all(endings.splice(0).map((end) => end()));
});

/** Creates one of our hosts without starting it. It is stopped after the test. */
export async function ours(
  name: string,
  options: Partial<Libp2pNetworkOptions> = {},
): Promise<Ours> {
  const events: NetworkEvent[] = [];
  const one = await createLibp2pNetwork({
    network: networkId,
    privateKeySeed: new Uint8Array(hash('sha256', name, 'buffer')),
    log: (event) => events.push(event),
    ...options,
  });
  endings.push(one.stop);
  return Object.assign(one, { events });
}

/** The parts of a host that is tested without a network around it. */
export function hostParts(discover: boolean): HostDeps {
  const bans = banList();
  return {
    names,
    bans,
    discover,
    budgets: peerBudgets(
      () => [],
      bans,
      () => {},
    ),
  };
}

/** A bare libp2p peer, which speaks the protocols but follows none of their rules. */
export async function bare(handler: (stream: Stream) => void = () => undefined) {
  const host = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    services: {
      identify: identify(),
      pubsub: gossipsub({
        globalSignaturePolicy: StrictNoSign,
        allowPublishToZeroTopicPeers: true,
        ignoreDuplicatePublishError: true,
      }),
    },
  });
  endings.push(async () => host.stop());
  for (const topic of topics) host.services.pubsub.subscribe(names.topic(topic));
  for (const protocol of ['sync', 'blob'] as const)
    await host.handle(names.protocol(protocol), (stream) => handler(stream));
  return host;
}

/** Handlers that accept every message, discard it, and echo requests. */
export const quiet: NetworkHandlers = {
  judge: () => accept,
  heard: () => undefined,
  answer: async (_protocol, body) => body,
};
export const soon = (ms = 20_000): AbortSignal => AbortSignal.timeout(ms);
export const addressOf = (one: Libp2pNetwork): Multiaddr => multiaddr(one.addresses()[0]!);
/** The events of one kind that a host logged. */
export function logged({ events }: Ours, kind: NetworkEvent['kind']): NetworkEvent[] {
  return events.filter((event) => event.kind === kind);
}
