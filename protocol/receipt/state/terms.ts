/** The error bound of a table's or a machine's state, and its comparison with the reader's policy. */
import { mark } from '../../assert.ts';
import { type AdversaryName, isAsStrong } from '../../job/job.ts';
import { formatRatio, type Ratio, ratio } from '../../ratio.ts';
import { type Policy, shortfallsOf } from '../trust/trust.ts';
import { type CheckOutcome, cannotTell, holds } from '../verdict.ts';

export type StateTerms = {
  /** What the bound covers, as the subject of a sentence. */
  readonly subject: string;
  readonly lossExponent: number;
  readonly adversary: AdversaryName;
  /** The version of the rules at the proved block. */
  readonly rules: number;
};

const lossOf = ({ lossExponent }: StateTerms): Ratio => ratio(1n, 10n ** BigInt(lossExponent));

/** Fewer seats than a quorum cannot invent a state, but they can make two valid ones final. */
export const forkCaveat = 'but a third of the validators could have forked its history';

/** The bound with its assumption, as a sentence without an initial capital or a final period. */
export function termsSentence(terms: StateTerms): string {
  const { adversary, subject } = terms;
  // On a fork, colluders can remove honest seats, so a share of today's validators would promise too much.
  if (adversary === 'quorum')
    return `${subject} is correct unless more than two thirds of the validators of some epoch colluded, ${forkCaveat}`;
  const share =
    adversary === 'max'
      ? 'fewer than a third of the validators collude'
      : `at most ${adversary} of the validators collude (rounded up, but fewer than a third)`;
  const loss = formatRatio(lossOf(terms));
  return `if ${share}, there is a probability of at most ${loss} that ${subject} is wrong`;
}

/**
 * The seats change over time, so this compares the assumed adversarial shares, not seat counts.
 * @see spec/protocol/table.md Z53
 */
export function checkTerms(terms: StateTerms, policy: Policy): CheckOutcome<true> {
  mark('Z53');
  const { adversary, rules } = terms;
  const weaker = shortfallsOf(policy, rules, 'exact', lossOf(terms));
  if (!isAsStrong(adversary, policy.adversary))
    weaker.push(
      `the share of colluding validators tolerated is ${adversary}, but your policy requires ${policy.adversary}`,
    );
  if (weaker.length === 0) return holds(termsSentence(terms), true);
  const because = `the proof for ${terms.subject} is valid, but weaker than the policy in your trust file: ${weaker.join('; ')}`;
  return cannotTell('AUDIT_POLICY', because, true);
}
