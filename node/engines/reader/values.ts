/** Converts cells to values outside the SQL engine, with the meaning that the engine gives them. */
import { momentKey, readMoment } from './cells/dates.ts';
import { plainNumber, readNumber } from './cells/numbers.ts';
import { infiniteWord, readBoolean } from './cells/words.ts';
import type { TypedColumn } from './column-type.ts';
import { dateOrders } from './options.ts';
import { unescapeCell } from './rows.ts';
import { isNumeric } from './tally.ts';

/**
 * The value of an escaped cell. A number is a string in plain notation, so that it keeps all its digits,
 * and a date or time is its key (`cells/dates.ts`).
 */
export function cellValue(
  cell: string,
  { type, notation }: TypedColumn,
  nulls: ReadonlySet<string>,
): string | boolean | null {
  if (cell === '' || nulls.has(cell)) return null;
  if (type === 'text') return unescapeCell(cell);
  const text = unescapeCell(cell).trim();
  if (type === 'boolean') return readBoolean(text);
  if (infiniteWord.test(text))
    return `${text[0] === '-' ? '-' : ''}${isNumeric(type) ? '1e999' : 'infinity'}`;
  if (isNumeric(type)) {
    if (/^-?\d+$/.test(text)) return text;
    const number = readNumber(text);
    return number && plainNumber(number, notation === ',' ? ',' : '.');
  }
  const order = dateOrders.find((one) => one === notation);
  const moment = readMoment(text, order ?? 'ymd');
  return moment && momentKey(moment, order);
}
