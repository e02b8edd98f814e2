/** Compresses and decompresses bytes in memory, with or without `node:zlib` as the decoder. */
import { buffer } from 'node:stream/consumers';
import { constants, zstdCompressSync } from 'node:zlib';
import { onTestFinished, vi } from 'vitest';
import { unpacked } from '../../node/program/decompress.ts';

export function zstd(bytes: Uint8Array | string, params: Record<number, number> = {}): Buffer {
  return zstdCompressSync(bytes, { params: { [constants.ZSTD_c_checksumFlag]: 1, ...params } });
}

export async function* inPieces(bytes: Uint8Array, size = 2 ** 20): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

export function decompressed(bytes: Uint8Array, size?: number): Promise<Buffer> {
  return buffer(unpacked(inPieces(bytes, size), { path: 'file' }));
}

/** Hides Node's modules for the rest of the test, as in a web page. */
export function hideZlib(): void {
  const spy = vi.spyOn(process, 'getBuiltinModule').mockReturnValue(undefined);
  onTestFinished(() => spy.mockRestore());
}
