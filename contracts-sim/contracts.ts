/**
 * The interface of contracts: pure functions that decide who pays, and who is paid.
 *
 * The ledger keeps the balances and moves the tokens; it asks a contract for the amounts.
 *
 * - `fees.ts` and `none.ts` are the two that a genesis can name. They differ in what a job deposits,
 *   what seats earn, and who may submit.
 * - Both have the prices under load of `prices.ts`, and the bonds of `stake.ts`.
 *
 * test/protocol/contracts.test.ts has the laws that every contract must keep.
 */

/** Fuel for which a job's fee is meant. */
export const fuelUnit = 1_000_000n;

/** What a job's contract must know before it is ordered. */
export type JobTerms = {
  readonly items: number;
  /** Fuel that an item may use. */
  readonly fuelItem: bigint;
  /** Tokens for a million units of fuel of one execution. */
  readonly fee: bigint;
  readonly seats: number;
};

/** What a settlement depends on: how the job ended, and who worked. */
export type JobEnd = {
  readonly outcome: 'settled' | 'failed' | 'expired' | 'voided';
  readonly fee: bigint;
  readonly escrow: bigint;
  /** Executions to pay: a seat, at most once a lane, and the fuel of that lane's items. */
  readonly work: readonly { readonly seat: number; readonly fuel: bigint }[];
};

/** Where the escrow goes. The ledger demands that payments and refund make up the whole of it. */
export type Settlement = {
  readonly payments: readonly { readonly seat: number; readonly tokens: bigint }[];
  readonly refund: bigint;
};

/** What it costs to be ordered. */
export type Prices = {
  /** The least fee of a job, from that of the genesis and how many of the possible jobs are open. */
  readonly leastFee: (base: bigint, open: number, openMax: number) => bigint;
  /** Tokens that a job never gets back, from the fuel that its items cost before they run. */
  readonly entryFee: (fuel: bigint, leastFee: bigint) => bigint;
  /** The least price of a transaction, and the unit of what machines pay. */
  readonly leastPrice: (leastFee: bigint) => bigint;
  /** Whether an account with this balance may submit jobs. */
  readonly maySubmit: (tokens: bigint) => boolean;
  /** What each of the seats that ran the turn of a machine gets of its pay. */
  readonly share: (tokens: bigint, seats: number) => readonly bigint[];
};

/** What a seat has at stake. */
export type Stake = {
  /** Whether a bond buys a seat, where the genesis asks for the least one. */
  readonly mayJoin: (bond: bigint, leastBond: bigint) => boolean;
  /** What the accuser gets of the bond of a convicted seat. Nobody gets the rest. */
  readonly reward: (bond: bigint) => bigint;
};

/** A member that is left out is that of the contract which the genesis names. */
export type Contracts = Partial<Prices & Stake> & {
  readonly name: string;
  /** Tokens to hold while a job is open: enough for every item, run by every seat at its limit. */
  readonly escrow: (terms: JobTerms) => bigint;
  readonly settle: (end: JobEnd) => Settlement;
};
