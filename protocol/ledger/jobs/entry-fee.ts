/** What it costs to have a job ordered in a network of version 2: a price that rises with its load. */
import { mark } from '../../assert.ts';
import { instanceFuel } from '../../execution/fuel.ts';
import type { Job } from '../../job/job.ts';
import { fuelUnit, openJobCountMax } from '../../params.ts';
import type { LedgerRules } from '../chain.ts';

/** The price doubles with each of so many parts of the open jobs that a network bears. */
const priceSteps = 8;

/**
 * The least fee that a job can offer: tokens for a million units of fuel.
 * @param open - Jobs that are open already.
 * @see spec/protocol/ledger.md L48
 */
export function leastFee({ genesis }: Pick<LedgerRules, 'genesis'>, open: number): bigint {
  mark('L48');
  const step = Math.floor((priceSteps * open) / openJobCountMax);
  return (genesis.leastFee ?? 0n) * 2n ** BigInt(step);
}

/**
 * Tokens that nobody gets back, whatever becomes of the job: what its items cost before they run, at
 * the least fee. Whoever fills the network with jobs that never run pays all the same.
 * @see spec/protocol/ledger.md L49
 */
export function entryTokens(job: Pick<Job, 'input'>, rules: LedgerRules, open: number): bigint {
  mark('L49');
  const fuel = BigInt(job.input.items) * instanceFuel;
  return (fuel * leastFee(rules, open) + fuelUnit - 1n) / fuelUnit;
}

/**
 * The entry fee of a job, or the code of a refusal. In networks of version 1 there is none.
 * @see spec/protocol/ledger.md L50, L51
 */
export function entryOf(
  job: Job,
  open: number,
  tokens: bigint,
  rules: LedgerRules,
): { readonly tokens: bigint } | string {
  const { version, contracts } = rules.genesis;
  if (version === 1) return { tokens: 0n };
  if (contracts === 'none' && tokens === 0n) {
    mark('L50');
    return 'JOB_SUBMITTER_UNKNOWN';
  }
  if (job.fee < leastFee(rules, open)) {
    mark('L51');
    return 'JOB_FEE_TOO_LOW';
  }
  return { tokens: entryTokens(job, rules, open) };
}
