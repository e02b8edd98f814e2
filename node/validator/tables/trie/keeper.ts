/**
 * Keeps a node's buckets of the tables in format 2, and opens their versions for lanes, clients and peers.
 *
 * - `follower.ts` applies the patch of each new version, and `draft.ts` writes its buckets.
 * - `copy.ts` fetches a bucket that no patch leads to.
 * - `reader.ts` fetches the parts of a version that this node does not keep.
 * - `survey.ts` asks the holders what they have, before a node gives up patches or buckets.
 * - `store/trie-store.ts` stores the buckets.
 */
import { hex, sameBytes, unhex } from '../../../../protocol/bytes.ts';
import {
  separatorOf,
  type TableHead,
  type TableStore,
} from '../../../../protocol/ledger/tables/store.ts';
import { tableHolders } from '../../../../protocol/ledger/tables/storing.ts';
import { seatIndex } from '../../../../protocol/replica/epoch.ts';
import { formatOf } from '../../../../protocol/table/encoding/format.ts';
import type { TableOutcomeSize } from '../../../../protocol/table/encoding/rounds.ts';
import { trieRoot } from '../../../../protocol/table/trie/node.ts';
import { type TrieQuery, TrieView } from '../../../../protocol/table/trie/view.ts';
import { answerBytes, pacedWitness } from '../../../../protocol/table/trie/witness.ts';
import { abortable, runInSlices } from '../../../base/async.ts';
import {
  headIn,
  isReplicated,
  runningScanOf,
  type ShareDeps,
  stateOf,
  storingOf,
} from '../keeping.ts';
import { scheduleTables, type TableSchedule } from '../schedule.ts';
import type { FetchTimeouts } from '../supply.ts';
import { copyBucket } from './copy.ts';
import { type Following, type TrieFollower, trieFollower } from './follower.ts';
import { holdersOfIndex, type TrieReader, type TrieSource } from './reader.ts';
import type { TrieAnswers } from './requests.ts';
import type { TrieStore } from './store/trie-store.ts';
import { allBuckets, bucketsIn, bucketsQuery, type TrieVersions } from './store/versions.ts';

/** Milliseconds that one attempt keeps asking peers that do not have something. */
const fetchTimeoutMs = 1_000;

export type TrieKeeperDeps = ShareDeps & {
  readonly store: TrieStore;
  readonly reader: TrieReader;
  /** All seats keep a table below this size if it has recent groups, or if most seats hold each bucket. */
  readonly replicatedBytesMax: number;
  /** Called when a bucket has been copied. */
  readonly copied: (table: Uint8Array) => void;
  readonly signal: AbortSignal;
};

/** A version to open. `state` may be ahead of the final state, and names the latest patch. */
export type TrieRead = FetchTimeouts & {
  readonly table: Uint8Array;
  readonly root: Uint8Array;
  readonly state: TableStore;
  /** Set if the caller can handle `LostSubtree`. The view then has shortcuts. */
  readonly isLane?: true;
};

export type TrieKeeper = TrieAnswers & {
  /** The buckets that this node is responsible for in the final state. */
  readonly share: (table: Uint8Array) => readonly number[];
  /**
   * Brings this node's buckets to a version of the final state: the head, or one that waits for `stored`.
   * The latter is also flushed. Returns whether it has those that it is a holder of. Missing ones are
   * copied in the background.
   */
  readonly hold: (table: Uint8Array, size: TableOutcomeSize) => Promise<boolean>;
  /** A view without gaps for the queries; null if nobody provides it. `known` is reused if it is given. */
  readonly open: (
    read: TrieRead,
    queries: readonly TrieQuery[],
    known?: TrieView,
  ) => Promise<TrieView | null>;
  /** A witness for a client, which may answer only a part of the queries. */
  readonly answer: (read: TrieRead, queries: readonly TrieQuery[]) => Promise<Uint8Array | null>;
  /** Moves some old chunks of the head, if they keep much garbage on the disk. Returns whether it has. */
  readonly compact: (table: Uint8Array) => Promise<boolean>;
  /** Those of the table in the final state. No other state may decide what is stored. */
  readonly versionsOf: (table: Uint8Array) => Promise<TrieVersions>;
  readonly drained: () => Promise<unknown>;
};

