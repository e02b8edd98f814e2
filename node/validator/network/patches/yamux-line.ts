/** Gives `../requests/line.ts` the pings and the partial frames of a Yamux connection. */
import type { Connection } from '@libp2p/interface';
import { awakeMs } from '../../../base/awake.ts';
import { patch } from './patches.ts';

/** Yamux counts its own pings and streams from 0, so it never reaches these ids. */
const ownIdMin = 2 ** 31;
const yamuxHeaderBytes = 12;

type Decoding = { readonly decoder: { readonly buffer: { readonly byteLength: number } } };

/** The private parts of Yamux that we use. It offers only one ping at a time, and hides partial frames. */
type YamuxInternals = Decoding & {
  readonly maConn: Decoding & EventTarget;
  readonly send: (frame: Uint8Array) => void;
  readonly sendPing: (id: number) => void;
  handlePingResponse: (id: number) => void;
};

/** Resolves to the round trip in milliseconds. It stays pending if the connection closes. */
export type Ping = () => Promise<number>;

export type YamuxLine = {
  readonly ping: Ping;
  /** The bytes of unfinished frames. An older node sends frames so large that one can take many seconds. */
  readonly partialBytes: () => number;
  readonly onData: (listener: () => void) => void;
  readonly sendPadding: (bytes: number) => void;
};

export function yamuxLine(connection: Connection): YamuxLine {
  const { muxer } = connection as unknown as { readonly muxer: YamuxInternals };
  return {
    ping: createPing(muxer),
    partialBytes: () => muxer.decoder.buffer.byteLength + muxer.maConn.decoder.buffer.byteLength,
    onData: (listener) => muxer.maConn.addEventListener('message', listener),
    sendPadding: (bytes) => muxer.send(padding(bytes)),
  };
}

function createPing(muxer: YamuxInternals): Ping {
  const waiting = new Map<number, () => void>();
  patch(
    muxer,
    'handlePingResponse',
    (handleOther) => (id) => (waiting.get(id >>> 0) ?? handleOther)(id),
  );
  let count = 0;
  return () =>
    new Promise((resolve) => {
      const id = ownIdMin + (count++ % ownIdMin);
      const sentMs = awakeMs();
      waiting.set(id, () => {
        waiting.delete(id);
        resolve(awakeMs() - sentMs);
      });
      try {
        muxer.sendPing(id);
      } catch {
        // The connection has closed, which its streams report.
      }
    });
}

/** A data frame for a stream that does not exist, which the peer discards. */
function padding(bytes: number): Uint8Array {
  const frame = Buffer.alloc(yamuxHeaderBytes + bytes);
  frame.writeUInt32BE(ownIdMin, 4);
  frame.writeUInt32BE(bytes, 8);
  return frame;
}
