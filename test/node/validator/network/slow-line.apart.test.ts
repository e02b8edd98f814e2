// Goal: pacing fills a line of any speed without a long queue, and slow transfers are never repeated.
// Method: models of lines, peers and servers under a simulated clock.

import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { abortable, wait } from '../../../../node/base/async.ts';
import type { Network, PeerLine } from '../../../../node/base/interfaces.ts';
import { createTransport } from '../../../../node/client/http/transport.ts';
import { withTransfer } from '../../../../node/client/jobs/deadlines.ts';
import { resumableWork } from '../../../../node/validator/api/resumable.ts';
import { NetworkError } from '../../../../node/validator/network/error.ts';
import { blobRequestCodec } from '../../../../node/validator/network/fetch/blob-codec.ts';
import { answerBlob, fetchBlob } from '../../../../node/validator/network/fetch/blob-fetch.ts';
import { requestWindow } from '../../../../node/validator/network/fetch/request-window.ts';
import { compress } from '../../../../node/validator/network/requests/compression.ts';
import {
  recentPingCount,
  restCheckCount,
  watchDistance,
} from '../../../../node/validator/network/requests/line.ts';
import { createPacer, queueMs } from '../../../../node/validator/network/requests/pacer.ts';
import { askPeers } from '../../../../node/validator/runtime/sync.ts';
import { uplinkMeter } from '../../../../node/validator/runtime/uplink.ts';
import type { Job } from '../../../../protocol/job/job.ts';
import { blobBlockBytes, slowItemMsMax } from '../../../../protocol/params.ts';
import { syncResponseCodec } from '../../../../protocol/replica/wire.ts';
import { openMemoryBlobs } from '../../../support/storage/memory-blobs.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

const { signal } = new AbortController();

/** The value or error code of work after a simulated time. */
async function outcomeAfter(ms: number, work: Promise<unknown>) {
  const outcome = work.catch(({ code }) => code);
  await vi.advanceTimersByTimeAsync(ms);
  return Promise.race([outcome, Promise.resolve('pending')]);
}

describe('pacing', () => {
  /** Three connections fill one line for 30 s. */
  async function fill(bytesPerMs: number, roundTripMs: () => number, isBlind = false) {
    const sent = [0, 0, 0];
    let freeMs = 0;
    let queueMsMax = 0;
    const queuedMs = () => Math.max(0, freeMs - performance.now());
    const ping = async () => {
      const ms = queuedMs() + roundTripMs();
      await wait(ms);
      return isBlind ? roundTripMs() : ms;
    };
    for (const at of sent.keys()) {
      const pacer = createPacer(ping);
      const write = (bytes: number) => {
        freeMs = performance.now() + queuedMs() + bytes / bytesPerMs;
        sent[at]! += bytes;
        if (performance.now() > 5_000) queueMsMax = Math.max(queueMsMax, queuedMs());
      };
      void (async () => {
        while (performance.now() < 30_000) await pacer.send(blobBlockBytes, write, signal);
      })();
    }
    await vi.advanceTimersByTimeAsync(30_000);
    return { queueMsMax, leastShare: (3 * Math.min(...sent)) / (30_000 * bytesPerMs) };
  }

  test.each([
    [250, 80],
    [625, 150],
    [6_250, 300],
  ])('fills %i bytes per ms at a round trip of %i ms, with a short queue', async (rate, ms) => {
    const { queueMsMax, leastShare } = await fill(rate, () => ms);
    expect(queueMsMax).toBeLessThan(4 * queueMs);
    expect(leastShare).toBeGreaterThan(0.6);
  });

  test('control: the queue grows if pings do not show it', async () => {
    expect((await fill(250, () => 80, true)).queueMsMax).toBeGreaterThan(5_000);
  });

  test('recovers when other traffic lengthens the round trip', async () => {
    const { leastShare } = await fill(625, () => (performance.now() < 1_000 ? 80 : 500));
    expect(leastShare).toBeGreaterThan(0.3);
  });
});

test('a peer becomes distant when its round trip grows, but not through a few late echoes', async () => {
  let echoes: number[] = [];
  const { check, isDistant } = watchDistance(async () => echoes.shift()!);
  const isDistantAfter = async (...times: number[]) => {
    echoes = times;
    for (let left = restCheckCount + times.length; left > 0 && echoes.length > 0; left--) {
      check(false);
      await vi.advanceTimersByTimeAsync(0);
    }
    expect(echoes).toEqual([]);
    return isDistant();
  };
  expect(await isDistantAfter(80)).toBe(true);
  expect(await isDistantAfter(1)).toBe(false);
  expect(await isDistantAfter(...Array(recentPingCount - 1).fill(80))).toBe(false);
  expect(await isDistantAfter(80)).toBe(true);
  expect(await isDistantAfter(1)).toBe(false);
});

