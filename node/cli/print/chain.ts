/** Prints the audit of jobs of which each ran on the outputs of the one before. */
import { add, formatRatio, one, smaller, zero } from '../../../protocol/ratio.ts';
import type { Assurance } from '../../../protocol/receipt/assurance.ts';
import { verdictOf } from '../../../protocol/receipt/finding.ts';
import { oneLine } from '../../text.ts';
import type { Output } from '../frame/output.ts';
import { type ConcludedAudit, type NamedFiles, receiptReport, verdictCode } from './audit.ts';

export type ChainStep = {
  readonly file: string;
  readonly audited: ConcludedAudit;
  readonly named: NamedFiles;
};

/** Returns the exit code. */
export function tellChain(steps: readonly ChainStep[], output: Output): number {
  const conclusions = steps.map(({ audited }) => audited.conclusion);
  const { verdict, code } = verdictOf(conclusions.flatMap(({ findings }) => findings));
  const reports = steps.map(({ audited, named }) => receiptReport(audited, named, output));
  const lines = reports.flatMap(({ lines: own, document }, at) => [
    `step ${at + 1}`.padEnd(12) + oneLine(steps[at]!.file),
    ...own.slice(0, -1),
    `job         ${document.job ?? 'unknown'}`,
    '',
  ]);
  const sure =
    verdict === 'verified' ? sumOf(steps.map(({ audited }) => audited.audit.assurance!)) : null;
  const chain = `chain of ${steps.length} jobs`;
  const step = `step ${conclusions.findIndex((one) => one.verdict === verdict) + 1}`;
  const last = {
    verified: `VERIFIED${conclusions.at(-1)!.failure === null ? '' : ': failed'} ${chain}`,
    refuted: `REFUTED ${chain}, at ${step}: ${code}`,
    'cannot-tell': `CANNOT TELL ${chain}, at ${step}: ${code}`,
  }[verdict];
  const document = {
    ...{ kind: 'chain', verdict, code, bound: sure?.bound ?? null },
    ...{
      certainty: sure === null ? [] : [sure.sentence],
      steps: reports.map((one) => one.document),
    },
  };
  output.result(document, [...lines, ...document.certainty, last].join('\n'), true);
  return verdictCode({ verdict });
}

/** A step that is wrong only if more seats lie than it assumes adds nothing to the bound. */
function sumOf(steps: readonly Assurance[]): { readonly bound: string; readonly sentence: string } {
  const begin = 'Each step ran on exactly the outputs of the one before';
  if (steps.some(({ tier }) => tier === 'none'))
    return {
      bound: '1',
      sentence: `${begin}, but a step checked nothing, so it may well be wrong.`,
    };
  const sum = steps.reduce((all, { bound }) => add(all, bound ?? zero), zero);
  const bound = sum.numerator === 0n ? '0' : formatRatio(smaller(sum, one));
  const liars = Math.min(...steps.map(({ adversarial }) => adversarial));
  const sentence =
    sum.numerator === 0n
      ? `${begin}; a step is wrong only if ${liars + 1} or more seats lie together.`
      : `${begin}; if up to ${liars} seats lie together, a step is wrong with a probability of at most ${bound}, the sum of the bounds.`;
  return { bound, sentence };
}
