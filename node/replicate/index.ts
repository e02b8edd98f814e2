/** Entry point of `anwansi/replicate`: collections, for web pages and Node. */
export {
  type Algebra,
  checkAlgebra,
  type Guess,
  latest,
  max,
  removeWins,
  siblings,
  sum,
  union,
} from '../../protocol/replication/algebras.ts';
export {
  type ChannelEnd,
  type ChannelPacket,
  channelPacket,
  channelReceive,
  channelSend,
  newChannel,
} from '../../protocol/replication/channel.ts';
export type { Definition } from '../../protocol/replication/entry.ts';
export { CollectionError } from '../../protocol/replication/error.ts';
export { getBlob, putBlob, streamBlob } from './blobs.ts';
export { browserStore } from './browser-store.ts';
export type { Collection } from './collection.ts';
export type { ByteDuplex } from './link.ts';
export {
  type CollectionTerms,
  type LocalPeer,
  openPeer,
  type PeerConnection,
  type PeerOptions,
} from './peer.ts';
export { type Repred, repred } from './replicated-reduce.ts';
export type { CollectionStatus } from './replicator.ts';
export { memoryStore, type PeerStore } from './store.ts';
export { type Dialer, duplexPair, libp2pStream, webSocket } from './transports.ts';
