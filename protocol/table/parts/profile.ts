/** Counts the calls of a group that read what another part has written. A split runs those twice. */
import { mark } from '../../assert.ts';
import { isDue, type Paced, pause, sortedBy } from '../../pace.ts';
import { type GroupProfile, profileKeyCountMax } from '../encoding/profile.ts';
import { compareKeys, placeOf } from '../row.ts';
import type { Footprint, KeySpan } from '../transact/trace.ts';

/** A range is compared with this many of the keys that the group writes in its span. */
const spanKeyCountMax = 64;
/** A range without rows is cheap, and would be kept until the group ends, so only this many of them count. */
const rangeCountMax = 32_768;

/** Which part has first written a key, and the numbers of that call and of the first call of another part. */
type KeyWriters = { readonly part: number; readonly first: number; other: number | null };
type ProfiledCall = { readonly number: number; readonly part: number; readonly reads: Reads };
type Reads = NonNullable<Footprint>[1];

/** @see spec/protocol/parts.md PT5, PT6 */
export class Profiler {
  readonly #writers = new Map<string, KeyWriters>();
  readonly #readers: ProfiledCall[] = [];
  #calls = 0;
  #rangeCount = 0;
  #fuel = 0n;

  /** Adds the calls of the next order. @param footprints - As JSON; empty if the order has exceeded its limits. */
  *add(parts: Uint8Array, footprints: readonly string[]): Paced<void> {
    for (const [at, line] of footprints.entries()) {
      if (isDue(line.length)) yield pause;
      const footprint = JSON.parse(line) as Footprint;
      if (footprint === null) continue;
      const [fuel, allReads, writes] = footprint;
      const reads = allReads.filter(
        (read) => typeof read === 'string' || this.#rangeCount++ < rangeCountMax,
      );
      const reader = { number: this.#calls + at, part: parts[at]!, reads };
      this.#fuel += BigInt(fuel);
      this.#readers.push(reader);
      for (const key of writes) this.#noteWrite(key, reader);
    }
    this.#calls += parts.length;
  }

  #noteWrite(key: string, { number, part }: ProfiledCall): void {
    const known = this.#writers.get(key);
    if (known === undefined) this.#writers.set(key, { part, first: number, other: null });
    else if (known.part !== part) known.other ??= number;
  }

  #isWrittenByAnother(key: string, { number, part }: ProfiledCall): boolean {
    const writers = this.#writers.get(key);
    if (writers === undefined) return false;
    const earliest = writers.part === part ? writers.other : writers.first;
    return earliest !== null && earliest < number;
  }

  /** Null if no call has run. */
  *finish(): Paced<GroupProfile | null> {
    if (this.#calls === 0) return null;
    mark('PT5');
    let sorted: readonly string[] | undefined;
    const causes = new Map<string, number>();
    let reads = 0;
    let conflicts = this.#calls - this.#readers.length;
    for (const reader of this.#readers) {
      reads += reader.reads.length;
      for (const read of reader.reads) {
        let keys = [read as string];
        if (typeof read !== 'string') {
          sorted ??= yield* sortedBy([...this.#writers.keys()], compareKeys);
          keys = keysInSpan(sorted, read);
        }
        if (isDue(keys.length)) yield pause;
        const cause = keys.find((key) => this.#isWrittenByAnother(key, reader));
        if (cause === undefined) continue;
        causes.set(cause, (causes.get(cause) ?? 0) + 1);
        conflicts++;
        break;
      }
    }
    mark('PT6');
    const ranked = yield* sortedBy([...causes], (a, b) => b[1] - a[1] || compareKeys(a[0], b[0]));
    const keys = ranked.slice(0, profileKeyCountMax).map(([key, count]) => ({ key, count }));
    return { calls: this.#calls, fuel: this.#fuel, reads, conflicts, keys };
  }
}

function keysInSpan(sorted: readonly string[], [prefix, from, last]: KeySpan): string[] {
  const start = placeOf((at) => sorted[at]!, from, 0, sorted.length);
  return sorted
    .slice(start, start + spanKeyCountMax)
    .filter((key) => key.startsWith(prefix) && (last === null || compareKeys(key, last) <= 0));
}
