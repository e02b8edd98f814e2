/** Byte streams between peers: WebSockets, libp2p streams, and pipes within one program. */
import { CollectionError } from '../../../protocol/collections/error.ts';
import { poll } from '../../base/async.ts';
import { leavesUnencrypted } from '../../base/loopback.ts';
import type { ByteDuplex } from './link.ts';

/** Opens a connection. A peer calls it again whenever the connection ends. */
export type Dialer = (signal: AbortSignal) => Promise<ByteDuplex>;

const connectMsMax = 10_000;
/** A WebSocket cannot be paused, so it is closed if more than this many bytes are unread. */
const unreadBytesMax = 64 * 1024 * 1024;
const unsentBytesMax = 1024 * 1024;

/** The options of {@link webSocket}. */
export type WebSocketOptions = {
  /** Allows a token in a `ws:` URL of another computer. Use it only on a private network. */
  readonly allowHttpToken?: boolean | undefined;
};

/**
 * Creates a dialer that connects to a peer over WebSocket.
 * @throws CollectionError COLLECTION_UNREACHABLE if `url` is not a WebSocket URL, or would expose its token
 */
export function webSocket(url: string | URL, options: WebSocketOptions = {}): Dialer {
  // The query may hold a token.
  const shown = String(url).split('?')[0];
  if (!/^(ws|http)s?:\/\//i.test(String(url)) || !URL.canParse(String(url)))
    throw new CollectionError(
      'COLLECTION_UNREACHABLE',
      `${shown} is not a URL of the form ws://HOST:PORT`,
    );
  // A WebSocket URL cannot have a fragment, so a `#` must be part of a token.
  const address = String(url).replaceAll('#', '%23');
  if (/[?&]token=/.test(address) && options.allowHttpToken !== true && leavesUnencrypted(address))
    throw new CollectionError(
      'COLLECTION_UNREACHABLE',
      `the token would travel to ${shown} unencrypted; use wss:, or on a private network set allowHttpToken (for commands, ANWANSI_ALLOW_HTTP_TOKEN=1; for a node, collections.allow_http_token)`,
    );
  return (signal) =>
    new Promise((resolve, reject) => {
      const socket = new WebSocket(address);
      socket.binaryType = 'arraybuffer';
      let incoming: ReadableStreamDefaultController<Uint8Array>;
      const close = (): void => {
        clearTimeout(timer);
        signal.removeEventListener('abort', close);
        socket.onmessage = socket.onclose = socket.onerror = null;
        socket.close();
        const error = new CollectionError('COLLECTION_UNREACHABLE', `no connection to ${shown}`);
        incoming.error(error);
        reject(error);
      };
      const timer = setTimeout(close, connectMsMax);
      const readable = new ReadableStream<Uint8Array>(
        { start: (controller) => void (incoming = controller), cancel: close },
        { highWaterMark: unreadBytesMax, size: (bytes) => bytes.length + 256 },
      );
      const writable = new WritableStream<Uint8Array>({
        write: async (bytes) => {
          socket.send(bytes as Uint8Array<ArrayBuffer>);
          const isCongested = (): boolean =>
            socket.readyState === socket.OPEN && socket.bufferedAmount > unsentBytesMax;
          if (isCongested()) await poll(() => !isCongested() || undefined, { intervalMs: 10 });
        },
      });
      signal.addEventListener('abort', close);
      socket.onclose = socket.onerror = close;
      socket.onmessage = ({ data }) =>
        typeof data === 'string' || incoming.desiredSize! < 0
          ? close()
          : incoming.enqueue(new Uint8Array(data));
      socket.onopen = () => {
        clearTimeout(timer);
        resolve({ readable, writable });
      };
    });
}

/** The part of a libp2p 3 stream that is used here. */
export type Libp2pByteStream = AsyncIterable<{ subarray(): Uint8Array }> & {
  send(bytes: Uint8Array): boolean;
  onDrain(): Promise<void>;
  abort(error: Error): void;
};

/** Wraps a libp2p stream so that peers can replicate over it. */
export function libp2pStream(stream: Libp2pByteStream): ByteDuplex {
  return {
    readable: readableOf(stream, () => stream.abort(new Error('the peer closed the connection'))),
    writable: new WritableStream({
      write: (bytes) => (stream.send(bytes) ? undefined : stream.onDrain()),
    }),
  };
}

export function readableOf(
  source: AsyncIterable<{ subarray(): Uint8Array }>,
  cancel: () => unknown,
): ReadableStream<Uint8Array> {
  const chunks = source[Symbol.asyncIterator]();
  return new ReadableStream({
    pull: async (controller) => {
      const { done, value } = await chunks.next();
      if (done) controller.close();
      else controller.enqueue(value.subarray());
    },
    cancel: () => void cancel(),
  });
}

/** Two ends of one connection. */
export function duplexPair(): readonly [ByteDuplex, ByteDuplex] {
  const a = new TransformStream<Uint8Array, Uint8Array>();
  const b = new TransformStream<Uint8Array, Uint8Array>();
  return [
    { readable: a.readable, writable: b.writable },
    { readable: b.readable, writable: a.writable },
  ];
}
