// Goal: a valid gzip or zstd file gives its bytes, and a damaged one never gives other bytes.
// Method: generated files in chunks of any size, and every flipped bit and truncation of a sample.

import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { unpacked } from '../../../node/program/decompress.ts';
import { decompressed, hideZlib, zstd } from '../../support/decompress.ts';
import { isLong } from '../../support/effort.ts';

const skippable = Buffer.from('5e2a4d1803000000010203', 'hex');
const sample = Buffer.from('name,cents\nada,1000\nbob,25\n'.repeat(3));
const damaged = { code: 'INPUT_DAMAGED' };

describe.each([
  ['gzip', gzipSync, (): void => undefined],
  ['zstd', zstd, (): void => undefined],
  ['zstd without node:zlib', zstd, hideZlib],
] as const)('%s', (format, compress: (bytes: Uint8Array) => Buffer, prepare) => {
  test('reads all members, with skippable frames and padding, in chunks of any size', async () => {
    prepare();
    const member = fc.tuple(fc.uint8Array({ maxLength: 100, size: 'max' }), fc.boolean());
    const members = fc.array(member, { minLength: 1, maxLength: 4 });
    const law = fc.asyncProperty(members, fc.nat(20), fc.nat(200), async (all, zeros, size) => {
      const parts = all.flatMap(([bytes, skips]) =>
        skips && format !== 'gzip' ? [skippable, compress(bytes)] : [compress(bytes)],
      );
      const read = await decompressed(Buffer.concat([...parts, Buffer.alloc(zeros)]), size + 1);
      expect(read).toEqual(Buffer.concat(all.map(([bytes]) => bytes)));
    });
    await fc.assert(law, { seed: 1, numRuns: 60 });
  });

  test('never returns other bytes after a bit has flipped', async () => {
    prepare();
    const file = compress(sample);
    for (let bit = 32; bit < file.length * 8; bit += isLong ? 1 : 5) {
      const flipped = file.with(bit >> 3, file[bit >> 3]! ^ (1 << (bit & 7)));
      await decompressed(flipped).then(
        (read) => expect(read).toEqual(sample),
        ({ code }) => expect(code).toMatch(/^INPUT_(DAMAGED|UNREADABLE)$/),
      );
    }
  });

  test('rejects a truncated member, and data after the end', async () => {
    prepare();
    const file = compress(sample);
    const tails = Array.from({ length: file.length - 1 }, (_, at) => file.subarray(0, at + 1));
    tails.push(Buffer.from('more'), skippable.subarray(0, -1), Buffer.from([0, ...file]));
    for (const tail of tails)
      for (const size of [file.length, file.length + 1, 1_000])
        await expect(decompressed(Buffer.concat([file, tail]), size)).rejects.toMatchObject(
          damaged,
        );
  });

  test('passes on an error of the source, and closes a source that is not read to its end', async () => {
    prepare();
    const file = compress(Buffer.alloc(2 ** 21, [...Array(9_000).keys()].join()));
    const failure = new Error('the disk failed');
    let closed = 0;
    async function* source(count: number): AsyncGenerator<Uint8Array> {
      try {
        for (let at = 0; at < count; at++) yield file;
        throw failure;
      } finally {
        closed += 1;
      }
    }
    await expect(buffer(unpacked(source(1), { path: 'file' }))).rejects.toBe(failure);
    for await (const _ of unpacked(source(1_000), { path: 'file' })) break;
    await expect.poll(() => closed).toBe(2);
  });
});

test('a zstd frame that needs a dictionary is refused with that reason', async () => {
  const frame = (id: string): Buffer => Buffer.from(`28b52ffd21${id}0109000061`, 'hex');
  expect(`${await decompressed(frame('00'))}`).toBe('a');
  await expect(decompressed(frame('07'))).rejects.toThrow('needs a zstd dictionary');
});

test('the web API reads one gzip member, and refuses several with that reason', async () => {
  hideZlib();
  const file = gzipSync(sample);
  expect(await decompressed(file)).toEqual(sample);
  await expect(decompressed(file.subarray(0, -1))).rejects.toMatchObject(damaged);
  await expect(decompressed(Buffer.concat([file, file]))).rejects.toThrow('several members');
});
