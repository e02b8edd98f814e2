// Goal: a blob arrives complete and correct from any peer that has it, even if peers lie or disconnect,
// and a verified block is never requested twice.
// Method: an in-memory network whose answers the test counts and corrupts; one test uses libp2p.

import { hash } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import type { Network, NetworkHandlers } from '../../../../node/base/interfaces.ts';
import {
  type BlobRequest,
  blobRequestCodec,
  encodeBlobAnswer,
} from '../../../../node/validator/network/fetch/blob-codec.ts';
import {
  answerBlob,
  emptyPartial,
  fetchBlob,
  partials,
  putBlock,
} from '../../../../node/validator/network/fetch/blob-fetch.ts';
import { createLibp2pNetwork } from '../../../../node/validator/network/network.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { accept } from '../../../../protocol/errors.ts';
import { listBlob, manifestCodec, rawCid } from '../../../../protocol/merkle/blob.ts';
import { cidOf, manifestBlockCodec } from '../../../../protocol/merkle/cid.ts';
import { blobBlockBytes, blobBytesMax } from '../../../../protocol/params.ts';
import { createMemoryNetworks } from '../../../support/network/memory-network.ts';
import { reachEveryLine, specLines } from '../../../support/spec/lines.ts';
import { type MemoryBlobs, openMemoryBlobs } from '../../../support/storage/memory-blobs.ts';
import { until } from '../../../support/until.ts';
import { eventually } from '../interfaces/network.ts';

const elsewhere =
  'test/node/validator/network*.test.ts; W26 blobs-fetch-answers, W36 and W47 blobs-fetch-hedge';
const own = [27, 28, 29, 30, 31, 32, 33, 34, 37, 46].map((line) => `W${line}`);
const others = specLines('network').filter((line) => !own.includes(line));
reachEveryLine('network', Object.fromEntries(others.map((line) => [line, elsewhere])));

/** Overrides how a serving peer handles a request: returns an answer, or null to let the store answer. */
type Spoil = (request: BlobRequest, body: Uint8Array) => Promise<Uint8Array> | Uint8Array | null;

/** Bytes in which no two blocks are equal. */
function pattern(length: number, seed = 1): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let i = 0; i < length; i++) bytes[i] = (i * 31 + seed * 17 + (i >> 8)) & 255;
  return bytes;
}

/** Whether a store has exactly these bytes. */
async function holds(store: MemoryBlobs, cid: Uint8Array, bytes: Uint8Array): Promise<boolean> {
  const held = await store.read(cid);
  return held !== null && Buffer.compare(held, bytes) === 0;
}

type Giver = {
  readonly network: Network;
  readonly store: MemoryBlobs;
  readonly asked: BlobRequest[];
  readonly stop: () => Promise<void>;
};

function world() {
  const hub = createMemoryNetworks();
  const deaf = { judge: () => accept, heard: () => undefined };
  const quotaBytes = 1 << 28;
  const giver = async (name: string, spoil: Spoil = () => null): Promise<Giver> => {
    const network = hub.create(name);
    const store = openMemoryBlobs({ quotaBytes });
    const asked: BlobRequest[] = [];
    const answer: NetworkHandlers['answer'] = async (_protocol, body) => {
      const request = blobRequestCodec.decode(body);
      asked.push(request);
      return (await spoil(request, body)) ?? answerBlob(store, body);
    };
    await network.start({ ...deaf, answer });
    return { network, store, asked, stop: network.stop };
  };
  const taker = async (name = 'taker') => {
    const network = hub.create(name);
    await network.start({ ...deaf, answer: async (_protocol, body) => body });
    const store = openMemoryBlobs({ quotaBytes });
    const blamed: string[] = [];
    const take = (
      cid: Uint8Array,
      options: { bytesMax?: number; ms?: number; signal?: AbortSignal; absentMsMax?: number } = {},
    ) =>
      fetchBlob({
        network,
        store,
        cid,
        bytesMax: options.bytesMax ?? 1 << 26,
        peers: network.peers,
        signal: options.signal ?? AbortSignal.timeout(options.ms ?? 15_000),
        ...(options.absentMsMax === undefined ? {} : { absentMsMax: options.absentMsMax }),
        blame: (peer) => blamed.push(peer),
      });
    return { network, store, blamed, take };
  };
  return { giver, taker };
}

