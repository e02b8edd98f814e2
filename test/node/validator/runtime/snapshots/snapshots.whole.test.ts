// Goal: a store that comes from a snapshot, or was pruned, proves everything that a full store proves for
// the history that it claims. Neither a bad peer nor a crash at any write can damage it.
// Method: one chain with old, long and recent jobs. Receipts and proofs are compared byte for byte with
// those of a full store, after downloads from faulty peers and after a cut at every write batch.

import { mkdtemp, open, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { abortable } from '../../../../../node/base/async.ts';
import { type Bucket, buckets, type Store } from '../../../../../node/base/interfaces.ts';
import { NetworkError } from '../../../../../node/validator/network/error.ts';
import { makeReceipt, stateProofOf } from '../../../../../node/validator/runtime/receipts.ts';
import {
  type AskSnapshot,
  assemble,
} from '../../../../../node/validator/runtime/snapshots/assemble.ts';
import {
  checkSuccessor,
  type SnapshotEvent,
  snapshotCatchUp,
} from '../../../../../node/validator/runtime/snapshots/catch-up.ts';
import {
  exportSnapshot,
  importSnapshot,
} from '../../../../../node/validator/runtime/snapshots/file.ts';
import { installStaged } from '../../../../../node/validator/runtime/snapshots/install.ts';
import {
  peerSource,
  type SnapshotNetwork,
} from '../../../../../node/validator/runtime/snapshots/peers.ts';
import { snapshotServer } from '../../../../../node/validator/runtime/snapshots/serve.ts';
import { answerSync } from '../../../../../node/validator/runtime/sync.ts';
import type { Blobs } from '../../../../../node/validator/storage/blobs/blobs.ts';
import {
  pruneHistory,
  readHistoryStart,
} from '../../../../../node/validator/storage/chain/history-limit.ts';
import { readBlock } from '../../../../../node/validator/storage/chain/records.ts';
import { readKept } from '../../../../../node/validator/storage/chain/recovery.ts';
import { laneLeafCodec } from '../../../../../protocol/algebra/result.ts';
import { hex } from '../../../../../protocol/bytes.ts';
import { sha256, uint64 } from '../../../../../protocol/crypto/hash.ts';
import { jobId } from '../../../../../protocol/job/job.ts';
import { stateKeys } from '../../../../../protocol/ledger/state.ts';
import { blobCid, listBlob } from '../../../../../protocol/merkle/blob.ts';
import { mapUpdate } from '../../../../../protocol/merkle/map.ts';
import { nextRestoreWait, restoreStart } from '../../../../../protocol/replica/restore.ts';
import type { ReplicaState } from '../../../../../protocol/replica/state.ts';
import { syncRequestCodec } from '../../../../../protocol/replica/wire.ts';
import { checkManifest } from '../../../../../protocol/snapshot/manifest.ts';
import { readBlockPiece } from '../../../../../protocol/snapshot/recent-blocks.ts';
import { manifestPartCodec, snapshotRequestCodec } from '../../../../../protocol/snapshot/wire.ts';
import { hiddenWorld, smallProgram } from '../../../../support/ledger/world.ts';
import { linesElsewhere } from '../../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../../support/spec/lines.ts';
import { openMemoryStore } from '../../../../support/storage/memory-store.ts';
import {
  copySnapshot,
  genesisTrust,
  manifestOf,
  serving,
  storeBlocks,
} from '../../../../support/storage/stored-chain.ts';

reachEveryLine('sync', linesElsewhere('sync', [[10, 19]]));

const world = hiddenWorld(4);
const { rules, genesis } = world;
const { signal } = new AbortController();

function grow(height: number, isWorking = true): void {
  while (world.tip.header.height < height)
    world.block(isWorking ? world.due().map((signed) => ({ kind: 'statement', signed })) : [], {
      stepMs: 2_000,
    });
}
function order(
  signed = world.job(smallProgram, {
    slowItemMs: 10_000,
    input: { kind: 'generated', items: 200 },
  }),
): Uint8Array {
  expect(world.block([{ kind: 'job', signed }])).toEqual([]);
  return jobId(signed.job);
}
grow(1);
// A few large entries make a state of several pieces. The next block's root includes them.
const large = [1, 2, 3, 4].map((at) => ({ key: uint64(at), value: new Uint8Array(140_000) }));
world.chains[1] = { ...world.tip, map: mapUpdate(world.tip.map, large) };
grow(20);
const oldJob = order();
grow(250);
/** Open from long before the snapshot until after it. */
const longJob = order();
const snapshotHeight = 300;
grow(snapshotHeight + 5, false);
grow(330);
/** Anchored before the second snapshot, and ordered after it. */
const anchored = world.job(smallProgram);
grow(345);
const lateJob = order(anchored);
grow(360);

async function storeUpTo(height: number) {
  const store = openMemoryStore();
  await storeBlocks(world, store, 0, height);
  return store;
}
let full: Store;
let ask: AskSnapshot;
beforeAll(async () => {
  full = await storeUpTo(360);
  ask = serving(full, world.chains[snapshotHeight]!);
});

const tip = { genesis, chain: world.tip, certificate: world.certificate(360) };
function receipt(store: Store, job: Uint8Array): Promise<Uint8Array> {
  const stored = new Map([[hex(blobCid(smallProgram.program)), smallProgram.program]]);
  for (const { leaves, value } of world.pieces(job).lanes) {
    const list = listBlob(leaves.map((leaf) => laneLeafCodec.encode(leaf)));
    stored.set(hex(list.cid), list.bytes).set(hex(blobCid(value!)), value!);
  }
  const blobs = { read: async (cid: Uint8Array) => stored.get(hex(cid)) } as unknown as Blobs;
  return makeReceipt(job, { ...tip, store, blobs, fetch: async () => undefined });
}
const finalHeight = async (store: Store) =>
  (await readKept(store, 'memory')).final?.header.height ?? 0;

/** Applies the remaining blocks, and compares the store's proofs with those of the full store. */
async function expectEquivalent(store: Store, jobs = [longJob, lateJob]): Promise<void> {
  await storeBlocks(world, store, await finalHeight(store));
  for (const job of jobs) expect(await receipt(store, job)).toEqual(await receipt(full, job));
  const key = stateKeys.open();
  expect(await stateProofOf(key, { ...tip, store })).toEqual(
    await stateProofOf(key, { ...tip, store: full }),
  );
}

/** The store fails at its `count`th batch, as if the process had died. */
function cutAt(store: Store, count: number): Store {
  let written = 0;
  return {
    ...store,
    batch: (changes, options) =>
      written++ < count ? store.batch(changes, options) : Promise.reject(new Error('cut')),
  };
}
const wasCut = (work: Promise<unknown>) =>
  work.then(
    () => false,
    (error) => (error.message === 'cut' ? true : Promise.reject(error)),
  );

function networkOf(
  peers: Record<string, AskSnapshot>,
  reason = 'HISTORY_NOT_KEPT',
): SnapshotNetwork {
  return {
    peers: () => Object.keys(peers),
    request: (peer, protocol, body, aborted) =>
      protocol === 'sync'
        ? Promise.reject(new NetworkError({ code: 'NETWORK_REFUSED', peer, reason }))
        : abortable(peers[peer]!(snapshotRequestCodec.decode(body)), aborted),
  };
}
const flipped = (bytes: Uint8Array, at: number) =>
  bytes.map((byte, index) => (index === at ? byte ^ 1 : byte));
const notKept = { code: 'HISTORY_NOT_KEPT' };

test('a store from a snapshot has the open jobs, issues their receipts, and serves snapshots', async () => {
  const first = openMemoryStore();
  const second = openMemoryStore();
  await copySnapshot(ask, first, rules);
  const kept = await readKept(first, 'memory');
  const replayed = await readKept(await storeUpTo(snapshotHeight), 'memory');
  expect(kept.jobs).toHaveLength(1);
  expect({ ...kept, final: kept.final!.hash }).toEqual({
    ...replayed,
    final: replayed.final!.hash,
  });
  expect(await readBlock(first, 249)).toBeNull();
  expect(await first.range('snapshot', {})).toEqual([]);
  await expectEquivalent(first);
  await expect(receipt(first, oldJob)).rejects.toMatchObject(notKept);
  await copySnapshot(serving(first, world.chains[340]!), second, rules);
  await expectEquivalent(second, [lateJob]);
  const request = syncRequestCodec.encode({ kind: 'final', from: 5 });
  await expect(
    answerSync({ final: world.tip } as ReplicaState, second, request),
  ).rejects.toMatchObject(notKept);
});

test.each([true, false])(
  'a crash at any write leaves the old chain or the snapshot (power failure: %s)',
  async (isPowerCut) => {
    const heights = new Set<number>();
    for (let count = 0, isCut = true; isCut; count++) {
      const store = await storeUpTo(23);
      isCut = await wasCut(copySnapshot(ask, cutAt(store, count), rules));
      if (isPowerCut) store.loseUnsynced();
      await installStaged(store, rules, null);
      heights.add(await finalHeight(store));
      await copySnapshot(ask, store, rules);
      await expectEquivalent(store);
    }
    expect([...heights]).toEqual([23, snapshotHeight]);
  },
);

test('an interrupted download does not request its stored pieces again', async () => {
  const asked: string[] = [];
  const counting: AskSnapshot = (request) => {
    asked.push(request.kind);
    return request.kind === 'history' && !asked.slice(0, -1).includes('history')
      ? Promise.reject(new Error('cut'))
      : ask(request);
  };
  const store = openMemoryStore();
  expect(await wasCut(copySnapshot(counting, store, rules))).toBe(true);
  const before = asked.length;
  await copySnapshot(counting, store, rules);
  expect(asked.slice(before)).toEqual(['manifest', 'history']);
});

test('lying, silent, empty and vanished peers only delay a download', async () => {
  const manifest = await manifestOf(ask, rules);
  const faulty: Record<string, AskSnapshot> = {
    liar: async (request) => flipped(await ask(request), 40),
    silent: () => new Promise(() => undefined),
    empty: async () => new Uint8Array(0),
    gone: () => Promise.reject(new NetworkError({ code: 'NETWORK_PEER_UNKNOWN', peer: 'gone' })),
  };
  const liars: string[] = [];
  const from = (peers: typeof faulty, timeoutMs: number) =>
    assemble(
      manifest,
      rules,
      peerSource(networkOf(peers), { signal, timeoutMs, lied: (peer) => liars.push(peer) }),
    );
  const { hashes } = await from({ ...faulty, honest: ask }, 3_000);
  expect([hashes.length, liars]).toEqual([51, ['liar']]);
  await expect(from(faulty, 50)).rejects.toMatchObject({ code: 'SNAPSHOT_UNAVAILABLE' });
});

test('no byte of a manifest or of a block can be altered', async () => {
  const { bytes, sets } = await manifestOf(ask, rules);
  const trust = genesisTrust(rules);
  for (let at = 0; at < bytes.length; at++)
    expect(checkManifest(flipped(bytes, at), rules, trust, undefined), `byte ${at}`).toBeTypeOf(
      'string',
    );
  expect(checkManifest(bytes, rules, genesisTrust(hiddenWorld(4, 2).rules), undefined)).toMatch(
    /trust file/,
  );
  expect(checkManifest(bytes, rules, trust, genesis.timeMs - 3_600_000)).toMatch(/in the future/);
  const otherSeats = { ...world.chains[5]!.header, seatSetHash: sha256(uint64(0)) };
  expect(checkSuccessor(bytes, rules, trust, otherSeats)).toMatch(/do not succeed/);
  const request = {
    kind: 'blocks',
    hash: world.chains[251]!.hash,
    height: 251,
    lowest: 250,
  } as const;
  const blocks = await ask(request);
  expect(readBlockPiece(blocks, request, sets, rules)).toHaveLength(2);
  expect(readBlockPiece(blocks, { ...request, lowest: 251 }, sets, rules)).toBeNull();
  for (let at = 0; at < blocks.length; at++)
    expect(readBlockPiece(flipped(blocks, at), request, sets, rules), `byte ${at}`).toBeNull();
});

test.each([
  { height: 0, waitedMs: 0, expected: ['downloading', 'complete'] },
  { height: 100, waitedMs: 15_000, expected: [] },
  { height: 100, waitedMs: 31_000, expected: ['downloading', 'complete'] },
  { height: 100, waitedMs: 32_000, refusal: 'NETWORK_BUSY', expected: [] },
  { height: 290, waitedMs: 31_000, expected: [] },
])(
  'a node at height $height that has had no block for $waitedMs ms reports $expected',
  async ({ height, waitedMs, refusal, expected }) => {
    const events: SnapshotEvent['kind'][] = [];
    let nowMs = 0;
    const host = {
      trust: async () => genesisTrust(rules),
      takeDownloaded: () => null,
      report: ({ kind }: SnapshotEvent) => void events.push(kind),
    };
    const catchUp = snapshotCatchUp(
      { store: openMemoryStore(), rules, network: networkOf({ honest: ask }, refusal) },
      host,
      () => nowMs,
    );
    for (nowMs of [0, waitedMs]) await catchUp.beforeReplay(world.chains[height]!.header);
    await expect.poll(() => events, { timeout: 20_000 }).toEqual(expected);
  },
);

test.each(['the node reaches its height block by block', 'its time is up'])(
  'a download is abandoned when %s',
  async (cause) => {
    const timers = vi.spyOn(globalThis, 'setTimeout');
    onTestFinished(() => timers.mockRestore());
    const events: string[] = [];
    const host = {
      trust: async () => genesisTrust(rules),
      takeDownloaded: () => null,
      report: ({ kind }: SnapshotEvent) => void events.push(kind),
    };
    const network = networkOf({
      stalling: (request) =>
        request.kind === 'manifest' ? ask(request) : new Promise(() => undefined),
    });
    const catchUp = snapshotCatchUp({ store: openMemoryStore(), rules, network }, host);
    void catchUp.beforeReplay(world.chains[0]!.header);
    await expect.poll(() => events).toEqual(['downloading']);
    if (cause === 'its time is up') timers.mock.calls.find(([, ms]) => ms === 15 * 60_000)![0]();
    else catchUp.follow(world.tip.header);
    await expect
      .poll(() => [events, catchUp.progress()])
      .toEqual([['downloading', 'failed'], null]);
  },
);

test('a server holds few states for a limited time, and refuses a flood', async () => {
  let nowMs = 0;
  const server = snapshotServer(full, () => nowMs);
  const request = (block: Uint8Array | null) =>
    snapshotRequestCodec.encode({ kind: 'manifest', height: 1, block, offset: 0 });
  const offered = async (height: number, preferred: Uint8Array | null = null): Promise<number> => {
    server.follow(world.chains[height]!);
    const { block } = manifestPartCodec.decode(await server.answer(request(preferred)));
    return world.chains.findIndex(({ hash }) => hex(hash) === hex(block));
  };
  for (const height of [101, 102, 103, 104, 105])
    expect(await offered(height)).toBe(Math.min(height, 104));
  expect(await offered(106, world.chains[101]!.hash)).toBe(101);
  expect(server.firstServedHeight()).toBe(71);
  nowMs = 11 * 60_000;
  expect(await offered(107, world.chains[101]!.hash)).toBe(107);
  const flood = await Promise.allSettled(
    Array.from({ length: 40 }, () => server.answer(request(null))),
  );
  expect(flood.filter(({ status }) => status === 'fulfilled')).toHaveLength(16);
});

test('a file is imported once, and a damaged file changes nothing', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'anwansi-snapshot-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const path = join(folder, 'chain.snapshot');
  const output = await open(path, 'w');
  await exportSnapshot(ask, rules, output).finally(() => output.close());
  const bytes = new Uint8Array(await readFile(path));
  const store = await storeUpTo(23);
  const load = async (content: Uint8Array) => {
    await writeFile(path, content);
    const input = await open(path);
    return importSnapshot(input, store, rules, genesisTrust(rules)).finally(() => input.close());
  };
  for (const at of [0, 19, 21, 300, 5_000, bytes.length - 1])
    for (const content of [bytes.subarray(0, at), flipped(bytes, at)])
      await expect(load(content)).rejects.toMatchObject({ code: 'SNAPSHOT_INVALID' });
  expect([await finalHeight(store), await store.range('snapshot', {})]).toEqual([23, []]);
  await load(bytes);
  await expect(load(bytes)).rejects.toMatchObject({ code: 'SNAPSHOT_OUTDATED' });
  await expectEquivalent(store);
});

