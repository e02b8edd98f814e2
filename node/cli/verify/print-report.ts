/** Prints the verifier's report: what was computed, the result, its assurance, and the verdict. */

import { hex } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { developmentSentence } from '../../../protocol/receipt/signers.ts';
import { oneLine } from '../../base/text.ts';
import { tableLines } from '../../engines/sql/format.ts';
import type { SqlResult } from '../../engines/sql/result.ts';
import { reportDocument } from '../../verifier/document.ts';
import type { Fact, ReportFinding } from '../../verifier/evidence.ts';
import { inputNoiseText } from '../../verifier/jobs/input-noise.ts';
import type { ComparedOutput } from '../../verifier/jobs/job-fields.ts';
import { isProved, remainingWarnings } from '../../verifier/report.ts';
import type { VerifyReport } from '../../verifier/verify.ts';
import { exitCodes } from '../frame/error.ts';
import type { Output } from '../frame/output.ts';
import { explanationLines } from './explain-lines.ts';

/**
 * @param out - The file to which the result was written.
 * @param more - Additional fields of the JSON document.
 */
export function printReport(
  report: VerifyReport,
  out: string | null,
  output: Output,
  more: object = {},
): void {
  for (const note of report.notes) output.warn(note);
  for (const finding of report.findings) if (!decides(finding)) output.detail(findingLine(finding));
  const body =
    report.kind === 'chain' ? chainLines(report, out, output) : bodyLines(report, out, output);
  const lines = [
    // The query and the result of a verified job are shown exactly as they are.
    ...(report.verdict === 'verified' ? body : body.map(withoutVerdict)),
    ...(report.explanation ? explanationLines(report.explanation).map(withoutVerdict) : []),
    ...(report.isDevelopment ? [developmentSentence] : []),
    ...[...report.display.assumptions, ...remainingWarnings(report)].map(withoutVerdict),
    ...report.findings.filter(decides).map(findingLine),
    ...remedyLines(report),
    verdictLine(report),
  ];
  output.result({ ...reportDocument(report, out), ...more }, lines.join('\n'), true);
}

export function verdictCode({ verdict }: Pick<VerifyReport, 'verdict'>): number {
  return {
    verified: exitCodes.done,
    'failure-proved': exitCodes.jobFailed,
    refuted: exitCodes.refuted,
    'cannot-tell': exitCodes.inconclusive,
  }[verdict];
}

function chainLines(
  { steps, verdict }: Extract<VerifyReport, { kind: 'chain' }>,
  out: string | null,
  output: Output,
): readonly string[] {
  return steps.flatMap((step, at) => [
    row(`step ${at + 1}`, oneLine(step.name)),
    ...bodyLines(step, at === 0 ? out : null, output),
    ...step.display.assumptions,
    // For a verified chain, the warnings of all steps are printed at the end instead.
    ...(isProved({ verdict }) ? [] : remainingWarnings(step)),
    row('job', step.audit.jobId === null ? 'unknown' : hex(step.audit.jobId)),
    '',
  ]);
}

function bodyLines(report: VerifyReport, out: string | null, output: Output): readonly string[] {
  const facts = report.facts.flatMap(factLines);
  if (!('outputs' in report)) return facts.map(withoutVerdict);
  const { result, proved, outputs, sql } = report;
  if (sql !== null)
    output.detail(
      `note  input files were parsed with version ${sql.reader} of the rules for column types`,
    );
  if (result !== null) output.detail(`note  input noise: ${inputNoiseText(report.audit)}`);
  return [
    ...facts,
    ...(result === null ? [] : resultLines(result, out, proved!.rows)),
    ...(proved?.hashesOnly ? [proved.hashesOnly, ...hashesHint(out, outputs, output)] : []),
    ...outputs.flatMap((one) => outputLines(one, proved?.hasFiles === false)).map(withoutVerdict),
  ];
}

const row = (name: string, text: string): string => `${name.padEnd(12)}${text}`;

/**
 * Escapes the word VERIFIED. Scripts search for it, so untrusted names and parameters must not inject
 * it.
 */
const withoutVerdict = (line: string): string => line.replaceAll('VERIFIED', '\\u{56}ERIFIED');

function factLines({ name, text, details = [], lines = [], give }: Fact): readonly string[] {
  const hint = give === undefined ? '' : `; compare your copy with --${give}`;
  const below = [...details, ...lines.map((line) => (line === '' ? '|' : `| ${line}`))];
  return [row(name, text + hint), ...below.map((line) => row('', line))];
}

function hashesHint(
  out: string | null,
  outputs: readonly ComparedOutput[],
  output: Output,
): readonly string[] {
  if (out !== null)
    return [`${out} contains only the hashes, in SHA256SUMS. Check your files with sha256sum -c.`];
  return outputs.length > 0
    ? []
    : [output.typed('`anwansi verify --output FOLDER` checks your copies.')];
}

/** Maximum number of paths printed for each kind. The JSON document lists all of them. */
const shownPathCountMax = 10;

