/** The offer file: lets one account register a validator's keys, without either sharing a secret key. */
import { consentMessage } from '../../../protocol/account/seat.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import type { Seat } from '../../../protocol/ledger/genesis.ts';
import { digestBytes, publicKeyBytes, signatureBytes } from '../../../protocol/params.ts';
import { nativeSuite } from '../../base/crypto.ts';
import { OperatorError } from './error.ts';
import { readPublicFile, seatFields } from './genesis.ts';

const offerSchema = 'anwansi/offer/1';

/** A validator's public keys, and its signature that allows an owner to register them. */
export type SeatOffer = { readonly seat: Seat; readonly consent: Uint8Array };

export function formatOffer(offer: SeatOffer, owner: Uint8Array, network: Uint8Array): string {
  const written = {
    schema: offerSchema,
    network: hex(network),
    owner: hex(owner),
    ...seatFields(offer.seat),
    consent: hex(offer.consent),
  };
  return `${JSON.stringify(written, null, 2)}\n`;
}

/** Reads an offer to this owner in this network. @throws OperatorError `SEAT_OFFER_UNUSABLE` */
export async function readOffer(
  file: string,
  owner: Uint8Array,
  network: Uint8Array,
): Promise<SeatOffer> {
  const refuse = (reason: string): never => {
    throw new OperatorError({ code: 'SEAT_OFFER_UNUSABLE', file, reason });
  };
  const names = ['network', 'owner', 'consent'];
  const { seat, bytes } = await readPublicFile(file, offerSchema, names, refuse);
  const itsNetwork = bytes('network', digestBytes);
  const itsOwner = bytes('owner', publicKeyBytes);
  if (!sameBytes(itsNetwork, network))
    refuse(`it is for network ${hex(itsNetwork)}, not for ${hex(network)}`);
  if (!sameBytes(itsOwner, owner))
    refuse(`it is for account ${hex(itsOwner)}, not for ${hex(owner)}`);
  const consent = bytes('consent', signatureBytes);
  if (!nativeSuite.verify(seat.publicKey, consentMessage(seat, owner, network), consent))
    refuse('its signature is wrong: it was changed');
  return { seat, consent };
}
