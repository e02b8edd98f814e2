/** The fence of a seat that has resumed after a halt: what it must never sign, because it may have lost it. */
import type { FirstSafeViews } from '../consensus/fence.ts';

/** @see spec/protocol/halt.md Y59 */
export type Fence = {
  readonly epoch: number;
  /** The highest view that can have had a certificate. Lost votes are at most one view above it. */
  readonly view: number;
  /** The greatest height that can have been final. Lost statements are about draws up to it. */
  readonly height: number;
  /** The block that can have been notarized in `view`; null if none can. */
  readonly block: Uint8Array | null;
};

/** Whether the seat may have lost a vote or a proposal in a view. */
export function isFencedView(fence: Fence | null, view: number): boolean {
  return fence !== null && view <= fence.view + 1;
}

/** What a fence allows in an epoch. A later epoch had no certificates, and so no lost Final votes. */
export function firstSafeViews({ epoch, view, block }: Fence, current: number): FirstSafeViews {
  const firstSkip = block === null ? view : view + 1;
  return { skip: current > epoch ? 0 : firstSkip, final: view + 2 };
}
