/** Decides from a table's last profile whether its next group is worth splitting. */
import { mark } from '../../assert.ts';
import type { GroupProfile } from '../encoding/profile.ts';

export const splitThresholds = {
  /** About 30 ms of calls. Less would not repay the messages to other sandboxes or validators. */
  groupFuel: 2n ** 27n,
  /**
   * The fuel that a call needs for itself and for each of its reads, times the width. With a width of 2,
   * recording and merging then add at most about a quarter to the work of the sandboxes.
   */
  callFuel: 2n ** 23n,
  readFuel: 2n ** 18n,
  /** At most one call in this many may run twice. */
  callsPerConflict: 4n,
};

/** The calls of a group, and the number of lanes or sandboxes that could run its parts at once. */
export type NextGroup = { readonly calls: number; readonly width: number };

/** @see spec/protocol/parts.md PT7 */
export function isWorthSplitting(last: GroupProfile, next: NextGroup): boolean {
  mark('PT7');
  const { groupFuel, callFuel, readFuel, callsPerConflict } = splitThresholds;
  const calls = BigInt(last.calls);
  const isHeavy = last.fuel * BigInt(next.calls) >= groupFuel * calls;
  const repaysMerge =
    last.fuel * BigInt(next.width) >= callFuel * calls + readFuel * BigInt(last.reads);
  // In a larger group, each call has more earlier calls to conflict with.
  const largerCalls = BigInt(Math.max(last.calls, next.calls));
  const hasFewConflicts = BigInt(last.conflicts) * callsPerConflict * largerCalls <= calls * calls;
  return next.width > 1 && isHeavy && repaysMerge && hasFewConflicts;
}
