/**
 * Turns the evidence about a file into its report.
 *
 * The rules that hold for every kind of file are applied here, so that no kind can skip one:
 *
 * - Each error bound is compared with the reader's policy, and is printed with its assumptions.
 * - A warning about the signers of any part is a warning about the whole.
 * - A part that is duplicated, unused or from another history is refused.
 * - Each dependency is shown as compared or not compared, and one that does not match is refused.
 * - Characters outside ASCII are also shown as escapes, so that a look-alike cannot pass.
 * - A caution that contradicts the result prevents a verdict.
 * - A file that proves a failure or a refusal has its own verdict, so that nobody takes it for a success.
 * - What the file proves is withheld unless it has passed every check.
 */

import { assert, unreachable } from '../../protocol/assert.ts';
import { sameBytes } from '../../protocol/bytes.ts';
import {
  developmentSentence,
  jointSigners,
  type Signers,
  signerWarnings,
} from '../../protocol/receipt/signers.ts';
import { isOneSuccession, renewalOf } from '../../protocol/receipt/trust/renewal.ts';
import type { Trust } from '../../protocol/receipt/trust/trust.ts';
import { type AuditVerdict, cannotTell, fails, verdictOf } from '../../protocol/receipt/verdict.ts';
import { asciiText, oneLine } from '../base/text.ts';
import { validatorWarnings } from '../base/validator-warnings.ts';
import { boundSentences, checkBound } from './bounds.ts';
import { confidenceSentences } from './confidence.ts';
import {
  type Caution,
  type Dependency,
  type ErrorBound,
  type Fact,
  type FileEvidence,
  type KindFields,
  type ReportFinding,
  reportFinding,
  type SignedPiece,
} from './evidence.ts';
import type { ProofExplanation } from './explain/explain.ts';
import { withEscapedWords } from './look-alikes.ts';
import { describeSubmitters, type ProvedSubmitter } from './submitters.ts';
import { type VouchingValidators, validatorsFact, vouchingValidators } from './validators.ts';

/** `failure-proved`: the file has passed every check, and proves that something failed or was refused. */
export type ReportVerdict = AuditVerdict | 'failure-proved';

/** Whether the file has passed every check, whatever it proves. */
export function isProved({ verdict }: { readonly verdict: ReportVerdict }): boolean {
  return verdict === 'verified' || verdict === 'failure-proved';
}

/** The fields of a report that every kind of file has. Here, *verified* includes `failure-proved`. */
export type CommonReport = {
  readonly verdict: ReportVerdict;
  /** The code and the sentence of the finding that decided; null if verified. */
  readonly code: string | null;
  readonly reason: string | null;
  /** What the file is about, such as `job 1a2b…`; empty if that is unknown. */
  readonly title: string;
  /** What the verdict means; null unless verified. */
  readonly summary: string | null;
  /** Whether the verdict is `failure-proved`. */
  readonly hasFailed: boolean;
  /** What failed or was refused, such as `the transaction was refused`; null for other verdicts. */
  readonly failureText: string | null;
  /** The result of a job; null unless verified. */
  readonly result: Uint8Array | null;
  /** What was asked and what is proved, as rows to display. They include the dependencies. */
  readonly facts: readonly Fact[];
  /** Everything that the result depends on, and whether it was compared with a copy of yours. */
  readonly dependencies: readonly Dependency[];
  /** The error bounds, with what each assumes. Empty unless verified. */
  readonly assumptions: readonly string[];
  /** Reasons for doubt about a verified file. Show them with the result. */
  readonly warnings: readonly string[];
  /** The assumptions and warnings as the commands and pages show them. This wording may change. */
  readonly display: Pick<CommonReport, 'assumptions' | 'warnings'>;
  /** The file is from a development network. Its keys are public, so anyone could have made the file. */
  readonly isDevelopment: boolean;
  /** Remarks about your request. */
  readonly notes: readonly string[];
  readonly findings: readonly ReportFinding[];
  /** The signers of all parts together; null if no quorum signed any. */
  readonly signers: Signers | null;
  /** Who submitted the jobs, or owns the table. Empty unless verified, and for state and answer proofs. */
  readonly submitters: readonly ProvedSubmitter[];
  /** Who computed or signed it; null unless it is verified with a trust file that has names. */
  readonly validators: VouchingValidators | null;
  /** The part with the latest epoch, for `renewTrust`; null unless verified. */
  readonly history: SignedPiece['history'] | null;
  /** The hashes and signatures that were checked. Only `verify --explain` and the pages ask for it. */
  readonly explanation?: ProofExplanation;
};

