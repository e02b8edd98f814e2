/** Runs a program over the batches of a turn. The caller performs the program calls, in any sandbox. */

import { fuelUnit } from '../../contracts-sim/contracts.ts';
import { mark } from '../assert.ts';
import { minBigInt } from '../big-integers.ts';
import { type Codec, codec } from '../codec/codec.ts';
import { sizedText } from '../codec/common.ts';
import { CodecError } from '../codec/error.ts';
import { bigUint, list, oneOf, type ShapeOf, struct, uint, union } from '../codec/schema.ts';
import type { StepReply, StepRequest } from '../execution/step.ts';
import { batchFuelMax, ledgerValueBytesMax } from '../params.ts';
import { Unexpected } from './json.ts';
import { reasonLengthMax, type StepOutput, stepCall } from './step.ts';
import { accountFor, costOf, type Owner, spendable } from './update.ts';
import {
  type Batch,
  type CarriedValue,
  emptyUpdate,
  heldIn,
  type Message,
  type OwnedEntry,
  type Update,
  updateShape,
} from './value.ts';

export const turnBatchCountMax = 64;
/** Entries that one message may ask for. */
const readCountMax = 32;
/** How many small entries a step receives up front because earlier steps of the turn requested them. */
export const hintCountMax = 4;
const hintLengthMax = 256;

const failureCodes = [
  'STEP_REFUSED',
  'STEP_TRAPPED',
  'STEP_OUT_OF_FUEL',
  'STEP_OUTPUT',
  'UPDATE_KEY',
  'UPDATE_ENTRY_MISSING',
  'UPDATE_TOO_LARGE',
  'UPDATE_TOKENS',
  'CAPABILITY_NOT_HELD',
  'CAPABILITY_DROPPED',
  'MESSAGE_BUDGET',
] as const;

export const detailShape = sizedText(3 * reasonLengthMax);
const fuelShape = bigUint(batchFuelMax);
export const outcomeShape = union({
  applied: struct({ fuel: fuelShape, update: updateShape }),
  /** `at` is the index of the last message that was started. */
  failed: struct({ fuel: fuelShape, code: oneOf(failureCodes), at: uint(63), detail: detailShape }),
});
export type BatchOutcome = ShapeOf<typeof outcomeShape>;

/**
 * What the seats of a turn vote on: the outcomes of its first batches. The other batches keep waiting.
 */
export const turnResultCodec: Codec<readonly BatchOutcome[]> = codec(
  'turn result',
  ledgerValueBytesMax,
  list(outcomeShape, turnBatchCountMax, 1),
);

/** Everything that the result of a turn depends on, apart from its program. */
export type TurnInput = {
  readonly owner: Owner;
  readonly batches: readonly Batch[];
  readonly timeMs: number;
  /** Tokens per million units of fuel, for all seats together. */
  readonly rate: bigint;
};

export type Stepping<T> = Generator<StepRequest, T, StepReply>;

/** Tracks how much room is left in a result for outcomes. */
export type ResultCapacity = {
  /**
   * Whether an outcome would fit in a result on its own.
   * @param bytes - The size of a result that contains only this outcome.
   */
  readonly fits: (outcome: BatchOutcome, bytes: number, batch: Batch) => boolean;
  /** Reserves room for an outcome. Returns false if there is not enough. */
  readonly take: ResultCapacity['fits'];
  /** What a batch pays for its update, in addition to its steps. */
  readonly fee: (update: Update, price: bigint) => bigint;
};

function ownCapacity(): ResultCapacity {
  let left = ledgerValueBytesMax;
  return {
    fits: (_, bytes) => bytes <= ledgerValueBytesMax,
    take: (_, bytes) => (left -= bytes) >= 0,
    fee: () => 0n,
  };
}

/**
 * @param asked - Keys that were requested earlier. Keys requested in this turn are appended.
 * @see spec/protocol/machine.md U12, U13
 */
