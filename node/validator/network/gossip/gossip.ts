/** Gossip within one network: validates messages before they are relayed, and scores peers. */

import { hash } from 'node:crypto';
import {
  type GossipSub,
  type GossipsubMessage,
  type GossipsubOpts,
  type Message,
  StrictNoSign,
  TopicValidatorResult,
} from '@chainsafe/libp2p-gossipsub';
import type { PeerId } from '@libp2p/interface';
import { mark } from '../../../../protocol/assert.ts';
import { reject, type Verdict } from '../../../../protocol/errors.ts';
import { recent } from '../../../../protocol/lru.ts';
import { gossipBytesMax } from '../../../../protocol/params.ts';
import type { NetworkHandlers, Topic } from '../../../base/interfaces.ts';
import { tokenBucket } from '../../../base/token-bucket.ts';
import { NetworkError } from '../error.ts';
import {
  controlCountMax,
  gossipFrameBytesMax,
  gossipQueueBytesMax,
  lazyHeartbeatCount,
  type NetworkLog,
  repeatCountMax,
  repeatHoldMs,
  repeatMs,
  replayRate,
  seenMs,
  tickBytes,
  unwantedBytesMin,
} from '../limits.ts';
import { type NetworkNames, topics } from '../names.ts';
import { gossipDirectly, publishToPreferred } from '../patches/gossip-direct.ts';
import { type GossipChecks, screenGossip } from '../patches/gossip-incoming.ts';
import { internalsOf } from '../patches/gossip-internals.ts';
import { repairGossip } from '../patches/gossip-repairs.ts';
import type { PeerBudgets } from '../peers/peer-budget.ts';
import { setNewest } from '../set-newest.ts';

/** Scores below which a peer gets no gossip, gets none of our own messages, or is ignored. */
export const scoreThresholds = {
  gossipThreshold: -100,
  publishThreshold: -200,
  graylistThreshold: -400,
  acceptPXThreshold: 1_000,
  opportunisticGraftThreshold: 1,
} as const;

/**
 * The score parameters of a topic.
 *
 * With the library's defaults, an invalid message is forgotten within seconds and outweighed by
 * time in the mesh. Here a peer is ignored after five invalid messages, and recovers after a minute
 * of good behaviour.
 */
const topicScore = {
  topicWeight: 1,
  timeInMeshWeight: 0.0033,
  timeInMeshQuantum: 1_000,
  timeInMeshCap: 300,
  firstMessageDeliveriesWeight: 0.1,
  firstMessageDeliveriesDecay: 0.95,
  firstMessageDeliveriesCap: 50,
  meshMessageDeliveriesWeight: 0,
  meshFailurePenaltyWeight: 0,
  invalidMessageDeliveriesWeight: -20,
  invalidMessageDeliveriesDecay: 0.99,
} as const;

/**
 * Number of invalid messages after which a peer is ignored, milliseconds until one is forgiven, and
 * number of peers that are counted.
 */
const falseCountMax = 5;
const forgiveMs = 12_000;
const countedPeerCountMax = 4_096;

/** The size of the mesh: how many peers get a message directly, with minimum and maximum. */
export type MeshShape = Readonly<Record<'D' | 'Dlo' | 'Dhi' | 'Dout' | 'Dscore' | 'Dlazy', number>>;

/** Mesh sizes by the maximum number of peers, in ascending order. */
const meshShapes: readonly (readonly [peersMax: number, shape: MeshShape])[] = [
  [16, { D: 3, Dlo: 3, Dhi: 5, Dout: 1, Dscore: 2, Dlazy: 3 }],
  [64, { D: 4, Dlo: 3, Dhi: 7, Dout: 1, Dscore: 2, Dlazy: 4 }],
  [Infinity, { D: 6, Dlo: 4, Dhi: 12, Dout: 2, Dscore: 4, Dlazy: 6 }],
];

/**
 * The mesh size for a number of connected peers.
 *
 * Every node gets each message about D times. In a small network, where three peers reach everyone
 * within two hops, more copies are a waste. If the peers of the mesh fail, lazy gossip delivers a
 * message within two seconds, and repeated announcements are sent again.
 * @see spec/protocol/network.md W35
 */
export function meshShape(peerCount: number): MeshShape {
  return meshShapes.find(([peersMax]) => peerCount <= peersMax)![1];
}

/** The topic on which nodes announce whom they send to directly. Its messages are never relayed. */
const listTopic = (names: NetworkNames): string => names.topic('served' as Topic);

/** The topic of direct frames. A subscription tells peers that a node accepts them. */
const directTopic = (names: NetworkNames): string => names.topic('direct' as Topic);

