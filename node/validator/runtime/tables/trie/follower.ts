/** Brings the buckets that a node keeps to a later version, by applying the patches that lead to it. */
import { mark } from '../../../../../protocol/assert.ts';
import { hex, sameBytes } from '../../../../../protocol/bytes.ts';
import { tryDecode } from '../../../../../protocol/codec/codec.ts';
import { recent } from '../../../../../protocol/lru.ts';
import { cidCodec, isCid, rawCodec } from '../../../../../protocol/merkle/cid.ts';
import { type Paced, pause } from '../../../../../protocol/pace.ts';
import { bucketCount } from '../../../../../protocol/table/holders.ts';
import type { TableRequest } from '../../../../../protocol/table/host.ts';
import { sum } from '../../../../../protocol/table/messages.ts';
import { InvalidRow } from '../../../../../protocol/table/row.ts';
import { applyChanges, type RowChange } from '../../../../../protocol/table/trie/changes.ts';
import { isSameTrie, TrieNode } from '../../../../../protocol/table/trie/node.ts';
import {
  type ChangeList,
  changesIn,
  patchCodec,
  type TablePatch,
} from '../../../../../protocol/table/trie/patch.ts';
import { allPaths, bucketIndexOf } from '../../../../../protocol/table/trie/path.ts';
import { grains, select, spanQuery } from '../../../../../protocol/table/trie/view.ts';
import { viewOfWitness } from '../../../../../protocol/table/trie/witness.ts';
import { runInSlices, turns } from '../../../../base/async.ts';
import { askedPageCountMax } from '../../../network/fetch/page-requests.ts';
import { unlessLost, unlessLostPaced } from '../../../storage/trie/chunks.ts';
import {
  type Buckets,
  bucketsOf,
  type StoredTrie,
  type TrieVersions,
} from '../../../storage/trie/versions.ts';
import type { FetchTimeouts, HeldTable, TableSupply } from '../supply.ts';

/** A node that is further behind copies its buckets instead: in versions, and in multiples of the table. */
const lagMax = { versions: 2_048, tables: 4, rows: 100_000 };
/** The number of changes, or of relocated chunks, between two chances for other work. */
const sliceCount = 256;
/** The number of chunks that one compaction moves. */
const compactedCountMax = 4_096;
const cachedCount = 8;

export type MadeTrie = Extract<TableRequest, { kind: 'made' }>;

/** A version in the state, with the patch that led to it. */
export type PatchedVersion = {
  readonly root: Uint8Array;
  readonly rows: number;
  readonly patch?: Uint8Array | null;
};

export type Following = HeldTable &
  FetchTimeouts & {
    readonly versions: TrieVersions;
    /** The buckets to keep. */
    readonly wanted: readonly number[];
  };

type PatchStep = TablePatch & { readonly root: Uint8Array };

export type TrieFollower = {
  /**
   * Applies as many patches as are available. The caller checks which buckets it then has.
   * @param isThorough - Follows the patches back however far, because no peer has the buckets.
   */
  readonly reach: (of: Following, target: PatchedVersion, isThorough?: boolean) => Promise<void>;
  /** Relocates some chunks of a version without changing it. Returns false if there is little garbage. */
  readonly compact: (of: Following, root: Uint8Array) => Promise<boolean>;
  /** Keeps the trie that a group has made here, until its version is reached. */
  readonly offer: (made: MadeTrie) => void;
};

