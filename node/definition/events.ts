/** Appends events to their streams. Their numbers have no gaps, so a reader knows if one is gone. */
import { demand, parserOf } from './checks.ts';
import { eventKey, streamKey } from './keys.ts';
import type { RunningCall } from './rows.ts';
import type { DataDeclaration } from './types.ts';

/** The numbers of the stored events. */
export type StreamBounds = { readonly first: number; readonly last: number };
export type EventRow = { readonly timeMs: number; readonly value: unknown };

export const emptyStream: StreamBounds = { first: 1, last: 0 };
/** Expired events are removed twice as fast as new ones are added. */
const removedCountMax = 2;

export function emitterOf(
  call: RunningCall,
  { events = {} }: DataDeclaration,
): (stream: string, value: unknown) => void {
  const parsers = new Map(
    Object.entries(events).map(([name, { schema }]) => [
      name,
      parserOf(schema, name, 'invalid-row', call.refuse),
    ]),
  );
  return (stream, given) => {
    const parse = parsers.get(stream);
    demand(parse !== undefined, 'emit needs the name of a declared stream');
    const { rows, timeMs } = call;
    const value = parse(given) ?? null;
    const bounds = (rows.get(streamKey(stream)) as StreamBounds | null) ?? emptyStream;
    const last = bounds.last + 1;
    rows.set(eventKey(stream, last), { timeMs, value });
    let { first } = bounds;
    for (; first < last && first < bounds.first + removedCountMax; first++) {
      const key = eventKey(stream, first);
      const oldest = rows.get(key) as EventRow | null;
      if (oldest !== null && timeMs - oldest.timeMs <= events[stream]!.lifetimeMs) break;
      rows.set(key, null);
    }
    rows.set(streamKey(stream), { first, last });
  };
}
