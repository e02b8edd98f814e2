/** Decodes an attestation file, and checks its statement against the receipt or proof inside it. */
import { AttestError } from '../../../protocol/attest/error.ts';
import {
  type AttestationFile,
  attestationCodec,
  attestationMagic,
  attestationVersionOf,
  attestationVersions,
  type ResultStatement,
} from '../../../protocol/attest/formats.ts';
import { statementJson } from '../../../protocol/attest/messages.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { listRoot } from '../../../protocol/merkle/list.ts';
import { frontVersion } from '../../../protocol/receipt/magic.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import { type CheckOutcome, cannotTell, fails, holds } from '../../../protocol/receipt/verdict.ts';
import type { AnyFields } from '../any-report.ts';
import { type FileEvidence, reportFinding } from '../evidence.ts';
import { fileKindOf } from '../kinds.ts';
import { conclude, isProved } from '../report.ts';
import { deriveStatement } from './statement.ts';

function isAttestable(proof: Uint8Array): boolean {
  return ['receipt', 'staged', 'table-proof'].includes(fileKindOf(proof) ?? '');
}

export function readAttestation(bytes: Uint8Array): CheckOutcome<AttestationFile> {
  const version = frontVersion(bytes, attestationMagic);
  if (version === null) return cannotTell('ATTEST_KIND', 'the file is not an attestation');
  if (!attestationVersions.includes(version))
    return cannotTell('ATTEST_VERSION', `the attestation has version ${version}`);
  const file = tryDecode(attestationCodec, bytes);
  return file !== null &&
    version === attestationVersionOf(file.subject) &&
    isAttestable(file.subject.proof)
    ? holds('it is an attestation', file)
    : fails('ATTEST_WRONG', 'the attestation is damaged');
}

/** @throws AttestError ATTEST_WRONG */
export function checkStatement(file: AttestationFile, derived: ResultStatement): void {
  if (JSON.stringify(statementJson(file.statement)) !== JSON.stringify(statementJson(derived)))
    throw new AttestError(
      'ATTEST_WRONG',
      'the statement does not follow from the receipt or proof',
    );
}

/** Adds the statement to the evidence about the file's proof. A front end compares copies with that proof. */
export function withStatement(
  file: AttestationFile,
  evidence: FileEvidence<AnyFields>,
  trust: Trust | null,
): FileEvidence<AnyFields> {
  const report = conclude(evidence, trust);
  if (!isProved(report)) return evidence;
  const found = (outcome: CheckOutcome<unknown>) => [
    ...evidence.findings,
    reportFinding('statement', outcome),
  ];
  const warnings = [...(evidence.outcome!.warnings ?? [])];
  try {
    // The reader's copies can add cautions that the validators could not see.
    const treeOf = (leaves: readonly Uint8Array[]) => ({ root: listRoot(leaves) });
    const derived = deriveStatement(
      { ...report, warnings: [] },
      file.subject,
      treeOf,
      file.statement,
    );
    checkStatement(file, derived.statement);
    warnings.push(...derived.warnings);
  } catch (error) {
    if (!(error instanceof AttestError)) throw error;
    return { ...evidence, findings: found(fails('ATTEST_WRONG', error.message)) };
  }
  const statement = statementJson(file.statement);
  const details = [
    ...Object.entries(statement).map(([name, value]) => `${name} ${value}`),
    'its signatures are not checked here; the contract checks them',
  ];
  const fact = {
    name: 'statement',
    text: `as ${file.subject.abi.join(', ')}, for the adversary share ${file.subject.adversary}`,
    details,
  };
  return {
    ...evidence,
    fields: { ...evidence.fields, statement },
    findings: found(holds('the statement follows from the receipt or proof', true)),
    outcome: { ...evidence.outcome!, warnings, facts: [...(evidence.outcome!.facts ?? []), fact] },
  };
}