/** Options of the gossip library for one network. @see spec/protocol/network.md W3, W5 */
export function gossipOptions(names: NetworkNames): Partial<GossipsubOpts> {
  const scored = Object.fromEntries(topics.map((name) => [names.topic(name), { ...topicScore }]));
  const allowedTopics = [...Object.keys(scored), listTopic(names), directTopic(names)];
  mark('W3');
  return {
    globalSignaturePolicy: StrictNoSign,
    allowedTopics,
    msgIdFn: (message) => messageId(message.topic, message.data),
    msgIdToStrFn: (id) => Buffer.from(id).toString('latin1'),
    seenTTL: seenMs,
    fallbackToFloodsub: false,
    ...meshShape(0),
    // One copy to each peer of the mesh, encoded once; `../patches/gossip-direct.ts` may choose all peers.
    floodPublish: false,
    batchPublish: true,
    mcacheGossip: lazyHeartbeatCount,
    idontwantMinDataSize: unwantedBytesMin,
    allowPublishToZeroTopicPeers: true,
    ignoreDuplicatePublishError: true,
    // For each version of the protocol. A stream that a newer one has replaced is still read.
    maxInboundStreams: 2,
    maxInboundDataLength: gossipFrameBytesMax,
    maxOutboundBufferSize: gossipQueueBytesMax,
    decodeRpcLimits: {
      maxSubscriptions: controlCountMax,
      maxControlMessages: controlCountMax,
      maxMessages: 5_000,
      maxIhaveMessageIDs: 5_000,
      maxIwantMessageIDs: 5_000,
      maxIdontwantMessageIDs: 512,
      maxPeerInfos: 16,
    },
    // One message after the other, so that the rest of a frame is dropped once its sender is banned.
    awaitRpcMessageHandler: true,
    // Each change of the mesh would rewrite a record of the peer store.
    tagMeshPeers: false,
    maxTopicBytesPerPeer: 64 * 1024,
    scoreThresholds,
    scoreParams: {
      IPColocationFactorWeight: 0,
      // It punishes late messages and late changes of the mesh, which our own pauses can cause.
      behaviourPenaltyWeight: 0,
      topics: scored as unknown as NonNullable<GossipsubOpts['scoreParams']['topics']>,
    },
  };
}

/** Running gossip. */
export type Gossip = {
  readonly publish: (topic: Topic, payload: Uint8Array) => void;
  readonly send: (peer: string, frame: Uint8Array) => boolean;
  /** Score of a peer: 0 for an unknown one, negative after invalid messages. */
  readonly score: (peer: string) => number;
  /** Whether the library has gossip streams with a peer in both directions. */
  readonly gossips: (peer: string) => boolean;
  /** Peers that get messages on a topic directly. */
  readonly mesh: (topic: Topic) => readonly string[];
  /** Adapts the mesh to the number of connected peers. */
  readonly fit: (peerCount: number) => void;
  /** Stops listening. */
  readonly stop: () => void;
};

/** A message of a valid size. Its key depends on its topic and its payload, but not on its tick. */
type Received = { readonly topic: Topic; readonly payload: Uint8Array; readonly key: string };

/**
 * Subscribes to all topics of a started host, and validates messages for the library.
 *
 * @param banPeer - Called when a peer has sent too many invalid messages. Its score shows the same,
 * but the library updates it only once a second.
 */
