/** Asks the contracts of a network what it costs to be ordered. */

import type { Contracts, Prices, Stake } from '../../contracts-sim/contracts.ts';
import { fees } from '../../contracts-sim/fees.ts';
import { none } from '../../contracts-sim/none.ts';
import { mark } from '../assert.ts';
import { instanceFuel } from '../execution/fuel.ts';
import type { Job } from '../job/job.ts';
import { openJobCountMax } from '../params.ts';
import type { LedgerRules } from './chain.ts';
import type { Genesis } from './genesis.ts';

/** A client knows only the genesis. */
type PricingRules = Pick<LedgerRules, 'genesis'> & Partial<Pick<LedgerRules, 'contracts'>>;

/** The contracts that a genesis names. */
export function contractsOf({ contracts }: Genesis): Required<Contracts> {
  return contracts === 'none' ? none : fees;
}

/** The prices and bonds of a network: those of its contracts, else those that its genesis names. */
export function pricingOf({ genesis, contracts }: PricingRules): Prices & Stake {
  return { ...contractsOf(genesis), ...contracts };
}

/**
 * The least fee that a job can offer, with so many jobs open: tokens for a million units of fuel.
 * @see spec/protocol/ledger.md L48
 */
export function leastFee(rules: PricingRules, open: number): bigint {
  mark('L48');
  return pricingOf(rules).leastFee(rules.genesis.leastFee ?? 0n, open, openJobCountMax);
}

/** The least price of a transaction. @see spec/protocol/account.md Q9 */
export function leastPrice(rules: PricingRules, open: number): bigint {
  mark('Q9');
  return pricingOf(rules).leastPrice(leastFee(rules, open));
}

/** The unit of deposits and fees of machines. It does not rise with the load. */
export function machinePrice(rules: PricingRules): bigint {
  return pricingOf(rules).leastPrice(rules.genesis.leastFee ?? 0n);
}

/**
 * Tokens that nobody gets back, whatever becomes of the job; or the code of a refusal.
 * @see spec/protocol/ledger.md L49 to L51
 */
export function entryOf(
  job: Job,
  open: number,
  tokens: bigint,
  rules: LedgerRules,
): { readonly tokens: bigint } | string {
  if (!rules.features.entryFees) return { tokens: 0n };
  const { maySubmit, entryFee } = pricingOf(rules);
  if (!maySubmit(tokens)) {
    mark('L50');
    return 'JOB_SUBMITTER_UNKNOWN';
  }
  const least = leastFee(rules, open);
  if (job.fee < least) {
    mark('L51');
    return 'JOB_FEE_TOO_LOW';
  }
  mark('L49');
  return { tokens: entryFee(BigInt(job.input.items) * instanceFuel, least) };
}
