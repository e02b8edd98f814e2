/** Changes when this process splits a group. Only a benchmark may do that: all validators must agree on it. */
import { splitThresholds } from '../../../protocol/table/parts/policy.ts';

const usual = { ...splitThresholds };
const settings = {
  on: {},
  off: { groupFuel: 2n ** 128n },
  /** Also splits the calls that are too cheap to repay their merge. */
  forced: { callFuel: 0n, readFuel: 0n },
};

export type Splitting = keyof typeof settings;

export function setSplitting(splitting: Splitting): void {
  Object.assign(splitThresholds, usual, settings[splitting]);
}
