/** Repairs how the gossip library answers, opens streams, and remembers ids and scores. */
import { mark } from '../../../../protocol/assert.ts';
import {
  gossipAnswerBytesMax,
  gossipQueueBytesMax,
  scoredPeerCountMax,
  seenCountMax,
} from '../limits.ts';
import type { GossipInternals, RawMessage, Scores } from './gossip-internals.ts';
import { patch } from './patches.ts';

export function repairGossip(inside: GossipInternals): void {
  sendInParts(inside);
  openSideBySide(inside);
  keepScores(inside.score);
  // Scores do not depend on addresses here, and a peer could collect any number of them.
  patch(inside.score, 'addIP', () => () => undefined);
  inside.addEventListener('gossipsub:heartbeat', () => trimStores(inside));
}

/**
 * The library answers a request for many messages with a single frame of any length, and the
 * receiver closes the stream if a frame is too long.
 */
function sendInParts(inside: GossipInternals): void {
  patch(inside, 'sendRpc', (send) => (peer, frame) => {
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
  });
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
 * The library opens its streams to all peers one after the other, so one that does not answer
 * blocks all later ones. Here only streams to the same peer wait for each other.
 */
function openSideBySide(inside: GossipInternals): void {
  const last = new Map<string, Promise<void>>();
  patch(inside, 'createOutboundStream', (open) => async (peer, connection) => {
    const id = peer.toString();
    const opened = (last.get(id) ?? Promise.resolve())
      .then(() => open(peer, connection))
      .finally(() => {
        if (last.get(id) === opened) last.delete(id);
      });
    last.set(id, opened);
  });
}

/**
 * The library resets the score of a peer that reconnects, unless it was bad a second before. Here
 * the score continues as if the peer had stayed connected; only time improves it.
 */
function keepScores(scores: Scores): void {
  const { peerStats, params, scoreCache } = scores;
  patch(scores, 'removePeer', (remove) => (peer) => {
    scoreCache.delete(peer);
    remove(peer);
  });
  patch(scores, 'addPeer', (add) => (peer) => {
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
  });
}

/** The library limits these by age only. The oldest entries go first. */
function trimStores({ seenCache: { entries }, score }: GossipInternals): void {
  for (const id of entries.keys()) {
    if (entries.size <= seenCountMax) break;
    entries.delete(id);
  }
  const { records, queue } = score.deliveryRecords;
  while (records.size > seenCountMax) records.delete(queue.shift().msgId);
  const departed = [...score.peerStats.values()].filter(({ connected }) => !connected);
  for (const stats of departed.slice(0, -scoredPeerCountMax)) stats.expire = 0;
}
