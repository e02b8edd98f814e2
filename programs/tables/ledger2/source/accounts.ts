/** Opens accounts, and moves and reserves their money. */
import { type Account, amountMax, type Leg, type Transfer } from './rows.ts';
import { hasOnly, isAccount, isCurrency } from './validation.ts';

export const availableIn = ({ balance, overdraft, heldAmount }: Account): number =>
  balance + (overdraft ?? 0) - (heldAmount ?? 0);

/** Replies with the account's row. */
export function open(message: unknown, db: Db, { key, from, refuse }: Transaction): Account {
  if (!hasOnly(message, ['currency']) || !isCurrency(message.currency))
    return refuse('expected {"currency": 3 to 12 capital letters or digits}');
  const { currency } = message;
  const row = db.get(key);
  if (row === null) {
    const account = { currency, balance: 0, writer: from.writer };
    db.set(key, account);
    return account;
  }
  const isRepeat = isAccount(row) && row.currency === currency && row.writer === from.writer;
  if (!isRepeat) return refuse('the account exists');
  return row.closedMs == null ? row : refuse('the account is closed');
}

/** Why a row is not an open account, or null. */
export function accountFlaw(row: unknown): string | null {
  if (row === null) return 'no such account';
  if (!isAccount(row)) return 'the row is not a valid account';
  return row.closedMs == null ? null : 'the account is closed';
}

/**
 * Pays or reserves the legs in order, and writes the accounts only if every leg is possible.
 * @returns Why a leg is not possible.
 */
export function post(
  action: 'pay' | 'reserve',
  legs: Leg[],
  db: Db,
  writer: string,
): string | undefined {
  const accounts: Record<string, Account> = {};
  for (const leg of legs) {
    const toKey = `account/${leg.to}`;
    const payee = (accounts[toKey] ??= db.get(toKey) as Account);
    const payeeFlaw = accountFlaw(payee) ?? creditFlaw(payee, leg);
    if (payeeFlaw !== null) return `${leg.to}: ${payeeFlaw}`;
    const fromKey = `account/${leg.from}`;
    const payer = (accounts[fromKey] ??= db.get(fromKey) as Account);
    const payerFlaw = accountFlaw(payer) ?? debitFlaw(payer, leg, writer);
    if (payerFlaw !== null) return `${leg.from}: ${payerFlaw}`;
    if (action === 'reserve') payer.heldAmount = (payer.heldAmount ?? 0) + leg.amount;
    else {
      payer.balance -= leg.amount;
      payee.balance += leg.amount;
    }
  }
  for (const key in accounts) db.set(key, accounts[key]);
  return undefined;
}

function creditFlaw(payee: Account, { amount, currency }: Leg): string | null {
  if (payee.currency !== currency) return `the account is in ${payee.currency}`;
  return payee.balance + amount > amountMax ? 'the balance is too high' : null;
}

function debitFlaw(payer: Account, { amount, currency }: Leg, writer: string): string | null {
  if (payer.writer !== writer) return 'the account belongs to another writer';
  if (payer.currency !== currency) return `the account is in ${payer.currency}`;
  return amount > availableIn(payer) ? 'not enough money' : null;
}

export function controlsPayer(writer: string, legs: Leg[], db: Db): boolean {
  return legs.some((leg) => {
    const payer = db.get(`account/${leg.from}`);
    return isAccount(payer) && payer.writer === writer;
  });
}

/** Whether a key may repeat or retire a transfer. An account that is handed over takes its transfers along. */
export function controlsTransfer(writer: string, transfer: Transfer, db: Db): boolean {
  return transfer.writer === writer || controlsPayer(writer, transfer.legs, db);
}

/** Frees what the legs have reserved. This never fails, even if an edit has replaced a payer's row. */
export function release(legs: Leg[], db: Db): void {
  for (const { from, amount } of legs) {
    const payer = db.get(`account/${from}`);
    if (!isAccount(payer)) continue;
    const rest = (payer.heldAmount ?? 0) - amount;
    db.set(`account/${from}`, { ...payer, heldAmount: rest > 0 ? rest : undefined });
  }
}
