/** Displays the verifier's report: the verdict, the result, the question, the assurance and the findings. */

import type { ReportFinding } from '../../node/verifier/evidence.ts';
import type { JobReport } from '../../node/verifier/jobs/chain.ts';
import { jobParts } from '../../node/verifier/jobs/job-fields.ts';
import { isProved, remainingWarnings } from '../../node/verifier/report.ts';
import { openingCaveat } from '../../node/verifier/tables/openings.ts';
import { sentence } from '../../node/verifier/text.ts';
import { validatorsOf } from '../../node/verifier/validators.ts';
import type { VerifyReport } from '../../node/verifier/verify.ts';
import { hex } from '../../protocol/bytes.ts';
import { developmentSentence } from '../../protocol/receipt/signers.ts';
import type { Trust } from '../../protocol/receipt/trust/trust.ts';
import { browserReport } from '../browser-text.ts';
import { element, section, visible } from '../elements.ts';
import { chainView } from './chain.ts';
import { factsView, singleRowOf } from './facts.ts';
import { openedView, resultView, rowView } from './result.ts';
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
  'failure-proved': 'PROVED',
  refuted: 'REFUTED',
  'cannot-tell': 'CANNOT TELL',
} as const;

type Remedies = Readonly<Record<string, string>>;

/** Remedies for this page, replacing those that refer to command-line options. */
const remedies: Remedies = {
  AUDIT_OTHER_INPUT: 'The result says nothing about your file. Ask the sender which data was used.',
  AUDIT_POLICY: 'Ask the sender to run the job again with the assurance that you need.',
  AUDIT_FORMER_SEATS: 'Ask the sender for a copy that the current validators have signed.',
  AUDIT_OTHER_NETWORK: 'Choose the trust file of its network, if you trust that network.',
  AUDIT_PROGRAM_NEEDED: 'Drop it on this page. It was saved beside the receipt, as RECEIPT.wasm.',
  AUDIT_INPUT_NEEDED: 'Drop the missing file on this page.',
  AUDIT_OTHER_FILE: 'If the command was meant to have that file, choose Compare linked files.',
  TABLE_ROWS_NEEDED:
    'Ask the table’s owner for an export of that version, and drop it on this page.',
  AUDIT_FOLD_NOT_RUN: 'Try another browser, or the command line.',
};
/** What the verdict means, whichever check failed. */
const refutedWords =
  'Do not rely on this file: it is damaged or forged. Ask the sender for the original.';
/** The result comes before the question, so the verdict has to point out an unchecked question. */
const openInputWords = 'Only your own copy can confirm which data was used.';
const openProgramWords = 'Check below that the program is the one you expect.';
const openOwnerWords = 'Check below that the table and its owner are the ones you expect.';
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
  original: VerifyReport,
  file: string,
  howToGive: string,
  trust: Trust | null = null,
  ownRemedies: Remedies = {},
): ReportView {
  const report = browserReport(original);
  const { code, facts } = report;
  const warnings = remainingWarnings(report);
  const job = 'outputs' in report ? report : null;
  const hashes = job?.proved?.hashesOnly ?? null;
  const title = code !== null ? claimTitle : job === null ? 'What it shows' : 'What was asked';
  const cautions = warnings.length === 0 ? null : cautionsView(warnings);
  const openings = report.kind === 'statement' ? report.proved?.openings : undefined;
  const sections = [
    verdictPanel(report, { ...remedies, ...ownRemedies }),
    openings === undefined ? null : openedView(openings, sentence(openingCaveat)),
    outcomeView(report, file),
    job && cautions,
    facts.length === 0 ? null : factsView(report, title, howToGive),
    hashes === null ? null : section('Files', paragraph(hashes), paragraph(checkWords)),
    code === null
      ? section(
          'How sure it is',
          ...report.display.assumptions.map(paragraph),
          hint(validatorWords),
        )
      : null,
    // The cautions about a proof qualify its error bound, so they follow it.
    job === null ? cautions : drawnView(job, trust),
    report.explanation ? chainView(report.explanation) : null,
    findingsView(report.findings),
  ];
  return {
    sections: sections.filter((one) => one !== null),
    needsTrust: trustCodes.includes(code ?? ''),
  };
}

const paragraph = (text: string): HTMLElement => element('p', {}, visible(text));
const hint = (text: string): HTMLElement => element('p', { className: 'hint' }, text);
const claimTitle = 'What the file claims (not verified)';

/** Shows the content of a report that relies on the file's own network, without any of its assurances. */
export function claimView(claimed: VerifyReport): readonly HTMLElement[] {
  const outcome = outcomeView(claimed, null);
  outcome?.firstElementChild?.replaceChildren('Claimed result (not verified)');
  const views = [outcome, factsView(browserReport(claimed), claimTitle, null)].filter(
    (one) => one !== null,
  );
  for (const view of views) view.classList.add('claim');
  views[0]!.firstElementChild!.after(hint('Anyone could have written this. Do not rely on it.'));
  return views;
}

