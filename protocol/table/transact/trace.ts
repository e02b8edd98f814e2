/** The footprints of messages: the keys that each has read and written, from which a group's profile is made. */
import { textAt } from '../row.ts';
import type { MessageRun } from './message.ts';

/** The keys on which a range's answer depends: those with its prefix from `from` to `last`, or to the end. */
export type KeySpan = readonly [prefix: string, from: string, last: string | null];

/** The fuel of a call, what it has read, and the keys that its message has written. Null if the call has failed. */
export type Footprint =
  | readonly [fuel: number, reads: readonly (string | KeySpan)[], writes: readonly string[]]
  | null;

/** A range without rows is cheap, so only this many ranges of an order count. */
export const footprintRangeCountMax = 4_096;

/** The footprints of one order's messages, as JSON. */
export class Footprints {
  readonly lines: string[] = [];
  #rangeCount = 0;

  add({ trace: { reply, reads }, writes }: MessageRun): void {
    const named: (string | KeySpan)[] = [];
    for (const read of reply === null ? [] : reads) {
      if (read.kind === 'row') named.push(read.key);
      else if (this.#rangeCount++ < footprintRangeCountMax) {
        const { prefix, from, limit } = read.query;
        const last = read.lines[limit - 1];
        named.push([prefix, from, last === undefined ? null : textAt(last)]);
      }
    }
    const footprint: Footprint = reply && [Number(reply.fuel), named, [...writes.keys()]];
    this.lines.push(JSON.stringify(footprint));
  }
}
