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
} from '../../../protocol/collections/algebras.ts';
export {
  type ChannelEnd,
  type ChannelPacket,
  channelPacket,
  channelReceive,
  channelSend,
  newChannel,
} from '../../../protocol/collections/channel.ts';
export type { Definition } from '../../../protocol/collections/entry.ts';
export { CollectionError } from '../../../protocol/collections/error.ts';
export { getBlob, putBlob, streamBlob } from './blobs.ts';
export { browserStore } from './browser-store.ts';
export type { Collection } from './collection.ts';
export type { PeerConnection } from './connections.ts';
export type { ByteDuplex } from './link.ts';
export { type CollectionTerms, type LocalPeer, openPeer, type PeerOptions } from './peer.ts';
export { type Repred, repred } from './replicated-reduce.ts';
export type { CollectionStatus } from './replicator.ts';
export { memoryStore, type PeerStore } from './store.ts';
export {
  type Dialer,
  duplexPair,
  libp2pStream,
  type WebSocketOptions,
  webSocket,
} from './transports.ts';
