/** Answers requests of peers, with limits for size, time and concurrency. */
import type { Connection, Libp2p, Stream } from '@libp2p/interface';
import { mark } from '../../../../protocol/assert.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { ProtocolError } from '../../../../protocol/errors.ts';
import { abortable, type Deadline } from '../../../base/async.ts';
import { awakeDeadline, awakeMs } from '../../../base/awake.ts';
import type { NetworkHandlers, StreamProtocol } from '../../../base/interfaces.ts';
import {
  answerMsMax,
  attestAnswerCountMax,
  idleAnswererMs,
  inboundStreamCountMax,
  reasonBytesMax,
  requestBytesMax,
  requestReadMsMax,
  responderSilenceMs,
  responseBaseMs,
  responseBytesMax,
  responseBytesPerMsMin,
  unpacedBytesMax,
} from '../limits.ts';
import { type NetworkNames, streamProtocols } from '../names.ts';
import { setHeldBytes } from '../patches/socket-meter.ts';
import type { PeerBudgets } from '../peers/peer-budget.ts';
import { type AnswerSlot, type AnswerSlots, answerSlots } from './answer-slots.ts';
import { compress, compressionSuffix } from './compression.ts';
import { type ConnectionLine, lineOf } from './line.ts';
import { answered, compressed, type Frames, framesOf, refused, responseFrame } from './requests.ts';
import { watchSilence } from './silence.ts';

/** A longer answer has waited for the disk, which is not the peer's doing. */
const syncChargeMsMax = 50;

type AnswerRequest = NetworkHandlers['answer'];

/** Registers a network's request handlers on a host before it starts. Returns a function to stop them. */
export async function registerAnswers(
  host: Libp2p,
  names: NetworkNames,
  answer: AnswerRequest,
  budgets: Pick<PeerBudgets, 'spend' | 'chargeStranger' | 'isPreferred'>,
): Promise<() => void> {
  const served = new Set<Stream>();
  // Strangers have slots of their own, so that they cannot keep a seat waiting.
  const ofPreferred = slotsByProtocol();
  const ofStrangers = slotsByProtocol();
  const serveOne = async (
    protocol: StreamProtocol,
    stream: Stream,
    connection: Connection,
  ): Promise<void> => {
    const peer = connection.remotePeer.toString();
    served.add(stream);
    try {
      await serve({
        stream,
        peer,
        admit: () => {
          if (!budgets.spend(peer, 1)) throw new Error(`${peer} is banned`);
          return (budgets.isPreferred(peer) ? ofPreferred : ofStrangers)(protocol);
        },
        line: lineOf(connection),
        answer: (body, sent) => {
          const startMs = awakeMs();
          return answer(protocol, body, peer, sent).finally(() => {
            // Reading blocks is all work, while other answers may mostly wait.
            if (protocol === 'sync')
              budgets.chargeStranger(peer, Math.min(awakeMs() - startMs, syncChargeMsMax));
          });
        },
      });
    } catch (cause) {
      stream.abort(cause as Error);
    } finally {
      served.delete(stream);
    }
  };
  for (const protocol of streamProtocols) {
    await host.handle(
      [names.protocol(protocol), names.protocol(protocol) + compressionSuffix],
      // Not awaited: a stream serves many requests, and handles its own failures.
      (stream, connection) => void serveOne(protocol, stream, connection),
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

function slotsByProtocol(): (protocol: StreamProtocol) => AnswerSlots {
  // A peer may need a block in order to vote, so blocks never wait for bulk data.
  // Attestations are unpaid and throttled, so nothing waits for them.
  const own = new Map([
    ['sync', answerSlots()],
    ['attest', answerSlots(attestAnswerCountMax)],
  ]);
  const others = answerSlots();
  return (protocol) => own.get(protocol) ?? others;
}

type ServedStream = {
  readonly stream: Stream;
  readonly peer: string;
  /** Charges a request to the peer's budget, and returns the slots in which it is answered. */
  readonly admit: () => AnswerSlots;
  readonly line: ConnectionLine;
  readonly answer: (body: Uint8Array, sent: Promise<void>) => Promise<Uint8Array>;
};

type PreparedResponse = { readonly kind: number; readonly content: Uint8Array };

/** Serves one stream until the peer closes it, breaks the protocol, or is idle for too long. */
async function serve(served: ServedStream): Promise<void> {
  const { stream, peer, answer } = served;
  const frames = framesOf(stream, requestBytesMax);
  const timer = awakeDeadline();
  const abort = (): void => stream.abort(new Error(`${peer} took too long`));
  timer.signal.addEventListener('abort', abort, { once: true });
  const closed = new AbortController();
  stream.addEventListener('close', () => closed.abort(), { once: true });
  try {
    for (;;) {
      const body = await readRequest(stream, frames, timer);
      if (body === null) break;
      timer.clear();
      setHeldBytes(stream, body.length);
      const slots = served.admit();
      const slot = await slots.take(peer, closed.signal);
      const sent = Promise.withResolvers<void>();
      try {
        // The slot is held even if the stream closes, because the work continues.
        timer.set(answerMsMax);
        const prepared = prepare(served, () => answer(body, sent.promise));
        const { kind, content } = await abortable(prepared, timer.signal);
        timer.clear();
        await send(served, slots, slot, responseFrame(kind, content), closed.signal);
        // The peer notices at the latest when it sends its next request.
        if (kind === refused) break;
      } finally {
        slot.release();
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

/** Sends a response at the pace of the line. A slow peer keeps its slot unless others wait for one. */
async function send(
  { stream, peer, line: { pacer } }: ServedStream,
  slots: AnswerSlots,
  { sending }: AnswerSlot,
  frame: Uint8Array,
  signal: AbortSignal,
): Promise<void> {
  const abort = (): void => stream.abort(new Error(`${peer} reads too slowly`));
  const dueMs = awakeMs() + responseBaseMs + frame.length / responseBytesPerMsMin;
  const isPaced = frame.length > unpacedBytesMax;
  const release = isPaced ? await sending.take(signal) : undefined;
  let at = 0;
  const write = (bytes: number): void => {
    stream.send(frame.subarray(at, at + bytes));
    at += bytes;
  };
  const isOverdue = (): boolean => awakeMs() > dueMs && slots.isContested();
  const progress = (): number => (isOverdue() ? 0 : pacer.confirmedBytes());
  const cancel = watchSilence(progress, responderSilenceMs, abort);
  try {
    while (at < frame.length) {
      if (isOverdue()) abort();
      if (isPaced) await pacer.send(frame.length - at, write, signal);
      else write(frame.length);
      await drained(stream, signal);
    }
  } finally {
    cancel();
    release?.();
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

async function prepare(
  { stream, line }: ServedStream,
  answer: () => Promise<Uint8Array>,
): Promise<PreparedResponse> {
  try {
    const content = await answer();
    if (content.length > responseBytesMax) return refusal('the answer is too long to send');
    const packed = stream.protocol.endsWith(compressionSuffix)
      ? await compress(content, line)
      : null;
    return packed === null ? { kind: answered, content } : { kind: compressed, content: packed };
  } catch (error) {
    // Peers get the code of an internal error, never its text.
    return refusal(error instanceof ProtocolError ? error.code : 'it cannot be answered');
  }
}

function refusal(reason: string): PreparedResponse {
  return { kind: refused, content: utf8(reason).subarray(0, reasonBytesMax) };
}

/** Waits until the stream has passed everything to the connection. */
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
