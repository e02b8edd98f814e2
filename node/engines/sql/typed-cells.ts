/** Recovers the booleans, dates and nested values of a result, which has them as integers or strings. */
import { momentKey, readMoment } from '../reader/cells/dates.ts';
import { readBoolean } from '../reader/cells/words.ts';
import type { SqlValue } from './result.ts';
import type { ResultType } from './result-types.ts';

/** Null if the cell is not a boolean. */
export function booleanOf(cell: SqlValue): boolean | null {
  return readBoolean(`${cell}`.trim());
}

const isoForms: Readonly<Record<string, RegExp>> = {
  date: /^\d{4}-\d\d-\d\d$/,
  time: /^\d\d:/,
  timestamp: /^\d{4}-/,
};

/** A date, time or timestamp in ISO 8601 and UTC; null if the cell is not of the type, or is ambiguous. */
export function isoOf(cell: SqlValue, { name, order }: ResultType): string | null {
  const form = isoForms[name];
  const moment = form && typeof cell === 'string' ? readMoment(cell.trim(), order) : null;
  const key = moment && momentKey({ ...moment, custom: order ? moment.custom : null }, order);
  if (key === null || !form!.test(key)) return null;
  return name === 'timestamp' && !key.includes(':') ? `${key} 00:00:00` : key;
}

/** The cell as one line of JSON, with its numbers as they are written; null if it is not nested. */
export function nestedJsonOf(cell: SqlValue, { name }: ResultType): string | null {
  if (typeof cell !== 'string') return null;
  if (name !== 'json' && !(/nested|list/.test(name) && /^[[{]/.test(cell))) return null;
  try {
    JSON.parse(cell);
  } catch {
    return null;
  }
  return cell.replace(/[\r\n]/g, '');
}
