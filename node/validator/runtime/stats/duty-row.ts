/** The stored row for one draw of a seat: its outcome and its payment. */
import { codec } from '../../../../protocol/codec/codec.ts';
import {
  bigUint,
  fixedBytes,
  nullable,
  oneOf,
  type ShapeOf,
  struct,
  text,
  uint,
} from '../../../../protocol/codec/schema.ts';
import { tokensMax } from '../../../../protocol/ledger/genesis.ts';
import type { JobRecord } from '../../../../protocol/ledger/job-record.ts';
import { digestBytes, heightMax, seatCountMax, waveCountMax } from '../../../../protocol/params.ts';
import { type DutyState, dutyStates } from '../../../api-schema/duty-view.ts';

const rowShape = struct({
  job: fixedBytes(digestBytes),
  lane: uint(seatCountMax),
  wave: uint(waveCountMax),
  seat: uint(seatCountMax - 1),
  drawnHeight: uint(heightMax),
  state: oneOf(dutyStates),
  why: text(512),
  paid: bigUint(tokensMax),
  closedHeight: nullable(uint(heightMax)),
});

/** One draw of a seat, as stored. */
export type DutyRow = ShapeOf<typeof rowShape>;
export const dutyRowCodec = codec('duty', 2_048, rowShape);

/** Why a seat abstained from a program that breaks a law. */
export const lawlessWhy =
  'its own folds of the values differ: the result of the program depends on their order';

/** The state of a draw, and the reason for it. */
export type DutyStatus = readonly [state: DutyState, why: string];

export type LaneOfJob = {
  readonly id: Uint8Array;
  readonly record: JobRecord;
  readonly number: number;
};

/** The payments for the slots of a seat; null until the job ends. */
export type SlotPayments = ReadonlyMap<object, bigint> | null;

/** One lane of a job, at one block. */
export type JobLane<Lane> = LaneOfJob & { readonly lane: Lane; readonly paid: SlotPayments };

type DrawnLane = {
  readonly waves: readonly { readonly base: number }[];
  readonly closed: number | null;
};

/** @param pay - Why the slot was paid or not; null if that is undecided or does not apply. */
export function dutyRowOf(
  { id, record, number, lane, paid }: JobLane<DrawnLane>,
  slot: { readonly wave: number; readonly seat: number },
  [state, why]: DutyStatus,
  pay: string | null,
): DutyRow {
  return {
    job: id,
    lane: number,
    wave: slot.wave,
    seat: slot.seat,
    drawnHeight: lane.waves[slot.wave]!.base + 1,
    state,
    why: pay === null ? why : `${why}; ${pay}`,
    paid: paid?.get(slot) ?? 0n,
    closedHeight: lane.closed ?? record.ended,
  };
}

/** Explains the payment of a slot that earned its share, which may still be zero tokens. */
export function earnedText(tokens: bigint, fuel: bigint, { fee }: JobRecord): string {
  if (tokens > 0n) return `paid for ${fuel} units of fuel`;
  return fee === 0n
    ? 'not paid: the job offers no fee'
    : `not paid: ${fuel} units of fuel round down to 0 tokens`;
}
