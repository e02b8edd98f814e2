/** Explains to a person how sure a result is. JSON reports have the fixed wording of `bounds.ts`. */
import { unreachable } from '../../protocol/assert.ts';
import { assumedAdversary } from '../../protocol/job/job.ts';
import { genesisCodec } from '../../protocol/ledger/genesis.ts';
import { compare, formatRatio, one } from '../../protocol/ratio.ts';
import { seatSetsOf } from '../../protocol/receipt/handover.ts';
import type { Assurance } from '../../protocol/receipt/job/assurance.ts';
import { forkCaveat, type StateTerms, termsSentence } from '../../protocol/receipt/state/terms.ts';
import { planFor, votesNeeded } from '../../protocol/sampling/plan.ts';
import { counted } from '../base/text.ts';
import { chainBound } from './bounds.ts';
import type { ErrorBound, SignedPiece } from './evidence.ts';
import { sentence } from './text.ts';

/** @param history - That of the file's latest part. */
export function confidenceSentences(
  bound: ErrorBound,
  history: SignedPiece['history'],
): readonly string[] {
  switch (bound.kind) {
    case 'job':
      return [jobConfidence(bound.assurance)];
    case 'stages':
      return [jobConfidence(bound.assurance), ...(bound.assurance.bound ? [stagesCaveat] : [])];
    case 'chain':
      return [chainConfidence(bound.steps, bound.hasOtherTables)];
    case 'state':
      return [stateConfidence(bound.terms, seatCountsOf(history))];
    case 'consensus':
      return [
        'The validators signed this state. It is correct if fewer than a third of them collude.',
      ];
    default:
      return unreachable(bound);
  }
}

/** Every size that the network has had. */
function seatCountsOf({ genesis, handovers = [] }: SignedPiece['history']): readonly number[] {
  const sets = seatSetsOf(genesisCodec.decode(genesis).seats, handovers);
  return [...new Set(sets.map(({ seats }) => seats.length))];
}

/** Each job gets a part of the state's loss, so it is certain if a job with the whole loss would be. */
export function stateConfidence(terms: StateTerms, seatCounts: readonly number[]): string {
  const plans = seatCounts.map((seats) =>
    planFor({
      seats,
      adversarial: votesNeeded(seats, assumedAdversary(terms.adversary)) - 1,
      lossExponent: terms.lossExponent,
      skippedViews: 0,
    }),
  );
  if (!plans.every(({ certain }) => certain)) return sentence(termsSentence(terms));
  const needed = 1 + Math.min(...plans.map(({ adversarial }) => adversarial));
  const correct = `${terms.subject} is correct unless ${needed} or more validators colluded`;
  return sentence(terms.adversary === 'quorum' ? `${correct}, ${forkCaveat}` : correct);
}

function chainConfidence(steps: readonly Assurance[], hasOtherTables: boolean): string {
  const inputs = hasOtherTables
    ? 'Each step ran on the outputs of the previous step, and on the other tables listed for it.'
    : 'Each step ran on exactly the outputs of the previous step.';
  if (steps.some(({ tier }) => tier === 'none'))
    return `${inputs} At least one step was not checked, so the result may be wrong.`;
  const tolerated = Math.min(...steps.map(({ adversarial }) => adversarial));
  return steps.every(({ bound }) => bound === null)
    ? `${inputs} All steps are correct unless ${tolerated + 1} or more validators colluded.`
    : `${inputs} If no more than ${counted(tolerated, 'validator')} colluded, the error probability of the whole chain is at most ${chainBound(steps)}.`;
}

const stagesCaveat =
  'That probability covers all stages of the query. It does not cover attempts that the submitter discarded, which a receipt cannot show.';

export function jobConfidence(assurance: Assurance): string {
  const { tier, seats, validators, segments = 1, blocksUntilWrong: blocks } = assurance;
  const fewest = Math.min(...validators);
  const count = validators.every((agreed) => agreed === fewest) ? fewest : `at least ${fewest}`;
  const subject = validators.length === 1 ? 'Computed' : 'Each part was computed';
  const isEveryone = fewest === seats && seats > 1;
  const who = isEveryone
    ? `all ${seats} validators`
    : `${count} of the ${seats} validators, chosen at random`;
  const agreement = fewest === 1 ? `by ${who}` : `independently by ${who}, with identical results`;
  const sentences = [
    tier === 'none'
      ? 'Nothing was checked: a single faulty or dishonest validator could have made the result wrong.'
      : `${subject} ${agreement}. ${riskSentence(assurance)}`,
  ];
  if (blocks !== null)
    sentences.push(
      `A colluding submitter would have to wait about ${blocks.toLocaleString('en')} blocks for a selection of validators that allows a wrong result.`,
    );
  if (segments > 1)
    sentences.push(
      `The result combines ${segments} jobs, so it also assumes that the order of the input does not matter to the program.`,
    );
  return sentences.join(' ');
}

function riskSentence({ adversarial, bound, validators, isRedrawn, loss }: Assurance): string {
  if (bound === null) {
    const needed = adversarial + 1;
    if (needed === 1) return 'The result is correct unless a validator was dishonest.';
    const isAll = validators.length === 1 && validators[0] === needed;
    const all = needed === 2 ? 'both' : `all ${needed}`;
    return `The result is correct unless ${isAll ? all : `${needed} or more validators`} colluded.`;
  }
  const colluding = counted(adversarial, 'validator');
  if (compare(bound, one) === 0)
    return `However, dishonest validators could have influenced that choice: if ${colluding} colluded, there is no guarantee that the result is correct.`;
  const risk = `If no more than ${colluding} colluded, the error probability is at most ${formatRatio(bound)}.`;
  return isRedrawn && compare(bound, loss) > 0
    ? `${risk} That exceeds the requested ${formatRatio(loss)}, because more validators had to be chosen later.`
    : risk;
}
