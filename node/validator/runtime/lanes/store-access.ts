/** Learns the store locations of a lane's items from peers, and decides which ones the job may use. */
import { mark } from '../../../../protocol/assert.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { itemCount } from '../../../../protocol/job/job.ts';
import { recent } from '../../../../protocol/lru.ts';
import { type Cid, cidCodec, isCid, verifyListBlob } from '../../../../protocol/merkle/blob.ts';
import { listCodec } from '../../../../protocol/merkle/cid.ts';
import { cidBytes } from '../../../../protocol/params.ts';
import type { Duty } from '../../../../protocol/replica/effect.ts';
import type { StoredPlace } from '../../../base/interfaces.ts';
import { type StoreAccess, selectStore } from '../../../object-store/allowed.ts';
import { StoreError } from '../../../object-store/error.ts';
import { decodePlaces, pagePlaceCount, placeBytesMax } from '../../../object-store/places.ts';
import type { JobPlaces } from './item-locations.ts';

/** Maximum number of hints per lane, and of attempts to load each hint. */
const hintCountMax = 8;
const loadCountMax = 3;
/** Number of decoded pages cached per hint. */
const heldPageCount = 4;

/** The locations of all items according to one node: the content id of a list of pages. */
export type PlacesHint = {
  readonly cid: Uint8Array;
  /** Null for an item that was uploaded. */
  readonly locate: (item: number) => Promise<StoredPlace | StoreError | null>;
  /** If true, this hint's locations are no longer used. */
  hasFailed: boolean;
  /** Whether a subtask has successfully read its items from these locations. */
  isProved: boolean;
};

/**
 * - `stored`: the seat may fetch the item from this location.
 * - `barred`: the item is reported to be in a store that cannot be used.
 * - `uploaded`: no hint has a location for the item.
 */
export type ItemWhereabouts =
  | { readonly kind: 'stored'; readonly place: StoredPlace; readonly hint: PlacesHint }
  | { readonly kind: 'barred' | 'uploaded' };

export type LanePlaces = {
  /** Locates an item using the first hint that has a usable location. */
  readonly locate: (item: number) => Promise<ItemWhereabouts>;
  /** Asks all peers until one provides a new hint; false if none does. */
  readonly refresh: () => Promise<boolean>;
  readonly proved: (hint: PlacesHint) => Promise<void>;
  readonly failed: (hint: PlacesHint, error: StoreError) => void;
};

export type PlacesDeps = {
  readonly jobs: JobPlaces;
  readonly stores: readonly StoreAccess[];
  /** Reads a blob locally or from a peer; null if nobody has it. */
  readonly read: (cid: Cid, bytesMax: number) => Promise<Uint8Array | null>;
};

