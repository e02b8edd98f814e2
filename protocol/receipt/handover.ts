/**
 * Handovers: how the seats of one epoch prove those of a later one.
 *
 * While an epoch goes on, its state holds the hash of the next seats. A *handover* is a final header
 * of such an epoch, the proof of that hash, and what changes about the list of seats. Whoever knows the
 * seats of the genesis follows one handover after another up to those that signed a later header.
 * Epochs that leave the seats as they are need none: honest seats vote only in epochs that they are
 * seats of, so that the votes of a quorum show by themselves that the epoch had these seats.
 *
 * The rules are in spec/protocol/receipt.md.
 */
import { seatShape } from '../account/seat.ts';
import { assert, mark } from '../assert.ts';
import { type Hex, hex, sameBytes } from '../brand.ts';
import { type Codec, codec, tryDecode } from '../codec/codec.ts';
import { bytesUpTo, list, type ShapeOf, struct, uint } from '../codec/schema.ts';
import type { Certificate } from '../consensus/message.ts';
import type { Digest } from '../crypto/hash.ts';
import type { CryptoSuite } from '../crypto/suite.ts';
import { epochCodec } from '../ledger/epochs/epoch.ts';
import { type Seat, seatSetHash } from '../ledger/genesis.ts';
import { type Header, headerHash, headerShape } from '../ledger/header.ts';
import { StateCursor, seatCodec, stateKeys } from '../ledger/state.ts';
import { mapGet, type StateMap } from '../merkle/map.ts';
import { mapProofShape, proveKey, verifyMapProof } from '../merkle/proof.ts';
import { seatCountMax, seatCountMin } from '../params.ts';
import { finalVotes, finalVotesFault, finalVotesShape } from './votes.ts';

/** Changes of the seats that one file can follow: more than ten years of one a day. */
export const handoverCountMax = 4_096;

const placeShape = uint(seatCountMax - 1);
const changeShape = struct({
  /** Places of those that leave in the list before, and of those that come in the list after. */
  left: list(placeShape, seatCountMax),
  came: list(struct({ place: placeShape, seat: seatShape }), seatCountMax),
});
/** The difference between two lists of seats. */
type SeatListChange = ShapeOf<typeof changeShape>;
const changeCodec = codec('change of a list of seats', 1024 * 1024, changeShape);

export const handoverShape = struct({
  /** A header of the last epoch of the seats before, with the Final votes of a quorum of them. */
  header: headerShape,
  votes: finalVotesShape,
  /** The encoded entry `epoch` of its state, and the proof of that. */
  epoch: bytesUpTo(epochCodec.bytesMax),
  epochProof: mapProofShape,
  change: changeShape,
});

export type Handover = ShapeOf<typeof handoverShape>;
export const handoverCodec: Codec<Handover> = codec('handover', 1024 * 1024, handoverShape);

/** A list of seats with its hash. */
export type SeatSet = { readonly digest: Digest; readonly seats: readonly Seat[] };

/**
 * The handover to the seats after an epoch; null if they stay.
 * @param header - Of that epoch, with this state; the certificate is of Final votes for it.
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

/** Whoever stays keeps the order, so that a change has one form. */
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
 * The sets of seats from the first one on, each proved by the one before; or why a handover is none.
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
      return `change ${at + 1} of the seats, at height ${handover.header.height}: ${next}`;
    }
    mark('V74');
    sets.push(next);
  }
  return sets;
}

function nextSeats(
  { digest, seats }: SeatSet,
  { header, votes, epoch: entry, epochProof, change }: Handover,
  network: { readonly id: Digest; readonly suite: CryptoSuite },
): SeatSet | string {
  if (!sameBytes(header.network, network.id)) return 'its header is of another network';
  if (!sameBytes(header.seatSetHash, digest))
    return 'its header is of other seats than those before';
  const unsigned = finalVotesFault(header, votes, seats, network);
  if (unsigned !== null) return `its header is not final: ${unsigned}`;
  const epoch = tryDecode(epochCodec, entry);
  if (epoch === null || !verifyMapProof(header.stateRoot, stateKeys.epoch(), entry, epochProof))
    return 'its header does not prove what comes after its epoch';
  if (sameBytes(epoch.next, digest)) return 'the seats stay';
  const after = changed(seats, change);
  const isList = after.length >= seatCountMin && after.length <= seatCountMax;
  if (!isList || !sameBytes(seatSetHash(header.epoch + 1, after), epoch.next))
    return 'these are not the seats that the state names';
  if (!sameBytes(changeCodec.encode(changeBetween(seats, after)), changeCodec.encode(change)))
    return 'the change is written in another way than the shortest';
  return { digest: epoch.next as Digest, seats: after };
}
