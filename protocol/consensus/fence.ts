/** The views in which a seat that has lost its votes must not cast some kinds of vote. */
import { mark } from '../assert.ts';

/**
 * The first view of an epoch in which each message cannot conflict with a lost one. Notar votes need no
 * limit, because a view has only one proposal.
 * @see spec/protocol/halt.md
 */
export type FirstSafeViews = {
  readonly skip: number;
  /** For Final votes and for proposals. */
  readonly final: number;
};

type Fenced = { readonly firstSafeViews?: FirstSafeViews | undefined };

/** Whether a lost Skip vote or proposal may exist, which forbids a Final vote and a proposal. */
export function mayHaveLostView({ firstSafeViews }: Fenced, view: number): boolean {
  if (firstSafeViews === undefined || view >= firstSafeViews.final) return false;
  mark('Y60');
  return true;
}

/** Whether a lost Final vote may exist, which forbids a Skip vote. */
export function mayHaveLostFinal({ firstSafeViews }: Fenced, view: number): boolean {
  if (firstSafeViews === undefined || view >= firstSafeViews.skip) return false;
  mark('Y61');
  return true;
}
