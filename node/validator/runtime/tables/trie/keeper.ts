/**
 * Keeps a node's buckets of the tables in format 2, and opens their versions for lanes, clients and peers.
 *
 * - `follower.ts` applies the patch of each new version. `copy.ts` fetches a bucket that no patch leads to.
 * - `reader.ts` fetches the parts of a version that this node does not keep.
 * - `survey.ts` asks the holders what they have, before a node gives up patches or buckets.
 * - `../../../storage/trie/trie-store.ts` stores the buckets.
 */
import { type Hex, hex, sameBytes, unhex } from '../../../../../protocol/bytes.ts';
import { StateCursor } from '../../../../../protocol/ledger/state.ts';
import {
  type TableHead,
  type TableStore,
  tableStore,
} from '../../../../../protocol/ledger/tables/store.ts';
import { seatIndex } from '../../../../../protocol/replica/epoch.ts';
import { formatOf, type TableOutcomeSize } from '../../../../../protocol/table/round-formats.ts';
import { TrieNode } from '../../../../../protocol/table/trie/node.ts';
import type { TrieView } from '../../../../../protocol/table/trie/view.ts';
import { grains, spanQuery, type TrieQuery } from '../../../../../protocol/table/trie/view.ts';
import { answerBytes, answerQueries } from '../../../../../protocol/table/trie/witness.ts';
import { abortable, runInSlices } from '../../../../base/async.ts';
import type { TrieAnswers } from '../../../network/trie-requests.ts';
import type { TrieStore } from '../../../storage/trie/trie-store.ts';
import { bucketsOf, type TrieVersions } from '../../../storage/trie/versions.ts';
import { scheduleTables } from '../schedule.ts';
import { isReplicated, type ShareParts, storingOf } from '../share.ts';
import type { FetchTimeouts } from '../supply.ts';
import { copyBucket } from './copy.ts';
import { type Following, type MadeTrie, trieFollower } from './follower.ts';
import { holdersOfIndex, type TrieReader, type TrieSource } from './reader.ts';

/** Milliseconds that one attempt keeps asking peers that do not have something. */
const fetchTimeoutMs = 1_000;

export type TrieKeeperParts = ShareParts & {
  readonly store: TrieStore;
  readonly reader: TrieReader;
  /** All seats keep a table of up to this size if it has recent groups. */
  readonly replicatedBytesMax: number;
  /** Called when a bucket has been copied. */
  readonly copied: (table: Uint8Array) => void;
  readonly signal: AbortSignal;
};

/** A version to open. `state` says what this node keeps of the table, and names the latest patch. */
export type TrieRead = FetchTimeouts & {
  readonly table: Uint8Array;
  readonly root: Uint8Array;
  readonly state: TableStore;
};