/** @see spec/protocol/storage.md B42 */
export function trieFollower(supply: TableSupply): TrieFollower {
  const { exclusive } = turns();
  const patches = recent<TablePatch>(cachedCount);
  const offered = recent<MadeTrie | null>(cachedCount);
  /** The copies from which no patches lead to the present version. */
  const stranded = new WeakSet<TrieNode>();
  /** Callers with the same target share the work, so that readers cannot fill a table's queue. */
  const reaching = new Map<string, Promise<void>>();

  const patchAt = async (of: Following, cid: Uint8Array): Promise<TablePatch | null> => {
    const known = patches.get(hex(cid));
    if (known !== undefined || !isCid(cid)) return known ?? null;
    const [bytes] =
      cidCodec(cid) === rawCodec
        ? await supply.pages(of, [{ cid, prefix: null }], of)
        : [await supply.blob(cid, patchCodec.bytesMax, of)];
    const patch = bytes ? tryDecode(patchCodec, bytes) : null;
    if (patch !== null) patches.set(hex(cid), patch);
    return patch;
  };

  /** The patches since the last version in which this node had each bucket, newest first. */
  const stepsTo = async (of: Following, target: PatchedVersion, isThorough: boolean) => {
    const { versions } = of;
    const lacksIn = (root: Uint8Array) => (bucket: number) =>
      !versions.has(versions.get(root), bucket);
    const canFollow = (bucket: number): boolean => {
      const copy = versions.copies[bucket]!;
      return isThorough || (copy !== null && versions.isIntact(copy) && !stranded.has(copy));
    };
    const steps: PatchStep[] = [];
    let lacking = of.wanted.filter(lacksIn(target.root));
    let rowsLeft = lagMax.tables * target.rows + lagMax.rows;
    for (let { root, patch: cid } = target; lacking.length > 0 && cid; ) {
      if (!isThorough && (steps.length === lagMax.versions || rowsLeft < 0)) break;
      const patch = await patchAt(of, cid);
      if (patch === null) break;
      steps.push({ ...patch, root });
      rowsLeft -= sum(patch.lists, ({ rows }) => rows);
      root = patch.base;
      cid = patch.previous;
      // The first patch is always fetched, because it has the buckets that are not kept.
      lacking = lacking.filter(canFollow).filter(lacksIn(root));
    }
    for (const bucket of steps.length > 0 ? lacking : [])
      if (versions.copies[bucket]) stranded.add(versions.copies[bucket]);
    return steps;
  };

  /** Returns false if a list is unavailable. */
  const apply = async (of: Following, step: PatchStep, isTarget: boolean): Promise<boolean> => {
    const { versions } = of;
    const outline = viewOfWitness(step.root, step.buckets);
    const query = spanQuery(grains.buckets);
    if (outline?.separator !== versions.separator || outline.gaps([query]).length > 0) return false;
    const target = bucketsOf(outline.pieces(query).map((piece) => TrieNode.stub(piece)));
    const base = versions.get(step.base);
    const known = versions.get(step.root);
    const due = of.wanted.filter((one) => versions.has(base, one) && !versions.has(known, one));
    if (due.length === 0) {
      if (isTarget && known === null) versions.put(step.root, target);
      return true;
    }
    const draft = new VersionDraft(versions, base!, due);
    const changed = due.filter((bucket) => !isSameTrie(base!.buckets[bucket]!, target[bucket]!));
    const made = offered.get(hex(step.root));
    if (made) offered.set(hex(step.root), null);
    if (made && made.base.top === base!.top)
      await runInSlices(draft.take(made, changed), of.signal);
    else if (!(await applyLists(supply, of, draft, step.lists, changed))) return false;
    await runInSlices(draft.relocate(), of.signal);
    versions.put(step.root, draft.matching(target));
    return true;
  };

  const follow = async (of: Following, target: PatchedVersion, isThorough: boolean) => {
    // A thorough search can take minutes, during which other work must go on.
    const found = isThorough ? await stepsTo(of, target, true) : null;
    await exclusive(hex(of.table), async () => {
      mark('B42');
      for (const step of (found ?? (await stepsTo(of, target, false))).reverse()) {
        const isTarget = sameBytes(step.root, target.root);
        if (!(await of.versions.pinned(() => apply(of, step, isTarget)))) return;
      }
    });
  };
  const compact = async ({ versions, signal }: Following, root: Uint8Array): Promise<boolean> => {
    const version = versions.get(root);
    if (version === null) return false;
    const held = [...version.buckets.keys()].filter((bucket) => versions.has(version, bucket));
    const draft = new VersionDraft(versions, version, held);
    const { writeCount } = versions.chunks;
    await runInSlices(draft.relocate(compactedCountMax), signal);
    if (versions.chunks.writeCount === writeCount) return false;
    versions.put(root, draft.matching(version.buckets.map((one) => one && TrieNode.stub(one))));
    return true;
  };

  return {
    offer: (made) => offered.set(hex(made.root), made),
    reach: async (of, target, isThorough = false) => {
      const version = of.versions.get(target.root);
      if (of.wanted.every((bucket) => of.versions.has(version, bucket))) return;
      const name = `${hex(of.table)} ${hex(target.root)} ${isThorough} ${of.wanted}`;
      if (!reaching.has(name))
        reaching.set(
          name,
          follow(of, target, isThorough).finally(() => reaching.delete(name)),
        );
      await reaching.get(name);
    },
    compact: (of, root) =>
      exclusive(hex(of.table), () => of.versions.pinned(() => compact(of, root))),
  };
}

