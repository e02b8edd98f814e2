/** A reliable channel over one that loses, doubles and reorders: each message once, in order. */
import { mark } from '../assert.ts';

export type ChannelPacket<T> = {
  /** How many messages its sender has delivered. */
  readonly delivered: number;
  /** The number of the first message, from 0. */
  readonly first: number;
  readonly messages: readonly T[];
};

/** One end. It is plain data: store it together with the effects of what it delivers. */
export type ChannelEnd<T> = {
  readonly delivered: number;
  readonly acknowledged: number;
  /** Sent, and not acknowledged. */
  readonly pending: readonly T[];
};

const packetCountMax = 64;

export const newChannel: ChannelEnd<never> = { delivered: 0, acknowledged: 0, pending: [] };

export function channelSend<T>(end: ChannelEnd<T>, ...messages: readonly T[]): ChannelEnd<T> {
  return { ...end, pending: [...end.pending, ...messages] };
}

/** To be sent again and again while messages are pending, and after each packet that brings some. */
export function channelPacket<T>(end: ChannelEnd<T>): ChannelPacket<T> {
  const messages = end.pending.slice(0, packetCountMax);
  return { delivered: end.delivered, first: end.acknowledged, messages };
}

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
