// A bank. The row `ama` is an account, and the rows `ama/00000001`, … are its payments.
type Account = { cents: number; holder: string; payments: number };
type Payment = { to: string; cents: number; timeMs: number };
type Message =
  | { kind: 'open'; cents: number; holder?: string }
  | { kind: 'pay'; to: string; cents: number }
  | { kind: 'payments'; from?: string };

/** Runs one message as a transaction. What it returns is the reply. */
export function transact(message: Message, db: Db, context: Transaction) {
  const { key, from, owners, timeMs, refuse } = context;
  // A writer can send any JSON and any key, whatever the types say.
  if (!isName(key)) return refuse('expected the name of an account');
  const account = db.get<Account>(key);
  switch (message?.kind) {
    case 'open': {
      const { cents } = message;
      const holder = message.holder ?? from.writer;
      if (!owners.includes(from.writer)) return refuse('only an owner can open an account');
      if (account !== null) return refuse('the account exists');
      if (!isCents(cents) || typeof holder !== 'string') return refuse('expected cents and a holder');
      db.set(key, { cents, holder, payments: 0 });
      return { cents };
    }
    case 'pay': {
      const { to, cents } = message;
      const payee = isName(to) && to !== key ? db.get<Account>(to) : null;
      if (account === null || payee === null) return refuse('expected two accounts');
      if (account.holder !== from.writer) return refuse('only the holder can pay');
      if (!isCents(cents) || cents === 0) return refuse('expected whole cents above 0');
      if (cents > account.cents) return refuse('not enough money');
      const payments = account.payments + 1;
      db.set(key, { ...account, cents: account.cents - cents, payments });
      db.set(to, { ...payee, cents: payee.cents + cents });
      // Keys are sorted as text, so the number has a fixed width.
      db.set(`${key}/${`${payments}`.padStart(8, '0')}`, { to, cents, timeMs });
      console.log(key, 'has paid', to);
      return { left: account.cents - cents };
    }
    case 'payments': {
      // One more row shows whether there is another page. To get it, send `next` as `from`.
      const rows = db.range<Payment>(`${key}/`, { from: message.from, limit: pageSize + 1 });
      return { payments: rows.slice(0, pageSize).map(({ value }) => value), next: rows[pageSize]?.key ?? null };
    }
    default:
      return refuse('expected the kind open, pay or payments');
  }
}

const pageSize = 20;

function isName(name: unknown): boolean {
  return typeof name === 'string' && /^[\w-]{1,64}$/.test(name);
}

function isCents(cents: number): boolean {
  return Number.isSafeInteger(cents) && cents >= 0;
}
