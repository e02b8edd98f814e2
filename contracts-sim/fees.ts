/** The `fees` contract: pays for the fuel of each valid execution and refunds the rest. */

import { type Contracts, fuelUnit, type JobEnd } from './contracts.ts';
import { prices } from './prices.ts';
import { stake } from './stake.ts';

export const fees: Required<Contracts> = {
  ...prices,
  ...stake,
  name: 'fees',
  // No job can owe more than this. Each item belongs to one lane, a lane pays a seat once and for no
  // more than its items' fuel limits, and rounding down per lane never exceeds rounding up once. A job
  // that offers no fee still makes a deposit, so that a submitter with nothing to lose cannot flood the
  // network with work.
  escrow: ({ items, fuelItem, fee, seats }) => {
    const feeMax = BigInt(items) * fuelItem * (fee > 0n ? fee : 1n);
    return BigInt(seats) * ((feeMax + fuelUnit - 1n) / fuelUnit);
  },
  settle: ({ fee, escrow, work }: JobEnd) => {
    let left = escrow;
    const payments = work.map(({ seat, fuel }) => {
      const owed = (fuel * fee) / fuelUnit;
      const tokens = owed < left ? owed : left;
      left -= tokens;
      return { seat, tokens };
    });
    return { payments, refund: left };
  },
};
