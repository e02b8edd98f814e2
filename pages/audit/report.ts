/** The report of an audit: the verdict and its meaning, the result, the lanes, the findings. */
import { entryWords } from '../../node/cli/state-text.ts';
import { hex } from '../../protocol/brand.ts';
import { tryDecode } from '../../protocol/codec/codec.ts';
import { programManifest } from '../../protocol/execution/manifest.ts';
import { formatStateKey } from '../../protocol/ledger/entry.ts';
import { genesisCodec } from '../../protocol/ledger/genesis.ts';
import { formatRatio } from '../../protocol/ratio.ts';
import type { Assurance } from '../../protocol/receipt/assurance.ts';
import { type Audit, type Conclusion, failureSentence } from '../../protocol/receipt/audit.ts';
import type { AuditVerdict, Finding } from '../../protocol/receipt/finding.ts';
import type { StateAudit, StateFinding } from '../../protocol/receipt/state-audit.ts';
import { isDevGenesis } from '../../protocol/receipt/trust.ts';
import { count, element, visible } from '../elements.ts';
import { lanesPicture } from './lanes.ts';
import { resultView } from './result.ts';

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

export function receiptReport(audit: Audit, conclusion: Conclusion, file: string): Report {
  const { verdict, code, result, findings } = conclusion;
  const isDev = isDevelopment(audit.receipt);
  const sections = [
    verdictPanel(
      verdict,
      code === null ? verifiedWords(audit, conclusion) : codeWords(verdict, code, isDev),
      { isDev, hasFailed: conclusion.failure !== null },
    ),
    result === null ? null : resultView(result, file),
    verdict === 'verified' ? jobView(audit) : null,
    audit.lanes === null ? null : lanesPicture(audit.lanes, audit.assurance!.seats),
    findingsView(findings),
  ];
  return {
    sections: sections.filter((section) => section !== null),
    needsTrust: trustCodes.includes(code ?? ''),
  };
}

export function stateReport({ verdict, code, findings, proof, proved }: StateAudit): Report {
  const isDev = isDevelopment(proof);
  const words =
    proved === null
      ? codeWords(verdict, code!, isDev)
      : 'The state of the network had this entry at that time. It says nothing about later changes.';
  const sections = [verdictPanel(verdict, words, { isDev }), findingsView(findings)];
  if (proved !== null) {
    const { key, value, height, timeMs } = proved;
    const entry = facts([
      ['Entry', formatStateKey(key)],
      ['Held', entryWords(key, value, height)],
      ['At', `height ${height}, ${new Date(timeMs).toISOString()}`],
    ]);
    sections.splice(1, 0, section('The entry', entry));
  }
  return { sections, needsTrust: trustCodes.includes(code ?? '') };
}

export function section(title: string, ...children: readonly (Node | string)[]): HTMLElement {
  return element('section', {}, element('h2', {}, title), ...children);
}

function verdictPanel(
  verdict: AuditVerdict,
  words: string,
  { isDev, hasFailed = false }: { readonly isDev: boolean; readonly hasFailed?: boolean },
): HTMLElement {
  const note =
    verdict === 'verified' && isDev
      ? 'It is from a development network, whose keys are public: anyone could have made this file, with any content.'
      : null;
  const [meaning, reason] = verdict === 'refuted' ? [refutedWords, words] : [words, note];
  return element(
    'section',
    { className: `verdict ${verdict}`, tabIndex: -1 },
    element('h2', {}, hasFailed ? 'VERIFIED: failed' : verdictWords[verdict]),
    element('p', {}, meaning),
    reason && element('p', { className: 'hint' }, reason),
  );
}

/** Whether a file says that it is from a development network; anyone can make such a file. */
function isDevelopment(carried: { readonly genesis: Uint8Array } | null): boolean {
  const genesis = carried && tryDecode(genesisCodec, carried.genesis);
  return genesis !== null && isDevGenesis(genesis);
}

function codeWords(verdict: AuditVerdict, code: string, isDev: boolean): string {
  if (code === 'AUDIT_NO_TRUST' && isDev)
    return 'It is from a development network, whose keys are public. If that is what you expect, accept development networks.';
  const [meaning, remedy] = codes[code] ?? [`The code is ${code}.`, ''];
  // What to do is the same for all that is refuted: the verdict says it.
  return verdict === 'refuted' ? meaning : `${meaning} ${remedies[code] ?? remedy}`;
}

function verifiedWords({ assurance }: Audit, { failure, result, findings }: Conclusion): string {
  if (result !== null) return assuranceWords('The result below', assurance!);
  const worth = assuranceWords('This', assurance!);
  if (failure !== null) {
    const [first = '', ...rest] = failureSentence(failure);
    return `${first.toUpperCase()}${rest.join('')}. ${worth}`;
  }
  const fold = findings.find(({ check }) => check === 'fold')!;
  return `The program cannot show the result of this job (${fold.because}). ${worth}`;
}

function assuranceWords(what: string, { tier, bound, seats, adversarial }: Assurance): string {
  if (tier === 'none')
    return `Nothing was checked. ${what} is wrong if a single validator that ran the job lied or erred.`;
  const colluding = `${adversarial} of the network’s ${seats} validators collude`;
  return bound === null
    ? `${what} is right unless more than ${colluding}.`
    : `${what} is wrong with a probability of at most ${formatRatio(bound)}, even if ${colluding}.`;
}

/** What was asked: the program, its parameters and its input. */
function jobView({ job, jobId, receipt, record }: Audit): HTMLElement {
  const { name, version } = programManifest(receipt!.program);
  const parameters = new TextDecoder().decode(job!.parameters);
  const { input } = job!;
  const generated = input.kind === 'generated';
  return section(
    'The job',
    facts([
      ['Program', name === '' ? 'without a name' : `${name} ${version}`],
      ['Parameters', parameters === '' ? 'none' : parameters],
      [
        'Input',
        generated ? 'none' : `${count(input.items, 'item')} with the root ${hex(input.root)}`,
      ],
      ['Ended', `at height ${record!.ended}`],
      ['Id', hex(jobId!)],
    ]),
  );
}

function facts(rows: readonly (readonly [string, string])[]): HTMLElement {
  const cells = rows.flatMap(([name, text]) => [
    element('dt', {}, name),
    element('dd', {}, visible(text)),
  ]);
  return element('dl', {}, ...cells);
}

const statusWords = {
  ok: 'ok',
  failed: 'failed',
  skipped: 'not checked',
  unknown: 'cannot tell',
} as const;

function findingsView(findings: readonly (Finding | StateFinding)[]): HTMLElement {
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
