// Goal: a blob's file is read and hashed once, however many callers request it concurrently. A changed
// file is read again, and trusted only if it matches its content id.
// Method: real files, and a hash function that counts its calls.
import { mkdtempSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test, vi } from 'vitest';

const counted = vi.hoisted(() => ({ blocks: 0, bytes: 0 }));
vi.mock('../../../../node/base/crypto.ts', async (original) => {
  const real = await original<typeof import('../../../../node/base/crypto.ts')>();
  const nativeSha256: typeof real.nativeSha256 = (...given) => {
    counted.blocks += 1;
    counted.bytes += given[0].length;
    return real.nativeSha256(...given);
  };
  return { ...real, nativeSha256 };
});
const { openChecks, writtenMsMax } = await import(
  '../../../../node/validator/storage/blobs/blob-files.ts'
);
const { openBlobStore } = await import('../../../../node/validator/storage/blobs/blobs.ts');
const { answerBlob, fetchBlob } = await import(
  '../../../../node/validator/network/fetch/blob-fetch.ts'
);
const { installSha256 } = await import('../../../../protocol/crypto/hash.ts');
const { blobCid, parseCid, formatCid } = await import('../../../../protocol/merkle/blob.ts');
const { blobBlockBytes } = await import('../../../../protocol/params.ts');
const { nativeSha256 } = await import('../../../../node/base/crypto.ts');

installSha256(nativeSha256);
const folder = mkdtempSync(join(tmpdir(), 'anwansi-checks-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

test('concurrent requests for a blob read its file only once', async () => {
  const blocks = 8;
  const bytes = new Uint8Array(blocks * blobBlockBytes).fill(3);
  const cid = parseCid(formatCid(blobCid(bytes)))!;
  const path = join(folder, 'blob');
  writeFileSync(path, bytes);
  const count = async (work: () => Promise<unknown>): Promise<number> => {
    counted.blocks = 0;
    await work();
    return counted.blocks;
  };
  const checks = openChecks();
  const alone = await count(() => openChecks().holds(cid, path));
  expect(alone).toBeGreaterThanOrEqual(blocks);
  const many = await count(async () => {
    const answers = await Promise.all(Array.from({ length: 50 }, () => checks.holds(cid, path)));
    expect(answers).toEqual(answers.map(() => true));
  });
  expect(many).toBe(alone);
  expect(await count(() => checks.holds(cid, path))).toBe(0);

  bytes[0] = 4;
  writeFileSync(path, bytes);
  utimesSync(path, 1, 1);
  expect(await Promise.all([checks.holds(cid, path), checks.holds(cid, path)])).toEqual([
    false,
    false,
  ]);
  bytes[0] = 3;
  writeFileSync(path, bytes);
  utimesSync(path, 2, 2);
  expect(await checks.holds(cid, path)).toBe(true);
});

const item = new Uint8Array(4 * blobBlockBytes).fill(5);

/** The number of bytes that `work` hashes, as a multiple of the item's size. */
async function passes(work: () => Promise<unknown>): Promise<number> {
  counted.bytes = 0;
  await work();
  return Math.round(counted.bytes / item.length);
}

const storeOf = (now = (): number => 0) =>
  openBlobStore({ directory: mkdtempSync(join(folder, 'store-')), quotaBytes: 1e8, now });

test('an item is hashed once by the node that it is uploaded to, and once by one that fetches it', async () => {
  const [origin, seat] = [await storeOf(), await storeOf()];
  const cid = blobCid(item);
  expect(await passes(() => origin.putStream(ReadableStream.from([item])))).toBe(1);
  const network = {
    request: (_: string, __: string, body: Uint8Array) => answerBlob(origin, body),
  };
  const { signal } = new AbortController();
  const fetch = { network, store: seat, cid, bytesMax: item.length, peers: () => ['a'], signal };
  expect(await passes(() => fetchBlob(fetch))).toBe(1);
  for (const store of [origin, seat])
    expect(await passes(() => Promise.all([store.places([cid]), store.manifest(cid)]))).toBe(0);
  expect(await seat.manifest(cid)).toEqual(await origin.manifest(cid));
});

test('a file that changes right after it was written is detected as corrupt', async () => {
  const store = await storeOf();
  const cid = await store.put(item);
  const path = (await store.path(cid))!;
  expect(statSync(path).mtimeMs, 'also where times are coarse').toBeLessThan(Date.now() - 1_900);
  writeFileSync(path, item.with(9, 6));
  await expect(store.path(cid)).rejects.toMatchObject({ code: 'BLOB_CORRUPT' });
});

test('a file that was written long ago is verified before its first use', async () => {
  let ms = 0;
  const store = await storeOf(() => ms);
  const cid = await store.put(item);
  ms = writtenMsMax - 1;
  expect(await passes(() => store.path(cid))).toBe(0);
  ms = writtenMsMax;
  expect(await passes(() => store.path(cid))).toBe(1);
  expect(await passes(() => store.path(cid))).toBe(0);
});
