/** Warns about values of a file that a query treats differently from DuckDB, in either dialect. */
import { shellWord } from '../../base/text.ts';
import type { DecidedColumn } from './column-type.ts';
import { decodeText, hasByte } from './rows.ts';

const backslash = 0x5c;

/** Whether rows have a NUL character, either as it is or escaped in JSON. */
export function hasNul(rows: Uint8Array): boolean {
  return hasByte(rows, 0) || (hasByte(rows, backslash) && decodeText(rows).includes('\\u0000'));
}

export const nulWarning =
  'a string has a NUL character, where functions such as length and substr stop, unlike in DuckDB; if the query uses that string, remove the character from the file';

/** The warnings for a column that does not keep the type that its Parquet file declares. */
export function changedTypeWarnings({
  name,
  type,
  notation,
  given,
  evidence,
}: DecidedColumn): string[] {
  if (given.type !== undefined) return [];
  const { storedFloat, storedString, storedInJson, localDate, marker } = evidence.examples;
  const option = `--type ${shellWord(name)}`;
  // ISO dates look and sort like their strings.
  const actsAsText =
    type === 'text' || notation === 'letters' || (type === 'date' && !localDate && !marker);
  const changes = [
    [
      storedFloat,
      `is read as doubles, so its 0.1 does not equal 0.1, unlike in DuckDB; to accept that, add ${option}=real`,
    ],
    [
      !actsAsText && storedString,
      `has strings that are read as ${type}s, unlike in DuckDB; choose with ${option}=text or ${option}=${type}`,
    ],
    [
      storedInJson,
      `has nested ${storedInJson?.text} values that are read as JSON strings or numbers, unlike in DuckDB; cast them before you compare or compute`,
    ],
  ] as const;
  return changes.flatMap(([cell, change]) =>
    cell ? `the column ${JSON.stringify(name)} of ${cell.place} ${change}` : [],
  );
}
