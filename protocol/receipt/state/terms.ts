/** The error bound of a table's or a machine's state, and its comparison with the reader's policy. */
import { mark } from '../../assert.ts';
import { type AdversaryName, adversaryDenominator } from '../../job/job.ts';
import { compare, formatRatio, type Ratio, ratio } from '../../ratio.ts';
import { type Policy, policyLoss } from '../trust/trust.ts';
import { type CheckOutcome, holds, untold } from '../verdict.ts';

export type StateTerms = {
  /** What the bound covers, as the subject of a sentence. */
  readonly subject: string;
  readonly lossExponent: number;
  readonly adversary: AdversaryName;
  /** The version of the rules at the proved block. */
  readonly rules: number;
};

const lossOf = ({ lossExponent }: StateTerms): Ratio => ratio(1n, 10n ** BigInt(lossExponent));

/** The bound with its assumption, as a sentence without an initial capital or a final period. */
export function termsSentence(terms: StateTerms): string {
  const { adversary, subject } = terms;
  const liars = adversary === 'max' ? 'fewer than a third' : `at most ${adversary}`;
  const loss = formatRatio(lossOf(terms));
  return `if ${liars} of the seats lie together, ${subject} is wrong with a probability of at most ${loss}`;
}

/**
 * The seats change over time, so this compares the assumed adversarial shares, not seat counts.
 * @see spec/protocol/table.md Z53
 */
export function checkTerms(terms: StateTerms, policy: Policy): CheckOutcome<true> {
  mark('Z53');
  const { adversary, rules } = terms;
  const loss = lossOf(terms);
  const weaker = [
    (policy.rules?.includes(rules) ?? true) ? [] : [`rules of version ${rules}`],
    policy.tiers.includes('exact') ? [] : ['tier exact'],
    compare(loss, policyLoss(policy)) <= 0
      ? []
      : [`loss ${formatRatio(loss)} where ${policy.loss} is asked`],
    adversaryDenominator(adversary) <= adversaryDenominator(policy.adversary)
      ? []
      : [`adversary ${adversary} where ${policy.adversary} is asked`],
  ].flat();
  const bound = termsSentence(terms);
  if (weaker.length === 0) return holds(bound, true);
  const because = `valid, but weaker than your policy: ${weaker.join(', ')}; ${bound}`;
  return untold('AUDIT_POLICY', because, true);
}
