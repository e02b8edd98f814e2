/** Adapts the number of concurrent requests to each peer to the speed of its answers. */
import { recent } from '../../../../protocol/lru.ts';
import { type Semaphore, semaphore } from '../../../base/async.ts';
import { awakeMs } from '../../../base/awake.ts';
import { connectionCountMax, outboundStreamCountMax } from '../limits.ts';

/** Two requests keep a slow line busy, and leave the peer room for our small requests. */
const requestCounts = { min: 2, first: 6, max: outboundStreamCountMax };
const answerMsTarget = 1_000;

export type RequestWindow = <T>(
  peer: string,
  signal: AbortSignal,
  request: () => Promise<T>,
) => Promise<T>;

type PeerWindow = { size: number; readonly slots: Semaphore };

function peerWindow(): PeerWindow {
  const window: PeerWindow = { size: requestCounts.first, slots: semaphore(() => window.size) };
  return window;
}

export function requestWindow(): RequestWindow {
  const windows = recent<PeerWindow>(2 * connectionCountMax);
  return async (peer, signal, request) => {
    const window = windows.get(peer) ?? peerWindow();
    windows.set(peer, window);
    const release = await window.slots.take(signal);
    const startMs = awakeMs();
    try {
      const answer = await request();
      const size = window.size + (awakeMs() - startMs < answerMsTarget ? 1 : -1);
      window.size = Math.min(Math.max(size, requestCounts.min), requestCounts.max);
      return answer;
    } catch (error) {
      // A peer whose slots are all taken drops slow answers.
      if (!signal.aborted) window.size = requestCounts.min;
      throw error;
    } finally {
      release();
    }
  };
}
