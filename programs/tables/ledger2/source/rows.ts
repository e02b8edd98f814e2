/** The rows of the ledger. Amounts are whole numbers of a currency's smallest unit, such as cents. */

/** Sums of a few such amounts are still exact. */
export const amountMax = 1e15;
/** A transfer with this many legs fits into a row, even with the longest names. */
export const legCountMax = 32;

export type Account = {
  currency: string;
  balance: number;
  /** The only key that may debit the account, in hexadecimal. */
  writer: string;
  /** How far the balance may fall below 0. */
  overdraft?: number | null;
  /** The part of the balance and the overdraft that open holds have reserved. */
  heldAmount?: number | null | undefined;
  /** A closed account keeps its row, so that its name never means another account. */
  closedMs?: number | null;
};

export type Leg = { from: string; to: string; amount: number; currency: string };

export type TransferRequest = {
  /** A repeat must have the same value, so the id can be retired. Without it, the id stays forever. */
  createdMs?: number | undefined;
  /** Makes the transfer a hold, which can be committed before this time. */
  expiresMs?: number | undefined;
  legs: Leg[];
  memo?: string | undefined;
};

export type Transfer = TransferRequest & {
  /** Only `held` ever changes, and only `settled` has moved money. */
  state: 'settled' | 'rejected' | 'held' | 'voided' | 'expired';
  reason?: string | undefined;
  writer: string;
  /** What each leg of a committed hold had reserved. Its `legs` have the amounts that were paid. */
  heldAmounts?: number[];
};

export type ChangeRequest =
  | { kind: 'overdraft'; account: string; overdraft: number }
  | { kind: 'handOver'; account: string; writer: string }
  | { kind: 'close'; account: string }
  | { kind: 'idLife'; idLifeMs: number };

export type Change = {
  request: ChangeRequest;
  state: 'applied' | 'pending';
  /** When each key sent the request. */
  approvals: Record<string, number>;
};

/** The row `settings/ids`. */
export type IdSettings = {
  /** An id counts for this long after its `createdMs`. */
  idLifeMs: number;
  /** Earlier ids may have been retired under a shorter lifetime, so they never count again. */
  createdMsMin: number;
};
