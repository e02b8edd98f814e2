/** The `none` contract: holds no tokens and pays nobody. */

import type { Contracts } from './contracts.ts';
import { prices } from './prices.ts';
import { stake } from './stake.ts';

export const none: Required<Contracts> = {
  ...prices,
  ...stake,
  name: 'none',
  // Jobs are free, so only accounts that were given tokens may submit them.
  maySubmit: (tokens) => tokens > 0n,
  escrow: () => 0n,
  settle: ({ escrow }) => ({ payments: [], refund: escrow }),
};
