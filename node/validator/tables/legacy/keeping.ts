/**
 * Keeps the tables of format 1, whose root names a list of pages. The pages are in the page store.
 *
 * This file implements the interface of `../keeping.ts`, and accepts lost pages from clients.
 */

import { mark } from '../../../../protocol/assert.ts';
import { type Hex, hex, sameBytes, unhex } from '../../../../protocol/bytes.ts';
import type { TableLaneTask } from '../../../../protocol/ledger/tables/run-lane.ts';
import {
  blobCid,
  cidCodec,
  isCid,
  listBlobBytesMax,
  readListStretches,
} from '../../../../protocol/merkle/blob.ts';
import { type Cid, rawCodec } from '../../../../protocol/merkle/cid.ts';
import type { Duty } from '../../../../protocol/replica/effect.ts';
import { sum } from '../../../../protocol/table/messages.ts';
import type { RestoreState } from '../../../api-schema/table-views.ts';
import { runInSlices, wait } from '../../../base/async.ts';
import type { Blobs } from '../../storage/blobs/blobs.ts';
import {
  type FormatKeeping,
  headIn,
  type KeptTable,
  type LaneReader,
  type PageCensus,
  type SurveyedTable,
  stateOf,
} from '../keeping.ts';
import { rotated } from '../maintenance.ts';
import type { NodeTables, OfferedPage } from '../node-tables.ts';
import { retiredMs } from '../page-store/page-store.ts';
import { askedPageCountMax } from '../page-store/requests.ts';
import { emptyBlobCid, type FetchTimeouts, type HeldTable, readTimeoutMs } from '../supply.ts';
import { classifyPages, surveyCopies } from './copies.ts';
import { fetchTimeoutMs, holdPages, type PageDeps } from './hold.ts';
import { readingAhead } from './read-ahead.ts';

/** The scrub reads about 2 MiB per second, and at most 512 KiB at once, so that votes do not wait. */
const scrubPace = { bytesPerMs: 2_048, pageCount: 8 };
/** The pause for each page of a census: 32 kB per second to a holder. */
const censusPageMs = 1;

export type PageKeepingDeps = PageDeps & {
  readonly blobs: Blobs;
  /** Called after pages of a table were released. */
  readonly released: (table: Uint8Array) => void;
  /** Called after a client has restored a page or a list. */
  readonly restored: (table: Uint8Array) => void;
};

export type PageKeeping = FormatKeeping & Pick<NodeTables, 'readPage' | 'offer'>;

export function pageKeeping(deps: PageKeepingDeps): PageKeeping {
  const { pageStore, supply, final } = deps;
  const settled = new Map<Hex, string>();
  return {
    has: (table) => pageStore.bytes(table).held > 0,
    hold: (request) => holdPages(deps, settled, request),
    doubt: (table) => void settled.delete(hex(table)),
    drop: async (table) => void settled.delete(hex(table)),
    scrub: (kept) => scrubPages(deps, kept),
    count: (surveyed, census) => countPages(deps, surveyed, census),
    lost: async (surveyed) => {
      const { head, signal } = surveyed;
      const listing = await supply.list(head.root, { signal, fetchTimeoutMs });
      if (listing === null) return head.rows;
      const survey = { ...surveyed, rules: final().rules, pages: listing.pages, isSampled: false };
      const { none = [] } = await classifyPages(survey);
      return sum(none, ({ rows }) => rows);
    },
    holdings: async ({ table, head, ask, signal }, isConnected) => {
      const { rules } = final();
      const listing = await supply.list(head.root, { signal, fetchTimeoutMs: readTimeoutMs });
      if (listing === null) return null;
      const survey = { table, head, ask, signal, rules, isSampled: true };
      const copies = await surveyCopies({ ...survey, pages: listing.pages });
      return copies.map(({ due, held }, seat) => ({
        seat,
        due: due.length,
        held: held !== null && isConnected(hex(rules.seats[seat]!.publicKey)) ? held.length : null,
      }));
    },
    laneReader: (task, duty, limits) => pagedLaneReader(deps, task, duty, limits),
    readPage: async (table, { cid, prefix, bytes }, signal) => {
      const head = stateOf(final()).head(table).get();
      const isPage = isCid(cid) && cidCodec(cid) === rawCodec && /^[01]*$/.test(prefix);
      if (head === null || !isPage) return null;
      if (sameBytes(cid, emptyBlobCid)) return new Uint8Array(0);
      const limits = { signal, fetchTimeoutMs: readTimeoutMs };
      const of = { table, adversary: head.adversary };
      const [page] = await supply.pages(of, [{ cid, prefix }], limits);
      return page != null && page.length <= bytes ? page : null;
    },
    offer: async (table, page, signal) => {
      const { adversary } = headIn(final(), table);
      const state = await restorePage(deps, { table, adversary }, page, signal);
      if (state === 'restored') deps.restored(table);
      return state;
    },
  };
}

