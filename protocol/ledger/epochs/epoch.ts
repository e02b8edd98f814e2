/**
 * Epochs: stretches of the chain with one set of seats, in networks whose genesis lets seats change.
 *
 * - An epoch ends with the first block after `epochMs` of chain time, its *closing block*.
 * - A *member* is a seat with its owner, an account, and its *bond*: tokens that it loses if it signs
 *   two messages that exclude each other (`evidence.ts`).
 * - A *change* is what an owner asked for: to join, to leave, to have other keys. Changes wait for the
 *   next epoch to begin. With it the members of the one after it are chosen (`members.ts`), so that keys
 *   are known before any randomness that they could be chosen for, and whoever joins has an epoch to
 *   catch up.
 *
 * `epoch-change.ts` applies this to the state. The rules are in spec/protocol/epochs.md.
 */
import { seatShape } from '../../account/seat.ts';
import { type Codec, codec } from '../../codec/codec.ts';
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
} from '../../codec/schema.ts';
import {
  digestBytes,
  epochMax,
  heightMax,
  publicKeyBytes,
  seatCountMax,
  timeMsMax,
  viewMax,
} from '../../params.ts';
import { tokensMax } from '../genesis.ts';

/** Epochs after its last one for which a bond is held, and evidence is taken. */
export const heldEpochCount = 2;
/** Epochs in which a newcomer that found no silent member may still take the place of one. */
export const standInEpochCount = 10;
/** Newcomers that wait: a further one needs a higher bond than one of them. */
export const joinCountMax = 64;

const epochShape = struct({
  number: uint(epochMax),
  /** Its first block, and chain time from which on a block ends it. */
  height: uint(heightMax),
  view: uint(viewMax),
  endMs: uint(timeMsMax),
  /** Height of its closing block; null as long as it goes on. */
  closed: nullable(uint(heightMax)),
  leaderSeed: fixedBytes(digestBytes),
  /** Digests of its seats, and of those of the next epoch. */
  seats: fixedBytes(digestBytes),
  next: fixedBytes(digestBytes),
});

/** The epoch as the state keeps it. */
export type Epoch = ShapeOf<typeof epochShape>;
export const epochCodec: Codec<Epoch> = codec('epoch', 256, epochShape);

const memberShape = struct({
  seat: seatShape,
  owner: fixedBytes(publicKeyBytes),
  bond: bigUint(tokensMax),
  /** Views that it led in its epochs since the last one with a block of it. */
  missedViews: uint(viewMax),
  /** Up to this epoch it stands for a member that falls silent; 0 if for none. */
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
  /** Signed what excludes each other. */
  convict: struct({ key: keyShape }),
});

/** What is to change about the seats; `key` is that of a seat. */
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
  /** The last epoch in which it is held. */
  until: uint(epochMax),
  /** The key that has taken its place; null if the seat is gone. What it signed, that answers for. */
  heir: nullable(keyShape),
});

/** The bond of a seat that has left, or a key that a seat had before. */
export type HeldBond = ShapeOf<typeof heldBondShape>;
export const heldBondsCodec: Codec<readonly HeldBond[]> = codec(
  'held bonds',
  8 * 1024 * 1024,
  // All members can have other keys in each of the epochs that they are held for.
  list(heldBondShape, 8 * seatCountMax),
  2 ** 20,
);

/** The seats that have had a block in the epoch that goes on, as they came. */
export const heardCodec: Codec<readonly number[]> = codec(
  'heard seats',
  16 * 1024,
  list(uint(seatCountMax - 1), seatCountMax),
);

const keptSetShape = struct({ seats: fixedBytes(digestBytes), epoch: uint(epochMax) });

/** A set of seats that somebody may still ask for, and the last epoch that had it. */
export type KeptSet = ShapeOf<typeof keptSetShape>;
export const keptSetsCodec: Codec<readonly KeptSet[]> = codec(
  'kept seat sets',
  1024 * 1024,
  list(keptSetShape, 8_192),
  2 ** 18,
);
