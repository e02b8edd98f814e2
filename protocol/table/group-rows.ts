/** How a group reads and writes rows, in either table format. */

import type { TableOutcomeSize } from './encoding/rounds.ts';
import type { TableWork } from './host.ts';
import { utf8Length } from './row.ts';

/** `name` and `value` are JSON. The value includes the changes so far, and is `null` without a row. */
export type GroupRow = { readonly key: string; readonly name: string; value: string };

/** The size of a row with this value, as a line. */
export function rowLineBytes({ name }: GroupRow, value: string): number {
  return value === 'null' ? 0 : utf8Length(name) + utf8Length(value) + '[,]\n'.length;
}

export type ReadCost = { readonly fuel: bigint; readonly pages: number };
/** The rows in the order in which the program gets them; null if their cost exceeds the allowance. */
export type RowsRead = ReadCost & { readonly rows: readonly GroupRow[] | null };

export type GroupRows = {
  /** The bytes that the group handles whichever rows it touches. */
  readonly listBytes: number;
  readonly pagesRead: number;
  /** What each row adds to the table's weight, apart from its bytes. */
  readonly rowWeight: number;
  /**
   * Reads no further than the allowance pays for.
   * @param bytesOf - The size of a row as the present order has left it.
   */
  read(
    keys: readonly string[],
    allowance: ReadCost,
    bytesOf: (row: GroupRow) => number,
  ): TableWork<RowsRead>;
  set(row: GroupRow, value: string): void;
  /** Stores the changes, and describes the new version. */
  write(): TableWork<TableOutcomeSize>;
};
