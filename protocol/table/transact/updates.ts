/**
 * Applies the *updates* in a call's output: additions to counters, and changes of numbered streams. The call has
 * not read these rows, so its output stays the same if another call changes them first.
 */
import { mark, unreachable } from '../../assert.ts';

/** `fallback` is the index of the output's section that applies if the sum is out of bounds. */
type Addition = {
  readonly kind: 'add';
  readonly key: string;
  readonly amount: number;
  readonly min: number;
  readonly max: number;
  readonly fallback: number;
};
/** The value is JSON. */
type Append = { readonly kind: 'append'; readonly key: string; readonly value: string };
type Trim = {
  readonly kind: 'trim';
  readonly key: string;
  readonly keptFrom: number;
  readonly countMax: number;
};
export type RowUpdate = Addition | Append | Trim;

/** The rows of a message as JSON, including its own writes. */
export type UpdatedRows = {
  readonly get: (key: string) => string;
  readonly set: (key: string, value: string) => void;
};

type StreamBounds = { readonly first: number; readonly last: number };

/** Enough for any safe integer. */
const numberDigits = 16;
/** Leaves room for the next number below 2^53. Only a write of the stream's row can get this far. */
const streamNumberMax = 10 ** 15 - 1;
const emptyStream: StreamBounds = { first: 1, last: 0 };

export function entryKey(stream: string, number: number): string {
  return `${stream}/${`${number}`.padStart(numberDigits, '0')}`;
}

/** The keys of entries that an update can use. Their names depend on the stream, so they count without one. */
export function entryCountOf(update: RowUpdate): number {
  if (update.kind === 'trim') return update.countMax;
  return update.kind === 'append' ? 1 : 0;
}

/** Returns whether the sum is within its bounds. @see spec/protocol/transactions.md Z174 */
function add({ key, amount, min, max }: Addition, rows: UpdatedRows): boolean {
  mark('Z174');
  const stored = rows.get(key);
  if (!/^(null|-?\d+)$/.test(stored)) return false;
  // The bounds are safe integers, so a sum that has been rounded is outside them.
  const sum = (stored === 'null' ? 0 : Number(stored)) + amount;
  if (sum < min || sum > max) return false;
  rows.set(key, sum === 0 ? 'null' : `${sum}`);
  return true;
}

function boundsOf(stored: string): StreamBounds {
  const { first, last } = Object(JSON.parse(stored)) as StreamBounds;
  const isValid = (number: number, min: number): boolean =>
    Number.isInteger(number) && number >= min && number <= streamNumberMax;
  return isValid(first, 1) && isValid(last, 0) ? { first, last } : emptyStream;
}

const boundsText = (first: number, last: number): string => `{"first":${first},"last":${last}}`;

/** @see spec/protocol/transactions.md Z175 */
function append({ key, value }: Append, rows: UpdatedRows): void {
  mark('Z175');
  const { first, last } = boundsOf(rows.get(key));
  rows.set(entryKey(key, last + 1), value);
  rows.set(key, boundsText(first, last + 1));
}

/** The digits with which an object's first field begins. A program can find them without parsing the entry. */
function timeOf(entry: string): number {
  return Number(/^\{"(?:[^"\\]|\\.)*":(\d{1,16})/s.exec(entry)?.[1] ?? 0);
}

/** @see spec/protocol/transactions.md Z176 */
function trim({ key, keptFrom, countMax }: Trim, rows: UpdatedRows): void {
  mark('Z176');
  const { first, last } = boundsOf(rows.get(key));
  const timeAt = (offset: number): number => timeOf(rows.get(entryKey(key, first + offset)));
  const count = Math.min(countMax, last + 1 - first);
  if (count < 1 || timeAt(0) >= keptFrom) return;
  // Times never decrease, so if the newest of these has expired, all have. A missing entry shows nothing.
  const newest = timeAt(count - 1);
  const removedCount = newest > 0 && newest < keptFrom ? count : 1;
  for (let offset = 0; offset < removedCount; offset++)
    rows.set(entryKey(key, first + offset), 'null');
  rows.set(key, boundsText(first + removedCount, last));
}

/** Returns the fallback of an addition that has failed, and otherwise null. */
export function applyUpdate(update: RowUpdate, rows: UpdatedRows): number | null {
  switch (update.kind) {
    case 'add':
      return add(update, rows) ? null : update.fallback;
    case 'append':
      append(update, rows);
      return null;
    case 'trim':
      trim(update, rows);
      return null;
    default:
      return unreachable(update);
  }
}
