/**
 * Audits a state proof offline: verified, refuted or cannot tell.
 *
 * A *state proof* shows the value under one key of the ledger's state at one final block, or shows
 * that the key has no value. It says nothing about later blocks. The audit checks that:
 *
 * 1. The proof belongs to the network of the reader's trust file.
 * 2. A quorum of that network's seats signed the block header.
 * 3. The entry is under the header's state root.
 *
 * `proof.ts` has the format. `answer-proof.ts` combines several state proofs to prove what a machine
 * would answer. `terms.ts` compares the error bound of a machine or table with the reader's policy.
 */
import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import type { Digest } from '../../crypto/hash.ts';
import { portableSuite } from '../../crypto/signature.ts';
import type { CryptoSuite } from '../../crypto/suite.ts';
import { type Header, headerHash } from '../../ledger/header.ts';
import { formatStateKey } from '../../ledger/state-entry.ts';
import { verifyInclusion } from '../../merkle/list.ts';
import { mapPath } from '../../merkle/map.ts';
import { verifyMapProof } from '../../merkle/proof.ts';
import { StateProofError } from '../error.ts';
import { checkFinality, checkNetwork, type Network } from '../finality.ts';
import type { Signers } from '../signers.ts';
import { type ProofTrace, traceHashes } from '../trace.ts';
import { genesisHeader } from '../trust/genesis-header.ts';
import type { Trust } from '../trust/trust.ts';
import {
  type AuditVerdict,
  type CheckOutcome,
  cannotTell,
  type Finding,
  fails,
  holds,
  notReached,
  reporter,
  verdictOf,
} from '../verdict.ts';
import { parseStateProof, type StateProof } from './proof.ts';

/** The checks of a state proof, in order. */
export const stateChecks = ['proof', 'network', 'finality', 'history', 'state'] as const;
/** The name of one check of a state proof. */
export type StateCheck = (typeof stateChecks)[number];

/** One line of an audit of a state proof. */
export type StateFinding = Omit<Finding, 'check' | 'lane'> & { readonly check: StateCheck };

/** The state entry under a key at a final block. It says nothing about later blocks. */
export type ProvedEntry = {
  readonly network: Digest;
  /** The key, so that readers can check that it is the right one. */
  readonly key: Uint8Array;
  /** Null if there was no entry. */
  readonly value: Uint8Array | null;
  readonly height: number;
  /** Hash of the header of that height. */
  readonly hash: Digest;
  /** Chain time of that header, milliseconds since 1970. */
  readonly timeMs: number;
};

/** The result of {@link auditStateProof}. */
export type StateAudit = {
  /** One for each check, in the order of {@link stateChecks}. */
  readonly findings: readonly StateFinding[];
  readonly verdict: AuditVerdict;
  /** The code of the deciding finding; null if verified. */
  readonly code: string | null;
  /** The content of the file, whether proved or not; see the findings. */
  readonly proof: StateProof | null;
  /** What is proved; null unless verified. */
  readonly proved: ProvedEntry | null;
  /** Null unless a quorum signed its header. */
  readonly signers: Signers | null;
};

/** The options of {@link auditStateProof}. */
export type StateAuditOptions = {
  /** Verifies signatures; use {@link portableSuite} if nothing faster is available. */
  readonly suite?: CryptoSuite;
  /** The reader's clock, `Date.now()`. Without it, a header from the future goes unnoticed. */
  readonly nowMs?: number;
  /** Receives the hashes and signatures that the audit checks. */
  readonly trace?: ProofTrace | undefined;
};

/**
 * Audits the bytes of a state proof. Returns an audit for any input, even a malformed one.
 * @param trust - Null if the reader has none; then nothing can be verified. Only the policy's `recent`
 *   setting applies, because a state proof is not about a job.
 * @see spec/protocol/receipt.md V59 to V68
 */
export function auditStateProof(
  bytes: Uint8Array,
  trust: Trust | null,
  { suite = portableSuite, nowMs, trace }: StateAuditOptions = {},
): StateAudit {
  const findings: StateFinding[] = [];
  const report = reporter(findings);
  const proof = report('proof', readProof(bytes));
  const network = proof && report('network', checkNetwork(proof, trust, suite));
  const finality =
    network && report('finality', checkFinality(proof!, network, trust, nowMs, trace));
  const final = finality?.final ?? null;
  const rooted = final && report('history', checkOrigin(proof!, network!, final));
  if (rooted !== null) report('state', checkEntry(proof!, final!, trace));
  const cause = findings.findLast(({ status }) => status !== 'ok');
  for (const check of stateChecks.slice(findings.length)) report(check, notReached(cause?.check));
  const { verdict, code } = verdictOf(findings);
  const proved = verdict === 'verified' ? provedEntry(proof!, network!) : null;
  return { findings, verdict, code, proof, proved, signers: finality?.signers ?? null };
}

function readProof(bytes: Uint8Array): CheckOutcome<StateProof> {
  try {
    const proof = parseStateProof(bytes);
    return holds(`the file is well formed (${bytes.length} bytes)`, proof);
  } catch (error) {
    if (!(error instanceof StateProofError)) throw error;
    const { code, message } = error;
    return code === 'STATE_PROOF_MALFORMED' ? fails(code, message) : cannotTell(code, message);
  }
}

/** @see spec/protocol/receipt.md V65, V66 */
function checkOrigin(
  { genesisProof }: StateProof,
  { genesis }: Network,
  { height, historyRoot }: Header,
): CheckOutcome<true> {
  const leaf = headerHash(genesisHeader(genesis));
  const claim = { root: historyRoot, size: height, index: 0, leaf, proof: genesisProof };
  if (!verifyInclusion(claim)) {
    mark('V65');
    const because = 'the genesis is not proved to be an ancestor of the final block';
    return fails('AUDIT_HISTORY', because);
  }
  mark('V66');
  return holds(`the genesis is an ancestor of final block ${height}`, true);
}

/** @see spec/protocol/receipt.md V67, V68 */
function checkEntry(
  { key, path, value, mapProof }: StateProof,
  { height, stateRoot }: Header,
  trace: ProofTrace | undefined,
): CheckOutcome<true> {
  const name = formatStateKey(key);
  const held = value === null ? 'nothing' : `the given ${value.length}-byte value`;
  const isInState =
    sameBytes(path, mapPath(key)) &&
    traceHashes(trace, { name: 'state', key, height, expected: stateRoot }, () =>
      verifyMapProof(stateRoot, key, value, mapProof),
    );
  if (!isInState) {
    mark('V67');
    const because = `the proof that ${name} holds ${held} does not match the finalized state`;
    return fails('AUDIT_STATE', because);
  }
  mark('V68');
  return holds(`the finalized state at height ${height} shows that ${name} holds ${held}`, true);
}

function provedEntry({ key, value, final }: StateProof, { id }: Network): ProvedEntry {
  const { height, timeMs } = final;
  return { network: id, key, value, height, hash: headerHash(final), timeMs };
}
