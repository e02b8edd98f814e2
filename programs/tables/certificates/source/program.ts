/**
 * A registry of solar-energy certificates. Each role has its own way in:
 *
 * - The *regulator* owns the table, and sends plain transactions (`regulator.ts`).
 * - A *utility* is a writer that sends a day's readings to `step`, as one bulk batch (`issuance.ts`).
 * - A *holder* has a key but no tokens, and signs requests that any writer can relay (`trading.ts`).
 *
 * `rows.ts` lists the keys and their rows. The table needs the separator `/`.
 */
import { isSigned, runSigned } from 'anwansi:requests';
import { regulate } from './regulator.ts';
import { type Wallet, walletKey } from './rows.ts';
import { trade } from './trading.ts';

export { step } from './issuance.ts';

export function transact(message: unknown, db: Db, context: Transaction): unknown {
  if (!isSigned(message)) return regulate(message, db, context);
  const passkeys = db.get<Wallet>(walletKey) ?? undefined;
  return runSigned(message, db, context, ({ body, signer }) => trade(body, signer, db, context), { passkeys });
}
