/** Detects by its first bytes whether a file is a receipt or a state proof. */

import { receiptMagic } from './job/receipt.ts';
import { frontVersion } from './magic.ts';
import { stateProofMagic } from './state/proof.ts';

/** The kinds of files that can be audited: a receipt, or a state proof. */
export type ProofKind = 'receipt' | 'state-proof';

/** The kind of a file of any version; null for other bytes. */
export function proofKindOf(bytes: Uint8Array): ProofKind | null {
  if (frontVersion(bytes, receiptMagic) !== null) return 'receipt';
  return frontVersion(bytes, stateProofMagic) !== null ? 'state-proof' : null;
}
