/** Removes advice about command-line flags from the messages that pages share with the commands. */
import type { Fact } from '../node/verifier/evidence.ts';
import type { CommonReport } from '../node/verifier/report.ts';

/** Quoted names and cells come from a file. They neither end a clause nor count as advice. */
const quoted = /(?<!')"(?:[^"\\]|\\.)*"/g;
const clauseStart = /[.;:] |, or | \(then /g;
/** An instruction with a flag, or a command with one. A flag that the submitter used is neither. */
const advice =
  /\b(add|change|choose|compare|declare|describe|give|name|pass|put|raise|run|say|select|set|update|use|verify) (.{0,200}[ (`])?--[a-z]|`[a-z ]+ --[a-z]/i;

/** A clause that quotes a name or a cell reports a finding, even if a file's name looks like advice. */
const quotation = /(?<!--quote) "/;

/** Drops the clauses that advise a flag. The first clause says what happened, and always stays. */
export function browserText(text: string): string {
  const masked = text.replace(quoted, (found) => '_'.repeat(found.length));
  const starts = [0, ...[...masked.matchAll(clauseStart)].map(({ index }) => index)];
  const kept = starts
    .map((start, at) => [start, starts[at + 1]] as const)
    .filter(
      (range, at) =>
        at === 0 || quotation.test(text.slice(...range)) || !advice.test(masked.slice(...range)),
    )
    .map((range) => text.slice(...range))
    .join('');
  return text.endsWith('.') && !kept.endsWith('.') ? `${kept}.` : kept;
}

/** The remedy of an error code; empty if it needs a flag. */
export function browserRemedy(remedy: string): string {
  return remedy.includes('--') ? '' : remedy;
}

/** A report as pages show it. Queries, arguments, source code and values stay exactly as they are. */
export function browserReport<Report extends CommonReport>(report: Report): Report {
  const { reason, facts, dependencies, display, findings } = report;
  const messageRows = new Set(['source', ...dependencies.map(({ role }) => role)]);
  const reworded = (fact: Fact): Fact => ({
    ...fact,
    text: browserText(fact.text),
    details: (fact.details ?? []).map(browserText),
  });
  return {
    ...report,
    reason: reason && browserText(reason),
    facts: facts.map((fact) => (messageRows.has(fact.name) ? reworded(fact) : fact)),
    display: { ...display, warnings: display.warnings.map(browserText) },
    findings: findings.map((one) => ({ ...one, because: browserText(one.because) })),
  };
}
