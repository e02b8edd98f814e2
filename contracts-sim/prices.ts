/** Prices that rise with the load of a network. */
import { fuelUnit, type Prices } from './contracts.ts';

/** The open-job capacity is divided into this many steps; the minimum fee doubles with each step. */
const priceSteps = 8;

export const prices: Prices = {
  leastFee: (base, open, openMax) => base * 2n ** BigInt(Math.floor((priceSteps * open) / openMax)),
  // Flooding the network with jobs that never run still costs tokens.
  entryFee: (fuel, leastFee) => (fuel * leastFee + fuelUnit - 1n) / fuelUnit,
  // At least one token, so that an account with no tokens cannot act.
  leastPrice: (leastFee) => (leastFee > 0n ? leastFee : 1n),
  maySubmit: () => true,
  share: (tokens, seats) => {
    const each = tokens / BigInt(seats);
    const remainder = tokens % BigInt(seats);
    return Array.from({ length: seats }, (_, index) => (index === 0 ? each + remainder : each));
  },
};
