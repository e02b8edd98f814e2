/**
 * The distributed hash table of address records.
 *
 * A record is stored on the nodes whose ids are closest to its address by Kademlia distance. A search
 * never dials, so a request travels over existing connections: first to several close peers, and from
 * each of them on to a closer one. Publishing and finding use the same request, with and without a
 * record.
 */

import {
  addressFault,
  isForgotten,
  replaces,
  resourceAddress,
  type SignedAddress,
  signedAddressCodec,
} from '../../../../protocol/account/address-record.ts';
import { mark } from '../../../../protocol/assert.ts';
import { compareBytes, hex, sameBytes, utf8 } from '../../../../protocol/bytes.ts';
import { codec, tryDecode } from '../../../../protocol/codec/codec.ts';
import { bytesUpTo, fixedBytes, struct, uint } from '../../../../protocol/codec/schema.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { recent } from '../../../../protocol/lru.ts';
import { digestBytes } from '../../../../protocol/params.ts';
import { awakeTimeout } from '../../../base/awake.ts';
import { nativeSuite } from '../../../base/crypto.ts';
import type { Network } from '../../../base/interfaces.ts';
import { answerCountMax, connectionCountMax } from '../limits.ts';

/** Number of peers that a request starts with, maximum hops per path, and milliseconds per hop. */
const pathCount = 8;
const hopCountMax = 3;
const hopMs = 1_000;
/** Maximum number of stored records (about 8 MiB). */
const addressCountMax = 4_096;
/** Maximum requests being forwarded at once, so that silent peers leave room for other answers. */
const passingCountMax = answerCountMax / 8;
/** Maximum signature checks per second for one peer's requests. */
export const addressCheckCountMax = 32;

const requestCodec = codec(
  'address request',
  4_096,
  struct({
    address: fixedBytes(digestBytes),
    hops: uint(hopCountMax),
    offered: bytesUpTo(signedAddressCodec.bytesMax),
  }),
);

export type AddressDirectory = {
  /** The latest record known to this node or to the nodes close to the address. It may have expired. */
  readonly find: (address: Uint8Array) => Promise<SignedAddress | null>;
  /** Returns the reason for a refusal, or the number of peers that confirmed the record. */
  readonly publish: (signed: SignedAddress) => Promise<string | number>;
};

export function addressDirectory(
  peers: Pick<Network, 'self' | 'peers' | 'request'>,
  network: Uint8Array,
  { now = Date.now, verify = nativeSuite.verify, countMax = addressCountMax } = {},
): AddressDirectory & { readonly answer: (body: Uint8Array, from: string) => Promise<Uint8Array> } {
  const records = new Map<string, SignedAddress>();
  const checks = recent<{ readonly second: number; count: number }>(connectionCountMax);
  const positionOf = (peer: string): Uint8Array => sha256(utf8(peer));
  const distance = (a: Uint8Array, b: Uint8Array) => a.map((byte, at) => byte ^ b[at]!);
  const own = positionOf(peers.self);
  let passing = 0;

  const held = (address: Uint8Array): SignedAddress | undefined => {
    const found = records.get(hex(address));
    return found && isForgotten(found.record, now()) ? undefined : found;
  };
  const heldBytes = (address: Uint8Array): Uint8Array => {
    const found = held(address);
    return found === undefined ? new Uint8Array(0) : signedAddressCodec.encode(found);
  };
  /** Evicts an expired record if there is one, and otherwise the farthest record. */
  const makeRoom = (): void => {
    const nowMs = now();
    const ownName = BigInt(`0x${hex(own)}`);
    let worst = '';
    let farthest = -1n;
    for (const [name, { record }] of records) {
      const far = record.expiresMs <= nowMs ? 2n ** 256n : BigInt(`0x${name}`) ^ ownName;
      if (far > farthest) [worst, farthest] = [name, far];
    }
    records.delete(worst);
  };
  const isNewer = (address: Uint8Array, one: SignedAddress): boolean =>
    replaces(one, held(address)) && sameBytes(resourceAddress(one.record.resource), address);
  /** Stores a record. Returns the reason if it is invalid, and otherwise null. */
  const keep = (address: Uint8Array, one: SignedAddress): string | null => {
    const fault = addressFault(one, { network, verify }, now());
    if (fault !== null) return fault;
    mark('W78');
    if (!records.has(hex(address)) && records.size >= countMax) makeRoom();
    records.set(hex(address), one);
    return null;
  };
  const mayCheck = (peer: string): boolean => {
    const second = Math.floor(now() / 1_000);
    const known = checks.get(peer);
    const used = known?.second === second ? known : { second, count: 0 };
    checks.set(peer, used);
    return ++used.count <= addressCheckCountMax;
  };
  /** Queries the closest peers until each path has an answer, and returns their records. */
  const ask = async (address: Uint8Array, hops: number, isFirst: boolean) => {
    mark('W79');
    const nearest = peers
      .peers()
      .map((peer) => ({ peer, far: distance(positionOf(peer), address) }))
      .filter(({ far }) => isFirst || compareBytes(far, distance(own, address)) < 0)
      .sort((a, b) => compareBytes(a.far, b.far));
    const body = requestCodec.encode({ address, hops, offered: heldBytes(address) });
    const signal = awakeTimeout((hops + 1) * hopMs);
    const path = async (): Promise<SignedAddress | null> => {
      for (let next = nearest.shift(); next && !signal.aborted; next = nearest.shift()) {
        const answer = await peers
          .request(next.peer, 'address', body, signal, signedAddressCodec.bytesMax)
          .catch(() => null);
        if (answer === null) continue;
        const found = tryDecode(signedAddressCodec, answer);
        if (found !== null && isNewer(address, found)) keep(address, found);
        return found;
      }
      return null;
    };
    return Promise.all(Array.from({ length: isFirst ? pathCount : 1 }, path));
  };

  return {
    find: async (address) => {
      await ask(address, hopCountMax, true);
      return held(address) ?? null;
    },
    publish: async (signed) => {
      const address = resourceAddress(signed.record.resource);
      const isIt = (one?: SignedAddress | null) =>
        one && sameBytes(one.signature, signed.signature);
      const fault = isNewer(address, signed) ? keep(address, signed) : null;
      if (fault !== null) return fault;
      const answers = isIt(held(address)) ? await ask(address, hopCountMax, true) : [];
      return isIt(held(address)) ? answers.filter(isIt).length : 'a later record exists';
    },
    answer: async (body, from) => {
      const { address, hops, offered } = requestCodec.decode(body);
      const one = tryDecode(signedAddressCodec, offered);
      if (one !== null && isNewer(address, one) && mayCheck(from)) keep(address, one);
      if (hops > 0 && passing < passingCountMax) {
        passing += 1;
        await ask(address, hops - 1, false).finally(() => {
          passing -= 1;
        });
      }
      return heldBytes(address);
    },
  };
}
