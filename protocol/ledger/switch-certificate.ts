/** What seats sign to change their network's rules: a readiness message, and a certificate of enough of them. */
import { concatBytes } from '../bytes.ts';
import { type Codec, codec } from '../codec/codec.ts';
import { fixedBytes, list, type ShapeOf, struct, uint } from '../codec/schema.ts';
import { quorum } from '../consensus/seats.ts';
import { uint64 } from '../crypto/hash.ts';
import { signedMessage } from '../crypto/signature.ts';
import { epochMax, seatCountMax, signatureBytes } from '../params.ts';

const signerFields = { seat: uint(seatCountMax - 1), signature: fixedBytes(signatureBytes) };
const readyShape = struct({ epoch: uint(epochMax), version: uint(255), ...signerFields });

/** Says that a seat is ready to switch to a version in a term, whose number is in `epoch`. */
export type Ready = ShapeOf<typeof readyShape>;
export const readyCodec: Codec<Ready> = /* @__PURE__ */ codec('ready', 96, readyShape);

export const switchShape = struct({
  version: uint(255),
  /** In ascending order of seat. */
  signers: list(struct(signerFields), seatCountMax),
});
/** Lets a block change the rules. */
export type SwitchCertificate = ShapeOf<typeof switchShape>;

export function readyMessage(
  network: Uint8Array,
  { epoch, version }: Pick<Ready, 'epoch' | 'version'>,
): Uint8Array {
  return signedMessage('ready', network, concatBytes(uint64(epoch), uint64(version)));
}

/** Five sixths: one sixth may be down or run old software, and another sixth may sign dishonestly. */
export function readyQuorum(seats: number): number {
  return Math.max(quorum(seats), Math.floor((5 * seats + 5) / 6));
}
