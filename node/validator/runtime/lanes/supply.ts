/** Supplies a lane with its program and items, from the local disk, an allowed store, or peers. */
import { mark } from '../../../../protocol/assert.ts';
import type { AbstainClass } from '../../../../protocol/job/statement.ts';
import type { PackedList } from '../../../../protocol/merkle/blob.ts';
import { type Cid, cidCodec, rawCodec } from '../../../../protocol/merkle/cid.ts';
import { itemBytesMax } from '../../../../protocol/params.ts';
import type { Duty } from '../../../../protocol/replica/effect.ts';
import { mapLimit, wait, withTimeout } from '../../../base/async.ts';
import type {
  Executor,
  FileSource,
  ItemSource,
  SubtaskOutcome,
  SubtaskRun,
} from '../../../base/interfaces.ts';
import { reasonError } from '../../../object-store/error.ts';
import type { BlobHold, Blobs } from '../../storage/blobs/blobs.ts';
import {
  type ItemWhereabouts,
  type LanePlaces,
  lanePlaces,
  type PlacesDeps,
  type PlacesHint,
} from './store-access.ts';
import { groupItemCount } from './subtask-runner.ts';

/** Maximum concurrent blob fetches per lane. */
export const laneFetchCountMax = 8;
const prefetchedItemCount = 16;
/** Up to this many items are fetched individually, which lets a second peer back up a slow one. */
const fewItemCount = 32;
/** Milliseconds to keep asking peers for a blob that they are unlikely to have. */
const unlikelyMsMax = 1_000;
/** Milliseconds to wait for an item before asking peers for store locations; doubled each time. */
const placesPauseMs = { first: 500, most: 8_000 };
/** Milliseconds before a store that has served this lane is tried again. */
const storePauseMs = 1_000;

/** Where a lane gets blobs. */
export type SupplyDeps = {
  readonly blobs: Blobs;
  /** Stores of other nodes in this process, whose files the executor can read. */
  readonly neighbours?: readonly Blobs[];
  /**
   * Fetches a blob from any peer that has it. Rejects if `signal` fires first, or if all peers have
   * reported for `absentMsMax` that they do not have it.
   * @param isItem - Whether it is an item, which the seats of a lane fetch from each other.
   */
  readonly fetch: (
    cid: Uint8Array,
    bytesMax: number,
    signal: AbortSignal,
    absentMsMax: number,
    isItem?: boolean,
  ) => Promise<void>;
  /** Fetches the blobs that a peer can send in a batch, and skips the others. */
  readonly fetchAll?: (
    cids: readonly Cid[],
    signal: AbortSignal,
    isRetry: boolean,
  ) => Promise<void>;
  /** Starts to fetch those of the next items that would otherwise arrive late. */
  readonly prefetch?: (cids: readonly Cid[], signal: AbortSignal) => void;
  /** Absent if no item is in an object store. */
  readonly places?: Omit<PlacesDeps, 'read'>;
};

/** Ends a lane without a result. */
export class Abstention extends Error {
  readonly reason: AbstainClass;
  constructor(reason: AbstainClass) {
    super(reason);
    this.reason = reason;
  }
}

type FetchLimits = { readonly signal: AbortSignal; readonly absentMsMax: number };

/** Fetches and pins blobs, either for the subtask at index `at` or for the whole lane. */
export type Supply = {
  /** @throws Abstention */
  readonly bring: (
    cid: Uint8Array,
    bytesMax: number,
    at?: number,
    limits?: FetchLimits,
  ) => Promise<string>;
  /** Like `bring` for the whole lane, but a neighbor's file is used without a copy. */
  readonly bringFile: (cid: Uint8Array, bytesMax: number) => Promise<string>;
  /** Indexes of the blobs that neither this node nor a neighbor has, and that can be batched. */
  readonly missing: (cids: readonly Cid[]) => Promise<readonly number[]>;
  /** Fetches as many of the blobs as possible in batches. */
  readonly seek: (cids: readonly Cid[], isRetry: boolean) => Promise<void>;
  /** The file of each blob; null if neither this node nor a neighbor has it. */
  readonly find: (cids: readonly Cid[], at: number) => Promise<readonly (FileSource | null)[]>;
  readonly release: (at: number) => void;
  readonly releaseAll: () => void;
};

