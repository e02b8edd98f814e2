/** Reads the events of a stream from a cursor, with proofs that none is left out. */
import { wait } from '../../base/async.ts';
import { fromStored } from '../../definition/bigints.ts';
import { checkFields, demand } from '../../definition/checks.ts';
import { type EventRow, emptyStream, type StreamBounds } from '../../definition/events.ts';
import { eventKey, streamKey } from '../../definition/keys.ts';
import type { KeyedValue } from '../../definition/list.ts';
import { isReadable, placesOf, type ValueShape } from '../../definition/shapes.ts';
import type { StandardSchema } from '../../definition/types.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { ReadableVersion, ReadPoint, RecencyOptions, TableAccess } from './access.ts';
import { doubtfulField, objectsIn, ownShape, undeclared } from './declared.ts';
import { knownOutline } from './outline.ts';
import { openForRead, readRows } from './reads.ts';

declare module '../../verifier/tables/error.ts' {
  interface TableErrorDetail {
    /** Set for TABLE_EVENTS_MISSED and TABLE_EVENT_MISMATCH: where a reader who accepts the gap can continue. */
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

/**
 * The last event that a reader has handled. An owner's edit can undo events, whose numbers are then used again,
 * so a cursor also has the event's time, if that is known. Cursors of runtime 2 end after the number.
 */
type EventCursor = {
  readonly createdMs: number;
  readonly handled: number;
  readonly emittedMs: number | null;
};

function parseCursor(cursor: string, stream: string): EventCursor {
  const parts = /^(\d{1,15})-(\d{1,15})(?:-([A-Za-z][A-Za-z\d]*)(?:-(\d{1,16}))?)?$/.exec(
    `${cursor}`.trim(),
  );
  demand(parts !== null, '"after" must be the cursor of an event');
  const [, createdMs, handled, issuer = stream, emittedMs] = parts;
  demand(issuer === stream, `"after" is a cursor of the stream ${issuer}, not of ${stream}`);
  return {
    createdMs: Number(createdMs),
    handled: Number(handled),
    emittedMs: emittedMs === undefined ? null : Number(emittedMs),
  };
}

/** The number of the last event that was emitted by a time. Times never decrease along a stream. */
async function lastEventBy(
  opened: ReadableVersion,
  stream: string,
  { first, last }: StreamBounds,
  timeMs: number,
): Promise<number> {
  let low = first - 1;
  let high = last;
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    const [row] = await readRows(opened, [eventKey(stream, middle)]);
    if (row === null || (row as EventRow).timeMs <= timeMs) low = middle;
    else high = middle - 1;
  }
  return low;
}

/** Whether the stream has a later event in place of the one that a cursor names. */
async function isUndone(
  opened: ReadableVersion,
  stream: string,
  { last }: StreamBounds,
  { handled, emittedMs }: EventCursor,
  handledRow: EventRow | null,
): Promise<boolean> {
  if (emittedMs === null) return false;
  if (handled <= last) return handledRow !== null && handledRow.timeMs !== emittedMs;
  const [newest] = await readRows(opened, [eventKey(stream, last)]);
  return newest !== null && (newest as EventRow).timeMs > emittedMs;
}

/** The highest event number that a client has seen in each stream. Its reads never go back, so only an edit lowers it. */
const lastSeen = new WeakMap<TableAccess, Map<string, number>>();

/** Says how an event differs from the client's schema. If it does not, it gets the schema's defaults. */
function adaptEvent(value: unknown, own: ValueShape, installed?: ValueShape): string | null {
  // An omitted event is stored as null.
  if (!isReadable(value, own) && !(value === null && own.optional)) return 'has another type';
  for (const object of objectsIn(value, [own, installed])) {
    const field = doubtfulField(object, null);
    if (field !== undefined) return `lacks the field ${field}, which it may have by another name`;
    for (const [name, shape] of Object.entries(object.own.fields))
      if (!Object.hasOwn(object.value, name) && shape.default !== undefined)
        object.value[name] = structuredClone(shape.default);
  }
  return null;
}

/** A stream as the client declares it. */
export type OwnStream = { readonly name: string; readonly schema: StandardSchema };

/**
 * A reader first gets the events that come before a fault, so it loses none of a stream that was renamed.
 * @throws TableError TABLE_EVENTS_MISSED, TABLE_EVENT_MISMATCH, TABLE_READ_STALE, RefusalError
 */
export async function readEvents(
  access: TableAccess,
  { name, schema }: OwnStream,
  options: EventReadOptions = {},
): Promise<StreamPage<unknown>> {
  const { opened, ...page } = await readStored(access, name, options);
  const { events } = page;
  const streams = (await knownOutline(opened))?.shapes?.events;
  if (events.length === 0 && streams && !Object.hasOwn(streams, name))
    throw undeclared('stream', name);
  for (const [at, { value, cursor }] of events.entries()) {
    const flaw = adaptEvent(value, ownShape(schema), streams?.[name]);
    if (flaw === null) {
      events[at] = { ...events[at]!, value: fromStored(value, placesOf(schema)) };
      continue;
    }
    if (at > 0)
      return {
        ...page,
        events: events.slice(0, at),
        cursor: events[at - 1]!.cursor,
        hasMore: true,
      };
    const message = `an event of ${name} does not match your schema, because it ${flaw}`;
    throw new TableError('TABLE_EVENT_MISMATCH', message, { cursor });
  }
  return page;
}

async function readStored(
  access: TableAccess,
  stream: string,
  options: EventReadOptions,
): Promise<StreamPage<unknown> & { readonly opened: ReadableVersion }> {
  checkFields('a read of events', options, ['after', 'limit', 'maxAgeMs', 'minVersion', 'signal']);
  const { after = null, limit = pageEventsMax, ...recency } = options;
  const given = after === null ? null : parseCursor(after, stream);
  const isLimit = Number.isInteger(limit) && limit >= 1 && limit <= pageEventsMax;
  demand(isLimit, `the limit of events must be from 1 to ${pageEventsMax}`);
  const seen = lastSeen.get(access) ?? new Map<string, number>();
  lastSeen.set(access, seen);
  const seenName = (createdMs = 0): string => `${createdMs} ${stream}`;
  const seenBefore = seen.get(seenName(given?.createdMs)) ?? 0;
  const opened = await openForRead(access, recency);
  const { version, timeMs, scope } = opened;
  const isSecond = (await opened.runtime()) === 2;
  const cursorOf = (number: number, emittedMs?: number | null): string =>
    [scope.createdMs, number, ...(isSecond ? [] : [stream, emittedMs ?? []].flat())].join('-');
  const missed = (why: string, next: number): TableError =>
    new TableError('TABLE_EVENTS_MISSED', `events of ${stream} are gone, because ${why}`, {
      cursor: cursorOf(next - 1),
    });

  const keys = [streamKey(stream), ...(given === null ? [] : [eventKey(stream, given.handled)])];
  const [stored, handledRow = null] = (await readRows(opened, keys)) as [StreamBounds?, EventRow?];
  const bounds = stored ?? emptyStream;
  const { first, last } = bounds;
  const cursor = given ?? { createdMs: scope.createdMs, handled: first - 1, emittedMs: null };
  const { createdMs, handled } = cursor;
  if (createdMs < scope.createdMs) throw missed('the cursor is of an earlier table', first);
  const behind = `version ${version} is behind the cursor of ${stream}`;
  if (createdMs > scope.createdMs) throw new TableError('TABLE_READ_STALE', behind);
  seen.set(seenName(createdMs), Math.max(last, seen.get(seenName(createdMs)) ?? 0));
  const hasShrunk = handled > last && handled <= seenBefore;
  if (hasShrunk || (await isUndone(opened, stream, bounds, cursor, handledRow))) {
    const kept = await lastEventBy(opened, stream, bounds, cursor.emittedMs ?? Infinity);
    throw missed("an owner's edit has undone events that were already read", kept + 1);
  }
  if (handled > last)
    throw new TableError('TABLE_READ_STALE', `${behind}, or an owner's edit has undone events`);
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
      return { value, emittedMs, cursor: cursorOf(handled + 1 + at, emittedMs) };
    });
  if (count > 0 && events.length === 0) throw missed('an owner has deleted one', handled + 2);
  const reached =
    events.at(-1)?.cursor ?? cursorOf(handled, cursor.emittedMs ?? handledRow?.timeMs);
  const hasMore = handled + events.length < last;
  return { events, cursor: reached, hasMore, version, timeMs, opened };
}

/** Ends without an error once `closed` is aborted. */
export async function* followEvents(
  access: TableAccess,
  stream: OwnStream,
  closed: AbortSignal,
  { after, maxAgeMs = followAgeMsMax, signal: own, ...options }: EventReadOptions = {},
): AsyncGenerator<StreamEvent<unknown> & ReadPoint> {
  const signal = AbortSignal.any(own ? [closed, own] : [closed]);
  try {
    for (let cursor = after; !closed.aborted; ) {
      const page = await readEvents(access, stream, {
        ...options,
        maxAgeMs,
        signal,
        after: cursor,
      });
      for (const event of page.events) {
        if (closed.aborted) return;
        yield { ...event, version: page.version, timeMs: page.timeMs };
      }
      cursor = page.cursor;
      await wait(page.hasMore ? 0 : pollMs, signal);
    }
  } catch (error) {
    if (!closed.aborted) throw error;
  }
}
