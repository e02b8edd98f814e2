/** Times out a transfer when its data stops arriving, however long the whole transfer takes. */

import { mark } from '../../../../protocol/assert.ts';
import { type AwakeTimer, awakeTimer } from '../../../base/async.ts';
import { awakeTimeout } from '../../../base/awake.ts';
import type { Network, StreamProtocol } from '../../../base/interfaces.ts';
import { NetworkError } from '../error.ts';
import { answerMsMax, transferBytesPerMsMin } from '../limits.ts';
import { isRoute } from './route.ts';

const queuedMsMax = 20_000;

export type Requests = Pick<Network, 'request' | 'line'>;

/** Calls `silent` once a count of bytes has almost stood still for `ms`. Returns a function to cancel. */
export function watchSilence(count: () => number, ms: number, silent: () => void): () => void {
  let timer: AwakeTimer;
  const watch = (before: number): void => {
    timer = awakeTimer(ms, () =>
      count() - before >= ms * transferBytesPerMsMin ? watch(count()) : silent(),
    );
  };
  watch(count());
  return () => timer.clear();
}

/** The bytes of all responses from a peer, because one response may wait behind the others. */
export function receivedFrom(network: Pick<Network, 'line'>, peer: string): number {
  return network.line?.(peer)?.receivedBytes() ?? 0;
}

/** A computer that has lost power or hangs keeps its connection for a while. */
export function isSilentPeer(network: Pick<Network, 'line'>, peer: string): boolean {
  return network.line?.(peer)?.isSilent?.() === true;
}

export type TransferLimits = {
  readonly silenceMs: number;
  readonly signal?: AbortSignal;
  readonly bytesMax?: number;
};

/**
 * Sends a request whose response may be large.
 * @throws NetworkError, with the code `NETWORK_TIMEOUT` if the peer is silent
 * @see spec/protocol/network.md W102
 */
export async function transfer(
  network: Requests,
  peer: string,
  protocol: StreamProtocol,
  body: Uint8Array,
  { silenceMs, signal, bytesMax }: TransferLimits,
): Promise<Uint8Array> {
  const silence = new AbortController();
  // A relay sends nothing until it has the whole answer.
  const ms = isRoute(peer) && network.line?.(peer) ? answerMsMax : silenceMs;
  const cancel = watchSilence(
    () => receivedFrom(network, peer),
    ms,
    () => {
      mark('W102');
      silence.abort();
    },
  );
  const either = signal ? AbortSignal.any([signal, silence.signal]) : silence.signal;
  try {
    return await network.request(peer, protocol, body, either, bytesMax);
  } catch (cause) {
    if (!silence.signal.aborted) throw cause;
    throw new NetworkError({ code: 'NETWORK_TIMEOUT', peer, doing: protocol }, cause);
  } finally {
    cancel();
  }
}

/** The limits for a short answer, which may have to wait behind the peer's bulk data. */
export function shortAnswer(silenceMs: number, signal?: AbortSignal): TransferLimits {
  const timeout = awakeTimeout(queuedMsMax);
  return { silenceMs, signal: signal ? AbortSignal.any([signal, timeout]) : timeout };
}
