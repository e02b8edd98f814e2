/** Displays the verifier's report: the verdict, the result, the question, the assurance and the findings. */

import type { JobReport } from '../../node/client/verify/chain.ts';
import type { Fact, ReportFinding } from '../../node/client/verify/evidence.ts';
import { jobParts } from '../../node/client/verify/job-fields.ts';
import { remainingWarnings } from '../../node/client/verify/report.ts';
import { capitalized, sentence } from '../../node/client/verify/text.ts';
import { validatorsOf } from '../../node/client/verify/validators.ts';
import type { VerifyReport } from '../../node/client/verify/verify.ts';
import { hex } from '../../protocol/bytes.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { sourceOf } from '../../protocol/receipt/job/question.ts';
import { developmentSentence } from '../../protocol/receipt/signers.ts';
import type { Trust } from '../../protocol/receipt/trust/trust.ts';
import { count, element, visible } from '../elements.ts';
import { resultView, textView } from './result.ts';
import { seatsView } from './seats.ts';

/** The meaning and remedy of each code that an audit can report, injected by the bundler. */
declare const codes: Readonly<Record<string, readonly [meaning: string, remedy: string]>>;

export type ReportView = {
  /** The first section has the verdict and receives the focus. */
  readonly sections: readonly HTMLElement[];
  /** Whether a different trust setting could lead to a verdict. */
  readonly needsTrust: boolean;
};

const verdictWords = {
  verified: 'VERIFIED',
  refuted: 'REFUTED',
  'cannot-tell': 'CANNOT TELL',
} as const;

/** Remedies for this page, replacing those that refer to command-line options. */
const remedies: Readonly<Record<string, string>> = {
  AUDIT_NO_TRUST: 'Choose the trust file of its network.',
  AUDIT_OTHER_NETWORK: 'Choose the trust file of its network, if you trust that network.',
  AUDIT_PROGRAM_NEEDED: 'Drop it on this page. It was saved beside the receipt, as RECEIPT.wasm.',
  AUDIT_INPUT_NEEDED: 'Drop the missing file on this page.',
  AUDIT_OTHER_FILE: 'If the command was meant to have that file, choose Compare linked files.',
  TABLE_ROWS_NEEDED:
    'Export that version with `anwansi table export`, and drop the file on this page.',
  AUDIT_FOLD_NOT_RUN: 'Try another browser, or the command line.',
};
/** What the verdict means, whichever check failed. */
const refutedWords =
  'Do not rely on this file: it was changed, or no honest node issued it. Get another one from a node.';
/** The result comes before the question, so the verdict has to point out an unchecked question. */
const uncomparedWords = 'Check below that the program and the input are the ones you expect.';
const trustCodes = [
  'AUDIT_NO_TRUST',
  'AUDIT_OTHER_NETWORK',
  'AUDIT_TRUST_CONTRADICTION',
  'AUDIT_TRUST_STALE',
  'AUDIT_RENEWAL_DISPUTED',
];

/**
 * @param file - The name of the verified file.
 * @param howToGive - Tells the reader how to supply a copy that was not compared.
 * @param trust - The trust file that it was verified with, if that can have names.
 */
export function reportView(
  report: VerifyReport,
  file: string,
  howToGive: string,
  trust: Trust | null = null,
): ReportView {
  const { code, result, facts } = report;
  const { assumptions } = report.display;
  const warnings = remainingWarnings(report);
  const job = 'outputs' in report ? report : null;
  const hashes = job?.proved?.hashesOnly ?? null;
  const paragraph = (text: string): HTMLElement => element('p', {}, visible(text));
  const sections = [
    verdictPanel(report),
    result && resultView(result, file, job?.proved?.rows ?? null),
    facts.length === 0 ? null : factsView(facts, job, howToGive),
    hashes === null ? null : section('Files', paragraph(hashes), paragraph(checkWords)),
    code === null
      ? section(
          'How sure it is',
          ...[...assumptions, ...warnings].map(paragraph),
          element(
            'p',
            { className: 'hint' },
            validatorWords,
            /epoch|stake|bonds/.test(warnings.join()) ? epochWords : null,
          ),
        )
      : null,
    job && drawnView(job, trust),
    findingsView(report.findings),
  ];
  return {
    sections: sections.filter((one) => one !== null),
    needsTrust: trustCodes.includes(code ?? ''),
  };
}

function drawnView(
  { audit, staged, validators }: JobReport,
  trust: Trust | null,
): HTMLElement | null {
  const jobs = staged === undefined ? [audit] : audit.segments!;
  // A seat's number has the same meaning only among jobs of one seat set.
  const seatSets = new Set(jobs.map(({ record }) => record?.plan && hex(record.plan.seatSetHash)));
  if (seatSets.size > 1 || jobs.some(({ lanes }) => lanes === null)) return null;
  const lanes = jobs.flatMap((job) => job.lanes!).map((one, lane) => ({ ...one, lane }));
  const named = validators === null ? [] : validatorsOf(jobParts(jobs[0]!)[0]!, trust);
  return seatsView(lanes, audit.assurance!.seats, named);
}

export function section(title: string, ...children: readonly (Node | string)[]): HTMLElement {
  return element('section', {}, element('h2', {}, title), ...children);
}

