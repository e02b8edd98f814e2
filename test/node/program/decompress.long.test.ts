// Goal: large compressed files are read exactly or refused, and decompression bombs are stopped early.
// Method: files with long distances, with a damaged checksum, and on both sides of the ratio limit.
import { createHash } from 'node:crypto';
import { constants, gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { unpacked } from '../../../node/program/decompress.ts';
import { decompressed, hideZlib, inPieces, zstd } from '../../support/decompress.ts';

const mebibyte = 2 ** 20;
const noise = (bytes: number): Buffer =>
  createHash('shake128', { outputLength: bytes }).update(`${bytes}`).digest();

/** The end of the file repeats parts of its start. */
function longFile(distance: number, windowLog: number): { plain: Buffer; file: Buffer } {
  const first = noise(mebibyte);
  const parts = [first, Buffer.alloc(distance, 'the same row\n')];
  for (let at = 0; at < 100; at++)
    parts.push(first.subarray(at * 10_000, at * 10_030 + 3_000), noise(at + 1));
  const plain = Buffer.concat(parts);
  const file = zstd(plain, {
    [constants.ZSTD_c_windowLog]: windowLog,
    [constants.ZSTD_c_enableLongDistanceMatching]: 1,
  });
  return { plain, file };
}

test('zstd --long is read with node:zlib, and refused without it', async () => {
  const files = [longFile(102 * mebibyte, 27), longFile(130 * mebibyte, 31)];
  for (const { plain, file } of files) expect((await decompressed(file)).equals(plain)).toBe(true);
  hideZlib();
  for (const { file } of files)
    await expect(decompressed(file)).rejects.toThrow('a window of more than 32 MiB');
});

test.each([true, false])('a window of 32 MiB is read and checked; node:zlib: %s', async (has) => {
  if (!has) hideZlib();
  const { plain, file } = longFile(30 * mebibyte, 25);
  expect((await decompressed(file)).equals(plain)).toBe(true);
  for (const wrong of [file.with(-1, file.at(-1)! ^ 1), file.subarray(0, -4)])
    await expect(decompressed(wrong)).rejects.toMatchObject({ code: 'INPUT_DAMAGED' });
});

test.each([gzipSync, zstd])('a bomb is stopped, but not a large file: %#', async (compress) => {
  let bytes = 0;
  const read = async (member: Buffer, count: number): Promise<void> => {
    const file = Buffer.concat([...Array(count).fill(compress(member)), Buffer.alloc(mebibyte)]);
    bytes = 0;
    for await (const piece of unpacked(inPieces(file), { path: 'file' })) bytes += piece.length;
  };
  const lines = Buffer.alloc(16 * mebibyte, '\n');
  await expect(read(lines, 256)).rejects.toMatchObject({ code: 'INPUT_COMPRESSION_RATIO' });
  expect(bytes).toBeLessThanOrEqual(4 * mebibyte);
  await read(lines, 16);
  expect(bytes).toBe(256 * mebibyte);
  lines.set(noise(64 * 1024));
  await read(lines, 40);
  expect(bytes).toBe(640 * mebibyte);
});
