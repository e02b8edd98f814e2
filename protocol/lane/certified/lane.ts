/**
 * The state of a certificate lane, which the tasks of tables have from rules 7.
 *
 * A lane is an *order* of all seats. Any seat may run the task and sign a *vote* for its claim. Votes stay
 * outside blocks. Once some are enough, a seat that knows the claim puts them into one *certificate*, and
 * the first certificate in a block closes the lane. The ledger therefore waits for no particular seat.
 *
 * `certificate.ts` checks a certificate and closes its lane, and `assemble.ts` makes one from votes.
 * `../../replica/voting/` decides which seats start, which no rule depends on.
 *
 * The rules are in spec/protocol/certificates.md.
 */
import { type Codec, codec } from '../../codec/codec.ts';
import {
  bool,
  fixedBytes,
  list,
  nullable,
  oneOf,
  type ShapeOf,
  struct,
  uint,
} from '../../codec/schema.ts';
import { abstainClasses, type LaneMessage, laneClaimShape } from '../../job/statement.ts';
import { digestBytes, heightMax, seatCountMax, timeMsMax } from '../../params.ts';
import { logEntryShape } from '../common.ts';
import type { LaneRules } from '../lane.ts';

/** A seat is `passed-over` if it was among the first of the order, and the certificate does not name it. */
export const certifiedVerdicts = [
  'agreed',
  'dissenting',
  'unproven',
  'abstaining',
  'passed-over',
] as const;
export type CertifiedVerdict = (typeof certifiedVerdicts)[number];

const slotShape = struct({
  seat: uint(seatCountMax - 1),
  verdict: oneOf(certifiedVerdicts),
  isPaid: bool,
});
export type CertifiedSlot = ShapeOf<typeof slotShape>;

const laneShape = struct({
  outcome: oneOf(['open', 'accepted', 'abstained', 'expired']),
  /** The height of the block that ordered the task. The draw id covers that block's hash. */
  base: uint(heightMax),
  drawId: fixedBytes(digestBytes),
  /** The deadline in running time, and the first block that found the lane open after it. */
  dueMs: uint(timeMsMax),
  overdue: nullable(uint(heightMax)),
  closed: nullable(uint(heightMax)),
  claim: nullable(laneClaimShape),
  abstained: nullable(oneOf(abstainClasses)),
  /** Both are empty until a certificate closes the lane. */
  slots: list(slotShape, seatCountMax),
  log: list(logEntryShape, 1),
});
export type CertifiedLane = ShapeOf<typeof laneShape>;
export const certifiedLaneCodec: Codec<CertifiedLane> = /* @__PURE__ */ codec(
  'certified lane',
  65_536,
  laneShape,
);

/** What identifies the draw of a lane. Each of its votes names it. */
export type CertifiedDraw = Pick<CertifiedLane, 'base' | 'drawId'>;

/** The constants of a certificate lane. */
export type CertifiedRules = LaneRules & {
  /** Whether the lane only runs parts of a group, which can end without it. */
  readonly isOptional: boolean;
  /** All seats, in the lane's order. */
  readonly order: readonly number[];
  /** How many voters a prefix of the order needs, if it has this many other seats. */
  readonly needed: (others: number) => number;
  readonly isSigned: (statement: LaneMessage, signature: Uint8Array) => boolean;
};

export function openCertifiedLane({ base, drawId }: CertifiedDraw, dueMs: number): CertifiedLane {
  const nothing = { overdue: null, closed: null, claim: null, abstained: null, slots: [], log: [] };
  return { outcome: 'open', base, drawId, dueMs, ...nothing };
}

/**
 * The length of the shortest prefix of the order in which the counted seats are enough; null if there is none.
 * @param extra - How many counted seats the prefix must have to spare.
 */
export function enoughPrefix(
  { order, needed }: Pick<CertifiedRules, 'order' | 'needed'>,
  counts: (seat: number) => boolean,
  extra = 0,
): number | null {
  let counted = 0;
  for (const [place, seat] of order.entries()) {
    if (!counts(seat)) continue;
    counted += 1;
    if (counted >= needed(place + 1 - counted) + extra) return place + 1;
  }
  return null;
}
