/** Audits a statement offline. */
import { mark } from '../../assert.ts';
import { concatBytes, sameBytes } from '../../bytes.ts';
import { tryDecode } from '../../codec/codec.ts';
import { quorum } from '../../consensus/seats.ts';
import { portableSuite } from '../../crypto/signature.ts';
import { verifyInclusion } from '../../merkle/list.ts';
import { tableAddress } from '../../table/encoding/change.ts';
import { InvalidRow, keyText, linesOfBytes, parseJsonText, valueText } from '../../table/row.ts';
import { checkFinality, checkNetwork, type Finality, type Network } from '../finality.ts';
import { frontVersion } from '../magic.ts';
import type { Signers } from '../signers.ts';
import type { StateAuditOptions } from '../state/audit.ts';
import { checkTerms, type StateTerms } from '../state/terms.ts';
import { type ProofTrace, traceHashes, traceSignatures } from '../trace.ts';
import type { Trust } from '../trust/trust.ts';
import {
  type AuditVerdict,
  type CheckOutcome,
  cannotTell,
  type Finding,
  fails,
  holds,
  reporter,
  verdictOf,
} from '../verdict.ts';
import {
  claimMessage,
  type StatementClaim,
  type StatementFile,
  statementFileCodec,
  statementMagic,
  statementSaltBytes,
  statementVersionOf,
  statementVersions,
} from './statement.ts';

/** What a statement shows. `value` is JSON, or null if the version has no such row. */
export type ProvedStatement = Omit<StatementClaim, 'seatSet' | 'count' | 'root'> & {
  readonly table: Uint8Array;
  readonly key: string;
  readonly value: string | null;
};

type StatementCheck = 'file' | 'network' | 'finality' | 'signatures' | 'row' | 'policy';

/** The result of {@link auditStatement}. */
export type StatementAudit = {
  readonly findings: readonly (Omit<Finding, 'check' | 'lane'> & {
    readonly check: StatementCheck;
  })[];
  readonly verdict: AuditVerdict;
  /** The code of the deciding finding; null if verified. */
  readonly code: string | null;
  /** The content of the file, whether proved or not. */
  readonly file: StatementFile | null;
  /** Null unless a quorum signed its header. */
  readonly signers: Signers | null;
  /** Null unless verified. */
  readonly proved: ProvedStatement | null;
};

/** Audits a statement offline. Returns an audit for any input. @see spec/protocol/statements.md Z96, Z97 */
export function auditStatement(
  bytes: Uint8Array,
  trust: Trust | null,
  { suite = portableSuite, nowMs, trace }: StateAuditOptions = {},
): StatementAudit {
  const findings: StatementAudit['findings'][number][] = [];
  const report = reporter(findings);
  const file = report('file', readStatement(bytes));
  const network = file && report('network', checkNetwork(file.seats, trust, suite));
  const finality =
    network && report('finality', checkFinality(file!.seats, network, trust, nowMs, trace));
  const isSigned =
    finality && report('signatures', checkSignatures(file!, network!, finality, trace));
  const row = isSigned && report('row', checkLeaf(file!, trace));
  if (row && trust) report('policy', checkTerms(statementTerms(file!), trust.policy));
  const { verdict, code } = verdictOf(findings);
  const audit = { findings, verdict, code, file, signers: finality?.signers ?? null };
  if (verdict !== 'verified') return { ...audit, proved: null };
  const { seatSet: _, count: __, root: ___, ...shown } = file!.claim;
  return {
    ...audit,
    proved: { ...shown, ...row!, table: tableAddress(network!.id, shown.owner, shown.name) },
  };
}

export function statementTerms({
  claim: { lossExponent, adversary },
  seats,
}: StatementFile): StateTerms {
  const subject = 'any version since the table was last created';
  return { lossExponent, adversary, rules: seats.version, subject };
}

function readStatement(bytes: Uint8Array): CheckOutcome<StatementFile> {
  const version = frontVersion(bytes, statementMagic);
  if (version === null || !statementVersions.includes(version))
    return cannotTell(
      'STATEMENT_VERSION',
      'the file is not a statement that this release can read',
    );
  const file = tryDecode(statementFileCodec, bytes);
  return file === null || version !== statementVersionOf(file.claim)
    ? fails('TABLE_PROOF_MALFORMED', 'the file is truncated or damaged')
    : holds(`the file is a well-formed statement (${bytes.length} bytes)`, file);
}

function checkSignatures(
  { claim, signatures }: StatementFile,
  { id, suite }: Network,
  { final, sets }: Finality,
  trace: ProofTrace | undefined,
): CheckOutcome<true> {
  mark('Z96');
  const { digest, seats } = sets.at(-1)!;
  // Otherwise former validators could date a row after their time, without forging a header.
  if (!sameBytes(claim.seatSet, digest) || claim.untilMs > final.timeMs)
    return fails('AUDIT_ROW_STATEMENT', 'the statement does not belong to the block in the file');
  const fault = traceSignatures(trace, { name: 'statement', seats }, suite, (observed) => {
    const message = claimMessage(id, claim);
    const isValid = signatures.every(
      ({ seat, signature }, at) =>
        seat > (signatures[at - 1]?.seat ?? -1) &&
        seat < seats.length &&
        observed.verify(seats[seat]!.publicKey, message, signature),
    );
    return isValid && signatures.length === quorum(seats.length)
      ? null
      : 'a quorum of the validators has not signed this statement';
  });
  return fault === null
    ? holds(`${signatures.length} of ${seats.length} validators signed the statement`, true)
    : fails('AUDIT_ROW_STATEMENT', fault);
}

function checkLeaf(
  { claim, leaf, index, path }: StatementFile,
  trace: ProofTrace | undefined,
): CheckOutcome<Pick<ProvedStatement, 'key' | 'value'>> {
  mark('Z97');
  const isListed = traceHashes(trace, { name: 'stated-row', expected: claim.root }, () =>
    verifyInclusion({ root: claim.root, size: claim.count, index, leaf, proof: path }),
  );
  if (!isListed) return fails('AUDIT_ROW', 'the row is not among those that the validators signed');
  try {
    return holds('the validators signed this row', rowOfLeaf(leaf));
  } catch (error) {
    if (error instanceof InvalidRow)
      return fails('AUDIT_ROW', `the row cannot be read: ${error.message}`);
    throw error;
  }
}

/** @throws InvalidRow */
export function rowOfLeaf(leaf: Uint8Array): Pick<ProvedStatement, 'key' | 'value'> {
  const [line, other] = linesOfBytes(
    concatBytes(leaf.subarray(statementSaltBytes), Uint8Array.of(10)),
  );
  const { 0: key, 1: parsed = null } = Object(parseJsonText(line!));
  const value = valueText(parsed);
  if (line !== `[${keyText(key)},${value}]` || other !== undefined)
    throw new InvalidRow('its encoding is not canonical');
  return { key, value: parsed === null ? null : value };
}
