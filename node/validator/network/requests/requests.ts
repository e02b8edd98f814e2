/** Sends requests to peers over streams that are kept open, one at a time on each. */

import type { Connection, Libp2p, Stream } from '@libp2p/interface';
import { type LengthPrefixedStream, lpStream } from '@libp2p/utils';
import { mark } from '../../../../protocol/assert.ts';
import { type Semaphore, semaphore } from '../../../base/async.ts';
import type { StreamProtocol } from '../../../base/interfaces.ts';
import { NetworkError } from '../error.ts';
import {
  idleAskerMs,
  outboundStreamCountMax,
  reasonBytesMax,
  requestBytesMax,
  responseBytesMax,
  waitingCountMax,
} from '../limits.ts';
import type { NetworkNames } from '../names.ts';
import { setHeldBytes } from '../patches/socket-meter.ts';
import { compressionSuffix, expand } from './compression.ts';
import { lineOf } from './line.ts';

/** First byte of a response: an answer, the reason for a refusal, or a compressed answer follows. */
export const answered = 0;
export const refused = 1;
export const compressed = 2;

/** An open stream to a peer, which can be reused. */
type Kept = {
  readonly stream: Stream;
  readonly frames: Frames;
  /** The maximum frame size for the current response; 0 between requests. */
  readonly limit: { bytes: number };
  idleSinceMs: number;
};

/** Streams of one protocol to one peer, and the requests that wait for one. */
type Lane = { idle: Kept[]; readonly places: Semaphore };

/** Asks peers. */
export type Requester = {
  /** @throws {@link NetworkError} */
  readonly ask: (
    peer: string,
    protocol: StreamProtocol,
    body: Uint8Array,
    signal: AbortSignal,
    bytesMax?: number,
  ) => Promise<Uint8Array>;
  /** Closes idle streams. */
  readonly sweep: () => void;
  /** Aborts everything. */
  readonly stop: () => void;
};

type Lanes = Map<string, Lane>;

/** Sends requests to connected peers; never dials. */
export function createAsker(host: Libp2p, names: NetworkNames): Requester {
  const lanes: Lanes = new Map();
  const stopping = new AbortController();

  const ask: Requester['ask'] = async (
    peer,
    protocol,
    body,
    signal,
    bytesMax = responseBytesMax,
  ) => {
    if (stopping.signal.aborted) throw new NetworkError({ code: 'NETWORK_STOPPED' });
    if (body.length > requestBytesMax) {
      mark('W14');
      throw new NetworkError({
        code: 'NETWORK_TOO_LARGE',
        peer,
        what: 'request',
        bytesMax: requestBytesMax,
      });
    }
    const either = AbortSignal.any([signal, stopping.signal]);
    try {
      either.throwIfAborted();
      return await exchange(host, lanes, peer, names.protocol(protocol), body, either, bytesMax);
    } catch (cause) {
      if (stopping.signal.aborted) throw new NetworkError({ code: 'NETWORK_STOPPED' }, cause);
      if (signal.aborted) {
        mark('W17');
        throw new NetworkError({ code: 'NETWORK_TIMEOUT', peer, doing: protocol }, cause);
      }
      throw asNetworkError(peer, cause, bytesMax);
    }
  };

  const sweep = (): void => {
    const before = performance.now() - idleAskerMs;
    for (const [key, lane] of lanes) {
      const old = lane.idle.filter(({ idleSinceMs }) => idleSinceMs < before);
      lane.idle = lane.idle.filter(({ idleSinceMs }) => idleSinceMs >= before);
      for (const { stream } of old) stream.close().catch((cause: Error) => stream.abort(cause));
      if (lane.places.count() + lane.idle.length === 0) lanes.delete(key);
    }
  };

  const stop = (): void => {
    const error = new NetworkError({ code: 'NETWORK_STOPPED' });
    stopping.abort(error);
    for (const { idle } of lanes.values()) for (const { stream } of idle) stream.abort(error);
    lanes.clear();
  };

  return { ask, sweep, stop };
}

/** Sends one request and reads its response, reusing an open stream if there is one. */
async function exchange(
  host: Libp2p,
  lanes: Lanes,
  peer: string,
  name: string,
  body: Uint8Array,
  signal: AbortSignal,
  bytesMax: number,
): Promise<Uint8Array> {
  const key = `${name} ${peer}`;
  const lane = lanes.get(key) ?? { idle: [], places: semaphore(outboundStreamCountMax) };
  lanes.set(key, lane);
  for (;;) {
    if (lane.places.count() >= outboundStreamCountMax + waitingCountMax)
      throw new NetworkError({ code: 'NETWORK_BUSY', peer, waitingMax: waitingCountMax });
    const release = await lane.places.take(signal);
    let kept: Kept | null = takeIdle(lane);
    // Only the failure of a reused stream can be due to its age.
    const isOld = kept !== null;
    try {
      kept ??= await openStream(host, peer, name, signal);
      kept.limit.bytes = 1 + bytesMax;
      const response = await converse(kept, peer, body, signal);
      kept.idleSinceMs = performance.now();
      lane.idle.push(kept);
      return response;
    } catch (cause) {
      kept?.stream.abort(cause as Error);
      // The other side may have closed an idle stream just before we used it, which is not an
      // error.
      const again = isOld && !signal.aborted && !(cause instanceof NetworkError);
      if (!again) throw cause;
    } finally {
      release();
      if (lane.places.count() + lane.idle.length === 0) lanes.delete(key);
    }
  }
}