/** Fetches only the lists that can have rows of these buckets. */
async function applyLists(
  supply: TableSupply,
  of: Following,
  draft: VersionDraft,
  all: readonly ChangeList[],
  buckets: readonly number[],
): Promise<boolean> {
  const lists = all.filter(({ first }, at) => {
    const next = all[at + 1];
    const last = next === undefined ? bucketCount - 1 : bucketIndexOf(next.first);
    return buckets.some((bucket) => bucket >= bucketIndexOf(first) && bucket <= last);
  });
  for (let at = 0; at < lists.length; at += askedPageCountMax.pages) {
    const wanted = lists
      .slice(at, at + askedPageCountMax.pages)
      .map(({ cid }) => ({ cid, prefix: null }));
    for (const blob of await supply.pages(of, wanted, of)) {
      if (blob === null) return false;
      try {
        await runInSlices(draft.applyList(blob, buckets), of.signal);
      } catch (error) {
        if (error instanceof InvalidRow) return false;
        throw error;
      }
    }
  }
  return true;
}

/** The buckets of the next version, while they are written. A bucket with a lost chunk drops out. */
class VersionDraft {
  readonly #versions: TrieVersions;
  readonly #base: StoredTrie;
  readonly #buckets = new Map<number, TrieNode | null>();
  readonly #firstCount: number;

  constructor(versions: TrieVersions, base: StoredTrie, due: readonly number[]) {
    this.#versions = versions;
    this.#base = base;
    this.#firstCount = versions.chunks.writeCount;
    for (const bucket of due) this.#buckets.set(bucket, base.buckets[bucket]!);
  }

  /** Stores the new trie of a bucket. `node` is undefined if making it has needed a lost chunk. */
  *#store(bucket: number, node: TrieNode | null | undefined): Paced<void> {
    const before = this.#buckets.get(bucket);
    const after = node && (yield* unlessLostPaced(this.#versions.chunks.savePaced(node)));
    if (after !== undefined) this.#buckets.set(bucket, after);
    else {
      this.#buckets.delete(bucket);
      this.#versions.distrust(this.#base.buckets[bucket] ?? before!);
    }
    yield pause;
  }

  *take({ base, top }: MadeTrie, changed: readonly number[]): Paced<void> {
    const made = bucketsOf(select(top, spanQuery(grains.buckets), base.open).pieces);
    for (const bucket of changed) yield* this.#store(bucket, made[bucket]!);
  }

  *applyList(blob: Uint8Array, changed: readonly number[]): Paced<void> {
    const { separator, chunks } = this.#versions;
    const all = yield* changesIn(blob, separator, allPaths);
    const byBucket = Map.groupBy(all, ({ path }: RowChange) => bucketIndexOf(path));
    for (const [bucket, own] of byBucket)
      for (let at = 0; changed.includes(bucket) && at < own.length; at += sliceCount) {
        const top = this.#buckets.get(bucket);
        if (top === undefined) break;
        const changes = own.slice(at, at + sliceCount);
        const work = applyChanges({ top, open: chunks.open }, changes, { hashes: false });
        yield* this.#store(bucket, yield* unlessLostPaced(work));
      }
  }

  /** Moves old chunks in proportion to those just written, so that garbage cannot outgrow the rows. */
  *relocate(extraCount = sliceCount): Paced<void> {
    const { chunks } = this.#versions;
    const offset = this.#versions.relocationOffset(this.#buckets);
    const countMax = chunks.writeCount + 2 * (chunks.writeCount - this.#firstCount) + extraCount;
    for (const bucket of offset > 0 ? [...this.#buckets.keys()] : [])
      for (let count = -1; count !== chunks.writeCount && chunks.writeCount < countMax; ) {
        count = chunks.writeCount;
        const sliceMax = count + sliceCount;
        const stub = this.#buckets.get(bucket);
        if (!stub) break;
        const moved = unlessLost(() => chunks.relocate(stub, offset, sliceMax));
        yield* this.#store(bucket, moved);
      }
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
