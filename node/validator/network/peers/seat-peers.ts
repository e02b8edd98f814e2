/** Maps peers to seat keys, because the ledger identifies seats by key and the network by peer id. */
import type { Seat } from '../../../../protocol/account/seat.ts';
import { mark } from '../../../../protocol/assert.ts';
import { concatBytes, type Hex, hex, utf8 } from '../../../../protocol/bytes.ts';
import type { Digest } from '../../../../protocol/crypto/hash.ts';
import { signedMessage } from '../../../../protocol/crypto/signature.ts';
import type { CryptoSuite, SeatKeys } from '../../../../protocol/crypto/suite.ts';
import { recent } from '../../../../protocol/lru.ts';
import { publicKeyBytes, signatureBytes } from '../../../../protocol/params.ts';
import { withTimeout } from '../../../base/async.ts';
import { awakeMs, awakeTimeout } from '../../../base/awake.ts';
import type { Network } from '../../../base/interfaces.ts';
import { seatRequest } from '../../tables/page-store/requests.ts';
import { targetOf } from '../requests/route.ts';

/** Milliseconds: the answer timeout, and the delay before asking again after an answer or silence. */
const answerMsMax = 5_000;
const againMs = { answered: 60_000, silent: 2_000 };
const peerCountMax = 1_024;
const proofBytes = publicKeyBytes + signatureBytes;

const messageOf = (network: Digest, peer: string) =>
  signedMessage('seat-peer', network, utf8(peer));

/**
 * A seat's public key and its signature of our peer id, so that no other peer can reuse the proof.
 * @see spec/protocol/network.md W74
 */
export function seatProof(network: Digest, self: string, keys: SeatKeys | null): Uint8Array {
  if (keys === null) return new Uint8Array(0);
  mark('W74');
  return concatBytes(keys.publicKey, keys.sign(messageOf(network, self)));
}

/** The key that a peer's {@link seatProof} proves, or null. */
export function provedKey(
  rules: { readonly network: Digest; readonly suite: CryptoSuite },
  peer: string,
  proof: Uint8Array,
): Hex | null {
  const key = proof.subarray(0, publicKeyBytes);
  const signature = proof.subarray(publicKeyBytes);
  const isProved =
    signature.length === signatureBytes &&
    rules.suite.verify(key, messageOf(rules.network, targetOf(peer)), signature);
  return isProved ? hex(key) : null;
}

/**
 * The key of each connected peer, or null where none is known.
 * @param waitMs - How long a peer may take to answer, from when it was first asked.
 * @param recheck - Asks the peers without a key again, and waits for them. A validator has no key while
 * it is being restored.
 */
export type PeerKeys = (
  waitMs: number,
  recheck?: boolean,
) => Promise<ReadonlyMap<string, Hex | null>>;

type AskedPeer = {
  key: Hex | null;
  againMs: number;
  firstMs: number;
  asking: Promise<void> | null;
};

export function peerKeys(
  network: Pick<Network, 'peers' | 'request'>,
  rules: { readonly network: Digest; readonly suite: CryptoSuite },
): PeerKeys {
  const known = recent<AskedPeer>(peerCountMax);
  const ask = async (peer: string, entry: AskedPeer): Promise<void> => {
    const proof = await network
      .request(peer, 'blob', seatRequest, awakeTimeout(answerMsMax), proofBytes)
      .catch(() => null);
    entry.againMs = awakeMs() + againMs[proof === null ? 'silent' : 'answered'];
    entry.asking = null;
    if (proof !== null) entry.key = provedKey(rules, peer, proof);
  };
  return async (waitMs, recheck = false) => {
    const now = awakeMs();
    const entries = network.peers().map((peer) => {
      const entry = known.get(peer) ?? { key: null, againMs: 0, firstMs: now, asking: null };
      known.set(peer, entry);
      if (now >= entry.againMs || (recheck && entry.key === null))
        entry.asking ??= ask(peer, entry);
      return [peer, entry] as const;
    });
    const awaited = entries.flatMap(([, { key, asking, firstMs }]) => {
      const leftMs = recheck ? waitMs : firstMs + waitMs - now;
      return key === null && asking !== null && leftMs > 0
        ? [withTimeout(asking, leftMs, () => {})]
        : [];
    });
    await Promise.all(awaited);
    return new Map(entries.map(([peer, { key }]) => [peer, key]));
  };
}

/** Like {@link PeerKeys}, but only includes peers whose key belongs to one of the seats. */
export type PeerSeats = (
  seats: readonly Pick<Seat, 'publicKey'>[],
  waitMs: number,
) => Promise<ReadonlyMap<string, Hex>>;

export function peerSeats(keysOf: PeerKeys): PeerSeats {
  return async (seats, waitMs) => {
    const seated = new Set(seats.map(({ publicKey }) => hex(publicKey)));
    const found = new Map<string, Hex>();
    for (const [peer, key] of await keysOf(waitMs))
      if (key !== null && seated.has(key)) found.set(peer, key);
    return found;
  };
}
