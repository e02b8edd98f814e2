/** A mirror's copy of a table of format 2. It is on disk, so its memory does not grow with the table. */
import { patchOf } from '../../protocol/table/encoding/rounds.ts';
import type { TableWork } from '../../protocol/table/host.ts';
import { isSameTrie, type TrieNode, trieOf } from '../../protocol/table/trie/node.ts';
import { patchCodec } from '../../protocol/table/trie/patch.ts';
import { bitAt, bucketIndexOf, sideOf, spanOf } from '../../protocol/table/trie/path.ts';
import {
  grains,
  select,
  spanQuery,
  type TrieGrain,
  type TrieQuery,
  TrieView,
} from '../../protocol/table/trie/view.ts';
import { queryCountMax } from '../../protocol/table/trie/witness.ts';
import { mapLimit } from '../base/async.ts';
import {
  changesBetween,
  type LineChunks,
  type RunEnd,
  type TextChange,
  type TrieFormatReplica,
} from '../client/feed/format-replica.ts';
import { type FeedSource, fetchTop, gapError } from '../client/feed/source.ts';
import { wrongAnswer } from '../client/tables/read/read.ts';
import type { VersionName } from '../client/tables/read/version.ts';
import { driveTable, type TableBlobs, type TableSandbox } from '../program/local-table.ts';
import { type Chunks, placeOfStub } from '../sandbox/trie/chunks.ts';
import { VersionDraft } from '../validator/tables/trie/draft.ts';
import {
  allBuckets,
  bucketsIn,
  bucketsQuery,
  type TrieVersions,
  updateBuckets,
} from '../validator/tables/trie/store/versions.ts';
import type { FoundTrie, StoredTries } from './stored-tries.ts';

/** A version is fetched in *sections*, each of which fits into one answer of a node. */
const sectionGrain: TrieGrain = { rows: 2_048, bytes: 262_144, bits: 0 };
const concurrentSectionCount = 3;
/** A comparison reads a subtree with at most this many rows at once. */
const fewRowCountMax = 16;

export class StoredReplica implements TrieFormatReplica {
  readonly #tries: StoredTries;
  readonly #source: FeedSource;
  readonly #blobs: TableBlobs;

  constructor(tries: StoredTries, source: FeedSource, blobs: TableBlobs) {
    this.#tries = tries;
    this.#source = source;
    this.#blobs = blobs;
  }

  async trieAt(at: VersionName): Promise<TrieView> {
    const { versions, version } = await this.#stored(at);
    return versions.view(version);
  }

  /** Fetches the whole version if it is not here. */
  async #stored(at: VersionName): Promise<FoundTrie> {
    const found = this.#tries.find(at.root);
    if (found !== null) return found;
    const outline = await this.#fill(at, await fetchTop(this.#source, at), bucketsQuery);
    const versions = await this.#tries.versionsOf(outline.separator);
    const buckets: (TrieNode | null)[] = [];
    for (const stub of bucketsIn(outline))
      buckets.push(stub && (await this.#copyBucket(at, versions, outline.top!, stub)));
    return { versions, version: versions.put(at.root, buckets) };
  }

  async #fill({ version, root }: VersionName, view: TrieView, query: TrieQuery): Promise<TrieView> {
    for (let gaps = view.gaps([query]); gaps.length > 0; gaps = view.gaps([query])) {
      const asked = gaps.slice(0, queryCountMax).map((gap) => gap.query);
      const witness = await this.#source.witness(version, root, asked);
      if (witness === null) throw gapError(`the rows of version ${version}`);
      // Otherwise a node could keep this loop going.
      if (!view.graft(witness)) throw wrongAnswer('a witness without the requested rows');
    }
    return view;
  }

