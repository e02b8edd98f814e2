/** Opens parts of a version in format 2: from this node's disk, and otherwise from the holders. */
import { hex } from '../../../../protocol/bytes.ts';
import type { LedgerRules } from '../../../../protocol/ledger/chain.ts';
import { tableHolders } from '../../../../protocol/ledger/tables/storing.ts';
import { bucketOf } from '../../../../protocol/table/holders.ts';
import { bitText, bucketIndexOf, bucketPrefix } from '../../../../protocol/table/trie/path.ts';
import type { TrieGap, TrieQuery, TrieView } from '../../../../protocol/table/trie/view.ts';
import {
  answerBytes,
  answerBytesMax,
  answerQueries,
  checkWitness,
} from '../../../../protocol/table/trie/witness.ts';
import { mapLimit, runInSlices } from '../../../base/async.ts';
import type { HolderAsker } from '../ask-holders.ts';
import type { FetchTimeouts, HeldTable } from '../supply.ts';
import { encodeWitnessRequest, fittingQueries } from './requests.ts';

/** Concurrent requests of one caller, and the queries in each. */
const requestCountMax = 6;
const askedQueryCountMax = 512;

export type TrieReaderDeps = {
  readonly askHolders: HolderAsker;
  /** The rules of the final state. */
  readonly rules: () => LedgerRules;
};

/** A version of a table, and how long to ask for its parts. */
export type TrieSource = HeldTable & FetchTimeouts & { readonly root: Uint8Array };

/** The seats that hold the rows whose paths begin with this number (Z105). */
export function holdersOfIndex(of: HeldTable, rules: LedgerRules): readonly (readonly number[])[] {
  const holders = tableHolders(of, rules);
  return holders.map((_, index) => holders[bucketOf(of.table, bitText(bucketPrefix(index)))]!);
}

export type TrieReader = ReturnType<typeof trieReader>;

export function trieReader({ askHolders, rules }: TrieReaderDeps) {
  /** Passes each valid answer to `take`, until that returns true. */
  const ask = (
    source: TrieSource,
    seats: readonly number[],
    queries: () => readonly TrieQuery[],
    take: (answer: TrieView, bytes: number) => boolean | Promise<boolean>,
  ): Promise<void> => {
    const { table, root } = source;
    let isDone = false;
    return askHolders({
      ...source,
      holders: new Set(seats.map((seat) => hex(rules().seats[seat]!.publicKey))),
      size: Math.max(1, queries().length),
      isDone: () => isDone,
      ask: async (send) => {
        const bytes = await send(encodeWitnessRequest({ table, root, queries: queries() }));
        if (bytes.length === 0) return 0;
        const answer =
          bytes.length <= answerBytesMax ? await runInSlices(checkWitness(root, bytes)) : null;
        if (answer === null) return null;
        const isEnough = await take(answer, bytes.length);
        isDone ||= isEnough;
        return isEnough ? Math.max(1, queries().length) : 0;
      },
    });
  };

  /** Returns whether any of the gaps, which must have the same holders, has become smaller. */
  const fetchGaps = async (source: TrieSource, view: TrieView, gaps: readonly TrieGap[]) => {
    const seats = holdersOfIndex(source, rules())[bucketIndexOf(gaps[0]!.stub.prefix)]!;
    let queries = fittingQueries(gaps.map(({ query }) => query));
    let isBetter = false;
    await ask(
      source,
      seats,
      () => queries,
      async (answer, bytes) => {
        const isNew = view.graft(answer);
        const left = (await runInSlices(view.pacedGaps(queries))).map(({ query }) => query);
        if (left.length > 0) queries = fittingQueries(left);
        isBetter ||= isNew || left.length === 0;
        // A peer that sends only a little at a time must not keep the others from being asked.
        return left.length === 0 || (isNew && bytes >= answerBytes / 4);
      },
    );
    return isBetter;
  };

  const requestsFor = (source: TrieSource, gaps: readonly TrieGap[]): (readonly TrieGap[])[] => {
    const sets = holdersOfIndex(source, rules()).map((seats) => seats.toSorted().join());
    const groups = Map.groupBy(gaps, ({ stub }) => sets[bucketIndexOf(stub.prefix)]);
    return [...groups.values()].flatMap((group) =>
      Array.from({ length: Math.ceil(group.length / askedQueryCountMax) }, (_, at) =>
        group.slice(at * askedQueryCountMax, (at + 1) * askedQueryCountMax),
      ),
    );
  };

  /** Returns false if some request has brought nothing. The timeout applies once, to all together. */
  const fetchAll = async (
    source: TrieSource,
    view: TrieView,
    requests: readonly (readonly TrieGap[])[],
  ): Promise<boolean> => {
    let isLacking = false;
    await mapLimit(requests, requestCountMax, async (gaps) => {
      if (!isLacking && !(await fetchGaps(source, view, gaps))) isLacking = true;
    });
    return !isLacking;
  };

  return {
    /** A view of a version that this node does not have. It may already answer the query. */
    first: async (source: TrieSource, query?: TrieQuery): Promise<TrieView | null> => {
      const seats = holdersOfIndex(source, rules())[bucketIndexOf(query?.from ?? '')]!;
      let view: TrieView | null = null;
      await ask(
        source,
        seats,
        () => (query === undefined ? [] : [query]),
        (answer) => {
          view ??= answer;
          return true;
        },
      );
      return view;
    },
    /** Returns false unless the view can then answer all the queries. @throws the signal's reason */
    fill: async (source: TrieSource, view: TrieView, queries: readonly TrieQuery[]) => {
      for (;;) {
        const gaps = await runInSlices(view.pacedGaps(queries), source.signal);
        if (gaps.length === 0) return true;
        if (!(await fetchAll(source, view, requestsFor(source, gaps)))) return false;
      }
    },
    /** Answers a client's queries with bounded work, so perhaps in part. Null if nobody has the rest. */
    answer: async (source: TrieSource, view: TrieView, queries: readonly TrieQuery[]) => {
      for (let hasFetched = false; ; hasFetched = true) {
        const answer = await runInSlices(answerQueries(view, queries, answerBytes), source.signal);
        const { gaps } = answer;
        const witness =
          gaps.length === 0 || hasFetched
            ? await runInSlices(answer.witness(), source.signal)
            : null;
        // A small answer may only lead up to lost rows. To the client, that would look like a lie.
        if (witness !== null && (gaps.length === 0 || witness.length >= answerBytes / 4))
          return witness;
        const requests = requestsFor(source, gaps).slice(0, requestCountMax);
        if (!(await fetchAll(source, view, requests))) return null;
      }
    },
  };
}