export type TrieKeeper = TrieAnswers & {
  /** The buckets that this node is responsible for in the final state. */
  readonly share: (table: Uint8Array) => readonly number[];
  /**
   * Brings this node's buckets to a version of the final state: the head, or one that waits for `stored`.
   * The latter is also flushed. Returns whether all are here; otherwise they are copied in the background.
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
  readonly offer: (made: MadeTrie) => void;
  readonly versionsOf: (table: Uint8Array, head: TableHead) => Promise<TrieVersions>;
  readonly drained: () => Promise<unknown>;
};

export function startTrieKeeper(parts: TrieKeeperParts): TrieKeeper {
  const { store, reader, keys, final, failed, signal } = parts;
  const follower = trieFollower(parts.supply);
  const finalState = (): TableStore => tableStore(new StateCursor(final().chain.map));
  const versionsOf: TrieKeeper['versionsOf'] = (table, head) =>
    store.open(table, head.separator ?? null);
  /** For each table, the last final version whose patches have been applied. */
  const reached = new Map<Hex, Pick<TableHead, 'version' | 'root'>>();

  const shareIn = (state: TableStore, table: Uint8Array): readonly number[] => {
    const { rules } = final();
    const head = state.head(table).get()!;
    const seat = seatIndex(rules.seats, keys);
    const keepsAll = isReplicated(state, table, head, parts.replicatedBytesMax);
    return holdersOfIndex({ ...head, table }, rules).flatMap((seats, bucket) =>
      seat !== null && (keepsAll || seats.includes(seat)) ? bucket : [],
    );
  };
  /** A node also follows the buckets that it has yet to hand over. */
  const following = async (state: TableStore, table: Uint8Array): Promise<Following> => {
    const head = state.head(table).get()!;
    const versions = await versionsOf(table, head);
    const others = [...versions.copies.keys()].filter((bucket) => versions.copies[bucket] !== null);
    const wanted = [...new Set([...shareIn(state, table), ...others])];
    const limits = { signal, fetchTimeoutMs, waitsForPeers: true };
    return { table, adversary: head.adversary, versions, wanted, ...limits };
  };
  const lacking = ({ versions, wanted }: Following, root: Uint8Array): readonly number[] =>
    wanted.filter((bucket) => !versions.has(versions.get(root), bucket));

  /** Returns whether the version is then complete. */
  const copyVersion = async (of: Following, size: TableOutcomeSize): Promise<boolean> => {
    const { versions } = of;
    const source = { ...of, root: size.root };
    await follower.reach(of, size);
    if (lacking(of, size.root).length === 0) return true;
    if (versions.get(size.root) === null) {
      const query = spanQuery(grains.buckets);
      const view = await reader.first(source, query);
      if (view?.separator === versions.separator && (await reader.fill(source, view, [query])))
        versions.put(size.root, bucketsOf(view.pieces(query).map((one) => TrieNode.stub(one))));
    }
    for (const bucket of lacking(of, size.root)) {
      const version = versions.get(size.root);
      if (version === null || versions.has(version, bucket)) continue;
      if (await copyBucket(reader, source, versions, version, bucket)) parts.copied(of.table);
      // The timeout applies once, to all buckets together.
      else source.fetchTimeoutMs = 0;
      // The holders keep earlier versions only for a while, so the next bucket comes from the latest.
      const { root } = finalState().head(of.table).get()!;
      if (source.fetchTimeoutMs > 0 && 'version' in size && !sameBytes(root, size.root))
        return true;
    }
    await follower.reach(of, size, true);
    parts.copied(of.table);
    return lacking(of, size.root).length === 0;
  };
  const copier = scheduleTables(signal, {
    isUrgent: (name) => storingOf(final(), unhex(name)!) !== null,
    run: async (name) => {
      const table = unhex(name)!;
      const state = finalState();
      const sizes = [state.head(table).get()!, storingOf(final(), table) ?? []].flat();
      try {
        for (const size of sizes.filter((one) => formatOf(one) === 2))
          if (!(await copyVersion(await following(state, table), size))) return false;
        return true;
      } catch (reason) {
        if (!signal.aborted) failed(reason);
        return false;
      }
    },
  });

  const hold: TrieKeeper['hold'] = async (table, size) => {
    const state = finalState();
    const head = state.head(table).get()!;
    const of = await following(state, table);
    const { versions } = of;
    const isHead = sameBytes(size.root, head.root);
    if (of.wanted.length === 0) return true;
    await follower.reach(of, size);
    const version = versions.get(size.root);
    const kept = reached.get(hex(table))?.root ?? [];
    versions.needed = [size.root, isHead ? (storingOf(final(), table)?.root ?? []) : kept].flat();
    if (isHead && version !== null) {
      versions.renew(version);
      reached.set(hex(table), head);
    }
    if (!isHead) await store.flush(table, final().chain.header.timeMs);
    if (lacking(of, size.root).length > 0) {
      copier.add(hex(table));
      return false;
    }
    // The deposit is based on the size in the state, which a compromised gather could falsify.
    const { rows = 0, bytes = 0 } = version!.top ?? {};
    return isHead || (rows === size.rows && bytes === size.bytes);
  };

  /** Null unless this node has at least the outline of the version. */
  const ownView = async ({ table, root, state }: Omit<TrieRead, keyof FetchTimeouts>) => {
    const head = state.head(table).get();
    if (head === null || formatOf(head) === 1) return null;
    const of = await following(state, table);
    if (sameBytes(root, head.root)) await follower.reach(of, head);
    const version = of.versions.get(root);
    return version && of.versions.view(version);
  };
  const sourceOf = (read: TrieRead): TrieSource => ({
    ...read,
    adversary: read.state.head(read.table).get()!.adversary,
  });
  const firstView = async (read: TrieRead, query?: TrieQuery): Promise<TrieView | null> =>
    (await abortable(ownView(read), read.signal)) ?? reader.first(sourceOf(read), query);

  return {
    share: (table) => shareIn(finalState(), table),
    hold,
    open: async (read, queries, known) => {
      const view = known ?? (await firstView(read, queries[0]));
      return view !== null && (await reader.fill(sourceOf(read), view, queries)) ? view : null;
    },
    answer: async (read, queries) => {
      const view = await firstView(read, queries[0]);
      return view && reader.answer(sourceOf(read), view, queries);
    },
    witness: async ({ table, root, queries }) => {
      const view = store.has(table) ? await ownView({ table, root, state: finalState() }) : null;
      return (
        view && (await runInSlices(answerQueries(view, queries, answerBytes), signal)).witness()
      );
    },
    claim: async (table) => {
      const head = finalState().head(table).get();
      const last = reached.get(hex(table));
      if (head === null || formatOf(head) === 1 || last === undefined) return null;
      const versions = await versionsOf(table, head);
      const version = versions.get(last.root);
      await store.flush(table, final().chain.header.timeMs);
      return { ...last, buckets: versions.copies.map((_, at) => versions.has(version, at)) };
    },
    offer: follower.offer,
    versionsOf,
    drained: copier.drained,
  };
}
