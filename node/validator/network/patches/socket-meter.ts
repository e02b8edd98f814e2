/** Paces the reading of a socket, and measures the bytes that all layers above it hold for its peer. */
import type { Connection, MultiaddrConnection, Stream } from '@libp2p/interface';
import { mark } from '../../../../protocol/assert.ts';
import { smallStreamBytesMax } from '../limits.ts';
import { streamProtocols } from '../names.ts';
import type { TimeShare } from '../peers/time-share.ts';
import { repairByteLists } from './byte-lists.ts';
import { type FramePortions, framePortions, type PortionedMuxer } from './frame-portions.ts';
import { patch } from './patches.ts';

/** What it costs to keep a piece of data or a stream, apart from their bytes. */
const pieceOverheadBytes = 256;
const streamOverheadBytes = 20 * 1024;
/** A handshake is read in pieces of this size, because libp2p takes microseconds for each byte of it. */
const handshakePieceBytes = 1_024;

/** The private members of libp2p's classes that we use. socket-meter.whole.test.ts checks each of them. */
type ByteList = {
  readonly byteLength: number;
  readonly bufs: readonly Uint8Array[];
  readonly subarray: () => Uint8Array;
};
type WithDecoder = { readonly decoder: { readonly buffer: ByteList } };
type TcpConnection = MultiaddrConnection & {
  readonly socket: import('node:net').Socket;
  readonly readBuffer: ByteList;
  onData: (chunk: Uint8Array) => void;
};
type MuxedStream = Stream & { onData: (data: ByteList | Uint8Array) => void };
type Muxer = WithDecoder & {
  readonly maConn: WithDecoder & { readonly writeBufferLength: number };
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

/** The socket below a connection. */
export function socketOf(connection: Connection): MultiaddrConnection {
  return (connection as unknown as { readonly maConn: MultiaddrConnection }).maConn;
}

export function meterSocket(raw: MultiaddrConnection, hooks: MeterHooks): SocketMeter {
  const tcp = raw as TcpConnection;
  const deliver = tcp.onData.bind(tcp);
  const unread: Uint8Array[] = [];
  let muxer: Muxer | null = null;
  let portions: FramePortions | null = null;
  let handshakeBytes = 0;
  repairByteLists(tcp.readBuffer);

  const hasMore = (): boolean => unread.length > 0 || portions?.hasMore() === true;
  const readChunk = (chunk: Uint8Array): void => {
    const length = muxer === null ? Math.min(chunk.length, handshakePieceBytes) : chunk.length;
    if (length < chunk.length) unread.unshift(chunk.subarray(length));
    if (muxer === null) handshakeBytes += length + pieceOverheadBytes;
    if (portions === null) deliver(chunk.subarray(0, length));
    else portions.limit(() => deliver(chunk));
  };
  const read = (): void => {
    if (raw.status !== 'open' && raw.status !== 'closing') return;
    try {
      if (portions?.hasMore()) portions.next();
      else if (unread.length > 0) readChunk(unread.shift()!);
    } catch (cause) {
      raw.abort(cause as Error);
    }
    hooks.afterRead();
    if (hasMore()) hooks.share().schedule(read);
    else tcp.socket.resume();
  };
  patch(tcp, 'onData', () => (chunk) => {
    if (unread.push(chunk) === 1) hooks.share().schedule(read);
    if (!hasMore()) return;
    // TCP then slows the sender down, and nothing is lost.
    mark('W112');
    tcp.socket.pause();
  });

  return {
    heldBytes: () => {
      const unsent = tcp.socket.writableLength + raw.writeBufferLength;
      return (
        unsent + (muxer === null ? handshakeBytes : heldByMuxer(muxer) + portions!.heldBytes())
      );
    },
    follow: (connection) => {
      muxer = (connection as unknown as { readonly muxer: Muxer }).muxer;
      portions = framePortions(muxer as unknown as PortionedMuxer);
      muxer.streams.forEach(meterStream);
      patch(muxer, '_newStream', (create) => (...args) => {
        const stream = create(...args);
        meterStream(stream);
        if (stream.direction === 'inbound') hooks.onStream();
        return stream;
      });
    },
  };
}

/**
 * What each stream has delivered. Its reader may still hold all of that, unless it has said otherwise.
 * So a protocol of a library is bounded without our knowing how it buffers.
 */
const delivered = new WeakMap<object, { bytes: number; pieces: number }>();

/**
 * Tells the meter how much a stream's reader holds now.
 * @param bytes - Negative for an answer that we have requested, so that it is not held against the peer.
 */
export function setHeldBytes(stream: object, bytes: number): void {
  delivered.set(stream, { bytes, pieces: 0 });
}

/** Tells the meter that a stream's reader has passed on some bytes, and holds the rest. */
export function releaseBytes(stream: object, count: number): void {
  const held = delivered.get(stream);
  if (held === undefined) return;
  held.bytes -= count;
  held.pieces = Math.min(held.pieces, held.bytes);
}

function heldByReader(stream: object): number {
  const { bytes = 0, pieces = 0 } = delivered.get(stream) ?? {};
  return Math.max(0, bytes + pieceOverheadBytes * pieces);
}

function heldByMuxer({ decoder, maConn: secured, streams }: Muxer): number {
  let bytes = secured.writeBufferLength;
  for (const { buffer } of [decoder, secured.decoder])
    bytes += buffer.byteLength + pieceOverheadBytes * buffer.bufs.length;
  for (const stream of streams)
    bytes += streamOverheadBytes + stream.writeBufferLength + heldByReader(stream);
  return bytes;
}

function meterStream(stream: MuxedStream): void {
  patch(stream, 'onData', (deliver) => (data) => {
    const { bytes = 0, pieces = 0 } = delivered.get(stream) ?? {};
    delivered.set(stream, { bytes: bytes + data.byteLength, pieces: pieces + 1 });
    if (heldByReader(stream) > smallStreamBytesMax[stream.direction] && isSmall(stream))
      stream.abort(new Error('it sends more than its protocol needs'));
    else deliver(compact(data as ByteList));
  });
}

/**
 * Whether only short messages are expected. Negotiation is slow for each byte, and the handlers of
 * libraries keep their input for seconds after a stream has closed, where the meter cannot see it.
 */
function isSmall({ protocol, direction }: Stream): boolean {
  if (direction === 'outbound') return protocol === '';
  const [, family, , , suffix] = protocol.split('/');
  return family !== 'meshsub' && !streamProtocols.some((name) => name === suffix);
}

/** Copies data that is a small part of its packets, because it would keep all of them in memory. */
function compact(data: ByteList): ByteList | Uint8Array {
  let keptBytes = -pieceOverheadBytes;
  for (const { buffer } of data.bufs) keptBytes += buffer.byteLength + pieceOverheadBytes;
  return keptBytes > 2 * data.byteLength ? new Uint8Array(data.subarray()) : data;
}
