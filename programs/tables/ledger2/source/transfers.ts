/**
 * Makes transfers, and ends holds.
 *
 * A program has no timer, so a hold keeps its money until a message ends it. From `expiresMs` on, the hold
 * can no longer pay, and any writer can end it.
 */
import { controlsPayer, controlsTransfer, post, release } from './accounts.ts';
import { ageFlaw } from './ids.ts';
import type { Leg, Transfer, TransferRequest } from './rows.ts';
import { hasOnly, isTransfer, isWhole, requestFlaw } from './validation.ts';

/** `amounts` is what each leg of a committed hold has paid. */
type Reply = Pick<Transfer, 'state' | 'reason'> & { amounts?: number[] | undefined };

const amountsOf = (legs: Leg[]): number[] => legs.map(({ amount }) => amount);

function replyOf({ state, reason, legs, heldAmounts }: Transfer): Reply {
  return { state, reason, amounts: heldAmounts && amountsOf(legs) };
}

export function transfer(message: unknown, db: Db, context: Transaction): Reply {
  const { key, from, timeMs, refuse } = context;
  const flaw = requestFlaw(message);
  if (flaw !== null) return refuse(flaw);
  const request = message as TransferRequest;
  const { createdMs, expiresMs, legs, memo } = request;
  const row = db.get(key);
  if (row !== null) {
    if (isTransfer(row) && textOf(row) === textOf(request))
      return controlsTransfer(from.writer, row, db)
        ? replyOf(row)
        : refuse('another writer has sent this transfer: read its row');
    const hasOtherTime = isTransfer(row) && row.createdMs !== createdMs;
    return refuse(
      `the id was used ${hasOtherTime ? 'with another createdMs' : 'for another transfer'}`,
    );
  }
  const timeFlaw = ageFlaw(createdMs, db, context);
  if (timeFlaw !== null) return refuse(timeFlaw);
  const isHold = expiresMs !== undefined;
  if (isHold && expiresMs <= timeMs) return refuse('expiresMs has passed');
  const reason = post(isHold ? 'reserve' : 'pay', legs, db, from.writer);
  const state = reason !== undefined ? 'rejected' : isHold ? 'held' : 'settled';
  db.set(key, {
    createdMs,
    expiresMs,
    legs,
    memo,
    state,
    reason,
    writer: from.writer,
  } satisfies Transfer);
  return { state, reason };
}

/** The request as it was first sent. */
function textOf({
  createdMs,
  expiresMs,
  legs,
  memo,
  heldAmounts,
}: TransferRequest & Partial<Transfer>): string {
  const parts = legs.map(({ from, to, amount, currency }, at) => [
    from,
    to,
    heldAmounts?.[at] ?? amount,
    currency,
  ]);
  return JSON.stringify([createdMs, expiresMs, parts, memo]);
}

/** Commits or voids a hold. If it has already ended, the reply says how. */
export function endHold(message: unknown, db: Db, context: Transaction): Reply {
  const { key, timeMs, refuse } = context;
  const isCommit = hasOnly(message, ['kind', 'amounts']) && message.kind === 'commit';
  const isVoid = hasOnly(message, ['kind']) && message.kind === 'void';
  if (!isCommit && !isVoid)
    return refuse(
      'expected only the kind commit, void or retire, and for commit optionally amounts',
    );
  const hold = db.get(key);
  if (!isTransfer(hold) || hold.expiresMs === undefined) return refuse('no such hold');
  const amounts = isCommit ? amountsToPay(message.amounts, hold, context) : null;
  if (hold.state !== 'held') {
    const isOtherCommit =
      amounts !== null && hold.state === 'settled' && `${amounts}` !== `${amountsOf(hold.legs)}`;
    return isOtherCommit ? refuse('the hold was committed with other amounts') : replyOf(hold);
  }
  release(hold.legs, db);
  let ended: Transfer;
  if (timeMs >= hold.expiresMs) ended = { ...hold, state: 'expired' };
  else ended = amounts === null ? voided(hold, db, context) : committed(hold, amounts, db, context);
  db.set(key, ended);
  return replyOf(ended);
}

function amountsToPay(given: unknown, hold: Transfer, { refuse }: Transaction): number[] {
  const held = hold.heldAmounts ?? amountsOf(hold.legs);
  if (given === undefined) return held;
  // Null may be an amount that was lost, so it must not pay everything.
  if (given === null) return refuse('expected one amount for each leg, not null: omit it to pay all');
  const isValid =
    Array.isArray(given) &&
    given.length === held.length &&
    given.every((one, at) => isWhole(one, 0, held[at]));
  return isValid
    ? given
    : refuse('expected one amount for each leg, from 0 to the amount that is held');
}

/** Like any payment, this needs the present writer of every payer. A refusal leaves the hold open. */
function committed(
  hold: Transfer,
  amounts: number[],
  db: Db,
  { from, refuse }: Transaction,
): Transfer {
  const legs = hold.legs.map((leg, at) => ({ ...leg, amount: amounts[at]! }));
  const reason = post('pay', legs, db, from.writer);
  if (reason !== undefined) return refuse(reason);
  return { ...hold, legs, heldAmounts: amountsOf(hold.legs), state: 'settled' };
}

/** The writer of one payer is enough, because no other key could commit the hold. */
function voided(hold: Transfer, db: Db, { from, refuse }: Transaction): Transfer {
  return controlsPayer(from.writer, hold.legs, db)
    ? { ...hold, state: 'voided' }
    : refuse("only a payer's writer can void a hold before it expires");
}
