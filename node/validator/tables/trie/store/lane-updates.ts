/** Remembers the buckets that a table's lanes have stored, so that their patch need not be applied again. */
import { sha256Text } from '../../../../../protocol/crypto/hash.ts';
import { recent } from '../../../../../protocol/lru.ts';
import { blobBlockBytes } from '../../../../../protocol/params.ts';
import type { TrieNode } from '../../../../../protocol/table/trie/node.ts';
import { placeOfStub } from '../../../../sandbox/trie/chunks.ts';

/** A bucket after some changes, of which the first has the path `from`. */
export type LaneUpdate = { readonly top: TrieNode | null; readonly from: string };

/** For all tables of the process. An update has two entries, so this covers about a gigabyte of lists. */
const entryCountMax = 8_192;
const entries = recent<LaneUpdate | null>(entryCountMax);
let lastId = 0;

export class LaneUpdates {
  readonly #id = ++lastId;

  /** An update shares chunks with one copy of its base. Taking it for another would undo a relocation or a repair. */
  #keyOf(base: TrieNode | null, digest: string): string {
    return `${this.#id} ${base && placeOfStub(base)!.offset} ${digest}`;
  }

  add(base: TrieNode | null, lines: Uint8Array, update: LaneUpdate): void {
    const fitsInList = lines.length <= blobBlockBytes;
    if (fitsInList) entries.set(this.#keyOf(base, sha256Text(lines)), update);
    if (update.top !== null) entries.set(this.#keyOf(base, update.top.digest), update);
  }

  takeByLines(base: TrieNode | null, lines: Uint8Array): LaneUpdate | null {
    return this.#take(this.#keyOf(base, sha256Text(lines)));
  }

  takeByResult(base: TrieNode | null, result: TrieNode): LaneUpdate | null {
    return this.#take(this.#keyOf(base, result.digest));
  }

  /** An entry is used once, so the attempt after a failed one applies the patch itself. */
  #take(key: string): LaneUpdate | null {
    const update = entries.get(key) ?? null;
    if (update !== null) entries.set(key, null);
    return update;
  }
}
