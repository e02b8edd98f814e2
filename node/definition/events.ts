/** Appends events to their streams. Their numbers have no gaps, so a reader knows if one is gone. */
import { demand, taking } from './checks.ts';
import { parserOf } from './inputs.ts';
import { eventKey, streamKey } from './keys.ts';
import type { RunningCall } from './runtime.ts';
import type { DataDeclaration } from './types.ts';

/** The numbers of the stored events. */
export type StreamBounds = { readonly first: number; readonly last: number };
/** `timeMs` is the first field in a stored row, so it can be read alone. */
export type EventRow = { readonly timeMs: number; readonly value: unknown };

export const emptyStream: StreamBounds = { first: 1, last: 0 };
/** Expired events are removed twice as fast as new ones are added. */
const removedPerEvent = 2;

export function emitterOf(
  call: RunningCall,
  { events = {} }: DataDeclaration,
): (stream: string, value: unknown) => void {
  const parsers = new Map(
    Object.entries(events).map(([name, { schema }]) => [
      name,
      parserOf(schema, name, 'invalid-row', call.refuse, call.runtime.copy),
    ]),
  );
  const open = (stream: string): RunningCall['emitted'][number] => {
    for (const one of call.emitted) if (one.stream === stream) return one;
    const { first, last } = (call.rows.get(streamKey(stream)) as StreamBounds) ?? emptyStream;
    const opened = { stream, lastBefore: last, first, last };
    call.emitted.push(opened);
    return opened;
  };
  return taking(2, 'emit', (stream: string, given: unknown) => {
    const parse = parsers.get(stream);
    demand(parse !== undefined, 'emit needs the name of a declared stream');
    const value = parse(given) ?? null;
    const bounds = open(stream);
    call.rows.set(eventKey(stream, bounds.last + 1), { timeMs: call.timeMs, value });
    call.rows.set(streamKey(stream), { first: bounds.first, last: ++bounds.last });
  });
}

/** Reads the times of at most two events in each stream that the call has emitted to. */
export function removeExpiredEvents(call: RunningCall, { events = {} }: DataDeclaration): void {
  const { runtime, timeMs } = call;
  for (const { stream, lastBefore, first, last } of call.emitted) {
    const wanted = Math.min(removedPerEvent * (last - lastBefore), lastBefore + 1 - first);
    const count = runtime.spareKeys(wanted);
    // An event that an owner has deleted has the time 0.
    const timeOf = (number: number): number => runtime.timeOf(eventKey(stream, number));
    const keptFromMs = timeMs - events[stream]!.lifetimeMs;
    if (count < 1 || timeOf(first) >= keptFromMs) continue;
    // Times never decrease, so if the newest of these has expired, all have.
    const newestMs = count > 1 ? timeOf(first + count - 1) : 0;
    const removedCount = newestMs > 0 && newestMs < keptFromMs ? count : 1;
    runtime.removeNumbered(`${streamKey(stream)}/`, first, removedCount);
    call.rows.set(streamKey(stream), { first: first + removedCount, last });
  }
}
