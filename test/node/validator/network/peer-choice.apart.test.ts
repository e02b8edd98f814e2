// Goal: a silent, slow or lying peer delays one fetch only slightly, and later fetches not at all.
// Method: real libp2p hosts, one of which misbehaves. The tests count requests instead of measuring
// time. The control keeps no peer statistics between blobs and never hedges.

import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { wait } from '../../../../node/base/async.ts';
import type { NetworkHandlers } from '../../../../node/base/interfaces.ts';
import { NetworkError } from '../../../../node/validator/network/error.ts';
import { answerBlob, fetchBlob } from '../../../../node/validator/network/fetch/blob-fetch.ts';
import {
  type BlobPeers,
  peerSelector,
} from '../../../../node/validator/network/fetch/peer-choice.ts';
import {
  type PeerStatistics,
  standing,
} from '../../../../node/validator/network/fetch/peer-statistics.ts';
import type { Requests } from '../../../../node/validator/network/requests/silence.ts';
import { sameBytes, utf8 } from '../../../../protocol/bytes.ts';
import { accept } from '../../../../protocol/errors.ts';
import { blobBlockBytes } from '../../../../protocol/params.ts';
import { type MemoryBlobs, openMemoryBlobs } from '../../../support/storage/memory-blobs.ts';
import { eventually } from '../interfaces/network.ts';
import { type Ours, ours, soon } from './hosts.ts';

type Answer = (body: Uint8Array) => Promise<Uint8Array>;
type Giver = { readonly host: Ours; readonly store: MemoryBlobs; asked: number };

const never: Answer = () => new Promise(() => undefined);

/** A fetching host and the peers connected to it. Each peer answers from its store unless overridden. */
async function crowd(...manners: (Answer | null)[]) {
  const quiet: NetworkHandlers = {
    judge: () => accept,
    heard: () => undefined,
    answer: async (_protocol, body) => body,
  };
  const taker = await ours('taker');
  await taker.start(quiet);
  const givers: Giver[] = [];
  for (const [place, manner] of manners.entries()) {
    const host = await ours(`giver ${place}`);
    const giver: Giver = { host, store: openMemoryBlobs({ quotaBytes: 1 << 26 }), asked: 0 };
    const answer: NetworkHandlers['answer'] = (_protocol, body) => {
      giver.asked += 1;
      return manner === null ? answerBlob(giver.store, body) : manner(body);
    };
    await host.start({ ...quiet, answer });
    await taker.dial(host.addresses()[0]!);
    givers.push(giver);
  }
  await eventually('all are here', () => taker.peers().length === manners.length);
  const store = openMemoryBlobs({ quotaBytes: 1 << 26 });
  const blamed: string[] = [];
  const peers = (): string[] => givers.map(({ host }) => host.self);
  /** Puts a new blob into the store of every serving peer, and fetches it. */
  const take = async (seed: number, blocks: number): Promise<void> => {
    const bytes = new Uint8Array(blocks * blobBlockBytes - 9).fill(seed);
    for (let i = 0; i < bytes.length; i += 997) bytes[i] = (i * seed) & 255;
    const [cid] = await Promise.all(givers.map(({ store: one }) => one.put(bytes)));
    await fetchBlob({
      network: taker,
      store,
      cid: cid!,
      bytesMax: bytes.length,
      peers,
      signal: soon(),
      blame: (peer) => blamed.push(peer),
    });
    const held = await store.read(cid!);
    expect(held !== null && sameBytes(held, bytes)).toBe(true);
  };
  return { taker, givers, peers, take, blamed };
}

