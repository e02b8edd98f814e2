// Goal: small blobs are fetched in batches from the peers that have them, and one by one from older
// peers.
// Method: in-memory networks and stores; property tests of the request and its answer.
import fc from 'fast-check';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { NetworkHandlers } from '../../../../node/base/interfaces.ts';
import {
  answerBatch,
  batchCountMax,
  encodeBatchRequest,
  fetchBatch,
  readBatchAnswer,
} from '../../../../node/validator/network/fetch/blob-batch.ts';
import { blobRequestCodec } from '../../../../node/validator/network/fetch/blob-codec.ts';
import { answerBlob, fetchBlob } from '../../../../node/validator/network/fetch/blob-fetch.ts';
import { observeMarks } from '../../../../protocol/assert.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { accept } from '../../../../protocol/errors.ts';
import { blobCid, cidDigest } from '../../../../protocol/merkle/blob.ts';
import { smallBlobBytesMax } from '../../../../protocol/params.ts';
import { createMemoryNetworks } from '../../../support/network/memory-network.ts';
import { openMemoryBlobs } from '../../../support/storage/memory-blobs.ts';
import { pattern } from '../interfaces/blobs.ts';

const reached = new Set<string>();
beforeAll(() => observeMarks((line) => reached.add(line)));
afterAll(() => {
  observeMarks(null);
  expect([...reached]).toEqual(expect.arrayContaining(['W48', 'W49']));
});

const quotaBytes = 1 << 28;
const blobs = Array.from({ length: 2_500 }, (_, at) =>
  pattern(4 + (at % 9), at).fill(at >> 8, 0, 1),
);
const cids = blobs.map((bytes) => blobCid(bytes));

/** A fetching node, and serving peers whose requests are recorded. */
async function world(answers: Readonly<Record<string, NetworkHandlers['answer'] | null>>) {
  const hub = createMemoryNetworks();
  const deaf = { judge: () => accept, heard: () => undefined };
  const stores = new Map(Object.keys(answers).map((n) => [n, openMemoryBlobs({ quotaBytes })]));
  const asked: string[] = [];
  for (const [name, given] of Object.entries(answers)) {
    const answer: NetworkHandlers['answer'] = (protocol, body, from) => {
      asked.push(name);
      return given?.(protocol, body, from) ?? answerBlob(stores.get(name)!, body);
    };
    await hub.create(name).start({ ...deaf, answer });
  }
  const network = hub.create('taker');
  await network.start({ ...deaf, answer: async () => new Uint8Array() });
  const store = openMemoryBlobs({ quotaBytes });
  const unfit = new Set<string>();
  const signal = AbortSignal.timeout(20_000);
  const take = () =>
    fetchBatch({ network, store, cids, peers: Object.keys(answers), unfit, signal });
  const missing = async (): Promise<number> => {
    const here = await Promise.all(cids.map(store.has));
    return here.filter((has) => !has).length;
  };
  return { stores, asked, network, store, unfit, take, missing, signal };
}

test('fetches thousands of blobs in a few requests from all peers that have some', async () => {
  const { stores, asked, take, missing, unfit } = await world({ a: null, b: null, c: null });
  await stores.get('b')!.putAll(blobs.slice(0, 2_000));
  await stores.get('c')!.putAll(blobs.slice(1_500));
  await take();
  expect([await missing(), unfit.size]).toEqual([0, 0]);
  expect(asked.filter((name) => name === 'a')).toHaveLength(1);
  expect(asked.length).toBeLessThanOrEqual(1 + 3 + 1);
});

test('stops sending batches to an older peer that refuses them, and fetches blobs singly', async () => {
  const old = await world({
    a: async (_, body) => {
      blobRequestCodec.decode(body);
      return answerBlob(old.stores.get('a')!, body);
    },
  });
  await old.stores.get('a')!.putAll(blobs);
  await old.take();
  await old.take();
  expect([old.asked.length, [...old.unfit], await old.missing()]).toEqual([1, ['a'], blobs.length]);
  const { network, store, signal } = old;
  await fetchBlob({ network, store, cid: cids[7]!, bytesMax: 99, peers: () => ['a'], signal });
  expect(await store.read(cids[7]!)).toEqual(blobs[7]);
});

test('drops a peer that sends wrong data, and keeps the valid blobs it sent before', async () => {
  const liar = await world({
    a: async (_, body) => {
      const answer = await answerBatch(liar.stores.get('a')!, body);
      if (liar.asked.length > 1) answer[answer.length - 1]! ^= 1;
      return answer;
    },
    b: null,
  });
  await liar.stores.get('a')!.putAll(blobs);
  await liar.take();
  expect([[...liar.unfit], await liar.missing()]).toEqual([['a'], blobs.length - batchCountMax]);
});

test('a batch answer round-trips, and damaged answers and invalid requests are detected', async () => {
  const store = openMemoryBlobs({ quotaBytes });
  await store.putAll(blobs);
  const long = pattern(smallBlobBytesMax + 1);
  await store.put(long);
  const place = fc.integer({ min: -2, max: blobs.length - 1 });
  await fc.assert(
    fc.asyncProperty(fc.array(place, { minLength: 1, maxLength: 9 }), fc.nat(), async (at, bit) => {
      const wanted = at.map((one) => (one === -1 ? long : (blobs[one] ?? pattern(3, 77))));
      const digests = wanted.map(sha256);
      const answer = await answerBatch(store, encodeBatchRequest(digests));
      const expected = at.map((one) => (one < 0 ? null : blobs[one]!));
      expect(readBatchAnswer(digests, answer)).toEqual(expected);
      expect(readBatchAnswer(digests, answer.subarray(0, -1))).toBeNull();
      const spoilt = answer.slice();
      spoilt[(bit >> 3) % answer.length]! ^= 1 << (bit % 8);
      expect(readBatchAnswer(digests, spoilt)).not.toEqual(expected);
    }),
    { seed: 3, numRuns: 200 },
  );
  const digest = cidDigest(cids[0]!);
  for (const wrong of [[], [digest.subarray(1)], Array(batchCountMax + 1).fill(digest)])
    await expect(answerBlob(store, encodeBatchRequest(wrong))).rejects.toThrow('digests');
});
