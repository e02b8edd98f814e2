/** States each kind of error bound with its assumptions, and compares it with the reader's policy. */
import { unreachable } from '../../protocol/assert.ts';
import { add, compare, formatRatio, one, type Ratio, smaller, zero } from '../../protocol/ratio.ts';
import {
  type Assurance,
  checkPolicy,
  plainAssurance,
} from '../../protocol/receipt/job/assurance.ts';
import { checkTerms, termsSentence } from '../../protocol/receipt/state/terms.ts';
import { type Policy, policyLoss } from '../../protocol/receipt/trust/trust.ts';
import { type CheckOutcome, cannotTell } from '../../protocol/receipt/verdict.ts';
import type { ErrorBound } from './evidence.ts';
import { sentence } from './text.ts';

const attemptsSentence =
  'That probability is the sum over all stages. Any attempt that the submitter discarded adds to it, and is not in the receipt.';

export function boundSentences(bound: ErrorBound): readonly string[] {
  switch (bound.kind) {
    case 'job':
      return jobSentences(bound.assurance);
    case 'stages':
      return [
        ...jobSentences(bound.assurance),
        ...(bound.assurance.bound === null ? [] : [attemptsSentence]),
      ];
    case 'chain':
      return [chainSentence(bound.steps, bound.hasOtherTables)];
    case 'state':
      return [sentence(termsSentence(bound.terms))];
    case 'consensus':
      return [
        'A quorum of the seats signed this state. It is correct if fewer than a third of them lie.',
      ];
    default:
      return unreachable(bound);
  }
}

/** Null if the policy has nothing to say about the bound. */
export function checkBound(bound: ErrorBound, policy: Policy): CheckOutcome<true> | null {
  switch (bound.kind) {
    case 'job':
    case 'stages':
      return checkPolicy(bound.assurance, policy);
    case 'chain':
      return checkChain(bound.steps, policy);
    case 'state':
      return checkTerms(bound.terms, policy);
    case 'consensus':
      // `recent` is checked with the signatures.
      return null;
    default:
      return unreachable(bound);
  }
}

function jobSentences(assurance: Assurance): readonly string[] {
  const blocks = assurance.blocksUntilWrong?.toLocaleString('en');
  const waiting = `A submitter who is one of the liars, and may wait for a draw that suits them, needs about ${blocks} blocks.`;
  return [plainAssurance(assurance), ...(blocks === undefined ? [] : [waiting])];
}

const isUnchecked = (steps: readonly Assurance[]): boolean =>
  steps.some(({ tier }) => tier === 'none');

/** A step that is wrong only if more seats lie than it assumes adds nothing. */
function boundSum(steps: readonly Assurance[]): Ratio {
  const sum = steps.reduce((all, { bound }) => add(all, bound ?? zero), zero);
  return smaller(sum, one);
}

/** The probability that any step of a chain is wrong, as decimal text. */
export function chainBound(steps: readonly Assurance[]): string {
  if (isUnchecked(steps)) return '1';
  const sum = boundSum(steps);
  return sum.numerator === 0n ? '0' : formatRatio(sum);
}

function chainSentence(steps: readonly Assurance[], hasOtherTables: boolean): string {
  const start = hasOtherTables
    ? 'Each step ran on the outputs of the one before, and on the other tables listed for it'
    : 'Each step ran on exactly the outputs of the one before';
  if (isUnchecked(steps)) return `${start}, but a step checked nothing, so it may well be wrong.`;
  const liars = Math.min(...steps.map(({ adversarial }) => adversarial));
  return boundSum(steps).numerator === 0n
    ? `${start}; a step is wrong only if ${liars + 1} or more seats lie together.`
    : `${start}; if up to ${liars} seats lie together, a step is wrong with a probability of at most ${chainBound(steps)}, the sum of the bounds.`;
}

/** Each step has been compared with the policy already. Their sum can still exceed it. */
function checkChain(steps: readonly Assurance[], policy: Policy): CheckOutcome<true> | null {
  if (compare(boundSum(steps), policyLoss(policy)) <= 0) return null;
  const sum = `the error probabilities of the steps add up to ${formatRatio(boundSum(steps))}`;
  return cannotTell(
    'AUDIT_POLICY',
    `the receipts are valid, but weaker than the policy in your trust file: ${sum}, which ` +
      `exceeds your limit of ${policy.loss}`,
  );
}
