/** One of our hosts with its parts exposed, and a peer that writes to any layer of a connection. */
import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys';
import type { Connection, MessageStream } from '@libp2p/interface';
import { multiaddr } from '@multiformats/multiaddr';
import { onTestFinished } from 'vitest';
import type { NetworkHandlers } from '../../../../node/base/interfaces.ts';
import { startGossip } from '../../../../node/validator/network/gossip/gossip.ts';
import { createHost } from '../../../../node/validator/network/libp2p-host.ts';
import type { NetworkEvent } from '../../../../node/validator/network/limits.ts';
import type { GossipInternals } from '../../../../node/validator/network/patches/gossip-internals.ts';
import { stopHost } from '../../../../node/validator/network/patches/host-internals.ts';
import { banList } from '../../../../node/validator/network/peers/expiring-peer-list.ts';
import { peerBudgets } from '../../../../node/validator/network/peers/peer-budget.ts';
import { registerAnswers } from '../../../../node/validator/network/requests/responses.ts';
import { until } from '../../../support/until.ts';
import { bare, names, quiet } from './hosts.ts';

export const mebibyte = 1024 * 1024;

/** A host without a watchdog, so that only its budgets close connections. */
export async function victim(handlers: Partial<NetworkHandlers> = {}) {
  const events: NetworkEvent[] = [];
  const log = (event: NetworkEvent): void => void events.push(event);
  const bans = banList();
  const budgets = peerBudgets(() => [], bans, log);
  const key = await generateKeyPairFromSeed('Ed25519', randomBytes(32));
  const parts = { names, bans, budgets, discover: true };
  const { host, forgetPeers } = await createHost(key, ['/ip4/127.0.0.1/tcp/0'], parts);
  const all = { ...quiet, ...handlers };
  const endAnswers = await registerAnswers(host, names, all.answer, budgets);
  await host.start();
  const gossip = startGossip(host.services.pubsub, names, all, log, () => {}, budgets);
  onTestFinished(async () => {
    endAnswers();
    gossip.stop();
    for (const connection of host.getConnections()) connection.abort(new Error('the test is over'));
    await stopHost(host);
  });
  const address = multiaddr(host.getMultiaddrs()[0]);
  const excesses = () => events.filter((event) => event.kind === 'over-budget');
  return { host, budgets, bans, forgetPeers, address, excesses };
}

export type Victim = Awaited<ReturnType<typeof victim>>;

/** The layers of a connection below its streams. */
export function layersOf(connection: Connection): { secured: MessageStream; socket: Socket } {
  const { muxer, maConn } = connection as unknown as {
    muxer: { maConn: MessageStream };
    maConn: { socket: Socket };
  };
  return { secured: muxer.maConn, socket: maConn.socket };
}

/** The header of a Yamux frame: type 0 is data, and type 1 with flag 1 opens a stream. */
export function yamuxHeader(type: number, flags: number, stream: number, length: number): Buffer {
  const header = Buffer.alloc(12);
  header.writeUInt8(type, 1);
  header.writeUInt16BE(flags, 2);
  header.writeUInt32BE(stream, 4);
  header.writeUInt32BE(length, 8);
  return header;
}

/** Connects a bare peer, and waits until gossip flows in both directions. */
export async function attacker(target: Victim, prepare?: (host: Bare) => Promise<void>) {
  const host = await bare();
  await prepare?.(host);
  const connection = await host.dial(target.address);
  const id = host.peerId.toString();
  const pubsub = host.services.pubsub as unknown as GossipInternals;
  const theirs = target.host.services.pubsub as unknown as GossipInternals;
  await until(
    'gossip flows',
    () => pubsub.streamsOutbound.size > 0 && theirs.streamsInbound.has(id),
  );
  return {
    host,
    id,
    connection,
    ...layersOf(connection),
    sendFrame: (frame: object) =>
      pubsub.sendRpc(`${target.host.peerId}`, { subscriptions: [], messages: [], ...frame }),
    /** Lets the target treat this peer as a seat. */
    proveSeat: () => target.budgets.review(new Map([[id, 'a seat key']])),
    isConnected: () => target.host.getConnections(host.peerId).length > 0,
  };
}

type Bare = Awaited<ReturnType<typeof bare>>;

export const control = (entries: object) => ({
  control: { ihave: [], iwant: [], graft: [], prune: [], idontwant: [], ...entries },
});
