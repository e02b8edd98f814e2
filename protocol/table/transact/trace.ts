/** Watches a message run, to learn what its call has read and returned. */
import type { StepReply } from '../../execution/step.ts';
import { textAt } from '../row.ts';
import type { MessageRows, MessageRun, RangeQuery, TransactCall } from './message.ts';

export type TracedRead =
  | { readonly kind: 'row'; readonly key: string; readonly value: string }
  | { readonly kind: 'range'; readonly query: RangeQuery; readonly lines: readonly string[] };

export type CallTrace = {
  /** Null if the call has failed. */
  reply: Extract<StepReply, { kind: 'ok' }> | null;
  /** Each different read once, in the order of the requests, even if the call is repeated (X93). */
  readonly reads: Map<string, TracedRead>;
};

/** Wraps the rows and the call of one message. Rows that are looked up after the call, for its writes, do not count. */
export function traced(
  rows: MessageRows,
  call: TransactCall,
): { readonly rows: MessageRows; readonly call: TransactCall; readonly trace: CallTrace } {
  const trace: CallTrace = { reply: null, reads: new Map() };
  let hasReturned = false;
  return {
    trace,
    rows: {
      row: (key) => {
        const row = rows.row(key);
        if (!hasReturned) trace.reads.set(`"${key}`, { kind: 'row', key, value: row[0] });
        return row;
      },
      range: (query) => {
        const range = rows.range(query);
        const { lines } = range;
        if (lines !== null) trace.reads.set(JSON.stringify(query), { kind: 'range', query, lines });
        return range;
      },
    },
    call: (...given) => {
      const reply = call(...given);
      hasReturned = true;
      if (reply.kind === 'ok') trace.reply = reply;
      return reply;
    },
  };
}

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

  add({ reply, reads }: CallTrace, { writes }: MessageRun): void {
    const footprint: Footprint = reply && [
      Number(reply.fuel),
      [...reads.values()].flatMap((read) => this.#named(read)),
      [...writes.keys()],
    ];
    this.lines.push(JSON.stringify(footprint));
  }

  #named(read: TracedRead): readonly (string | KeySpan)[] {
    if (read.kind === 'row') return [read.key];
    if (this.#rangeCount++ >= footprintRangeCountMax) return [];
    const { prefix, from, limit } = read.query;
    const last = read.lines[limit - 1];
    return [[prefix, from, last === undefined ? null : textAt(last)]];
  }
}