const wholeLane = -1;

export function openSupply(duty: Duty, deps: SupplyDeps, signal: AbortSignal): Supply {
  const { blobs, neighbours = [] } = deps;
  const stores = [blobs, ...neighbours];
  const holds = new Map<number, Pick<BlobHold, 'release'>[]>();
  const holdsOf = (at: number): Pick<BlobHold, 'release'>[] => {
    // A pin taken after the abort would never be released.
    if (signal.aborted) throw new Abstention('killed');
    if (!holds.has(at)) holds.set(at, []);
    return holds.get(at)!;
  };
  const release: Supply['release'] = (at) => {
    for (const hold of holds.get(at) ?? []) hold.release();
    holds.delete(at);
  };
  /** Items that belong together are usually in one store, so that store is asked first. */
  const storesFor = ([first]: readonly Cid[]): readonly Blobs[] => {
    const likely = first && stores.find((store) => store.storedBytes(first) !== null);
    return [...new Set([likely ?? blobs, ...stores])];
  };
  const defaultLimits = { signal, absentMsMax: duty.fetchTimeoutMs };
  const bring: Supply['bring'] = async (cid, bytesMax, at = wholeLane, limits = defaultLimits) => {
    try {
      holdsOf(at).push({ release: () => blobs.release(cid) });
      blobs.pin(cid);
      await deps.fetch(cid, bytesMax, limits.signal, limits.absentMsMax, at !== wholeLane);
      const path = await blobs.path(cid);
      if (path !== null) return path;
    } catch {
      // Nobody has the blob, it does not match what was signed, or there is no room for it here.
    }
    throw new Abstention('unavailable');
  };
  const missing: Supply['missing'] = async (cids) => {
    const asked = storesFor(cids);
    const isAbsent = (cid: Cid): boolean => asked.every((store) => store.storedBytes(cid) === null);
    // Only single-block blobs can be batched.
    return [...cids.keys()].filter((at) => cidCodec(cids[at]!) === rawCodec && isAbsent(cids[at]!));
  };
  // Errors are ignored here, because missing blobs are fetched again individually.
  const seek: Supply['seek'] = async (cids, isRetry) =>
    deps.fetchAll?.(cids, signal, isRetry).catch(() => undefined);
  const find: Supply['find'] = async (cids, at) => {
    const found: (FileSource | null)[] = cids.map(() => null);
    let missing = [...cids.keys()];
    for (const store of storesFor(cids)) {
      if (missing.length === 0) break;
      const wanted = missing.map((place) => cids[place]!);
      const hold = store.hold();
      holdsOf(at).push(hold);
      // On error, a damaged file has been removed, and its items will be fetched again.
      const sources = await store.places(wanted, hold).catch(() => []);
      for (const [place, source] of sources.entries()) found[missing[place]!] = source;
      missing = missing.filter((place) => found[place] === null);
    }
    return found;
  };
  const bringFile: Supply['bringFile'] = async (cid, bytesMax) => {
    const [near] = neighbours.length === 0 ? [] : await find([cid as Cid], wholeLane);
    return near && near.part === undefined ? near.path : bring(cid, bytesMax);
  };
  const releaseAll = (): void => [...holds.keys()].forEach(release);
  return { bring, bringFile, missing, seek, find, release, releaseAll };
}

export type ItemRange = { readonly first: number; readonly end: number };

/** The subtasks of a lane whose job has a list of items. */
export type LaneItems = {
  readonly cids: PackedList;
  readonly subtasks: number;
  readonly rangeOf: (at: number) => ItemRange;
};

export type ItemSupply = {
  /** Where the items of a subtask are; called in the order of subtasks. @throws Abstention */
  readonly sources: (at: number) => Promise<readonly ItemSource[]>;
  /** Runs subtasks with these sources. Items that a store fails to provide are fetched elsewhere. */
  readonly executor: Executor;
};

