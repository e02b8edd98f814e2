/** Decodes zstd, and checks the size and checksum of each frame. */
import { Decompress } from 'fzstd';
import xxhash from 'xxhash-wasm';
import { ClientError } from '../error.ts';
import { type Pieces, pieceBytes, throughZlib } from './zlib.ts';
import { type FramePiece, littleEndian, type ZstdFrame, zstdFrames } from './zstd-frames.ts';

/** The largest window that `zstd --long` can use. Its memory is used only as output fills it. */
const windowLogMax = 31;
/** `fzstd` misreads longer distances, without an error. */
const portableDistanceMax = 32 * 1024 * 1024;
/** `fzstd` allocates the whole window, and moves it after each block. */
const portableWindowMax = 128 * 1024 * 1024;

let hashes: ReturnType<typeof xxhash> | undefined;

export async function* unzstd(pieces: Pieces, path: string): Pieces {
  const zlib = globalThis.process?.getBuiltinModule?.('node:zlib');
  for await (const frame of zstdFrames(pieces)) {
    if (frame.needsDictionary) {
      const reason = 'it needs a zstd dictionary: decompress it first, with zstd -d -D DICTIONARY';
      // A damaged header can look like this too, but then its blocks are not where they should be.
      while (!(await frame.nextPart()).isLast);
      throw new ClientError({ code: 'INPUT_UNREADABLE', path, reason });
    }
    if (zlib?.createZstdDecompress === undefined) {
      yield* decodePortably(frame, path);
      continue;
    }
    const params = { [zlib.constants.ZSTD_d_windowLogMax]: windowLogMax };
    const first = await frame.nextPart();
    // Loggers write a frame for each line, and a stream for each would be slow.
    if (first.isLast) yield zlib.zstdDecompressSync(first.bytes, { params, chunkSize: 4_000 });
    else {
      const stream = zlib.createZstdDecompress({ params, chunkSize: pieceBytes });
      yield* throughZlib(stream, partsFrom(first, frame));
    }
  }
}

async function* partsFrom(first: FramePiece, frame: ZstdFrame): Pieces {
  for (let part = first; ; part = await frame.nextPart()) {
    yield part.bytes;
    if (part.isLast) return;
  }
}

async function* decodePortably(frame: ZstdFrame, path: string): Pieces {
  const { windowBytes, contentBytes, hasChecksum } = frame;
  if (windowBytes > portableWindowMax) throw windowError(path);
  const output: Uint8Array[] = [];
  const decoder = new Decompress((piece) => output.push(piece));
  const hash = hasChecksum ? (await (hashes ??= xxhash())).create64() : null;
  let bytes = 0;
  let part: FramePiece;
  do {
    part = await frame.nextPart();
    decoder.push(part.bytes, part.isLast);
    for (const piece of output.splice(0)) {
      bytes += piece.length;
      if (Math.min(windowBytes, bytes) > portableDistanceMax) throw windowError(path);
      hash?.update(piece);
      yield piece;
    }
  } while (!part.isLast);
  if (contentBytes !== null && bytes !== contentBytes) throw new Error('the size differs');
  if (hash !== null && Number(hash.digest() & 0xffffffffn) !== littleEndian(part.bytes.slice(-4)))
    throw new Error('the checksum differs');
}

function windowError(path: string): ClientError {
  const reason =
    `zstd with a window of more than ${portableDistanceMax / 2 ** 20} MiB (--long, --ultra) ` +
    'needs Node 22.15 or newer: decompress the file first';
  return new ClientError({ code: 'INPUT_UNREADABLE', path, reason });
}
