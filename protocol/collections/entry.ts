/** Collection definitions and entries: their names, their validity, and when one replaces another. */
import { mark } from '../assert.ts';
import { hex, unhex, utf8 } from '../bytes.ts';
import { codec } from '../codec/codec.ts';
import {
  bytesUpTo,
  fixedBytes,
  list,
  markedText,
  nullable,
  type Shape,
  type ShapeOf,
  struct,
  text,
  uint,
} from '../codec/schema.ts';
import { type Digest, hash } from '../crypto/hash.ts';

/** Short enough that a key and the collection's id together fit in a store key. */
export const entryKeyBytesMax = 200;
/** Larger values are stored as blobs. */
export const entryValueBytesMax = 32_768;
/** Maximum number of authors under one key. A write reads and stores all of their entries. */
export const siblingCountMax = 1_024;
export const stampsPerMs = 1_024;
/**
 * How far a stamp may be ahead of the clock: 139 years, so that a device whose clock says 1970 accepts
 * today's entries. The bound moves with the clock, so a later stamp is always possible.
 */
const stampLeadMax = 2 ** 52;

/** Bytes on the wire, and a hexadecimal string in memory. */
export function hexShape(bytes: number): Shape<string> {
  const shape = fixedBytes(bytes);
  return {
    write: (value) => shape.write(unhex(value) ?? new Uint8Array()),
    read: (wire, at) => hex(shape.read(wire, at)),
  };
}

/** A public key plus an 8-byte *incarnation*, which distinguishes the stores that use the same key. */
export const authorShape = hexShape(40);
export const keyOfAuthor = (author: string): string => author.slice(0, 64);
export const nameShape = hexShape(40);
export const countShape = uint(Number.MAX_SAFE_INTEGER);

export const definitionShape = struct({
  name: text(64),
  algebra: text(64),
  /** Null means that anyone may write. */
  writers: nullable(list(hexShape(32), 256, 1)),
  /** Who makes cuts: a public key, `machine:NETWORK:ADDRESS`, or null for nobody. */
  order: nullable(text(160)),
  salt: markedText(64),
});
/** The name, algebra and terms that identify a collection. */
export type Definition = ShapeOf<typeof definitionShape>;
const definitionCodec = codec('definition', 16_384, definitionShape);

export function collectionId(definition: Definition): Digest {
  mark('P1');
  return hash('collection', definitionCodec.encode(definition));
}

/** JSON text, bytes, or null for a removal. */
export type EntryValue = string | Uint8Array | null;
const textValue = text(entryValueBytesMax);
const bytesValue = bytesUpTo(entryValueBytesMax);

export const entryFields = {
  stamp: countShape,
  key: text(entryKeyBytesMax),
  /** The entry replaces these authors' entries under the same key, up to these stamps. */
  seen: list(struct({ author: authorShape, stamp: countShape }), siblingCountMax),
  value: nullable<string | Uint8Array>({
    write: (value) =>
      typeof value === 'string' ? textValue.write(value) : bytesValue.write(value),
    read: (wire, at) => (typeof wire === 'string' ? textValue : bytesValue).read(wire, at),
  }),
};
export const entryShape = struct(entryFields);
export type EntryBody = ShapeOf<typeof entryShape>;

export type NamedEntry = EntryBody & {
  readonly author: string;
  /** The stamp followed by the digest, so names sort by time and are unique by content. */
  readonly name: string;
};

export function entryDigest(author: Uint8Array, { stamp, key, seen, value }: EntryBody): Digest {
  mark('P2');
  const form = value === null ? 0 : typeof value === 'string' ? 1 : 2;
  const replaced = seen.flatMap((one) => [one.author, one.stamp]);
  return hash('entry', author, stamp, key, form, value ?? '', ...replaced);
}

const digitCodes = utf8('0123456789abcdef');
const nameCodes = new Array<number>(80).fill(0);

/**
 * Built as one flat string, because names are compared and hashed far more often than they are created.
 */
export function entryName(stamp: number, digest: Uint8Array): string {
  const high = Math.floor(stamp / 2 ** 32);
  const low = stamp >>> 0;
  for (let at = 0; at < 40; at++) {
    const byte = at < 8 ? ((at < 4 ? high : low) >>> (24 - 8 * (at & 3))) & 255 : digest[at - 8]!;
    nameCodes[2 * at] = digitCodes[byte >> 4]!;
    nameCodes[2 * at + 1] = digitCodes[byte & 15]!;
  }
  return String.fromCharCode.apply(null, nameCodes);
}

export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name < b.name ? -1 : a.name > b.name ? 1 : 0;
}

/** Permanent keys hold grants, blobs, cuts and results. */
export const isPermanent = (key: string): boolean => key.startsWith('$');
export const isGrant = (key: string): boolean => key.startsWith('$grant/');
export const grantKey = (publicKey: string): string => `$grant/${publicKey}`;

/** Whether `a` replaces `b`. Both must have the same key. */
export function replaces(a: NamedEntry, b: NamedEntry): boolean {
  mark('P4');
  if (isPermanent(a.key)) return false;
  if (a.author === b.author) return a.name > b.name;
  return a.seen.some(({ author, stamp }) => author === b.author && stamp >= b.stamp);
}

/** The live entries under a key after another entry arrives; null if it changes nothing. */
export function withEntry<T extends NamedEntry>(held: readonly T[], entry: T): T[] | null {
  mark('P5');
  if (held.length === 0) return [entry];
  if (held.some((one) => one.name === entry.name || replaces(one, entry))) return null;
  return [...held.filter((one) => !replaces(entry, one)), entry].sort(byName);
}

/** Why an entry is invalid, or null. */
export function entryFault({ stamp, key, seen, value }: EntryBody, nowMs: number): string | null {
  mark('P3');
  if (key.startsWith('\ufeff')) return 'a key must not begin with U+FEFF, the byte order mark';
  if (key === '' || !fits(key, entryKeyBytesMax))
    return `a key must be a string of 1 to ${entryKeyBytesMax} bytes`;
  if (value !== null && !fits(value, entryValueBytesMax))
    return `a value can have at most ${entryValueBytesMax} bytes`;
  if (seen.some((one) => one.stamp >= stamp)) return 'it replaces an entry that is not older';
  if (!Number.isSafeInteger(stamp) || stamp > nowMs * stampsPerMs + stampLeadMax)
    return 'its time is more than 139 years ahead';
  return null;
}

function fits(value: string | Uint8Array, bytesMax: number): boolean {
  if (typeof value !== 'string') return value.length <= bytesMax;
  // Some decoders drop a leading byte order mark.
  if (value.length > bytesMax || !value.isWellFormed() || value.startsWith('\ufeff')) return false;
  return 3 * value.length <= bytesMax || utf8(value).length <= bytesMax;
}

/** The approximate size of an entry in a store. Its encoding is at most four times as long. */
export function entryWeight({ key, seen, value }: EntryBody): number {
  return 200 + key.length + 52 * seen.length + (value?.length ?? 0);
}

/** An upper bound on the JavaScript heap that entries of a given total weight use, with their seals. */
export const heapBytesOf = (count: number, weight: number): number => 1_400 * count + 2 * weight;

export function weightOf(entries: readonly EntryBody[]): number {
  return entries.reduce((sum, entry) => sum + entryWeight(entry), 0);
}
