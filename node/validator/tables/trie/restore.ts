/**
 * Accepts lost pages of a table in format 2 from a client.
 *
 * A page alone does not make a bucket. So this node only keeps it, and adds it to what it reads and to what
 * it sends to peers. The holders then copy the bucket as they would from any peer (`copy.ts`).
 */
import { mark } from '../../../../protocol/assert.ts';
import { type Hex, hex, sameBytes } from '../../../../protocol/bytes.ts';
import { formatOf } from '../../../../protocol/table/encoding/format.ts';
import { isSameTrie, TrieNode, trieOf } from '../../../../protocol/table/trie/node.ts';
import { bucketPageGrain, readOffer } from '../../../../protocol/table/trie/pages.ts';
import { bucketIndexOf, spanOf } from '../../../../protocol/table/trie/path.ts';
import {
  grains,
  select,
  spanQuery,
  type TrieQuery,
  TrieView,
} from '../../../../protocol/table/trie/view.ts';
import {
  answerBytes,
  checkWitness,
  pacedWitness,
  queryCountMax,
  viewOfWitness,
  witnessOf,
} from '../../../../protocol/table/trie/witness.ts';
import type { RestoreState } from '../../../api-schema/table-views.ts';
import { runInSlices } from '../../../base/async.ts';
import { placeOfStub, unlessLost } from '../../../sandbox/trie/chunks.ts';
import { headIn, type ShareDeps, stateOf, type TableRoot } from '../keeping.ts';
import type { TrieKeeper } from './keeper.ts';
import type { TrieReader } from './reader.ts';
import { bucketsIn, bucketsQuery, type TrieVersions } from './store/versions.ts';

export type OfferedWitness = TableRoot & { readonly witness: Uint8Array };

/** `outline` has the branches from the bucket down to its offered pages, which are stored by their digests. */
type OfferedBucket = { readonly outline: TrieView; readonly pages: Map<string, TrieNode> };
type TableOffers = {
  readonly versions: TrieVersions;
  readonly buckets: Map<number, OfferedBucket>;
};

export type TrieRestorer = Pick<TrieKeeper, 'witness'> & {
  /** Also reads the offered pages. */
  readonly reader: TrieReader;
  readonly restore: (offered: OfferedWitness, signal: AbortSignal) => Promise<RestoreState>;
};

const answerOf = (view: TrieView, queries: readonly TrieQuery[]): Promise<Uint8Array> =>
  runInSlices(pacedWitness(view, queries, answerBytes));

/** Opens only what has been offered. Null if this node does not know the version's buckets. */
function offeredView({ versions, buckets }: TableOffers, root: Uint8Array): TrieView | null {
  const stubs = versions.get(root)?.buckets.flatMap((stub) => (stub ? TrieNode.stub(stub) : []));
  if (stubs === undefined) return null;
  return new TrieView(versions.separator, trieOf(stubs), (stub) => {
    const offered = buckets.get(bucketIndexOf(stub.prefix));
    if (offered === undefined) return null;
    const stored = offered.pages.get(stub.digest) ?? stub;
    if (stored.place !== null) return unlessLost(() => versions.chunks.open(stored)) ?? null;
    const { top, tryOpen } = offered.outline;
    return tryOpen(isSameTrie(stub, top) ? top! : stub);
  });
}

/** @param keeper - It reads through the returned reader, so it is made later. */
export function trieRestorer(
  { final }: Pick<ShareDeps, 'final'>,
  reader: TrieReader,
  keeper: () => TrieKeeper,
): TrieRestorer {
  const offers = new Map<Hex, TableOffers>();

  /** Forgets the offers for a table that has been deleted since. */
  const offersFor = async (table: Uint8Array): Promise<TableOffers | undefined> => {
    const known = offers.get(hex(table));
    if (known === undefined) return undefined;
    const head = headIn(final(), table);
    if (formatOf(head) === 2 && (await keeper().versionsOf(table)) === known.versions) return known;
    offers.delete(hex(table));
    return undefined;
  };

  /** Adds at most one answer to a view, and returns whether that has opened anything. */
  const addOffered = async (
    { table, root }: TableRoot,
    view: TrieView,
    queries: readonly TrieQuery[],
  ) => {
    const known = await offersFor(table);
    const offered = known && offeredView(known, root);
    const answer =
      offered && (await runInSlices(checkWitness(root, await answerOf(offered, queries))));
    return answer ? view.graft(answer) : false;
  };

  /** @see spec/protocol/storage.md B45 */
  const restore: TrieRestorer['restore'] = async ({ table, root, witness }, signal) => {
    mark('B45');
    const view = await runInSlices(readOffer(root, witness), signal);
    if (view === null || view.gaps([bucketsQuery]).length > 0) return 'lost';
    const { pieces } = select(view.top, spanQuery(bucketPageGrain), view.tryOpen);
    const page = pieces.find(({ isStub }) => !isStub);
    if (page === undefined) return 'lost';
    const query = spanQuery(grains.rows, spanOf(page));
    if (view.gaps([query]).length > 0) return 'lost';
    const state = stateOf(final());
    const read = { table, root, state, signal, fetchTimeoutMs: 0 };
    if ((await keeper().open(read, [query])) !== null) return 'available';

    // Otherwise a client could store all the earlier versions that the holders have given up.
    const head = state.head(table).existing();
    if (formatOf(head) !== 2) return 'lost';
    const latest = sameBytes(root, head.root)
      ? view
      : await keeper().open({ ...read, root: head.root }, [bucketsQuery]);
    const index = bucketIndexOf(page.prefix);
    const bucket = bucketsIn(view)[index]!;
    if (latest === null || !isSameTrie(bucketsIn(latest)[index]!, bucket)) return 'lost';

    const versions = await keeper().versionsOf(table);
    if (versions.get(head.root) === null) versions.put(head.root, bucketsIn(latest));
    if (offers.get(hex(table))?.versions !== versions)
      offers.set(hex(table), { versions, buckets: new Map() });
    const { buckets } = offers.get(hex(table))!;
    if (!isSameTrie(buckets.get(index)?.outline.top ?? null, bucket))
      buckets.set(index, { outline: new TrieView(view.separator, bucket), pages: new Map() });
    const { outline, pages } = buckets.get(index)!;
    // The same page is never stored twice, whichever version its witness names.
    const stored = pages.get(page.digest);
    if (stored !== undefined && placeOfStub(stored)!.oldest >= versions.segments.start)
      return 'available';
    const way = viewOfWitness(root, witnessOf(view, [{ ...query, grain: grains.whole }]))!;
    const [opened] = way.pieces(spanQuery(grains.whole, spanOf(bucket)));
    outline.graft(new TrieView(view.separator, opened!));
    pages.set(page.digest, versions.chunks.save(page));
    return 'restored';
  };

  return {
    restore,
    reader: {
      ...reader,
      fill: async (source, view, queries) => {
        while (offers.has(hex(source.table))) {
          const gaps = await runInSlices(view.pacedGaps(queries), source.signal);
          const asked = gaps.slice(0, queryCountMax).map(({ query }) => query);
          if (!(await addOffered(source, view, asked))) break;
        }
        return reader.fill(source, view, queries);
      },
      answer: async (source, view, queries) => {
        await addOffered(source, view, queries);
        return reader.answer(source, view, queries);
      },
    },
    witness: async (asked) => {
      const own = await keeper().witness(asked);
      const view =
        own && offers.has(hex(asked.table)) && (await runInSlices(checkWitness(asked.root, own)));
      return view && (await addOffered(asked, view, asked.queries))
        ? answerOf(view, asked.queries)
        : own;
    },
  };
}
