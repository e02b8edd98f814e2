/**
 * The versions of one table that this node stores. It has each bucket of a version completely, or not at all.
 *
 * A version is stored as a chunk with the stubs of its buckets. Nothing counts references: old chunks that
 * are still needed are copied to the end, and a segment is *retired* once no needed version reaches it.
 */
import { assert, present } from '../../../../../protocol/assert.ts';
import { byteText, sameBytes } from '../../../../../protocol/bytes.ts';
import { unlessThrown } from '../../../../../protocol/errors.ts';
import { recent } from '../../../../../protocol/lru.ts';
import type { Paced } from '../../../../../protocol/pace.ts';
import { bucketBits, bucketCount } from '../../../../../protocol/table/holders.ts';
import type { UpdatedBuckets, UpdateRequest } from '../../../../../protocol/table/host.ts';
import { encodeLines } from '../../../../../protocol/table/lines.ts';
import { InvalidRow } from '../../../../../protocol/table/row.ts';
import { type BucketChange, withBuckets } from '../../../../../protocol/table/trie/changes.ts';
import { isSameTrie, TrieNode, trieOf, trieRoot } from '../../../../../protocol/table/trie/node.ts';
import { bucketIndexOf, spanOf } from '../../../../../protocol/table/trie/path.ts';
import { grains, select, spanQuery, TrieView } from '../../../../../protocol/table/trie/view.ts';
import { witnessStubs } from '../../../../../protocol/table/trie/witness.ts';
import { isSliceOver, nextSlice, runInSlices, turns } from '../../../../base/async.ts';
import type { VersionFiles } from '../../../../base/interfaces.ts';
import {
  Chunks,
  type Extent,
  encodeStubs,
  placeOfStub,
  unlessLost,
} from '../../../../sandbox/trie/chunks.ts';
import { TrieKernel, type UpdateTask } from '../../../../sandbox/trie/kernel.ts';
import { type BucketTasks, KernelThreads } from './kernel-threads.ts';
import { LaneUpdates } from './lane-updates.ts';
import type { RootEntry, Segments } from './segments.ts';

/** The state has the roots of half as many versions. */
const indexedCountMax = 16_384;
const decodedCountMax = 8;
/** A table is idle if no version was stored, and no earlier one read, for this many milliseconds. */
export const idleMs = 600_000;
/** The needed chunks may be spread over this many times their size, plus two segments. */
const spreadMax = 2;
/** They fill about this many segments. */
const segmentCount = 16;

/** For each bucket its stub, which has a place if it is stored here, or null if it is empty. */
export type Buckets = readonly (TrieNode | null)[];
export type StoredTrie = {
  readonly root: Uint8Array;
  readonly buckets: Buckets;
  readonly top: TrieNode | null;
  /** The lowest offset of all its chunks; -1 if some bucket has no place. */
  readonly oldest: number;
};

function storedTrie(root: Uint8Array, buckets: Buckets, top: TrieNode | null): StoredTrie {
  let oldest = Infinity;
  for (const stub of buckets)
    if (stub !== null) oldest = Math.min(oldest, placeOfStub(stub)?.oldest ?? -1);
  return { root, buckets, top, oldest };
}

export const allBuckets: readonly number[] = Array.from({ length: bucketCount }, (_, at) => at);

export function bucketsOf(pieces: readonly TrieNode[]): Buckets {
  const buckets = new Array<TrieNode | null>(bucketCount).fill(null);
  for (const piece of pieces) buckets[bucketIndexOf(piece.prefix)] = piece;
  return buckets;
}

export const bucketsQuery = spanQuery(grains.buckets);

/** The view must have no gaps for {@link bucketsQuery}. */
export const bucketsIn = (view: TrieView): Buckets =>
  bucketsOf(view.pieces(bucketsQuery).map((bucket) => TrieNode.stub(bucket)));

const isStub = (stub: TrieNode | null): stub is TrieNode => stub !== null;

let lastFilesId = 0;
const noFiles: VersionFiles = { filesId: 0, segments: [], buckets: new Uint8Array(0) };
const laneViews = new WeakMap<
  TrieView,
  { readonly versions: TrieVersions; readonly root: Uint8Array }
>();

/** What a sandbox needs to read a lane's view by itself. Null unless this node has all of its rows. */
export function filesOfView(view: TrieView): VersionFiles | null {
  const own = laneViews.get(view);
  return view.top === null ? noFiles : (own?.versions.filesOf(own.root) ?? null);
}