function outcomeView(report: VerifyReport, file: string | null): HTMLElement | null {
  const row = singleRowOf(report);
  if (row !== null) return rowView(row.key, row.value);
  const rows = 'outputs' in report ? report.proved?.rows : null;
  return report.result && resultView(report.result, file, rows ?? null);
}

function cautionsView(warnings: readonly string[]): HTMLElement {
  const epochs = warnings.some((one) => one.includes('epoch')) ? hint(epochWords) : null;
  const view = section('Cautions', ...warnings.map(paragraph), epochs);
  view.className = 'cautions';
  return view;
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
  return seatsView(lanes, named);
}

function verdictPanel(report: VerifyReport, advice: Remedies): HTMLElement {
  const { verdict, summary, reason, failureText, dependencies } = report;
  const isPublic = isProved(report) && report.isDevelopment;
  const words = summary ?? codeWords(report, advice);
  // The reason names the file that differs or is missing.
  const isWrongOpening = report.code === 'AUDIT_OPENING';
  const detail = verdict === 'cannot-tell' || isWrongOpening ? visible(sentence(reason!)) : null;
  // An intact history can prove that the owner broke the rules.
  const hasFaults = 'faults' in report && report.faults.length > 0;
  const isBroken = verdict === 'refuted' && !hasFaults && !isWrongOpening;
  const lead = isBroken ? refutedWords : isPublic ? null : words;
  const note = lead === words ? detail : words;
  const open = isProved(report)
    ? dependencies.filter(({ status }) => status === 'not-compared')
    : [];
  const isInputOpen = open.some(({ role, give }) => give === 'input' || role === 'file');
  const subject = open.some(({ give }) => give === 'input') ? 'Input' : 'Linked files';
  const isRow = verdict === 'verified' && singleRowOf(report) !== null;
  const cautions = remainingWarnings(report).length;
  const panel = element(
    'section',
    { className: `verdict ${isPublic ? 'development' : verdict}`, tabIndex: -1 },
    isPublic ? element('p', {}, element('strong', {}, developmentSentence)) : null,
    element('h2', {}, verdictWords[verdict] + (failureText === null ? '' : `: ${failureText}`)),
    lead === null ? null : element('p', {}, lead),
    note === null ? null : hint(note),
    isInputOpen
      ? element(
          'p',
          { className: 'banner' },
          element('strong', {}, `${subject} not compared`),
          openInputWords,
        )
      : null,
    isRow ? paragraph(openOwnerWords) : null,
    !isRow && open.some(({ role }) => role === 'program') ? paragraph(openProgramWords) : null,
    cautions === 0
      ? null
      : element(
          'p',
          { className: 'doubtful' },
          `Read the ${cautions === 1 ? 'caution' : `${cautions} cautions`} below.`,
        ),
  );
  panel.classList.toggle('uncompared', isInputOpen);
  return panel;
}

function codeWords({ verdict, code, isDevelopment }: VerifyReport, advice: Remedies): string {
  if (code === 'AUDIT_NO_TRUST')
    return isDevelopment
      ? 'It is from a development network, whose keys are public. If that is what you expect, accept development networks.'
      : noTrustWords;
  const [meaning, remedy] = codes[code!] ?? [`The code is ${code}.`, ''];
  // All refuted files have the same remedy, which the verdict already states.
  return verdict === 'refuted' ? meaning : `${meaning} ${advice[code!] ?? remedy}`;
}

const noTrustWords =
  'This page needs the trust file of the network. Get that file, or a link to a page that has it built in, from a validator’s operator whom you trust. Do not take either from the sender.';
const epochWords = 'Validators can join or leave after each period, called an epoch.';
const validatorWords =
  'Validators are the computers that run the network. They collude if they cooperate to report the same wrong result.';

const checkWords = 'To check a folder, save the result, and compare the SHA-256 hash of each file.';

const statusWords = {
  ok: 'ok',
  failed: 'failed',
  skipped: 'not checked',
  unknown: 'cannot tell',
} as const;

function findingsView(findings: readonly ReportFinding[]): HTMLElement {
  const rows = findings.map(({ check, lane = null, status, code, because }) =>
    element(
      'li',
      { className: status },
      element('strong', {}, lane === null ? check : `${check} ${lane}`),
      ` ${statusWords[status]}: ${visible(because)}`,
      code === null ? null : element('code', {}, ` ${code}`),
    ),
  );
  const passed = findings.filter(({ status }) => status === 'ok').length;
  return element(
    'details',
    { className: 'findings' },
    element('summary', {}, `Findings: ${passed} of ${findings.length} checks passed`),
    element('ul', {}, ...rows),
  );
}
