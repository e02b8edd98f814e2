/**
 * Asks a network's contracts what it costs to have a job or a transaction ordered.
 *
 * The prices themselves are decided in `contracts-sim/fees.ts` and `contracts-sim/prices.ts`.
 */

import type { Contracts, Prices, Stake } from '../../contracts-sim/contracts.ts';
import { fees } from '../../contracts-sim/fees.ts';
import { none } from '../../contracts-sim/none.ts';
import { mark } from '../assert.ts';
import { instanceFuel } from '../execution/fuel.ts';
import type { Job } from '../job/job.ts';
import { openJobCountMax } from '../params.ts';
import { featuresOf } from '../versions.ts';
import type { LedgerRules } from './chain.ts';
import type { Genesis } from './genesis.ts';

/** A client knows only the genesis. */
type PricingRules = Pick<LedgerRules, 'genesis'> & Partial<Pick<LedgerRules, 'contracts'>>;

/** The contracts that a genesis names. */
export function contractsOf({ contracts }: Genesis): Required<Contracts> {
  return contracts === 'none' ? none : fees;
}

/**
 * The prices and bonds of a network: from its contracts, falling back to those that its genesis names.
 */
export function pricingOf({ genesis, contracts }: PricingRules): Prices & Stake {
  return { ...contractsOf(genesis), ...contracts };
}

/**
 * The minimum fee that a job can offer while `open` jobs are open, in tokens per million units of
 * fuel.
 * @param idleFee - The minimum fee while no jobs are open, which a motion can change (`limits.ts`).
 * @see spec/protocol/ledger.md L48
 */
export function leastFee(
  rules: PricingRules,
  open: number,
  idleFee: bigint = rules.genesis.leastFee ?? 0n,
): bigint {
  mark('L48');
  return pricingOf(rules).leastFee(idleFee, open, openJobCountMax);
}

/** The minimum price of a transaction. @see spec/protocol/account.md Q9 */
export function leastPrice(rules: PricingRules, open: number, idleFee?: bigint): bigint {
  mark('Q9');
  return pricingOf(rules).leastPrice(leastFee(rules, open, idleFee));
}

/**
 * The unit in which the deposits and the work of tables and machines are priced. Neither the load nor a
 * motion changes it, because deposits and budgets that are already locked were computed with it.
 */
export function machinePrice(rules: PricingRules): bigint {
  return pricingOf(rules).leastPrice(rules.genesis.leastFee ?? 0n);
}

/** Whether a network has no fees, and its genesis has not limited jobs to the holders of tokens. */
function isFreeNetwork({ genesis, features }: LedgerRules): boolean {
  if (!features.freeNetworks || genesis.contracts !== 'none') return false;
  const listsSubmitters = genesis.accounts.some(({ tokens }) => tokens > 0n);
  return !listsSubmitters || !featuresOf(genesis.version).entryFees;
}

/**
 * The entry fee, which is not refunded however the job ends; or the code of a refusal.
 * @see spec/protocol/ledger.md L49 to L51
 */
export function entryOf(
  job: Job,
  open: number,
  tokens: bigint,
  rules: LedgerRules,
  idleFee?: bigint,
): { readonly tokens: bigint } | string {
  if (!rules.features.entryFees) return { tokens: 0n };
  const { maySubmit, entryFee } = pricingOf(rules);
  if (!maySubmit(tokens) && !isFreeNetwork(rules)) {
    mark('L50');
    return 'JOB_SUBMITTER_UNKNOWN';
  }
  const least = leastFee(rules, open, idleFee);
  if (job.fee < least) {
    mark('L51');
    return 'JOB_FEE_TOO_LOW';
  }
  mark('L49');
  return { tokens: entryFee(BigInt(job.input.items) * instanceFuel, least) };
}