function pagedLaneReader(
  { supply }: PageDeps,
  task: TableLaneTask,
  { lane, lanes }: Duty,
  limits: FetchTimeouts,
): LaneReader {
  const of = { table: task.table, adversary: task.job.adversary };
  // The steps of a conversion make a trie.
  const isPagedStep = task.kind === 'step' && task.input.format === 1;
  const ownParts = isPagedStep ? task.parts.filter((_, at) => at % lanes === lane) : [];
  const read = readingAhead(
    ownParts.filter((cid) => cidCodec(cid as Cid) === rawCodec),
    (wanted) => supply.pages(of, wanted, limits),
    (wanted) => supply.pages(of, wanted, { signal: limits.signal, fetchTimeoutMs: 0 }),
  );
  // A group may merge pages that it has just written.
  return { read, readsOwnWrites: task.kind !== 'gather' && !isPagedStep };
}

async function scrubPages(
  { pageStore, supply }: PageDeps,
  { table, head, signal }: KeptTable,
): Promise<void> {
  await supply.blob(head.root, listBlobBytesMax, { signal, fetchTimeoutMs });
  const held = rotated(pageStore.held(table));
  for (let at = 0; at < held.length; at += scrubPace.pageCount) {
    const cids = held.slice(at, at + scrubPace.pageCount).map(({ name }) => unhex(name)!);
    const pages = await pageStore.read(table, cids);
    const bytes = pages.reduce((sum, page) => sum + (page?.length ?? 0), 0);
    await wait(bytes / scrubPace.bytesPerMs, signal);
  }
}

async function countPages(
  { pageStore, supply, final, released }: PageKeepingDeps,
  { table, head, ask, signal }: SurveyedTable,
  census: PageCensus,
): Promise<void> {
  const listing = await supply.list(head.root, { signal, fetchTimeoutMs });
  if (listing === null) {
    census.underreplicated += head.pages;
    census.unavailable += head.pages;
    return;
  }
  const leaving = new Set(
    pageStore.held(table).flatMap(({ name, leftEpoch }) => (leftEpoch === null ? [] : name)),
  );
  census.handingOver += leaving.size;
  for (let at = 0; at < listing.pages.length; at += askedPageCountMax.presence) {
    const pages = listing.pages.slice(at, at + askedPageCountMax.presence);
    const { rules } = final();
    const survey = { table, head, ask, signal, rules };
    const { all = [], none = [] } = await classifyPages({ ...survey, pages, isSampled: false });
    census.underreplicated += pages.length - all.length;
    census.unavailable += none.length;
    const claimed = all.filter(({ name }) => leaving.has(name));
    const { all: safe } = await classifyPages({ ...survey, pages: claimed, isSampled: true });
    // If the seats have changed meanwhile, the answers may have come from former holders.
    if (safe !== undefined && sameBytes(rules.seatSet, final().rules.seatSet)) {
      const names = safe.map(({ name }) => name);
      await pageStore.release(table, names, final().chain.header.timeMs);
      census.handingOver -= names.length;
      released(table);
    }
    await wait(pages.length * censusPageMs, signal);
  }
}

/**
 * Keeps a lost page or list from a client until its holders have fetched it.
 * Stores only what no peer has, so that clients cannot fill the disk with other seats' pages.
 * @see spec/protocol/storage.md B32
 */
export async function restorePage(
  { pageStore, supply, blobs, final }: PageKeepingDeps,
  of: HeldTable,
  offered: OfferedPage,
  signal: AbortSignal,
): Promise<RestoreState> {
  mark('B32');
  const { cid, prefix, bytes } = offered;
  const limits = { signal, fetchTimeoutMs: 0 };
  if (prefix === null) {
    if ((await supply.blob(cid, listBlobBytesMax, limits)) !== null) return 'available';
    if ((await runInSlices(readListStretches(cid, bytes), signal)) === null) return 'lost';
    const untilMs = final().chain.header.timeMs + retiredMs;
    await pageStore.pin(of.table, cid, bytes.length, { untilMs });
    await blobs.putAs(cid, bytes);
    return 'restored';
  }
  const [page] = await supply.pages(of, [offered], limits);
  if (page !== null) return 'available';
  if (!sameBytes(blobCid(bytes), cid)) return 'lost';
  await pageStore.put(of.table, [offered], { isHeld: true });
  await pageStore.hold(of.table, [hex(cid)]);
  return 'restored';
}
