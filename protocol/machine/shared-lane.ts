/** Runs the turns of several machines that share a lane, one after another. */
import { mark } from '../assert.ts';
import { total } from '../big-integers.ts';
import { type Codec, codec } from '../codec/codec.ts';
import { list, type ShapeOf, struct } from '../codec/schema.ts';
import type { StepReply, StepRequest } from '../execution/step.ts';
import { ledgerValueBytesMax } from '../params.ts';
import {
  type BatchOutcome,
  hintCountMax,
  outcomeShape,
  type ResultCapacity,
  runTurn,
  type Stepping,
  type TurnInput,
  turnResultCodec,
} from './turn.ts';
import { type Batch, entryKeyBytesMax, keyShape } from './value.ts';
import {
  batchWeight,
  messagesWeight,
  resultWeightMax,
  turnWeight,
  updateFee,
  updateWeight,
} from './weight.ts';

/** Maximum turns per lane, maximum batches per turn, and the fuel after which no further turn begins. */
export const laneTurnCountMax = 256;
export const sharedBatchCountMax = 512;
export const laneFuelUsedMax = 2n ** 29n;

export const hintsShape = list(keyShape, hintCountMax);
const turnOutcomeShape = struct({
  outcomes: list(outcomeShape, sharedBatchCountMax, 1),
  /** The last keys that the turn's steps requested. The next turn receives these entries up front. */
  hints: hintsShape,
});
export type TurnOutcome = ShapeOf<typeof turnOutcomeShape>;

/**
 * What the seats of a shared lane vote on: the outcomes of its first turns. The other turns keep
 * waiting.
 */
export const laneResultCodec: Codec<readonly TurnOutcome[]> = codec(
  'lane result',
  ledgerValueBytesMax,
  list(turnOutcomeShape, laneTurnCountMax, 1),
);

/** The maximum encoding overhead of the whole list of turns, and of one turn's outcomes. */
const frameBytes = 3;
const turnBytes = 5;
const hintBytesMax = hintCountMax * (entryKeyBytesMax + 2);

/**
 * The weight of applying an outcome, or of returning its batch, which the ledger may have to do
 * instead.
 */
export function outcomeWeight(outcome: BatchOutcome, { messages }: Batch): number {
  const applied = outcome.kind === 'applied' ? updateWeight(outcome.update) : 0;
  return batchWeight + Math.max(applied, messagesWeight(messages));
}

export type SharedTurn = TurnInput & { readonly hints: readonly string[] };

/** A call to the program of one turn, which is identified by its index in the lane. */
export type SharedRequest = StepRequest & { readonly turn: number };

/** @see spec/protocol/machine.md F34 */
export function* runSharedLane(
  turns: readonly SharedTurn[],
): Generator<SharedRequest, readonly TurnOutcome[], StepReply> {
  mark('F34');
  const bytesMax = ledgerValueBytesMax - frameBytes - turnBytes - hintBytesMax;
  let bytesLeft = bytesMax;
  let weightLeft = resultWeightMax;
  let used = 0n;
  const done: TurnOutcome[] = [];
  let isFirst = true;
  const capacity: ResultCapacity = {
    fits: (outcome, bytes) =>
      bytes <= bytesMax &&
      (outcome.kind === 'failed' || updateWeight(outcome.update) <= resultWeightMax),
    take: (outcome, bytes, batch) => {
      bytesLeft -= bytes;
      weightLeft -= outcomeWeight(outcome, batch);
      const isTaken = isFirst || (bytesLeft >= 0 && weightLeft >= 0);
      isFirst = false;
      return isTaken;
    },
    fee: updateFee,
  };
  for (const [turn, input] of turns.entries()) {
    const asked = [...input.hints];
    weightLeft -= turnWeight;
    const outcomes = yield* ofTurn(turn, runTurn(input, capacity, asked));
    if (outcomes.length === 0) break;
    const hints = [...new Set(asked.slice(-hintCountMax))];
    done.push({ outcomes, hints });
    // A UTF-16 code unit takes at most three bytes in UTF-8.
    bytesLeft -= hints.reduce(
      (sum, key) => sum + Math.min(3 * key.length, entryKeyBytesMax) + 2,
      turnBytes,
    );
    used += total(outcomes.map(({ fuel }) => fuel));
    if (bytesLeft <= 0 || weightLeft <= 0 || used >= laneFuelUsedMax) break;
  }
  return done;
}

/** Computes the value and fuel of a claim, for a shared lane or for the single turn of version 3. */
export function* encodedTurns(
  turns: readonly SharedTurn[],
  isShared: boolean,
): Generator<SharedRequest, { readonly value: Uint8Array; readonly fuel: bigint }, StepReply> {
  const fuelOf = (outcomes: readonly BatchOutcome[]): bigint =>
    total(outcomes.map(({ fuel }) => fuel));
  if (!isShared) {
    const outcomes = yield* ofTurn(0, runTurn(turns[0]!));
    return { value: turnResultCodec.encode(outcomes), fuel: fuelOf(outcomes) };
  }
  const done = yield* runSharedLane(turns);
  return {
    value: laneResultCodec.encode(done),
    fuel: fuelOf(done.flatMap(({ outcomes }) => outcomes)),
  };
}

function* ofTurn<T>(turn: number, steps: Stepping<T>): Generator<SharedRequest, T, StepReply> {
  let next = steps.next();
  while (!next.done) next = steps.next(yield { ...next.value, turn });
  return next.value;
}
