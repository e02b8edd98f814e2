/** Entry point of `anwansi/replicate/gossip`: exchanges entries with one random server per round. */
import { CollectionError } from '../../../protocol/collections/error.ts';
import { wait } from '../../base/async.ts';
import type { PeerConnection } from './connections.ts';
import type { LocalPeer } from './peer.ts';
import type { Dialer } from './transports.ts';

/** Maximum concurrent exchanges, so that a few stalled or busy servers do not hold up a round. */
const exchangeCountMax = 4;
/**
 * Limits an exchange, which never goes idle under constant writes. The next one continues from there.
 */
const exchangeRoundsMax = 60;
/** An exchange ends after an idle round or, on a slow link, after this many times its dial time. */
const quietDialsMin = 4;

/** The options of {@link gossip}. */
export type GossipOptions = {
  /** Default: 1,000. */
  readonly roundMs?: number | undefined;
  /** Default: `Math.random`. */
  readonly random?: () => number;
};

/**
 * Exchanges entries with one random server in each round.
 * Runs until it is closed, even if the peer is closed first. An unreachable server costs one round.
 * @throws CollectionError COLLECTION_DEFINITION if `roundMs` is out of range
 */
export function gossip(
  peer: Pick<LocalPeer, 'connect'>,
  servers: readonly Dialer[],
  { roundMs = 1_000, random = Math.random }: GossipOptions = {},
): PeerConnection {
  if (!(roundMs >= 1 && roundMs <= 86_400_000))
    throw new CollectionError(
      'COLLECTION_DEFINITION',
      'the gossip interval must be between 1 ms and one day',
    );
  const open = new Map<Dialer, { readonly end: AbortController; readonly ended: Promise<void> }>();
  const { promise: closed, resolve } = Promise.withResolvers<void>();
  const round = (): void => {
    const idle = servers.filter((dial) => !open.has(dial));
    if (idle.length === 0 || open.size >= exchangeCountMax) return;
    const dial = idle[Math.floor(random() * idle.length)]!;
    const end = new AbortController();
    const forget = (): void => {
      end.abort();
      open.delete(dial);
    };
    open.set(dial, { end, ended: exchange(peer, dial, roundMs, end.signal).then(forget, forget) });
  };
  const timer = setInterval(round, roundMs);
  round();
  return {
    closed,
    close: () => {
      clearInterval(timer);
      for (const { end } of open.values()) end.abort();
      void Promise.all([...open.values()].map(({ ended }) => ended)).then(() => resolve());
    },
  };
}

async function exchange(
  peer: Pick<LocalPeer, 'connect'>,
  dial: Dialer,
  roundMs: number,
  signal: AbortSignal,
): Promise<void> {
  const startMs = performance.now();
  const { readable, writable } = await dial(signal);
  let heardMs = performance.now();
  const quietMs = Math.max(roundMs, quietDialsMin * (heardMs - startMs));
  const endMs = heardMs + exchangeRoundsMax * quietMs;
  const watched = new TransformStream<Uint8Array, Uint8Array>({
    transform: (bytes, controller) => {
      heardMs = performance.now();
      controller.enqueue(bytes);
    },
  });
  const { close, closed } = peer.connect({ readable: readable.pipeThrough(watched), writable });
  const quiet = async (): Promise<void> => {
    for (let ms = quietMs; ms > 0; ms = Math.min(heardMs + quietMs, endMs) - performance.now())
      await wait(ms, signal);
  };
  await Promise.race([closed, quiet()]).finally(() => {
    close();
    return closed;
  });
}
