/** Prints an audit: what was asked, the result that a receipt proves, and the findings. */

import { hex } from '../../../protocol/brand.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { assuranceSentence } from '../../../protocol/receipt/assurance.ts';
import { type Audit, type Conclusion, failureSentence } from '../../../protocol/receipt/audit.ts';
import type { AuditVerdict, Check, Finding } from '../../../protocol/receipt/finding.ts';
import { developmentSentence, signerSentences } from '../../../protocol/receipt/signers.ts';
import type { StateAudit } from '../../../protocol/receipt/state-audit.ts';
import type { TableFinding } from '../../../protocol/receipt/table-audit.ts';
import type { OutputComparison } from '../../outputs/compare.ts';
import { tableLines, tableOf } from '../../sql/format.ts';
import { sqlQuestionOf } from '../../sql/question.ts';
import { oneLine } from '../../text.ts';
import { commandDocument } from '../../wasi/rows.ts';
import { exitCodes } from '../frame/error.ts';
import type { Output } from '../frame/output.ts';
import {
  type CopyWords,
  certaintySentences,
  hashesSentence,
  questionDocument,
  questionRows,
} from './question.ts';
import { sqlDocument } from './sql.ts';
import { stateDocument, stateVerdictLines } from './state.ts';

const marks = { ok: 'ok  ', failed: 'FAIL', skipped: 'skip', unknown: '?   ' } as const;

/** An audited receipt with its conclusion. */
export type ConcludedAudit = { readonly audit: Audit; readonly conclusion: Conclusion };

/** The files that the reader named: for the result, and his copies. */
export type NamedFiles = Pick<CopyWords, 'input' | 'program'> & {
  readonly out: string | null;
  readonly outputs?: readonly ComparedCopy[];
  /** The versions of tables that the input was compared with. */
  readonly tables?: unknown;
};

type ComparedCopy = OutputComparison & { readonly name: string };

const howToGive = { input: 'give yours with --input', program: 'compare it with --program' };

/** Prints what was asked, the result, how sure it is, and the verdict. Returns the exit code. */
export function tellReceipt(audited: ConcludedAudit, files: NamedFiles, output: Output): number {
  const { document, lines, isVerbatim } = receiptReport(audited, files, output);
  output.result(document, lines.join('\n'), isVerbatim);
  return verdictCode(audited.conclusion);
}

/** The same as lines, of which the verdict is the last, and as a JSON document. */
export function receiptReport(
  { audit, conclusion }: ConcludedAudit,
  files: NamedFiles,
  output: Output,
) {
  const { verdict, result, failure, findings } = conclusion;
  const isVerified = verdict === 'verified';
  const question = verdict === 'refuted' ? null : audit.question;
  const asked = (
    question === null ? [] : questionRows(question, audit.receipt!.program, { ...files, howToGive })
  ).flatMap(({ name, text, details }) => [row(name, text), ...details.map((one) => row('', one))]);
  const sql = question && sqlQuestionOf(audit.receipt!.program, question.parameters);
  const command = question && commandDocument(audit.receipt!.program, question.parameters);
  const ofCheck = (name: Check) => findings.find(({ check }) => check === name)?.because;
  const answer = !isVerified
    ? []
    : result !== null
      ? resultLines(result, files.out, sql === null ? shownText : shownTable)
      : [row('result', `none: ${failure === null ? ofCheck('fold') : failureSentence(failure)}`)];
  const hashes = result && hashesSentence(audit.receipt!.program, result);
  const again = isVerified ? ofCheck('reexecution') : undefined;
  const lines = [
    ...developmentLines(verdict, audit),
    ...(isVerified ? asked : asked.map(withoutVerdict)),
    ...answer,
    ...(hashes === null ? [] : hashesLines(hashes, files)),
    ...(files.outputs ?? []).flatMap(copyLines).map(withoutVerdict),
    ...(again === undefined ? [] : [row('run again', again)]),
    ...(isVerified ? certaintySentences(audit) : []),
    ...findingLines(findings, output),
    ...trustLines(conclusion),
    verdictLine(conclusion, audit),
  ];
  const document = {
    ...receiptDocument(audit, conclusion, files.out),
    ...(sql && { sql: sqlDocument(sql) }),
    ...(command && { command }),
    ...(isVerified && files.tables !== undefined && { tables: files.tables }),
    ...(files.outputs && {
      outputs: files.outputs.map(({ proved, ...rest }) => ({ ...rest, proved: proved.size })),
    }),
  };
  return { document, lines, isVerbatim: (sql ?? command) !== null };
}

function hashesLines(sentence: string, { out, outputs = [] }: NamedFiles): readonly string[] {
  if (out !== null)
    return [sentence, `${out} has the hashes alone, as SHA256SUMS for sha256sum -c.`];
  return [
    sentence,
    ...(outputs.length > 0 ? [] : ['`anwansi verify --output FOLDER` checks yours.']),
  ];
}

/** Paths of each kind that are printed; the JSON document has all. */
const shownPathCountMax = 10;

