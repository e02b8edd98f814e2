/** Charges gossip to the budget of its sender, and bounds what the gossip library keeps for later. */
import type { PeerId } from '@libp2p/interface';
import { mark } from '../../../protocol/assert.ts';
import { digestBytes } from '../../../protocol/params.ts';
import { backoffSecondsMax, scoredPeerCountMax, seenCountMax } from './limits.ts';
import type { PeerBudgets } from './peer-budget.ts';
import { releaseBytes } from './socket-meter.ts';

/** This many announced ids count as one message. */
const idsPerMessage = 16;

type EncodedFrames = AsyncIterable<{ readonly byteLength: number }>;
type IdList = { messageIDs: Uint8Array[] };
type GossipFrame = {
  readonly subscriptions: readonly unknown[];
  readonly control?: Record<'ihave' | 'iwant' | 'idontwant', readonly IdList[]> & {
    readonly graft: readonly unknown[];
    readonly prune: readonly { backoff?: number }[];
  };
};

/** The private members of the library that we use. gossip-bounds.test.ts checks each of them. */
export type GossipStores = EventTarget & {
  readonly streamsInbound: ReadonlyMap<string, { readonly rawStream: object }>;
  readonly seenCache: { readonly entries: Map<string, unknown> };
  readonly score: {
    readonly peerStats: ReadonlyMap<string, { readonly connected: boolean; expire: number }>;
    readonly deliveryRecords: {
      readonly records: Map<string, unknown>;
      readonly queue: { readonly shift: () => { readonly msgId: string } };
    };
    addIP: () => void;
  };
  pipePeerReadStream: (peer: PeerId, frames: EncodedFrames) => Promise<void>;
  handleReceivedRpc: (from: PeerId, frame: GossipFrame) => Promise<void>;
  handleReceivedMessage: (from: PeerId, message: unknown) => Promise<void>;
};

/** @see spec/protocol/network.md W117 */
export function boundGossip(inside: GossipStores, { spend }: Pick<PeerBudgets, 'spend'>): void {
  const pipe = inside.pipePeerReadStream.bind(inside);
  inside.pipePeerReadStream = (peer, frames) =>
    pipe(peer, releasing(frames, inside.streamsInbound.get(peer.toString())!.rawStream));

  const handleFrame = inside.handleReceivedRpc.bind(inside);
  inside.handleReceivedRpc = async (from, frame) => {
    const peer = from.toString();
    // The library would make new records for a peer that it has removed, and never delete them.
    if (inside.streamsInbound.has(peer) && spend(peer, trimControl(frame)))
      await handleFrame(from, frame);
  };
  const handleMessage = inside.handleReceivedMessage.bind(inside);
  inside.handleReceivedMessage = async (from, message) => {
    if (spend(from.toString(), 1)) await handleMessage(from, message);
  };

  // Scores do not depend on addresses here, and a peer could collect any number of them.
  inside.score.addIP = () => undefined;
  inside.addEventListener('gossipsub:heartbeat', () => trimStores(inside));
}

async function* releasing(frames: EncodedFrames, stream: object): EncodedFrames {
  for await (const frame of frames) {
    // The length prefix has seven bits in each byte.
    const prefixBytes = Math.ceil(frame.byteLength.toString(2).length / 7);
    releaseBytes(stream, prefixBytes + frame.byteLength);
    yield frame;
  }
}

/** Removes the values that the library would store unchecked. Returns the cost in messages. */
function trimControl({ subscriptions, control }: GossipFrame): number {
  if (control === undefined) return subscriptions.length;
  mark('W117');
  let count = subscriptions.length + control.graft.length + control.prune.length;
  for (const prune of control.prune)
    prune.backoff = Math.min(prune.backoff ?? 0, backoffSecondsMax);
  for (const list of [...control.ihave, ...control.iwant, ...control.idontwant]) {
    count += 1 + list.messageIDs.length / idsPerMessage;
    list.messageIDs = list.messageIDs.filter(({ length }) => length === digestBytes);
  }
  return count;
}

/** The library limits these by age only. The oldest entries go first. */
function trimStores({ seenCache: { entries }, score }: GossipStores): void {
  for (const id of entries.keys()) {
    if (entries.size <= seenCountMax) break;
    entries.delete(id);
  }
  const { records, queue } = score.deliveryRecords;
  while (records.size > seenCountMax) records.delete(queue.shift().msgId);
  const departed = [...score.peerStats.values()].filter(({ connected }) => !connected);
  for (const stats of departed.slice(0, -scoredPeerCountMax)) stats.expire = 0;
}
