/** Fetches and holds a seat's pages of a table of format 1, and releases those that it no longer needs. */
import { type Hex, hex, sameBytes } from '../../../../protocol/bytes.ts';
import { isGroup } from '../../../../protocol/ledger/tables/order-store.ts';
import { tableHolders } from '../../../../protocol/ledger/tables/storing.ts';
import { seatIndex } from '../../../../protocol/replica/epoch.ts';
import { formatOf } from '../../../../protocol/table/encoding/format.ts';
import type { TableSize } from '../../../../protocol/table/encoding/rounds.ts';
import { emptyTableList } from '../../../../protocol/table/legacy/page.ts';
import { type HoldRequest, isReplicated, replicatedBytesMax, type ShareDeps } from '../keeping.ts';
import { leaseName } from '../page-store/leases.ts';
import { type ListedPage, type PageListing, type PageSupply, shareOf } from './page-supply.ts';

/** Milliseconds that one attempt keeps asking peers that do not have a page or a list. */
export const fetchTimeoutMs = 1_000;

export type PageDeps = ShareDeps & { readonly supply: PageSupply };

/** The deposit is based on the size in the state, which a compromised gather could falsify. */
function hasSize({ pages, count }: PageListing, size: TableSize): boolean {
  const sum = (field: 'rows' | 'bytes'): number =>
    pages.reduce((all, page) => all + page[field], 0);
  return count === size.pages && sum('rows') === size.rows && sum('bytes') === size.bytes;
}

type HeldVersion = {
  readonly all: readonly ListedPage[];
  /** The names of the version's list and of the seat's pages. */
  readonly own: readonly Hex[];
  readonly isWhole: boolean;
};

/** Fetches and holds the seat's share of a version. */
async function holdVersion(
  { pageStore, supply, keys }: PageDeps,
  { table, head, final, store, signal }: HoldRequest,
  size: TableSize,
): Promise<HeldVersion | 'unavailable' | 'false-size'> {
  const { rules } = final;
  const { root } = size;
  if (sameBytes(root, emptyTableList.cid)) return { all: [], own: [], isWhole: true };
  const limits = { signal, fetchTimeoutMs };
  const listing = await supply.list(root, limits);
  if (listing === null) return 'unavailable';
  if (!hasSize(listing, size)) return 'false-size';
  const seat = seatIndex(rules.seats, keys);
  const keepsAll =
    seat !== null && size === head && isReplicated(store, table, head, replicatedBytesMax.pages);
  const own = keepsAll
    ? listing.pages
    : shareOf(table, tableHolders(head, rules), seat, listing.pages);
  await pageStore.pin(table, root, listing.bytes, { isHeld: true });
  const lacking = pageStore.lacking(table, own);
  const listedBytes = new Map(lacking.map(({ name, bytes }) => [name, bytes]));
  await supply.fetch({ table, adversary: head.adversary }, lacking, limits, (pages) => {
    const asListed = pages.filter(
      ({ cid, bytes }) => listedBytes.get(leaseName(cid)) === bytes.length,
    );
    return pageStore.put(table, asListed, { isHeld: true });
  });
  const names = own.map(({ name }) => name);
  const isWhole = await pageStore.hold(table, names);
  if (isWhole) supply.setBases(table, own);
  return { all: listing.pages, own: [hex(root), ...names], isWhole };
}

/** @param settled - For each table, the epoch and roots that were last settled. It is updated. */
export async function holdPages(
  deps: PageDeps,
  settled: Map<Hex, string>,
  request: HoldRequest,
): Promise<boolean> {
  const { pageStore, keys } = deps;
  const { table, head, final, store } = request;
  const { chain, rules } = final;
  const name = hex(table);
  const isSeat = seatIndex(rules.seats, keys) !== null;
  const { timeMs } = chain.header;
  const run = store.run(table).get();
  const needs = { runMs: run?.timeMs ?? timeMs + 1, epoch: rules.epoch, timeMs };
  const next = run?.stage.kind === 'storing' ? run.stage : null;
  // The next version of a conversion is a trie, which `../conversion.ts` holds.
  const versions: readonly TableSize[] =
    next !== null && formatOf(next) === 1 ? [next, head] : [head];
  // A group leaves held data behind, even if it changes nothing.
  const groupMs = run !== null && isGroup(run) ? run.timeMs : 0;
  const state = `${rules.epoch} ${head.transitions} ${groupMs} ${versions.map(({ root }) => hex(root))}`;
  const isNeedless = !isSeat && pageStore.bytes(table).held === 0;
  const own = new Set<Hex>();
  const all = new Set<Hex>();
  if (settled.get(name) === state || isNeedless) {
    await pageStore.settle(table, { ...needs, versions: isNeedless ? { own, all } : null });
    return true;
  }
  settled.delete(name);
  let isKnown = true;
  let isWhole = true;
  for (const size of versions) {
    const held = await holdVersion(deps, request, size);
    if (typeof held === 'string') {
      isKnown = false;
      isWhole &&= held === 'false-size';
      continue;
    }
    isWhole &&= held.isWhole;
    for (const one of held.own) own.add(one);
    for (const page of held.all) all.add(page.name);
    if (size === next && held.isWhole && isSeat) request.confirm(size.root, rules.seatSet);
  }
  await pageStore.settle(table, { ...needs, versions: isKnown ? { own, all } : null });
  // A former seat has pinned the list again. If its pages are gone, the retry releases the list.
  if (!isSeat && pageStore.bytes(table).held === 0) return false;
  if (isWhole) settled.set(name, state);
  return isWhole;
}
