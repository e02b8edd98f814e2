/** Prints the findings of an audit, and the result that a receipt proves. */
import { hex } from '../../protocol/brand.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { assuranceSentence } from '../../protocol/receipt/assurance.ts';
import type { Audit, Conclusion } from '../../protocol/receipt/audit.ts';
import type { Finding } from '../../protocol/receipt/finding.ts';
import type { StateAudit, StateFinding } from '../../protocol/receipt/state-audit.ts';
import { exitCodes } from './error.ts';
import type { Output } from './output.ts';
import { stateDocument, stateVerdictLines } from './state-text.ts';

const marks = { ok: 'ok  ', failed: 'FAIL', skipped: 'skip', unknown: '?   ' } as const;

/** An audited receipt with its conclusion. */
export type Audited = { readonly audit: Audit; readonly conclusion: Conclusion };

/** Prints the audit of a receipt; `out` is the file with its result. Returns the exit code. */
export function tellReceipt(
  { audit, conclusion }: Audited,
  out: string | null,
  output: Output,
): number {
  const { result } = conclusion;
  const lines = conclusion.findings.map(findingLine);
  if (result !== null) lines.push(...resultLines(result, out));
  if (audit.assurance !== null) lines.push(`      ${assuranceSentence(audit.assurance)}`);
  lines.push(...trustLines(conclusion), verdictLine(conclusion, audit));
  output.result(receiptDocument(audit, conclusion, out), lines.join('\n'));
  return verdictCode(conclusion);
}

/** Prints the audit of a state proof; returns the exit code. */
export function tellStateProof(audit: StateAudit, output: Output): number {
  const lines = [
    ...audit.findings.map(findingLine),
    ...trustLines(audit),
    ...stateVerdictLines(audit),
  ];
  output.result(stateDocument(audit), lines.join('\n'));
  return verdictCode(audit);
}

function findingLine({ status, code, because, ...looked }: Finding | StateFinding): string {
  const name = 'lane' in looked && looked.lane !== null ? `lane ${looked.lane}` : looked.check;
  return `${marks[status]}  ${name}: ${because}${code === null ? '' : ` (${code})`}`;
}

/** What to do if no trust was given. */
export function trustLines({ code }: Pick<Conclusion, 'code'>): readonly string[] {
  if (code !== 'AUDIT_NO_TRUST') return [];
  return ['      To verify it, add --trust FILE, or --trust dev for a development network.'];
}

/** The word VERIFIED only occurs in the last line of a verified audit. */
function verdictLine({ verdict, code, failure }: Conclusion, { jobId }: Audit): string {
  const about = jobId === null ? '' : ` job ${hex(jobId)}`;
  switch (verdict) {
    case 'verified':
      return failure === null ? `VERIFIED${about}` : `VERIFIED: failed${about}`;
    case 'refuted':
      return `REFUTED${about}: ${code}`;
    case 'cannot-tell':
      return `CANNOT TELL${about}: ${code}`;
  }
}

export function verdictCode({ verdict }: Pick<Conclusion, 'verdict'>): number {
  return {
    verified: exitCodes.done,
    refuted: exitCodes.refuted,
    'cannot-tell': exitCodes.inconclusive,
  }[verdict];
}

function receiptDocument(
  audit: Audit,
  { verdict, code, findings, failure, result }: Conclusion,
  out: string | null,
) {
  return {
    kind: 'receipt',
    verdict,
    code,
    job: audit.jobId === null ? null : hex(audit.jobId),
    findings,
    failure,
    assurance: audit.assurance === null ? null : assuranceSentence(audit.assurance),
    result: result === null ? null : provedResult(result, out),
  };
}

// Formats a result.

/** Maximum length, and number of lines, of a printed text. */
const shownBytesMax = 2_048;
const shownLinesMax = 24;

/**
 * Its hash as printed by `sha256sum`, then its text, each line with a bar, so that none can look
 * like a verdict.
 */
export function resultLines(result: Uint8Array, file: string | null): readonly string[] {
  const where = file === null ? '' : `, in ${file}`;
  const shown = file === null ? (shownText(result) ?? []) : [];
  const first = `ok    result: ${result.length} bytes, SHA-256 ${hex(sha256(result))}${where}`;
  return [first, ...shown.map((line) => `      | ${line}`.trimEnd())];
}

/** The lines of a short text without control characters; null for other bytes. */
function shownText(result: Uint8Array): readonly string[] | null {
  if (result.length === 0 || result.length > shownBytesMax) return null;
  const text = Buffer.from(result).toString('utf8');
  if (text.includes('\ufffd') || /[^\P{C}\t\n]|[\u2028\u2029]/u.test(text)) return null;
  const lines = text.replace(/\n$/, '').split('\n');
  return lines.length > shownLinesMax ? null : lines;
}

/** The same in a JSON document. */
export function provedResult(result: Uint8Array, file: string | null) {
  return { sha256: hex(sha256(result)), ...resultDocument(result, file) };
}

/** Maximum length of a result that is included in a JSON document. */
const inlineTextMax = 64 * 1024;

/** A result in a JSON document: its file, or the bytes themselves if they are few. */
export function resultDocument(result: Uint8Array, file: string | null) {
  return { bytes: result.length, file, ...(file === null ? inline(result) : {}) };
}

function inline(result: Uint8Array): { readonly text?: string; readonly base64?: string } {
  if (result.length > inlineTextMax) return {};
  try {
    return { text: new TextDecoder('utf-8', { fatal: true }).decode(result) };
  } catch {
    return { base64: Buffer.from(result).toString('base64') };
  }
}
