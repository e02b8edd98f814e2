/** The outcomes of an order's transactions, and the Merkle list in which the order commits to them. */
import { mark } from '../../assert.ts';
import { utf8 } from '../../bytes.ts';
import { type Codec, codec } from '../../codec/codec.ts';
import { bytesUpTo, struct } from '../../codec/schema.ts';
import { leafHash, listRootOfHashes } from '../../merkle/list.ts';
import { mapPaced, type Paced, unpaced } from '../../pace.ts';
import { largeOrderLimits } from '../limits.ts';
import { InvalidRow, linesOfBytes, parseTuple } from '../row.ts';

export const failureCauses = ['refused', 'threw', 'out-of-fuel', 'trapped', 'invalid'] as const;
export type FailureCause = (typeof failureCauses)[number];

/** What became of one message. Unless its cause is null, it had no effect. */
export type MessageOutcome =
  | { readonly cause: null; readonly reply: unknown }
  | { readonly cause: FailureCause; readonly reason: string };

/** Whether an outcome's line is that of a message whose writes count. */
export function isApplied(line: string): boolean {
  return line.startsWith('["done",');
}

/** @throws InvalidRow, but only if colluding seats have written the line */
export function parseOutcome(line: string): MessageOutcome {
  const [first, second] = parseTuple(line, 2);
  if (first === 'done') return { cause: null, reply: second };
  const cause = failureCauses.find((one) => one === first);
  if (cause === undefined || typeof second !== 'string')
    throw new InvalidRow('it is not an outcome');
  return { cause, reason: second };
}

/** @param message - A line of the order, as it was signed. */
export function outcomeLeaf(message: string, outcome: string): Uint8Array {
  return utf8(`${message}\n${outcome}`);
}

/** @throws InvalidRow unless both have the same number of lines */
export function outcomeLeaves(lines: Uint8Array, outcomes: Uint8Array): Uint8Array[] {
  const messages = linesOfBytes(lines);
  const ends = linesOfBytes(outcomes, outcomes.length);
  if (messages.length !== ends.length) throw new InvalidRow('each message needs one outcome');
  return messages.map((message, at) => outcomeLeaf(message, ends[at]!));
}

/** @throws InvalidRow @see spec/protocol/transactions.md Z138 */
export function outcomesRoot(lines: Uint8Array, outcomes: Uint8Array): Uint8Array {
  return unpaced(hashOutcomes(lines, outcomes));
}

/** The same with pauses. */
export function* hashOutcomes(lines: Uint8Array, outcomes: Uint8Array): Paced<Uint8Array> {
  mark('Z138');
  const leaves = outcomeLeaves(lines, outcomes);
  return listRootOfHashes(yield* mapPaced(leaves, leafHash, ({ length }) => length));
}

export type OrderOutcomes = { readonly lines: Uint8Array; readonly outcomes: Uint8Array };

/** One order's part of a group's log, as a node sends it. The order's receipt has the root of both. */
export const orderOutcomesCodec: Codec<OrderOutcomes> = /* @__PURE__ */ codec(
  'order outcomes',
  largeOrderLimits.bytes + largeOrderLimits.outcomeBytes + 16,
  struct({
    lines: bytesUpTo(largeOrderLimits.bytes),
    outcomes: bytesUpTo(largeOrderLimits.outcomeBytes),
  }),
);
