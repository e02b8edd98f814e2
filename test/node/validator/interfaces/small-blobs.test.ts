// Goal: small blobs that share a file are read, kept and evicted like blobs with a file of their own.
// Method: check properties over random blobs, and test restarts, damage and eviction on a real disk.
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { type Blobs, openBlobStore } from '../../../../node/validator/storage/blobs/blobs.ts';
import { decodePack, encodePack, packsOf } from '../../../../node/validator/storage/blobs/packs.ts';
import { sameBytes } from '../../../../protocol/bytes.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { smallBlobBytesMax } from '../../../../protocol/params.ts';
import { pattern } from './blobs.ts';

const made: string[] = [];
afterAll(async () => {
  for (const directory of made) await rm(directory, { recursive: true, force: true });
});

async function folder(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'anwansi-packs-'));
  made.push(directory);
  return directory;
}

async function files(directory: string): Promise<string[]> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  return entries
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
}

const quotaBytes = 1 << 26;
const many = (count: number, seed = 0) =>
  Array.from({ length: count }, (_, at) => pattern(at % 50, seed + at));

/** Reads a blob from the file location that the sandbox would be given. */
async function atPlace(blobs: Blobs, cid: Uint8Array): Promise<Uint8Array | null> {
  const [place] = await blobs.places([cid]);
  if (place === null || place === undefined) return null;
  const whole = new Uint8Array(await readFile(place.path));
  const { start, bytes } = place.part ?? { start: 0, bytes: whole.length };
  return whole.slice(start, start + bytes);
}

test('small blobs are available through every read method, even after a restart', async () => {
  const directory = await folder();
  const first = await openBlobStore({ directory, quotaBytes });
  const own = await first.put(pattern(30, 7));
  const all = [...many(300), pattern(30, 7), pattern(smallBlobBytesMax, 3)];
  const cids = await first.putAll(all);
  expect(cids).toEqual(all.map((bytes) => blobCid(bytes)));
  expect(cids).toContainEqual(own);
  expect(await files(directory)).toHaveLength(2);
  const total = first.bytes();
  await first.putAll(all);
  expect(first.bytes(), 'what is known is not stored again').toBe(total);
  await first.close();

  const blobs = await openBlobStore({ directory, quotaBytes });
  expect(blobs.bytes()).toBe(total);
  for (const [at, cid] of cids.entries()) {
    const bytes = all[at]!;
    expect(await blobs.has(cid)).toBe(true);
    expect(await blobs.read(cid)).toEqual(bytes);
    expect(await blobs.readBlock(cid, 0)).toEqual(bytes);
    expect(await blobs.readBlock(cid, 1)).toBeNull();
    expect(await blobs.size(cid)).toBe(bytes.length);
    expect(await blobs.manifest(cid)).toBeNull();
    if (at % 50 === 3) expect(await atPlace(blobs, cid)).toEqual(bytes);
  }
  expect(await blobs.readAll(cids)).toEqual(all);
  const missing = blobCid(pattern(51, 9));
  expect(await blobs.readAll([missing, cids[5]!])).toEqual([null, all[5]]);
  expect(await blobs.places([missing])).toEqual([null]);
  // A program needs a file of its own.
  const path = (await blobs.path(cids[9]!))!;
  expect(new Uint8Array(await readFile(path))).toEqual(all[9]);
  await blobs.close();
});

test('readAll returns a partial list for many blobs, and can continue from there', async () => {
  const blobs = await openBlobStore({ directory: await folder(), quotaBytes });
  const all = Array.from({ length: 150 }, (_, at) => pattern(smallBlobBytesMax, at));
  const cids = await blobs.putAll(all);
  const read: (Uint8Array | null)[] = [];
  let asked = 0;
  for (; read.length < cids.length; asked++)
    read.push(...(await blobs.readAll(cids.slice(read.length))));
  expect(read.every((bytes, at) => bytes !== null && sameBytes(bytes, all[at]!))).toBe(true);
  expect(asked).toBeGreaterThan(1);
  const long = await blobs.put(pattern(smallBlobBytesMax + 1));
  expect(await blobs.readAll([long])).toEqual([null]);
  await blobs.close();
});

