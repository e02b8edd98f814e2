/** Matches the columns of a table's files by name. Both versions of the reader depend on these rules. */
import { SqlError } from '../../base/sql-error.ts';

/** SQLite's own limit. */
const columnCountMax = 2_000;

/** SQL names are case-insensitive. */
export const nameKey = (name: string): string => name.normalize('NFC').toLowerCase();

export class ColumnNames {
  readonly all: string[] = [];
  /** The index of each name exactly as a file has it. */
  readonly spellings = new Map<string, number>();
  readonly #indexes = new Map<string, number>();

  /** Maps a file's column names to indexes in the rows. New names are appended; duplicates get a suffix. */
  indexesOf(names: readonly string[]): number[] {
    const taken = new Set<number | undefined>();
    const free = (index: number | undefined): number | undefined => {
      if (taken.has(index)) return undefined;
      taken.add(index);
      return index;
    };
    // Match exact spellings first, so that `t` and `T` keep their indexes in any order.
    const known = names.map((rawName) => free(this.spellings.get(rawName)));
    return names.map((rawName, at) => {
      let name = rawName.trim().normalize('NFC') || `column${at + 1}`;
      let index = known[at] ?? free(this.add(name));
      while (index === undefined) {
        name = `${name}_${at + 1}`;
        index = free(this.add(name));
      }
      if (rawName.trim() !== '' && !this.spellings.has(rawName)) this.spellings.set(rawName, index);
      return index;
    });
  }

  /** Returns the index of a column, which is appended if it is new. @throws SqlError SQL_TABLE */
  add(name: string): number {
    const known = this.#indexes.get(nameKey(name));
    if (known !== undefined) return known;
    if (this.all.length === columnCountMax)
      throw new SqlError('SQL_TABLE', `the table has more than ${columnCountMax} columns`);
    this.#indexes.set(nameKey(name), this.all.length);
    return this.all.push(name) - 1;
  }

  has(name: string): boolean {
    return this.#indexes.has(nameKey(name));
  }
}