const blocksOf = (asked: readonly BlobRequest[]): number[] =>
  asked.flatMap((one) => (one.kind === 'block' ? [one.index] : []));

describe('fetching a blob', () => {
  test('fetches blobs of any size and lists, and sends no request for a local blob', async () => {
    const { giver, taker } = world();
    const [a, b, t] = [await giver('a'), await giver('b'), await taker()];
    for (const size of [0, 1, blobBlockBytes, blobBlockBytes + 1, 5 * blobBlockBytes - 1]) {
      const bytes = pattern(size);
      const cid = await a.store.put(bytes);
      await b.store.put(bytes);
      await t.take(cid);
      expect(await holds(t.store, cid, bytes)).toBe(true);
    }
    const entries = Array.from({ length: 20_000 }, (_, i) => rawCid(sha256(utf8(`${i}`))));
    const list = await b.store.putList(entries);
    await t.take(list);
    expect(await holds(t.store, list, listBlob(entries).bytes)).toBe(true);
    const before = a.asked.length + b.asked.length;
    await t.take(list);
    expect(a.asked.length + b.asked.length).toBe(before);
    expect(t.blamed).toEqual([]);
  });

  test('drops a lying peer, reports it once, and finishes with the honest peer', async () => {
    const { giver, taker } = world();
    const bytes = pattern(4 * blobBlockBytes + 5);
    const lie = encodeBlobAnswer({ kind: 'piece', bytes: pattern(blobBlockBytes, 3) });
    const liars: Spoil[] = [
      ({ kind }) => (kind === 'block' ? lie : null),
      ({ kind }) => (kind === 'manifest' ? lie : null),
      () => utf8('not even an answer'),
      () => encodeBlobAnswer({ kind: 'listPiece', size: 1, bytes: utf8('?') }),
    ];
    for (const [i, spoil] of liars.entries()) {
      const liar = await giver(`liar ${i}`, spoil);
      const honest = await giver(`honest ${i}`);
      await liar.store.put(bytes);
      const cid = await honest.store.put(bytes);
      const t = await taker(`taker ${i}`);
      const asked = () => [liar.network.self, honest.network.self];
      await fetchBlob({
        network: t.network,
        store: t.store,
        cid,
        bytesMax: bytes.length,
        peers: asked,
        signal: AbortSignal.timeout(15_000),
        blame: (peer) => t.blamed.push(peer),
      });
      expect(await holds(t.store, cid, bytes)).toBe(true);
      expect(t.blamed).toEqual([liar.network.self]);
    }
  });

  test('drops a peer that lies about a list, and fetches the list from another', async () => {
    const { giver, taker } = world();
    const entries = Array.from({ length: 12_000 }, (_, i) => utf8(`entry ${i} of a long list`));
    const { cid, bytes } = listBlob(entries);
    const wrong = bytes.slice();
    wrong[bytes.length - 1]! ^= 1;
    const pieceOf = (all: Uint8Array, size: number): Spoil => {
      return (request) => {
        const at = (request.kind === 'list' ? request.index : 0) * blobBlockBytes;
        const piece = all.subarray(at, at + blobBlockBytes);
        return encodeBlobAnswer({ kind: 'listPiece', size, bytes: piece });
      };
    };
    await giver('a', pieceOf(wrong, wrong.length));
    await giver('b', pieceOf(bytes, bytes.length + 1));
    const honest = await giver('c');
    await honest.store.putList(entries);
    const t = await taker();
    await t.take(cid);
    expect(await holds(t.store, cid, bytes)).toBe(true);
    expect(t.blamed.every((peer) => peer !== 'c')).toBe(true);
    await expect(t.take(await honest.store.putList([pattern(1_000)]), { bytesMax: 900, ms: 300 }))
      .rejects //
      .toMatchObject({ code: 'NETWORK_BLOB_UNAVAILABLE' });
  });

  test('continues when a peer disconnects, and does not request verified blocks again', async () => {
    const { giver, taker } = world();
    const bytes = pattern(16 * blobBlockBytes);
    const vanishing = await giver('vanishing', async () => {
      if (vanishing.asked.length > 10) await vanishing.stop();
      return null as never;
    });
    const cid = await vanishing.store.put(bytes);
    const t = await taker();
    let end: unknown = null;
    const first = t.take(cid, { ms: 60_000 }).catch((error) => {
      end = error;
    });
    await eventually('it is gone', () => t.network.peers().length === 0);
    const got = blocksOf(vanishing.asked).length;
    expect(end).toBeNull();
    const other = await giver('other');
    await other.store.put(bytes);
    await first;
    expect(end).toBeNull();
    expect(await holds(t.store, cid, bytes)).toBe(true);
    expect(blocksOf(other.asked).length, 'only what was missing').toBeLessThan(16);
    expect(blocksOf(other.asked).length + got).toBeGreaterThanOrEqual(16);
  });

  test('resumes after its caller gave up', async () => {
    const { giver, taker } = world();
    const bytes = pattern(16 * blobBlockBytes);
    let open = true;
    const a = await giver('a', ({ kind }) => {
      const hangs = kind === 'block' && !open;
      if (blocksOf(a.asked).length === 9) open = false;
      return hangs ? new Promise(() => undefined) : null;
    });
    const cid = await a.store.put(bytes);
    const t = await taker();
    const giveUp = new AbortController();
    const first = t.take(cid, { signal: giveUp.signal });
    await eventually('it hangs', () => a.asked.length >= 12);
    giveUp.abort();
    await expect(first).rejects.toMatchObject({ code: 'NETWORK_BLOB_UNAVAILABLE' });
    open = true;
    const before = a.asked.length;
    await t.take(cid);
    expect(await holds(t.store, cid, bytes)).toBe(true);
    const again = a.asked.slice(before);
    expect(
      again.some(({ kind }) => kind === 'manifest'),
      'nor the manifest',
    ).toBe(false);
    expect(again.length).toBeLessThan(16);
  });

  test('shares one fetch among concurrent callers, and continues when one of them gives up', async () => {
    const { giver, taker } = world();
    const bytes = pattern(6 * blobBlockBytes);
    const release: (() => void)[] = [];
    const a = await giver('a', () => new Promise((resolve) => release.push(() => resolve(null!))));
    const cid = await a.store.put(bytes);
    const t = await taker();
    const impatient = new AbortController();
    const left = t.take(cid, { signal: impatient.signal }).catch((error) => error.code);
    const small = t.take(cid, { bytesMax: 1_000 }).catch((error) => error.detail);
    const all = Promise.all(Array.from({ length: 5 }, () => t.take(cid)));
    await eventually('the manifest is asked for', () => release.length === 1);
    impatient.abort();
    expect(await left).toBe('NETWORK_BLOB_UNAVAILABLE');
    const timer = setInterval(() => {
      for (const go of release.splice(0)) go();
    }, 1);
    await all;
    clearInterval(timer);
    expect(await small).toMatchObject({ code: 'NETWORK_BLOB_TOO_LONG', bytes: bytes.length });
    expect(a.asked.length, 'one manifest, six blocks').toBe(7);
    expect(await holds(t.store, cid, bytes)).toBe(true);
  });

  test('waits for a peer to get the blob, and on timeout lists the peers that lack it', async () => {
    const { giver, taker } = world();
    const bytes = pattern(3 * blobBlockBytes);
    const [a, t] = [await giver('a'), await taker()];
    const cid = await openMemoryBlobs({ quotaBytes: 1 << 26 }).put(bytes);
    const timeout = new AbortController();
    const failure = t.take(cid, { signal: timeout.signal }).catch((thrown) => thrown);
    await until('it asks again', () => a.asked.length >= 2);
    timeout.abort();
    expect((await failure).detail).toMatchObject({
      code: 'NETWORK_BLOB_UNAVAILABLE',
      reasons: ['a does not have it'],
    });
    const later = t.take(cid);
    await a.store.put(bytes);
    await later;
    expect(await holds(t.store, cid, bytes)).toBe(true);
  });

  test('gives up on a blob that no peer has, but not while a peer has yet to answer', async () => {
    const { giver, taker } = world();
    const bytes = pattern(3 * blobBlockBytes);
    const never = new AbortController().signal;
    const [a, t] = [await giver('a'), await taker()];
    const cid = await openMemoryBlobs({ quotaBytes: 1 << 26 }).put(bytes);
    const patient = t.take(cid);
    const gone = t.take(cid, { signal: never, absentMsMax: 300 });
    await expect(gone).rejects.toMatchObject({ code: 'NETWORK_BLOB_UNAVAILABLE' });
    expect(a.asked, 'after pauses of 100 and 200 ms').toHaveLength(3);
    // A second peer has the blob, but fails to answer for twice as long.
    const late = await giver('late', () => {
      if (late.asked.length <= 2) throw new Error('busy');
      return null;
    });
    await late.store.put(bytes);
    await t.take(cid, { signal: never, absentMsMax: 300 });
    await patient;
    expect(await holds(t.store, cid, bytes)).toBe(true);
  });

  test('rejects an oversized blob before fetching its blocks, and a malformed blob', async () => {
    const { giver, taker } = world();
    const t = await taker();
    const long = pattern(4 * blobBlockBytes);
    const blocks = [0, 1].map((i) => pattern(blobBlockBytes, i));
    const short = pattern(10, 4);
    const cids = [blocks[0]!, short, blocks[1]!].map((block) => rawCid(sha256(block)));
    const crooked = manifestCodec.encode({
      version: 1,
      size: 2 * blobBlockBytes + 7,
      blocks: cids,
    });
    const crookedCid = cidOf(manifestBlockCodec, sha256(crooked));
    const a = await giver('a', (request) => {
      if (request.cid[4] !== crookedCid[4]) return null;
      const bytes =
        request.kind === 'block' ? [blocks[0]!, short, blocks[1]!][request.index]! : crooked;
      return encodeBlobAnswer({ kind: 'piece', bytes });
    });
    const cid = await a.store.put(long);
    await expect(t.take(cid, { bytesMax: long.length - 1 })).rejects.toMatchObject({
      detail: { code: 'NETWORK_BLOB_TOO_LONG', bytes: long.length, bytesMax: long.length - 1 },
    });
    expect(blocksOf(a.asked)).toEqual([]);
    await expect(t.take(crookedCid)).rejects.toMatchObject({ code: 'NETWORK_BLOB_MALFORMED' });
    expect(t.blamed, 'it is not the giver who made it').toEqual([]);
    expect(t.store.bytes()).toBe(0);
  });
});

