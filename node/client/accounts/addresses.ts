/** Publishes and looks up address records through an untrusted node. */

import {
  type AddressRecord,
  addressFault,
  addressMessage,
  type KeyResource,
  resourceAddress,
  signedAddressCodec,
} from '../../../protocol/account/address-record.ts';
import { hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { CodecError } from '../../../protocol/codec/error.ts';
import { verifySignature } from '../../../protocol/crypto/signature.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { networkId } from '../../../protocol/ledger/genesis.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { malformed } from '../http/error.ts';
import type { Client } from '../http/http.ts';
import { call } from '../http/json-request.ts';
import { type Asking, transportOf } from '../http/transport.ts';
import { checkOptions, type OptionNames } from '../options.ts';
import { type AccountKeys, signAs } from './signer.ts';

type Metadata = Readonly<Record<string, string>>;

/** The options of {@link publishAddress}. */
export type AddressOptions = Asking & {
  readonly keys: AccountKeys;
  /** Part of the address, so that one key can have several addresses. */
  readonly metadata?: Metadata;
  /** Multiaddrs and URLs. */
  readonly places: readonly string[];
  readonly replicas?: readonly Uint8Array[];
  /** How long the record is valid: at most a day. Default: an hour. */
  readonly forMs?: number;
};

class AddressError extends ProtocolError {
  constructor(message: string) {
    super({ code: 'ADDRESS_REFUSED' }, message);
  }
}

/** @throws AddressError if the data exceeds the limits of a record */
function withinLimits<T>(encode: () => T): T {
  try {
    return encode();
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    throw new AddressError(
      'expected at most 8 places of 200 characters, 8 replicas, 8 names of 32 characters with values of 128, and 2 KiB in all',
    );
  }
}

function resourceOf(key: Uint8Array, metadata: Metadata): KeyResource {
  const names = Object.keys(metadata).sort();
  if (names.some((name) => typeof metadata[name] !== 'string'))
    throw new AddressError('metadata must be plain text');
  return { key, metadata: names.map((name) => ({ name, text: metadata[name]! })) };
}

/** The earlier name of {@link AddressOptions}. */
export type AddressWish = AddressOptions;

const addressOptionNames: OptionNames<AddressOptions> = {
  keys: true,
  metadata: true,
  places: true,
  replicas: true,
  forMs: true,
  signal: true,
};

/** The address of a public key with metadata. */
export function addressOfKey(key: Uint8Array, metadata: Metadata = {}): Uint8Array {
  return withinLimits(() => resourceAddress(resourceOf(key, metadata)));
}

/** Replaces the record of an address. `peers` is the number of confirmations that the node reports. */
export async function publishAddress(
  node: Client,
  options: AddressOptions,
): Promise<{ readonly address: Uint8Array; readonly expiresMs: number; readonly peers: number }> {
  checkOptions('publishAddress', options, addressOptionNames, ['dryRun']);
  const { keys, metadata = {}, places, replicas = [], forMs = 3_600_000, signal } = options;
  const network = networkId(await node.genesis({ signal }));
  const resource = resourceOf(keys.publicKey, metadata);
  const seenMs = Date.now();
  const record = { resource, places, replicas, seenMs, expiresMs: seenMs + forMs };
  const message = withinLimits(() => addressMessage(network, record));
  const signature = await signAs(keys, message, signal);
  const body = withinLimits(() => signedAddressCodec.encode({ record, signature }));
  const { peers } = await call(transportOf(node), routes.publishAddress, { body }, { signal });
  return { address: resourceAddress(resource), expiresMs: record.expiresMs, peers };
}

/** Looks up the record of an address and checks its signature. Null if it is missing or has expired. */
export async function findAddress(
  node: Client,
  address: Uint8Array,
  asking?: Asking,
): Promise<AddressRecord | null> {
  const params = { address: hex(address) };
  const { record: text } = await call(transportOf(node), routes.address, { params }, asking);
  if (text === null) return null;
  const signed = tryDecode(signedAddressCodec, unhex(text) ?? new Uint8Array(0));
  if (signed === null || !sameBytes(resourceAddress(signed.record.resource), address))
    throw malformed(node.url, 'it returned no record for this address');
  if (signed.record.expiresMs <= Date.now()) return null;
  const rules = { network: networkId(await node.genesis(asking)), verify: verifySignature };
  const fault = addressFault(signed, rules, Date.now());
  if (fault !== null) throw malformed(node.url, `its record is invalid: ${fault}`);
  return signed.record;
}