/** Their proved facts follow the table's name at once. Other results need their whole question first. */
const tableKinds: readonly string[] = ['table-proof', 'table-rows', 'statement'];

export function conclude<Fields extends KindFields>(
  evidence: FileEvidence<Fields>,
  trust: Trust | null,
): CommonReport & Fields {
  const { fields, parts, bounds, question } = evidence;
  const dependencies = question.filter(isDependency);
  const findings = [...evidence.findings, ...partFindings(parts)];
  findings.push(...policyFindings(bounds, trust, findings));
  findings.push(...dependencyFindings(dependencies, findings));
  const cautions = evidence.outcome?.warnings ?? [];
  const warnings = new Set(cautions.filter((caution) => typeof caution === 'string'));
  findings.push(...contradictionFindings(cautions));
  const { verdict, code } = verdictOf(findings);
  const isVerified = verdict === 'verified';
  const outcome = isVerified ? evidence.outcome : null;
  assert(
    !isVerified || (outcome !== null && parts.length > 0 && bounds.length > 0),
    'a verified file has an outcome, a signed part and a bound',
  );
  const signers = parts.map((part) => part.signers);
  const validators = isVerified ? vouchingValidators(parts, trust) : null;
  const isDevelopment = verdict !== 'refuted' && signers.some((one) => one.isDevelopment);
  const history = isVerified ? latestPart(parts).history : null;
  const asked = verdict === 'refuted' ? [] : question;
  const accounts = verdict === 'refuted' ? [] : describeSubmitters(parts, trust, isVerified);
  const askedFacts = [
    ...asked.map((row) => (isDependency(row) ? factOf(row) : row)),
    ...(asked.length === 0 ? [] : accounts.map(({ fact }) => fact)),
  ];
  const leadingCount = tableKinds.includes(fields.kind) ? 1 : askedFacts.length;
  const isCall = outcome?.facts?.some(({ name }) => name === 'operation') === true;
  const isLeading = ({ name }: Fact, at: number): boolean =>
    at < leadingCount || (isCall && name === 'writer');
  return {
    ...fields,
    proved: isVerified ? fields.proved : null,
    verdict: outcome?.failure === undefined ? verdict : 'failure-proved',
    code,
    reason: isVerified ? null : findings.find((finding) => finding.code === code)!.because,
    title: asciiText(outcome?.title ?? evidence.title),
    summary: outcome?.summary ?? null,
    hasFailed: outcome?.failure !== undefined,
    failureText: outcome?.failure ?? null,
    result: outcome?.result ?? null,
    facts: [
      ...askedFacts.filter(isLeading),
      ...(outcome?.facts ?? []),
      ...askedFacts.filter((fact, at) => !isLeading(fact, at)),
      ...(validators === null ? [] : [validatorsFact(validators)]),
    ].flatMap(withEscapedWords),
    dependencies: asked.filter(isDependency),
    assumptions: isVerified ? [...new Set(bounds.flatMap(boundSentences))] : [],
    warnings: isVerified ? [...warnings, ...signerWarnings(signers)] : [],
    display: {
      assumptions: history
        ? [...new Set(bounds.flatMap((one) => confidenceSentences(one, history)))]
        : [],
      warnings: isVerified
        ? [
            ...(isDevelopment ? [developmentSentence] : []),
            ...warnings,
            ...validatorWarnings(signers),
          ]
        : [],
    },
    isDevelopment,
    notes: evidence.notes ?? [],
    findings,
    signers: signers.length === 0 ? null : jointSigners(signers),
    submitters: isVerified ? accounts.map(({ submitter }) => submitter) : [],
    validators,
    history,
  };
}