describe('fetching blobs', () => {
  test('asks a silent peer once and then avoids it, although the caller lists it first', async () => {
    const { givers, take } = await crowd(never, null, null);
    const [silent, ...good] = givers as [Giver, Giver, Giver];
    await take(1, 3);
    expect(silent.asked, 'the manifest').toBe(1);
    for (let seed = 2; seed <= 6; seed++) await take(seed, 3);
    // Normally it gets no further request. If this computer stalled and all peers seemed silent, it gets
    // a hedged request.
    expect(silent.asked, 'at most one hedge a blob').toBeLessThanOrEqual(6);
    expect(good.every(({ asked }) => asked > 1)).toBe(true);
  });

  test('fetches from a slow peer when no other peer delivers', async () => {
    const gates: (() => void)[] = [];
    const slow = await crowd(never, (body) => {
      const { store } = slow.givers[1]!;
      return new Promise((resolve) => gates.push(() => resolve(answerBlob(store, body))));
    });
    const timer = setInterval(() => gates.shift()?.(), 700);
    try {
      await slow.take(1, 1);
    } finally {
      clearInterval(timer);
    }
    expect(slow.givers.map(({ asked }) => asked)).toEqual([1, 1]);
  });

  test('blames a lying peer, and asks it last from then on', async () => {
    const { givers, take, blamed } = await crowd(async () => utf8('no answer at all'), null);
    for (let seed = 1; seed <= 4; seed++) await take(seed, 2);
    expect(new Set(blamed)).toEqual(new Set([givers[0]!.host.self]));
    expect(givers[0]!.asked, 'not for each of the twelve pieces').toBeLessThanOrEqual(4);
  });

  test('among equal peers, prefers the one that the caller lists first', async () => {
    const { givers, take } = await crowd(null, null, null);
    for (let seed = 1; seed <= 6; seed++) await take(seed, 1);
    const [first = 0, second = 0, third = 0] = givers.map(({ asked }) => asked);
    expect(first).toBeGreaterThan(second + third);
  });
});

describe('peer selection with and without statistics', () => {
  const forgetful: PeerStatistics = {
    ...standing(),
    fault: () => 0,
    succeeded: () => undefined,
    failed: () => undefined,
  };

  /** How often the silent peer is asked during six fetches, each with a new peer selector. */
  async function askedInVain(known: PeerStatistics, hedgeMs: number): Promise<number> {
    let overdue = new AbortController();
    const silent: Answer = (body) => {
      overdue.abort(); // Time out as soon as it is asked, however busy this computer is.
      return never(body);
    };
    const { taker, givers, peers } = await crowd(silent, async (body) => body);
    const body = utf8('?');
    for (let i = 0; i < 6; i++) {
      const one: BlobPeers = peerSelector(peers, {
        blob: `${i}`,
        blame: () => undefined,
        standing: known,
        hedgeMs,
      });
      const work = async (peer: string, { signal }: { signal: AbortSignal }) => {
        overdue = new AbortController();
        const either = AbortSignal.any([signal, overdue.signal]);
        return { got: await taker.request(peer, 'blob', body, either) };
      };
      expect(await one.seek(work, soon())).toEqual(body);
    }
    expect(givers[1]!.asked).toBe(6);
    return givers[0]!.asked;
  }

  test('a silent peer is asked once with statistics, and on every fetch without them', async () => {
    expect(await askedInVain(standing(), 20_000)).toBe(1);
    expect(await askedInVain(forgetful, Infinity)).toBe(6);
  });

  test('a winning hedge cancels the slower request, and only the slow peer is penalized', async () => {
    const known = standing();
    const ended: string[] = [];
    const one = peerSelector(() => ['slow', 'quick'], {
      blob: 'x',
      blame: () => undefined,
      standing: known,
      hedgeMs: 10,
    });
    const got = await one.seek(async (peer, { signal }) => {
      if (peer === 'quick') return { got: peer };
      await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }));
      ended.push(peer);
      throw new NetworkError({ code: 'NETWORK_TIMEOUT', peer, doing: 'blob' });
    }, soon());
    await eventually('the other is ended', () => ended.length === 1);
    expect(got).toBe('quick');
    expect(one.reasons(), 'to be overtaken is no reason').toEqual([]);
    expect(known.fault('slow', performance.now())).toBeGreaterThan(0.9);
    expect(known.fault('quick', performance.now())).toBe(0);
  });

  test('a peer that keeps sending data is not hedged, however long its answer takes', async () => {
    const asked: string[] = [];
    const one = peerSelector(() => ['long', 'other'], {
      blob: 'x',
      blame: () => undefined,
      standing: standing(),
      hedgeMs: 60,
    });
    await one.seek(async (peer, { alive }) => {
      asked.push(peer);
      for (let part = 0; part < 20; part++) {
        await wait(10);
        alive();
      }
      return { got: peer };
    }, soon());
    expect(asked).toEqual(['long']);
  });
});