test('a shared file stays as long as one of its blobs is pinned', async () => {
  const blobs = await openBlobStore({ directory: await folder(), quotaBytes: 9_000 });
  const early = blobCid(pattern(49, 149));
  blobs.pin(early); // Pinned before it is stored.
  const [first, second] = [await blobs.putAll(many(50, 100)), await blobs.putAll(many(50, 200))];
  expect(first).toContainEqual(early);
  blobs.pin(second[7]!);
  blobs.pin(second[7]!);
  blobs.release(second[7]!);
  await expect(blobs.put(pattern(5_000))).rejects.toMatchObject({ code: 'BLOB_QUOTA' });
  blobs.release(second[7]!);
  await blobs.put(pattern(5_000));
  expect([await blobs.has(early), await blobs.has(second[7]!)]).toEqual([true, false]);
  blobs.release(early);
  await blobs.put(pattern(8_000));
  expect([await blobs.has(early), await blobs.read(first[3]!)]).toEqual([false, null]);
  await blobs.putAll(many(3, 100));
  expect(await blobs.has(first[2]!)).toBe(true);
  await blobs.close();
});

test('a batch of uploads counts toward the upload limit until a job claims one of them', async () => {
  const blobs = await openBlobStore({ directory: await folder(), quotaBytes: 8_000 });
  const [cid] = await blobs.putAll(many(50, 1), { isUpload: true });
  // Leave out the empty blob, which is already stored.
  const more = () => blobs.putAll(many(50, 90).slice(1), { isUpload: true });
  await expect(more()).rejects.toMatchObject({ code: 'BLOB_QUOTA' });
  blobs.claim(cid!);
  await expect(more()).rejects.toMatchObject({ detail: { uploadedBytes: 0 } });
  blobs.release(cid!);
  await more();
  await blobs.close();
});

test('a damaged shared file is removed and reported, and its blobs can be stored again', async () => {
  const directory = await folder();
  const blobs = await openBlobStore({ directory, quotaBytes });
  const all = many(20);
  const damage = async (): Promise<void> => {
    const [path] = await files(directory);
    const bytes = await readFile(path!);
    bytes[bytes.length - 1]! ^= 1;
    await writeFile(path!, bytes);
  };
  for (const way of [blobs.read, blobs.path, (cid: Uint8Array) => blobs.places([cid])]) {
    const [cid] = await blobs.putAll(all);
    await damage();
    await expect(way(cid!)).rejects.toMatchObject({ code: 'BLOB_CORRUPT' });
    expect(await files(directory)).toEqual([]);
    expect([await blobs.read(cid!), blobs.bytes()]).toEqual([null, 0]);
  }
  const cids = await blobs.putAll(all);
  await damage();
  expect(await blobs.readAll(cids)).toEqual(all.map(() => null));
  await blobs.putAll(all);
  await blobs.close();
  // A shared file that cannot be parsed is removed when the store opens.
  const [path] = await files(directory);
  await writeFile(path!, 'torn');
  const again = await openBlobStore({ directory, quotaBytes });
  expect([again.bytes(), await files(directory)]).toEqual([0, []]);
  await again.close();
});

test('a pack file round-trips its blobs, and a malformed one is not misread', () => {
  const blob = fc.uint8Array({ maxLength: 40 }).map((bytes) => ({ digest: sha256(bytes), bytes }));
  fc.assert(
    fc.property(fc.array(blob, { maxLength: 9 }), fc.nat(), fc.nat(), (blobs, cut, bit) => {
      const file = encodePack(blobs);
      const pack = decodePack('name', file, file.length)!;
      const found = blobs.map((_, at) => file.slice(pack.starts[at], pack.starts[at + 1]));
      expect(found).toEqual(blobs.map(({ bytes }) => bytes));
      expect(decodePack('name', file, file.length + 1)).toBeNull();
      expect(decodePack('name', file.subarray(0, cut % 4), file.length)).toBeNull();
      const torn = file.slice();
      torn[bit % 4]! ^= 1 << (bit % 8);
      expect(decodePack('name', torn, file.length)?.digests.length).not.toBe(blobs.length * 32);
    }),
    { seed: 5, numRuns: 200 },
  );
  expect(packsOf([])).toEqual([]);
  const sizes = packsOf(many(9_000).map((bytes) => ({ digest: bytes, bytes })));
  expect(sizes.map((blobs) => blobs.length)).toEqual([4_096, 4_096, 808]);
});

test('a hold protects packs and single files until it is released, and nothing after that', async () => {
  const blobs = await openBlobStore({ directory: await folder(), quotaBytes: 20_000 });
  const cids = [...(await blobs.putAll(many(40))), await blobs.put(pattern(3_000, 1))];
  const fillAndCount = async (seed: number): Promise<number> => {
    for (let at = 0; at < 4; at++) await blobs.put(pattern(9_900, seed + at));
    return cids.filter((cid) => blobs.storedBytes(cid) !== null).length;
  };
  const hold = blobs.hold();
  await blobs.places(cids, hold);
  expect(await fillAndCount(10)).toBe(cids.length);
  hold.release();
  cids.forEach(hold.add);
  expect(await fillAndCount(20)).toBe(0);
});
