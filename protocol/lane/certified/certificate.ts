/** Checks the certificate of a lane, and closes the lane with it. */
import { code, mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import {
  type AbstainClass,
  type CertifiedResult,
  claimName,
  claimProof,
  type LaneCertificate,
  type LaneClaim,
  type LaneVote,
  type VoteAnswer,
} from '../../job/statement.ts';
import { fitsLane } from '../order.ts';
import { abstentionsTolerated, jobClasses } from '../phases.ts';
import {
  type CertifiedDraw,
  type CertifiedLane,
  type CertifiedRules,
  type CertifiedVerdict,
  enoughPrefix,
} from './lane.ts';

type ResultOf<Kind> = Extract<CertifiedResult, { kind: Kind }>;
type ClaimAnswer = Extract<VoteAnswer, { kind: 'claim' }>;

/** A seat that a certificate names, and what it is said to have signed. */
type NamedSeat = {
  readonly seat: number;
  readonly signature: Uint8Array;
  readonly answer: VoteAnswer;
  readonly verdict: CertifiedVerdict;
};

/** The vote of a seat in a lane. @see spec/protocol/certificates.md CT6 */
export function laneVote(
  { job, lane }: CertifiedRules,
  { base, drawId }: CertifiedDraw,
  seat: number,
  answer: VoteAnswer,
): LaneVote {
  mark('CT6');
  return { kind: 'vote', seat, job, lane, wave: 0, drawId, base, answer };
}

/** What a seat answers if it has computed this claim. */
export function answerFor(
  { job, lane }: CertifiedRules,
  { drawId }: CertifiedDraw,
  seat: number,
  claim: LaneClaim,
): ClaimAnswer {
  const proof = claimProof({ drawId, job, lane, seat }, claim);
  return { kind: 'claim', name: claimName(job, lane, claim), proof };
}

/** How an answer relates to the one that the same seat would give for the accepted claim. */
export function verdictOf(given: Omit<ClaimAnswer, 'kind'>, right: ClaimAnswer): CertifiedVerdict {
  if (!sameBytes(given.name, right.name)) return 'dissenting';
  return sameBytes(given.proof, right.proof) ? 'agreed' : 'unproven';
}

function signersOf(
  rules: CertifiedRules,
  draw: CertifiedDraw,
  result: CertifiedResult,
): readonly NamedSeat[] {
  if (result.kind === 'abstain')
    return result.voters.map(({ seat, signature, class: reason }) => ({
      seat,
      signature,
      answer: { kind: 'abstain', class: reason },
      verdict: 'abstaining',
    }));
  const rightAnswer = (seat: number): ClaimAnswer => answerFor(rules, draw, seat, result.claim);
  const voters = result.voters.map(
    (voter): NamedSeat => ({ ...voter, answer: rightAnswer(voter.seat), verdict: 'agreed' }),
  );
  const dissenters = result.dissents.map(
    ({ seat, signature, name, proof }): NamedSeat => ({
      seat,
      signature,
      answer: { kind: 'claim', name, proof },
      verdict: verdictOf({ name, proof }, rightAnswer(seat)),
    }),
  );
  return [...voters, ...dissenters];
}

/** Whether these are distinct seats of the lane, in its order. */
function isInOrder(
  { order }: CertifiedRules,
  listed: readonly { readonly seat: number }[],
): boolean {
  const seats = new Set(listed.map(({ seat }) => seat));
  const sorted = order.filter((seat) => seats.has(seat));
  return sorted.length === listed.length && sorted.every((seat, at) => listed[at]!.seat === seat);
}

/** Whether the last voter, and no earlier one, makes the voters enough. */
function isJustEnough(rules: CertifiedRules, { voters }: ResultOf<'claim'>): boolean {
  const seats = new Set(voters.map(({ seat }) => seat));
  const length = enoughPrefix(rules, (seat) => seats.has(seat));
  return length !== null && rules.order[length - 1] === voters.at(-1)!.seat;
}

/** Reasons that lie with an order if an honest seat gives them. */
const costlyClasses: readonly AbstainClass[] = ['timeout', 'killed', 'host-oom'];

/**
 * Why a lane ends with exactly these abstentions; null if it does not.
 * @see spec/protocol/certificates.md CT9
 */
export function classOfAbstentions(
  rules: CertifiedRules,
  classes: readonly AbstainClass[],
): AbstainClass | null {
  mark('CT9');
  const countOf = (reason: AbstainClass): number => classes.filter((one) => one === reason).length;
  const permanent = jobClasses.find((reason) => countOf(reason) === classes.length);
  if (permanent !== undefined)
    return classes.length === abstentionsTolerated(rules) + 1 ? permanent : null;
  if (classes.length !== rules.seats - rules.faulty) return null;
  return costlyClasses.find((reason) => countOf(reason) > rules.faulty) ?? 'unavailable';
}

const abstainedWhy = (
  rules: CertifiedRules,
  { voters }: ResultOf<'abstain'>,
): AbstainClass | null =>
  classOfAbstentions(
    rules,
    voters.map((voter) => voter.class),
  );

/**
 * Why a certificate cannot close a lane, or null. The caller has checked its job, lane and own signature.
 * @see spec/protocol/certificates.md CT7 to CT10
 */
export function certificateFault(
  rules: CertifiedRules,
  draw: CertifiedDraw,
  { base, drawId, result }: LaneCertificate,
): string | null {
  if (base !== draw.base || !sameBytes(drawId, draw.drawId)) return code('CT7', 'LANE_NOT_DRAWN');
  if (result.kind === 'claim' && !fitsLane(rules, result))
    return code('CT7', 'LANE_VALUE_MISMATCH');
  const isEnough =
    isInOrder(rules, result.voters) &&
    (result.kind === 'claim' ? isJustEnough(rules, result) : abstainedWhy(rules, result) !== null);
  if (!isEnough) return code('CT8', 'LANE_CERTIFICATE');
  mark('CT10');
  const signers = signersOf(rules, draw, result);
  const dissenters = signers.slice(result.voters.length);
  const areDissents =
    isInOrder(rules, dissenters) &&
    dissenters.every(({ verdict }) => verdict !== 'agreed') &&
    new Set(signers.map(({ seat }) => seat)).size === signers.length;
  if (!areDissents) return 'LANE_CERTIFICATE';
  const isSigned = ({ seat, answer, signature }: NamedSeat): boolean =>
    rules.isSigned(laneVote(rules, draw, seat, answer), signature);
  return signers.every(isSigned) ? null : 'STATEMENT_SIGNATURE';
}

/** The block that has a certificate. `proposer` is null if that block's proposer is not a seat of the lane. */
export type CertifyingBlock = { readonly height: number; readonly proposer: number | null };

/**
 * Closes an open lane with a valid certificate.
 * @param message - The hash of the signed certificate.
 * @see spec/protocol/certificates.md CT11, CT12
 */
export function closeCertified(
  lane: CertifiedLane,
  rules: CertifiedRules,
  { seat: sender, result }: LaneCertificate,
  message: Uint8Array,
  { height, proposer }: CertifyingBlock,
): CertifiedLane {
  mark('CT11');
  const verdicts = new Map(
    signersOf(rules, lane, result).map(({ seat, verdict }) => [seat, verdict]),
  );
  const slots = rules.order.flatMap((seat, place) => {
    const isAmongFirst = place < rules.perLane;
    if (!isAmongFirst && !verdicts.has(seat)) return [];
    const verdict = verdicts.get(seat) ?? 'passed-over';
    // A proposer could otherwise copy the claim, and replace a voter with itself.
    return { seat, verdict, isPaid: verdict === 'agreed' && (isAmongFirst || seat !== proposer) };
  });
  const log = [{ kind: 'certify', seat: sender, wave: 0, height, message } as const];
  const closed = { ...lane, closed: height, slots, log };
  return result.kind === 'claim'
    ? { ...closed, outcome: 'accepted', claim: result.claim }
    : { ...closed, outcome: 'abstained', abstained: abstainedWhy(rules, result) };
}
