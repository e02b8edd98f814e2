/** Supplies a lane with its program and items: from the own disk, an allowed store, or peers. */
import { mark } from '../../protocol/assert.ts';
import type { AbstainClass } from '../../protocol/job/statement.ts';
import type { PackedList } from '../../protocol/merkle/blob.ts';
import { type Cid, cidCodec, rawCodec } from '../../protocol/merkle/cid.ts';
import { itemBytesMax } from '../../protocol/params.ts';
import type { Duty } from '../../protocol/replica/effect.ts';
import { wait, withTimeout } from '../async.ts';
import type { Executor, FileSource, ItemSource, SubtaskOutcome, SubtaskRun } from '../ports.ts';
import type { Blobs } from '../storage/blobs.ts';
import { reasonError } from '../stores/error.ts';
import {
  type ItemWhereabouts,
  type LanePlaces,
  lanePlaces,
  type PlacesHint,
  type PlacesParts,
} from './lane-places.ts';
import { groupItemCount } from './subtask-runner.ts';

/** Blobs of one lane that are fetched at the same time. */
export const laneFetchCountMax = 8;
/** Items that come one by one: then another peer is asked beside one that is slow. */
const fewItemCount = 32;
/** Milliseconds for which peers are asked for what is unlikely to be with them. */
const unlikelyMsMax = 1_000;
/** Milliseconds that an item takes from peers before they are asked for places; doubled each time. */
const placesPauseMs = { first: 500, most: 8_000 };
/** Milliseconds before a store that has served this lane is tried again. */
const storePauseMs = 1_000;

