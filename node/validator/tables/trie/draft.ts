/** The buckets of a version while they are written: by the kernel, or by the reference if the kernel declines. */
import { assert } from '../../../../protocol/assert.ts';
import { isDue, type Paced, pause } from '../../../../protocol/pace.ts';
import { bytesOfLines } from '../../../../protocol/table/row.ts';
import { applyChanges } from '../../../../protocol/table/trie/changes.ts';
import { hashedTrieOf, isSameTrie, TrieNode } from '../../../../protocol/table/trie/node.ts';
import { changesIn } from '../../../../protocol/table/trie/patch.ts';
import { allPaths, bucketIndexOf } from '../../../../protocol/table/trie/path.ts';
import { grains, selectPaced, spanQuery } from '../../../../protocol/table/trie/view.ts';
import { runInSlices } from '../../../base/async.ts';
import { unlessLost, unlessLostPaced } from '../../../sandbox/trie/chunks.ts';
import { isTaskDone, type UpdateTask } from '../../../sandbox/trie/kernel.ts';
import type { BucketTasks } from './store/kernel-threads.ts';
import type { LaneUpdate } from './store/lane-updates.ts';
import type { Buckets, StoredTrie, TrieVersions } from './store/versions.ts';

/** The number of changes that the reference saves together, or of chunks that are relocated without a pause. */
const sliceCount = 256;
/** The number of chunks that a relocation moves, besides twice those that were written since the last one. */
const relocatedCountMin = 256;

type LinesByBucket = Map<number, Uint8Array>;

/** A bucket with a lost chunk drops out of the draft. The caller must keep the segments pinned. */
export class VersionDraft {
  readonly #versions: TrieVersions;
  readonly #base: StoredTrie;
  readonly #buckets = new Map<number, TrieNode | null>();

  constructor(versions: TrieVersions, base: StoredTrie, due: readonly number[]) {
    this.#versions = versions;
    this.#base = base;
    assert(versions.lacking(base, due).length === 0, 'a draft starts from intact buckets');
    for (const bucket of due) this.#buckets.set(bucket, base.buckets[bucket]!);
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
  async applyLists(
    lists: readonly Uint8Array[],
    changed: readonly number[],
    signal: AbortSignal,
  ): Promise<void> {
    for (const parts of await runInSlices(this.#roundsOf(lists, changed), signal)) {
      const tasks = await runInSlices(this.#takeOrPlan(parts), signal);
      const rests = await this.#versions.threads.advance(tasks, signal);
      await runInSlices(this.#finish(tasks, rests), signal);
    }
  }

  /** Divides lists by bucket. The first round has each bucket's first part, and so on. @throws InvalidRow */
  *#roundsOf(lists: readonly Uint8Array[], changed: readonly number[]): Paced<LinesByBucket[]> {
    const { kernel, separator } = this.#versions;
    const rounds: LinesByBucket[] = [];
    for (const list of lists) {
      const parts = (yield* kernel.split(list)) ?? (yield* sortAndSplit(list, separator));
      for (const [bucket, lines] of parts) {
        if (!changed.includes(bucket)) continue;
        const free = rounds.findLastIndex((round) => round.has(bucket)) + 1;
        (rounds[free] ??= new Map()).set(bucket, lines);
      }
    }
    return rounds;
  }

  /** Takes the parts that lanes have applied here, and returns tasks for the others. */
  *#takeOrPlan(parts: LinesByBucket): Paced<BucketTasks<UpdateTask>> {
    const tasks = new Map<number, UpdateTask>();
    for (const [bucket, lines] of parts) {
      const top = this.#buckets.get(bucket);
      if (top === undefined) continue;
      const base = this.#base.buckets[bucket]!;
      const update = this.#versions.laneUpdates.takeByLines(base, lines);
      if (update === null || !this.#versions.isIntact(update.top))
        tasks.set(bucket, { top, lines });
      else if (top === base) this.#set(bucket, update.top);
      else this.#set(bucket, yield* unlessLostPaced(this.#spliced(top, update)));
      if (isDue(lines.length)) yield pause;
    }
    return tasks;
  }

  /** Does what the threads have left. */
  *#finish(tasks: BucketTasks<UpdateTask>, rests: BucketTasks<UpdateTask>): Paced<void> {
    for (const [bucket, { top, lines }] of tasks) {
      const rest = rests.get(bucket)!;
      let updated = yield* this.#versions.kernel.update(rest.top, rest.lines);
      if (updated === undefined)
        updated = yield* unlessLostPaced(this.#updatedByReference(top, lines));
      this.#set(bucket, updated);
    }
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
  async relocate(countMax: number, signal: AbortSignal): Promise<number> {
    const below = this.#versions.relocationOffset(this.#buckets);
    if (below === 0) return 0;
    let count = 0;
    while (count < countMax) {
      const movedCount = await this.#relocateInThreads(below, countMax - count, signal);
      if (movedCount === 0) break;
      count += movedCount;
    }
    return count + (await runInSlices(this.#relocateHere(below, countMax - count), signal));
  }

  /** Each bucket with old chunks gets an equal part of the count. */
  async #relocateInThreads(below: number, countMax: number, signal: AbortSignal): Promise<number> {
    const old = [...this.#buckets].filter(([, top]) => !isTaskDone({ top, below, countMax }));
    const share = Math.ceil(countMax / old.length);
    const tasks = new Map(old.map(([bucket, top]) => [bucket, { top, below, countMax: share }]));
    let count = 0;
    for (const [bucket, rest] of await this.#versions.threads.advance(tasks, signal)) {
      assert(isSameTrie(rest.top, tasks.get(bucket)!.top), 'relocation changes no row');
      count += share - rest.countMax;
      this.#set(bucket, rest.top);
    }
    return count;
  }

  *#relocateHere(offset: number, countMax: number): Paced<number> {
    const { chunks, kernel } = this.#versions;
    let count = 0;
    for (const bucket of [...this.#buckets.keys()])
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
    const buckets = [...target];
    // A reader may have found a lost chunk meanwhile, which the new version shares.
    for (const bucket of this.#versions.held(this.#base, [...this.#buckets.keys()])) {
      const own = this.#buckets.get(bucket)!;
      if (isSameTrie(own, target[bucket]!)) buckets[bucket] = own;
    }
    return buckets;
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
    const draft = new VersionDraft(versions, version, versions.held(version));
    const countMax = 2 * versions.changedChunkCount + countMin;
    versions.changedChunkCount = 0;
    if ((await draft.relocate(countMax, signal)) === 0) return false;
    versions.put(root, draft.matching(version.buckets.map((one) => one && TrieNode.stub(one))));
    return true;
  });
}

/** Divides a list in any order by bucket. @throws InvalidRow */
function* sortAndSplit(list: Uint8Array, separator: string | null): Paced<LinesByBucket> {
  const changes = yield* changesIn(list, separator, allPaths);
  const parts = new Map<number, Uint8Array>();
  for (const [bucket, own] of Map.groupBy(changes, ({ path }) => bucketIndexOf(path)))
    parts.set(bucket, bytesOfLines(own.map(({ line }) => line)));
  return parts;
}
