/** The report of an audit: the verdict, what was asked, the result, how sure it is, the findings. */

import {
  type CopyWords,
  certaintySentences,
  dateText,
  hashesSentence,
  type QuestionRow,
  questionRows,
} from '../../node/cli/print/question.ts';
import { entryWords } from '../../node/cli/print/state.ts';
import { tableFacts } from '../../node/cli/print/table-facts.ts';
import { tableOf } from '../../node/sql/format.ts';
import { sqlQuestionOf } from '../../node/sql/question.ts';
import { hex } from '../../protocol/brand.ts';
import { formatStateKey } from '../../protocol/ledger/state-entry.ts';
import { type Audit, type Conclusion, failureSentence } from '../../protocol/receipt/audit.ts';
import type { AuditVerdict, Finding } from '../../protocol/receipt/finding.ts';
import { sourceOf } from '../../protocol/receipt/question.ts';
import { developmentSentence, signerSentences } from '../../protocol/receipt/signers.ts';
import type { StateAudit } from '../../protocol/receipt/state-audit.ts';
import type { TableAudit, TableFinding } from '../../protocol/receipt/table-audit.ts';
import { element, visible } from '../elements.ts';
import { resultView, textView } from './result.ts';
import { seatsView } from './seats.ts';

/** Meaning and remedy of the codes that an audit can give, put here by the bundler. */
declare const codes: Readonly<Record<string, readonly [meaning: string, remedy: string]>>;

export type Report = {
  /** The first one has the verdict and takes the focus. */
  readonly sections: readonly HTMLElement[];
  /** Whether another choice of whom to trust could bring a verdict. */
  readonly needsTrust: boolean;
};

const verdictWords = {
  verified: 'VERIFIED',
  refuted: 'REFUTED',
  'cannot-tell': 'CANNOT TELL',
} as const;

/** What to do here, where the command line has options. */
const remedies: Readonly<Record<string, string>> = {
  AUDIT_NO_TRUST: 'Choose the trust file of its network.',
  AUDIT_OTHER_NETWORK: 'Choose the trust file of its network, if you trust that network.',
  AUDIT_PROGRAM_NEEDED: 'Drop it on this page. It was saved beside the receipt, as RECEIPT.wasm.',
  AUDIT_FOLD_NOT_RUN: 'Try another browser, or the command line.',
};
/** What the verdict means, whichever check failed. */
const refutedWords =
  'Do not rely on this file: it was changed, or no honest node issued it. Get another one from a node.';
const trustCodes = [
  'AUDIT_NO_TRUST',
  'AUDIT_OTHER_NETWORK',
  'AUDIT_TRUST_CONTRADICTION',
  'AUDIT_TRUST_STALE',
];

/** @param copies - The names of what the reader has given to compare, and how he can. */
export function receiptReport(
  audit: Audit,
  conclusion: Conclusion,
  file: string,
  copies: CopyWords,
): Report {
  const { verdict, code, result, failure, findings } = conclusion;
  const isVerified = verdict === 'verified';
  const isDev = audit.signers?.isDevelopment ?? false;
  const words = code === null ? verifiedWords(conclusion) : codeWords(verdict, code, isDev);
  const sentences = isVerified ? certaintySentences(audit) : [];
  const isSql =
    result !== null && sqlQuestionOf(audit.receipt!.program, audit.question!.parameters) !== null;
  const hashes = result && hashesSentence(audit.receipt!.program, result);
  const sections = [
    verdictPanel(verdict, words, { isDev, hasFailed: failure !== null }),
    verdict === 'refuted' || audit.question === null ? null : questionView(audit, copies),
    result === null ? null : resultView(result, file, isSql ? tableOf(result) : null),
    hashes === null
      ? null
      : section('Files', element('p', {}, hashes), element('p', {}, checkWords)),
    isVerified ? section('How sure it is', ...sentences.map((one) => element('p', {}, one))) : null,
    audit.lanes === null ? null : seatsView(audit.lanes, audit.assurance!.seats),
    findingsView(findings),
  ];
  return {
    sections: sections.filter((section) => section !== null),
    needsTrust: trustCodes.includes(code ?? ''),
  };
}

export function stateReport({ verdict, code, findings, signers, proved }: StateAudit): Report {
  const isDev = signers?.isDevelopment ?? false;
  const words =
    proved === null
      ? codeWords(verdict, code!, isDev)
      : 'The state of the network had this entry at that time. It says nothing about later changes.';
  const sections = [verdictPanel(verdict, words, { isDev }), findingsView(findings)];
  if (proved !== null) {
    const { key, value, height, timeMs } = proved;
    const entry = facts([
      { name: 'Entry', text: formatStateKey(key) },
      { name: 'Held', text: entryWords(key, value, height) },
      { name: 'At', text: `height ${height}, ${dateText(timeMs)}` },
    ]);
    const doubts = signerSentences(signers!).map((one) => element('p', { className: 'hint' }, one));
    sections.splice(1, 0, section('The entry', entry, ...doubts));
  }
  return { sections, needsTrust: trustCodes.includes(code ?? '') };
}

