/**
 * The contract interface: pure functions that decide who pays and who is paid.
 *
 * The ledger keeps the balances and moves the tokens; it asks a contract for the amounts.
 *
 * - `fees.ts` and `none.ts` are the two contracts that a genesis can name. They differ in what a job
 *   deposits, what seats earn, and who may submit.
 * - Both use the load-dependent prices in `prices.ts` and the bonds in `stake.ts`.
 *
 * test/contracts-sim/contracts.test.ts checks the laws that every contract must obey.
 */

/** The amount of fuel for which a job's fee is quoted. */
export const fuelUnit = 1_000_000n;

/** What a contract must know about a job before the job is ordered. */
export type JobTerms = {
  readonly items: number;
  /** Fuel that an item may use. */
  readonly fuelItem: bigint;
  /** Tokens per million units of fuel, for one execution. */
  readonly fee: bigint;
  readonly seats: number;
};

/** What a settlement depends on: how the job ended, and who worked. */
export type JobEnd = {
  readonly outcome: 'settled' | 'failed' | 'expired' | 'voided';
  readonly fee: bigint;
  readonly escrow: bigint;
  /** The executions to pay for: a seat (at most once per lane) and the fuel of that lane's items. */
  readonly work: readonly { readonly seat: number; readonly fuel: bigint }[];
};

/** Where the escrow goes. The ledger requires the payments and the refund to add up to the escrow. */
export type Settlement = {
  readonly payments: readonly { readonly seat: number; readonly tokens: bigint }[];
  readonly refund: bigint;
};

/** What it costs to have a job or a transaction ordered. */
export type Prices = {
  /**
   * The minimum fee of a job, given the base fee from the genesis and how full the list of open jobs
   * is.
   */
  readonly leastFee: (base: bigint, open: number, openMax: number) => bigint;
  /** The non-refundable fee of a job, given the fuel that its items cost before they run. */
  readonly entryFee: (fuel: bigint, leastFee: bigint) => bigint;
  /** The minimum price of a transaction, which is also the unit in which machines pay. */
  readonly leastPrice: (leastFee: bigint) => bigint;
  /** Whether an account with this balance may submit jobs. */
  readonly maySubmit: (tokens: bigint) => boolean;
  /** Splits the payment for a machine's turn among the seats that ran it. */
  readonly share: (tokens: bigint, seats: number) => readonly bigint[];
};

/** What a seat has at stake. */
export type Stake = {
  /** Whether a bond buys a seat, given the minimum bond from the genesis. */
  readonly mayJoin: (bond: bigint, minimumBond: bigint) => boolean;
  /** The accuser's share of a slashed bond. The rest is burned. */
  readonly reward: (bond: bigint) => bigint;
};

/**
 * The contracts that a ledger calls to price and settle jobs.
 * An omitted member falls back to the contract that the genesis names.
 */
export type Contracts = Partial<Prices & Stake> & {
  readonly name: string;
  /** Tokens to hold while a job is open: enough for every item, run by every seat at its limit. */
  readonly escrow: (terms: JobTerms) => bigint;
  readonly settle: (end: JobEnd) => Settlement;
};
