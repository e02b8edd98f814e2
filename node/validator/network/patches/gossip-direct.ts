/**
 * In a small network, delivers each message to each node once: peers announce whom they send to directly.
 */
import { TopicValidatorResult } from '@chainsafe/libp2p-gossipsub';
import { mark } from '../../../../protocol/assert.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import type { GossipInternals } from './gossip-internals.ts';
import { patch } from './patches.ts';

/** Maximum number of peers for which a node sends directly to all of them. */
const directPeerCountMax = 16;
/** Milliseconds after which a list is announced again, and after which a received list expires. */
const reannounceMs = 20_000;
const listTtlMs = 60_000;
const listBytesMax = 4_096;

/**
 * A mesh delivers each message three to five times, which is a third of a small network's work.
 * @param topic - The topic name for these lists.
 * @param mayHear - Whether a peer's score is high enough to receive our messages.
 * @returns A function to call when peers have connected or disconnected.
 * @see spec/protocol/network.md W63, W64
 */
export function gossipDirectly(
  inside: GossipInternals,
  topic: string,
  mayHear: (peer: string) => boolean,
): () => void {
  const lists = new Map<string, { readonly served: ReadonlySet<string>; readonly atMs: number }>();
  let isSmall = false;
  let isDirect = false;
  let announced = { text: '', hearers: '', atMs: -Infinity };

  const review = (): void => {
    const peers = [...inside.streamsOutbound.keys()];
    const nowMs = performance.now();
    for (const [peer, { atMs }] of lists)
      if (nowMs - atMs > listTtlMs || !inside.streamsInbound.has(peer)) lists.delete(peer);
    isSmall = peers.length <= directPeerCountMax;
    isDirect = isSmall && peers.every((peer) => lists.has(peer));
    Object.assign(inside.opts, { floodPublish: isDirect });
    const text = isDirect ? peers.filter(mayHear).join(' ') : '';
    // Announce again when the subscribers change, because a new peer has not received the list.
    const hearers = isSmall ? [...(inside.topics.get(topic) ?? [])].join(' ') : '';
    const isAnnounced = text === announced.text && hearers === announced.hearers;
    if (isAnnounced && (!isSmall || nowMs - announced.atMs < reannounceMs)) return;
    mark('W63');
    announced = { text, hearers, atMs: nowMs };
    // The random prefix makes each announcement a new message, even if the same list was sent before.
    const list = utf8(`${crypto.randomUUID()} ${text}`);
    inside.publish(topic, list, { floodPublish: true }).catch(() => undefined);
  };
  inside.topicValidators.set(topic, (from, { data }) => {
    const peer = from.toString();
    const text = Buffer.from(data.subarray(0, listBytesMax)).toString();
    lists.set(peer, { served: new Set(text.split(' ').slice(1)), atMs: performance.now() });
    return TopicValidatorResult.Ignore;
  });
  inside.subscribe(topic);
  inside.addEventListener('gossipsub:heartbeat', review);

  patch(inside, 'selectPeersToForward', (ofMesh) => (name, source, excluded) => {
    // In a large network, one false list could withhold a message from many nodes.
    const served = isSmall ? lists.get(source ?? '')?.served : undefined;
    const peers = isDirect ? (inside.topics.get(name) ?? []) : ofMesh(name, source, excluded);
    const chosen = new Set<string>();
    for (const peer of peers)
      if (served?.has(peer)) mark('W64');
      else if (peer !== source && mayHear(peer)) chosen.add(peer);
    return chosen;
  });
  // A list may be false, so also announce new messages to mesh peers. Lists are never gossiped.
  patch(inside, 'emitGossip', (emit) => (candidates) => {
    candidates.delete(topic);
    if (lists.size > 0)
      for (const [name, peers] of candidates)
        for (const peer of inside.getMeshPeers(name)) peers.add(peer);
    emit(candidates);
  });
  return review;
}

/**
 * Strangers can fill the mesh, and a vote would then reach the other seats only a heartbeat later. So a
 * node with few preferred peers sends its own messages to all of them.
 * @see spec/protocol/network.md W35
 */
export function publishToPreferred(
  inside: GossipInternals,
  mayHear: (peer: string) => boolean,
  isPreferred: (peer: string) => boolean,
): void {
  patch(inside, 'selectPeersToPublish', (select) => (topic, ...more) => {
    const selected = select(topic, ...more);
    const preferred = [...(inside.topics.get(topic) ?? [])].filter(isPreferred);
    if (preferred.length <= directPeerCountMax)
      for (const peer of preferred.filter(mayHear)) selected.tosend.add(peer);
    return selected;
  });
}
