/**
 * Records the hashes and signatures that an audit checks, so that a reader can be shown them.
 *
 * A *link* is one check that ties some data to a hash above it, or a hash to signatures. Recording only
 * observes the check: no verdict depends on it, and nothing is computed again.
 */
import { sameBytes } from '../bytes.ts';
import { type HashCall, recordHashes } from '../crypto/hash.ts';
import type { CryptoSuite } from '../crypto/suite.ts';
import type { Seat } from '../ledger/genesis.ts';

/** `expected` is the hash or content id that the link above has proved. */
type HashClaim = { readonly expected: Uint8Array } & (
  | { readonly name: 'row' | 'outcome' | 'stated-row' }
  | { readonly name: 'page' | 'page-list'; readonly index: number }
  | { readonly name: 'lane'; readonly lane: number; readonly agreed: readonly number[] }
  | { readonly name: 'state'; readonly key: Uint8Array; readonly height: number }
  | { readonly name: 'history'; readonly height: number; readonly finalHeight: number }
);

type SignatureClaim = { readonly seats: readonly Seat[] } & (
  | { readonly name: 'signatures'; readonly height: number }
  | { readonly name: 'statement' }
);

/** The first link that is recorded for each signed part of a file. */
type TrustClaim = {
  readonly name: 'trust';
  readonly network: Uint8Array;
  readonly changes: number;
};

export type CheckedSignature = {
  readonly validator: number;
  readonly publicKey: Uint8Array;
  readonly message: Uint8Array;
  readonly signature: Uint8Array;
  readonly isValid: boolean;
};

export type TracedLink = (HashClaim | SignatureClaim | TrustClaim) & {
  readonly holds: boolean;
  readonly hashes: readonly HashCall[];
  readonly signatures?: readonly CheckedSignature[];
};

/** An audit appends its links in the order in which it checks them, from the trust file down. */
export type ProofTrace = TracedLink[];

/** Runs a check, which fails by returning false or null. */
export function traceHashes<T extends boolean | object | null>(
  trace: ProofTrace | undefined,
  claim: HashClaim,
  check: () => T,
): T {
  if (trace === undefined) return check();
  const { result, hashes } = recordHashes(check);
  trace.push({ ...claim, holds: Boolean(result), hashes });
  return result;
}

/** Runs a check of signatures, which returns why they are invalid, or null. */
export function traceSignatures(
  trace: ProofTrace | undefined,
  claim: SignatureClaim,
  suite: CryptoSuite,
  findFault: (suite: CryptoSuite) => string | null,
): string | null {
  if (trace === undefined) return findFault(suite);
  const signatures: CheckedSignature[] = [];
  const verify: CryptoSuite['verify'] = (publicKey, message, signature) => {
    const isValid = suite.verify(publicKey, message, signature);
    const validator = claim.seats.findIndex((seat) => sameBytes(seat.publicKey, publicKey));
    signatures.push({ validator, publicKey, message, signature, isValid });
    return isValid;
  };
  const { result, hashes } = recordHashes(() => findFault({ ...suite, verify }));
  trace.push({ ...claim, holds: result === null, hashes, signatures });
  return result;
}