/** Changes and stores those buckets of a lane's view that are intact, and that the kernel accepts. */
export function updateBuckets(
  { view, changes }: UpdateRequest,
  signal: AbortSignal,
): Promise<UpdatedBuckets> {
  const { versions, root } = present(laneViews.get(view), 'the store of a view with shortcuts');
  return versions.update(root, changes, signal);
}

export class TrieVersions {
  readonly separator: string | null;
  readonly segments: Segments;
  readonly chunks: Chunks;
  readonly kernel: TrieKernel;
  readonly threads: KernelThreads;
  /** Replaced after any damage, because an update may have lost chunks even if its bucket has no copy yet. */
  laneUpdates = new LaneUpdates();
  /** The last stored copy of each bucket that this node keeps, from whichever version. */
  readonly copies = new Array<TrieNode | null>(bucketCount).fill(null);
  /** The roots that are needed now. Their segments are kept, and so are those of the last flush. */
  needed: readonly Uint8Array[] = [];
  /** About how many chunks lanes and patches have written since the last relocation. */
  changedChunkCount = 0;
  readonly #filesId = ++lastFilesId;
  readonly #segmentBytesMin: number;
  readonly #damaged: () => void;
  readonly #empty: StoredTrie;
  /** The version that was stored last. The next one shares its unchanged branches, and their digests. */
  #last: StoredTrie;
  #index = new Map<string, Extent>();
  #decoded = recent<StoredTrie>(decodedCountMax);
  /** For each bucket, the offset below which its copies do not count; infinite if it is released. */
  readonly #trustedFrom = new Array<number>(bucketCount).fill(0);
  readonly #pins = new Set<{ readonly offset: number }>();
  readonly #flushes = turns();
  #unflushed: RootEntry[] = [];
  #flushedOffset = 0;
  /** The chain time since which the table is unused; null if it was used after the last check. */
  #unusedSinceMs: number | null = null;
  /** While the table is idle, the only roots that the index covers. */
  #idleRoots: ReadonlySet<string> | null = null;