const prune = (store: Store, keepMs: number, served = Infinity) =>
  pruneHistory(store, world.tip, {
    keepMs,
    signal,
    firstServedHeight: () => served,
    startMoved: () => undefined,
  });

test('pruning that is cut at any write keeps newer receipts, and never loses an older one silently', async () => {
  for (let count = 0, isCut = true; isCut; count++) {
    const store = await storeUpTo(360);
    isCut = await wasCut(prune(cutAt(store, count), 130_000));
    if (count % 2 === 1) store.loseUnsynced();
    await expectEquivalent(store);
    if ((await readHistoryStart(store)) === 1) await expectEquivalent(store, [oldJob]);
    else await expect(receipt(store, oldJob)).rejects.toMatchObject(notKept);
  }
});

test('pruning leaves no row of an old job, keeps served blocks, and still allows snapshots', async () => {
  const store = await storeUpTo(360);
  const count = async (bucket: Bucket) => (await store.range(bucket, {})).length;
  await prune(store, 61_000, 200);
  expect(await count('block')).toBe(161);
  await prune(store, 61_000);
  for (const bucket of Object.keys(buckets).filter((name) => name !== 'state') as Bucket[]) {
    const keys = (await store.range(bucket, {})).map(([key]) => hex(key));
    expect(keys.length, bucket).toBeLessThan(bucket === 'history' ? 85 : 33);
    for (const job of [oldJob, longJob]) expect(keys.join(), bucket).not.toContain(hex(job));
  }
  await expectEquivalent(store, [lateJob]);
  const copy = openMemoryStore();
  await copySnapshot(serving(store, world.tip), copy, rules);
  await expectEquivalent(copy, []);
});