export function tableReport({ verdict, code, findings, state, proved }: TableAudit): Report {
  const isDev = state?.signers?.isDevelopment ?? false;
  const needsTrust = trustCodes.includes(code ?? '');
  if (proved === null) {
    const panel = verdictPanel(verdict, codeWords(verdict, code!, isDev), { isDev });
    return { sections: [panel, findingsView(findings)], needsTrust };
  }
  const hasFailed = proved.kind === 'transition' && proved.record.outcome.kind === 'failed';
  const words =
    proved.kind === 'row'
      ? 'The table had this under the key at that time.'
      : hasFailed
        ? 'The transition failed, and left the table as it was.'
        : 'The network applied this batch to the table, as a whole.';
  const rows = tableFacts(proved, state!.proved!).map((one) => ({
    ...one,
    name: capitalized(one.name),
  }));
  const sentences = [
    `${capitalized(findings.at(-1)!.because)}.`,
    ...signerSentences(state!.signers!),
  ];
  const sections = [
    verdictPanel(verdict, words, { isDev, hasFailed }),
    section(`The ${proved.kind}`, facts(rows)),
    section('How sure it is', ...sentences.map((one) => element('p', {}, one))),
    findingsView(findings),
  ];
  return { sections, needsTrust };
}

export function section(title: string, ...children: readonly (Node | string)[]): HTMLElement {
  return element('section', {}, element('h2', {}, title), ...children);
}

function verdictPanel(
  verdict: AuditVerdict,
  words: string,
  { isDev, hasFailed = false }: { readonly isDev: boolean; readonly hasFailed?: boolean },
): HTMLElement {
  const isPublic = verdict === 'verified' && isDev;
  const [first, second] =
    verdict === 'refuted'
      ? [refutedWords, words]
      : isPublic
        ? [developmentSentence, words]
        : [words];
  const title = hasFailed ? 'VERIFIED: failed' : verdictWords[verdict];
  return element(
    'section',
    { className: `verdict ${isPublic ? 'development' : verdict}`, tabIndex: -1 },
    isPublic ? element('p', {}, element('strong', {}, first)) : null,
    element('h2', {}, title),
    isPublic ? null : element('p', {}, first),
    second === undefined ? null : element('p', { className: 'hint' }, second),
  );
}

function codeWords(verdict: AuditVerdict, code: string, isDev: boolean): string {
  if (code === 'AUDIT_NO_TRUST' && isDev)
    return 'It is from a development network, whose keys are public. If that is what you expect, accept development networks.';
  const [meaning, remedy] = codes[code] ?? [`The code is ${code}.`, ''];
  // What to do is the same for all that is refuted: the verdict says it.
  return verdict === 'refuted' ? meaning : `${meaning} ${remedies[code] ?? remedy}`;
}

const checkWords = 'To check a folder, save the result, and run sha256sum -c with it there.';

function verifiedWords({ failure, result, findings }: Conclusion): string {
  if (result !== null) return 'The network ran the program below, and this is its result.';
  if (failure !== null) return `${capitalized(failureSentence(failure))}.`;
  const fold = findings.find(({ check }) => check === 'fold')!;
  return `The program cannot show the result of this job (${fold.because}).`;
}

const capitalized = (text: string): string => text.replace(/^./, (first) => first.toUpperCase());

function questionView({ question, receipt, jobId }: Audit, copies: CopyWords): HTMLElement {
  const rows = questionRows(question!, receipt!.program, copies).map((row) => ({
    ...row,
    name: capitalized(row.name),
  }));
  // A bundle has several jobs.
  const job = jobId === null ? [] : [{ name: 'Job', text: hex(jobId) }];
  const asked = section('What was asked', facts([...rows, ...job]));
  asked.className = 'question';
  const source = question!.program.bundled === null ? sourceOf(receipt!.program) : null;
  if (source === null) return asked;
  const caveat =
    question!.program.comparison === 'same'
      ? null
      : 'Its author could have put any text there. Only a build of your own proves what ran.';
  const title = `The ${source.isWhole ? 'source' : 'functions'} inside the program`;
  const hint = caveat && element('p', { className: 'hint' }, caveat);
  asked.append(
    element(
      'details',
      {},
      element('summary', {}, title),
      hint,
      textView(source.text, '`anwansi verify --source` has the rest.'),
    ),
  );
  return asked;
}

type Fact = { readonly name: string } & Pick<QuestionRow, 'text'> &
  Partial<Pick<QuestionRow, 'details' | 'doubtful'>>;

function facts(rows: readonly Fact[]): HTMLElement {
  const cells = rows.flatMap(({ name, text, details = [], doubtful = false }) => [
    element('dt', {}, name),
    element(
      'dd',
      {},
      element('span', { className: doubtful ? 'doubtful' : '' }, visible(text)),
      ...details.map((one) => element('div', { className: name === 'Query' ? '' : 'hint' }, one)),
    ),
  ]);
  return element('dl', {}, ...cells);
}

const statusWords = {
  ok: 'ok',
  failed: 'failed',
  skipped: 'not checked',
  unknown: 'cannot tell',
} as const;

function findingsView(findings: readonly (Finding | TableFinding)[]): HTMLElement {
  const rows = findings.map((finding) => {
    const { check, status, code, because } = finding;
    const lane = 'lane' in finding ? finding.lane : null;
    return element(
      'li',
      { className: status },
      element('strong', {}, lane === null ? check : `${check} ${lane}`),
      ` ${statusWords[status]}: ${visible(because)}`,
      code === null ? null : element('code', {}, ` ${code}`),
    );
  });
  const passed = findings.filter(({ status }) => status === 'ok').length;
  return element(
    'details',
    { className: 'findings' },
    element('summary', {}, `Findings: ${passed} of ${findings.length} checks passed`),
    element('ul', {}, ...rows),
  );
}
