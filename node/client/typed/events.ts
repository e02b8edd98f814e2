/** Reads the events of a stream from a cursor, with proofs that none is left out. */
import { wait } from '../../base/async.ts';
import { demand } from '../../definition/checks.ts';
import { type EventRow, emptyStream, type StreamBounds } from '../../definition/events.ts';
import { eventKey, streamKey } from '../../definition/keys.ts';
import type { KeyedValue } from '../../definition/list.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { ReadPoint, RecencyOptions, TableAccess } from './access.ts';
import { openRecent, readRows } from './reads.ts';

declare module '../../verifier/tables/error.ts' {
  interface TableErrorDetail {
    /** Set for TABLE_EVENTS_MISSED: where a reader who accepts the gap can continue. */
    readonly cursor?: string;
  }
}

const pageEventsMax = 500;
const pollMs = 250;
/** A follower would otherwise never notice a node that keeps serving one old version. */
const followAgeMsMax = 5 * 60_000;

export type EventReadOptions = RecencyOptions & {
  /** The cursor of the last event that was handled. Default: before the oldest stored event. */
  readonly after?: string | null | undefined;
  /** The events of one read. Default and maximum: 500. */
  readonly limit?: number | undefined;
};
export type StreamEvent<Value> = {
  readonly value: Value;
  readonly emittedMs: number;
  readonly cursor: string;
};
export type StreamPage<Value> = ReadPoint & {
  readonly events: StreamEvent<Value>[];
  /** The `after` of the next read, even if there are no events. */
  readonly cursor: string;
  readonly hasMore: boolean;
};

/** @throws TableError TABLE_EVENTS_MISSED, TABLE_READ_STALE */
export async function readEvents(
  access: TableAccess,
  stream: string,
  { after = null, limit = pageEventsMax, ...recency }: EventReadOptions = {},
): Promise<StreamPage<unknown>> {
  const isCursor = after === null || /^\d{1,15}-\d{1,15}$/.test(`${after}`.trim());
  demand(isCursor, '"after" must be the cursor of an event');
  const isLimit = Number.isInteger(limit) && limit >= 1 && limit <= pageEventsMax;
  demand(isLimit, `the limit of events must be from 1 to ${pageEventsMax}`);
  const opened = await openRecent(access, recency);
  const { version, timeMs, scope } = opened;
  const cursorOf = (number: number): string => `${scope.createdMs}-${number}`;
  const missed = (why: string, next: number): TableError =>
    new TableError('TABLE_EVENTS_MISSED', `events of ${stream} are gone, because ${why}`, {
      cursor: cursorOf(next - 1),
    });

  const [bounds] = await readRows(opened, [streamKey(stream)]);
  const { first, last } = (bounds as StreamBounds | null) ?? emptyStream;
  const [createdMs = scope.createdMs, handled = first - 1] = after?.split('-').map(Number) ?? [];
  if (createdMs < scope.createdMs) throw missed('the cursor is of an earlier table', first);
  if (createdMs > scope.createdMs || handled > last)
    throw new TableError(
      'TABLE_READ_STALE',
      `version ${version} is behind the cursor of ${stream}`,
    );
  if (handled + 1 < first) throw missed(`${first - handled - 1} of them have expired`, first);

  const count = Math.min(limit, last - handled);
  const range = {
    prefix: `${streamKey(stream)}/`,
    from: eventKey(stream, handled + 1),
    limit: count,
  };
  const [rows = []] = (await readRows(opened, count > 0 ? [range] : [])) as KeyedValue[][];
  // The events before a gap are returned, and the next read reports the gap.
  const events = rows
    .filter(({ key }, at) => key === eventKey(stream, handled + 1 + at))
    .map((row, at) => {
      const { value, timeMs: emittedMs } = row.value as EventRow;
      return { value, emittedMs, cursor: cursorOf(handled + 1 + at) };
    });
  if (count > 0 && events.length === 0) throw missed('an owner has deleted one', handled + 2);
  const reached = handled + events.length;
  return { events, cursor: cursorOf(reached), hasMore: reached < last, version, timeMs };
}

export async function* followEvents(
  access: TableAccess,
  stream: string,
  { after, maxAgeMs = followAgeMsMax, ...options }: EventReadOptions = {},
): AsyncGenerator<StreamEvent<unknown> & ReadPoint> {
  for (let cursor = after; ; ) {
    const page = await readEvents(access, stream, { ...options, maxAgeMs, after: cursor });
    for (const event of page.events) yield { ...event, version: page.version, timeMs: page.timeMs };
    cursor = page.cursor;
    await wait(page.hasMore ? 0 : pollMs, options.signal);
  }
}
