/**
 * Proves what became of a transaction or job whose deadline has passed.
 *
 * The ledger forgets a nonce after the second of its deadline (L18), so the latest state cannot show
 * whether it was used. An *expiry proof* shows the state of an earlier block: one that is early enough to
 * remember the nonce, and whose child is too late to use it.
 */
import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { type Codec, codec, tryDecode } from '../../codec/codec.ts';
import { bytesUpTo, nullable, type ShapeOf, struct } from '../../codec/schema.ts';
import { secondOf } from '../../ledger/accounts/nonces.ts';
import { epochCodec } from '../../ledger/epoch-record.ts';
import type { Genesis } from '../../ledger/genesis.ts';
import { type Header, headerHash, headerShape } from '../../ledger/header.ts';
import { type Charge, chargeCodec, stateKeys } from '../../ledger/state.ts';
import { listProofShape, verifyInclusion } from '../../merkle/list.ts';
import { mapGet, type StateMap } from '../../merkle/map.ts';
import { mapProofShape, proveKey, verifyMapProof } from '../../merkle/proof.ts';
import { checkpointOf, devPolicy } from '../trust/trust.ts';
import { auditStateProof } from './audit.ts';
import { type StateProof, stateProofBytesMax } from './proof.ts';

/** The nonce and the deadline of a signed transaction or job. */
export type SignedNonce = {
  readonly account: Uint8Array;
  readonly nonce: bigint;
  readonly latestMs: number;
};

/** Whether a block used the nonce and, if its transaction failed or paid extra, the charge. */
export type NonceFate = { readonly isUsed: boolean; readonly charge: Charge | null };

/** The last block of a second, with its state and its child. */
export type SecondEnd = { readonly last: Header; readonly map: StateMap; readonly next: Header };

const entryShape = struct({
  value: nullable(bytesUpTo(chargeCodec.bytesMax)),
  proof: mapProofShape,
});
const expiryProofShape = struct({
  /** A state proof of the key `epoch`, at `next` or a later block. */
  anchor: bytesUpTo(stateProofBytesMax),
  /** The proof of `next` under the anchor's history root; empty if it is the anchor's own header. */
  nextProof: listProofShape,
  next: headerShape,
  last: headerShape,
  /** Entries in the state of `last`. */
  nonce: entryShape,
  charge: entryShape,
});
export type ExpiryProof = ShapeOf<typeof expiryProofShape>;

export const expiryProofCodec: Codec<ExpiryProof> = codec(
  'expiry proof',
  stateProofBytesMax + 64 * 1024,
  expiryProofShape,
);

/** Whether the state of `last` decides the fate of nonces with this deadline. */
export function decides({ last, next }: Omit<SecondEnd, 'map'>, latestMs: number): boolean {
  mark('Q31');
  return secondOf(last.timeMs) <= secondOf(latestMs) && latestMs < next.timeMs;
}

export function issueExpiryProof(
  { account, nonce }: SignedNonce,
  { last, map, next }: SecondEnd,
  finality: Pick<ExpiryProof, 'anchor' | 'nextProof'>,
): Uint8Array {
  const entry = (key: Uint8Array) => ({ value: mapGet(map, key), proof: proveKey(map, key) });
  return expiryProofCodec.encode({
    ...finality,
    next,
    last,
    nonce: entry(stateKeys.nonce(account, nonce)),
    charge: entry(stateKeys.charge(account, nonce)),
  });
}

/** Checks the state proof of a key against a genesis. Returns null unless it is valid. */
export function entryUnder(
  genesis: Genesis,
  key: Uint8Array,
  bytes: Uint8Array,
): StateProof | null {
  const { proved, proof } = auditStateProof(bytes, checkpointOf(genesis, devPolicy));
  return proved !== null && sameBytes(proved.key, key) ? proof : null;
}

/**
 * Whether a final header is certain to be part of the chain, given its state's entry `epoch`. Blocks past
 * the end of an epoch get Final votes too (G17), but the chain then continues from an earlier time.
 */
export function isInChain(epoch: Uint8Array | null): boolean {
  mark('Q29');
  return epoch === null || tryDecode(epochCodec, epoch)?.closed === null;
}

/**
 * Returns what the bytes prove about a nonce, or null if they prove nothing.
 * @param genesis - The genesis of the network that the transaction or job was signed for.
 * @see spec/protocol/account.md Q29 to Q32
 */
export function auditExpiryProof(
  bytes: Uint8Array,
  genesis: Genesis,
  { account, nonce, latestMs }: SignedNonce,
): NonceFate | null {
  const proof = tryDecode(expiryProofCodec, bytes);
  if (proof === null || !decides(proof, latestMs)) return null;
  const anchor = entryUnder(genesis, stateKeys.epoch(), proof.anchor);
  if (anchor === null || !isInChain(anchor.value) || !leadsTo(proof, anchor.final)) return null;
  mark('Q32');
  for (const kind of ['nonce', 'charge'] as const) {
    const { value, proof: path } = proof[kind];
    const key = stateKeys[kind](account, nonce);
    if (!verifyMapProof(proof.last.stateRoot, key, value, path)) return null;
  }
  const charge = proof.charge.value && tryDecode(chargeCodec, proof.charge.value);
  return { isUsed: proof.nonce.value !== null, charge };
}

function leadsTo({ last, next, nextProof: proof }: ExpiryProof, final: Header): boolean {
  mark('Q30');
  const leaf = headerHash(next);
  const claim = { root: final.historyRoot, size: final.height, index: next.height, leaf, proof };
  const isFinal = sameBytes(leaf, headerHash(final)) || verifyInclusion(claim);
  return isFinal && sameBytes(next.parent, headerHash(last));
}
