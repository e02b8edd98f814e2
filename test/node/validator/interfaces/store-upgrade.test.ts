// Goal: a store with the previous schema is upgraded with every value intact, whatever untrusted data
// it holds and whenever the power fails.
// Method: open the stores left by the first release, and a constructed store whose values end in the
// mark that identifies a checksummed value.
import { execFileSync } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Bucket, buckets } from '../../../../node/base/interfaces.ts';
import { commonMark, sealWith } from '../../../../node/validator/storage/checksum.ts';
import { openLevelStore } from '../../../../node/validator/storage/level.ts';
import { concatBytes, hex, unhex, utf8 } from '../../../../protocol/bytes.ts';
import { uint64 } from '../../../../protocol/crypto/hash.ts';
import { fixtures } from '../../../support/released/released.ts';

let root: string;
beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'anwansi-upgrade-'));
});
afterAll(() => rm(root, { recursive: true, force: true }));

type Entry = readonly [key: Uint8Array, value: Uint8Array];

/** Runs `work` on the raw database, bypassing the store. */
async function raw<T>(
  directory: string,
  work: (database: ClassicLevel<Uint8Array, Uint8Array>) => Promise<T>,
): Promise<T> {
  const database = new ClassicLevel<Uint8Array, Uint8Array>(directory, {
    keyEncoding: 'view',
    valueEncoding: 'view',
  });
  try {
    return await work(database);
  } finally {
    await database.close();
  }
}

const identityKey = Uint8Array.of(buckets.meta);
const text = (entries: readonly Entry[]): readonly string[] =>
  entries.map(([key, value]) => `${hex(key)} ${hex(value)}`);
const entriesOf = (directory: string) =>
  raw(directory, async (database) => text(await database.iterator({ gt: identityKey }).all()));

/** Reads all buckets through the store, in the raw layout of a store without checksums. */
async function readAll(directory: string, network: Uint8Array): Promise<readonly string[]> {
  const store = await openLevelStore({ directory, network });
  const found: Entry[] = [];
  for (const bucket of Object.keys(buckets) as Bucket[])
    for (const [key, value] of await store.range(bucket, {}))
      found.push([concatBytes(Uint8Array.of(buckets[bucket]), key), value]);
  await store.close();
  return text(found);
}

test('the stores of the first released version are read as they were written', async () => {
  execFileSync('tar', ['-xzf', join(fixtures, 'folders.tar.gz'), '-C', root]);
  for (const seat of [0, 1, 2, 3]) {
    const directory = join(root, 'net', `node-${seat}`, 'store');
    const identity = await raw(directory, (database) => database.get(identityKey));
    expect(hex(identity!.subarray(0, 4))).toBe('00000002');
    const written = await entriesOf(directory);
    expect(written.length).toBeGreaterThan(100);
    for (const opening of ['the first', 'the second'])
      expect(await readAll(directory, identity!.slice(4)), opening).toEqual(written);
  }
});

/** Creates a store with schema 2. */
async function old(name: string, entries: readonly Entry[]) {
  const [directory, network] = [join(root, name), new Uint8Array(32).fill(7)];
  await raw(directory, async (database) => {
    await database.put(identityKey, concatBytes(Uint8Array.of(0, 0, 0, 2), network));
    for (const [key, value] of entries) await database.put(key, value);
  });
  return { directory, network };
}

test('no value of the previous schema is mistaken for one with a checksum', async () => {
  // A job's expiry entry ends with the job's nonce, which the submitter chooses.
  const nonce = unhex('017365616c656402')!;
  expect(nonce).toEqual(commonMark);
  const key = concatBytes(Uint8Array.of(buckets.state), utf8('expiry/'), uint64(9), uint64(0));
  const value = concatBytes(new Uint8Array(32).fill(5), nonce);
  expect(sealWith(commonMark).open(key, value), 'what it would be taken for').toBe('damaged');
  const later = concatBytes(Uint8Array.of(buckets.state), utf8('later'));
  const sealed = sealWith(commonMark).close(later, value);
  const { directory, network } = await old('marked', [
    [key, value],
    [later, sealed],
  ]);
  const written = await entriesOf(directory);
  expect(await readAll(directory, network)).toEqual(written);

  const store = await openLevelStore({ directory, network });
  const change = { bucket: 'state', key: utf8('new'), value } as const;
  await store.batch([change], { durable: true });
  expect(await store.get('state', change.key)).toEqual(value);
  await store.close();
  const again = await openLevelStore({ directory, network });
  expect(await again.get('state', change.key)).toEqual(value);
  expect(await again.get('state', utf8('later'))).toEqual(sealed);
  await again.close();
});

test('a store that lost its upgrade record is refused rather than read with another mark', async () => {
  const { directory, network } = await old('lost', []);
  const before = await raw(directory, (database) => database.get(identityKey));
  const loseUpgrade = () => raw(directory, (database) => database.put(identityKey, before!));
  // Nothing has been written yet, as after a power cut, so the upgrade simply runs again.
  await (await openLevelStore({ directory, network })).close();
  await loseUpgrade();
  const store = await openLevelStore({ directory, network });
  const value = Uint8Array.of(1);
  await store.batch([{ bucket: 'vote', key: value, value }], { durable: true });
  await store.close();
  await loseUpgrade();
  const opening = openLevelStore({ directory, network });
  await expect(opening).rejects.toMatchObject({
    detail: { code: 'STORE_CORRUPT', bucket: 'meta' },
  });
  const left = await raw(directory, (database) => database.get(identityKey));
  expect(left, 'left as it is').toEqual(before);
});
