/**
 * Handovers: how the seats of one epoch prove the seats of a later epoch.
 *
 * During an epoch, the state holds the hash of the next seats. A *handover* consists of a final header
 * of such an epoch, the proof of that hash, and the changes to the list of seats. A reader who knows the
 * genesis seats follows the handovers one by one, up to the seats that signed a later header. An epoch
 * that leaves the seats unchanged needs no handover: honest seats vote only in epochs in which they are
 * seated, so the votes of a quorum alone show that the epoch had these seats.
 *
 * The rules are in spec/protocol/receipt.md.
 */
import { seatShape } from '../account/seat.ts';
import { assert, mark } from '../assert.ts';
import { type Hex, hex, sameBytes } from '../bytes.ts';
import { type Codec, codec, tryDecode } from '../codec/codec.ts';
import { bytesUpTo, list, type ShapeOf, struct, uint } from '../codec/schema.ts';
import type { Certificate } from '../consensus/message.ts';
import type { Digest } from '../crypto/hash.ts';
import type { CryptoSuite } from '../crypto/suite.ts';
import { epochCodec } from '../ledger/epoch-record.ts';
import { type Seat, seatSetHash } from '../ledger/genesis.ts';
import { type Header, headerHash, headerShape } from '../ledger/header.ts';
import { StateCursor, seatCodec, stateKeys } from '../ledger/state.ts';
import { mapGet, type StateMap } from '../merkle/map.ts';
import { mapProofShape, proveKey, verifyMapProof } from '../merkle/proof.ts';
import { seatCountMax, seatCountMin } from '../params.ts';
import { finalVotes, finalVotesFault, finalVotesShape } from './votes.ts';

/** Maximum seat changes in one file: enough for one change a day for more than ten years. */
export const handoverCountMax = 4_096;

const placeShape = uint(seatCountMax - 1);
const changeShape = struct({
  /** Indexes of departing seats in the old list, and of joining seats in the new list. */
  left: list(placeShape, seatCountMax),
  came: list(struct({ place: placeShape, seat: seatShape }), seatCountMax),
});
/** The difference between two lists of seats. */
type SeatListChange = ShapeOf<typeof changeShape>;
const changeCodec = codec('change of a list of seats', 1024 * 1024, changeShape);

export const handoverShape = struct({
  /** A header of the old seats' last epoch, with the Final votes of a quorum of those seats. */
  header: headerShape,
  votes: finalVotesShape,
  /** The encoded `epoch` entry of that header's state, and its proof. */
  epoch: bytesUpTo(epochCodec.bytesMax),
  epochProof: mapProofShape,
  change: changeShape,
});

export type Handover = ShapeOf<typeof handoverShape>;
export const handoverCodec: Codec<Handover> = codec('handover', 1024 * 1024, handoverShape);

/** A list of seats with its hash. */
export type SeatSet = { readonly digest: Digest; readonly seats: readonly Seat[] };

/**
 * The handover to the seats that follow an epoch; null if the seats do not change.
 * @param header - A header of that epoch. `map` is its state, and `certificate` has its Final votes.
 */
export function proveHandover(
  header: Header,
  certificate: Certificate,
  map: StateMap,
): Handover | null {
  const cursor = new StateCursor(map);
  const epoch = cursor.epoch();
  if (epoch === null || sameBytes(epoch.seats, epoch.next)) return null;
  assert(sameBytes(certificate.block, headerHash(header)), 'the votes are for this header');
  const key = stateKeys.epoch();
  return {
    header,
    votes: finalVotes(certificate),
    epoch: mapGet(map, key)!,
    epochProof: proveKey(map, key),
    change: changeBetween(cursor.seats(epoch.seats)!, cursor.seats(epoch.next)!),
  };
}

/** Remaining seats keep their order, so that each change has exactly one representation. */
function changeBetween(before: readonly Seat[], after: readonly Seat[]): SeatListChange {
  const keys = before.map(keyOf);
  const left: number[] = [];
  const came: { readonly place: number; readonly seat: Seat }[] = [];
  let next = 0;
  for (const [place, seat] of after.entries()) {
    const found = keys.indexOf(keyOf(seat), next);
    if (found < 0) came.push({ place, seat });
    else {
      for (; next < found; next++) left.push(next);
      next = found + 1;
    }
  }
  for (; next < before.length; next++) left.push(next);
  return { left, came };
}

function keyOf(seat: Seat): Hex {
  return hex(seatCodec.encode(seat));
}

function changed(before: readonly Seat[], { left, came }: SeatListChange): readonly Seat[] {
  const gone = new Set(left);
  const after = before.filter((_, place) => !gone.has(place));
  for (const { place, seat } of came) after.splice(place, 0, seat);
  return after;
}

/**
 * The seat sets starting with `first`, each proved by the previous one; or why a handover is invalid.
 * @see spec/protocol/receipt.md V73, V74
 */
export function followHandovers(
  first: SeatSet,
  handovers: readonly Handover[],
  network: { readonly id: Digest; readonly suite: CryptoSuite },
): readonly SeatSet[] | string {
  const sets = [first];
  for (const [at, handover] of handovers.entries()) {
    const next = nextSeats(sets.at(-1)!, handover, network);
    if (typeof next === 'string') {
      mark('V73');
      return `validator set change ${at + 1}, at height ${handover.header.height}, is invalid: ${next}`;
    }
    mark('V74');
    sets.push(next);
  }
  return sets;
}

/** The seat sets of a file whose handovers have been verified, starting with the seats of the genesis. */
export function seatSetsOf(
  seats: readonly Seat[],
  verified: readonly Handover[],
): readonly SeatSet[] {
  const sets: SeatSet[] = [{ digest: seatSetHash(0, seats), seats }];
  for (const { epoch, change } of verified)
    sets.push({
      digest: epochCodec.decode(epoch).next as Digest,
      seats: changed(sets.at(-1)!.seats, change),
    });
  return sets;
}

function nextSeats(
  { digest, seats }: SeatSet,
  { header, votes, epoch: entry, epochProof, change }: Handover,
  network: { readonly id: Digest; readonly suite: CryptoSuite },
): SeatSet | string {
  if (!sameBytes(header.network, network.id)) return 'the block belongs to a different network';
  if (!sameBytes(header.seatSetHash, digest))
    return 'the block does not refer to the previous validator set';
  const unsigned = finalVotesFault(header, votes, seats, network);
  if (unsigned !== null) return `the block is not final: ${unsigned}`;
  const epoch = tryDecode(epochCodec, entry);
  if (epoch === null || !verifyMapProof(header.stateRoot, stateKeys.epoch(), entry, epochProof))
    return 'the proof of the next validator set does not match the block';
  if (sameBytes(epoch.next, digest)) return 'the validator set is unchanged';
  const after = changed(seats, change);
  const isList = after.length >= seatCountMin && after.length <= seatCountMax;
  if (!isList || !sameBytes(seatSetHash(header.epoch + 1, after), epoch.next))
    return 'the new validators do not match those recorded in the state';
  if (!sameBytes(changeCodec.encode(changeBetween(seats, after)), changeCodec.encode(change)))
    return 'the change is not encoded in canonical form';
  return { digest: epoch.next as Digest, seats: after };
}
