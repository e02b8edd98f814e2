/** A peer's memory cap, divided among everything that grows with load. */
import type { CollectionScope, EntryDraft } from '../../../protocol/collections/collection.ts';
import { type EntryBody, heapBytesOf, weightOf } from '../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import { peerMemoryBytesMin } from '../../base/defaults.ts';
import type { PeerStore } from './store.ts';

const heapBytesOfWrite = ({ key, bytes = 0 }: EntryDraft): number =>
  heapBytesOf(1, key.length + bytes);

export const tooMuchToRead = (): CollectionError =>
  new CollectionError(
    'COLLECTION_FULL',
    "reading all entries would exceed the peer's memory limit",
  );

export class MemoryCap {
  /** For all connections together. */
  readonly unsentBytesMax: number;
  /** Maximum encoded size of a cut, which takes many times more memory once it is decoded. */
  readonly encodedBytesMax: number;
  readonly #bytesMax: number;
  #waitingBytes = 0;

  constructor(bytesMax: number = Infinity) {
    if (!(bytesMax >= peerMemoryBytesMin))
      throw new CollectionError(
        'COLLECTION_DEFINITION',
        'memoryMax must be at least 32 MiB, in bytes',
      );
    this.#bytesMax = bytesMax;
    this.unsentBytesMax = bytesMax / 8;
    this.encodedBytesMax = bytesMax / 32;
  }

  /** An in-memory store gets a quarter of the cap. Removals may use another quarter. */
  heapOf({ heapBytes }: PeerStore): CollectionScope['heap'] {
    if (heapBytes === undefined || this.#bytesMax === Infinity) return undefined;
    return { bytes: heapBytes(), bytesMax: this.#bytesMax / 4 };
  }

  /** @throws CollectionError COLLECTION_BUSY */
  beginWrite(draft: EntryDraft): void {
    if (this.#waitingBytes > this.#bytesMax / 8)
      throw new CollectionError('COLLECTION_BUSY', "pending writes exceed the peer's memory limit");
    this.#waitingBytes += heapBytesOfWrite(draft);
  }

  endWrite(draft: EntryDraft): void {
    this.#waitingBytes -= heapBytesOfWrite(draft);
  }

  /**
   * Returns a function that counts the entries one call keeps in memory, and throws COLLECTION_FULL if
   * there are too many.
   */
  reading(): (entries: readonly EntryBody[]) => void {
    let bytes = 0;
    return (entries) => {
      bytes += heapBytesOf(entries.length, weightOf(entries));
      if (bytes > this.#bytesMax / 2) throw tooMuchToRead();
    };
  }
}
