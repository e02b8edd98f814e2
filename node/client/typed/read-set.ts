/** Runs a read on one proved version, and records the spans on which its answer depends. */
import type { PathSpan } from '../../../protocol/table/trie/path.ts';
import { pathQuery, type TrieQuery, type TrieView } from '../../../protocol/table/trie/view.ts';
import { queryOfSpan, spanDigest, type WatchedSpan } from '../../api-schema/watched-spans.ts';
import { storedJson } from '../../definition/bigints.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { OpenedVersion, TableAccess } from './access.ts';

/** A query, or a read of a row, a list or a counter, through the access that it is given. */
export type RepeatableRead = (access: TableAccess) => Promise<unknown>;

export type RecordedRead = {
  readonly outcome:
    | { readonly value: unknown; readonly error: null }
    | { readonly value: undefined; readonly error: TableError };
  /** The outcome as JSON, for comparing it with the last one. */
  readonly text: string;
  readonly spans: readonly WatchedSpan[];
  readonly programId: OpenedVersion['programId'];
};

/** These errors follow from the proved rows and the program, so they are answers. */
const answerCodes = ['TABLE_CALL_REFUSED', 'TABLE_CALL_FAILED', 'TABLE_BATCH'];

/** The same version, whose readers share what any of them has fetched. */
export function withSharedView(opened: OpenedVersion): OpenedVersion {
  let first: Promise<TrieView> | undefined;
  const open: OpenedVersion['open'] = async (queries) =>
    opened.open(queries, await (first ??= opened.open(queries)));
  return { ...opened, open };
}

/** A range that has reached its limit does not depend on the rows after its last one. */
function spanRead(view: TrieView, query: TrieQuery): PathSpan {
  const last = query.isPath ? undefined : view.pieces(query)[query.count - 1];
  return { from: query.from, to: last === undefined ? query.to : pathQuery(last.prefix).to };
}

export async function withDigests(
  { open }: OpenedVersion,
  spans: readonly PathSpan[],
): Promise<WatchedSpan[]> {
  const view = await open(spans.map(queryOfSpan));
  return spans.map(({ from, to }) => ({ from, to, digest: spanDigest(view, { from, to }) }));
}

export function distinctSpans<Span extends PathSpan>(spans: readonly Span[]): Span[] {
  return [...new Map(spans.map((span) => [JSON.stringify([span.from, span.to]), span])).values()];
}

export async function recordRead(
  access: TableAccess,
  opened: OpenedVersion,
  read: RepeatableRead,
): Promise<RecordedRead> {
  let queries: readonly TrieQuery[] = [];
  const recording: OpenedVersion = {
    ...opened,
    open: (asked) => {
      queries = queries.concat(asked);
      return opened.open(asked);
    },
    narrowReads: (used) => {
      queries = used;
    },
  };
  const outcome: RecordedRead['outcome'] = await read({
    ...access,
    latest: async () => recording,
  }).then(
    (value) => ({ value, error: null }),
    (error: unknown) => {
      if (!(error instanceof TableError && answerCodes.includes(error.code))) throw error;
      return { value: undefined, error };
    },
  );
  const view = await opened.open(queries);
  return {
    outcome,
    text: storedJson([outcome.value, outcome.error?.message]),
    spans: await withDigests(opened, distinctSpans(queries.map((one) => spanRead(view, one)))),
    programId: opened.programId,
  };
}
