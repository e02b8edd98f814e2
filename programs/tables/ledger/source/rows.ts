/** The rows of the ledger. Amounts are whole numbers of a currency's smallest unit, such as cents. */

/** Sums of a few such amounts are still exact. */
export const amountMax = 1e15;
/** A transfer with this many legs fits into an order, even if it is rejected. */
export const legCountMax = 6;

export type Account = {
  currency: string;
  balance: number;
  /** The only key that may debit the account, in hexadecimal. */
  writer: string;
  /** How far the balance may fall below 0. Only the table's owner can set it, to issue money. */
  overdraft?: number | null;
};

export type Leg = { from: string; to: string; amount: number; currency: string };

export type TransferRequest = {
  /** A repeat must have the same value. That makes it safe to retire the id, which otherwise stays forever. */
  createdMs?: number | undefined;
  legs: Leg[];
  memo?: string | undefined;
};

export type Transfer = TransferRequest & {
  state: 'settled' | 'rejected';
  reason?: string;
  writer: string;
  /** Only while legs are taken back: for each one that failed, whether its payer was debited. */
  failed?: Record<number, boolean> | undefined;
};
