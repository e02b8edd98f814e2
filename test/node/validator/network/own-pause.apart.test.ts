// Goal: a pause of the node itself is never held against a peer, while a peer's own slowness is.
// Method: a simulated clock that can jump without running any timer, as after SIGSTOP. Each case has a
// twin in which the same time passes while the node is awake.
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { abortable } from '../../../../node/base/async.ts';
import { awakeMs, awakeTimeout, pauseMsMax } from '../../../../node/base/awake.ts';
import type { Network } from '../../../../node/base/interfaces.ts';
import { peerSelector } from '../../../../node/validator/network/fetch/peer-choice.ts';
import { standing } from '../../../../node/validator/network/fetch/peer-statistics.ts';
import { attackCostFactor, timeRates } from '../../../../node/validator/network/limits.ts';
import { timeShare } from '../../../../node/validator/network/peers/time-share.ts';
import { askPeers } from '../../../../node/validator/runtime/sync.ts';
import { syncResponseCodec } from '../../../../protocol/replica/wire.ts';

const spanMs = 12_000;
let skippedMs = 0;
let lateMs = 0;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'], now: 0 });
  // Each test begins long after the last one, whose timers are gone.
  skippedMs += 3_600_000;
  vi.spyOn(performance, 'now').mockImplementation(() => (lateMs || Date.now()) + skippedMs);
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

/** The timers that become due during a pause all run at its end. */
async function pause(): Promise<void> {
  lateMs = Date.now() + spanMs;
  await vi.advanceTimersByTimeAsync(spanMs);
  lateMs = 0;
}
const stayAwake = async (): Promise<void> => void (await vi.advanceTimersByTimeAsync(spanMs));

test('the clock counts idle time, but not a pause', async () => {
  const startMs = awakeMs();
  await stayAwake();
  expect(awakeMs() - startMs).toBe(spanMs);
  await pause();
  expect(awakeMs() - startMs).toBe(spanMs + pauseMsMax);
});

test('a timeout continues after a pause with the time that was left', async () => {
  const signal = awakeTimeout(5_000);
  await pause();
  await vi.advanceTimersByTimeAsync(5_000 - pauseMsMax - 10);
  expect(signal.aborted).toBe(false);
  await vi.advanceTimersByTimeAsync(5_000);
  expect(signal.aborted).toBe(true);
});

describe.each(Object.entries(timeRates))('the share of %s, during an attack', (_, rate) => {
  async function readsOnAfter(stepCount: number): Promise<boolean> {
    const share = timeShare(rate, () => attackCostFactor);
    share.schedule(() => {
      for (let step = 0; step < stepCount; step++) {
        skippedMs += spanMs / stepCount;
        awakeMs();
      }
    });
    const next = vi.fn();
    share.schedule(next);
    await new Promise(setImmediate);
    await vi.advanceTimersByTimeAsync(1);
    await new Promise(setImmediate);
    return next.mock.calls.length > 0;
  }

  test('reads on after a pause inside a read, but not after as much work', async () => {
    expect([await readsOnAfter(1), await readsOnAfter(1_000)]).toEqual([true, false]);
  });
});

describe.each([
  ['a pause', pause, false],
  ['a wait', stayAwake, true],
])('a peer whose answer is read after %s', (_, pass, isBlamed) => {
  test(`counts as slow with blobs: ${isBlamed}`, async () => {
    const known = standing();
    const answer = Promise.withResolvers<{ got: true }>();
    const options = { blob: 'x', blame: () => undefined, standing: known, hedgeMs: 400 };
    const { signal } = new AbortController();
    const found = peerSelector(() => ['peer'], options).seek(() => answer.promise, signal);
    await pass();
    expect(known.fault('peer', awakeMs()) > 0).toBe(isBlamed);
    answer.resolve({ got: true });
    await found;
    expect(known.typicalMs('peer')! > options.hedgeMs).toBe(isBlamed);
  });

  test(`is asked last for blocks: ${isBlamed}`, async () => {
    const asked: string[] = [];
    const arrival = Promise.withResolvers<void>();
    const network = {
      peers: () => ['peer', 'other'],
      // Other bytes keep arriving, so the peer is never silent.
      line: () => ({ receivedBytes: () => 1_000 * Date.now() }),
      request: async (peer: string, _protocol: string, _body: Uint8Array, signal: AbortSignal) => {
        asked.push(peer);
        await abortable(arrival.promise, signal);
        return syncResponseCodec.encode({ kind: 'final', blocks: [], certificate: null });
      },
    } as unknown as Network;
    const request = { kind: 'final', from: 1 } as const;
    const ask = () => askPeers(network, { kind: 'request', id: 1, prefer: 'peer', request });
    const first = ask();
    await pass();
    arrival.resolve();
    await first;
    await ask();
    expect(asked[2]).toBe(isBlamed ? 'other' : 'peer');
  });
});
