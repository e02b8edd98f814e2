/** Decompresses a gzip or zstd stream, and passes any other stream through unchanged. */
import { Decompress } from 'fzstd';
import { concatBytes } from '../../protocol/bytes.ts';
import { ClientError } from './error.ts';

type Pieces = AsyncGenerator<Uint8Array, void, undefined>;

export type PackedFile = {
  /** The name used in messages. */
  readonly path: string;
  /** The host's own gzip decompressor, if it has a better one than the web API. */
  readonly gunzip?: (pieces: Pieces) => AsyncIterable<Uint8Array>;
};

/** Output is merged into chunks of this size: readers have a cost per chunk, and gzip yields 16 KiB. */
const pieceBytes = 1024 * 1024;

/** @throws ClientError INPUT_DAMAGED */
export async function* unpacked(
  given: AsyncIterable<Uint8Array>,
  { path, gunzip = webGunzip }: PackedFile,
): Pieces {
  const [head, pieces] = await peeked(given, 4);
  const begins = (...bytes: number[]): boolean => bytes.every((byte, at) => head[at] === byte);
  const format = begins(0x1f, 0x8b) ? 'gzip' : begins(0x28, 0xb5, 0x2f, 0xfd) ? 'zstd' : null;
  if (format === null) return yield* pieces;
  let unread: unknown = null;
  const source = (async function* () {
    try {
      yield* pieces;
    } catch (error) {
      unread = error;
      throw error;
    }
  })();
  let held: Uint8Array[] = [];
  let heldBytes = 0;
  try {
    for await (const piece of format === 'gzip' ? gunzip(source) : unzstd(source)) {
      held.push(piece);
      heldBytes += piece.length;
      if (heldBytes < pieceBytes) continue;
      yield concatBytes(...held);
      [held, heldBytes] = [[], 0];
    }
  } catch (cause) {
    const isJoined = format === 'gzip' && gunzip === webGunzip && /junk/i.test(`${cause}`);
    const reason =
      'it is gzip of several members, which only the command reads: decompress it first';
    if (isJoined) throw new ClientError({ code: 'INPUT_UNREADABLE', path, reason }, { cause });
    throw unread ?? new ClientError({ code: 'INPUT_DAMAGED', path, format }, { cause });
  }
  yield concatBytes(...held);
}

/** Returns at least the first `bytes` bytes of a stream, if it has that many, and the whole stream. */
export async function peeked(
  pieces: AsyncIterable<Uint8Array>,
  bytes: number,
): Promise<readonly [head: Uint8Array, all: Pieces]> {
  const rest = pieces[Symbol.asyncIterator]();
  let head: Uint8Array = new Uint8Array(0);
  while (head.length < bytes) {
    const next = await rest.next();
    if (next.done === true) break;
    head = head.length === 0 ? next.value : concatBytes(head, next.value);
  }
  async function* all(): Pieces {
    try {
      yield head;
      for (let next = await rest.next(); next.done !== true; next = await rest.next())
        yield next.value;
    } finally {
      await rest.return?.();
    }
  }
  return [head, all()];
}

/** The web API rejects multi-member gzip files, such as those that bgzip and `cat` produce. */
async function* webGunzip(pieces: Pieces): Pieces {
  const source = new ReadableStream({
    pull: async (controller) => {
      const next = await pieces.next();
      if (next.done === true) controller.close();
      else controller.enqueue(next.value);
    },
    cancel: async () => void (await pieces.return()),
  });
  const reader = source.pipeThrough<Uint8Array>(new DecompressionStream('gzip')).getReader();
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) yield next.value;
  } finally {
    await reader.cancel().catch(() => undefined);
  }
}

/** Input bytes per push. Four bytes of zstd can expand to 128 KiB, and a push's output is held whole. */
const zstdStepBytes = 4_096;

async function* unzstd(pieces: Pieces): Pieces {
  const out: Uint8Array[] = [];
  const stream = new Decompress((piece) => out.push(piece));
  for await (const piece of pieces)
    for (let at = 0; at < piece.length; at += zstdStepBytes) {
      stream.push(piece.subarray(at, at + zstdStepBytes));
      yield* out.splice(0);
    }
  stream.push(new Uint8Array(0), true);
  yield* out;
}
