/** The limits of the network layer, with their units, and the events that it reports. */
import { assert } from '../../../protocol/assert.ts';
import { blobBlockBytes, gossipBytesMax } from '../../../protocol/params.ts';
import { pauseMsMax } from '../../base/awake.ts';
import type { Topic } from '../../base/interfaces.ts';
import type { NetworkError } from './error.ts';

/** Bytes of the tick at the start of every gossip message. */
export const tickBytes = 8;
/** Length of a tick in milliseconds: the same payload can be published again in another tick. */
export const repeatMs = 1_000;
/** Milliseconds within which the same payload is relayed only once, whatever its tick. */
export const repeatHoldMs = 500;
/** Maximum number of relayed payloads that are remembered; the oldest are dropped first. */
export const repeatCountMax = 65_536;
/** The rate at which all strangers together can repeat payloads that a node has already accepted. */
export const replayRate = { perSecond: 32, burst: 1_024 } as const;
/** Milliseconds for which a message id is remembered. */
export const seenMs = 30_000;
/** Maximum number of remembered message ids, and of remembered scores of peers that have left. */
export const seenCountMax = 131_072;
export const scoredPeerCountMax = 4_096;
/** Maximum number of subscriptions in a gossip frame, and of its control entries of each kind. */
export const controlCountMax = 64;
/** The longest time for which a peer can ask to be left out of the mesh. */
export const backoffSecondsMax = 60;

/** Number of heartbeats (one second each) for which a message is announced to other peers. */
export const lazyHeartbeatCount = 2;
/** Minimum size of a message for which peers are told not to send it again. */
export const unwantedBytesMin = 4_096;
/** Maximum size of a gossip frame, which can contain several requested messages. */
export const gossipFrameBytesMax = 2 * 1024 * 1024;
/** Maximum size of the requested messages in one frame; the rest of the frame needs space too. */
export const gossipAnswerBytesMax = 1024 * 1024;
/** Maximum number of bytes that wait for a peer's gossip stream before it is closed. */
export const gossipQueueBytesMax = 8 * 1024 * 1024;

/**
 * Maximum number of bytes that are collected in one turn of the event loop before they are sent.
 */
export const batchBytesMax = 64 * 1024;
/**
 * Maximum flow control credit that is held back, and number of streams for which this is tracked.
 */
export const heldCreditBytesMax = 64 * 1024;
export const heldCreditCountMax = 4_096;

/** Bytes of one request, and of one response. */
export const requestBytesMax = 64 * 1024;
export const responseBytesMax = 8 * 1024 * 1024;
/** Maximum length of the reason for a refused request. */
export const reasonBytesMax = 256;
/** Maximum number of streams of one protocol with a peer, inbound and outbound. */
export const inboundStreamCountMax = 32;
export const outboundStreamCountMax = 16;
/** Maximum number of requests that wait for a stream to one peer. */
export const waitingCountMax = 256;
/** Maximum number of answers in progress, for one peer and for all. */
export const answerCountPerPeerMax = 8;
export const answerCountMax = 64;
/** Deadlines in milliseconds: for receiving a request, and for computing its answer. */
export const requestReadMsMax = 10_000;
export const answerMsMax = 30_000;
/** Requests on the stream `attest` have more slots, because they are small, and wait for their turn in them. */
export const attestAnswerCountMax = 512;
/** Milliseconds after which a response that makes no progress is abandoned. */
export const responderSilenceMs = 10_000;
/** A slower transfer counts as silent. */
export const transferBytesPerMsMin = 1;
/** The deadline for a response while other requests wait for its slot: a base, plus a time per byte. */
export const responseBaseMs = 5_000;
export const responseBytesPerMsMin = 256;
/** A response of at most this size is sent at once, ahead of bulk data. */
export const unpacedBytesMax = 2_048;
/** Milliseconds that an unused stream is kept open, by the client and by the server. */
export const idleAskerMs = 30_000;
export const idleAnswererMs = 60_000;

// The budget of a peer. The table in spec/protocol/network.md gives the reasons for these values.

/** Milliseconds of reading: for each preferred peer, for all strangers, and for handshakes at known addresses. */
export const timeRates = {
  preferred: { perSecond: 750, burst: 1_000 },
  strangers: { perSecond: 400, burst: 1_000 },
  knownHandshakes: { perSecond: 250, burst: 1_000 },
} as const;
/** While any peer is banned, the node is under attack, and the two common shares are divided by this. */
export const attackCostFactor = 4;
/** The burst of messages allows for a full gossip queue, which arrives at once after a pause. */
export const peerRates = {
  messages: { perSecond: 5_000, burst: 100_000 },
  streams: { perSecond: 500, burst: 4_000 },
} as const;
export const connectionCostInStreams = 100;
/** Maximum number of bytes held for one peer, and for all strangers and handshakes together. */
export const heldBytesMax = 32 * 1024 * 1024;
export const strangersHeldBytesMax = 128 * 1024 * 1024;
/** Maximum input of a stream that carries only short messages. An outbound one may be that of identify. */
export const smallStreamBytesMax = { inbound: 4_096, outbound: 24 * 1024 } as const;
/** Maximum number of inbound connections: in total, and of the strangers at one address. */
export const connectionCountMax = 256;
export const addressConnectionCountMax = 128;
/** Two peers that dial each other have two connections, and a restart can leave two dead ones. */
export const peerConnectionCountMax = 4;
/** Maximum number of inbound handshakes in progress. Known addresses have as many again for themselves. */
export const handshakeCountMax = 100;
/** Maximum number of new connections per second from one address. */
export const handshakesPerSecondMax = 20;
export const loopbackHandshakesPerSecondMax = 1_000;
/** Maximum number of addresses that are redialled forever. */
export const knownPeerCountMax = 1_024;
/** Milliseconds: timeout of one dial, first delay after a failure, maximum delay. */
export const dialMsMax = 5_000;
export const redialMsMin = 250;
export const redialMsMax = 15_000;
/**
 * Milliseconds before a peer of another network is disconnected, so that it can learn the reason.
 */
