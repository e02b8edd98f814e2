/** Brings the buckets that a node keeps to a later version, by applying the patches that lead to it. */
import { mark } from '../../../../protocol/assert.ts';
import { hex, sameBytes } from '../../../../protocol/bytes.ts';
import { tryDecode } from '../../../../protocol/codec/codec.ts';
import { recent } from '../../../../protocol/lru.ts';
import { cidCodec, isCid, rawCodec } from '../../../../protocol/merkle/cid.ts';
import { patchOf, type TableOutcomeSize } from '../../../../protocol/table/encoding/rounds.ts';
import { bucketCount } from '../../../../protocol/table/holders.ts';
import { sum } from '../../../../protocol/table/messages.ts';
import { InvalidRow } from '../../../../protocol/table/row.ts';
import type { TrieNode } from '../../../../protocol/table/trie/node.ts';
import {
  type ChangeList,
  patchCodec,
  type TablePatch,
} from '../../../../protocol/table/trie/patch.ts';
import { bucketIndexOf } from '../../../../protocol/table/trie/path.ts';
import { turns } from '../../../base/async.ts';
import { askedPageCountMax } from '../page-store/requests.ts';
import type { FetchTimeouts, HeldTable, TableSupply } from '../supply.ts';
import { relocateVersion, VersionDraft } from './draft.ts';
import type { TrieVersions } from './store/versions.ts';

/** A node that is further behind copies its buckets instead: in versions, and in multiples of the table. */
const lagMax = { versions: 2_048, tables: 4, rows: 100_000 };
/** The number of chunks that one compaction moves. */
const compactedCountMax = 4_096;
const cachedCount = 8;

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
  readonly reach: (of: Following, target: TableOutcomeSize, isThorough?: boolean) => Promise<void>;
  /** Relocates some chunks of a version without changing it. Returns false if there is little garbage. */
  readonly compact: (of: Following, root: Uint8Array) => Promise<boolean>;
  /** Relocates in the background, as `reach` does after each new version. */
  readonly relocateLater: (of: Following, root: Uint8Array) => void;
  readonly drained: () => Promise<void>;
};

/** @see spec/protocol/storage.md B42 */
export function trieFollower(supply: TableSupply, failed: (reason: unknown) => void): TrieFollower {
  const { exclusive, settled } = turns();
  const patches = recent<TablePatch>(cachedCount);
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
  const stepsTo = async (of: Following, target: TableOutcomeSize, isThorough: boolean) => {
    const { versions } = of;
    const canFollow = (bucket: number): boolean => {
      const copy = versions.copies[bucket]!;
      return isThorough || (copy !== null && versions.isIntact(copy) && !stranded.has(copy));
    };
    const steps: PatchStep[] = [];
    let lacking = versions.lacking(versions.get(target.root), of.wanted);
    let rowsLeft = lagMax.tables * target.rows + lagMax.rows;
    for (let root = target.root, cid = patchOf(target); lacking.length > 0 && cid; ) {
      if (!isThorough && (steps.length === lagMax.versions || rowsLeft < 0)) break;
      const patch = await patchAt(of, cid);
      if (patch === null) break;
      steps.push({ ...patch, root });
      rowsLeft -= sum(patch.lists, ({ rows }) => rows);
      root = patch.base;
      cid = patch.previous;
      // The first patch is always fetched, because it has the buckets that are not kept.
      lacking = versions.lacking(versions.get(root), lacking).filter(canFollow);
    }
    for (const bucket of steps.length > 0 ? lacking : [])
      if (versions.copies[bucket]) stranded.add(versions.copies[bucket]);
    return steps;
  };

  /** Returns false if a list is unavailable. */
  const apply = async (of: Following, step: PatchStep, isTarget: boolean): Promise<boolean> => {
    const { versions } = of;
    const target = versions.outline(step.root, step.buckets);
    if (target === null) return false;
    const base = versions.get(step.base);
    const known = versions.get(step.root);
    const due = versions.held(base, versions.lacking(known, of.wanted));
    if (due.length === 0) {
      if (isTarget && known === null) versions.put(step.root, target);
      return true;
    }
    const draft = new VersionDraft(versions, base!, due);
    const changed = draft.takeFromLanes(target);
    const { writeCount } = versions.chunks;
    if (!(await applyLists(supply, of, draft, step.lists, changed))) return false;
    versions.changedChunkCount += versions.chunks.writeCount - writeCount;
    versions.put(step.root, draft.matching(target));
    return true;
  };

  const relocate = ({ versions, signal }: Following, root: Uint8Array, countMin?: number) =>
    relocateVersion(versions, root, signal, countMin);
  const inBackground = (of: Following, work: () => Promise<unknown>): void => {
    exclusive(hex(of.table), work).catch((reason: unknown) => {
      if (!of.signal.aborted) failed(reason);
    });
  };

  const follow = async (of: Following, target: TableOutcomeSize, isThorough: boolean) => {
    // A thorough search can take minutes, during which other work must go on.
    const found = isThorough ? await stepsTo(of, target, true) : null;
    let latest: Uint8Array | null = null;
    const applied = exclusive(hex(of.table), async () => {
      mark('B42');
      for (const step of (found ?? (await stepsTo(of, target, false))).reverse()) {
        const isTarget = sameBytes(step.root, target.root);
        if (!(await of.versions.pinned(() => apply(of, step, isTarget)))) return;
        latest = step.root;
      }
    });
    // The next group can run meanwhile. Its patch waits, so that it shares the moved chunks.
    inBackground(of, async () => latest && relocate(of, latest));
    await applied;
  };

  return {
    reach: async (of, target, isThorough = false) => {
      if (of.versions.lacking(of.versions.get(target.root), of.wanted).length === 0) return;
      const name = `${hex(of.table)} ${hex(target.root)} ${isThorough} ${of.wanted}`;
      if (!reaching.has(name))
        reaching.set(
          name,
          follow(of, target, isThorough).finally(() => reaching.delete(name)),
        );
      await reaching.get(name);
    },
    compact: (of, root) => exclusive(hex(of.table), () => relocate(of, root, compactedCountMax)),
    relocateLater: (of, root) => inBackground(of, () => relocate(of, root)),
    drained: () => settled(null),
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
    const blobs = await supply.pages(of, wanted, of);
    if (!blobs.every((blob) => blob !== null)) return false;
    try {
      await draft.applyLists(blobs, buckets, of.signal);
    } catch (error) {
      if (error instanceof InvalidRow) return false;
      throw error;
    }
  }
  return true;
}