  /** @param entries - Those that the segments had when they were loaded. */
  constructor(
    segments: Segments,
    separator: string | null,
    entries: readonly RootEntry[],
    damaged: () => void,
  ) {
    this.separator = separator;
    this.segments = segments;
    this.chunks = new Chunks(segments, separator);
    this.kernel = new TrieKernel(segments, separator, this.chunks);
    this.threads = new KernelThreads({
      id: this.#filesId,
      separator,
      segments,
      kernel: this.kernel,
    });
    this.#segmentBytesMin = segments.segmentBytes;
    this.#damaged = damaged;
    this.#empty = storedTrie(trieRoot(separator, null), bucketsOf([]), null);
    this.#last = this.#empty;
    for (const entry of entries) this.#noteEntry(entry);
    const last = entries.slice(-bucketCount).findLast((one) => this.#read(one.root, one) !== null);
    if (last === undefined) return;
    // Even a copy that has lost its oldest segment has pages that need not be fetched again.
    for (const [bucket, stub] of this.#read(last.root, last)!.copies.entries())
      if (stub?.place) this.copies[bucket] = stub;
  }

  #noteEntry({ root, offset, length }: RootEntry): void {
    this.#index.delete(byteText(root));
    this.#index.set(byteText(root), { offset, length });
    if (this.#index.size <= indexedCountMax) return;
    // A long scan needs a version that many others have followed.
    const needed = this.needed.map((one) => byteText(one));
    for (const name of this.#index.keys())
      if (!needed.includes(name) && this.#index.delete(name)) return;
  }

  /** The chunk has the version's buckets, and then the copies of those that it lacks. Its text is their number. */
  #read(root: Uint8Array, extent: Extent): (StoredTrie & { readonly copies: Buckets }) | null {
    const chunk = unlessLost(() => this.chunks.read(extent));
    if (chunk === undefined) return null;
    const own = chunk.stubs.slice(0, Number(chunk.text));
    const top = trieOf(own);
    // The table may have been deleted, and created again with another separator.
    if (!sameBytes(trieRoot(this.separator, top), root)) return null;
    return { ...storedTrie(root, bucketsOf(own), top), copies: bucketsOf(chunk.stubs) };
  }

  get(root: Uint8Array): StoredTrie | null {
    if (sameBytes(root, this.#empty.root)) return this.#empty;
    const name = byteText(root);
    const isNeeded = this.needed.some((one) => sameBytes(one, root));
    if (!isNeeded) this.#unusedSinceMs = null;
    if (this.#idleRoots?.has(name) === false) this.#reloadIndex();
    const extent = this.#index.get(name);
    const version = this.#decoded.get(name) ?? (extent && this.#read(root, extent));
    if (version) this.#decoded.set(name, version);
    else if (this.#index.delete(name) && isNeeded) this.#damaged();
    return version ?? null;
  }

  /** The number of versions that are indexed in memory. */
  get indexedCount(): number {
    return this.#index.size;
  }

  /** Keeps only the needed versions of an idle table in memory. Peers ask about those in every census. */
  unloadIfIdle(timeMs: number): void {
    this.#unusedSinceMs ??= timeMs;
    const isIdle = timeMs - this.#unusedSinceMs >= idleMs && this.#unflushed.length === 0;
    if (!isIdle || this.#idleRoots !== null) return;
    const roots = new Set(this.needed.map((root) => byteText(root)));
    this.#idleRoots = roots;
    this.#index = new Map([...this.#index].filter(([name]) => roots.has(name)));
    this.#decoded = recent(decodedCountMax);
    this.#last = this.#empty;
  }

  #reloadIndex(): void {
    // A version has a second entry if it was relocated.
    const entries = [...this.segments.lastEntries(2 * indexedCountMax), ...this.#unflushed];
    const kept = this.#index;
    this.#index = new Map();
    for (const entry of entries) this.#noteEntry(entry);
    for (const [name, extent] of kept) this.#index.set(name, extent);
    this.#idleRoots = null;
    this.#unusedSinceMs = null;
  }

  /** Whether all rows of a bucket are here, as far as is known. */
  has(version: StoredTrie | null, bucket: number): boolean {
    return version !== null && this.isIntact(version.buckets[bucket]!);
  }

  /** Those of some buckets that a version has here. */
  held(version: StoredTrie | null, among = allBuckets): readonly number[] {
    if (version === null) return [];
    return this.#isWhole(version) ? among : among.filter((bucket) => this.has(version, bucket));
  }

  lacking(version: StoredTrie | null, among = allBuckets): readonly number[] {
    if (version === null) return among;
    return this.#isWhole(version) ? [] : among.filter((bucket) => !this.has(version, bucket));
  }

  /** If this is true, every bucket is intact. */
  #isWhole({ oldest }: StoredTrie): boolean {
    return oldest >= Math.max(this.segments.start, ...this.#trustedFrom);
  }

  isIntact(stub: TrieNode | null): boolean {
    if (stub === null) return true;
    const place = placeOfStub(stub);
    if (place === null || place.oldest < this.segments.start) return false;
    return place.offset >= this.#trustedFrom[bucketIndexOf(stub.prefix)]!;
  }

  /** The buckets that a patch lists, without places. Null unless they have the root. */
  outline(root: Uint8Array, witness: Uint8Array): Buckets | null {
    return unlessThrown(InvalidRow, () => {
      const buckets = bucketsOf(witnessStubs(witness));
      const changes: BucketChange[] = [];
      for (const [bucket, stub] of buckets.entries()) {
        if (stub !== null && stub.bits < bucketBits) return null;
        if (!isSameTrie(stub, this.#last.buckets[bucket]!)) changes.push([bucket, stub]);
      }
      const top = withBuckets(this.#last.top, changes);
      return sameBytes(trieRoot(this.separator, top), root) ? buckets : null;
    });
  }

  /** Stores a version. A bucket without a place gets an intact copy with the same rows, if there is one. */
  put(root: Uint8Array, given: Buckets): StoredTrie {
    assert(given.length === bucketCount, 'a version has all buckets');
    const before = this.get(root)?.buckets;
    const last = this.#last;
    const isLastWhole = this.#isWhole(last);
    const buckets = [...given];
    const changes: BucketChange[] = [];
    for (const [bucket, stub] of given.entries()) {
      if (isLastWhole && stub === last.buckets[bucket]) continue;
      const isInPlace = stub === null || bucketIndexOf(stub.prefix) === bucket;
      assert(isInPlace, 'a version has each bucket at its index');
      const candidates = [stub, this.copies[bucket]!, before?.[bucket] ?? null];
      const intact = candidates.find((one) => isSameTrie(one, stub) && this.isIntact(one));
      buckets[bucket] = stub && (intact ?? TrieNode.stub(stub));
      if (buckets[bucket] !== last.buckets[bucket]) changes.push([bucket, buckets[bucket]]);
    }
    const top = withBuckets(last.top, changes);
    const hasRoot = sameBytes(trieRoot(this.separator, top), root);
    assert(hasRoot, 'the buckets of a version have its root');
    if (top === null) return this.#empty;
    const own: TrieNode[] = [];
    const others: TrieNode[] = [];
    for (const [bucket, stub] of buckets.entries()) {
      if (stub === null) continue;
      own.push(stub);
      if (stub === given[bucket]) this.copies[bucket] = stub;
      else if (stub.place === null && this.copies[bucket]) others.push(this.copies[bucket]);
    }
    const stubs = [...own, ...others];
    const entry = { root, ...this.chunks.write({ stubs, text: `${own.length}` }) };
    this.#noteEntry(entry);
    this.#unflushed.push(entry);
    this.#unusedSinceMs = null;
    this.#last = storedTrie(root, buckets, top);
    this.#decoded.set(byteText(root), this.#last);
    return this.#last;
  }

  /** Makes a version the latest, even if its root was stored long ago. */
  renew(version: StoredTrie): void {
    for (const bucket of this.held(version)) this.copies[bucket] = version.buckets[bucket]!;
  }

  /** Stops keeping buckets until `keep`, whatever running work still stores. */
  release(version: StoredTrie | null, released: readonly number[]): void {
    for (const bucket of released) {
      this.copies[bucket] = null;
      this.#trustedFrom[bucket] = Infinity;
    }
    if (version !== null) this.put(version.root, version.buckets);
  }

  keep(buckets: readonly number[]): void {
    for (const bucket of buckets)
      if (this.#trustedFrom[bucket] === Infinity) this.#trustedFrom[bucket] = this.segments.end;
  }

  /** Keeps the present copies, and all chunks that some work writes, until it has ended. */
  async pinned<T>(work: () => Promise<T>): Promise<T> {
    const pin = { offset: this.#oldestOf(this.copies) };
    this.#pins.add(pin);
    try {
      return await work();
    } finally {
      this.#pins.delete(pin);
    }
  }

  /** Call this when a chunk under a bucket's stub is lost. No copy from before counts any longer. */
  distrust(stub: TrieNode): void {
    if (!this.isIntact(stub)) return;
    this.#trustedFrom[bucketIndexOf(stub.prefix)] = this.segments.end;
    this.laneUpdates = new LaneUpdates();
    this.#damaged();
    this.segments.seal();
  }

  /** Opens as much of a version as is here, even of a damaged bucket. */
  view(version: StoredTrie): TrieView {
    return new TrieView(this.separator, version.top, (stub) => this.#open(version, stub));
  }

  /** The same with the kernel's shortcuts. A proof has no use for them, because it needs every branch. */
  laneView(version: StoredTrie): TrieView {
    const view = new TrieView(this.separator, version.top, (stub) => this.#open(version, stub), {
      find: (stub, path) => this.kernel.find(stub, path),
      lines: (node) => unlessLost(() => this.chunks.collect(node)),
    });
    laneViews.set(view, { versions: this, root: version.root });
    return view;
  }

  filesOf(root: Uint8Array): VersionFiles | null {
    const version = this.get(root);
    if (version === null || this.lacking(version).length > 0) return null;
    const segments = this.segments.filesFrom(version.oldest);
    return {
      filesId: this.#filesId,
      segments,
      buckets: encodeStubs(version.buckets.filter(isStub)),
    };
  }

  #open({ root, buckets }: StoredTrie, stub: TrieNode): TrieNode | null {
    const bucket = bucketIndexOf(stub.prefix);
    const copy = this.copies[bucket]!;
    const stored = stub.place === null && isSameTrie(stub, copy) ? copy! : stub;
    if (stored.place === null) return null;
    const opened = unlessLost(() => this.chunks.open(this.#relocated(root, stored)));
    if (opened === undefined)
      this.distrust(buckets[bucket]?.place ? buckets[bucket] : (copy ?? stub));
    return opened ?? null;
  }

  /** Finds a subtree again if its segment was deleted while a view was open. @throws LostChunk */
  #relocated(root: Uint8Array, stub: TrieNode): TrieNode {
    if (placeOfStub(stub)!.offset >= this.segments.start) return stub;
    const bucket = this.get(root)?.buckets[bucketIndexOf(stub.prefix)] ?? null;
    const query = spanQuery(grains.whole, spanOf(stub));
    const { pieces } = select(bucket, query, this.chunks.open);
    return pieces.find((piece) => isSameTrie(piece, stub)) ?? stub;
  }

  /** Applies a lane's changes to a version, and remembers the results for their patch. */
  async update(
    root: Uint8Array,
    changes: UpdateRequest['changes'],
    signal: AbortSignal,
  ): Promise<UpdatedBuckets> {
    // An update that was running during damage must not be remembered after it.
    const { laneUpdates } = this;
    const tasks = await runInSlices(this.#tasksOf(root, changes), signal);
    const { writeCount } = this.chunks;
    const rests = await this.threads.advance(tasks, signal);
    const updated = await runInSlices(this.#finish(rests), signal);
    this.changedChunkCount += this.chunks.writeCount - writeCount;
    for (const [bucket, top] of updated) {
      const { top: base, lines } = tasks.get(bucket)!;
      laneUpdates.add(base, lines, { top, from: changes.get(bucket)![0]!.path });
      if (isSliceOver()) await nextSlice();
    }
    return updated;
  }

  /** Starts from each bucket's present copy, which may have been relocated since the lane opened its view. */
  *#tasksOf(root: Uint8Array, changes: UpdateRequest['changes']): Paced<BucketTasks<UpdateTask>> {
    const buckets = this.get(root)?.buckets;
    const tasks = new Map<number, UpdateTask>();
    for (const [bucket, own] of changes) {
      const top = buckets?.[bucket];
      if (top === undefined || !this.isIntact(top)) continue;
      tasks.set(bucket, { top, lines: yield* encodeLines(own.map(({ line }) => line)) });
    }
    return tasks;
  }

  /** Does what the threads have left. */
  *#finish(rests: BucketTasks<UpdateTask>): Paced<UpdatedBuckets> {
    const updated = new Map<number, TrieNode | null>();
    for (const [bucket, rest] of rests) {
      const top = yield* this.kernel.update(rest.top, rest.lines);
      if (top !== undefined) updated.set(bucket, top);
    }
    return updated;
  }

  /** The offset below which chunks should be relocated; 0 if there is little garbage. */
  relocationOffset(changed: ReadonlyMap<number, TrieNode | null>): number {
    let total = 0;
    for (const [bucket, copy] of this.copies.entries()) {
      const stub = changed.has(bucket) ? changed.get(bucket) : copy;
      if (stub) total += placeOfStub(stub)?.total ?? 0;
    }
    const oldest = this.#oldestOf(changed.values());
    const { segments } = this;
    segments.segmentBytes = Math.max(this.#segmentBytesMin, total / segmentCount);
    const spread = segments.end - oldest;
    // A large step, because the chunks above those that move are written again too.
    return spread > spreadMax * total + 2 * segments.segmentBytes ? oldest + spread / 4 : 0;
  }

  /** The lowest offset of the stubs that have not lost their oldest segment, or else the end. */
  #oldestOf(stubs: Iterable<TrieNode | null>): number {
    const { start } = this.segments;
    let lowest = this.segments.end;
    for (const stub of stubs) {
      const oldest = (stub && placeOfStub(stub)?.oldest) ?? -1;
      if (oldest >= start) lowest = Math.min(lowest, oldest);
    }
    return lowest;
  }

  #neededOffset(): number {
    const stubs = this.needed.flatMap((root) => this.get(root)?.buckets ?? []);
    const extents = this.needed.flatMap((root) => this.#index.get(byteText(root)) ?? []);
    return Math.min(
      this.#oldestOf([...this.copies, ...stubs.filter((stub) => this.isIntact(stub))]),
      ...[...extents, ...this.#pins].map(({ offset }) => offset),
    );
  }

  /** The end of the segments that no needed version reaches. */
  retiredEnd(): number {
    return this.segments.endBelow(Math.min(this.#flushedOffset, this.#neededOffset()));
  }

  /** Makes all versions so far survive a power failure. */
  flush(): Promise<void> {
    return this.#flushes.exclusive('', async () => {
      const entries = [...this.#unflushed];
      const offset = this.#neededOffset();
      if (!(await this.segments.flush(entries))) {
        this.laneUpdates = new LaneUpdates();
        for (const stub of this.copies.filter(isStub)) this.distrust(stub);
      }
      this.#unflushed = this.#unflushed.slice(entries.length);
      this.#flushedOffset = offset;
    });
  }
}
