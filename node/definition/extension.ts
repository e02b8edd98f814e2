/**
 * Adds `schedule`, `cancel`, `isScheduled`, scans and `each` to a program. Every call pays for the memory of its
 * program, so a build includes this only if the author's code has one of those names.
 */
import { demand, isRecord, taking } from './checks.ts';
import type { ListedPlace } from './list.ts';
import { type NamedCollection, readList } from './rows.ts';
import type { ProgramParts, RunningCall } from './runtime.ts';
import { scanHandler } from './scans.ts';
import { type CallSchedule, schedulerOf, shareLeft } from './schedule.ts';
import { followingCountMax, scheduleWriterHex } from './schedule-rows.ts';
import type { AnyListOptions, AnyPrefixOptions } from './types.ts';

/** Rows that are read ahead count among a call's keys, so pages begin small, and double. */
const pageRows = { first: 16, afterWrite: 1, max: 128 };

/** Yields the next row of the list as it is now, but no row twice, even if the loop moves it ahead. */
function* eachRow(
  call: RunningCall,
  collection: NamedCollection,
  by: string | AnyPrefixOptions,
  options?: AnyListOptions,
): Generator<object> {
  const isIndex = typeof by === 'string';
  const given = isIndex ? (options ?? {}) : by;
  demand(isRecord(given), 'each takes the name of an index, or { prefix }');
  let { after, limit = Number.MAX_SAFE_INTEGER } = given as AnyListOptions;
  demand(Number.isInteger(limit) && limit >= 1, 'the limit of each must be at least 1');
  const written = (call.written ??= []);
  const seen = new Set<string>();
  for (let size = pageRows.first; ; size = Math.min(2 * size, pageRows.max)) {
    const bounds = { ...given, after, limit: Math.min(size, limit - seen.size) };
    const places: ListedPlace[] = [];
    const page = readList(
      call,
      collection,
      isIndex ? by : bounds,
      isIndex ? bounds : options,
      places,
    );
    let isStale = false;
    for (let at = 0; at < places.length && !isStale; at++) {
      const { key, cursor } = places[at]!;
      after = cursor;
      if (seen.has(key)) continue;
      seen.add(key);
      let checked = written.length;
      yield { id: page.rows[at]!.id, value: page.rows[at]!.value, cursor };
      if (seen.size === limit) return;
      for (; checked < written.length; checked++)
        isStale ||= written[checked] !== key && written[checked]!.startsWith(`${collection.name}:`);
    }
    if (isStale) size = pageRows.afterWrite;
    else if (page.next === null) return;
  }
}

export function extension(parts: ProgramParts): ProgramParts['handlerOf'] {
  const { call, definition, reading, writing } = parts;
  for (const [name, declared] of Object.entries(definition.data.rows)) {
    const each = taking(2, `db.${name}.each`, eachRow.bind(null, call, { ...declared, name }));
    for (const db of [reading, writing]) Object.assign(db[name]!, { each });
  }
  let own: CallSchedule;
  const { schedule, cancel } = schedulerOf(call, definition, () => own);
  const handlerOf: ProgramParts['handlerOf'] = (operation) => {
    const { kind } = operation;
    if (kind === 'scan') return scanHandler({ ...parts, handlerOf }, operation, () => own);
    if (kind !== 'transaction' && kind !== 'signed') return parts.handlerOf(operation);
    const run = (context: Record<string, unknown>, input: unknown): unknown => {
      context.schedule = schedule;
      context.cancel = cancel;
      if (kind === 'transaction') context.isScheduled = own.isScheduled;
      const reply = operation.run!(context, input);
      shareLeft(call, own);
      return reply;
    };
    const handle = parts.handlerOf({ ...operation, run: run as never });
    return (message, context) => {
      const isScheduled = context.from.writer === scheduleWriterHex;
      const isSigned = kind === 'signed' || message.isSigned === true || undefined;
      const left = (message.left as number | undefined) ?? followingCountMax(isSigned);
      own = { message, context, isScheduled, isSigned, left, count: 0 };
      call.written = null;
      return handle(message, context);
    };
  };
  return handlerOf;
}