function outputLines(
  { name, proved, missing, changed, foreign }: ComparedOutput,
  isSingleResult: boolean,
): readonly string[] {
  if (isSingleResult && proved.length === 1 && foreign.length === 0)
    return [row('output', `${oneLine(name)} contains the job’s result`)];
  if (proved.length + missing.length + changed.length === 0 && foreign.length === 1)
    return [row('output', `${oneLine(name)} differs from the job’s output`)];
  const listed = (what: string, paths: readonly string[]): readonly string[] => {
    const more = paths.length - shownPathCountMax;
    const shown = paths.slice(0, shownPathCountMax).map((path) => `${what}: ${oneLine(path)}`);
    return more > 0 ? [...shown, `${what}: ${more} more, which --json lists`] : shown;
  };
  const which =
    proved.length === 1 ? `1 file, ${oneLine(proved[0]!)}, is` : `${proved.length} files are`;
  const faults = [
    ...listed('missing', missing),
    ...listed('changed', changed),
    ...listed('unexpected', foreign),
  ];
  return [
    row('output', `${oneLine(name)}: ${which} identical to the job’s output`),
    ...faults.map((line) => row('', line)),
  ];
}

/** Whether a finding affects the verdict. Other findings are printed only with `-v`. */
function decides({ status, code }: ReportFinding): boolean {
  return status !== 'ok' && code !== 'AUDIT_NOT_REACHED';
}

const marks = { ok: 'ok  ', failed: 'FAIL', skipped: 'skip', unknown: '?   ' } as const;

function findingLine({ check, lane = null, status, code, because }: ReportFinding): string {
  const name = lane === null ? check : `lane ${lane}`;
  return `${marks[status]}  ${name}: ${withoutVerdict(oneLine(because))}${code === null ? '' : ` (${code})`}`;
}

const upgrade = 'Upgrade Anwansi, and verify the file again.';

/** Hints for the findings that the reader can act on. `anwansi-verify` has no catalog of codes. */
const remedies: Readonly<Record<string, string>> = {
  AUDIT_NO_TRUST: 'To verify it, add --trust FILE, or --trust dev for a development network.',
  AUDIT_PROGRAM_NEEDED:
    'Add --program FILE. `run`, `exec` and `job receipt` save it beside the receipt, as RECEIPT.wasm.',
  AUDIT_TABLE_PROGRAM:
    'If you agreed to the change, run `table audit` with --program for each allowed program.',
  AUDIT_INPUT_NEEDED: 'Give a file for every table of the query with --input.',
  AUDIT_OTHER_FILE: 'If the command was meant to have that file, give your copy of it with --file.',
  ATTEST_VERSION: upgrade,
  ATTEST_WRONG: 'Do not rely on this file. Attest the receipt again.',
  RECEIPT_VERSION: upgrade,
  STATEMENT_VERSION: upgrade,
  TABLE_NOT_RUN:
    'Give --api with a node that still has this version, and your copies with --input and --program.',
  TABLE_PROOF_MALFORMED: 'Do not rely on this file. Ask for a new copy.',
  TABLE_PROOF_VERSION: upgrade,
};

function remedyLines({ code }: VerifyReport): readonly string[] {
  const remedy = remedies[code ?? ''];
  return remedy === undefined ? [] : [`      ${remedy}`];
}

/** Formats the verdict. The word VERIFIED appears only if the report is verified. */
function verdictLine({ verdict, code, title, failureText }: VerifyReport): string {
  const about = title === '' ? '' : ` ${withoutVerdict(title)}`;
  if (verdict === 'verified') return `VERIFIED${about}`;
  if (verdict === 'failure-proved') return `PROVED: ${failureText} (${about.trimStart()})`;
  return `${verdict === 'refuted' ? 'REFUTED' : 'CANNOT TELL'}${about}: ${code}`;
}

/** Limits on the length and line count of a result that is printed as text. */
const shownBytesMax = 2_048;
const shownLinesMax = 24;

/**
 * Formats a result: its hash, as printed by `sha256sum`, and then its text. Each line of the text is
 * prefixed with a bar, so that it cannot be mistaken for a verdict.
 */
export function resultLines(
  result: Uint8Array,
  file: string | null,
  table: SqlResult | null = null,
): readonly string[] {
  const where = file === null ? '' : `, in ${file}`;
  const shown = file === null ? ((table ? shownTable(table) : shownText(result)) ?? []) : [];
  const first = row('result', `${result.length} bytes, SHA-256 ${hex(sha256(result))}${where}`);
  return [first, ...shown.map((line) => row('', `| ${line}`).trimEnd())];
}

/** Returns the lines of a result that is short text without control characters; otherwise null. */
function shownText(result: Uint8Array): readonly string[] | null {
  if (result.length === 0 || result.length > shownBytesMax) return null;
  const text = Buffer.from(result).toString('utf8');
  if (text.includes('\ufffd') || /[^\P{C}\t\n]|[\u2028\u2029]/u.test(text)) return null;
  const lines = text.replace(/\n$/, '').split('\n');
  return lines.length > shownLinesMax ? null : lines;
}

/** Formats the first rows of a query result. */
function shownTable(table: SqlResult): readonly string[] {
  const more = table.rows.length - shownLinesMax;
  const lines = tableLines({ ...table, rows: table.rows.slice(0, shownLinesMax) });
  const short = lines.map((line) =>
    line.length > shownBytesMax ? `${line.slice(0, shownBytesMax)}…` : line,
  );
  return more > 0 ? [...short, `… and ${more} more rows; --out FILE saves them all`] : short;
}
