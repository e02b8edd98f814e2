/** Reduces packet count by batching flow control updates and the writes of each event loop turn. */
import type {
  ConnectionEncrypter,
  MessageStream,
  SecureConnectionOptions,
  SecuredConnection,
  StreamMuxerFactory,
} from '@libp2p/interface';
import { batchBytesMax, heldCreditBytesMax, heldCreditCountMax } from '../limits.ts';
import { patch } from './patches.ts';

/** A Yamux header: version 0, type, flags, stream, length; big-endian. */
const headerBytes = 12;
const windowUpdate = 1;

/**
 * Wraps a muxer so that it holds back small window updates.
 *
 * The library returns credit for each received frame at once, which costs a packet for every
 * packet. Here credit is held back until it is a quarter of the smallest window, so that senders
 * never have to wait.
 */
export function thrifty<C>(
  make: (components: C) => StreamMuxerFactory,
): (components: C) => StreamMuxerFactory {
  return (components) => {
    const inner = make(components);
    return {
      ...inner,
      createStreamMuxer: (connection) => {
        hold(connection);
        return inner.createStreamMuxer(connection);
      },
    };
  };
}

/** Wraps a connection so that it collects credit. */
function hold(connection: MessageStream): void {
  /** Credit of streams that was not sent yet, by stream number. */
  const held = new Map<number, number>();
  patch(connection, 'send', (send) => (data) => {
    if (data.byteLength !== headerBytes) return send(data);
    const header = data.subarray();
    const view = new DataView(header.buffer, header.byteOffset, headerBytes);
    const isGrant = header[0] === 0 && header[1] === windowUpdate && view.getUint16(2) === 0;
    if (!isGrant) return send(data);
    const stream = view.getUint32(4);
    const bytes = (held.get(stream) ?? 0) + view.getUint32(8);
    if (bytes < heldCreditBytesMax && held.size < heldCreditCountMax) {
      held.set(stream, bytes);
      return !connection.writableNeedsDrain;
    }
    held.delete(stream);
    const grant = new Uint8Array(header);
    new DataView(grant.buffer).setUint32(8, bytes);
    return send(grant);
  });
}

// Sends everything that was written in one turn of the event loop at once: fewer, larger packets.

/** The flushes to run at the end of this turn, and whether that is scheduled. */
const due = new Set<() => void>();
let isAwaited = false;

/**
 * Wraps an encrypter so that connections collect data until the end of the event loop turn, then
 * encrypt and send it at once.
 *
 * Gossip writes many small frames in one turn. Each would cost an encryption, two system calls and
 * a packet; together they cost that once. The busier the process, the more is collected.
 */
export function batching<C>(
  make: (components: C) => ConnectionEncrypter,
): (components: C) => ConnectionEncrypter {
  return (components) => {
    const inner = make(components);
    return {
      ...inner,
      secureInbound: secured(inner.secureInbound.bind(inner)),
      secureOutbound: secured(inner.secureOutbound.bind(inner)),
    };
  };
}

type Secure = (raw: MessageStream, options?: SecureConnectionOptions) => Promise<SecuredConnection>;

function secured(secure: Secure): Secure {
  return async (raw, options) => {
    // A ciphertext and its length prefix are two chunks, which the socket would send separately.
    patch(raw, 'send', (send) => (data) => send(data.subarray()));
    const result = await secure(raw, options);
    avoidEndError(result.connection);
    const flush = gather(result.connection);
    patch(raw, 'close', (close) => async (closing) => {
      flush();
      await close(closing);
    });
    return result;
  };
}

type FrameDecoder = { lengthDecoder: (data: { readonly length: number }) => number };

/**
 * The library throws a new error at the end of each packet, and its stack trace costs as much as
 * decrypting. Any length also ends its loop, because an empty buffer lacks even the prefix.
 */
function avoidEndError(connection: MessageStream): void {
  const { decoder } = connection as unknown as { readonly decoder: FrameDecoder };
  patch(decoder, 'lengthDecoder', (decode) => (data) => (data.length === 0 ? 0 : decode(data)));
}

/** Makes a connection collect its writes. Returns a function that sends them now. */
function gather(connection: MessageStream): () => void {
  const send = connection.send.bind(connection);
  let waiting: Uint8Array[] = [];
  let bytes = 0;
  const flush = (): void => {
    due.delete(flush);
    const all = waiting;
    waiting = [];
    bytes = 0;
    if (all.length === 0 || connection.status !== 'open') return;
    try {
      send(all.length === 1 ? all[0]! : Buffer.concat(all));
    } catch {
      // The connection closed in the meantime, which its owner knows; unsent data is lost.
    }
  };
  patch(connection, 'send', () => (data) => {
    // A connection that accepts no more data reports that itself.
    if (connection.status !== 'open') return send(data);
    waiting.push(data.subarray());
    bytes += data.byteLength;
    if (bytes >= batchBytesMax) flush();
    else {
      due.add(flush);
      if (!isAwaited) setImmediate(flushAll);
      isAwaited = true;
    }
    return !connection.writableNeedsDrain;
  });
  return flush;
}

function flushAll(): void {
  // Reset first, because data that is written during sending belongs to the next turn.
  isAwaited = false;
  for (const flush of [...due]) flush();
}
