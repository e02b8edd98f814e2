/** Prices that rise with the load of a network. */
import { fuelUnit, type Prices } from './contracts.ts';

/** The least fee doubles with each of so many parts of the open jobs that a network bears. */
const priceSteps = 8;

export const prices: Prices = {
  leastFee: (base, open, openMax) => base * 2n ** BigInt(Math.floor((priceSteps * open) / openMax)),
  // Whoever fills the network with jobs that never run pays all the same.
  entryFee: (fuel, leastFee) => (fuel * leastFee + fuelUnit - 1n) / fuelUnit,
  // At least one token, so that an account without any has no say.
  leastPrice: (leastFee) => (leastFee > 0n ? leastFee : 1n),
  maySubmit: () => true,
  share: (tokens, seats) => {
    const each = tokens / BigInt(seats);
    const odd = tokens % BigInt(seats);
    return Array.from({ length: seats }, (_, place) => (place === 0 ? each + odd : each));
  },
};
