type Account = { cents: number };
type Order = { to: string; cents: number };

/** A bank: a message to a key moves its money to another. Keep nothing in variables outside of it. */
export function step(row: Account | null, order: Order, { from, send, refuse }: Step): Account | null {
  const cents = row?.cents ?? 0;
  // An imported balance may be a string, to which `+` would append.
  if (!Number.isInteger(cents)) return refuse('the cents of this row are not a whole number');
  // Sent by another row, which has been debited.
  if (from.key !== null) return { ...row, cents: cents + order.cents };
  if (!Number.isInteger(order?.cents) || order.cents <= 0) return refuse('expected whole cents above 0');
  if (order.cents > cents) return refuse('not enough money');
  send(order.to, { cents: order.cents });
  return { ...row, cents: cents - order.cents };
}
