/** Makes Yamux handle its frames in small portions, because a time share cannot interrupt a read. */
import { patch } from './patches.ts';

/** The size of a portion. Each frame counts a little, and so does its data unless we have asked for it. */
const portionBytes = 16 * 1024;
const frameCostBytes = 64;
/** The flags FIN and RST, which belong to the last part of a frame. */
const endFlags = 4 | 8;

type FrameData = {
  readonly byteLength: number;
  readonly sublist: (from: number, to?: number) => FrameData;
};
type YamuxFrame = {
  readonly header: { readonly flag: number; readonly streamID: number; readonly length: number };
  readonly data?: FrameData;
};

/** The private members of Yamux that we use. */
export type PortionedMuxer = {
  readonly client: boolean;
  readonly decoder: { readonly buffer: FrameData; readFrame: () => YamuxFrame | undefined };
  readonly onData: (data: FrameData) => void;
};

export type FramePortions = {
  /** Calls `deliver`, and lets Yamux handle one portion of the frames that this completes. */
  readonly limit: (deliver: () => void) => void;
  /** Whether frames may be left over. */
  readonly hasMore: () => boolean;
  /** Handles the next portion. @throws if the peer has broken the rules of Yamux */
  readonly next: () => void;
  /** The size of a frame that has been handled in part. */
  readonly heldBytes: () => number;
};

/**
 * One packet can hold thousands of frames, and one frame megabytes of tiny gossip messages.
 * @see spec/protocol/network.md W112
 */
export function framePortions(muxer: PortionedMuxer): FramePortions {
  const { decoder } = muxer;
  let rest: YamuxFrame | undefined;
  let leftBytes = Infinity;
  let hasMore = false;

  patch(decoder, 'readFrame', (readFrame) => () => {
    hasMore = leftBytes <= 0;
    const frame = hasMore ? undefined : (rest ?? readFrame());
    if (frame === undefined) return undefined;
    const { header, data } = frame;
    const isInbound = muxer.client === (header.streamID % 2 === 0);
    const bytes = isInbound ? Math.min(data?.byteLength ?? 0, portionBytes) : 0;
    leftBytes -= frameCostBytes + bytes;
    rest = undefined;
    if (bytes < portionBytes || bytes === header.length) return frame;
    const part = (flag: number, from: number, to: number): YamuxFrame => ({
      header: { ...header, flag: header.flag & flag, length: to - from },
      data: data!.sublist(from, to),
    });
    rest = part(endFlags, bytes, header.length);
    return part(~endFlags, 0, bytes);
  });
  const limit: FramePortions['limit'] = (deliver) => {
    leftBytes = portionBytes;
    try {
      deliver();
    } finally {
      leftBytes = Infinity;
    }
  };
  return {
    limit,
    hasMore: () => hasMore,
    next: () => limit(() => muxer.onData(decoder.buffer.sublist(0, 0))),
    heldBytes: () => rest?.header.length ?? 0,
  };
}