/** @see spec/protocol/network.md W61 */
export function supplyItems(
  duty: Duty,
  deps: SupplyDeps & { readonly executor: Executor },
  supply: Supply,
  lane: LaneItems,
  signal: AbortSignal,
): ItemSupply {
  const read: PlacesDeps['read'] = (cid, bytesMax) =>
    deps
      .fetch(cid, bytesMax, signal, unlikelyMsMax)
      .then(() => deps.blobs.read(cid))
      .catch(() => null);
  const places = deps.places && lanePlaces(duty, { ...deps.places, read }, signal);
  const cidOf = (item: number): Cid => lane.cids.entry(item) as Cid;
  const locate = (item: number): Promise<ItemWhereabouts> | ItemWhereabouts =>
    places?.locate(item) ?? { kind: 'uploaded' };
  const used = new WeakMap<readonly ItemSource[], UsedHint>();

  /** Fetches an item from peers, or returns its store location if one becomes known in the meantime. */
  const obtain = async (item: number, at: number): Promise<ObtainedItem> => {
    const cid = cidOf(item);
    const known = await locate(item);
    if (known.kind === 'stored') return known;
    const stop = new AbortController();
    const isBarred = known.kind === 'barred';
    const fetching = supply
      .bring(cid, itemBytesMax, at, {
        signal: AbortSignal.any([signal, stop.signal]),
        absentMsMax: isBarred ? unlikelyMsMax : duty.fetchTimeoutMs,
      })
      .catch(() => null);
    if (!isBarred) deps.prefetch?.(itemsAfter(lane, item, at).map(cidOf), signal);
    for (let ms = placesPauseMs.first; ; ms = Math.min(2 * ms, placesPauseMs.most)) {
      const path = await withTimeout(fetching, ms, () => undefined);
      if (typeof path === 'string') return { kind: 'file', path };
      // A peer that is slow to answer must not hold up an item that arrives.
      const refreshing = signal.aborted ? undefined : places?.refresh();
      const hasNewHint = await (path === null ? refreshing : Promise.race([refreshing, fetching]));
      if ((await locate(item)).kind !== known.kind) break;
      if (path === null && !hasNewHint) throw new Abstention('unavailable');
    }
    stop.abort();
    return obtain(item, at);
  };
  const seek = async (items: readonly number[], isRetry = false): Promise<void> => {
    const wanted: number[] = [];
    for (const place of await supply.missing(items.map(cidOf)))
      if ((await locate(items[place]!)).kind !== 'stored') wanted.push(items[place]!);
    if (wanted.length <= fewItemCount || deps.fetchAll === undefined) return;
    // The connection may have been lost. Once one item has arrived, the rest can be batched again.
    if (isRetry && (await obtain(wanted[0]!, wholeLane)).kind === 'stored') return;
    await supply.seek(wanted.map(cidOf), isRetry);
    if (!isRetry) await seek(wanted, true);
  };
  const gather = async (at: number): Promise<readonly ItemSource[]> => {
    const { first, end } = lane.rangeOf(at);
    const sources: ItemSource[] = [];
    for (const items of groupsOf(first, end)) {
      const cids = items.map(cidOf);
      const found = await supply.find(cids, at);
      const all = found.every((one) => one !== null)
        ? found
        : await mapLimit(
            items,
            laneFetchCountMax,
            (item, place) => found[place] ?? obtain(item, at),
            { failFast: true },
          );
      for (const [place, one] of all.entries()) {
        const cid = cids[place]!;
        sources.push(
          one.kind === 'file' ? { ...one, cid } : { kind: 'stored', cid, place: one.place },
        );
        if (one.kind === 'stored' && !used.has(sources)) used.set(sources, { at, hint: one.hint });
      }
    }
    return sources;
  };
  const seekAhead = itemSeeker(lane, seek);
  const gatherAnew = async (at: number): Promise<readonly ItemSource[]> => {
    const { first, end } = lane.rangeOf(at);
    for (const items of groupsOf(first, end)) await seek(items);
    return gather(at);
  };
  const { executor } = deps;
  return {
    sources: (at) => seekAhead(at).then(() => gather(at)),
    executor:
      places === undefined
        ? executor
        : withStoreRetry(executor, {
            places,
            used,
            gatherAnew,
            fetchTimeoutMs: duty.fetchTimeoutMs,
          }),
  };
}

