/** The public keys of a seat, as listed in a genesis or registered by an owner. */
import { concatBytes } from '../bytes.ts';
import { fixedBytes, type ShapeOf, struct } from '../codec/schema.ts';
import { signedMessage } from '../crypto/signature.ts';
import type { SeatKeys } from '../crypto/suite.ts';
import { vrfPossession } from '../crypto/vrf.ts';
import { publicKeyBytes, vrfProofBytes } from '../params.ts';

export const seatShape = struct({
  publicKey: fixedBytes(publicKeyBytes),
  vrfPublicKey: fixedBytes(publicKeyBytes),
  /** VRF proof that the holder of the signing key also holds the VRF key. */
  possession: fixedBytes(vrfProofBytes),
});

/** A seat has one bond, one vote and one chance to be drawn. */
export type Seat = ShapeOf<typeof seatShape>;

/** The public part of a seat's keys. */
export function publicSeat(keys: SeatKeys): Seat {
  const { publicKey, vrfPublicKey } = keys;
  return { publicKey, vrfPublicKey, possession: vrfPossession(keys) };
}

/** The message that a seat's key signs so that exactly one account can register the seat. */
export function consentMessage(seat: Seat, owner: Uint8Array, network: Uint8Array): Uint8Array {
  return signedMessage('consent', network, concatBytes(owner, seat.vrfPublicKey));
}

/** The fields of `join` and `rekey` with which the holder of the keys lets an account register them. */
export function offerSeat(
  keys: SeatKeys,
  owner: Uint8Array,
  network: Uint8Array,
): { readonly seat: Seat; readonly consent: Uint8Array } {
  const seat = publicSeat(keys);
  return { seat, consent: keys.sign(consentMessage(seat, owner, network)) };
}