test('a restored validator waits for a current chain, and then for its open duties', () => {
  const safeHeight = (from: number, seat: number, clock: (timeMs: number) => number) => {
    let wait = restoreStart;
    const { publicKey } = genesis.seats[seat]!;
    return world.chains.slice(from).find((final) => {
      wait = nextRestoreWait(wait, { final, rules, publicKey, nowMs: clock(final.header.timeMs) });
      return wait.kind === 'safe';
    })?.header.height;
  };
  expect(safeHeight(100, 0, (timeMs) => timeMs + 300)).toBe(115);
  expect(safeHeight(100, 0, (timeMs) => timeMs + 3_600_000)).toBeUndefined();
  // Under continuous jobs, the chain stays behind by the length of an earlier outage.
  expect(safeHeight(100, 0, (timeMs) => timeMs + 40_000)).toBe(130);
  expect(safeHeight(100, 0, (timeMs) => timeMs - 40_000)).toBeUndefined();
  // A fast replay that passes the time of a slow clock.
  expect(
    safeHeight(1, 0, (timeMs) => genesis.timeMs + 200_000 + (timeMs - genesis.timeMs) / 100),
  ).toBeUndefined();
  const heights = [0, 1, 2, 3].map((seat) => safeHeight(260, seat, (timeMs) => timeMs)!);
  expect(Math.max(...heights)).toBeGreaterThan(305);
});
