// Goal: a lane waits for a silent holder to return, but a silent stranger cannot delay it.
// Method: two fake peers without the data, one of them silent, and a clock that the test moves.
import { expect, onTestFinished, test, vi } from 'vitest';
import type { PeerLine } from '../../../../node/base/interfaces.ts';
import { holderAsker } from '../../../../node/validator/tables/ask-holders.ts';
import type { Hex } from '../../../../protocol/bytes.ts';

const keys = new Map([
  ['holder', 'aa' as Hex],
  ['stranger', 'bb' as Hex],
]);

test.each([
  ['holder', 0],
  ['stranger', 1],
])('a fetch with a silent %s', async (silent, earlyEndCount) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const line = (peer: string) =>
    ({ isSilent: () => peer === silent, isDistant: () => false }) as PeerLine;
  const ask = holderAsker(
    { peers: () => [...keys.keys()], request: vi.fn(), line },
    async () => keys,
  );
  const ended = vi.fn();
  void ask({
    holders: new Set([keys.get('holder')!]),
    fetchTimeoutMs: 2_000,
    waitsForPeers: true,
    signal: new AbortController().signal,
    size: 1,
    isDone: () => false,
    ask: async () => 0,
  }).then(ended);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(ended).toHaveBeenCalledTimes(earlyEndCount);
  await vi.advanceTimersByTimeAsync(20_000);
  expect(ended).toHaveBeenCalledTimes(1);
});
