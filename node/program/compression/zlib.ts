/**
 * The decoders behind `decompress.ts`, and their access to `node:zlib`.
 *
 * The same code runs in Node and in web pages, so `node:zlib` is looked up and never imported.
 *
 * - `gzip.ts` uses `node:zlib`, or the web's `DecompressionStream`.
 * - `zstd-frames.ts` splits a zstd file into *frames*, which are compressed independently. Depending on
 *   its version, `node:zlib` stops after the first frame and accepts a truncated one.
 * - `zstd.ts` decodes each frame with `node:zlib`. Pages and Node 20 use `fzstd`, which checks nothing,
 *   so `xxhash-wasm` computes the checksum for it.
 *
 * A decoder throws a `ClientError` for a valid file that it cannot read. Any other error means that the
 * file is damaged.
 */
export type Pieces = AsyncGenerator<Uint8Array, void, undefined>;

/** The size of decompressed chunks: readers have a cost per chunk. */
export const pieceBytes = 1024 * 1024;

type ZlibStream = AsyncIterable<Uint8Array> & {
  readonly bytesWritten: number;
  readonly destroyed: boolean;
  write(bytes: Uint8Array, done: () => void): unknown;
  once(event: 'close', listener: () => void): unknown;
  end(): unknown;
  destroy(error?: Error): unknown;
};

/** Passes input through a stream of `node:zlib`. Only zeros may follow where the stream stops reading. */
export async function* throughZlib(stream: ZlibStream, input: AsyncIterable<Uint8Array>): Pieces {
  let resume = (): void => undefined;
  stream.once('close', () => resume());
  const feed = async (): Promise<void> => {
    let offset = 0;
    for await (const piece of input) {
      if (stream.bytesWritten === offset && !stream.destroyed)
        await new Promise<void>((resolve) => {
          resume = resolve;
          stream.write(piece, resolve);
        });
      checkPadding(piece.subarray(Math.max(0, stream.bytesWritten - offset)));
      offset += piece.length;
    }
    if (stream.bytesWritten === offset) stream.end();
  };
  const fed = feed();
  fed.catch((error: Error) => stream.destroy(error));
  yield* stream;
  await fed;
}

/** Tapes and block devices pad a file with zeros. Anything else would be data that is silently lost. */
export function checkPadding(bytes: Uint8Array): void {
  if (bytes.some((byte) => byte !== 0)) throw new Error('data follows the compressed stream');
}