test('a peer that never echoes gets a limited number of pings', () => {
  const ping = vi.fn(() => new Promise<number>(() => {}));
  const { check } = watchDistance(ping);
  for (let left = 1_000; left > 0; left--) check(true);
  expect(ping).toHaveBeenCalledTimes(recentPingCount);
});

test('a slow peer gets two requests at a time, and a fast one more than at first', async () => {
  const window = requestWindow();
  const runningAtStart = async (answerMs: number) => {
    let running = 0;
    const request = async () => {
      const count = ++running;
      await wait(answerMs);
      running -= 1;
      return count;
    };
    const all = Array.from({ length: 40 }, () => window(`${answerMs}`, signal, request));
    await vi.advanceTimersByTimeAsync(100_000);
    return (await Promise.all(all)).slice(20);
  };
  expect(Math.max(...(await runningAtStart(2_000)))).toBe(2);
  expect(Math.max(...(await runningAtStart(10)))).toBeGreaterThan(6);
});

test.each([
  [false, 20_000, false],
  [false, 250, true],
  [true, 20_000, true],
])('distant: %s, at %i bytes per ms, is compressed: %s', async (isDistant, rate, expected) => {
  const line = { isDistant: () => isDistant, bytesPerMs: () => rate };
  expect((await compress(new Uint8Array(10_000), line)) !== null).toBe(expected);
});

/** Peers whose bytes arrive all the time, and whose answers take the given times, one after another. */
function busyPeers(times: Record<string, number>, answer: (body: Uint8Array) => unknown) {
  const asked: string[] = [];
  const freeMs = new Map<string, number>();
  const request = async (peer: string, _: string, body: Uint8Array, stop: AbortSignal) => {
    asked.push(peer);
    freeMs.set(peer, Math.max(freeMs.get(peer) ?? 0, performance.now()) + times[peer]!);
    const late = () => new NetworkError({ code: 'NETWORK_TIMEOUT', peer, doing: 'it' });
    await abortable(wait(freeMs.get(peer)! - performance.now()), stop, late);
    return answer(body);
  };
  const line = () => ({ receivedBytes: () => 8 * performance.now() });
  const network = { peers: () => Object.keys(times), request, line } as unknown as Network;
  return { network, asked };
}

test('a repeated request for blocks joins the transfer, but one peer cannot hold it up', async () => {
  const empty = syncResponseCodec.encode({ kind: 'final', blocks: [], certificate: null });
  const { network, asked } = busyPeers({ slow: 600_000, other: 100 }, () => empty);
  const request = { kind: 'final', from: 1 } as const;
  for (const id of [0, 1, 2])
    await outcomeAfter(6_400, askPeers(network, { kind: 'request', id, prefer: 'slow', request }));
  expect(asked).toEqual(['slow']);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(asked).toEqual(['slow', 'other']);
});

describe('a blob', () => {
  async function fetchFrom(times: Record<string, number>, blocks: number, stalledMsMax?: number) {
    const source = openMemoryBlobs({ quotaBytes: 2 ** 30 });
    const store = openMemoryBlobs({ quotaBytes: 2 ** 30 });
    const cid = await source.put(new Uint8Array(blocks * blobBlockBytes));
    const { network, asked } = busyPeers(times, (body) => answerBlob(source, body));
    const limits = { bytesMax: 2 ** 30, stalledMsMax, signal };
    const fetching = fetchBlob({ network, store, cid, peers: network.peers, ...limits });
    return { error: await outcomeAfter(60_000, fetching), asked };
  }

  test('is asked of a second peer only if the first takes very long', async () => {
    expect(await fetchFrom({ slow: 8_000, other: 1 }, 1)).toEqual({ asked: ['slow'] });
    expect(await fetchFrom({ slow: 600_000, other: 1 }, 1)).toEqual({ asked: ['slow', 'other'] });
  });

  test('is asked of a peer again while another one sends very slowly', async () => {
    const source = openMemoryBlobs({ quotaBytes: 100 });
    const store = openMemoryBlobs({ quotaBytes: 100 });
    const cid = await source.put(Uint8Array.of(1));
    const { network } = busyPeers({ late: 1, slow: 600_000 }, (body) =>
      answerBlob(performance.now() < 15_000 ? store : source, body),
    );
    const fetching = fetchBlob({ network, store, cid, peers: network.peers, bytesMax: 1, signal });
    expect(await outcomeAfter(20_000, fetching)).toBeUndefined();
  });

  test('stalls only if no block arrives', async () => {
    expect((await fetchFrom({ slow: 5_000 }, 8, 20_000)).error).toBeUndefined();
    expect((await fetchFrom({ slow: 25_000 }, 8, 20_000)).error).toBe('NETWORK_BLOB_UNAVAILABLE');
  });
});