export function startGossip(
  pubsub: GossipSub,
  names: NetworkNames,
  handlers: Pick<NetworkHandlers, 'judge' | 'heard' | 'received'>,
  log: NetworkLog,
  banPeer: (peer: string) => void,
  budgets: Pick<PeerBudgets, 'spend' | 'accepted' | 'isPreferred'>,
): Gossip {
  // Passes the payload from the validator to the listener below, so that it is copied and validated
  // once.
  const accepted = new WeakMap<Message, Received>();
  const inside = internalsOf(pubsub);
  const direct = directTopic(names);
  const replays = replayLimit(budgets.isPreferred);
  const judge = judgeOf(handlers, log, banPeer);
  const listen = ({ detail }: CustomEvent<GossipsubMessage>): void => {
    const received = accepted.get(detail.msg);
    if (received === undefined) return;
    const { topic, payload, key } = received;
    // The library relays the message right after this listener returns, so our own processing comes
    // later.
    const sentMs = sentAt(detail.msg.data);
    const from = detail.propagationSource.toString();
    budgets.accepted();
    replays.count(from, key);
    queueMicrotask(() => handlers.heard(topic, payload, from, sentMs));
  };
  repairGossip(inside);
  screenGossip(inside, {
    spend: budgets.spend,
    directTopic: direct,
    takeDirectFrame: directFrameReceiver(handlers, log, banPeer, budgets.accepted),
    isExcessReplay: replays.isExceeded,
  });
  pubsub.addEventListener('gossipsub:message', listen);
  for (const topic of topics) {
    pubsub.topicValidators.set(names.topic(topic), (peer: PeerId, message: Message) => {
      const payload = unwrapMessage(message.data);
      const received = payload && { topic, payload, key: messageKey(message.topic, payload) };
      const result = judge(topic, received, peer.toString());
      if (result === TopicValidatorResult.Accept) accepted.set(message, received!);
      return result;
    });
    pubsub.subscribe(names.topic(topic));
  }
  const mayHear = (peer: string) => inside.getScore(peer) >= scoreThresholds.publishThreshold;
  const reviewPeers = gossipDirectly(inside, listTopic(names), mayHear);
  publishToPreferred(inside, mayHear, budgets.isPreferred);
  const publish = (topic: Topic, payload: Uint8Array): void => {
    if (payload.length > gossipBytesMax || payload.length === 0) {
      mark('W6');
      const detail = { topic, bytes: payload.length, bytesMax: gossipBytesMax };
      const error = new NetworkError({ code: 'NETWORK_MESSAGE_TOO_LARGE', ...detail });
      log({ kind: 'error', error });
      return;
    }
    // This fails only while the host stops. Gossip gives no guarantees, and important messages are
    // repeated.
    pubsub.publish(names.topic(topic), wrapMessage(Date.now(), payload)).catch(() => undefined);
  };
  const stop = (): void => {
    pubsub.removeEventListener('gossipsub:message', listen);
    pubsub.topicValidators.clear();
  };
  if (handlers.received !== undefined) pubsub.subscribe(direct);
  return {
    publish,
    send: (peer, data) =>
      inside.topics.get(direct)?.has(peer) === true &&
      inside.sendRpc(peer, { subscriptions: [], messages: [{ topic: direct, data }] }),
    score: (peer) => inside.getScore(peer),
    gossips: (peer) => inside.streamsInbound.has(peer) && inside.streamsOutbound.has(peer),
    mesh: (topic) => inside.getMeshPeers(names.topic(topic)),
    fit: (peerCount) => {
      mark('W35');
      // The library reads its options at each heartbeat.
      Object.assign(inside.opts, meshShape(peerCount));
      reviewPeers();
    },
    stop,
  };
}

/** Receives direct frames. They use the gossip streams, but bypass the library's caches. */
function directFrameReceiver(
  { received }: Pick<NetworkHandlers, 'received'>,
  log: NetworkLog,
  banPeer: (peer: string) => void,
  accepted: () => void,
): GossipChecks['takeDirectFrame'] {
  const countInvalid = invalidMessageCounter(banPeer);
  return (peer, data) => {
    try {
      const verdict = received?.(data, peer);
      if (verdict?.verdict === 'accept') accepted();
      if (verdict === undefined || verdict.verdict === 'accept') return;
      log({ kind: 'judged', topic: 'direct', peer, verdict: verdict.verdict, code: verdict.code });
      if (verdict.verdict === 'reject') countInvalid(peer, performance.now());
    } catch (cause) {
      const error = new NetworkError({ code: 'NETWORK_JUDGE_FAILED', topic: 'direct' }, cause);
      log({ kind: 'error', error });
    }
  };
}

type ReplayLimit = {
  readonly isExceeded: GossipChecks['isExcessReplay'];
  /** Call it for each accepted message. */
  readonly count: (peer: string, key: string) => void;
};

/**
 * A recorded message stays valid, and its relayed copies use the time of the seats' shares.
 * @see spec/protocol/network.md W8
 */
function replayLimit(isPreferred: PeerBudgets['isPreferred']): ReplayLimit {
  const known = recent<true>(repeatCountMax);
  const allowance = tokenBucket(replayRate);
  return {
    isExceeded: (peer, topic, data) =>
      allowance.left() < 1 &&
      !isPreferred(peer) &&
      known.get(messageKey(topic, data.subarray(tickBytes))) === true,
    count: (peer, key) => {
      if (known.get(key) && !isPreferred(peer)) allowance.spend(1);
      known.set(key, true);
    },
  };
}