function copyLines({ name, proved, missing, changed, foreign }: ComparedCopy): readonly string[] {
  const listed = (what: string, paths: readonly string[]): readonly string[] => {
    const more = paths.length - shownPathCountMax;
    const shown = paths.slice(0, shownPathCountMax).map((path) => `${what}: ${oneLine(path)}`);
    return more > 0 ? [...shown, `${what}: ${more} more, which --json lists`] : shown;
  };
  const [first] = proved.keys();
  const which = proved.size === 1 ? `1 file, ${oneLine(first!)}, is` : `${proved.size} files are`;
  const faults = [
    ...listed('missing', missing),
    ...listed('changed', changed),
    ...listed('not of the job', foreign),
  ];
  return [
    row('output', `${oneLine(name)}: ${which} as the job put out`),
    ...faults.map((line) => row('', line)),
  ];
}

/** Prints the audit of a state proof; returns the exit code. */
export function tellStateProof(audit: StateAudit, output: Output): number {
  const verdictLines = stateVerdictLines(audit);
  const lines = [
    ...developmentLines(audit.verdict, audit),
    ...findingLines(audit.findings, output),
    ...trustLines(audit),
    ...verdictLines.slice(0, -1),
    ...(audit.proved === null ? [] : signerLines(audit)),
    verdictLines.at(-1),
  ];
  output.result({ ...stateDocument(audit), signers: signersDocument(audit) }, lines.join('\n'));
  return verdictCode(audit);
}

/** Notes how sure a result is, for commands that print the result alone. */
export function tellCertainty(audit: Pick<Audit, 'assurance' | 'signers'>, output: Output): void {
  for (const sentence of certaintySentences(audit)) output.note(sentence);
  if (audit.assurance !== null) output.detail(assuranceSentence(audit.assurance));
}

type Signed = Pick<Audit, 'signers'>;

export function developmentLines(verdict: AuditVerdict, { signers }: Signed): readonly string[] {
  return verdict !== 'refuted' && signers?.isDevelopment ? [developmentSentence] : [];
}

export function signerLines({ signers }: Signed): readonly string[] {
  return signers === null ? [] : signerSentences(signers);
}

export function signersDocument({ signers }: Signed) {
  const takeover = signers?.takeover ?? null;
  return (
    signers && { ...signers, takeover: takeover && { ...takeover, tokens: `${takeover.tokens}` } }
  );
}

const row = (name: string, text: string): string => `${name.padEnd(12)}${text}`;

/** Scripts look for the word, which a stranger's name or parameters must not bring in. */
export const withoutVerdict = (line: string): string =>
  line.replaceAll('VERIFIED', '\\u{56}ERIFIED');

/** The lines of the findings that decide. The others are details, which are printed here. */
export function findingLines(
  findings: readonly (Finding | TableFinding)[],
  output: Output,
): string[] {
  const decides = ({ status, code }: Finding | TableFinding): boolean =>
    status !== 'ok' && code !== 'AUDIT_NOT_REACHED';
  for (const one of findings) if (!decides(one)) output.detail(findingLine(one));
  return findings.filter(decides).map(findingLine);
}

function findingLine({ status, code, because, ...looked }: Finding | TableFinding): string {
  const name = 'lane' in looked && looked.lane !== null ? `lane ${looked.lane}` : looked.check;
  return `${marks[status]}  ${name}: ${withoutVerdict(oneLine(because))}${code === null ? '' : ` (${code})`}`;
}

/** What to do if no trust was given. */
export function trustLines({ code }: Pick<Conclusion, 'code'>): readonly string[] {
  if (code === 'AUDIT_PROGRAM_NEEDED')
    return [
      '      Add --program FILE. `run`, `exec` and `job receipt` save it beside the receipt, as RECEIPT.wasm.',
    ];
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
    question: verdict === 'refuted' ? null : audit.question && questionDocument(audit.question),
    certainty: verdict === 'verified' ? certaintySentences(audit) : [],
    signers: signersDocument(audit),
  };
}

/** Maximum length, and number of lines, of a printed text. */
const shownBytesMax = 2_048;
const shownLinesMax = 24;

/**
 * Its hash as printed by `sha256sum`, then its text, each line with a bar, so that none can look
 * like a verdict.
 */
export function resultLines(
  result: Uint8Array,
  file: string | null,
  show = shownText,
): readonly string[] {
  const where = file === null ? '' : `, in ${file}`;
  const shown = file === null ? (show(result) ?? []) : [];
  const first = row('result', `${result.length} bytes, SHA-256 ${hex(sha256(result))}${where}`);
  return [first, ...shown.map((line) => row('', `| ${line}`).trimEnd())];
}

/** The lines of a short text without control characters; null for other bytes. */
function shownText(result: Uint8Array): readonly string[] | null {
  if (result.length === 0 || result.length > shownBytesMax) return null;
  const text = Buffer.from(result).toString('utf8');
  if (text.includes('\ufffd') || /[^\P{C}\t\n]|[\u2028\u2029]/u.test(text)) return null;
  const lines = text.replace(/\n$/, '').split('\n');
  return lines.length > shownLinesMax ? null : lines;
}

/** The first rows of the result of a query; as a text if a stranger's statements gave something else. */
function shownTable(result: Uint8Array): readonly string[] | null {
  const table = tableOf(result);
  if (table === null) return shownText(result);
  const more = table.rows.length - shownLinesMax;
  const lines = tableLines({ ...table, rows: table.rows.slice(0, shownLinesMax) });
  const short = lines.map((line) =>
    line.length > shownBytesMax ? `${line.slice(0, shownBytesMax)}…` : line,
  );
  return more > 0 ? [...short, `… and ${more} more rows; --out FILE has all`] : short;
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
