/** Appends events to their streams. Their numbers have no gaps, so a reader knows if one is gone. */
import { toStored } from './bigints.ts';
import { demand, taking } from './checks.ts';
import { parserOf, type ValueParser } from './inputs.ts';
import { streamKey } from './keys.ts';
import type { RunningCall } from './runtime.ts';
import { placesOf } from './shapes.ts';
import type { DataDeclaration, StandardSchema } from './types.ts';

/** The numbers of the stored events. */
export type StreamBounds = { readonly first: number; readonly last: number };
/** `timeMs` is the first field in a stored row, so it can be read alone. */
export type EventRow = { readonly timeMs: number; readonly value: unknown };

export const emptyStream: StreamBounds = { first: 1, last: 0 };

/** Returns the function that turns what an operation emits into the value to store. */
function eventParser(call: RunningCall, name: string, schema: StandardSchema): ValueParser {
  const parse = parserOf(schema, name, 'invalid-row', call.refuse, call.runtime.copy);
  const bigints = placesOf(schema);
  return bigints === null ? parse : (given) => toStored(parse(toStored(given, bigints)), bigints);
}

export function emitterOf(
  call: RunningCall,
  { events = {} }: DataDeclaration,
): (stream: string, value: unknown) => void {
  const streams = new Map(
    Object.entries(events).map(([name, { schema, lifetimeMs }]) => [
      name,
      {
        key: streamKey(name),
        parse: eventParser(call, name, schema),
        lifetimeMs: Math.floor(lifetimeMs),
      },
    ]),
  );
  return taking(2, 'emit', (name: string, given: unknown) => {
    const stream = streams.get(name);
    demand(stream !== undefined, 'emit needs the name of a declared stream');
    const { timeMs } = call;
    const event: EventRow = { timeMs, value: stream.parse(given) ?? null };
    call.runtime.append(stream.key, event, Math.max(0, timeMs - stream.lifetimeMs));
  });
}
