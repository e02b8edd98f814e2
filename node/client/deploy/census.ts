/** What a survey notes about the rows without running a program, for the comparison of two programs. */
import type { EventRow } from '../../definition/events.ts';
import {
  callerKey,
  deploymentKey,
  indexStatePrefix,
  settingsKey,
  streamKey,
} from '../../definition/keys.ts';
import { collectionOfKey } from '../../definition/moves.ts';
import type { DefinitionOutline } from '../../definition/outline.ts';
import { hasShape } from '../../definition/shapes.ts';

export type RowCensus = {
  /** The first rows of each collection. */
  readonly samples: Map<string, unknown[]>;
  /** The collections that have an index state. */
  readonly states: Set<string>;
  /** For each caller, escaped as in a key, a time after which none of its stored or removed ids was created. */
  readonly callers: Map<string, number>;
  /** The first strings in collections and settings that could be the key of a writer. */
  readonly writers: Set<string>;
  /** For each stream, the time of its last event. */
  readonly streams: Map<string, number>;
  /** For each stream, the key of an event that does not have the declared shape. */
  readonly misshapen: Map<string, string>;
  /** For each kind of counter, how many are outside the declared bounds. */
  readonly outOfBounds: Map<string, number>;
  hasSettings: boolean;
  /** Whether a deployment has begun, and may yet finish. */
  hasToken: boolean;
  /** Whether a scheduled call or a scan is waiting. */
  hasSchedule: boolean;
};

const sampleCountMax = 4;
/** Each writer takes a run of both programs, which may fetch rows. */
export const writerCountMax = 500;

export const emptyCensus = (): RowCensus => ({
  samples: new Map(),
  states: new Set(),
  callers: new Map(),
  writers: new Set(),
  streams: new Map(),
  misshapen: new Map(),
  outOfBounds: new Map(),
  hasSettings: false,
  hasToken: false,
  hasSchedule: false,
});

function raise(times: Map<string, number>, name: string, timeMs: number): void {
  times.set(name, Math.max(timeMs, times.get(name) ?? timeMs));
}

/** @param text - The JSON of the row's value. */
export function noteRow(
  census: RowCensus,
  { shapes }: DefinitionOutline,
  key: string,
  text: string,
): void {
  const { samples, writers, outOfBounds } = census;
  const name = collectionOfKey(key);
  const [owner = '', item] = key.startsWith('_') ? key.slice(name.length + 1).split('/') : [];
  if (key === deploymentKey) census.hasToken = true;
  else if (/^_(schedule|scans)\//.test(key)) census.hasSchedule = true;
  else if (key.startsWith(indexStatePrefix)) census.states.add(owner);
  else if (key.startsWith(callerKey(''))) {
    const { createdMs, horizonMs = 0 } = Object(JSON.parse(text));
    raise(census.callers, owner, createdMs ?? horizonMs);
  } else if (key.startsWith(streamKey('')) && item !== undefined) {
    const { timeMs, value }: EventRow = Object(JSON.parse(text));
    raise(census.streams, owner, timeMs);
    const shape = shapes?.events[owner];
    // An event without a value is stored as null.
    const isRight = !shape || hasShape(value, shape) || (value === null && shape.optional);
    if (!isRight) census.misshapen.set(owner, key);
  } else if (key === settingsKey || /^[A-Za-z\d]+$/.test(name)) {
    census.hasSettings ||= key === settingsKey;
    if (writers.size < writerCountMax && Math.max(key.length, text.length) >= 64)
      for (const [writer] of `${key} ${text}`.matchAll(/\b[\da-f]{64}\b/g)) writers.add(writer);
    const known = samples.get(name) ?? [];
    if (known.length < sampleCountMax) samples.set(name, [...known, JSON.parse(text)]);
    const { min = -Infinity, max = Infinity } = shapes?.counters[name] ?? {};
    if (+text < min || +text > max) outOfBounds.set(name, (outOfBounds.get(name) ?? 0) + 1);
  }
}
