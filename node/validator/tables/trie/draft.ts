/** The buckets of a version while they are written: by the kernel, or by the reference if the kernel declines. */
import { assert } from '../../../../protocol/assert.ts';
import { type Paced, pause } from '../../../../protocol/pace.ts';
import { bytesOfLines } from '../../../../protocol/table/row.ts';
import { applyChanges } from '../../../../protocol/table/trie/changes.ts';
import { hashedTrieOf, isSameTrie, TrieNode } from '../../../../protocol/table/trie/node.ts';
import { changesIn } from '../../../../protocol/table/trie/patch.ts';
import { allPaths, bucketIndexOf } from '../../../../protocol/table/trie/path.ts';
import { grains, selectPaced, spanQuery } from '../../../../protocol/table/trie/view.ts';
import { runInSlices } from '../../../base/async.ts';
import { unlessLost, unlessLostPaced } from '../../../sandbox/trie/chunks.ts';
import type { LaneUpdate } from './store/lane-updates.ts';
import type { Buckets, StoredTrie, TrieVersions } from './store/versions.ts';

/** The number of changes that the reference saves together, or of chunks that are relocated without a pause. */
const sliceCount = 256;
/** The number of chunks that a relocation moves, besides twice those that were written since the last one. */
const relocatedCountMin = 256;

/** A bucket with a lost chunk drops out of the draft. The caller must keep the segments pinned. */
export class VersionDraft {
  readonly #versions: TrieVersions;
  readonly #base: StoredTrie;
  readonly #buckets = new Map<number, TrieNode | null>();

  constructor(versions: TrieVersions, base: StoredTrie, due: readonly number[]) {
    this.#versions = versions;
    this.#base = base;
    for (const bucket of due) {
      assert(versions.has(base, bucket), 'a draft starts from intact buckets');
      this.#buckets.set(bucket, base.buckets[bucket]!);
    }
  }

