/** Lists the changes of one row, by running each version of its table again. */
import { nullIfError } from '../../../../protocol/errors.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { type FeedVersion, followFeed } from '../../feed/feed.ts';
import type { TextChange } from '../../feed/format-replica.ts';
import { gapError, nodeSource } from '../../feed/source.ts';
import { positionAt } from '../../feed/start.ts';
import { messagesOf } from '../../feed/watch.ts';
import type { TableSession } from '../session.ts';
import { latestRow } from './read.ts';
import { rowByUserKey } from './user-keys.ts';

/** Versions for which a mirror has net changes in place of calls. */
export type DetailGap = {
  readonly first: number;
  readonly last: number;
  readonly reason: 'snapshot' | 'earlier-release';
};

/** The message and the values are JSON. A bulk operation has a message, but no `operation`. */
export type RowHistoryChange = Pick<TextChange, 'before' | 'after'> & {
  readonly type: 'change';
  readonly version: number;
  /** As in the feed. A snapshot and a deletion have no order and no writer. */
  readonly kind: string;
  readonly order: number | null;
  /** Null unless one transaction made the change. */
  readonly line: number | null;
  readonly timeMs: number | null;
  readonly writer: string | null;
  readonly operation: string | null;
  readonly message: string | null;
};
export type RowHistoryEntry = RowHistoryChange | (DetailGap & { readonly type: 'gap' });

export type RowHistory = {
  /** The stored key. */
  readonly key: string;
  readonly entries: AsyncIterable<RowHistoryEntry>;
  /** The last version that the entries cover, once they have been read. */
  readonly version: () => number;
};

function* changesIn(next: FeedVersion, key: string): Generator<RowHistoryChange> {
  const { version, kind, timeMs } = next;
  const isOwn = (change: Pick<TextChange, 'key'>): boolean => change.key === key;
  const byPlace = new Map<number, TextChange>();
  for (const change of next.changes) if (isOwn(change)) byPlace.set(change.place ?? 0, change);
  for (const order of next.orders) {
    const { place, writer, each, callChanges } = order;
    const known = { type: 'change', version, kind, order: place + 1, timeMs, writer } as const;
    const net = callChanges === null ? byPlace.get(place) : undefined;
    const whole = { ...known, line: null, operation: null, message: each };
    if (net !== undefined) yield { ...whole, before: net.before, after: net.after };
    if (!callChanges?.some((changes) => changes.some(isOwn))) continue;
    for (const { line, key: operation, message, changes } of messagesOf(order))
      for (const { before, after } of changes!.filter(isOwn))
        yield { ...known, line, operation, message, before, after };
  }
}

/** The changes after version `since`. @throws TableError TABLE_FEED_GAP */
export async function rowHistory(
  session: TableSession,
  table: Uint8Array,
  given: string,
  since: number,
): Promise<RowHistory> {
  const source = nodeSource(session, table);
  const start = await positionAt(source, since);
  const read = (stored: string) => latestRow(session, table, stored);
  // A deleted table has a history, but no program that could tell what else a key means.
  const { key } = (await rowByUserKey({ session, table, isLatest: false }, given, read).catch(
    nullIfError(TableError, 'TABLE_UNKNOWN'),
  )) ?? { key: given };
  let version = since;
  async function* entries(): AsyncGenerator<RowHistoryChange> {
    // A deletion lists no changes, and a node keeps no rows from before it.
    let value: string | null | undefined = since === 0 || start.proof === null ? null : undefined;
    for await (const next of followFeed(session, table, source, { after: start, once: true })) {
      ({ version } = next);
      for (const change of changesIn(next, key)) {
        value = change.after;
        yield change;
      }
      if (next.kind !== 'delete') continue;
      if (value === undefined) throw gapError(`the rows of version ${since}`);
      const deletion = { type: 'change', version, kind: next.kind, timeMs: null } as const;
      const nobody = { order: null, line: null, writer: null, operation: null, message: null };
      if (value !== null) yield { ...deletion, ...nobody, before: value, after: null };
      value = null;
    }
  }
  return { key, entries: entries(), version: () => version };
}
