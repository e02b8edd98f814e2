/**
 * Address records: signed announcements, kept outside the ledger, of where a key's owner can be reached.
 *
 * A *resource* is a public key with metadata, and its hash is an *address*. A *record* adds the parts
 * that change: network locations (`places`), replicas, and when the owner was last seen.
 */
import { mark } from '../assert.ts';
import { compareBytes } from '../bytes.ts';
import { type Codec, codec } from '../codec/codec.ts';
import { fixedBytes, list, type ShapeOf, struct, text, uint } from '../codec/schema.ts';
import { type Digest, hash } from '../crypto/hash.ts';
import { signedMessage } from '../crypto/signature.ts';
import type { CryptoSuite } from '../crypto/suite.ts';
import { digestBytes, publicKeyBytes, signatureBytes, timeMsMax } from '../params.ts';

/** The maximum lifetime of a record, and how far ahead its owner's clock may be, in milliseconds. */
export const recordLifeMsMax = 86_400_000;
const aheadMsMax = 60_000;
const recordBytesMax = 2_048;

const resourceShape = struct({
  key: fixedBytes(publicKeyBytes),
  metadata: list(struct({ name: text(32), text: text(128) }), 8),
});
export type KeyResource = ShapeOf<typeof resourceShape>;
const resourceCodec = codec('resource', recordBytesMax, resourceShape);

const recordShape = struct({
  resource: resourceShape,
  places: list(text(200), 8),
  /** Addresses of other resources that provide the same service. */
  replicas: list(fixedBytes(digestBytes), 8),
  seenMs: uint(timeMsMax),
  expiresMs: uint(timeMsMax),
});
export type AddressRecord = ShapeOf<typeof recordShape>;
const recordCodec = codec('address record', recordBytesMax, recordShape);

const signedAddressShape = struct({
  record: recordShape,
  signature: fixedBytes(signatureBytes),
});
export type SignedAddress = ShapeOf<typeof signedAddressShape>;
export const signedAddressCodec: Codec<SignedAddress> = codec(
  'signed address record',
  recordBytesMax,
  signedAddressShape,
);

/** @see spec/protocol/network.md W76 */
export function resourceAddress(resource: KeyResource): Digest {
  mark('W76');
  return hash('resource', resourceCodec.encode(resource));
}

/** The bytes that the owner signs. @throws CodecError if the record exceeds its limits */
export function addressMessage(network: Uint8Array, record: AddressRecord): Uint8Array {
  return signedMessage('address', network, recordCodec.encode(record));
}

/**
 * Returns why a record is invalid, or null. An expired record still supersedes older ones.
 * @see spec/protocol/network.md W77
 */
export function addressFault(
  { record, signature }: SignedAddress,
  rules: { readonly network: Uint8Array; readonly verify: CryptoSuite['verify'] },
  nowMs: number,
): string | null {
  mark('W77');
  const { resource, places, seenMs, expiresMs } = record;
  const { key, metadata } = resource;
  if (
    !metadata.every(
      ({ name }, at) => /^[\w.-]+$/.test(name) && name > (metadata[at - 1]?.name ?? ''),
    )
  )
    return 'metadata names must be sorted and unique, and contain only letters, digits, . and -';
  if (metadata.some((one) => /\p{Cc}/u.test(one.text))) return 'metadata must be plain text';
  if (!places.every((place) => /^((https?|wss?):\/\/|\/(ip[46]|dns[46]?)\/)[!-~]+$/.test(place)))
    return 'a place must be a multiaddr, or an http, https, ws or wss URL';
  if (expiresMs <= seenMs || expiresMs > seenMs + recordLifeMsMax)
    return 'a record must expire within a day';
  if (seenMs > nowMs + aheadMsMax || isForgotten(record, nowMs))
    return 'its timestamp is in the future, or more than a day old';
  const isSigned = rules.verify(key, addressMessage(rules.network, record), signature);
  return isSigned ? null : 'its signature is not valid for this network';
}

/** Whether a record can be forgotten, because every record that it replaced has also expired. */
export function isForgotten({ seenMs }: AddressRecord, nowMs: number): boolean {
  return seenMs + recordLifeMsMax <= nowMs;
}

export function replaces(one: SignedAddress, other: SignedAddress | undefined): boolean {
  if (other === undefined) return true;
  const later = one.record.seenMs - other.record.seenMs;
  return (later || compareBytes(one.signature, other.signature)) > 0;
}
