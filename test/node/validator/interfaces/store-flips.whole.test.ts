// Goal: a damaged log either leaves a prefix of what was written or is refused with a specific error. A
// damaged table is never read as valid data.
// Method: write a hundred batches and flip one bit of the database log, for many seeds. Then flip one
// bit of a table in a value with a checksum and, as a control, in a value of the previous schema.
import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { expect, test } from 'vitest';
import { openLevelStore } from '../../../../node/validator/storage/level.ts';
import { uint64 } from '../../../../protocol/crypto/hash.ts';
import { chance } from '../../../simulation/random.ts';

const network = new Uint8Array(32).fill(7);
const count = 100;

/** The entries that remain after one bit is flipped, or null if the store refuses to open. */
async function afterFlip(seed: number): Promise<readonly number[] | null> {
  const directory = await mkdtemp(join(tmpdir(), 'anwansi-flips-'));
  try {
    const store = await openLevelStore({ directory, network });
    for (let at = 0; at < count; at++) {
      const value = new Uint8Array(300).fill(at);
      await store.batch([{ bucket: 'vote', key: uint64(at), value }], { durable: at % 10 === 0 });
    }
    await store.close();
    const name = (await readdir(directory)).find((file) => file.endsWith('.log'))!;
    const log = await readFile(join(directory, name));
    const random = chance(seed, 'flip');
    const place = random.below(log.length);
    log[place] = log[place]! ^ (1 << random.below(8));
    await writeFile(join(directory, name), log);
    const again = await openLevelStore({ directory, network });
    const found = await again.range('vote', {});
    await again.close();
    return found.map(([key]) => Number(new DataView(key.buffer, key.byteOffset).getBigUint64(0)));
  } catch (error) {
    expect(error).toMatchObject({ code: 'STORE_CORRUPT' });
    return null;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

test('a flipped bit in the log never leaves a gap in the data', async () => {
  const outcomes = { whole: 0, beginning: 0, refused: 0 };
  for (let seed = 0; seed < 60; seed++) {
    const found = await afterFlip(seed);
    if (found === null) outcomes.refused += 1;
    else {
      expect(found, `seed ${seed}`).toEqual(found.map((_, at) => at));
      outcomes[found.length === count ? 'whole' : 'beginning'] += 1;
    }
  }
  // Most flips create a gap, which is reported.
  expect(outcomes.refused).toBeGreaterThan(10);
});

test('the store reopens after more batches than it keeps numbers for', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'anwansi-flips-'));
  const key = uint64(1);
  for (const batches of [4_200, 3]) {
    const store = await openLevelStore({ directory, network });
    for (let at = 0; at < batches; at++)
      await store.batch([{ bucket: 'vote', key, value: uint64(at) }], { durable: false });
    await store.close();
  }
  const store = await openLevelStore({ directory, network });
  expect(await store.get('vote', key)).toEqual(uint64(2));
  await store.close();
  await rm(directory, { recursive: true, force: true });
});

test('a flipped bit in a table is reported on read, and other values stay readable', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'anwansi-flips-'));
  const open = () => openLevelStore({ directory, network });
  // The previous schema has a 36-byte identity and values without checksums.
  const raw = new ClassicLevel<Uint8Array, Uint8Array>(directory, {
    keyEncoding: 'view',
    valueEncoding: 'view',
  });
  await raw.put(Uint8Array.of(0), Uint8Array.of(0, 0, 0, 2, ...network));
  const value = new Uint8Array(randomBytes(400));
  await raw.put(Uint8Array.of(1, 1), value);
  await raw.close();
  const store = await open();
  expect(await store.get('vote', Uint8Array.of(1))).toEqual(value);
  const [damaged, whole] = [new Uint8Array(randomBytes(400)), new Uint8Array(randomBytes(400))];
  for (const [at, bytes] of [damaged, whole].entries())
    await store.batch([{ bucket: 'job', key: Uint8Array.of(at), value: bytes }], { durable: true });
  await store.close();
  // Opening the store converts the log into a table.
  await (await open()).close();
  for (const name of await readdir(directory)) {
    if (!name.endsWith('.ldb')) continue;
    const table = await readFile(join(directory, name));
    for (const bytes of [value, damaged]) {
      const at = table.indexOf(bytes.subarray(100, 132));
      if (at >= 0) table[at]! ^= 1;
    }
    await writeFile(join(directory, name), table);
  }
  const again = await open();
  const told = { detail: { code: 'STORE_CORRUPT', bucket: 'job' } };
  await expect(again.get('job', Uint8Array.of(0))).rejects.toMatchObject(told);
  await expect(again.range('job', {})).rejects.toMatchObject(told);
  expect(await again.get('job', Uint8Array.of(1))).toEqual(whole);
  const unseen = await again.get('vote', Uint8Array.of(1));
  expect(unseen, 'what has no checksum is read as it is').not.toEqual(value);
  expect(unseen).toHaveLength(value.length);
  await again.close();
  await rm(directory, { recursive: true, force: true });
});