export const strangerMs = 500;
/** Milliseconds that the peer with the smaller id waits for the other one to dial. */
export const politeMs = 400;

/** Discovered peers: maximum number, and maximum number of addresses of each. */
export const foundPeerCountMax = 128;
export const foundAddressCountMax = 8;
/** Number of a peer's own addresses that are considered. A host with containers has dozens. */
export const advertisedCountMax = 64;
/** Maximum size of a stored address; a DNS name with a port and a peer id fits. */
export const addressBytesMax = 320;
/** Number of connections at which no more discovered peers are dialed. */
export const wantedPeerCountMax = 32;
/**
 * Milliseconds after which an unreachable discovered peer is dropped, and the maximum delay between
 * dials.
 */
export const foundMsMax = 600_000;
export const foundRedialMsMax = 60_000;
/** The same delay as `politeMs` for discovered peers: the other one may not know us yet. */
export const foundPoliteMs = 1_500;
/**
 * Milliseconds: delay from a new connection to a search, steady-state interval between searches, and
 * timeout of one search.
 */
export const searchSoonMs = 400;
export const searchMs = 30_000;
export const searchMsMax = 10_000;
/** Factor by which the pause between two searches grows. */
export const searchPauseFactor = 4;
/** Maximum number of peers in one answer of a search, and of bytes in all answers on a stream. */
export const namedPeerCountMax = 20;
export const searchBytesMax = 64 * 1024;
/** Maximum number of peers of other networks that are remembered. */
export const strangerCountMax = 64;

/**
 * Milliseconds between two checks of the watchdog, and number of consecutive failures before it
 * acts.
 */
export const watchMs = 1_000;
export const watchMissCountMax = 2;
/** Milliseconds that a new connection has to open its gossip streams. */
export const watchGraceMs = 5_000;
/** Duration of a ban in milliseconds, and maximum number of banned peers. */
export const banMs = 60_000;
export const banCountMax = 4_096;

assert(repeatHoldMs < repeatMs, 'what is published each tick is passed on each tick');
assert(gossipFrameBytesMax > 16 * (gossipBytesMax + tickBytes), 'a frame holds several messages');
assert(gossipQueueBytesMax > gossipFrameBytesMax, 'a whole frame may wait');
assert(
  heldBytesMax > gossipQueueBytesMax + 2 * responseBytesMax,
  'a slow line is within the budget',
);
assert(gossipAnswerBytesMax <= gossipFrameBytesMax / 2, 'ids of messages have room beside them');
assert(responseBytesMax > blobBlockBytes + 1_024, 'a response holds a block');
assert(
  Object.values(timeRates).every(({ burst }) => attackCostFactor * pauseMsMax <= burst),
  'a pause inside a read leaves no share in debt',
);
assert(idleAskerMs < idleAnswererMs, 'the asker lets go first, so no request meets a closed door');

/** Begins the reason of a refusal at the gate, because libp2p passes on only an error's message. */
export const closedPrefix = 'closed network: ';
export const notClosedReason = 'it is not closed; its operator must start it with --closed';
export const closedReason = 'it runs a closed network; members and guests must start with --closed';

// The events of a network.

/** The parts of a peer's budget whose excess closes a connection. */
export type BudgetLimit = 'bytes' | 'messages' | 'streams' | 'connections';

/** Events for logs and metrics. Peers are peer ids as text. */
export type NetworkEvent =
  | { readonly kind: 'listening'; readonly addresses: readonly string[] }
  | { readonly kind: 'connected' | 'disconnected'; readonly peer: string }
  | { readonly kind: 'unreachable'; readonly address: string; readonly reason: string }
  | { readonly kind: 'stranger'; readonly peer: string; readonly reason: string }
  | { readonly kind: 'banned'; readonly peer: string; readonly score: number }
  | {
      readonly kind: 'over-budget';
      /** Null during the handshake. */
      readonly peer: string | null;
      readonly address: string;
      readonly limit: BudgetLimit;
      readonly isBanned: boolean;
    }
  | { readonly kind: 'zombie'; readonly peer: string }
  | {
      readonly kind: 'judged';
      readonly topic: Topic | 'direct';
      readonly peer: string;
      readonly verdict: 'ignore' | 'reject';
      readonly code: string;
    }
  | { readonly kind: 'error'; readonly error: NetworkError };

export type NetworkLog = (event: NetworkEvent) => void;

/** A wanted peer that is not connected: its address, and the current reason. */
export type Unreachable = { readonly address: string; readonly reason: string };
