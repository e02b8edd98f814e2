/**
 * The two background loops that keep pages replicated.
 *
 * The *scrub* reads every held page. The store removes a damaged page, and the holder fetches it again.
 * The *census* counts the copies of every page, and releases the pages that other seats have taken over.
 */
import { randomInt } from 'node:crypto';
import { mark } from '../../../protocol/assert.ts';
import { type Hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import { listBlobBytesMax } from '../../../protocol/merkle/blob.ts';
import { seatIndex } from '../../../protocol/replica/epoch.ts';
import { formatOf } from '../../../protocol/table/encoding/format.ts';
import { sum } from '../../../protocol/table/messages.ts';
import { wait } from '../../base/async.ts';
import type { ListedTable, TableIndex } from './catalog.ts';
import { type AskSeat, classifyPages, type PageCensus } from './legacy/copies.ts';
import type { ShareParts } from './share.ts';
import { askedPageCountMax } from './shelf/requests.ts';
import type { TrieStore } from './trie/store/trie-store.ts';
import type { TrieSurveyor } from './trie/survey.ts';

/** The scrub reads about 2 MiB per second, and at most 512 KiB at once, so that votes do not wait. */
const scrubPace = { bytesPerMs: 2_048, pageCount: 8 };
/** The pause between two censuses, and the pause for each page in one: 32 kB per second to a holder. */
const censusPace = { intervalMs: 300_000, pageMs: 1 };
/** The pause after each table, which bounds the request rate when there are many small tables. */
const tablePauseMs = 20;
/** Milliseconds for which peers are asked for a missing list. */
const fetchTimeoutMs = 1_000;

export type MaintenanceParts = ShareParts & {
  readonly tries: Pick<TrieSurveyor, 'scrub' | 'count' | 'lostRows'> & Pick<TrieStore, 'has'>;
  readonly index: Pick<TableIndex, 'list' | 'store'>;
  readonly ask: AskSeat;
  /** Called after pages of a table were released. */
  readonly released: (table: Uint8Array) => void;
  readonly signal: AbortSignal;
};

/** `rows` is an upper bound: all rows of a page or a bucket count, or of the table if its outline is lost. */
export type LostTable = Pick<ListedTable, 'address' | 'name'> & { readonly rows: number };

export type PageMaintenance = {
  /** The last complete census, and the wall-clock time at which the last scrub ended (or 0). */
  readonly report: () => PageCensus & { readonly scrubbedMs: number };
  /** Asks the seats now, and returns the tables with rows that none of them has. */
  readonly lost: (signal: AbortSignal) => Promise<readonly LostTable[]>;
  /** Resolves once the signal has stopped both loops. */
  readonly stopped: Promise<unknown>;
};

const emptyCensus = (): PageCensus => ({ underreplicated: 0, unavailable: 0, handingOver: 0 });

export function startMaintenance(
  parts: MaintenanceParts,
  scrubIntervalMs: number,
): PageMaintenance {
  const { signal } = parts;
  const censusMs = Math.min(censusPace.intervalMs, scrubIntervalMs);
  let census = emptyCensus();
  let scrubbedMs = 0;
  const repeat = async (intervalMs: number, pass: () => Promise<void>): Promise<void> => {
    for (let pauseMs = censusMs; !signal.aborted; pauseMs = intervalMs)
      await wait(pauseMs, signal)
        .then(pass)
        .catch((reason: unknown) => signal.aborted || parts.failed(reason));
  };
  const stopped = Promise.all([
    repeat(scrubIntervalMs, async () => {
      if (await forEachTable(parts, (table) => scrubTable(parts, table))) scrubbedMs = Date.now();
    }),
    repeat(censusMs, async () => {
      census = await takeCensus(parts);
    }),
  ]);
  return {
    report: () => ({ ...census, scrubbedMs }),
    lost: (asked) => lostTables({ ...parts, signal: AbortSignal.any([signal, asked]) }),
    stopped,
  };
}

/** Starts at a random element, so that a node that restarts often still reaches all of them. */
function rotated<T>(all: readonly T[]): readonly T[] {
  const first = randomInt(all.length + 1);
  return all.slice(first).concat(all.slice(0, first));
}

/** Visits the tables that this node is responsible for. Returns whether every visit succeeded. */
async function forEachTable(
  { index, shelf, tries, keys, final, failed, signal }: MaintenanceParts,
  visit: (table: Uint8Array) => Promise<void>,
): Promise<boolean> {
  let isComplete = true;
  for (const { address } of rotated(index.list())) {
    const isSeat = seatIndex(final().rules.seats, keys) !== null;
    if (!isSeat && shelf.bytes(address).held === 0 && !tries.has(address)) continue;
    await visit(address).catch((reason: unknown) => {
      signal.throwIfAborted();
      isComplete = false;
      failed(reason);
    });
    await wait(tablePauseMs, signal);
  }
  return isComplete;
}

/** @see spec/protocol/storage.md B30 */
export async function scrubTable(
  { shelf, supply, tries, index, signal }: MaintenanceParts,
  table: Uint8Array,
): Promise<void> {
  mark('B30');
  const head = index.store().head(table).get()!;
  if (formatOf(head) === 2) return tries.scrub(table);
  await supply.blob(head.root, listBlobBytesMax, { signal, fetchTimeoutMs });
  const held = rotated(shelf.held(table));
  for (let at = 0; at < held.length; at += scrubPace.pageCount) {
    const cids = held.slice(at, at + scrubPace.pageCount).map(({ name }) => unhex(name)!);
    const pages = await shelf.read(table, cids);
    const bytes = pages.reduce((sum, page) => sum + (page?.length ?? 0), 0);
    await wait(bytes / scrubPace.bytesPerMs, signal);
  }
}

/** @see spec/protocol/storage.md B31 */
export async function takeCensus(parts: MaintenanceParts): Promise<PageCensus> {
  mark('B31');
  const census = emptyCensus();
  const ask = withoutSilentSeats(parts.ask);
  await forEachTable(parts, (table) => countTable({ ...parts, ask }, table, census));
  return census;
}

async function lostTables(parts: MaintenanceParts): Promise<readonly LostTable[]> {
  const ask = withoutSilentSeats(parts.ask);
  const lost: LostTable[] = [];
  for (const { address, name } of parts.index.list()) {
    const rows = await lostRows({ ...parts, ask }, address);
    if (rows > 0) lost.push({ address, name, rows });
    await wait(tablePauseMs, parts.signal);
  }
  return lost;
}

async function lostRows(
  { supply, tries, index, final, ask, signal }: MaintenanceParts,
  table: Uint8Array,
): Promise<number> {
  const head = index.store().head(table).get()!;
  if (head.rows === 0) return 0;
  if (formatOf(head) === 2) return tries.lostRows(table, ask);
  const listing = await supply.list(head.root, { signal, fetchTimeoutMs });
  if (listing === null) return head.rows;
  const survey = { table, adversary: head.adversary, rules: final().rules, ask };
  const { none = [] } = await classifyPages({ ...survey, pages: listing.pages, isSampled: false });
  return sum(none, ({ rows }) => rows);
}

/** A seat that hangs costs one timeout, instead of one for each table. */
function withoutSilentSeats(ask: AskSeat): AskSeat {
  const silent = new Set<Hex>();
  return async (key, body) => {
    const answer = silent.has(key) ? null : await ask(key, body);
    if (answer === null) silent.add(key);
    return answer;
  };
}

async function countTable(
  { shelf, supply, tries, index, final, ask, released, signal }: MaintenanceParts,
  table: Uint8Array,
  census: PageCensus,
): Promise<void> {
  const head = index.store().head(table).get()!;
  if (formatOf(head) === 2) return tries.count(table, ask, census);
  const listing = await supply.list(head.root, { signal, fetchTimeoutMs });
  if (listing === null) {
    census.underreplicated += head.pages;
    census.unavailable += head.pages;
    return;
  }
  const leaving = new Set(
    shelf.held(table).flatMap(({ name, leftEpoch }) => (leftEpoch === null ? [] : name)),
  );
  census.handingOver += leaving.size;
  for (let at = 0; at < listing.pages.length; at += askedPageCountMax.presence) {
    const pages = listing.pages.slice(at, at + askedPageCountMax.presence);
    const { rules } = final();
    const survey = { table, adversary: head.adversary, rules, ask };
    const { all = [], none = [] } = await classifyPages({ ...survey, pages, isSampled: false });
    census.underreplicated += pages.length - all.length;
    census.unavailable += none.length;
    const claimed = all.filter(({ name }) => leaving.has(name));
    const { all: safe } = await classifyPages({ ...survey, pages: claimed, isSampled: true });
    // If the seats have changed meanwhile, the answers may have come from former holders.
    if (safe !== undefined && sameBytes(rules.seatSet, final().rules.seatSet)) {
      const names = safe.map(({ name }) => name);
      await shelf.release(table, names, final().chain.header.timeMs);
      census.handingOver -= names.length;
      released(table);
    }
    await wait(pages.length * censusPace.pageMs, signal);
  }
}
