/** Shows the labeled rows of a report, with their hashes under the technical details. */

import type { Fact } from '../../node/verifier/evidence.ts';
import type { JobReport } from '../../node/verifier/jobs/chain.ts';
import { capitalized } from '../../node/verifier/text.ts';
import type { VerifyReport } from '../../node/verifier/verify.ts';
import { hex } from '../../protocol/bytes.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { sourceOf } from '../../protocol/receipt/job/question.ts';
import { copyText, count, element, section, visible } from '../elements.ts';
import { textView } from './result.ts';

/** Details that only identify something by its hash. They are collapsed. */
const isIdentifier = (detail: string): boolean =>
  /^(content id |[\d,]+ items? with the root |\d+ bytes of rows, SHA-256 )\w+$/.test(detail);

/** Settings that do not change the meaning of any cell. They are collapsed too. */
const isRoutine = ({ name, text }: Fact): boolean =>
  name === 'read with' && text === '{"allColumns":true}';

const accountRows = /^(submitter|owner|writer|caller)$/;
/** The rows of a proof in which a long word is a hash. Values and answers are never shortened. */
const hashRows = /^(table|version|before|after|from|to|program|batch|machine|for)$/;

/** Omits content ids and the keys of named things, and shortens a key that stands alone. */
function briefText({ name, text }: Fact, job: JobReport | null): string {
  const isAccount = accountRows.test(name);
  if (!isAccount && (job !== null || !hashRows.test(name))) return text;
  // An impostor cannot match 24 digits of a key.
  return text
    .replace(/, (root )?[a-z\d]{59,64}(?=(,[^"]*)?$)/, '')
    .replace(/^[a-z\d]{59}[,;] /, '')
    .replace(/^([a-z\d]{24})[a-z\d]{40}\b/, isAccount ? 'account $1…' : '$1…');
}

/** A button for the key at the end of a string, if there is one. */
function copyButton(text: string): HTMLElement | null {
  const [key] = /\b[\da-f]{64}$/.exec(text) ?? [];
  if (key === undefined) return null;
  const button = element('button', {
    type: 'button',
    className: 'copy',
    ariaLabel: `Copy the key ${key.slice(0, 8)}`,
    title: key,
  });
  button.addEventListener('click', () => copyText(key, button));
  return button;
}

function ownersView(details: readonly string[]): HTMLElement {
  const lines = details.map((line) =>
    element(
      'div',
      { className: 'hint' },
      line.replace(/([\da-f]{24})[\da-f]{40}$/, '$1…'),
      copyButton(line),
    ),
  );
  return element('details', {}, element('summary', { className: 'hint' }, 'The owners'), ...lines);
}

function identifiersView(facts: readonly Fact[], job: JobReport | null): HTMLElement | null {
  const { audit, result } = job ?? {};
  const lines = [
    ...facts.flatMap(({ name, details = [] }) =>
      details.filter(isIdentifier).map((one) => `${capitalized(name)}: ${one}`),
    ),
    ...facts
      .filter((fact) => isRoutine(fact) || briefText(fact, job) !== fact.text)
      .map(({ name, text }) => `${capitalized(name)}: ${text}`),
    ...(result ? [`Result: ${count(result.length, 'byte')}, SHA-256 ${hex(sha256(result))}`] : []),
    ...(audit?.jobId ? [`Job: ${hex(audit.jobId)}`] : []),
  ];
  if (lines.length === 0) return null;
  return element(
    'details',
    {},
    element('summary', {}, 'Technical details'),
    ...lines.map((line) => element('div', { className: 'hint' }, line)),
  );
}

/** Null unless the report proves exactly one row, or its absence. */
export function singleRowOf(
  report: VerifyReport,
): { readonly key: string; readonly value: string | null } | null {
  if (report.kind === 'table-proof' && report.proved?.kind === 'row') return report.proved;
  if (report.kind === 'statement') return report.proved;
  const isOneRow = report.kind === 'table-rows' && report.proved?.rows.length === 1;
  return isOneRow ? report.proved!.rows[0]! : null;
}

const ownerAdvice = 'anyone can create a table with this name, so check this key with its operator';

/**
 * The verdict about a row has the two caveats that matter most: its age and its owner. The others are folded,
 * unless the verifier has found a reason for doubt. The holder of a row rarely has the table's program.
 */
function forHolder(fact: Fact): {
  readonly shown: Fact | null;
  readonly folded: readonly string[];
} {
  const { name, text, details = [], doubtful = false, give } = fact;
  if (name === 'program' && give !== undefined)
    return { shown: null, folded: [briefText(fact, null), ...details] };
  if (name === 'control') return { shown: fact, folded: [] };
  const isUnnamedOwner = name === 'owner' && /^[\da-f]{64}$/.test(text);
  const [kept, folded] = doubtful ? [details, []] : [[], details];
  return {
    shown: { ...fact, details: kept, doubtful: doubtful || isUnnamedOwner },
    folded: isUnnamedOwner ? [ownerAdvice, ...folded] : folded,
  };
}

function caveatsView(facts: readonly Fact[], summary: string): HTMLElement | null {
  const lines = facts.flatMap((fact) =>
    forHolder(fact)
      .folded.filter((one) => !isIdentifier(one) && !summary.toLowerCase().includes(one))
      .map((one) =>
        element('div', { className: 'hint' }, visible(`${capitalized(fact.name)}: ${one}`)),
      ),
  );
  if (lines.length === 0) return null;
  return element('details', {}, element('summary', {}, 'More caveats'), ...lines);
}

/** @param howToGive - Tells the reader how to supply a copy; null if that would not help. */
export function factsView(
  report: VerifyReport,
  title: string,
  howToGive: string | null,
): HTMLElement {
  const job = 'outputs' in report ? report : null;
  // The key, the value and the opened fields of a table's row have sections of their own.
  const isOneRow = singleRowOf(report) !== null;
  const facts = report.facts.filter(
    ({ name }) => !isOneRow || !['key', 'value', 'opening'].includes(name),
  );
  const cells = facts
    .filter((fact) => !isRoutine(fact))
    .flatMap((fact) => (isOneRow ? (forHolder(fact).shown ?? []) : fact))
    .map((fact) => ({ ...fact, text: briefText(fact, job), whole: fact.text }))
    .flatMap(({ name, text, whole, details = [], lines, doubtful, give }) => [
      element('dt', {}, capitalized(name)),
      element(
        'dd',
        {},
        element(
          'span',
          { className: doubtful === true ? 'doubtful' : '' },
          visible(give === undefined || howToGive === null ? text : `${text}; ${howToGive}`),
        ),
        accountRows.test(name) ? copyButton(whole) : null,
        ...(name === 'control' && details.length > 0
          ? [ownersView(details)]
          : details
              .filter((one) => name === 'query' || !isIdentifier(one))
              .map((one) => element('div', { className: name === 'query' ? '' : 'hint' }, one))),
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
    title,
    element('dl', {}, ...cells),
    job && sourceView(job),
    isOneRow ? caveatsView(facts, report.summary ?? '') : null,
    identifiersView(facts, job),
  );
  view.className = 'question';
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
    textView(source.text, 'The rest is too long to show.'),
  );
}