/** Converts our verdicts to those of the library. */
function judgeOf(
  { judge }: Pick<NetworkHandlers, 'judge'>,
  log: NetworkLog,
  banPeer: (peer: string) => void,
): (topic: Topic, received: Received | null, peer: string) => TopicValidatorResult {
  const repeats = repeatWindow();
  const countInvalid = invalidMessageCounter(banPeer);
  const verdictOf = ({ topic, payload, key }: Received, peer: string): Verdict | null => {
    // A monotonic clock, so that changes of the system time do not affect the hold.
    if (repeats.isRepeat(key, performance.now())) {
      mark('W8');
      return null;
    }
    try {
      return judge(topic, payload, peer);
    } catch (cause) {
      // The library would hide the error, and the peer must not be penalized for our bug.
      log({
        kind: 'error',
        error: new NetworkError({ code: 'NETWORK_JUDGE_FAILED', topic }, cause),
      });
      return null;
    }
  };
  return (topic, received, peer) => {
    const verdict = received === null ? reject('NETWORK_MESSAGE_SIZE') : verdictOf(received, peer);
    if (verdict === null) return TopicValidatorResult.Ignore;
    if (verdict.verdict === 'accept') {
      mark('W9');
      return TopicValidatorResult.Accept;
    }
    log({ kind: 'judged', topic, peer, verdict: verdict.verdict, code: verdict.code });
    if (verdict.verdict === 'ignore') {
      mark('W10');
      return TopicValidatorResult.Ignore;
    }
    mark('W11');
    if (received !== null) repeats.forget(received.key);
    countInvalid(peer, performance.now());
    return TopicValidatorResult.Reject;
  };
}

/** Counts invalid messages per peer. One is forgiven every `forgiveMs`. */
function invalidMessageCounter(
  banPeer: (peer: string) => void,
): (peer: string, nowMs: number) => void {
  const counts = new Map<string, { count: number; atMs: number }>();
  return (peer, nowMs) => {
    const last = counts.get(peer) ?? { count: 0, atMs: nowMs };
    const count = Math.max(0, last.count - (nowMs - last.atMs) / forgiveMs) + 1;
    setNewest(counts, peer, { count, atMs: nowMs }, countedPeerCountMax);
    if (count > falseCountMax) banPeer(peer);
  };
}

// Prefixes gossip with a timestamp, so that a rebroadcast gets a new message id.

/**
 * The encoded message: 8 bytes of tick, big-endian, then the payload.
 *
 * The tick is part of the message id. If two nodes announce the same payload in the same tick, it
 * is one message, which is relayed once. In a later tick it is a new message, which is relayed
 * again and so reaches peers that joined in between.
 * @see spec/protocol/network.md W4
 */
export function wrapMessage(nowMs: number, payload: Uint8Array): Uint8Array {
  const message = new Uint8Array(tickBytes + payload.length);
  new DataView(message.buffer).setBigUint64(0, BigInt(Math.floor(nowMs / repeatMs)));
  message.set(payload, tickBytes);
  mark('W4');
  return message;
}

/** A copy of the payload, or null for an invalid message. */
export function unwrapMessage(message: Uint8Array): Uint8Array | null {
  if (message.length <= tickBytes || message.length > tickBytes + gossipBytesMax) {
    mark('W7');
    return null;
  }
  return new Uint8Array(message.subarray(tickBytes));
}

/** The tick of a message in milliseconds since 1970, by its publisher's clock. */
export function sentAt(message: Uint8Array): number {
  const { buffer, byteOffset } = message;
  return Number(new DataView(buffer, byteOffset).getBigUint64(0)) * repeatMs;
}

/**
 * The id of a message: SHA-256 over its topic and its bytes.
 *
 * It includes the topic: otherwise bytes that were refused on a wrong topic would count as already
 * seen on the right one.
 * @see spec/protocol/network.md W5
 */
export function messageId(topic: string, message: Uint8Array): Uint8Array {
  return Buffer.from(messageKey(topic, message), 'latin1');
}

/** The message id as a string, which is cheaper to compute. */
export function messageKey(topic: string, message: Uint8Array): string {
  mark('W5');
  return hash('sha256', Buffer.concat([Buffer.from(`${topic}\0`), message]), 'binary');
}

/** Remembers recently relayed payloads. */
export type RepeatWindow = {
  /** Whether this payload was relayed within the hold time. If not, records it. */
  readonly isRepeat: (key: string, nowMs: number) => boolean;
  /** Forgets a payload. */
  readonly forget: (key: string) => void;
};

/**
 * A sender can choose ticks freely and could flood the network with one payload under many ticks. So a
 * node relays equal payloads at most once per hold time, regardless of their tick.
 * @see spec/protocol/network.md W8
 */
export function repeatWindow(): RepeatWindow {
  // Ordered by time, oldest first; an entry is removed when its hold is over.
  const passed = new Map<string, number>();
  const isRepeat = (key: string, nowMs: number): boolean => {
    for (const [oldest, until] of passed) {
      if (until > nowMs && passed.size < repeatCountMax) break;
      passed.delete(oldest);
    }
    if (passed.has(key)) return true;
    passed.set(key, nowMs + repeatHoldMs);
    return false;
  };
  return { isRepeat, forget: (key) => passed.delete(key) };
}