export function* runTurn(
  turn: TurnInput,
  capacity: ResultCapacity = ownCapacity(),
  asked: string[] = [],
): Stepping<readonly BatchOutcome[]> {
  const written = new Map<string, OwnedEntry | null>();
  const entry: Owner['entry'] = (key) =>
    written.has(key) ? written.get(key)! : turn.owner.entry(key);
  let owner = { ...turn.owner, entry };
  const outcomes: BatchOutcome[] = [];
  let used = 0n;
  for (const batch of turn.batches) {
    let outcome = yield* runBatch({ ...turn, owner }, batch, asked);
    const { fuel } = outcome;
    const at = batch.messages.length - 1;
    const bytes = sizeOf(outcome);
    if (!capacity.fits(outcome, bytes, batch)) outcome = failure(fuel, at, 'UPDATE_TOO_LARGE');
    if (outcome.kind === 'applied') {
      const cost =
        costOf(batch, fuel, turn.rate, owner.price) + capacity.fee(outcome.update, owner.price);
      const accounted =
        cost > spendable(batch, owner.price)
          ? 'MESSAGE_BUDGET'
          : accountFor(owner, { ...batch, budget: batch.budget - cost }, outcome.update);
      if (typeof accounted === 'string') outcome = failure(fuel, at, accounted as FailureCode);
      else {
        for (const [key, next] of accounted.entries) written.set(key, next);
        owner = { ...owner, tokens: accounted.tokens };
      }
    }
    mark('U13');
    if (!capacity.take(outcome, outcome.kind === 'applied' ? bytes : sizeOf(outcome), batch)) break;
    outcomes.push(outcome);
    used += fuel;
    // After a revocation the ledger must recheck the next batch, which may have been sent through the
    // revoked capability.
    if (used >= batchFuelMax || (outcome.kind === 'applied' && outcome.update.revokes.length > 0))
      break;
  }
  return outcomes;
}

type FailureCode = (typeof failureCodes)[number];
type StepFault = { readonly code: FailureCode; readonly detail?: string };

/** @param detail - Part of the turn's result, so its wording is sealed. */
function failure(fuel: bigint, at: number, code: FailureCode, detail = ''): BatchOutcome {
  return { kind: 'failed', fuel, code, at, detail };
}

function sizeOf(outcome: BatchOutcome): number {
  try {
    return turnResultCodec.encode([outcome]).length;
  } catch (error) {
    if (error instanceof CodecError) return ledgerValueBytesMax + 1;
    throw error;
  }
}

/** @param asked - Keys that the steps of this turn have requested, oldest first. */
function* runBatch(
  { owner, timeMs, rate }: TurnInput,
  batch: Batch,
  asked: string[],
): Stepping<BatchOutcome> {
  const limit = minBigInt((spendable(batch, owner.price) / rate) * fuelUnit, batchFuelMax);
  const writes = new Map<string, CarriedValue | null>();
  let fuel = 0n;
  const valueAt = (key: string): CarriedValue | null => {
    if (writes.has(key)) return writes.get(key)!;
    const entry = owner.entry(key);
    return entry && { text: entry.value.text, capabilities: heldIn(entry) };
  };
  function* step(message: Message): Stepping<Update | StepFault> {
    mark('U12');
    const hints = asked.slice(-hintCountMax).map((key) => [key, valueAt(key)] as const);
    const entries = new Map(
      hints.filter(([, value]) => (value?.text.length ?? 0) <= hintLengthMax),
    );
    const given = { machine: owner.address, timeMs, message, isUpgrade: batch.upgrade !== null };
    for (let reads = 0; fuel < limit; ) {
      const { input, read } = stepCall({ ...given, entries });
      const reply = yield { input, fuel: limit - fuel };
      // Engines disagree on how much fuel a failed call used, so it is charged the full limit.
      fuel = reply.kind === 'ok' ? fuel + reply.fuel : limit;
      if (reply.kind === 'failed') {
        if (reply.class === 'out-of-fuel') break;
        return { code: 'STEP_TRAPPED', detail: reply.class };
      }
      const output = readOrFault(() => read(reply.value));
      if ('code' in output) return output;
      if (output.kind === 'done') return output.update;
      if (output.kind === 'refuse') return { code: 'STEP_REFUSED', detail: output.reason };
      reads += Math.max(output.keys.length, 1);
      if (reads > readCountMax)
        return {
          code: 'STEP_OUTPUT',
          detail: `expected at most ${readCountMax} entries to be read`,
        };
      for (const key of output.keys) entries.set(key, valueAt(key));
      asked.push(...output.keys);
    }
    return { code: limit < batchFuelMax ? 'MESSAGE_BUDGET' : 'STEP_OUT_OF_FUEL' };
  }
  let { uses, sends, revokes } = emptyUpdate;
  for (const [at, message] of batch.messages.entries()) {
    const update = yield* step(message);
    if ('code' in update) return failure(fuel, at, update.code, update.detail);
    for (const { key, value } of update.writes) writes.set(key, value);
    uses = [...new Set([...uses, ...update.uses])].filter((key) => !writes.has(key));
    sends = [...sends, ...update.sends];
    revokes = [...revokes, ...update.revokes];
  }
  const written = [...writes].map(([key, value]) => ({ key, value }));
  return { kind: 'applied', fuel, update: { writes: written, uses, sends, revokes } };
}

function readOrFault(read: () => StepOutput): StepOutput | StepFault {
  try {
    return read();
  } catch (error) {
    if (error instanceof Unexpected) return { code: 'STEP_OUTPUT', detail: error.detail };
    throw error;
  }
}