/** Decides from the final state which buckets and versions of a table this node keeps. */
function keptBuckets(deps: TrieKeeperDeps) {
  const { store, keys, final, signal } = deps;
  const finalState = (): TableStore => stateOf(final());
  const headOf = (table: Uint8Array): TableHead => headIn(final(), table);
  /** The last final version whose patches have been applied. */
  const reached = new WeakMap<TrieVersions, Pick<TableHead, 'version' | 'root' | 'transitions'>>();
  const versionsOf: TrieKeeper['versionsOf'] = async (table) => {
    const versions = await store.open(table, separatorOf(headOf(table)));
    const scanned = runningScanOf(final(), table)?.input;
    const sizes = [headOf(table), storingOf(final(), table), reached.get(versions), scanned];
    versions.needed = sizes.flatMap((size) => size?.root ?? []);
    return versions;
  };

  const ownBuckets = (table: Uint8Array, view = final()): readonly number[] => {
    const seat = seatIndex(view.rules.seats, keys);
    return holdersOfIndex({ ...headIn(view, table), table }, view.rules).flatMap((seats, bucket) =>
      seat !== null && seats.includes(seat) ? bucket : [],
    );
  };
  const share: TrieKeeper['share'] = (table) => {
    const { rules } = final();
    const head = headOf(table);
    // Fetching a third of the rows as witnesses costs a lane more than keeping them.
    const isWidelyHeld = 2 * tableHolders(head, rules)[0]!.length > rules.seats.length;
    const keepsAll =
      seatIndex(rules.seats, keys) !== null &&
      head.bytes < deps.replicatedBytesMax &&
      (isWidelyHeld || isReplicated(finalState(), table, head, deps.replicatedBytesMax));
    return keepsAll ? allBuckets : ownBuckets(table);
  };
  /** A node also follows the buckets that it has yet to hand over. */
  const following = async (table: Uint8Array): Promise<Following> => {
    const versions = await versionsOf(table);
    const own = share(table);
    versions.keep(own);
    const isWanted = (one: number): boolean => versions.copies[one] !== null || own.includes(one);
    const wanted = own === allBuckets ? own : allBuckets.filter(isWanted);
    const limits = { signal, fetchTimeoutMs, waitsForPeers: true };
    return { table, adversary: headOf(table).adversary, versions, wanted, ...limits };
  };
  return { finalState, headOf, reached, versionsOf, ownBuckets, share, following };
}

type KeeperContext = TrieKeeperDeps &
  ReturnType<typeof keptBuckets> & { readonly follower: TrieFollower };

function lacking({ versions, wanted }: Following, root: Uint8Array): readonly number[] {
  return versions.lacking(versions.get(root), wanted);
}

/** Returns false if some bucket is unavailable. */
async function copyVersion(
  context: KeeperContext,
  of: Following,
  size: TableOutcomeSize,
): Promise<boolean> {
  const { follower, reader, final, headOf, ownBuckets, copied } = context;
  const { table, versions } = of;
  const source = { ...of, root: size.root };
  await follower.reach(of, size);
  if (lacking(of, size.root).length === 0) return true;
  if (versions.get(size.root) === null) {
    const view = await reader.first(source, bucketsQuery);
    if (view?.separator === versions.separator && (await reader.fill(source, view, [bucketsQuery])))
      versions.put(size.root, bucketsIn(view));
  }
  const own = ownBuckets(table);
  const ownFirst = (a: number, b: number) => Number(own.includes(b)) - Number(own.includes(a));
  for (const bucket of lacking(of, size.root).toSorted(ownFirst)) {
    const version = versions.get(size.root);
    if (version === null || versions.has(version, bucket)) continue;
    if (await versions.pinned(() => copyBucket(reader, source, versions, version, bucket))) {
      copied(table);
      // The holders keep earlier versions only for a while, so the next bucket comes from the latest.
      const latest = [headOf(table), storingOf(final(), table)];
      const isOld = !latest.some((one) => one !== null && sameBytes(one.root, size.root));
      if (isOld && source.fetchTimeoutMs > 0) return true;
    }
    // The timeout applies once, to all buckets together.
    else source.fetchTimeoutMs = 0;
  }
  await follower.reach(of, size, true);
  return lacking(of, size.root).length === 0;
}

async function copyTable(context: KeeperContext, table: Uint8Array): Promise<boolean> {
  const { final, headOf, following, copied } = context;
  let isComplete = true;
  for (const sizeOf of [() => headOf(table), () => storingOf(final(), table)]) {
    const size = sizeOf();
    if (size === null || formatOf(size) !== 2) continue;
    const of = await following(table);
    const progress = () => `${of.versions.get(size.root) === null} ${lacking(of, size.root)}`;
    const before = progress();
    if (!(await copyVersion(context, of, size))) isComplete = false;
    // Without progress, the holder would at once ask for another attempt.
    if (progress() !== before || lacking(of, size.root).length === 0) copied(table);
  }
  return isComplete;
}

