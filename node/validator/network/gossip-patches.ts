/** Patches to the gossip library: how it answers, opens streams and remembers scores. */
import type { GossipSub } from '@chainsafe/libp2p-gossipsub';
import type { Connection, PeerId } from '@libp2p/interface';
import { mark } from '../../../protocol/assert.ts';
import { gossipAnswerBytesMax, gossipQueueBytesMax } from './limits.ts';

/** A received message. */
export type RawMessage = {
  readonly topic: string;
  readonly data?: Uint8Array;
  readonly from?: Uint8Array;
};

type Frame = {
  readonly subscriptions: readonly unknown[];
  readonly messages: readonly RawMessage[];
  readonly control?: unknown;
};

/** The score of a peer, kept for an hour after it disconnected. */
type PeerScore = {
  connected: boolean;
  /** When it expires, by the system clock; 0 while the peer is connected. */
  expire: number;
  behaviourPenalty: number;
  readonly topics: Readonly<{ [topic: string]: { invalidMessageDeliveries: number } }>;
};

type Scores = {
  addPeer: (peer: string) => void;
  removePeer: (peer: string) => void;
  /** Scores of the last second, by peer. */
  readonly scoreCache: Map<string, unknown>;
  readonly peerStats: ReadonlyMap<string, PeerScore>;
  readonly params: {
    readonly retainScore: number;
    readonly decayInterval: number;
    readonly behaviourPenaltyDecay: number;
    readonly topics: Readonly<{ [topic: string]: { invalidMessageDeliveriesDecay: number } }>;
  };
};

/** Members of the library that are missing in its public types. */
export type GossipInternals = Omit<GossipSub, 'score' | 'publish'> & {
  publish: (topic: string, data: Uint8Array, options: object) => Promise<unknown>;
  readonly getScore: (peer: string) => number;
  readonly getMeshPeers: (topic: string) => string[];
  readonly opts: object;
  readonly status?: { readonly heartbeatTimeout?: NodeJS.Timeout };
  readonly score: Scores;
  readonly streamsInbound: ReadonlyMap<string, unknown>;
  readonly streamsOutbound: ReadonlyMap<
    string,
    { readonly rawStream: { readonly writeBufferLength: number } }
  >;
  /** The peers that subscribe to each topic. */
  readonly topics: ReadonlyMap<string, ReadonlySet<string>>;
  selectPeersToForward: (topic: string, source?: string, excluded?: Set<string>) => Set<string>;
  selectPeersToPublish: (topic: string, ...more: unknown[]) => { readonly tosend: Set<string> };
  emitGossip: (candidates: Map<string, Set<string>>) => void;
  sendRpc: (peer: string, frame: Frame) => boolean;
  handleReceivedMessage: (from: PeerId, message: RawMessage) => Promise<void>;
  createOutboundStream: (peer: PeerId, connection: Connection) => Promise<void>;
};

export function repairGossip(inside: GossipInternals): void {
  sendInParts(inside);
  forgetAuthors(inside);
  openSideBySide(inside);
  keepScores(inside.score);
}

/**
 * The library answers a request for many messages with a single frame of any length, and the
 * receiver closes the stream if a frame is too long.
 */
function sendInParts(inside: GossipInternals): void {
  const send = inside.sendRpc.bind(inside);
  inside.sendRpc = (peer, frame) => {
    const [first = [], ...rest] = partsOf(frame.messages);
    if (rest.length === 0) return send(peer, frame);
    mark('W43');
    const isSent = send(peer, { ...frame, messages: first });
    for (const messages of rest) {
      const waiting = inside.streamsOutbound.get(peer)?.rawStream.writeBufferLength ?? Infinity;
      // The stream is closed if its queue is full. Omitted messages can be requested again.
      if (waiting > gossipQueueBytesMax / 2) break;
      send(peer, { subscriptions: [], messages });
    }
    return isSent;
  };
}

/** Splits messages, in order, into groups within the size limit. A larger message gets its own group. */
function partsOf(messages: readonly RawMessage[]): RawMessage[][] {
  const parts: RawMessage[][] = [];
  let bytes = Infinity;
  for (const message of messages) {
    const more = message.data?.length ?? 0;
    bytes += more;
    if (bytes > gossipAnswerBytesMax) {
      parts.push([]);
      bytes = more;
    }
    parts.at(-1)!.push(message);
  }
  return parts;
}

/**
 * For unsigned messages, the library refuses a sequence number, a key or a signature, but not an
 * author field, which could carry arbitrary data. This removes the field. Dropping the message
 * instead would let anyone suppress it by adding an author.
 */
function forgetAuthors(inside: GossipInternals): void {
  const handle = inside.handleReceivedMessage.bind(inside);
  inside.handleReceivedMessage = (peer, { from, data = new Uint8Array(0), ...message }) => {
    if (from !== undefined) mark('W44');
    // Stores a copy, because the received data keeps its whole frame in memory.
    return handle(peer, { ...message, data: new Uint8Array(data) });
  };
}

/**
 * The library opens its streams to all peers one after the other, so one that does not answer
 * blocks all later ones. Here only streams to the same peer wait for each other.
 */
function openSideBySide(inside: GossipInternals): void {
  const open = inside.createOutboundStream.bind(inside);
  const last = new Map<string, Promise<void>>();
  inside.createOutboundStream = async (peer, connection) => {
    const id = peer.toString();
    const opened = (last.get(id) ?? Promise.resolve())
      .then(() => open(peer, connection))
      .finally(() => {
        if (last.get(id) === opened) last.delete(id);
      });
    last.set(id, opened);
  };
}

/**
 * The library resets the score of a peer that reconnects, unless it was bad a second before. Here
 * the score continues as if the peer had stayed connected; only time improves it.
 */
function keepScores(scores: Scores): void {
  const { peerStats, params, scoreCache } = scores;
  const remove = scores.removePeer.bind(scores);
  scores.removePeer = (peer) => {
    scoreCache.delete(peer);
    remove(peer);
  };
  const add = scores.addPeer.bind(scores);
  scores.addPeer = (peer) => {
    const kept = peerStats.get(peer);
    if (kept === undefined || kept.connected) {
      add(peer);
      return;
    }
    mark('W45');
    const awayMs = Math.max(0, Date.now() + params.retainScore - kept.expire);
    const decays = awayMs / params.decayInterval;
    for (const [topic, record] of Object.entries(kept.topics))
      record.invalidMessageDeliveries *=
        params.topics[topic]!.invalidMessageDeliveriesDecay ** decays;
    kept.behaviourPenalty *= params.behaviourPenaltyDecay ** decays;
    Object.assign(kept, { connected: true, expire: 0 });
  };
}
