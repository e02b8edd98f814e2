/** Checks that the installed libp2p has every member that `patches.ts` lists. */
import { Socket } from 'node:net';
import { gossipsub } from '@chainsafe/libp2p-gossipsub';
import { generateKeyPair } from '@libp2p/crypto/keys';
import { identify } from '@libp2p/identify';
import type { StreamMuxer, Transport, Upgrader } from '@libp2p/interface';
import { kadDHT } from '@libp2p/kad-dht';
import { noise } from '@libp2p/noise';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { ping } from '@libp2p/ping';
import { tcp } from '@libp2p/tcp';
import { multiaddrConnectionPair } from '@libp2p/utils';
import { yamux } from '@libp2p/yamux';
import { multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';
import { NetworkError } from '../error.ts';
import { patch, patchedMembers, usedMembers } from './patches.ts';

type SpareTransport = Transport & { _connect: () => Promise<Socket> };

/**
 * A patch of a missing member could leave a limit unenforced, and most patches are applied only when a
 * peer connects.
 * @throws {@link NetworkError} `NETWORK_LIBRARY_CHANGED`
 */
export async function checkLibrary(): Promise<void> {
  const members = await missingMembers().catch((cause: unknown) => {
    throw new NetworkError({ code: 'NETWORK_LIBRARY_CHANGED', members: [] }, cause);
  });
  if (members.length > 0) throw new NetworkError({ code: 'NETWORK_LIBRARY_CHANGED', members });
}

async function missingMembers(): Promise<string[]> {
  const samples = await librarySamples();
  return [
    ...patchedMembers.filter((path) => typeof memberAt(samples, path) !== 'function'),
    ...usedMembers.filter((path) => memberAt(samples, path) === undefined),
  ];
}

export function memberAt(samples: object, path: string): unknown {
  return path.split('.').reduce<unknown>((owner, name) => Object(owner)[name], samples);
}

/** An unpatched object of each class, most of which are not exported. Nothing listens or connects. */
export async function librarySamples(): Promise<object> {
  const host = await createLibp2p({
    start: false,
    services: {
      identify: identify(),
      ping: ping(),
      gossip: gossipsub(),
      kademlia: kadDHT(),
      noise: noise(),
      tcp: tcp(),
      spare: tcp(),
      upgrader: ({ upgrader }: { readonly upgrader: Upgrader }) => upgrader,
    },
  });
  const { services } = host;
  const [dialer, listener] = multiaddrConnectionPair();
  const [{ connection: secured }] = await Promise.all([
    services.noise.secureOutbound(dialer),
    services.noise.secureInbound(listener),
  ]);

  const socket = new Socket();
  // What Yamux writes stays in memory.
  socket.cork();
  try {
    const spare = services.spare as SpareTransport;
    patch(spare, '_connect', () => async () => socket);
    const options = {
      upgrader: services.upgrader,
      signal: new AbortController().signal,
      skipEncryption: true,
      remotePeer: peerIdFromPrivateKey(await generateKeyPair('Ed25519')),
      muxerFactory: yamux({ enableKeepAlive: false })(),
    };
    const connection = await spare.dial(multiaddr('/ip4/127.0.0.1/tcp/0'), options);
    const { muxer } = connection as { readonly muxer?: StreamMuxer };
    return { ...services, host, secured, connection, stream: await muxer?.createStream() };
  } finally {
    socket.destroy();
  }
}
