/** Chooses the votes for a certificate, once there are enough. */
import {
  type CertifiedResult,
  dissentCountMax,
  type LaneClaim,
  type VoteAnswer,
} from '../../job/statement.ts';
import { abstentionsTolerated, jobClasses } from '../phases.ts';
import { answerFor, classOfAbstentions, verdictOf } from './certificate.ts';
import { type CertifiedDraw, type CertifiedRules, enoughPrefix } from './lane.ts';

/** The votes of a lane by seat. Their signatures have been checked. */
export type HeardVotes = ReadonlyMap<
  number,
  { readonly answer: VoteAnswer; readonly signature: Uint8Array }
>;

/** A claim, and its value if the certificate must have it. */
export type ComputedResult = { readonly claim: LaneClaim; readonly value: Uint8Array | null };

function inOrder({ order }: CertifiedRules, votes: HeardVotes) {
  return order.flatMap((seat) => {
    const vote = votes.get(seat);
    return vote === undefined ? [] : { seat, ...vote };
  });
}

/** The earliest votes that are enough for a claim, with the first dissents; null if there are too few. */
export function assembleClaim(
  rules: CertifiedRules,
  draw: CertifiedDraw,
  votes: HeardVotes,
  { claim, value }: ComputedResult,
): CertifiedResult | null {
  if (votes.size < rules.needed(0)) return null;
  const named = inOrder(rules, votes).flatMap(({ seat, signature, answer }) =>
    answer.kind === 'claim' ? { seat, signature, name: answer.name, proof: answer.proof } : [],
  );
  const agreeing = new Set(
    named
      .filter((vote) => verdictOf(vote, answerFor(rules, draw, vote.seat, claim)) === 'agreed')
      .map(({ seat }) => seat),
  );
  const length = enoughPrefix(rules, (seat) => agreeing.has(seat));
  if (length === null) return null;
  const prefix = new Set(rules.order.slice(0, length));
  const voters = named
    .filter(({ seat }) => agreeing.has(seat) && prefix.has(seat))
    .map(({ seat, signature }) => ({ seat, signature }));
  const dissents = named.filter(({ seat }) => !agreeing.has(seat)).slice(0, dissentCountMax);
  return { kind: 'claim', claim, value, voters, dissents };
}

/** The earliest abstentions that end a lane; null if there are too few. */
export function assembleAbstention(
  rules: CertifiedRules,
  votes: HeardVotes,
): CertifiedResult | null {
  const all = inOrder(rules, votes).flatMap(({ seat, signature, answer }) =>
    answer.kind === 'abstain' ? { seat, signature, class: answer.class } : [],
  );
  const permanent = jobClasses.map((reason) =>
    all.filter((voter) => voter.class === reason).slice(0, abstentionsTolerated(rules) + 1),
  );
  const voters = [...permanent, all.slice(0, rules.seats - rules.faulty)].find(
    (some) =>
      classOfAbstentions(
        rules,
        some.map((voter) => voter.class),
      ) !== null,
  );
  return voters === undefined ? null : { kind: 'abstain', voters };
}