function verdictPanel(report: VerifyReport): HTMLElement {
  const { verdict, summary, reason, hasFailed } = report;
  const isPublic = verdict === 'verified' && report.isDevelopment;
  const words = summary ?? codeWords(report);
  // The reason names the file that differs or is missing.
  const detail = verdict === 'cannot-tell' ? visible(sentence(reason!)) : null;
  const lead = verdict === 'refuted' ? refutedWords : isPublic ? null : words;
  const hint = lead === words ? detail : words;
  return element(
    'section',
    { className: `verdict ${isPublic ? 'development' : verdict}`, tabIndex: -1 },
    isPublic ? element('p', {}, element('strong', {}, developmentSentence)) : null,
    element('h2', {}, hasFailed ? 'VERIFIED: failed' : verdictWords[verdict]),
    lead === null ? null : element('p', {}, lead),
    hint === null ? null : element('p', { className: 'hint' }, hint),
    report.result !== null && report.dependencies.some(({ status }) => status === 'not-compared')
      ? element('p', {}, uncomparedWords)
      : null,
  );
}

function codeWords({ verdict, code, isDevelopment }: VerifyReport): string {
  if (code === 'AUDIT_NO_TRUST' && isDevelopment)
    return 'It is from a development network, whose keys are public. If that is what you expect, accept development networks.';
  const [meaning, remedy] = codes[code!] ?? [`The code is ${code}.`, ''];
  // All refuted files have the same remedy, which the verdict already states.
  return verdict === 'refuted' ? meaning : `${meaning} ${remedies[code!] ?? remedy}`;
}

const epochWords =
  ' Validators can join or leave after each period, called an epoch. While they serve, they have a deposit (bond) at stake.';
const validatorWords =
  'Validators are the computers that run the network. They collude if they cooperate to report the same wrong result.';

/** Details that only identify something by its hash. They are collapsed. */
const isIdentifier = (detail: string): boolean =>
  /^(content id |[\d,]+ items? with the root |\d+ bytes of rows, SHA-256 )\w+$/.test(detail);

/** Settings that do not change the meaning of any cell. They are collapsed too. */
const isRoutine = ({ name, text }: Fact): boolean =>
  name === 'read with' && text === '{"oneItem":true}';

function identifiersView(facts: readonly Fact[], job: JobReport): HTMLElement {
  const { audit, result } = job;
  const lines = [
    ...facts.flatMap(({ name, details = [] }) =>
      details.filter(isIdentifier).map((one) => `${capitalized(name)}: ${one}`),
    ),
    ...facts.filter(isRoutine).map(({ name, text }) => `${capitalized(name)}: ${text}`),
    ...(result ? [`Result: ${count(result.length, 'byte')}, SHA-256 ${hex(sha256(result))}`] : []),
    ...(audit.jobId ? [`Job: ${hex(audit.jobId)}`] : []),
  ];
  return element(
    'details',
    {},
    element('summary', {}, 'Technical details'),
    ...lines.map((line) => element('div', { className: 'hint' }, line)),
  );
}

const checkWords = 'To check a folder, save the result, and run sha256sum -c with it there.';

function factsView(facts: readonly Fact[], job: JobReport | null, howToGive: string): HTMLElement {
  const cells = facts
    .filter((fact) => !isRoutine(fact))
    .flatMap(({ name, text, details = [], lines, doubtful, give }: Fact) => [
      element('dt', {}, capitalized(name)),
      element(
        'dd',
        {},
        element(
          'span',
          { className: doubtful === true ? 'doubtful' : '' },
          visible(give === undefined ? text : `${text}; ${howToGive}`),
        ),
        ...details
          .filter((one) => job === null || name === 'query' || !isIdentifier(one))
          .map((one) => element('div', { className: name === 'query' ? '' : 'hint' }, one)),
        lines === undefined
          ? null
          : element(
              'pre',
              { className: 'source' },
              ...lines.map((line) => element('div', {}, `${line}\n`)),
            ),
      ),
    ]);
  const view = section(
    job === null ? 'What it shows' : 'What was asked',
    element('dl', {}, ...cells),
  );
  view.className = 'question';
  const source = job && sourceView(job);
  if (source !== null) view.append(source);
  if (job !== null) view.append(identifiersView(facts, job));
  return view;
}

function sourceView({ audit: { question, receipt } }: JobReport): HTMLElement | null {
  const source = question?.program.bundled === null ? sourceOf(receipt!.program) : null;
  if (source === null) return null;
  const caveat =
    'The author could have embedded any text. To confirm what ran, build the program yourself and compare it.';
  return element(
    'details',
    {},
    element('summary', {}, `The ${source.isWhole ? 'source' : 'functions'} inside the program`),
    question!.program.comparison === 'same' ? null : element('p', { className: 'hint' }, caveat),
    textView(source.text, '`anwansi verify --source` saves the complete source.'),
  );
}

const statusWords = {
  ok: 'ok',
  failed: 'failed',
  skipped: 'not checked',
  unknown: 'cannot tell',
} as const;

function findingsView(findings: readonly ReportFinding[]): HTMLElement {
  const rows = findings.map(({ check, lane = null, status, code, because }) => {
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
