/** A follower's copy of a table, which can change its format from one version to the next. */
import { sameBytes } from '../../../protocol/bytes.ts';
import { formatOf, type TableFormat } from '../../../protocol/table/encoding/format.ts';
import type { TablePage } from '../../../protocol/table/encoding/page.ts';
import { InvalidRow } from '../../../protocol/table/row.ts';
import type { TrieView } from '../../../protocol/table/trie/view.ts';
import { TableBlobs } from '../../program/local-table.ts';
import type { VersionName } from '../tables/read/version.ts';
import {
  emptyVersion,
  type FormatReplica,
  type LineChunks,
  type TextChange,
  type TrieFormatReplica,
} from './format-replica.ts';
import { buildPages, PagedReplica } from './legacy/paged-replica.ts';
import { packedTrieOf } from './packed-trie.ts';
import type { FeedSource } from './source.ts';
import { TrieReplica } from './trie-replica.ts';

export type BuiltVersion =
  | { readonly format: 1; readonly blobs: TableBlobs; readonly pages: readonly TablePage[] }
  | { readonly format: 2; readonly trie: TrieView };

/** Builds a version from all of its rows. Returns null unless they have this root. */
export async function buildVersion(
  chunks: LineChunks,
  root: Uint8Array,
  separator: string | null,
): Promise<BuiltVersion | null> {
  try {
    if (formatOf({ root }) === 2) {
      const trie = await packedTrieOf(chunks, separator);
      return sameBytes(trie.root, root) ? { format: 2, trie } : null;
    }
    const blobs = new TableBlobs();
    const built = await buildPages(chunks, blobs);
    return sameBytes(built.root, root) ? { format: 1, blobs, pages: built.pages } : null;
  } catch (error) {
    if (error instanceof InvalidRow) return null;
    throw error;
  }
}

/** Makes a copy of format 2 that is not in memory. It already has any version that was built. */
export type TrieReplicaMaker = (source: FeedSource, blobs: TableBlobs) => TrieFormatReplica;

export class Replica {
  readonly blobs: TableBlobs;
  readonly #paged: PagedReplica;
  readonly #tries: TrieFormatReplica;

  constructor(source: FeedSource, built?: BuiltVersion, makeTries?: TrieReplicaMaker) {
    this.blobs = built?.format === 1 ? built.blobs : new TableBlobs();
    this.#paged = new PagedReplica(source, this.blobs);
    this.#tries =
      makeTries?.(source, this.blobs) ??
      new TrieReplica(source, this.blobs, built?.format === 2 ? built.trie : undefined);
  }

  #replicaOf(at: VersionName): FormatReplica {
    const replicas: Record<TableFormat, FormatReplica> = { 1: this.#paged, 2: this.#tries };
    return replicas[formatOf(at)];
  }

  readonly run: FormatReplica['run'] = (at, work, sandbox) =>
    this.#replicaOf(at).run(at, work, sandbox);

  readonly read: TrieFormatReplica['read'] = (at, work, sandbox) =>
    this.#tries.read(at, work, sandbox);

  /** Null in format 1, which has no separator. */
  async separatorAt(at: VersionName): Promise<string | null> {
    return formatOf(at) === 2 ? (await this.#tries.trieAt(at)).separator : null;
  }

  async isEmpty(at: VersionName): Promise<boolean> {
    if (formatOf(at) === 1) return sameBytes(at.root, emptyVersion.root);
    return (await this.#tries.trieAt(at)).top === null;
  }

  /** The root of the same rows in format 2, without a separator. */
  convert(at: VersionName): Promise<Uint8Array> {
    return this.#tries.add(this.#replicaOf(at).lines(at), null);
  }

  /** The result can be read until the next `keepOnly`. */
  async compare(from: VersionName, to: VersionName): Promise<Iterable<TextChange>> {
    const separator = await this.separatorAt(to);
    const replica = this.#replicaOf(to);
    // With another format or separator, the two versions share nothing until one of them is rebuilt.
    const isSameLayout =
      formatOf(from) === formatOf(to) && separator === (await this.separatorAt(from));
    const root = isSameLayout
      ? from.root
      : await replica.add(this.#replicaOf(from).lines(from), separator);
    return replica.compare({ version: from.version, root }, to);
  }

  /** Frees everything that this version does not contain. */
  async keepOnly(at: VersionName): Promise<void> {
    await this.#paged.keepOnly(formatOf(at) === 2 ? emptyVersion : at);
    await this.#tries.keepOnly(at);
  }
}