/** Where a lane gets blobs. */
export type SupplyParts = {
  readonly blobs: Blobs;
  /** Stores of other nodes in this process, whose files the executor can read. */
  readonly neighbours?: readonly Blobs[];
  /**
   * Brings a blob here from whoever has it. Rejects when `signal` fires first, and when all peers
   * have said for `absentMsMax` that they have not got it.
   */
  readonly fetch: (
    cid: Uint8Array,
    bytesMax: number,
    signal: AbortSignal,
    absentMsMax: number,
  ) => Promise<void>;
  /** Brings those of many blobs here that a peer can send together; whatever else is left out. */
  readonly fetchAll?: (
    cids: readonly Cid[],
    signal: AbortSignal,
    isRetry: boolean,
  ) => Promise<void>;
  /** Absent where no item lies in an object store. */
  readonly places?: Omit<PlacesParts, 'read'>;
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

/** Brings blobs here and pins them: for the subtask at a place, or else for the whole lane. */
export type Supply = {
  /** @throws Abstention */
  readonly bring: (
    cid: Uint8Array,
    bytesMax: number,
    at?: number,
    limits?: FetchLimits,
  ) => Promise<string>;
  /** Those of some blobs that are neither here nor at a neighbour, and could come together. */
  readonly missing: (cids: readonly Cid[]) => Promise<readonly number[]>;
  /** Brings together what can come together. */
  readonly seek: (cids: readonly Cid[], isRetry: boolean) => Promise<void>;
  /** Null for what is neither here nor at a neighbour. */
  readonly find: (cids: readonly Cid[], at: number) => Promise<readonly (FileSource | null)[]>;
  readonly release: (at: number) => void;
  readonly releaseAll: () => void;
};

const wholeLane = -1;

export function openSupply(duty: Duty, parts: SupplyParts, signal: AbortSignal): Supply {
  const { blobs, neighbours = [] } = parts;
  const stores = [blobs, ...neighbours];
  const pins = new Map<number, { readonly store: Blobs; readonly cids: readonly Uint8Array[] }[]>();
  const pin = (store: Blobs, cids: readonly Uint8Array[], at: number): void => {
    // Nobody would give back a pin that is taken now.
    if (signal.aborted) throw new Abstention('killed');
    for (const cid of cids) store.pin(cid);
    if (!pins.has(at)) pins.set(at, []);
    pins.get(at)!.push({ store, cids });
  };
  const release: Supply['release'] = (at) => {
    for (const { store, cids } of pins.get(at) ?? []) for (const cid of cids) store.release(cid);
    pins.delete(at);
  };
  const usual = { signal, absentMsMax: duty.patienceMs };
  const bring: Supply['bring'] = async (cid, bytesMax, at = wholeLane, limits = usual) => {
    try {
      pin(blobs, [cid], at);
      await parts.fetch(cid, bytesMax, limits.signal, limits.absentMsMax);
      const path = await blobs.path(cid);
      if (path !== null) return path;
    } catch {
      // Nobody has it, it is not what was signed, or there is no room for it here.
    }
    throw new Abstention('unavailable');
  };
  const isNear = async (cid: Cid): Promise<boolean> => {
    for (const store of stores) if (await store.has(cid)) return true;
    return false;
  };
  const missing: Supply['missing'] = async (cids) => {
    const places: number[] = [];
    // Only blobs of one block can come together.
    for (const [place, cid] of cids.entries())
      if (cidCodec(cid) === rawCodec && !(await isNear(cid))) places.push(place);
    return places;
  };
  // What fails here is tried again one by one, with a reason.
  const seek: Supply['seek'] = async (cids, isRetry) =>
    parts.fetchAll?.(cids, signal, isRetry).catch(() => undefined);
  const find: Supply['find'] = async (cids, at) => {
    const found: (FileSource | null)[] = cids.map(() => null);
    let missing = [...cids.keys()];
    for (const store of stores) {
      if (missing.length === 0) break;
      const wanted = missing.map((place) => cids[place]!);
      pin(store, wanted, at);
      // A damaged file has been removed: its items are fetched anew.
      const sources = await store.places(wanted).catch(() => []);
      for (const [place, source] of sources.entries()) found[missing[place]!] = source;
      missing = missing.filter((place) => found[place] === null);
    }
    return found;
  };
  const releaseAll = (): void => [...pins.keys()].forEach(release);
  return { bring, missing, seek, find, release, releaseAll };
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
  /** Runs subtasks with these sources. What a store does not give, it gets elsewhere. */
  readonly executor: Executor;
};

/** @see spec/protocol/network.md W61 */
export function supplyItems(
  duty: Duty,
  parts: SupplyParts & { readonly executor: Executor },
  supply: Supply,
  lane: LaneItems,
  signal: AbortSignal,
): ItemSupply {
  const read: PlacesParts['read'] = (cid, bytesMax) =>
    parts
      .fetch(cid, bytesMax, signal, unlikelyMsMax)
      .then(() => parts.blobs.read(cid))
      .catch(() => null);
  const places = parts.places && lanePlaces(duty, { ...parts.places, read }, signal);
  const cidOf = (item: number): Cid => lane.cids.entry(item) as Cid;
  const locate = (item: number): Promise<ItemWhereabouts> | ItemWhereabouts =>
    places?.locate(item) ?? { kind: 'uploaded' };
  const used = new WeakMap<readonly ItemSource[], UsedHint>();

  /** Its file, from peers; or its place, if that becomes known meanwhile. */
  const obtain = async (item: number, at: number): Promise<ObtainedItem> => {
    const cid = cidOf(item);
    const known = await locate(item);
    if (known.kind === 'stored') return known;
    const stop = new AbortController();
    const isBarred = known.kind === 'barred';
    const fetching = supply
      .bring(cid, itemBytesMax, at, {
        signal: AbortSignal.any([signal, stop.signal]),
        absentMsMax: isBarred ? unlikelyMsMax : duty.patienceMs,
      })
      .catch(() => null);
    for (let ms = placesPauseMs.first; ; ms = Math.min(2 * ms, placesPauseMs.most)) {
      const path = await withTimeout(fetching, ms, () => undefined);
      if (typeof path === 'string') return { kind: 'file', path };
      // A peer that is slow to answer must not hold up an item that arrives.
      const refreshing = signal.aborted ? undefined : places?.refresh();
      const isNews = await (path === null ? refreshing : Promise.race([refreshing, fetching]));
      if ((await locate(item)).kind !== known.kind) break;
      if (path === null && !isNews) throw new Abstention('unavailable');
    }
    stop.abort();
    return obtain(item, at);
  };
  const seek = async (items: readonly number[], isRetry = false): Promise<void> => {
    const wanted: number[] = [];
    for (const place of await supply.missing(items.map(cidOf)))
      if ((await locate(items[place]!)).kind !== 'stored') wanted.push(items[place]!);
    if (wanted.length <= fewItemCount || parts.fetchAll === undefined) return;
    // The connection may have been lost. Once one item has come, the others can come together.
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
      const all = await fewAtOnce(items, (item, place) => found[place] ?? obtain(item, at));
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
  const { executor } = parts;
  return {
    sources: (at) => seekAhead(at).then(() => gather(at)),
    executor:
      places === undefined
        ? executor
        : withStoreRetry(executor, { places, used, gatherAnew, patienceMs: duty.patienceMs }),
  };
}

type ObtainedItem = FileSource | Extract<ItemWhereabouts, { kind: 'stored' }>;
/** Whose places a subtask has; the first, if several. */
type UsedHint = { readonly at: number; readonly hint: PlacesHint };

function* groupsOf(first: number, end: number): Generator<readonly number[], void, undefined> {
  for (let from = first; from < end; from += groupItemCount)
    yield Array.from({ length: Math.min(groupItemCount, end - from) }, (_, at) => from + at);
}

/** Maps {@link laneFetchCountMax} items at a time, and begins none after a failure. */
async function fewAtOnce<T>(
  items: readonly number[],
  map: (item: number, place: number) => T | Promise<T>,
): Promise<readonly T[]> {
  const mapped = new Array<T>(items.length);
  let next = 0;
  const worker = async (): Promise<void> => {
    try {
      for (let at = next++; at < items.length; at = next++) mapped[at] = await map(items[at]!, at);
    } finally {
      next = items.length;
    }
  };
  await Promise.all(Array.from({ length: Math.min(laneFetchCountMax, items.length) }, worker));
  return mapped;
}

/**
 * Looks for the items of a lane, those of several small subtasks at a time.
 * @returns What to call, in order, before each subtask.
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
  readonly patienceMs: number;
};

/** Runs a subtask again whose stored items were unavailable: with other places, or with files. */
function withStoreRetry(
  executor: Executor,
  { places, used, gatherAnew, patienceMs }: Perseverance,
): Executor {
  const settle = async (run: SubtaskRun, first: SubtaskOutcome, signal: AbortSignal) => {
    const untilMs = performance.now() + patienceMs;
    for (let [{ items }, outcome] = [run, first]; ; ) {
      const { at, hint } = used.get(items) ?? {};
      if (hint === undefined) return outcome;
      if (outcome.kind === 'done') await places.proved(hint);
      if (outcome.kind === 'done' || outcome.class !== 'unavailable') return outcome;
      mark('W61');
      const { url } = items.find((item) => item.kind === 'stored')!.place;
      const error = reasonError(outcome.reason, url);
      // A long lane outlasts an outage of its store, and the renewal of its keys.
      const mayPass = hint.isProved && /UNREACHABLE|DENIED/.test(error.code);
      if (mayPass && performance.now() < untilMs) await wait(storePauseMs, signal);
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