  /** Fetches only the sections that differ from the last copy of the bucket. */
  async #copyBucket(
    at: VersionName,
    { chunks, copies, separator }: TrieVersions,
    top: TrieNode,
    bucket: TrieNode,
  ): Promise<TrieNode> {
    // Each query has a view of its own, so that only a few sections are in memory.
    const fetchPieces = async (grain: TrieGrain, within: TrieNode): Promise<TrieNode[]> => {
      const query = spanQuery(grain, spanOf(within));
      return (await this.#fill(at, new TrieView(separator, top), query)).pieces(query);
    };
    const copy = copies[bucketIndexOf(bucket.prefix)]!;
    const sections = await fetchPieces(sectionGrain, bucket);
    const saved = await mapLimit(sections, concurrentSectionCount, async (section) => {
      const [own = null] = select(
        copy,
        spanQuery(grains.whole, spanOf(section)),
        chunks.open,
      ).pieces;
      const isKnown = isSameTrie(own, section);
      return chunks.save(isKnown ? own! : trieOf(await fetchPieces(grains.rows, section))!);
    });
    return chunks.save(trieOf(saved)!);
  }

  async read<T>(at: VersionName, work: TableWork<T>, sandbox: TableSandbox | null): Promise<T> {
    const base = await this.#stored(at);
    const openTrie = async (_: unknown, kept?: TrieView): Promise<TrieView> =>
      kept ?? base.versions.laneView(base.version);
    return driveTable(work, {
      blobs: this.#blobs,
      sandbox,
      openTrie,
      updateBuckets: (request) => updateBuckets(request, this.#tries.signal),
    });
  }

  async run<T extends RunEnd>(at: VersionName, work: TableWork<T>, box: TableSandbox | null) {
    const end = await this.read(at, work, box);
    const made: RunEnd = end;
    if ('failure' in made) return end;
    const patch = patchOf(made);
    if (patch !== null) await this.#applyPatch(await this.#stored(at), made.root, patch);
    return end;
  }

  /** The work has just written the patch, and has usually stored its buckets already. */
  async #applyPatch(
    { versions, version }: FoundTrie,
    root: Uint8Array,
    cid: Uint8Array,
  ): Promise<void> {
    const patch = patchCodec.decode(this.#blobs.get(cid)!);
    const target = versions.outline(root, patch.buckets)!;
    const draft = new VersionDraft(versions, version, allBuckets);
    const changed = draft.takeFromLanes(target);
    const { writeCount } = versions.chunks;
    for (const list of changed.length > 0 ? patch.lists : [])
      await draft.applyLists([this.#blobs.get(list.cid)!], changed, this.#tries.signal);
    versions.changedChunkCount += versions.chunks.writeCount - writeCount;
    versions.put(root, draft.matching(target));
  }

  /** Both versions must have the same separator. */
  async compare(from: VersionName, to: VersionName): Promise<Iterable<TextChange>> {
    const old = await this.#stored(from);
    const { versions, version } = await this.#stored(to);
    return { [Symbol.iterator]: () => differences(versions.chunks, old.version.top, version.top) };
  }

  async *lines(at: VersionName): AsyncGenerator<readonly string[]> {
    const { versions, version } = await this.#stored(at);
    yield* linesUnder(versions.chunks, version.top);
  }

  add(chunks: LineChunks, separator: string | null): Promise<Uint8Array> {
    return this.#tries.add(chunks, separator);
  }

  keepOnly({ root }: VersionName): Promise<void> {
    return this.#tries.keepOnly(root);
  }
}

/** The rows of a subtree in any order, without computing their paths. @throws LostChunk */
function* linesUnder(chunks: Chunks, top: TrieNode | null): Generator<readonly string[]> {
  for (const waiting = top === null ? [] : [top]; waiting.length > 0; ) {
    const node = waiting.pop()!;
    if (node.line !== null) yield [node.line];
    else if (!node.isStub) waiting.push(node.right!, node.left!);
    else {
      const { stubs, text } = chunks.read(placeOfStub(node));
      waiting.push(...stubs.toReversed());
      if (text !== '') yield text.slice(0, -1).split('\n');
    }
  }
}

/** Walks two subtrees together, and skips what they share. @throws LostChunk */
function* differences(
  chunks: Chunks,
  old: TrieNode | null,
  next: TrieNode | null,
): Generator<TextChange> {
  if (isSameTrie(old, next)) return;
  const isOldFewer = (old?.rows ?? 0) <= (next?.rows ?? 0);
  const [few, many] = isOldFewer ? [old, next] : [next, old];
  if (old === null || next === null || few!.rows <= fewRowCountMax)
    return yield* changesBetween(linesUnder(chunks, few), linesUnder(chunks, many), isOldFewer);
  const [wide, narrow] = old.bits <= next.bits ? [old, next] : [next, old];
  if (sideOf(narrow.prefix, wide) !== 0) {
    yield* differences(chunks, old, null);
    return yield* differences(chunks, null, next);
  }
  const halvesOf = (node: TrieNode): readonly [TrieNode | null, TrieNode | null] => {
    if (node.bits > wide.bits) return bitAt(node.prefix, wide.bits) ? [null, node] : [node, null];
    const { left, right } = chunks.open(node);
    return [left, right];
  };
  const olds = halvesOf(old);
  const nexts = halvesOf(next);
  for (const half of [0, 1] as const) yield* differences(chunks, olds[half], nexts[half]);
}