type ObtainedItem = FileSource | Extract<ItemWhereabouts, { kind: 'stored' }>;
/** The hint that supplied a subtask's locations; the first one if there are several. */
type UsedHint = { readonly at: number; readonly hint: PlacesHint };

/** The next items of a lane after an item of the subtask at index `at`. */
function itemsAfter({ subtasks, rangeOf }: LaneItems, item: number, at: number): number[] {
  const items: number[] = [];
  const hasRoom = (): boolean => at !== wholeLane && items.length < prefetchedItemCount;
  for (let subtask = at; subtask < subtasks && hasRoom(); subtask++) {
    const { first, end } = rangeOf(subtask);
    for (let next = Math.max(first, item + 1); next < end && hasRoom(); next++) items.push(next);
  }
  return items;
}

function* groupsOf(first: number, end: number): Generator<readonly number[], void, undefined> {
  for (let from = first; from < end; from += groupItemCount)
    yield Array.from({ length: Math.min(groupItemCount, end - from) }, (_, at) => from + at);
}

/**
 * Prefetches the items of a lane, for several small subtasks at a time.
 * @returns A function to call before each subtask, in order.
 */
function itemSeeker(
  { subtasks, rangeOf }: LaneItems,
  seek: (items: readonly number[]) => Promise<void>,
): (at: number) => Promise<void> {
  let sought = 0;
  let seeking = Promise.resolve();
  const seekFrom = async (at: number): Promise<void> => {
    if (at < sought) return;
    sought = at;
    let group: number[] = [];
    for (let count = 0; sought < subtasks && count < groupItemCount; sought++) {
      const { first, end } = rangeOf(sought);
      count += end - first;
      for (let item = first; item < end; item++) {
        group.push(item);
        if (group.length < groupItemCount) continue;
        await seek(group);
        group = [];
      }
    }
    await seek(group);
  };
  return (at) => (seeking = seeking.then(() => seekFrom(at)));
}

type Perseverance = {
  readonly places: LanePlaces;
  readonly used: WeakMap<readonly ItemSource[], UsedHint>;
  readonly gatherAnew: (at: number) => Promise<readonly ItemSource[]>;
  readonly fetchTimeoutMs: number;
};

/** Retries a subtask whose stored items were unavailable, using other locations or files. */
function withStoreRetry(
  executor: Executor,
  { places, used, gatherAnew, fetchTimeoutMs }: Perseverance,
): Executor {
  const settle = async (run: SubtaskRun, first: SubtaskOutcome, signal: AbortSignal) => {
    const untilMs = performance.now() + fetchTimeoutMs;
    for (let [{ items }, outcome] = [run, first]; ; ) {
      const { at, hint } = used.get(items) ?? {};
      if (hint === undefined) return outcome;
      if (outcome.kind === 'done') await places.proved(hint);
      if (outcome.kind === 'done' || outcome.class !== 'unavailable') return outcome;
      mark('W61');
      const { url } = items.find((item) => item.kind === 'stored')!.place;
      const error = reasonError(outcome.reason, url);
      // Let a long lane survive a store outage or a renewal of the store's credentials.
      const mayBeTransient = hint.isProved && /UNREACHABLE|DENIED/.test(error.code);
      if (mayBeTransient && performance.now() < untilMs) await wait(storePauseMs, signal);
      else places.failed(hint, error);
      items = await gatherAnew(at!);
      outcome = await executor.runSubtask({ ...run, items }, signal);
    }
  };
  const runSubtask: Executor['runSubtask'] = async (run, signal) =>
    settle(run, await executor.runSubtask(run, signal), signal);
  const { runSubtasks: runGroup } = executor;
  if (runGroup === undefined) return { ...executor, runSubtask };
  const runSubtasks: Executor['runSubtasks'] = async (runs, signal) => {
    const outcomes = [...(await runGroup(runs, signal))];
    for (const [at, outcome] of outcomes.entries())
      outcomes[at] = await settle(runs[at]!, outcome, signal);
    return outcomes;
  };
  return { ...executor, runSubtask, runSubtasks };
}
