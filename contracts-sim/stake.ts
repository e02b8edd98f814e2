/** Bonds: each seat stakes a bond, and loses it if it signs two conflicting messages. */
import type { Stake } from './contracts.ts';

export const stake: Stake = {
  mayJoin: (bond, minimumBond) => bond >= minimumBond,
  // Only a tenth; otherwise a seat could accuse itself and keep its bond.
  reward: (bond) => bond / 10n,
};
