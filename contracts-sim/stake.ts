/** Bonds: a seat stakes one, and loses it for signing two messages that exclude each other. */
import type { Stake } from './contracts.ts';

export const stake: Stake = {
  mayJoin: (bond, leastBond) => bond >= leastBond,
  // Only a tenth, or a seat could accuse itself and keep its bond.
  reward: (bond) => bond / 10n,
};
