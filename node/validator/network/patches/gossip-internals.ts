/** The types of the gossip library's private members. */
import type { GossipSub } from '@chainsafe/libp2p-gossipsub';
import type { Connection, PeerId } from '@libp2p/interface';

/** A received message. */
export type RawMessage = {
  readonly topic: string;
  readonly data?: Uint8Array;
  readonly from?: Uint8Array;
};

type IdList = { messageIDs: Uint8Array[] };

export type GossipFrame = {
  readonly subscriptions: readonly unknown[];
  readonly messages: readonly RawMessage[];
  readonly control?: Record<'ihave' | 'iwant' | 'idontwant', readonly IdList[]> & {
    readonly graft: readonly unknown[];
    readonly prune: readonly { backoff?: number }[];
  };
};

export type EncodedFrames = AsyncIterable<{ readonly byteLength: number }>;
type InboundGossip = { readonly rawStream: object; source: EncodedFrames };

/** The score of a peer, kept for an hour after it disconnected. */
type PeerScore = {
  connected: boolean;
  /** When it expires, by the system clock; 0 while the peer is connected. */
  expire: number;
  behaviourPenalty: number;
  readonly topics: Readonly<{ [topic: string]: { invalidMessageDeliveries: number } }>;
};

export type Scores = {
  addPeer: (peer: string) => void;
  removePeer: (peer: string) => void;
  addIP: () => void;
  /** Scores of the last second, by peer. */
  readonly scoreCache: Map<string, unknown>;
  readonly peerStats: ReadonlyMap<string, PeerScore>;
  readonly deliveryRecords: {
    readonly records: Map<string, unknown>;
    readonly queue: { readonly shift: () => { readonly msgId: string } };
  };
  readonly params: {
    readonly retainScore: number;
    readonly decayInterval: number;
    readonly behaviourPenaltyDecay: number;
    readonly topics: Readonly<{ [topic: string]: { invalidMessageDeliveriesDecay: number } }>;
  };
};

export type GossipInternals = Omit<GossipSub, 'score' | 'publish'> & {
  publish: (topic: string, data: Uint8Array, options: object) => Promise<unknown>;
  readonly getScore: (peer: string) => number;
  readonly getMeshPeers: (topic: string) => string[];
  readonly opts: object;
  readonly score: Scores;
  readonly seenCache: { readonly entries: Map<string, unknown> };
  readonly streamsInbound: ReadonlyMap<string, InboundGossip>;
  readonly streamsOutbound: ReadonlyMap<
    string,
    { readonly rawStream: { readonly writeBufferLength: number } }
  >;
  /** The peers that subscribe to each topic. */
  readonly topics: ReadonlyMap<string, ReadonlySet<string>>;
  selectPeersToForward: (topic: string, source?: string, excluded?: Set<string>) => Set<string>;
  selectPeersToPublish: (topic: string, ...more: unknown[]) => { readonly tosend: Set<string> };
  emitGossip: (candidates: Map<string, Set<string>>) => void;
  sendRpc: (peer: string, frame: GossipFrame) => boolean;
  pipePeerReadStream: (peer: PeerId, stream: InboundGossip) => Promise<void>;
  handleReceivedRpc: (from: PeerId, frame: GossipFrame) => Promise<void>;
  handleReceivedMessage: (from: PeerId, message: RawMessage) => Promise<void>;
  createOutboundStream: (peer: PeerId, connection: Connection) => Promise<void>;
};

export const internalsOf = (pubsub: GossipSub): GossipInternals =>
  pubsub as unknown as GossipInternals;