async function hold(
  context: KeeperContext,
  copier: TableSchedule,
  table: Uint8Array,
  size: TableOutcomeSize,
): Promise<boolean> {
  const { store, follower, final, headOf, ownBuckets, following, reached } = context;
  const head = headOf(table);
  const view = final();
  const of = await following(table);
  const { versions } = of;
  if (of.wanted.length === 0) return true;
  await follower.reach(of, size);
  // Taken before the flush, so that a bucket that arrives during it does not count.
  const version = versions.get(size.root);
  const isHead = sameBytes(size.root, head.root);
  if (!isHead) await store.flush(table, final().chain.header.timeMs);
  else if (version !== null) {
    versions.renew(version);
    const last = reached.get(versions);
    // The lanes of a failed transition leave garbage, and no new version would free its space.
    const hasEndedUnchanged =
      last !== undefined && last.transitions < head.transitions && sameBytes(last.root, head.root);
    if (hasEndedUnchanged) follower.relocateLater(of, head.root);
    reached.set(versions, {
      version: head.version,
      root: head.root,
      transitions: head.transitions,
    });
  }
  if (lacking(of, size.root).length > 0) copier.add(hex(table));
  const missing = versions.lacking(version);
  const lacksOwn =
    missing.length > 0 && ownBuckets(table, view).some((one) => missing.includes(one));
  if (version === null || lacksOwn) return false;
  // The deposit is based on the size in the state, which a compromised gather could falsify.
  const { rows = 0, bytes = 0 } = version.top ?? {};
  return isHead || (rows === size.rows && bytes === size.bytes);
}

/** Null unless this node has at least the outline of the version. */
async function ownView(
  { follower, finalState, following }: KeeperContext,
  { table, root, state, isLane }: Omit<TrieRead, keyof FetchTimeouts>,
): Promise<TrieView | null> {
  const head = state.head(table).get();
  if (head === null || formatOf(head) !== 2) return null;
  const separator = separatorOf(head);
  if (sameBytes(root, trieRoot(separator, null))) return new TrieView(separator, null);
  // In a lane's state, the address can belong to an earlier or a later table.
  const stored = finalState().head(table).get();
  if (stored === null || stored.isDeleted || separatorOf(stored) !== separator) return null;
  const of = await following(table);
  // After a restart, the version of a scan can be on the way to the head.
  const isOnTheWay = isLane || sameBytes(root, head.root);
  if (isOnTheWay && of.versions.get(root) === null) await follower.reach(of, head);
  const version = of.versions.get(root);
  return version && (isLane ? of.versions.laneView(version) : of.versions.view(version));
}

export function startTrieKeeper(deps: TrieKeeperDeps): TrieKeeper {
  const { store, reader, final, signal } = deps;
  const follower = trieFollower(deps.supply, deps.failed);
  const context = { ...deps, ...keptBuckets(deps), follower };
  const { finalState, headOf, reached, versionsOf, share, following } = context;
  const copier = scheduleTables(
    deps,
    (name) => copyTable(context, unhex(name)!),
    (name) => storingOf(final(), unhex(name)!) !== null,
  );
  const sourceOf = (read: TrieRead): TrieSource => ({
    ...read,
    adversary: read.state.head(read.table).existing().adversary,
  });
  const firstView = async (read: TrieRead, query?: TrieQuery): Promise<TrieView | null> =>
    (await abortable(ownView(context, read), read.signal)) ?? reader.first(sourceOf(read), query);

  return {
    share,
    hold: (table, size) => hold(context, copier, table, size),
    open: async (read, queries, known) => {
      const view = known ?? (await firstView(read, queries[0]));
      return view !== null && (await reader.fill(sourceOf(read), view, queries)) ? view : null;
    },
    answer: async (read, queries) => {
      const view = await firstView(read, queries[0]);
      return view && reader.answer(sourceOf(read), view, queries);
    },
    witness: async ({ table, root, queries }) => {
      const view = store.has(table)
        ? await ownView(context, { table, root, state: finalState() })
        : null;
      return view && runInSlices(pacedWitness(view, queries, answerBytes), signal);
    },
    claim: async (table) => {
      const head = finalState().head(table).get();
      if (head === null || formatOf(head) !== 2) return null;
      if (!store.has(table) && share(table).length === 0) return null;
      const versions = await versionsOf(table);
      const last = reached.get(versions);
      if (last === undefined) return null;
      const version = versions.get(last.root);
      await store.flush(table, final().chain.header.timeMs);
      const buckets = versions.copies.map((_, at) => versions.has(version, at));
      return { version: last.version, buckets };
    },
    compact: async (table) => follower.compact(await following(table), headOf(table).root),
    versionsOf,
    drained: () => copier.drained().then(follower.drained),
  };
}
