/** Checks messages, which any writer can send, and rows, which the table's owners can import. */
import { type Account, amountMax, legCountMax, type Transfer } from './rows.ts';

const namePattern = /^[\w.:@-]{1,64}$/;
const currencyPattern = /^[A-Z0-9]{3,12}$/;
const memoLengthMax = 140;
const requestFields = ['createdMs', 'legs', 'memo', 'expiresMs'];
const optionalFields = ['kind', 'createdMs', 'memo'];
const legFields = ['from', 'to', 'amount', 'currency'];

export type Fields = Record<string, unknown>;

export const isObject = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

export const isWhole = (value: unknown, min = 0, max = amountMax): value is number =>
  Number.isInteger(value) && (value as number) >= min && (value as number) <= max;

export const isName = (value: unknown): value is string =>
  typeof value === 'string' && namePattern.test(value);

export const isCurrency = (value: unknown): value is string =>
  typeof value === 'string' && currencyPattern.test(value);

/** `length` counts an emoji twice. */
const isMemo = (value: unknown): boolean =>
  typeof value === 'string' && (value.length <= memoLengthMax || [...value].length <= memoLengthMax);

/** Many serializers write null for a field that is not set. */
export function dropNulls(message: unknown): void {
  if (!isObject(message)) return;
  for (const name of optionalFields) if (message[name] === null) delete message[name];
}

export function hasOnly(value: unknown, names: readonly string[]): value is Fields {
  if (!isObject(value)) return false;
  for (const name in value) if (!names.includes(name)) return false;
  return true;
}

/** An account may have further fields. The first ledger example can leave a balance above the limit. */
export function isAccount(row: unknown): row is Account {
  return (
    isObject(row) &&
    typeof row.currency === 'string' &&
    typeof row.writer === 'string' &&
    isWhole(row.balance, -amountMax, 4 * amountMax) &&
    (row.overdraft == null || isWhole(row.overdraft)) &&
    (row.heldAmount == null || isWhole(row.heldAmount, 0, 5 * amountMax))
  );
}

export function isTransfer(row: unknown): row is Transfer {
  return isObject(row) && typeof row.writer === 'string' && contentFlaw(row) === null;
}

/** Why a message is not a transfer, or null. */
export function requestFlaw(message: unknown): string | null {
  return hasOnly(message, requestFields)
    ? contentFlaw(message)
    : 'expected only createdMs, expiresMs, legs and memo';
}

function contentFlaw({ createdMs, expiresMs, legs, memo }: Fields): string | null {
  if (createdMs !== undefined && !isWhole(createdMs))
    return 'createdMs must be milliseconds since 1970';
  // JSON turns NaN into null, which must not turn a hold into a payment.
  if (expiresMs === null) return 'expiresMs is null: omit it to pay at once';
  if (expiresMs !== undefined && !isWhole(expiresMs))
    return 'expiresMs must be milliseconds since 1970';
  if (memo !== undefined && !isMemo(memo))
    return `a memo is a string of up to ${memoLengthMax} characters`;
  if (!Array.isArray(legs) || legs.length < 1 || legs.length > legCountMax)
    return `a transfer has 1 to ${legCountMax} legs`;
  for (const leg of legs) {
    if (!hasOnly(leg, legFields)) return 'a leg has only from, to, amount and currency';
    if (!isName(leg.from) || !isName(leg.to) || leg.from === leg.to)
      return 'from and to must be the names of two accounts';
    if (!isWhole(leg.amount)) return 'an amount is a whole number from 0 to 10^15';
    if (!isCurrency(leg.currency)) return 'a currency has 3 to 12 capital letters or digits';
  }
  return null;
}
