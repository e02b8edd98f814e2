/**
 * A ledger. Each message is one transaction, and its key says what it is about:
 *
 * - `account/NAME` is a balance in one currency (`accounts.ts`).
 * - `transfer/ID` is a payment, or a *hold*, which reserves money for a later payment (`transfers.ts`).
 * - `change/ID` changes an account or the lifetime of ids (`changes.ts`).
 *
 * A transfer or a change leaves a row under its id. A repeat finds that row, so it takes no effect and
 * gets its reply from the row. The row of a transfer is also the proof of payment, and can be deleted
 * when its id is too old to be accepted again (`ids.ts`). A refused message leaves its id unused.
 *
 * Money only moves between accounts, so new money is a negative balance. That needs an overdraft, which
 * only the table's owners can grant.
 */
import { open } from './accounts.ts';
import { change } from './changes.ts';
import { retire } from './ids.ts';
import { endHold, transfer } from './transfers.ts';
import { dropNulls, hasOnly, isObject } from './validation.ts';

const keyPattern = /^(?:account|transfer|change)\/[\w.:@-]{1,64}$/;

export function transact(message: unknown, db: Db, context: Transaction): unknown {
  const { key, refuse } = context;
  dropNulls(message);
  const kind = isObject(message) ? message.kind : undefined;
  if (kind === 'retire' && hasOnly(message, ['kind'])) return retire(db, context);
  if (!keyPattern.test(key))
    return refuse(
      'expected the key account/NAME, transfer/ID or change/ID, with 1 to 64 letters, digits or _.:@-',
    );
  if (key.startsWith('transfer/'))
    return kind === undefined ? transfer(message, db, context) : endHold(message, db, context);
  return key.startsWith('account/') ? open(message, db, context) : change(message, db, context);
}
