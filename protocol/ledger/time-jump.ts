/**
 * Lets chain time catch up with the clock in one block, from rules 6.
 *
 * - A *jump* is a block whose step of chain time is longer than `stepMaxMs`.
 * - *Skipped time* is the sum of all jumps, less `stepMinMs` for each. The state stores it.
 * - *Running time* is chain time minus skipped time. It advances by `stepMinMs` to `stepMaxMs` in every
 *   block, as chain time does under earlier rules.
 *
 * The time that seats have for their work is measured in running time, so a jump takes none of it, and
 * moves no entry of an agenda. Dates, and the deadlines that users sign, are in chain time.
 *
 * The rules are in spec/protocol/time.md.
 */
import { mark } from '../assert.ts';
import { timeMsMax } from '../params.ts';
import { featuresOf, versionAt } from '../versions.ts';
import type { ChainState, LedgerRules } from './chain.ts';
import { isClosed } from './epochs/epoch-change.ts';
import { hasTimerIndex } from './machines/timers.ts';
import { StateCursor } from './state.ts';

/**
 * The latest time of a jump, in the year 6429. A replica applies a block before it consults its clock, so
 * all deadlines that follow from the block's time must fit into the state.
 */
export const jumpTimeMsMax = timeMsMax / 2;

/** An honest leader closes a gap by ordinary blocks, unless it exceeds the longest step by more than this. */
export const jumpGapMs = 10_000;

/**
 * Whether a child of `parent` in the epoch of `rules` may be a jump to `timeMs`. A block after the end of its epoch
 * cannot record skipped time, because it leaves the state unchanged. Without the index of timers, a block
 * would have to visit every second that it skips.
 * @see spec/protocol/time.md L63, L70
 */
export function allowsJump(
  parent: ChainState,
  timeMs: number,
  { genesis, epoch }: LedgerRules,
): boolean {
  if (timeMs > jumpTimeMsMax) return false;
  mark('L63');
  const isOverrun = epoch === parent.header.epoch && isClosed(parent);
  const features = featuresOf(versionAt(parent.header, genesis));
  const isShort = timeMs - parent.header.timeMs <= genesis.parameters.stepMaxMs + jumpGapMs;
  if (features.longJumpsOnly && isShort) {
    // Skipped time never returns, so a leader could use such jumps to slow running time.
    mark('L70');
    return false;
  }
  return !isOverrun && hasTimerIndex(new StateCursor(parent.map), features);
}

/**
 * Records the time that a block skips, if it is a jump.
 * @see spec/protocol/time.md L64, L65
 */
export function skipTime(cursor: StateCursor, stepMs: number, rules: LedgerRules): void {
  const { stepMinMs, stepMaxMs } = rules.genesis.parameters;
  if (!rules.features.timeJumps || stepMs <= stepMaxMs) return;
  mark('L64');
  const skippedMs = stepMs - stepMinMs;
  cursor.setSkippedMs(cursor.skippedMs() + skippedMs);
  const epoch = cursor.epoch();
  if (epoch === null) return;
  // Otherwise seats that can stop the chain could wait until their bonds are released.
  mark('L65');
  cursor.setEpoch({ ...epoch, endMs: epoch.endMs + skippedMs });
}
