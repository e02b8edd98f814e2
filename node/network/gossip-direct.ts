/** In a small network, sends each message to each node once: peers tell whom they serve themselves. */
import { TopicValidatorResult } from '@chainsafe/libp2p-gossipsub';
import { mark } from '../../protocol/assert.ts';
import { utf8 } from '../../protocol/brand.ts';
import type { GossipInternals } from './gossip-patches.ts';

/** Peers up to which a node serves all of them. */
const directPeerCountMax = 16;
/** Milliseconds after which a list is told again, and after which it is no longer believed. */
const retellMs = 20_000;
const believedMs = 60_000;
const listBytesMax = 4_096;

/**
 * A mesh brings a message three to five times, which is a third of a small network's work.
 * @param topic - The name of the topic of these lists; older nodes do not subscribe to it.
 * @param mayHear - Whether a peer's score lets it have our messages.
 * @returns What to call when peers have come or gone.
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
  let told = { text: '', hearers: '', atMs: -Infinity };

  const review = (): void => {
    const peers = [...inside.streamsOutbound.keys()];
    const nowMs = performance.now();
    for (const [peer, { atMs }] of lists)
      if (nowMs - atMs > believedMs || !inside.streamsInbound.has(peer)) lists.delete(peer);
    isSmall = peers.length <= directPeerCountMax;
    isDirect = isSmall && peers.every((peer) => lists.has(peer));
    Object.assign(inside.opts, { floodPublish: isDirect });
    const text = isDirect ? peers.filter(mayHear).join(' ') : '';
    // A new peer has not heard it.
    const hearers = isSmall ? [...(inside.topics.get(topic) ?? [])].join(' ') : '';
    const isTold = text === told.text && hearers === told.hearers;
    if (isTold && (!isSmall || nowMs - told.atMs < retellMs)) return;
    mark('W63');
    told = { text, hearers, atMs: nowMs };
    // Two nodes may have the same list, and one node the same twice: each is a new message.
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

  const ofMesh = inside.selectPeersToForward.bind(inside);
  inside.selectPeersToForward = (name, source, excluded) => {
    // In a large network one false list could hold a message back from many.
    const served = isSmall ? lists.get(source ?? '')?.served : undefined;
    const peers = isDirect ? (inside.topics.get(name) ?? []) : ofMesh(name, source, excluded);
    const chosen = new Set<string>();
    for (const peer of peers)
      if (served?.has(peer)) mark('W64');
      else if (peer !== source && mayHear(peer)) chosen.add(peer);
    return chosen;
  };
  // A list may be false, so peers of the mesh are told of new messages too. Lists are never named.
  const emit = inside.emitGossip.bind(inside);
  inside.emitGossip = (candidates) => {
    candidates.delete(topic);
    if (lists.size > 0)
      for (const [name, peers] of candidates)
        for (const peer of inside.getMeshPeers(name)) peers.add(peer);
    emit(candidates);
  };
  return review;
}
