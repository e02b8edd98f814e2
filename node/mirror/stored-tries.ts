/**
 * Complete versions of a table in format 2, in the validator's store. The files are temporary, because each
 * start builds them from the database, which checks its rows.
 */
import { sortLines } from '#job-host';
import { utf8 } from '../../protocol/bytes.ts';
import {
  InvalidRow,
  isKey,
  rowKeyBytesMax,
  rowValueBytesMax,
  textAt,
  utf8Length,
} from '../../protocol/table/row.ts';
import { trieOf, trieRoot } from '../../protocol/table/trie/node.ts';
import type { TrieView } from '../../protocol/table/trie/view.ts';
import type { LineChunks } from '../client/feed/format-replica.ts';
import { LostChunk } from '../sandbox/trie/chunks.ts';
import { relocateVersion, VersionDraft } from '../validator/tables/trie/draft.ts';
import { openTrieStore, type TrieStore } from '../validator/tables/trie/store/trie-store.ts';
import {
  allBuckets,
  type StoredTrie,
  type TrieVersions,
} from '../validator/tables/trie/store/versions.ts';
import { TableError } from '../verifier/tables/error.ts';
import { openTrieFolder, type TrieFolder } from './trie-folder.ts';

/** The bytes of lines that are sorted in memory, and those that are added to the trie together. */
const sortLimits = { runBytes: 2 * 1024 * 1024, batchBytes: 256 * 1024 };
/** Enough for the longest value, and for a key in which every character is escaped. */
const lineBytesMax = rowValueBytesMax + 8 * rowKeyBytesMax;

export type FoundTrie = { readonly versions: TrieVersions; readonly version: StoredTrie };
type SeparatorStore = { readonly versions: TrieVersions; flushed: { end: number; bytes: number } };

/** The store has one separator for each table, so each separator counts as a table. */
const tableOf = (separator: string | null): Uint8Array => utf8(`:${separator ?? ''}`);

/** The store would read a line feed as the start of another row, and null as a deletion. */
async function* checkedLines(chunks: LineChunks): AsyncGenerator<string> {
  for await (const lines of chunks)
    for (const line of lines) {
      const fits = utf8Length(line) <= lineBytesMax && isKey(textAt(line));
      if (!fits || line.includes('\n') || line.endsWith(',null]'))
        throw new InvalidRow('a line is not a row');
      yield line;
    }
}

export class StoredTries {
  readonly signal: AbortSignal;
  readonly #bySeparator = new Map<string | null, SeparatorStore>();
  /** A table of format 1 never needs these. */
  #opened: { readonly folder: TrieFolder; readonly store: TrieStore } | undefined;
  #isDamaged = false;

  constructor(signal: AbortSignal) {
    this.signal = signal;
  }

  async versionsOf(separator: string | null): Promise<TrieVersions> {
    if (this.#opened === undefined) {
      const folder = await openTrieFolder();
      const damaged = (): void => {
        this.#isDamaged = true;
      };
      const store = await openTrieStore({ directory: folder.path, retiredBytesMax: 0, damaged });
      this.#opened = { folder, store };
    }
    const versions = await this.#opened.store.open(tableOf(separator), separator);
    if (!this.#bySeparator.has(separator))
      this.#bySeparator.set(separator, { versions, flushed: { end: 0, bytes: 0 } });
    return versions;
  }

  /** Null unless all rows of the version are here. */
  find(root: Uint8Array): FoundTrie | null {
    for (const { versions } of this.#bySeparator.values()) {
      const version = versions.get(root);
      if (version && versions.lacking(version).length === 0) return { versions, version };
    }
    return null;
  }

  /** For a version that has been added. @throws LostChunk */
  get(root: Uint8Array): FoundTrie {
    const found = this.find(root);
    if (found === null) throw new LostChunk();
    return found;
  }

  view(root: Uint8Array): TrieView {
    const { versions, version } = this.get(root);
    return versions.view(version);
  }

  /** Adds the version that has these rows, and returns its root. @throws InvalidRow */
  async add(chunks: LineChunks, separator: string | null): Promise<Uint8Array> {
    const { signal } = this;
    const versions = await this.versionsOf(separator);
    const sorting = { ...sortLimits, separator, signal };
    const sorted = await sortLines(
      checkedLines(chunks),
      sorting,
      this.#opened!.folder.parent,
    ).catch((error: unknown) => {
      const isRepeated = error instanceof TableError && error.code === 'TABLE_KEY_TWICE';
      throw isRepeated ? new InvalidRow('a key is repeated') : error;
    });
    const draft = new VersionDraft(versions, versions.get(trieRoot(separator, null))!, allBuckets);
    try {
      for (let batch = await sorted.next(); batch !== null; batch = await sorted.next())
        await draft.applyLists([batch.bytes], allBuckets, signal);
    } finally {
      await sorted.close();
    }
    const buckets = allBuckets.map((index) => draft.bucket(index));
    if (!buckets.every((stub) => stub !== undefined)) throw new LostChunk();
    const root = trieRoot(separator, trieOf(buckets.filter((stub) => stub !== null)));
    versions.put(root, buckets);
    return root;
  }

  /** Frees the disk space of other versions, a few files at a time. No view may be in use. */
  async keepOnly(root: Uint8Array): Promise<void> {
    const kept = this.find(root);
    for (const [separator, own] of this.#bySeparator) {
      const { store } = this.#opened!;
      const { versions } = own;
      if (versions !== kept?.versions) {
        this.#bySeparator.delete(separator);
        await store.drop(tableOf(separator));
        continue;
      }
      versions.needed = [root];
      versions.renew(kept.version);
      await relocateVersion(versions, root, this.signal);
      // The store deletes files only after a flush.
      const { end, segmentBytes } = versions.segments;
      const bytes = kept.version.top?.bytes ?? 0;
      const hasShrunk = bytes < own.flushed.bytes / 2;
      if (end < own.flushed.end + segmentBytes && !hasShrunk) continue;
      own.flushed = { end, bytes };
      await store.flush(tableOf(separator), 0);
    }
  }

  /** If lost or damaged files may have caused an error, returns one that makes the mirror start again. */
  damageBehind(cause: unknown): TableError | null {
    if (this.signal.aborted || !(this.#isDamaged || cause instanceof LostChunk)) return null;
    const message = `the temporary files in ${this.#opened!.folder.path} are lost or damaged`;
    return new TableError('MIRROR_UNREACHABLE', message, {}, { cause });
  }

  async close(): Promise<void> {
    if (this.#opened === undefined) return;
    const { store, folder } = this.#opened;
    // Closing would first flush the files.
    for (const separator of this.#bySeparator.keys())
      await store.drop(tableOf(separator)).catch(() => undefined);
    await store.close();
    await folder.remove();
  }
}
