/** Splits a zstd file into its frames (RFC 8878) without decoding them, and detects truncation. */
import { joinBytes } from '../../../protocol/bytes.ts';
import { checkPadding, type Pieces } from './zlib.ts';

export type ZstdFrame = {
  /** How far back the frame may refer into its own output. */
  readonly windowBytes: number;
  /** The decompressed size, if the frame states it. */
  readonly contentBytes: number | null;
  /** Whether the last four bytes of the frame are a checksum. */
  readonly hasChecksum: boolean;
  readonly needsDictionary: boolean;
  /** Reads the next few blocks. All parts must be read before the next frame. */
  readonly nextPart: () => Promise<FramePiece>;
};

export type FramePiece = { readonly bytes: Uint8Array; readonly isLast: boolean };

const frameMagic = 0xfd2fb528;
const blockBytesMax = 128 * 1024;
/** Blocks in a part, which therefore decompresses to at most 1 MiB. */
const partBlockCount = 8;

export function littleEndian(bytes: Uint8Array): number {
  return bytes.reduceRight((value, byte) => value * 256 + byte, 0);
}

const isSkippable = (magic: number): boolean => magic >>> 4 === 0x184d2a5;

/** A file may begin with a skippable frame, as those of pzstd do. */
export function isZstd(head: Uint8Array): boolean {
  const magic = littleEndian(head.subarray(0, 4));
  return magic === frameMagic || isSkippable(magic);
}

export async function* zstdFrames(pieces: Pieces): AsyncGenerator<ZstdFrame, void, undefined> {
  const input = byteReader(pieces);
  for (let first = await input.some(1); first.length > 0; first = await input.some(1)) {
    if (first[0] === 0) {
      for (let rest = first; rest.length > 0; rest = await input.some(Infinity)) checkPadding(rest);
      return;
    }
    const start = joinBytes([first, await input.exactly(3)]);
    const magic = littleEndian(start);
    if (magic === frameMagic) yield await openFrame(start, input);
    else if (isSkippable(magic)) await skipFrame(input);
    else throw new Error('expected a frame');
  }
}

async function skipFrame(input: ByteReader): Promise<void> {
  for (let left = littleEndian(await input.exactly(4)); left > 0; left -= blockBytesMax)
    await input.exactly(Math.min(left, blockBytesMax));
}

async function openFrame(magic: Uint8Array, input: ByteReader): Promise<ZstdFrame> {
  const held = [magic];
  const field = async (bytes: number): Promise<number> => {
    held.push(await input.exactly(bytes));
    return littleEndian(held.at(-1)!);
  };
  const flags = await field(1);
  const isSingleSegment = (flags & 0x20) !== 0;
  const hasChecksum = (flags & 0x04) !== 0;
  const window = isSingleSegment ? 0 : await field(1);
  const dictionary = await field([0, 1, 2, 4][flags & 3]!);
  const sizeBytes = [isSingleSegment ? 1 : 0, 2, 4, 8][flags >> 6]!;
  const size = (await field(sizeBytes)) + (sizeBytes === 2 ? 256 : 0);
  const nextPart = async (): Promise<FramePiece> => {
    let isLast = false;
    for (let count = 0; count < partBlockCount && !isLast; count++) {
      const header = await field(3);
      const isRepeatedByte = ((header >> 1) & 3) === 1;
      if (header >> 3 > blockBytesMax) throw new Error('a block is too large');
      held.push(await input.exactly(isRepeatedByte ? 1 : header >> 3));
      isLast = (header & 1) === 1;
    }
    if (isLast && hasChecksum) await field(4);
    return { bytes: joinBytes(held.splice(0)), isLast };
  };
  return {
    windowBytes: isSingleSegment ? size : 2 ** (7 + (window >> 3)) * (8 + (window & 7)),
    contentBytes: sizeBytes === 0 ? null : size,
    hasChecksum,
    needsDictionary: dictionary !== 0,
    nextPart,
  };
}

type ByteReader = {
  /** Returns no bytes only at the end. */
  readonly some: (bytesMax: number) => Promise<Uint8Array>;
  readonly exactly: (bytes: number) => Promise<Uint8Array>;
};

function byteReader(pieces: Pieces): ByteReader {
  let piece: Uint8Array = new Uint8Array(0);
  let at = 0;
  const take = (bytesMax: number): Uint8Array => {
    const taken = piece.subarray(at, at + bytesMax);
    at += taken.length;
    return taken;
  };
  const some = async (bytesMax: number): Promise<Uint8Array> => {
    while (at === piece.length) {
      const next = await pieces.next();
      if (next.done === true) break;
      [piece, at] = [next.value, 0];
    }
    return take(bytesMax);
  };
  const exactly = async (bytes: number): Promise<Uint8Array> => {
    if (at + bytes <= piece.length) return take(bytes);
    const whole = new Uint8Array(bytes);
    for (let filled = 0; filled < bytes; ) {
      const part = await some(bytes - filled);
      if (part.length === 0) throw new Error('the file ends inside a frame');
      whole.set(part, filled);
      filled += part.length;
    }
    return whole;
  };
  return { some, exactly };
}
