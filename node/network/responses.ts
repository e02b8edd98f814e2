/** Answers requests of peers, with limits for size, time and concurrency. */
import type { Libp2p, Stream } from '@libp2p/interface';
import { mark } from '../../protocol/assert.ts';
import { ProtocolError } from '../../protocol/errors.ts';
import { abortable, type Deadline, deadline, type Semaphore, semaphore } from '../base/async.ts';
import type { NetworkHandlers, StreamProtocol } from '../base/interfaces.ts';
import {
  answerCountMax,
  answerCountPerPeerMax,
  answerMsMax,
  idleAnswererMs,
  inboundStreamCountMax,
  type NetworkNames,
  reasonBytesMax,
  requestBytesMax,
  requestReadMsMax,
  responseBaseMs,
  responseBytesMax,
  responseBytesPerMsMin,
  streamProtocols,
} from './limits.ts';
import { answered, type Frames, framesOf, refused } from './requests.ts';

type AnswerRequest = NetworkHandlers['answer'];

/** Registers a network's request handlers on a host before it starts. Returns a function to stop them. */
export async function registerAnswers(
  host: Libp2p,
  names: NetworkNames,
  answer: AnswerRequest,
): Promise<() => void> {
  const served = new Set<Stream>();
  const slots = answerPlaces();
  const serveOne = async (
    protocol: StreamProtocol,
    stream: Stream,
    peer: string,
  ): Promise<void> => {
    served.add(stream);
    try {
      await serve(stream, peer, slots, (body, sent) => answer(protocol, body, peer, sent));
    } catch (cause) {
      stream.abort(cause as Error);
    } finally {
      served.delete(stream);
    }
  };
  for (const protocol of streamProtocols) {
    await host.handle(
      names.protocol(protocol),
      // Not awaited: a stream serves many requests, and handles its own failures.
      (stream, connection) => void serveOne(protocol, stream, connection.remotePeer.toString()),
      {
        maxInboundStreams: inboundStreamCountMax,
        maxOutboundStreams: inboundStreamCountMax,
      },
    );
  }
  return () => {
    for (const stream of served) stream.abort(new Error('stopped'));
  };
}

/** Serves one stream until the peer closes it, breaks the protocol, or is idle for too long. */
async function serve(
  stream: Stream,
  peer: string,
  slots: AnswerPlaces,
  answer: (body: Uint8Array, sent: Promise<void>) => Promise<Uint8Array>,
): Promise<void> {
  const frames = framesOf(stream, requestBytesMax);
  stream.maxWriteBufferLength = responseBytesMax + 1_024;
  const timer = deadline();
  const abort = (): void => stream.abort(new Error(`${peer} took too long`));
  timer.signal.addEventListener('abort', abort, { once: true });
  try {
    for (;;) {
      const body = await readRequest(stream, frames, timer);
      if (body === null) break;
      timer.set(answerMsMax);
      const release = await slots(peer, timer.signal);
      const sent = Promise.withResolvers<void>();
      try {
        const frame = await answerFrame(() => answer(body, sent.promise), timer.signal);
        timer.set(responseBaseMs + frame.length / responseBytesPerMsMin);
        await frames.write(frame, { signal: timer.signal });
        await drained(stream, timer.signal);
        // The peer notices at the latest when it sends its next request.
        if (frame[0] === refused) break;
      } finally {
        release();
        sent.resolve();
      }
    }
    timer.set(responseBaseMs);
    await stream.close({ signal: timer.signal });
  } finally {
    timer.signal.removeEventListener('abort', abort);
    timer.clear();
  }
}

/** The next request; null if the peer has closed the stream between two requests. */
async function readRequest(
  stream: Stream,
  frames: Frames,
  timer: Deadline,
): Promise<Uint8Array | null> {
  // A request must arrive completely within a short time; between requests, a stream may be idle
  // for longer.
  const begun = (): void => timer.set(requestReadMsMax);
  timer.set(idleAnswererMs);
  stream.addEventListener('message', begun, { once: true });
  try {
    const body = await frames.read({ signal: timer.signal });
    mark('W12');
    return body.slice();
  } catch (cause) {
    mark('W13');
    const ended = (cause as Error).name === 'UnexpectedEOFError';
    if (ended && stream.status !== 'aborted' && stream.status !== 'reset') return null;
    throw cause;
  } finally {
    stream.removeEventListener('message', begun);
  }
}

/** A response frame: the answer, or the reason of a refusal. */
async function answerFrame(
  answer: () => Promise<Uint8Array>,
  signal: AbortSignal,
): Promise<Uint8Array> {
  try {
    const response = await abortable(answer(), signal);
    if (response.length > responseBytesMax) return refusalFrame('the answer is too long to send');
    const frame = new Uint8Array(1 + response.length);
    frame[0] = answered;
    frame.set(response, 1);
    return frame;
  } catch (error) {
    signal.throwIfAborted();
    // Peers get the code of an internal error, never its text.
    return refusalFrame(error instanceof ProtocolError ? error.code : 'it cannot be answered');
  }
}

function refusalFrame(reason: string): Uint8Array {
  const text = new TextEncoder().encode(reason).subarray(0, reasonBytesMax);
  const frame = new Uint8Array(1 + text.length);
  frame[0] = refused;
  frame.set(text, 1);
  return frame;
}

/** Waits until everything has been sent, before the next request is read. */
async function drained(stream: Stream, signal: AbortSignal): Promise<void> {
  while (stream.writeBufferLength > 0) {
    signal.throwIfAborted();
    if (stream.status !== 'open') throw new Error('the peer disconnected');
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        for (const event of ['idle', 'close'] as const) stream.removeEventListener(event, wake);
        signal.removeEventListener('abort', wake);
        resolve();
      };
      for (const event of ['idle', 'close'] as const) stream.addEventListener(event, wake);
      signal.addEventListener('abort', wake);
    });
  }
}

/**
 * Limits concurrent answers, per peer and in total. Resolves to a function that releases the slot.
 * Waiting streams are not read, which slows the peer down.
 */
type AnswerPlaces = (peer: string, signal: AbortSignal) => Promise<() => void>;

function answerPlaces(): AnswerPlaces {
  const all = semaphore(answerCountMax);
  const peers = new Map<string, Semaphore>();
  return async (peer, signal) => {
    const own = peers.get(peer) ?? semaphore(answerCountPerPeerMax);
    peers.set(peer, own);
    const held: (() => void)[] = [];
    const release = (): void => {
      for (const give of held.splice(0)) give();
      if (own.count() === 0) peers.delete(peer);
    };
    try {
      held.push(await own.take(signal));
      held.push(await all.take(signal));
      return release;
    } catch (error) {
      release();
      throw error;
    }
  };
}