describe('a blob that no peer has', () => {
  afterEach(() => vi.useRealTimers());

  type Manner = (round: number) => 'absent' | 'refuses' | 'silent' | 'gives';
  const absent: Manner = () => 'absent';

  /**
   * Runs one search per entry of `seconds`. Returns the longest time that the blob was reported absent.
   */
  async function toldMs(
    manners: readonly Manner[],
    { known = standing(), seconds = [9], asleepMs = 0 } = {},
  ): Promise<number> {
    vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
    const now = performance.now.bind(performance);
    let skippedMs = 0;
    performance.now = () => now() + skippedMs;
    let longestMs = 0;
    for (const each of seconds) {
      const one = peerSelector(() => [...manners.keys()].map(String), {
        ...{ blob: 'x', blame: () => undefined, standing: known, hedgeMs: 400 },
        absent: (ms) => {
          longestMs = Math.max(longestMs, ms);
        },
      });
      const stop = new AbortController();
      const sought = one.seek(async (peer, { round }) => {
        const manner = manners[Number(peer)]!(round);
        if (manner === 'absent') return 'absent';
        if (manner === 'gives') return { got: peer };
        const ms = manner === 'silent' ? 2_500 * 2 ** round : 0;
        await wait(ms);
        throw new NetworkError({ code: 'NETWORK_TIMEOUT', peer, doing: 'blob' });
      }, stop.signal);
      sought.catch(() => undefined);
      await vi.advanceTimersByTimeAsync(500);
      skippedMs += asleepMs;
      await vi.advanceTimersByTimeAsync(each * 1_000 - 500);
      stop.abort();
    }
    vi.useRealTimers();
    return longestMs;
  }

  test('is reported absent even if one peer refuses, is silent, or answers only sometimes', async () => {
    const fickle: Manner = (round) => (round % 2 === 0 ? 'refuses' : 'absent');
    const patient = (): PeerStatistics => ({ ...standing(), isMute: () => false });
    for (const [manner, seconds] of [
      [() => 'refuses', [9]],
      [() => 'silent', [9, 11]],
      [fickle, [9, 11]],
    ] as [Manner, number[]][]) {
      expect(await toldMs([absent, manner], { seconds })).toBeGreaterThan(7_000);
      expect(await toldMs([absent, manner], { seconds, known: patient() })).toBeLessThan(4_100);
    }
  });

  test('is not reported absent for long if a peer is only late, nor for time spent suspended', async () => {
    const late: Manner = (round) => (round < 5 ? 'refuses' : 'gives');
    expect(await toldMs([absent, late])).toBeLessThan(2_100);
    expect(await toldMs([() => 'refuses', () => 'silent'], { seconds: [60] })).toBe(0);
    const awake = await toldMs([absent], { seconds: [3] });
    expect(await toldMs([absent], { seconds: [3], asleepMs: 28_000 })).toBe(awake);
  });
});

test('an overloaded peer that alone has a blob is given more time, also for the later blocks', async () => {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const openStore = () => openMemoryBlobs({ quotaBytes: 1 << 26 });
  const source = openStore();
  const store = openStore();
  const blockCount = 12;
  const bytes = new Uint8Array(blockCount * blobBlockBytes).map((_, at) => at / blobBlockBytes);
  const cid = await source.put(bytes);
  let askedCount = 0;
  const request: Requests['request'] = async (peer, _protocol, body, signal) => {
    if (peer === 'idle') return answerBlob(store, body);
    askedCount += 1;
    await wait(12_000, signal);
    return answerBlob(source, body);
  };
  const fetched = fetchBlob({
    network: { request },
    store,
    cid,
    bytesMax: bytes.length,
    peers: () => ['overloaded', 'idle'],
    signal: new AbortController().signal,
    absentMsMax: 5_000,
  });
  await Promise.all([fetched, vi.advanceTimersByTimeAsync(600_000)]);
  expect(await store.has(cid)).toBe(true);
  // Only the manifest is asked for in vain, with the periods of 2.5, 5 and 10 s.
  expect(askedCount).toBe(3 + 1 + blockCount);
});

describe('peer statistics', () => {
  test('faults are capped, decay with time and shrink on success, and old peers are evicted', () => {
    const known = standing();
    for (let i = 0; i < 50; i++) known.failed('bad', 4, 0);
    expect(known.fault('bad', 0), 'however often').toBe(8);
    expect(known.fault('bad', 60_000)).toBeCloseTo(4);
    expect(known.fault('bad', 600_000)).toBeLessThan(0.01);
    known.failed('weak', 1, 0);
    expect(known.isProven('weak')).toBe(false);
    known.succeeded('weak', 100, 0);
    expect(known.fault('weak', 0)).toBe(0.25);
    expect([known.isProven('weak'), known.typicalMs('weak')]).toEqual([true, 100]);
    known.succeeded('weak', 200, 0);
    expect(known.typicalMs('weak')).toBeCloseTo(130);
    for (let i = 0; i < 1_024; i++) known.failed(`peer ${i}`, 1, 1);
    expect([known.fault('bad', 1), known.isProven('weak')], 'the oldest are forgotten').toEqual([
      0,
      false,
    ]);
  });
});