function contradictionFindings(cautions: readonly Caution[]): readonly ReportFinding[] {
  return cautions.flatMap((caution) =>
    typeof caution === 'string'
      ? []
      : reportFinding('result', cannotTell('AUDIT_CONTRADICTED', caution.contradiction)),
  );
}

function isDependency(row: Fact | Dependency): row is Dependency {
  return 'role' in row;
}

function latestPart(parts: readonly SignedPiece[]): SignedPiece {
  return parts.reduce((latest, part) =>
    part.history.final.epoch > latest.history.final.epoch ? part : latest,
  );
}

function partFindings(parts: readonly SignedPiece[]): readonly ReportFinding[] {
  if (parts.length === 0) return [];
  const latest = latestPart(parts);
  const succession = renewalOf(latest.history);
  const seen = new Set<string>();
  return parts.flatMap(({ name, id, isUsed, history }) => {
    const isRepeated = seen.has(id);
    seen.add(id);
    // Trust in development networks covers many networks, whose seats are unrelated.
    const isOtherHistory =
      sameBytes(history.final.network, latest.history.final.network) &&
      !isOneSuccession(succession, renewalOf(history));
    const faults = [
      isRepeated && fails('AUDIT_DUPLICATE_PART', `${name} occurs twice`),
      isOtherHistory &&
        fails(
          'AUDIT_OTHER_SUCCESSION',
          `${name} and ${latest.name} disagree on how the validators changed`,
        ),
      !isUsed && cannotTell('AUDIT_UNUSED_PART', `the result does not depend on ${name}`),
    ];
    return faults.flatMap((fault) => (fault ? reportFinding('parts', fault) : []));
  });
}

/** The audits of `protocol/` have reported some of these already. */
function policyFindings(
  bounds: readonly ErrorBound[],
  trust: Trust | null,
  known: readonly ReportFinding[],
): readonly ReportFinding[] {
  return bounds.flatMap((bound) => {
    const outcome = trust && checkBound(bound, trust.policy);
    const isNew = outcome !== null && !known.some(({ because }) => because === outcome.because);
    return isNew ? reportFinding('policy', outcome) : [];
  });
}

function dependencyFindings(
  dependencies: readonly Dependency[],
  known: readonly ReportFinding[],
): readonly ReportFinding[] {
  return dependencies.flatMap((dependency) => {
    if (!('code' in dependency) || known.some(({ code }) => code === dependency.code)) return [];
    const { role, code, reason } = dependency;
    const check = role === 'program' || role === 'file' ? `same-${role}` : 'same-input';
    return reportFinding(check, cannotTell(code, reason));
  });
}

function factOf(dependency: Dependency): Fact {
  const { role, description, details = [], status, give } = dependency;
  const isOpen = status === 'not-compared' || status === 'needed';
  return {
    name: role,
    text: [description, comparisonWords(dependency)].filter((part) => part !== '').join('; '),
    details,
    doubtful: status !== 'same' && status !== 'released',
    ...(isOpen && give !== undefined && { give }),
  };
}

function comparisonWords(dependency: Dependency): string {
  switch (dependency.status) {
    case 'same': {
      const how =
        dependency.role === 'input' && !dependency.isRaw ? ' (compared after parsing)' : '';
      return `the same as ${oneLine(dependency.copy)}${how}`;
    }
    case 'different':
      return `NOT the same as ${oneLine(dependency.copy)}${dependency.where ? `: ${oneLine(dependency.where)}` : ''}`;
    case 'unmatched':
      return `not confirmed by ${oneLine(dependency.copy)}: ${oneLine(dependency.reason)}`;
    case 'needed':
      return `not compared: ${oneLine(dependency.reason)}`;
    case 'not-compared':
      return 'not compared';
    case 'released':
      return '';
    default:
      return unreachable(dependency);
  }
}

/** The warnings for a front end that shows the one about a development network separately. */
export function remainingWarnings({ display }: Pick<CommonReport, 'display'>): readonly string[] {
  return display.warnings.filter((warning) => warning !== developmentSentence);
}