test('a fetch for a client continues while the client asks again, and no longer', async () => {
  const resume = resumableWork('it', 25_000);
  const work = vi.fn((stop: AbortSignal) => wait(60_000, stop).then(() => 'done'));
  const outcomes = [];
  for (let tries = 0; tries < 3; tries++)
    outcomes.push(await outcomeAfter(31_000, resume('a', signal, work)));
  expect(outcomes).toEqual(['API_TOO_SLOW', 'API_TOO_SLOW', 'done']);
  expect(work).toHaveBeenCalledOnce();
  await outcomeAfter(56_000, resume('a', signal, work));
  expect(work.mock.calls.map(([stop]) => stop.aborted)).toEqual([false, true]);
});

test.each([
  [true, 200],
  [false, 'CLIENT_TIMEOUT'],
])('an upload of five minutes, with a node that responds: %s', async (isAlive, outcome) => {
  const fetch = async (url: string) => {
    await wait(isAlive && url.endsWith('status') ? 100 : 300_000);
    return new Response('');
  };
  const { open } = createTransport({ url: 'http://127.0.0.1:1', fetch });
  const upload = open({ method: 'POST', path: 'v1/blobs', accept: '', body: new Uint8Array(2e6) });
  const status = upload.then((answer) => answer.status);
  expect(await outcomeAfter(301_000, status)).toBe(outcome);
});

describe('deadlines', () => {
  test.each([
    [[800, 400, 900], 400],
    [[800, 1, 900], 100],
    [[0, 700], 700],
    [[0], null],
  ])('seats that receive at %j give a rate of %s', async (rates, expected) => {
    const line = (peer: string) =>
      ({ isDistant: () => false, probe: async () => Number(peer) }) as unknown as PeerLine;
    const seats = new Map(rates.map((rate) => [`${rate}`, `${rate}`]));
    expect(await uplinkMeter({ line }, async () => seats)(1e6)).toBe(expected);
  });

  test.each([
    [null, 7],
    [250_000, 4_407],
    [1, slowItemMsMax],
  ])('at %s bytes per second, an item is declared to take %i ms', (bytesPerSecond, ms) => {
    const terms = { tier: 'exact', adversary: 'max', lossExponent: 9, spare: 0, subtasks: 1 };
    const job = { ...terms, input: { items: 10 }, slowItemMs: 7 } as unknown as Job;
    const transfer = { itemBytes: 1e7, programBytes: 1e6, bytesPerSecond };
    expect(withTransfer(job, transfer, 4).slowItemMs).toBe(ms);
  });
});

test('the blocks of a blob are requested once each, from all peers that have it', async () => {
  const quota = { quotaBytes: 32 * blobBlockBytes };
  const source = openMemoryBlobs(quota);
  const cid = await source.put(new Uint8Array(16 * blobBlockBytes));
  const asked: Record<string, number[]> = { a: [], b: [], c: [] };
  const request = async (peer: string, _protocol: string, body: Uint8Array) => {
    const wanted = blobRequestCodec.decode(body);
    if (wanted.kind === 'block') asked[peer]!.push(wanted.index);
    await wait(2);
    return answerBlob(source, body);
  };
  const store = openMemoryBlobs(quota);
  const peers = () => Object.keys(asked);
  await outcomeAfter(
    1_000,
    fetchBlob({
      network: { request } as never,
      store,
      cid,
      peers,
      signal,
      bytesMax: quota.quotaBytes,
    }),
  );
  expect(await store.has(cid)).toBe(true);
  expect(
    Object.values(asked)
      .flat()
      .sort((x, y) => x - y),
  ).toEqual([...Array(16).keys()]);
  for (const blocks of Object.values(asked)) expect(blocks.length).toBeGreaterThan(1);
});
