/** The payments of `anwansi demo`. The key of a message is its payer, and any writer may debit any account. */
type Account = { readonly cents: number };
type Payment = { readonly to: string; readonly cents: number };

/** Stands for a fraud check. Without one, a payment is too cheap for six validators to share. */
function riskOf({ cents }: Payment): number {
  let risk = 0;
  for (let round = 0; round < 10_000; round++) risk = (risk * 31 + cents) % 997;
  return risk;
}

export function transact(message: unknown, db: Db, { key, refuse }: Transaction): unknown {
  const payment = message as Payment;
  const centsOf = (name: string): number =>
    (db.get(name) as Account | null)?.cents ?? refuse(`${name} has no account`);
  if (payment.cents > centsOf(key)) return refuse('not enough money');
  db.set(key, { cents: centsOf(key) - payment.cents });
  db.set(payment.to, { cents: centsOf(payment.to) + payment.cents });
  return { risk: riskOf(payment) };
}
