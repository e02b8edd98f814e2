/** Accounts with whole cents. Whoever may write to the table may debit each of them. */
type Account = { cents: number; noise?: number };

type Order =
  | { kind?: undefined; to: string; cents: number }
  | { kind: 'interest' }
  /** Only computes, to measure a step that is heavy. */
  | { kind: 'work'; turns: number };

export function step(row: Account | null, order: Order, context: Step): Account | null {
  const account = row ?? { cents: 0 };
  // An imported balance may be a string, to which `+` would append.
  if (typeof account.cents !== 'number')
    return context.refuse('the cents of this row are not a number');
  switch (order?.kind) {
    case undefined:
      // Only this step sends, and only what it has debited.
      if (context.from.key !== null) account.cents += order.cents;
      else if (!(Number.isInteger(order?.cents) && order.cents > 0))
        return context.refuse('expected {"to": KEY, "cents": a whole number above 0}');
      else if (!(order.cents <= account.cents)) return context.refuse('not enough money');
      else {
        context.send(order.to, { cents: order.cents });
        account.cents -= order.cents;
      }
      return account;
    case 'interest':
      account.cents += Math.floor(account.cents / 100);
      return row;
    case 'work':
      account.noise = stirred(account.noise ?? 1, order.turns);
      return account;
    default:
      return context.refuse('expected a transfer, or the kind interest or work');
  }
}

function stirred(noise: number, turns: number): number {
  for (let left = turns; left > 0; left--) noise = (noise * 31 + left) & 0xffff;
  return noise;
}
