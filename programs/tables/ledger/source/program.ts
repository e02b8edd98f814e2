/**
 * A ledger. The row `account/NAME` is a balance in one currency, and `transfer/ID` is a payment.
 *
 * A transfer is a message to its own row, so an id counts once, and the row is the proof of payment.
 *
 * 1. The transfer records itself as settled, and sends each leg to its payee.
 * 2. The payee checks that it can take the leg, so that a wrong name ties up nobody's money.
 * 3. The payer debits itself.
 * 4. The payee credits itself.
 *
 * An account that cannot do its part reports that to the transfer, which then takes back its other legs.
 * A refusal would fail the whole order, with other people's transfers. All of this happens within one
 * version, and every debit of a batch precedes every credit, so nobody can spend what is taken back.
 */
import { type Account, amountMax, type Leg, type Transfer, type TransferRequest } from './rows.ts';
import { dropNulls, hasOnly, isAccount, isCurrency, isName, isTransfer, requestFlaw } from './validation.ts';

/** An id counts for this long after its `createdMs`. Later, its transfer is refused and its row may go. */
const idLifeMs = 90 * 86_400_000;
const clockErrorMsMax = 86_400_000;
/** The round in which a transfer learns that a credit has failed. */
const lastReportRound = 5;

/** The messages between rows. `at` is the index of a leg. */
type Posting =
  | { kind: 'check' | 'debit' | 'credit'; id: string; at: number; leg: Leg }
  | { kind: 'failed'; at: number; isDebited: boolean; reason: string }
  | { kind: 'undo' }
  | { kind: 'adjust'; amount: number };

export function step(row: unknown, message: unknown, context: Step): unknown {
  const { key, from, refuse } = context;
  const isOfAccount = key.startsWith('account/');
  // Only this program sends messages between rows, so they need no checks.
  if (from.key !== null)
    return isOfAccount
      ? post(row, message as Posting, context)
      : reject(row as Transfer, message as Posting, context);
  if (hasOnly(message, ['kind']) && message.kind === 'retire') return retire(row, context);
  if (!(isOfAccount || key.startsWith('transfer/')) || !isName(key.slice(key.indexOf('/') + 1)))
    return refuse('expected the key account/NAME or transfer/ID, with 1 to 64 letters, digits or _.:@-');
  return isOfAccount ? open(row, message, context) : begin(row, message, context);
}

function open(row: unknown, message: unknown, { from, refuse }: Step): Account {
  if (!hasOnly(message, ['currency']) || !isCurrency(message.currency))
    return refuse('expected {"currency": 3 to 12 capital letters or digits}');
  const { currency } = message;
  if (row === null) return { currency, balance: 0, writer: from.writer };
  const isRepeat = isAccount(row) && row.currency === currency && row.writer === from.writer;
  return isRepeat ? row : refuse('the account exists');
}

function begin(row: unknown, message: unknown, context: Step): Transfer {
  const { key, from, timeMs, send, refuse } = context;
  dropNulls(message);
  const flaw = requestFlaw(message);
  if (flaw !== null) return refuse(flaw);
  const request = message as TransferRequest;
  const { createdMs, legs, memo } = request;
  if (row !== null) {
    if (isTransfer(row) && textOf(row) === textOf(request))
      return row.writer === from.writer ? row : refuse('another writer has sent this transfer: read its row');
    const hasOtherTime = isTransfer(row) && row.createdMs !== createdMs;
    return refuse(`the id was used ${hasOtherTime ? 'with another createdMs' : 'for another transfer'}`);
  }
  const ageMs = timeMs - (createdMs ?? timeMs);
  if (ageMs > idLifeMs) return refuse('createdMs is more than 90 days ago');
  if (ageMs < -clockErrorMsMax) return refuse('createdMs is in the future');
  for (const [at, leg] of legs.entries())
    send(`account/${leg.to}`, { kind: 'check', id: key, at, leg });
  return { createdMs, legs, memo, state: 'settled', writer: from.writer };
}

function textOf({ createdMs, legs, memo }: TransferRequest): string {
  const parts = legs.map(({ from, to, amount, currency }) => [from, to, amount, currency]);
  return JSON.stringify([createdMs, parts, memo]);
}

function post(row: unknown, posting: Posting, { from, send }: Step): unknown {
  const account = row as Account;
  if (posting.kind === 'adjust') return { ...account, balance: account.balance + posting.amount };
  const { kind, id, at, leg } = posting as Extract<Posting, { leg: Leg }>;
  const isDebit = kind === 'debit';
  const reason = obstacle(row, leg, isDebit ? from.writer : null);
  if (reason !== null) {
    const name = isDebit ? leg.from : leg.to;
    send(id, { kind: 'failed', at, isDebited: kind === 'credit', reason: `${name}: ${reason}` });
    return row;
  }
  if (kind === 'check') send(`account/${leg.from}`, { kind: 'debit', id, at, leg });
  else if (kind === 'credit') account.balance += leg.amount;
  else {
    account.balance -= leg.amount;
    send(`account/${leg.to}`, { kind: 'credit', id, at, leg });
  }
  return account;
}

/** Why an account cannot take part in a leg, or null. @param debitor - Null for the payee. */
function obstacle(row: unknown, { amount, currency }: Leg, debitor: string | null): string | null {
  if (row === null) return 'no such account';
  if (!isAccount(row)) return 'the row is not a valid account';
  if (debitor !== null && row.writer !== debitor) return 'the account belongs to another writer';
  if (row.currency !== currency) return `the account is in ${row.currency}`;
  if (debitor === null) return row.balance + amount > amountMax ? 'the balance is too high' : null;
  return amount > row.balance + (row.overdraft ?? 0) ? 'not enough money' : null;
}

function reject(row: Transfer, posting: Posting, { key, round, send }: Step): Transfer {
  if (posting.kind === 'failed') {
    const rejected = { ...row, state: 'rejected', reason: row.reason ?? posting.reason } as const;
    if (row.legs.length === 1 && !posting.isDebited) return rejected;
    if (row.failed === undefined) send(key, { kind: 'undo' });
    return { ...rejected, failed: { ...row.failed, [posting.at]: posting.isDebited } };
  }
  // Within a round, messages arrive in the order of the senders' keys, so the accounts' come first.
  if (round < lastReportRound) {
    send(key, posting);
    return row;
  }
  for (const [at, { from, to, amount }] of row.legs.entries()) {
    const isDebited = row.failed?.[at];
    if (isDebited !== false) send(`account/${from}`, { kind: 'adjust', amount });
    if (isDebited === undefined) send(`account/${to}`, { kind: 'adjust', amount: -amount });
  }
  return { ...row, failed: undefined };
}

/** Deletes a transfer of this writer that `begin` would now refuse, and leaves any other row as it is. */
function retire(row: unknown, { from, timeMs }: Step): unknown {
  const isOld = isTransfer(row) && (row.createdMs ?? timeMs) < timeMs - idLifeMs;
  return isOld && row.writer === from.writer ? null : row;
}
