/** Separates the exports that a user has joined into one file, for a restore. */
import type { Streamed, TableRow } from '../../../verifier/tables/batch.ts';
import { linesOfRows } from '../../../verifier/tables/input.ts';

/** The number of joined exports that are tried for a lost list, or in format 2. */
const copyCountMax = 8;

/** The sorted lines of the first row of each key, then of the second, and so on. */
export async function* copiesOf(rows: Streamed<TableRow>): AsyncGenerator<readonly string[]> {
  const copies = [new Map<string, TableRow>()];
  for await (const row of rows) {
    const copy = copies.find((one) => !one.has(row.key));
    if (copy !== undefined) copy.set(row.key, row);
    else if (copies.length < copyCountMax) copies.push(new Map([[row.key, row]]));
  }
  const chosen = copies[0]!;
  for (const copy of copies) {
    for (const [key, row] of copy) chosen.set(key, row);
    yield await linesOfRows(chosen.values());
  }
}
