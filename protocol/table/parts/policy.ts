/** Decides from a table's last profile whether its next group is worth splitting. */
import { mark } from '../../assert.ts';
import type { GroupProfile } from '../encoding/profile.ts';

export const splitThresholds = {
  /** About 30 ms of calls. Less would not repay the messages to other sandboxes or validators. */
  groupFuel: 2n ** 27n,
  /** Below this much for each call and each of its reads, recording, sending and merging cost more than they save. */
  callFuel: 2n ** 18n,
  readFuel: 2n ** 17n,
  /** At most one call in this many may run twice. */
  callsPerConflict: 4,
};

/**
 * @param calls - The calls of the next group.
 * @param readFuel - For a host whose reads cost more or less.
 * @see spec/protocol/parts.md PT7
 */
export function isWorthSplitting(
  last: GroupProfile,
  calls: number,
  readFuel: bigint = splitThresholds.readFuel,
): boolean {
  mark('PT7');
  const { groupFuel, callFuel, callsPerConflict } = splitThresholds;
  const isHeavy = last.fuel * BigInt(calls) >= groupFuel * BigInt(last.calls);
  const repaysMerge = last.fuel >= callFuel * BigInt(last.calls) + readFuel * BigInt(last.reads);
  return isHeavy && repaysMerge && last.conflicts * callsPerConflict <= last.calls;
}
