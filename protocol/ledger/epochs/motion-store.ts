/** What the state stores about motions: the open votes, and the decisions. */
import { type Hex, hex, utf8 } from '../../bytes.ts';
import { codec } from '../../codec/codec.ts';
import {
  bool,
  fixedBytes,
  list,
  nullable,
  type ShapeOf,
  struct,
  uint,
} from '../../codec/schema.ts';
import { publicKeyBytes, seatCountMax, timeMsMax } from '../../params.ts';
import type { StateCursor } from '../state.ts';

/** Maximum open votes per owner. One more replaces the oldest. */
export const motionCountMax = 8;
/** Votes expire, so that those of unrelated disputes do not add up to a quorum. */
export const motionLifeMs = 7 * 24 * 3_600_000;

const keyShape = fixedBytes(publicKeyBytes);
/** `key` is the seat to expel, or null for the motion to require admission. */
const voteShape = struct({ key: nullable(keyShape), untilMs: uint(timeMsMax) });
const ownerVotesShape = struct({ owner: keyShape, votes: list(voteShape, motionCountMax, 1) });
export type OwnerVotes = ShapeOf<typeof ownerVotesShape>;

const bytesMax = 2 * 1024 * 1024;
const motionsCodec = codec('motions', bytesMax, list(ownerVotesShape, seatCountMax, 1), 2 ** 18);
// Each key belongs to a member or to a held bond.
const expelledCodec = codec('expelled keys', bytesMax, list(keyShape, 9 * seatCountMax));
const restrictedCodec = codec('restricted', 16, bool);

export function motionStore(cursor: StateCursor) {
  return {
    motions: cursor.place(motionsCodec, utf8('motions')),
    /** Null until the first expulsion. */
    expelled: cursor.place(expelledCodec, utf8('expelled')),
    /** True once the members have voted to require admission. */
    restricted: cursor.place(restrictedCodec, utf8('restricted')),
  };
}

/** The current and former keys of the expelled seats that the state still knows. */
export function expelledKeys(cursor: StateCursor): ReadonlySet<Hex> {
  return new Set(
    motionStore(cursor)
      .expelled.get()
      ?.map((key) => hex(key)),
  );
}

/** For each owner, the number of its members that are not expelled. */
export function votingOwners(cursor: StateCursor): ReadonlyMap<Hex, number> {
  const expelled = expelledKeys(cursor);
  const counts = new Map<Hex, number>();
  for (const { seat, owner } of cursor.members())
    if (!expelled.has(hex(seat.publicKey)))
      counts.set(hex(owner), (counts.get(hex(owner)) ?? 0) + 1);
  return counts;
}
