/** The keys of a seat, as a genesis or an owner names them. */
import { concatBytes } from '../brand.ts';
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

/** One bond, one vote, one draw. */
export type Seat = ShapeOf<typeof seatShape>;

/** The public part of a seat's keys. */
export function publicSeat(keys: SeatKeys): Seat {
  const { publicKey, vrfPublicKey } = keys;
  return { publicKey, vrfPublicKey, possession: vrfPossession(keys) };
}

/** What the signing key of a seat signs so that one account, and no other, can register it. */
export function consentMessage(seat: Seat, owner: Uint8Array, network: Uint8Array): Uint8Array {
  return signedMessage('consent', network, concatBytes(owner, seat.vrfPublicKey));
}

/** The fields of `join` and `rekey` by which the holder of keys lets an account register them. */
export function offerSeat(
  keys: SeatKeys,
  owner: Uint8Array,
  network: Uint8Array,
): { readonly seat: Seat; readonly consent: Uint8Array } {
  const seat = publicSeat(keys);
  return { seat, consent: keys.sign(consentMessage(seat, owner, network)) };
}
