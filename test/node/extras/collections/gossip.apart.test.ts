// Goal: gossip reaches all peers even if exchanges fail, and leaves no connection open.
// Method: real peers over pipes in virtual time, with seeded choices; fixed pairs are the control.
import { afterEach, expect, test, vi } from 'vitest';
import { gossip } from '../../../../node/extras/collections/gossip.ts';
import { type Dialer, duplexPair, latest } from '../../../../node/extras/collections/index.ts';
import { chance } from '../../../simulation/random.ts';
import { testPeer } from '../../../support/network/collection-peers.ts';

afterEach(() => void vi.useRealTimers());

test.each([
  [16, true],
  [8, false],
])(
  'gossip among %i real peers whose dials fail, hang or break; random partners: %s',
  async (count, isRandom) => {
    vi.useFakeTimers();
    const { below, percent } = chance(count, 'gossip');
    const peers = Array.from({ length: count }, () => testPeer());
    const all = peers.map((peer) => peer.collection('servers', latest));
    await Promise.all(all.map((one, at) => one.put(`${at}`, true)));
    const dialled = new Set<AbortSignal>();
    const dialers = peers.map(
      (peer): Dialer =>
        async (signal) => {
          dialled.add(signal);
          if (percent(20)) throw new Error('down');
          const [here, there] = duplexPair();
          if (percent(10)) return here;
          const { close } = peer.connect(there);
          if (percent(10)) close();
          return here;
        },
    );
    const running = peers.map((peer, at) =>
      gossip(peer, isRandom ? dialers.toSpliced(at, 1) : [dialers[at ^ 1]!], {
        random: () => below(1_000) / 1_000,
      }),
    );
    await vi.advanceTimersByTimeAsync(2 * Math.log2(count) * 1_000);
    const held = await Promise.all(all.map(async (one) => (await one.status()).entries));
    expect(held).toEqual(Array(count).fill(isRandom ? count : 2));
    // Exchanges do end: each peer has started one per round, and few are still open.
    expect(dialled.size).toBeGreaterThan(2 * count);
    expect([...dialled].filter(({ aborted }) => !aborted).length).toBeLessThanOrEqual(2 * count);
    await Promise.all(running.map(({ close, closed }) => [close(), closed][1]));
    expect([...dialled].every(({ aborted }) => aborted)).toBe(true);
  },
);
