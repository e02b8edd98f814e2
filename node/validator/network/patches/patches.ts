/**
 * Everything in which a node depends on the inside of libp2p.
 *
 * A *patch* replaces a function of one of the library's objects, through `patch` below. Each entry gives
 * the reason, and after "Until" the upstream change that would retire the patch.
 *
 * `gossip-incoming.ts` has the order in which incoming gossip is checked.
 * - `pipePeerReadStream` tells the meter which bytes have become a frame. Until a stream reports its buffer.
 * - `handleReceivedRpc` charges control entries, and trims their ids and backoffs. Until there is a hook for
 *   each frame. The library caps a backoff, but at an hour.
 * - `handleReceivedMessage` charges messages, diverts direct frames and drops replays. Until there is a hook
 *   before the cache of seen ids.
 *
 * `gossip-repairs.ts`
 * - `sendRpc` splits an answer that exceeds the frame limit. Until answers to IWANT respect that limit.
 * - `createOutboundStream` keeps a silent peer from blocking others. Until streams open in parallel.
 * - `addPeer` and `removePeer` keep a penalty over a reconnection. Until `addPeer` reuses the retained score,
 *   and `removePeer` ignores the cached one.
 * - `addIP` stores no addresses. Until the library skips them when their weight is 0.
 * - A listener trims the stores of ids and scores. Until these have a maximum size.
 *
 * `gossip-direct.ts`
 * - `selectPeersToForward` and `emitGossip` deliver a message once in a small network, and
 *   `selectPeersToPublish` adds the preferred peers. Until the choice of recipients is an option.
 *
 * `socket-meter.ts`, `frame-portions.ts` and `byte-lists.ts` enforce the budget of a peer.
 * - `onData` of a socket paces its reading, and `readFrame` divides a read into portions. Until a connection
 *   can be read with backpressure.
 * - `_newStream` and `onData` of a stream count streams and held bytes. Until there is a resource manager.
 * - `consume` drops many pieces in one step. Until `Uint8ArrayList` does that in linear time.
 *
 * `packets.ts` and `noise-cipher.ts` only save time.
 * - `send` and `close` join the writes of one turn, and hold back small window updates. Until Noise and Yamux
 *   batch their writes.
 * - `lengthDecoder` avoids an exception for each packet. Until the decoder stops at an empty buffer.
 * - `encrypt` and `decrypt` use libsodium. Until Noise exports its native key exchange.
 *
 * `yamux-line.ts`
 * - `handlePingResponse` lets several pings be under way. Until Yamux allows that itself.
 *
 * `kademlia.ts`
 * - `onIncomingStream` and `_writeReadMessage` bound the bytes of a stream. Until that is an option.
 * - Record handlers are deleted, and proxies prevent dials. Until there is a mode for routing only.
 *
 * `peer-records.ts` and `host-internals.ts`
 * - `patch` and `merge` drop what we never read, and note what to delete. Until the store filters protocols
 *   and metadata, and can forget a peer when it leaves.
 * - `addObservedAddr` ignores what peers claim to see. Until its filter of known addresses is bounded.
 * - `stopHost` ends a timer. Until the address manager does that when it stops.
 *
 * `library-check.ts` keeps a node from starting if a member of the lists below is missing. It replaces
 * `_connect` of a spare transport, to get a connection without a socket. After an upgrade,
 * `library-check.apart.test.ts` names the functions that have changed: read each change before you pin it.
 */
import { assert } from '../../../../protocol/assert.ts';

/** The functions that we replace. A path begins with one of the samples in `library-check.ts`. */
export const patchedMembers = [
  'gossip.pipePeerReadStream',
  'gossip.handleReceivedRpc',
  'gossip.handleReceivedMessage',
  'gossip.sendRpc',
  'gossip.createOutboundStream',
  'gossip.score.addPeer',
  'gossip.score.removePeer',
  'gossip.score.addIP',
  'gossip.selectPeersToForward',
  'gossip.selectPeersToPublish',
  'gossip.emitGossip',
  'connection.maConn.onData',
  'connection.maConn.send',
  'connection.maConn.close',
  'connection.maConn.readBuffer.consume',
  'connection.muxer._newStream',
  'connection.muxer.decoder.readFrame',
  'connection.muxer.handlePingResponse',
  'stream.onData',
  'secured.send',
  'secured.decoder.lengthDecoder',
  'noise.crypto.encrypt',
  'noise.crypto.decrypt',
  'kademlia.rpc.onIncomingStream',
  'kademlia.network._writeReadMessage',
  'host.peerStore.patch',
  'host.peerStore.merge',
  'host.components.addressManager.addObservedAddr',
  'tcp._connect',
] as const;

/** The private members that we use without replacing them, and the callers that a patch relies on. */
export const usedMembers = [
  'gossip.opts',
  'gossip.topics',
  'gossip.streamsInbound',
  'gossip.streamsOutbound',
  'gossip.getScore',
  'gossip.getMeshPeers',
  'gossip.createInboundStream',
  'gossip.validateReceivedMessage',
  'gossip.seenCache.entries',
  'gossip.score.params',
  'gossip.score.peerStats',
  'gossip.score.scoreCache',
  'gossip.score.deliveryRecords.records',
  'gossip.score.deliveryRecords.queue.shift',
  'connection.maConn.socket',
  'connection.maConn.readBuffer.bufs',
  'connection.maConn.readBuffer.length',
  'connection.muxer.maConn',
  'connection.muxer.client',
  'connection.muxer.onData',
  'connection.muxer.send',
  'connection.muxer.sendPing',
  'connection.muxer.decoder.emitFrames',
  'connection.muxer.decoder.buffer.bufs',
  'secured.decoder.decode',
  'secured.decoder.buffer.bufs',
  'kademlia.rpc.handlers.FIND_NODE',
  'host.components.transportManager.getAddrs',
  'host.components.addressManager._updatePeerStoreAddresses.stop',
] as const;

type LastName<Path> = Path extends `${string}.${infer Rest}` ? LastName<Rest> : Path;
type PatchedName = LastName<(typeof patchedMembers)[number]>;

/** @param replace - Gets the present function, bound to `target`, and returns the one to use instead. */
export function patch<Target, Name extends keyof Target & PatchedName>(
  target: Target,
  name: Name,
  replace: (original: Target[Name]) => Target[Name],
): void {
  const original = target[name];
  assert(typeof original === 'function', `libp2p has the function ${name}`);
  target[name] = replace(original.bind(target));
}
