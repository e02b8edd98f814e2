/** Seals: one signature over the digests of entries that an author wrote together. */
import { mark } from '../assert.ts';
import { hex } from '../bytes.ts';
import { fixedBytes, list, type Shape, type ShapeOf, struct } from '../codec/schema.ts';
import { type Digest, hash } from '../crypto/hash.ts';
import { signedMessage } from '../crypto/signature.ts';
import type { CryptoSuite } from '../crypto/suite.ts';
import { type EntryBody, entryDigest, entryName, entryShape, type NamedEntry } from './entry.ts';

/**
 * At this count a signature costs about as much as its entries, and an entry sent alone has 510 bytes of
 * overhead.
 */
export const sealedCountMax = 16;

const digestShape = fixedBytes(32);
const itemShape: Shape<EntryBody | Uint8Array> = {
  write: (item) => (item instanceof Uint8Array ? digestShape.write(item) : entryShape.write(item)),
  read: (wire, at) => (wire instanceof Uint8Array ? digestShape : entryShape).read(wire, at),
};

/** The wire format of entries. An entry that was replaced or not requested is sent as its digest. */
export const sealedShape = struct({
  author: fixedBytes(40),
  signature: fixedBytes(64),
  items: list(itemShape, sealedCountMax, 1),
});
export type SealedEntries = ShapeOf<typeof sealedShape>;

/** An entry with the id of its seal and its position in the seal. Both are set when it is signed. */
export type HeldEntry = NamedEntry & { seal: string; at: number };

export function heldEntry(author: string, body: EntryBody, digest: Uint8Array): HeldEntry {
  const { stamp, key, seen, value } = body;
  return { stamp, key, seen, value, author, name: entryName(stamp, digest), seal: '', at: 0 };
}

export function sealDigest(author: Uint8Array, digests: readonly Uint8Array[]): Digest {
  mark('P6');
  return hash('seal', author, ...digests);
}

export type OpenedSeal = {
  readonly id: string;
  readonly digests: readonly Uint8Array[];
  readonly entries: readonly HeldEntry[];
  readonly isSigned: (collection: Uint8Array, verify: CryptoSuite['verify']) => boolean;
};

export function openSeal({ author, signature, items }: SealedEntries): OpenedSeal {
  const digests = items.map((item) =>
    item instanceof Uint8Array ? item : entryDigest(author, item),
  );
  const digest = sealDigest(author, digests);
  const id = hex(digest);
  const by = hex(author);
  const entries: HeldEntry[] = [];
  items.forEach((item, at) => {
    if (!(item instanceof Uint8Array))
      entries.push(Object.assign(heldEntry(by, item, digests[at]!), { seal: id, at }));
  });
  return {
    id,
    digests,
    entries,
    isSigned: (collection, verify) =>
      verify(author.subarray(0, 32), signedMessage('entries', collection, digest), signature),
  };
}
