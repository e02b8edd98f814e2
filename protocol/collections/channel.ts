/** Exactly-once, in-order delivery over a channel that loses, duplicates and reorders packets. */
import { mark } from '../assert.ts';

/** The data that one end of a channel sends to the other. */
export type ChannelPacket<T> = {
  /** The number of messages that the packet's sender has delivered, as an acknowledgment. */
  readonly delivered: number;
  /** The zero-based sequence number of the first message. */
  readonly first: number;
  readonly messages: readonly T[];
};

/**
 * One end of a channel. It is plain data: store it together with the effects of the delivered messages.
 */
export type ChannelEnd<T> = {
  readonly delivered: number;
  readonly acknowledged: number;
  /** Messages that were sent but not yet acknowledged. */
  readonly pending: readonly T[];
};

const packetCountMax = 64;

/** The initial state of each end of a channel that delivers messages exactly once, in order. */
export const newChannel: ChannelEnd<never> = { delivered: 0, acknowledged: 0, pending: [] };

/** Queues messages for sending, and returns the new channel state. */
export function channelSend<T>(end: ChannelEnd<T>, ...messages: readonly T[]): ChannelEnd<T> {
  return { ...end, pending: [...end.pending, ...messages] };
}

/**
 * Builds the next packet for the other end of a channel.
 * Send this packet repeatedly while messages are pending, and after receiving a packet with messages.
 */
export function channelPacket<T>(end: ChannelEnd<T>): ChannelPacket<T> {
  const messages = end.pending.slice(0, packetCountMax);
  return { delivered: end.delivered, first: end.acknowledged, messages };
}

/** Processes a packet. Returns the new channel state and the messages to deliver, in order. */
export function channelReceive<T>(
  { delivered, acknowledged, pending }: ChannelEnd<T>,
  packet: ChannelPacket<T>,
): { readonly end: ChannelEnd<T>; readonly messages: readonly T[] } {
  mark('P22');
  const messages = packet.first > delivered ? [] : packet.messages.slice(delivered - packet.first);
  const done = Math.min(Math.max(packet.delivered - acknowledged, 0), pending.length);
  return {
    end: {
      delivered: delivered + messages.length,
      acknowledged: acknowledged + done,
      pending: pending.slice(done),
    },
    messages,
  };
}