/** Contacts no peer until the first item is looked up. @see spec/protocol/network.md W59, W60 */
export function lanePlaces(duty: Duty, deps: PlacesDeps, signal: AbortSignal): LanePlaces {
  const { jobs, stores } = deps;
  const hints: PlacesHint[] = [];
  const loads = new Map<string, number>();
  /** Returns whether a new hint was added. */
  const load = async (cid: Uint8Array | null): Promise<boolean> => {
    if (cid === null || hints.length >= hintCountMax) return false;
    const count = loads.get(hex(cid)) ?? 0;
    if (count >= loadCountMax) return false;
    const hint = await openHint(cid, duty, deps);
    loads.set(hex(cid), hint === null ? count + 1 : loadCountMax);
    if (hint === null) return false;
    if (hints.push(hint) === 1) await jobs.keep(duty.job, cid);
    return true;
  };
  /** @param stopAtOrigin - Stop once the job's origin has answered, since most jobs have no locations. */
  const search = async (stopAtOrigin: boolean): Promise<boolean> => {
    mark('W59');
    const own = await jobs.known(duty.job);
    if (await load(own.places)) return true;
    if (own.isOrigin && stopAtOrigin) return false;
    const answers = jobs.ask(duty.job, signal);
    const open = new Map(answers.map((one, at) => [at, one.then((answer) => ({ at, answer }))]));
    const seen = new Set<string>();
    while (open.size > 0 && !signal.aborted) {
      const { at, answer } = await Promise.race(open.values());
      open.delete(at);
      const name = answer?.places ? hex(answer.places) : null;
      if (name !== null && !seen.has(name) && (await load(answer!.places))) return true;
      if (name !== null) seen.add(name);
      else if (stopAtOrigin && answer?.isOrigin) break;
    }
    return false;
  };
  let first: Promise<unknown> | undefined;
  let searching: Promise<boolean> | undefined;
  return {
    locate: async (item) => {
      // With no stores configured, locations only matter once peers turn out not to have an item.
      await (first ??= stores.length === 0 ? Promise.resolve() : search(true));
      let isBarred = false;
      for (const hint of hints) {
        const place = await hint.locate(item);
        if (place instanceof StoreError) jobs.failed(duty.job, place);
        else if (place !== null && !hint.hasFailed) return { kind: 'stored', place, hint };
        isBarred ||= place !== null;
      }
      return { kind: isBarred ? 'barred' : 'uploaded' };
    },
    refresh: () =>
      (searching ??= search(false).finally(() => {
        searching = undefined;
      })),
    proved: async (hint) => {
      if (hint.isProved) return;
      hint.isProved = true;
      await jobs.keep(duty.job, hint.cid);
    },
    failed: (hint, error) => {
      hint.hasFailed = true;
      jobs.failed(duty.job, error, hint.cid);
    },
  };
}

/** Returns null if the hint is unavailable or is not valid for this job. */
async function openHint(
  cid: Uint8Array,
  { job: id, signed: { job } }: Duty,
  { jobs, stores, read }: PlacesDeps,
): Promise<PlacesHint | null> {
  if (!isCid(cid) || cidCodec(cid) !== listCodec) return null;
  const items = itemCount(job);
  const pageCount = Math.ceil(items / pagePlaceCount);
  const listed = await read(cid, (pageCount + 1) * (cidBytes + 2));
  const pages = listed === null ? null : verifyListBlob(cid, listed);
  if (pages?.length !== pageCount || !pages.every(isCid)) return null;

  const readPage = async (page: number) => {
    const count = Math.min(pagePlaceCount, items - page * pagePlaceCount);
    const bytes = await read(pages[page] as Cid, count * placeBytesMax);
    return bytes === null ? null : decodePlaces(bytes, count);
  };
  const submitter = hex(job.submitter);
  const selected = recent<StoreAccess | StoreError>(pagePlaceCount);
  const storeOf = (url: string): StoreAccess | StoreError => {
    if (selected.get(url) === undefined) {
      const found = selectStore(stores, url, submitter);
      selected.set(url, found instanceof StoreError ? found : found.store);
    }
    return selected.get(url)!;
  };
  // Read all pages up front, so that an oversized job is refused before it costs anything, and so that
  // peers can get every page from this node.
  const sums = new Map<StoreAccess, number>();
  for (let page = 0; page < pageCount; page++) {
    const places = await readPage(page);
    if (places === null) return null;
    for (const place of places) {
      const store = place && storeOf(place.url);
      if (store === null || store instanceof StoreError) continue;
      sums.set(store, (sums.get(store) ?? 0) + place!.bytes);
    }
  }
  const held = recent<ReturnType<typeof readPage>>(heldPageCount);
  const locate: PlacesHint['locate'] = async (item) => {
    const page = Math.floor(item / pagePlaceCount);
    if (held.get(`${page}`) === undefined) held.set(`${page}`, readPage(page));
    const place = (await held.get(`${page}`))?.[item % pagePlaceCount] ?? null;
    if (place === null) return null;
    mark('W60');
    const store = storeOf(place.url);
    if (store instanceof StoreError) return store;
    if (sums.get(store)! <= store.bytesPerJob) return place;
    const reason = `the job reads ${sums.get(store)} bytes there; bytes_per_job is ${store.bytesPerJob}`;
    return new StoreError('OBJECT_NOT_ALLOWED', place.url, reason);
  };
  return { cid, locate, hasFailed: jobs.hasFailed(id, cid), isProved: false };
}
