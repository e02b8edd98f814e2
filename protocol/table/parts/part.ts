/** Runs one part of a group next to its program, and records its calls. */
import { mark } from '../../assert.ts';
import { minBigInt } from '../../big-integers.ts';
import { utf8Length } from '../row.ts';
import {
  type OrderCalls,
  type RowChannel,
  type RowFetch,
  Sequence,
  type SequenceCall,
  type SequenceTerms,
} from '../transact/sequence.ts';
import { type AnswerDigest, noRecord, recordOf } from './record.ts';

/** The part's `count` calls of an order. `lines` is empty if the order is malformed. */
export type PartOrder = OrderCalls & { readonly count: number };

/** Each limit is the part's share of a limit of the serial run, so all parts together cost at most as much. */
export type PartTask = SequenceTerms & {
  readonly kind: 'part';
  readonly orders: readonly PartOrder[];
  /** No further order starts after this much fuel. */
  readonly groupFuel: bigint;
  /** The limit on the fuel of all its calls, which allows for the last order that starts. */
  readonly fuelMax: bigint;
  /** The limit on the bytes of rows, and separately on those of the records. */
  readonly bytes: number;
};

/** `records` has one line for each call of the part. */
export type PartResult =
  | { readonly end: 'no-entry' }
  | { readonly end: 'recorded'; readonly records: readonly string[] };

export function callCountOf({ orders }: PartTask): number {
  return orders.reduce((sum, { count }) => sum + count, 0);
}

/**
 * The result is the same whichever rows the host had at hand.
 * @see spec/protocol/parts.md PT2
 */
export function* runPart(
  task: PartTask,
  channel: RowChannel,
  call: SequenceCall,
  digestOf: AnswerDigest,
): Generator<RowFetch, Extract<PartResult, { end: 'recorded' }>, void> {
  mark('PT2');
  const sequence = new Sequence(task, task.orders, channel, call);
  const records = new Array<string>(callCountOf(task)).fill(noRecord);
  let fuel = 0n;
  let rowBytes = task.bytes;
  let recordBytes = task.bytes;
  /** The first of an order's lines in the sequence, and of its records. */
  const first = { line: 0, record: 0 };
  for (const { lines, limit, count } of task.orders) {
    if (fuel >= task.groupFuel) break;
    const end = minBigInt(fuel + limit, task.fuelMax);
    for (const at of lines.keys()) {
      const { outcome, cost, trace } = yield* sequence.run(first.line + at, {
        fuel: end - fuel,
        bytes: rowBytes,
      });
      const record = outcome === null ? noRecord : recordOf(trace, digestOf);
      fuel = minBigInt(fuel + cost.fuel, end);
      rowBytes -= cost.bytes;
      recordBytes -= utf8Length(record);
      if (rowBytes < 0 || recordBytes < 0) return { end: 'recorded', records };
      if (outcome === null) break;
      records[first.record + at] = record;
    }
    first.line += lines.length;
    first.record += count;
  }
  return { end: 'recorded', records };
}
