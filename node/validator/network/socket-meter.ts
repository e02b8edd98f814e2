/** Paces the reading of a socket, and measures the bytes that all layers above it hold for its peer. */
import type { Connection, MultiaddrConnection, Stream } from '@libp2p/interface';
import { mark } from '../../../protocol/assert.ts';
import { negotiationBytesMax } from './limits.ts';
import type { TimeShare } from './time-share.ts';

/** What it costs to keep a piece of data, apart from its bytes. */
const pieceOverheadBytes = 256;
/** A handshake is read in pieces of this size, because libp2p takes microseconds for each byte of it. */
const handshakePieceBytes = 1_024;

/** The private members of libp2p's classes that we use. socket-meter.test.ts checks each of them. */
type ByteList = {
  readonly byteLength: number;
  readonly bufs: readonly Uint8Array[];
  readonly subarray: () => Uint8Array;
};
type Decoding = { readonly decoder: { readonly buffer: ByteList } };
type TcpConnection = MultiaddrConnection & {
  readonly socket: import('node:net').Socket;
  onData: (chunk: Uint8Array) => void;
};
type MuxedStream = Stream & { onData: (data: ByteList | Uint8Array) => void };
type Muxer = Decoding & {
  readonly maConn: Decoding & { readonly writeBufferLength: number };
  readonly streams: readonly MuxedStream[];
  _newStream: (...args: unknown[]) => MuxedStream;
};

export type MeterHooks = {
  readonly share: () => TimeShare;
  readonly afterRead: () => void;
  /** Called when the peer opens a stream. */
  readonly onStream: () => void;
};

export type SocketMeter = {
  readonly heldBytes: () => number;
  /** Starts to measure the streams, when the handshake is complete. */
  readonly follow: (connection: Connection) => void;
};

export function meterSocket(raw: MultiaddrConnection, hooks: MeterHooks): SocketMeter {
  const tcp = raw as TcpConnection;
  const deliver = tcp.onData.bind(tcp);
  const unread: Uint8Array[] = [];
  let muxer: Muxer | null = null;
  let handshakeBytes = 0;

  const read = (): void => {
    const chunk = unread.shift()!;
    if (raw.status !== 'open' && raw.status !== 'closing') return;
    const length = muxer === null ? Math.min(chunk.length, handshakePieceBytes) : chunk.length;
    if (length < chunk.length) unread.unshift(chunk.subarray(length));
    if (muxer === null) handshakeBytes += length + pieceOverheadBytes;
    deliver(chunk.subarray(0, length));
    hooks.afterRead();
    if (unread.length > 0) hooks.share().schedule(read);
    else tcp.socket.resume();
  };
  tcp.onData = (chunk) => {
    if (unread.push(chunk) === 1) hooks.share().schedule(read);
    if (unread.length === 0) return;
    // TCP then slows the sender down, and nothing is lost.
    mark('W112');
    tcp.socket.pause();
  };

  return {
    heldBytes: () => {
      const unsent = tcp.socket.writableLength + raw.writeBufferLength;
      return unsent + (muxer === null ? handshakeBytes : heldByMuxer(muxer));
    },
    follow: (connection) => {
      muxer = (connection as unknown as { readonly muxer: Muxer }).muxer;
      const create = muxer._newStream.bind(muxer);
      muxer.streams.forEach(meterStream);
      muxer._newStream = (...args) => {
        const stream = create(...args);
        meterStream(stream);
        if (stream.direction === 'inbound') hooks.onStream();
        return stream;
      };
    },
  };
}

/**
 * What each stream has delivered. Its reader may still hold all of that, unless it has called
 * {@link setHeldBytes}. So a protocol of a library is bounded without our knowing how it buffers.
 */
const delivered = new WeakMap<object, number>();

/**
 * Tells the meter how much a stream's reader holds now.
 * @param bytes - Negative for an answer that we have requested, so that it is not held against the peer.
 */
export function setHeldBytes(stream: object, bytes: number): void {
  delivered.set(stream, bytes);
}

function heldByMuxer({ decoder, maConn: secured, streams }: Muxer): number {
  let bytes = secured.writeBufferLength;
  for (const { buffer } of [decoder, secured.decoder])
    bytes += buffer.byteLength + pieceOverheadBytes * buffer.bufs.length;
  for (const stream of streams)
    bytes += stream.writeBufferLength + Math.max(0, delivered.get(stream) ?? 0);
  return bytes;
}

function meterStream(stream: MuxedStream): void {
  const deliver = stream.onData.bind(stream);
  stream.onData = (data) => {
    const bytes = (delivered.get(stream) ?? 0) + data.byteLength + pieceOverheadBytes;
    delivered.set(stream, bytes);
    if (stream.protocol === '' && bytes > negotiationBytesMax)
      stream.abort(new Error('it names no protocol'));
    else deliver(compact(data as ByteList));
  };
}

/** Copies data that is a small part of its packets, because it would keep all of them in memory. */
function compact(data: ByteList): ByteList | Uint8Array {
  let keptBytes = -pieceOverheadBytes;
  for (const { buffer } of data.bufs) keptBytes += buffer.byteLength + pieceOverheadBytes;
  return keptBytes > 2 * data.byteLength ? new Uint8Array(data.subarray()) : data;
}
