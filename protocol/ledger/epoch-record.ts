/** What the state stores about epochs: members, pending changes, bonds and seat sets. */
import { seatShape } from '../account/seat.ts';
import { type Codec, codec } from '../codec/codec.ts';
import {
  bigUint,
  bool,
  fixedBytes,
  list,
  nullable,
  type ShapeOf,
  struct,
  uint,
  union,
} from '../codec/schema.ts';
import {
  digestBytes,
  epochMax,
  heightMax,
  publicKeyBytes,
  seatCountMax,
  timeMsMax,
  viewMax,
} from '../params.ts';
import { tokensMax } from './genesis.ts';

/** For how many epochs after a seat's last epoch its bond is held and evidence against it is accepted. */
export const heldEpochCount = 2;
/** For how many epochs a newcomer that replaced no silent member may still replace one. */
export const standInEpochCount = 10;
/** The maximum number of waiting newcomers. Beyond it, a newcomer must outbid one of their bonds. */
export const joinCountMax = 64;

const epochShape = struct({
  number: uint(epochMax),
  /** The height and view of the epoch's first block, and the chain time from which a block closes it. */
  height: uint(heightMax),
  view: uint(viewMax),
  endMs: uint(timeMsMax),
  /** The height of the closing block; null while the epoch is in progress. */
  closed: nullable(uint(heightMax)),
  leaderSeed: fixedBytes(digestBytes),
  /** Digests of this epoch's seats and of the next epoch's seats. */
  seats: fixedBytes(digestBytes),
  next: fixedBytes(digestBytes),
});

/** The epoch as stored in the state. */
export type Epoch = ShapeOf<typeof epochShape>;
export const epochCodec: Codec<Epoch> = codec('epoch', 256, epochShape);

const memberShape = struct({
  seat: seatShape,
  owner: fixedBytes(publicKeyBytes),
  bond: bigUint(tokensMax),
  /** The views that the seat has led since the last epoch in which it had a block. */
  missedViews: uint(viewMax),
  /** Until this epoch, the seat can replace a member that falls silent; 0 if it cannot. */
  standsUntil: uint(epochMax),
  /** Its keys were replaced, and it has had no block since. */
  rekeyed: bool,
});

/** A seat with its owner and what it has at stake. */
export type Member = ShapeOf<typeof memberShape>;
export const membersCodec: Codec<readonly Member[]> = codec(
  'members',
  2 * 1024 * 1024,
  list(memberShape, seatCountMax),
  2 ** 20,
);

const keyShape = fixedBytes(publicKeyBytes);
const changeShape = union({
  join: struct({ member: memberShape }),
  leave: struct({ key: keyShape }),
  rekey: struct({ key: keyShape, seat: seatShape }),
  /** The seat signed conflicting messages. */
  convict: struct({ key: keyShape }),
});

/** A pending change to the seats. `key` identifies a seat. */
export type SeatChange = ShapeOf<typeof changeShape>;
export const changesCodec: Codec<readonly SeatChange[]> = codec(
  'changes of seats',
  4 * 1024 * 1024,
  list(changeShape, 2 * seatCountMax + joinCountMax),
  2 ** 20,
);

const heldBondShape = struct({
  key: keyShape,
  owner: fixedBytes(publicKeyBytes),
  tokens: bigUint(tokensMax),
  /** The last epoch in which the bond is held. */
  until: uint(epochMax),
  /** The key that replaced this key and is liable for what it signed; null if the seat has left. */
  heir: nullable(keyShape),
});

/** The bond of a seat that has left, or a record of a seat's previous key. */
export type HeldBond = ShapeOf<typeof heldBondShape>;
export const heldBondsCodec: Codec<readonly HeldBond[]> = codec(
  'held bonds',
  8 * 1024 * 1024,
  // Every member can replace its keys in each of the epochs for which old keys are held.
  list(heldBondShape, 8 * seatCountMax),
  2 ** 20,
);

/** The seats that have had a block in the current epoch, in the order of their first blocks. */
export const heardCodec: Codec<readonly number[]> = codec(
  'heard seats',
  16 * 1024,
  list(uint(seatCountMax - 1), seatCountMax),
);

const keptSetShape = struct({ seats: fixedBytes(digestBytes), epoch: uint(epochMax) });

/** A seat set that may still be needed, and the last epoch that used it. */
export type KeptSet = ShapeOf<typeof keptSetShape>;
export const keptSetsCodec: Codec<readonly KeptSet[]> = codec(
  'kept seat sets',
  1024 * 1024,
  list(keptSetShape, 8_192),
  2 ** 18,
);