  /** `stub` is undefined if making it has needed a lost chunk. */
  #set(bucket: number, stub: TrieNode | null | undefined): void {
    const before = this.#base.buckets[bucket] ?? this.#buckets.get(bucket);
    if (stub !== undefined) this.#buckets.set(bucket, stub);
    else {
      this.#buckets.delete(bucket);
      if (before) this.#versions.distrust(before);
    }
  }

  /** Takes the buckets that lanes have completed here. Returns those that still differ from the target. */
  takeFromLanes(target: Buckets): readonly number[] {
    const differing: number[] = [];
    for (const [bucket, base] of this.#buckets) {
      const wanted = target[bucket]!;
      if (isSameTrie(base, wanted)) continue;
      const update = wanted && this.#versions.laneUpdates.takeByResult(base, wanted);
      if (update !== null && this.#versions.isIntact(update.top)) this.#set(bucket, update.top);
      else differing.push(bucket);
    }
    return differing;
  }

  /** @throws InvalidRow */
  *applyList(list: Uint8Array, changed: readonly number[]): Paced<void> {
    const { kernel, separator } = this.#versions;
    const parts = (yield* kernel.split(list)) ?? (yield* sortAndSplit(list, separator));
    for (const [bucket, lines] of parts)
      if (changed.includes(bucket) && this.#buckets.has(bucket))
        this.#set(bucket, yield* unlessLostPaced(this.#withLines(bucket, lines)));
  }

  *#withLines(bucket: number, lines: Uint8Array): Paced<TrieNode | null> {
    const { kernel, laneUpdates } = this.#versions;
    const base = this.#base.buckets[bucket]!;
    const top = this.#buckets.get(bucket)!;
    const update = laneUpdates.takeByLines(base, lines);
    if (update !== null && this.#versions.isIntact(update.top))
      return top === base ? update.top : yield* this.#spliced(top, update);
    const updated = yield* kernel.update(top, lines);
    return updated === undefined ? yield* this.#updatedByReference(top, lines) : updated;
  }

  /** A lane applies each list to the base. The earlier lists have changed only rows before its first path. */
  *#spliced(earlier: TrieNode | null, { top, from }: LaneUpdate): Paced<TrieNode | null> {
    const { chunks } = this.#versions;
    const before = spanQuery(grains.whole, { from: '', to: from });
    const found = yield* selectPaced(earlier, before, chunks.open);
    yield* selectPaced(top, spanQuery(grains.whole, { from, to: null }), chunks.open, found);
    const joined = yield* hashedTrieOf(found.pieces);
    return joined && (yield* chunks.savePaced(joined));
  }

  *#updatedByReference(stub: TrieNode | null, lines: Uint8Array): Paced<TrieNode | null> {
    const { chunks, separator } = this.#versions;
    const changes = yield* changesIn(lines, separator, allPaths);
    let top = stub;
    for (let at = 0; at < changes.length; at += sliceCount) {
      const slice = changes.slice(at, at + sliceCount);
      top = yield* applyChanges({ top, open: chunks.open }, slice, { hashes: false });
      top &&= yield* chunks.savePaced(top);
    }
    return top;
  }

  /** Moves about this many of the oldest chunks, if there is much garbage. Returns how many it has written. */
  *relocate(countMax: number): Paced<number> {
    const { chunks, kernel } = this.#versions;
    const offset = this.#versions.relocationOffset(this.#buckets);
    let count = 0;
    for (const bucket of offset > 0 ? [...this.#buckets.keys()] : [])
      while (count < countMax) {
        const stub = this.#buckets.get(bucket);
        if (!stub) break;
        // Lanes also write chunks during the pauses.
        const { writeCount } = chunks;
        const moved =
          kernel.relocate(stub, offset, writeCount + sliceCount) ??
          unlessLost(() => chunks.relocate(stub, offset, writeCount + sliceCount));
        if (moved === stub) break;
        assert(moved === undefined || isSameTrie(moved, stub), 'relocation changes no row');
        count += chunks.writeCount - writeCount;
        this.#set(bucket, moved);
        yield pause;
      }
    return count;
  }

  /** The stub of a bucket so far. Undefined if the bucket has dropped out. */
  bucket(index: number): TrieNode | null | undefined {
    return this.#buckets.get(index);
  }

  /** The target's buckets, with places for those that have come out the same here. */
  matching(target: Buckets): Buckets {
    return target.map((stub, bucket) => {
      const own = this.#buckets.get(bucket);
      // A reader may have found a lost chunk meanwhile, which the new version shares.
      const isSound = own !== undefined && this.#versions.has(this.#base, bucket);
      return isSound && isSameTrie(own, stub) ? own : stub;
    });
  }
}

/**
 * Moves old chunks in proportion to the new ones, so that garbage cannot outgrow the rows.
 * @returns False if there is little garbage.
 */
export function relocateVersion(
  versions: TrieVersions,
  root: Uint8Array,
  signal: AbortSignal,
  countMin: number = relocatedCountMin,
): Promise<boolean> {
  return versions.pinned(async (): Promise<boolean> => {
    const version = versions.get(root);
    if (version === null) return false;
    const held = [...version.buckets.keys()].filter((bucket) => versions.has(version, bucket));
    const draft = new VersionDraft(versions, version, held);
    const countMax = 2 * versions.changedChunkCount + countMin;
    versions.changedChunkCount = 0;
    if ((await runInSlices(draft.relocate(countMax), signal)) === 0) return false;
    versions.put(root, draft.matching(version.buckets.map((one) => one && TrieNode.stub(one))));
    return true;
  });
}

/** Divides a list in any order by bucket. @throws InvalidRow */
function* sortAndSplit(list: Uint8Array, separator: string | null): Paced<Map<number, Uint8Array>> {
  const changes = yield* changesIn(list, separator, allPaths);
  const parts = new Map<number, Uint8Array>();
  for (const [bucket, own] of Map.groupBy(changes, ({ path }) => bucketIndexOf(path)))
    parts.set(bucket, bytesOfLines(own.map(({ line }) => line)));
  return parts;
}
