/** The checks that incoming gossip passes before the library stores or relays it. */
import { mark } from '../../../../protocol/assert.ts';
import { digestBytes } from '../../../../protocol/params.ts';
import { backoffSecondsMax } from '../limits.ts';
import type { EncodedFrames, GossipFrame, GossipInternals } from './gossip-internals.ts';
import { patch } from './patches.ts';
import { releaseBytes } from './socket-meter.ts';

/** This many announced ids count as one message. */
const idsPerMessage = 16;

export type GossipChecks = {
  /** Charges messages to the budget of a peer. Returns false if the peer is banned. */
  readonly spend: (peer: string, count: number) => boolean;
  readonly directTopic: string;
  readonly takeDirectFrame: (peer: string, data: Uint8Array) => void;
  /** Whether a stranger repeats an accepted payload, and the allowance for that is used up. */
  readonly isExcessReplay: (peer: string, topic: string, data: Uint8Array) => boolean;
};

/**
 * Installs all checks of incoming gossip. They run in the order of their numbers.
 * @see spec/protocol/network.md W8, W114, W117
 */
export function screenGossip(inside: GossipInternals, checks: GossipChecks): void {
  patch(inside, 'pipePeerReadStream', (read) => (from, stream) => {
    // 1. Bytes count as held for the peer until they have become a frame.
    stream.source = releasing(stream.source, stream.rawStream);
    // 2. The library limits the size of a frame, and the number of its entries.
    return read(from, stream);
  });

  patch(inside, 'handleReceivedRpc', (handle) => async (from, frame) => {
    const peer = from.toString();
    // 3. The library would make new records for a peer that it has removed, and never delete them.
    if (!inside.streamsInbound.has(peer)) return;
    // 4. Subscriptions and control entries are trimmed and charged.
    if (!checks.spend(peer, trimControl(frame))) return;
    // 5. The library drops the frames of a peer with a low score, and messages of unknown topics.
    await handle(from, frame);
  });

  patch(inside, 'handleReceivedMessage', (handle) => async (from, received) => {
    const peer = from.toString();
    const { data = new Uint8Array(0), ...message } = received;
    // 6. Every message is charged, even one that is dropped below.
    if (!checks.spend(peer, 1)) return;
    // 7. A direct frame is never cached or relayed. The copy lets go of the frame around it.
    if (message.topic === checks.directTopic)
      return checks.takeDirectFrame(peer, new Uint8Array(data));
    // 8. The library must not see a dropped replay, or it would take a seat's copy for a duplicate.
    if (checks.isExcessReplay(peer, message.topic, data)) return;
    // 9. The library rejects signed messages and those with an author, drops duplicates, and calls the
    // validator in `../gossip/gossip.ts`.
    await handle(from, { ...message, data: new Uint8Array(data) });
  });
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