function takeIdle(lane: Lane): Kept | null {
  for (;;) {
    const kept = lane.idle.pop();
    if (kept === undefined) return null;
    const { stream } = kept;
    if (stream.status === 'open' && stream.remoteWriteStatus === 'writable') return kept;
    stream.abort(new Error('the stream closed while it was idle'));
  }
}

/** The open connection to a peer, or null. Both sides use the oldest one. */
export function connectionTo(host: Libp2p, peer: string): Connection | null {
  for (const connection of host.getConnections())
    if (connection.status === 'open' && connection.remotePeer.toString() === peer)
      return connection;
  return null;
}

async function openStream(
  host: Libp2p,
  peer: string,
  name: string,
  signal: AbortSignal,
): Promise<Kept> {
  const connection = connectionTo(host, peer);
  if (connection === null) throw new NetworkError({ code: 'NETWORK_PEER_UNKNOWN', peer });
  const stream = await connection.newStream([name + compressionSuffix, name], {
    signal,
    maxOutboundStreams: outboundStreamCountMax + 1,
  });
  const limit = { bytes: 1 + responseBytesMax };
  const frames = framesOf(stream, limit.bytes, limit);
  stream.addEventListener('message', ({ data }) => {
    lineOf(connection).countResponse(data.byteLength);
    // Otherwise a peer could fill the buffer of every idle stream.
    if (limit.bytes === 0) stream.abort(new Error(`${peer} sent bytes without a request`));
  });
  return { stream, frames, limit, idleSinceMs: 0 };
}

async function converse(
  { stream, frames, limit }: Kept,
  peer: string,
  body: Uint8Array,
  signal: AbortSignal,
): Promise<Uint8Array> {
  setHeldBytes(stream, -limit.bytes);
  await frames.write(body, { signal });
  const frame = await frames.read({ signal });
  setHeldBytes(stream, 0);
  const bytesMax = limit.bytes - 1;
  limit.bytes = 0;
  const kind = frame.byteLength > 0 ? frame.get(0) : refused;
  if (kind === compressed && stream.protocol.endsWith(compressionSuffix))
    return expand(frame.subarray(1), bytesMax).catch((cause: unknown) => {
      throw asNetworkError(peer, cause, bytesMax);
    });
  if (kind === answered) {
    mark('W15');
    return frame.slice(1);
  }
  mark('W16');
  const text = new TextDecoder().decode(frame.slice().subarray(1, 1 + reasonBytesMax));
  // The reason comes from a peer and is logged, so it is reduced to one printable line.
  const reason = text.replace(/[^\x20-\x7e]/g, '?') || 'no reason given';
  throw new NetworkError({ code: 'NETWORK_REFUSED', peer, reason });
}

const lengthErrors = ['InvalidDataLengthError', 'InvalidDataLengthLengthError', 'PrefixError'];

function asNetworkError(peer: string, cause: unknown, bytesMax: number): NetworkError {
  if (cause instanceof NetworkError) return cause;
  const { name, code, message } = cause as NodeJS.ErrnoException;
  if (lengthErrors.includes(name) || code === 'ERR_BUFFER_TOO_LARGE') {
    mark('W18');
    return new NetworkError({ code: 'NETWORK_TOO_LARGE', peer, what: 'response', bytesMax }, cause);
  }
  return new NetworkError({ code: 'NETWORK_CLOSED', peer, reason: message }, cause);
}

// Length-prefixed frames with a maximum size.

export type Frames = Pick<LengthPrefixedStream<Stream>, 'read' | 'write'>;

/** Maximum length of the prefix in bytes. Each byte holds seven bits, least significant first. */
const prefixBytesMax = 4;

/**
 * Frames of at most `bytesMax` bytes on a stream. The two sides take turns, so a read fails if bytes
 * follow its frame. They would stay in memory without counting toward the peer's budget.
 * @param limit - A lower limit that can change from frame to frame.
 */
export function framesOf(
  stream: Stream,
  bytesMax: number,
  limit: { readonly bytes: number } = { bytes: bytesMax },
): Frames {
  let unreadBytes = 0;
  stream.addEventListener('message', ({ data }) => (unreadBytes += data.byteLength));
  const frames = lpStream(stream, {
    maxDataLength: bytesMax,
    maxBufferSize: bytesMax + prefixBytesMax,
    lengthDecoder: (prefix) => {
      const length = decodeLength(prefix);
      if (length > limit.bytes) throw new PrefixError(`a frame has at most ${limit.bytes} bytes`);
      unreadBytes -= prefix.byteLength + length;
      return length;
    },
  });
  const read: Frames['read'] = async (options) => {
    const frame = await frames.read(options);
    if (unreadBytes > 0) throw new Error('it sent bytes out of turn');
    return frame;
  };
  return { read, write: frames.write };
}

/** A response with its length prefix, for a sender that writes it in chunks. */
export function responseFrame(kind: number, content: Uint8Array): Uint8Array {
  const prefix: number[] = [];
  let rest = 1 + content.length;
  for (; rest >= 128; rest >>>= 7) prefix.push((rest & 127) | 128);
  return Buffer.concat([Uint8Array.of(...prefix, rest, kind), content]);
}

/** The library limits the length of the prefix, but does not export its decoder. */
function decodeLength(prefix: { byteLength: number; get: (index: number) => number }): number {
  let length = 0;
  for (let i = 0; i < prefix.byteLength; i++) {
    const byte = prefix.get(i);
    length += (byte & 127) * 128 ** i;
    if (byte < 128) return length;
  }
  throw new RangeError('the length prefix is incomplete');
}

/** A length above the limit. The library keeps reading after a RangeError, but not after this error. */
export class PrefixError extends Error {
  override readonly name = 'PrefixError';
}
