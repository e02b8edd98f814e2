/** The block that is being applied, as seen by the rules for jobs. */
import { mark } from '../assert.ts';
import type { StateCursor } from './state.ts';

/** The fields of the current block and its parent that the rules for jobs use. */
export type BlockContext = {
  readonly version: number;
  readonly height: number;
  readonly view: number;
  readonly timeMs: number;
  /** Chain time without what jumps have skipped (`time-jump.ts`). Deadlines of work use it. */
  readonly runningMs: number;
  readonly proposer: number;
  readonly beacon: Uint8Array;
  readonly parent: {
    readonly hash: Uint8Array;
    readonly beacon: Uint8Array;
    readonly height: number;
    readonly view: number;
    readonly timeMs: number;
    readonly runningMs: number;
  };
};

/**
 * Counts the distinct leaders of the blocks above `height`, including the current block. Counting
 * stops at `enough`, and at blocks that are no longer in the state.
 * @see spec/protocol/ledger.md L33
 */
export function leadersSince(
  cursor: StateCursor,
  block: BlockContext,
  height: number,
  enough: number,
): number {
  mark('L33');
  if (block.height <= height) return 0;
  const leaders = new Set([block.proposer]);
  // In another epoch, the same index may refer to a different seat.
  const first = cursor.epoch()?.height ?? 0;
  const least = Math.max(height + 1, first);
  for (let at = block.height - 1; at >= least && leaders.size < enough; at--) {
    const recent = cursor.recent(at);
    if (recent === null) break;
    leaders.add(recent.proposer);
  }
  return leaders.size;
}
