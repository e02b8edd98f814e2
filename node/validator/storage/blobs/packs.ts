/**
 * Packs small blobs into shared files, because creating and flushing a file for each takes milliseconds.
 */
import { open } from 'node:fs/promises';
import { concatBytes } from '../../../../protocol/bytes.ts';
import { type Cid, cidCodec, formatCid, parseCid } from '../../../../protocol/merkle/blob.ts';
import { cidTextLength, rawCodec } from '../../../../protocol/merkle/cid.ts';
import { digestBytes, smallBlobBytesMax } from '../../../../protocol/params.ts';

/** Maximum bytes and blobs per file. */
const packBytesMax = 1024 * 1024;
const packCountMax = 4_096;

/** Appended to the content id of the whole file. Older versions ignore such files. */
const packSuffix = '.pack';

/**
 * A file with several blobs. It contains their count (4 bytes, big-endian), the digest and length (4
 * bytes) of each, and then their bytes.
 */
export type Pack = {
  /** The content id of the file, and a suffix. */
  readonly name: string;
  readonly digests: Uint8Array;
  /** Where each blob begins in the file, and where the last one ends. */
  readonly starts: Uint32Array;
};

/** The location of a blob in a pack file. */
export type PackedPlace = {
  readonly name: string;
  readonly start: number;
  readonly bytes: number;
};

export const packName = (cid: Cid): string => formatCid(cid) + packSuffix;

/** The content id of the pack file with this name; null if it is the file of a single blob. */
export function packCid(name: string): Cid | null {
  return name.endsWith(packSuffix) ? parseCid(name.slice(0, cidTextLength)) : null;
}

/** A blob and its SHA-256. */
export type NamedBytes = { readonly digest: Uint8Array; readonly bytes: Uint8Array };

const entryBytes = digestBytes + 4;

/** Divides blobs among files. */
export function packsOf(blobs: Iterable<NamedBytes>): readonly (readonly NamedBytes[])[] {
  const packs: NamedBytes[][] = [];
  let bytes = Infinity;
  for (const blob of blobs) {
    bytes += blob.bytes.length;
    if (bytes > packBytesMax || packs.at(-1)!.length === packCountMax) {
      packs.push([]);
      bytes = blob.bytes.length;
    }
    packs.at(-1)!.push(blob);
  }
  return packs;
}

/** The content of a file with these blobs. */
export function encodePack(blobs: readonly NamedBytes[]): Uint8Array {
  const head = new Uint8Array(4 + blobs.length * entryBytes);
  const view = new DataView(head.buffer);
  view.setUint32(0, blobs.length);
  for (const [index, { digest, bytes }] of blobs.entries()) {
    head.set(digest, 4 + index * entryBytes);
    view.setUint32(4 + index * entryBytes + digestBytes, bytes.length);
  }
  return concatBytes(head, ...blobs.map(({ bytes }) => bytes));
}

/** Decodes a pack's index from the first bytes of its file; null if they are malformed. */
export function decodePack(name: string, head: Uint8Array, fileBytes: number): Pack | null {
  if (head.length < 4) return null;
  const view = new DataView(head.buffer, head.byteOffset, head.length);
  const count = view.getUint32(0);
  if (count > packCountMax || head.length < 4 + count * entryBytes) return null;
  const digests = new Uint8Array(count * digestBytes);
  const starts = new Uint32Array(count + 1);
  starts[0] = 4 + count * entryBytes;
  for (let index = 0; index < count; index++) {
    const at = 4 + index * entryBytes;
    digests.set(head.subarray(at, at + digestBytes), index * digestBytes);
    const bytes = view.getUint32(at + digestBytes);
    if (bytes > smallBlobBytesMax) return null;
    starts[index + 1] = starts[index]! + bytes;
  }
  return starts[count] === fileBytes ? { name, digests, starts } : null;
}

/** Reads a pack's index from its file; null if it is malformed. */
export async function openPack(name: string, path: string, fileBytes: number) {
  const head = new Uint8Array(Math.min(fileBytes, 4 + packCountMax * entryBytes));
  const file = await open(path, 'r');
  try {
    const { bytesRead } = await file.read(head, 0, head.length, 0);
    return decodePack(name, head.subarray(0, bytesRead), fileBytes);
  } finally {
    await file.close();
  }
}

/** Maps each small blob to its pack file. */
export type PackIndex = {
  readonly add: (pack: Pack) => void;
  readonly drop: (name: string) => void;
  readonly all: () => readonly Pack[];
  readonly find: (cid: Uint8Array) => PackedPlace | null;
};

/** @param isThere - Whether a file still exists. */
export function packIndex(isThere: (name: string) => boolean): PackIndex {
  const packs = new Map<number, Pack>();
  const numbers = new Map<string, number>();
  /** By digest: the file number times {@link packCountMax}, plus the index in that file. */
  const places = new Map<string, number>();
  /** The older places of blobs that are in several files. */
  const copies = new Map<string, readonly number[]>();
  let next = 0;
  // A view of a small array would first move that array out of the JavaScript heap.
  const units = new Array<number>(digestBytes / 2).fill(0);
  const keyAt = (bytes: Uint8Array, at: number): string => {
    for (let unit = 0; unit < units.length; unit++)
      units[unit] = (bytes[at + 2 * unit]! << 8) | bytes[at + 2 * unit + 1]!;
    return String.fromCharCode(...units);
  };
  const packAt = (index: number): Pack | undefined => packs.get(Math.floor(index / packCountMax));
  const placesOf = (key: string): readonly number[] =>
    places.has(key) ? [places.get(key)!, ...(copies.get(key) ?? [])] : [];
  const setPlaces = (key: string, [first, ...others]: readonly number[]): void => {
    if (first === undefined) places.delete(key);
    else places.set(key, first);
    if (others.length === 0) copies.delete(key);
    else copies.set(key, others);
  };
  const drop = (name: string): void => {
    const number = numbers.get(name);
    const pack = number === undefined ? undefined : packs.get(number);
    if (number === undefined || pack === undefined) return;
    for (let at = 0; at < pack.digests.length; at += digestBytes) {
      const key = keyAt(pack.digests, at);
      setPlaces(
        key,
        placesOf(key).filter((place) => packAt(place) !== pack),
      );
    }
    packs.delete(number);
    numbers.delete(name);
  };
  return {
    add: (pack) => {
      drop(pack.name);
      packs.set(next, pack);
      numbers.set(pack.name, next);
      for (let at = 0; at < pack.digests.length; at += digestBytes) {
        const key = keyAt(pack.digests, at);
        if (places.has(key)) copies.set(key, placesOf(key));
        places.set(key, next * packCountMax + at / digestBytes);
      }
      next += 1;
    },
    drop,
    all: () => [...packs.values()],
    find: (cid) => {
      if (cidCodec(cid as Cid) !== rawCodec) return null;
      const found = places.get(keyAt(cid, cid.length - digestBytes));
      const pack = found === undefined ? undefined : packAt(found);
      if (found === undefined || pack === undefined || !isThere(pack.name)) return null;
      const start = pack.starts[found % packCountMax]!;
      return { name: pack.name, start, bytes: pack.starts[(found % packCountMax) + 1]! - start };
    },
  };
}
