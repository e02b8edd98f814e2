/** Evidence of equivocation: two signed votes of one seat that exclude each other. */
import { sameBytes } from '../bytes.ts';
import { type CheckRules, type Vote, voteMessage, wellFormed } from './message.ts';

/**
 * Whether two votes conflict, so that no honest seat signs both.
 *
 * Within one view, these conflict: Notar votes for two different blocks, Final votes for two different
 * blocks, and a Final vote with a Skip vote. A Notar vote for one block and a Final vote for another do
 * not conflict, because a seat may see the other block notarized.
 */
export function exclude(a: Vote, b: Vote): boolean {
  if (a.seat !== b.seat || a.epoch !== b.epoch || a.view !== b.view) return false;
  if (a.kind === b.kind) return !sameBytes(a.block, b.block);
  return a.kind !== 'notar' && b.kind !== 'notar';
}

/** The two votes of one seat, in canonical order. */
export type Equivocation = { readonly first: Vote; readonly second: Vote };

export type EquivocationError =
  | 'EQUIVOCATION_SEAT'
  | 'EQUIVOCATION_COMPATIBLE'
  | 'EQUIVOCATION_SIGNATURE';

/** Why two votes are not valid evidence against their seat; null if they are. */
export function checkEquivocation(
  { first, second }: Equivocation,
  { network, epoch, seats, verify }: CheckRules,
): EquivocationError | null {
  const votes = [first, second];
  if (!votes.every(({ seat }) => Number.isSafeInteger(seat) && seat >= 0 && seat < seats))
    return 'EQUIVOCATION_SEAT';
  if (!votes.every((vote) => vote.epoch === epoch && wellFormed(vote)) || !exclude(first, second))
    return 'EQUIVOCATION_COMPATIBLE';
  const signed = votes.every((vote) =>
    verify(vote.seat, voteMessage(network, vote, vote.seat), vote.signature),
  );
  return signed ? null : 'EQUIVOCATION_SIGNATURE';
}
