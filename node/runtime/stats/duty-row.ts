/** The stored row for one draw of a seat: its outcome and its payment. */
import { codec } from '../../../protocol/codec/codec.ts';
import {
  bigUint,
  fixedBytes,
  nullable,
  oneOf,
  type ShapeOf,
  struct,
  text,
  uint,
} from '../../../protocol/codec/schema.ts';
import { tokensMax } from '../../../protocol/ledger/genesis.ts';
import { digestBytes, heightMax, seatCountMax, waveCountMax } from '../../../protocol/params.ts';
import { type DutyState, dutyStates } from '../../api-schema/duty-view.ts';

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