test('partial downloads are kept up to a limit, and the oldest is evicted first', () => {
  const kept = partials();
  const size = 20 * 1024 * 1024;
  const half = (count: number) => {
    const blocks = Array.from({ length: size / blobBlockBytes }, () => rawCid(new Uint8Array(32)));
    const partial = emptyPartial({ version: 1, size, blocks });
    for (let i = 0; i < count; i++) putBlock(partial, i, new Uint8Array(blobBlockBytes));
    return partial;
  };
  for (const name of ['a', 'b', 'c', 'd']) kept.keep(name, half(1));
  kept.keep('nothing yet', half(0));
  expect(kept.take('a')).toBeNull();
  expect(kept.take('nothing yet')).toBeNull();
  expect(kept.take('d')?.have.filter(Boolean)).toHaveLength(1);
  expect(kept.take('d'), 'taken once').toBeNull();
  expect(size).toBeLessThan(blobBytesMax);
});

test('fetches four megabytes from two peers over libp2p', async () => {
  const network = sha256(utf8('blobs over libp2p'));
  const bytes = pattern(4 * 1024 * 1024 + 1);
  const stores = [0, 1, 2].map(() => openMemoryBlobs({ quotaBytes: 1 << 26 }));
  const hosts = await Promise.all(
    stores.map((_, i) =>
      createLibp2pNetwork({
        network,
        privateKeySeed: new Uint8Array(hash('sha256', `${i}`, 'buffer')),
      }),
    ),
  );
  try {
    for (const [i, host] of hosts.entries())
      await host.start({
        judge: () => accept,
        heard: () => undefined,
        answer: (_protocol, body) => answerBlob(stores[i]!, body),
      });
    const [taker, ...givers] = hosts as [(typeof hosts)[0], ...typeof hosts];
    for (const giver of givers) await taker.dial(giver.addresses()[0]!);
    await eventually('both are there', () => taker.peers().length === 2);
    const cid = await stores[1]!.put(bytes);
    await stores[2]!.put(bytes);
    await fetchBlob({
      network: taker,
      store: stores[0]!,
      cid,
      bytesMax: bytes.length,
      peers: taker.peers,
      signal: AbortSignal.timeout(20_000),
    });
    expect(await holds(stores[0]!, cid, bytes)).toBe(true);
  } finally {
    await Promise.all(hosts.map((host) => host.stop()));
  }
});
