/** The columns of a table across all its files: their names, statistics about their cells, and their types. */

import { SqlError } from '../../../base/sql-error.ts';
import { ColumnNames, nameKey } from '../../reader/column-names.ts';
import type { SqlType } from '../table.ts';

/** A cell for a message: `place` is its file and line. */
export type NamedCell = { readonly place: string; readonly text: string };

/** Statistics about a column's cells so far. Empty cells and markers such as `NA` are not counted. */
export class ColumnTally {
  readonly name: string;
  /** The type that the user specified. */
  readonly given: SqlType | undefined;
  integers = 0;
  reals = 0;
  texts = 0;
  /** The first cell of each kind that affects the column's type. */
  text: NamedCell | null = null;
  real: NamedCell | null = null;
  /** `code` is a number with a leading zero, and `huge` is an integer that does not fit in 64 bits. */
  code: NamedCell | null = null;
  huge: NamedCell | null = null;
  /** A number that was normalized, so that the row differs from the file. */
  rewritten: NamedCell | null = null;

  constructor(name: string, given: SqlType | undefined) {
    this.name = name;
    this.given = given;
  }

  get type(): SqlType {
    if (this.given !== undefined) return this.given;
    if (this.texts > 0 || this.code !== null) return 'text';
    if (this.reals > 0) return 'real';
    return this.integers > 0 && this.huge === null ? 'integer' : 'text';
  }
}

/** Columns as plain JSON. */
export type SavedColumns = {
  readonly all: readonly Omit<ColumnTally, 'type' | 'given'>[];
  readonly spelt: readonly (readonly [title: string, place: number])[];
  readonly doubtful: NamedCell | null;
  readonly hasCommas: boolean;
};

export class Columns {
  readonly all: ColumnTally[] = [];
  /** Whether a later row of the same file may add a column. */
  mayGrow = false;
  /**
   * An ambiguous number such as 1.234 in a file whose decimal separator is unknown, and whether any file
   * uses decimal commas.
   */
  doubtful: NamedCell | null = null;
  hasCommas = false;
  readonly #names = new ColumnNames();
  readonly #given: ReadonlyMap<string, SqlType>;

  constructor(types: Readonly<Record<string, SqlType>>) {
    this.#given = new Map(Object.entries(types).map(([name, type]) => [nameKey(name), type]));
  }

  /**
   * Maps a file's column names to indexes in the rows. New names are appended, and duplicates get a
   * suffix.
   */
  placesOf(names: readonly string[]): number[] {
    const places = this.#names.indexesOf(names);
    for (const name of this.#names.all.slice(this.all.length)) this.#place(name);
    return places;
  }

  #place(name: string): number {
    const place = this.#names.add(name);
    this.all[place] ??= new ColumnTally(name, this.#given.get(nameKey(name)));
    return place;
  }

  saved(): SavedColumns {
    const { all, doubtful, hasCommas } = this;
    return {
      all: all.map((one) => ({ ...one })),
      spelt: [...this.#names.spellings],
      doubtful,
      hasCommas,
    };
  }

  /** Only the state that determines where the next file's cells go, without counts or sample cells. */
  layout(): SavedColumns {
    const all = this.all.map(({ name }) => ({ ...new ColumnTally(name, undefined) }));
    return { all, spelt: [...this.#names.spellings], doubtful: null, hasCommas: false };
  }

  /** Adds the columns of another file, which was read with this layout. @throws SqlError */
  add({ all, spelt, doubtful, hasCommas }: SavedColumns): void {
    for (const other of all) {
      const own = this.all[this.#place(other.name)]!;
      for (const count of ['integers', 'reals', 'texts'] as const) own[count] += other[count];
      for (const cell of ['text', 'real', 'code', 'huge', 'rewritten'] as const)
        own[cell] ??= other[cell];
    }
    for (const [title, place] of spelt) this.#names.spellings.set(title, place);
    this.noteSigns(doubtful, hasCommas);
  }

  /**
   * @throws SqlError SQL_CELL if one file's decimal separator is ambiguous and another file uses commas.
   */
  noteSigns(doubtful: NamedCell | null, hasCommas: boolean): void {
    this.doubtful ??= doubtful;
    this.hasCommas ||= hasCommas;
    if (this.doubtful === null || !this.hasCommas) return;
    const { place, text } = this.doubtful;
    throw new SqlError(
      'SQL_CELL',
      `${place} has "${text}", and another file has decimal commas: if all files use them, add --decimal comma`,
    );
  }

  has(name: string): boolean {
    return this.#names.has(name);
  }

  typed(): readonly { readonly name: string; readonly type: SqlType }[] {
    return this.all.map(({ name, type }) => ({ name, type }));
  }
}

/**
 * How a query uses a column: in arithmetic, for ordering or comparison, or only for output and grouping.
 */
export type ColumnUse = 'arithmetic' | 'order' | 'plain';

/**
 * Refuses a column that would give a wrong answer in this use.
 * @returns A warning, or null.
 * @throws SqlError SQL_CELL
 */
export function checkColumn(column: ColumnTally, use: ColumnUse): string | null {
  const { name, given, type, text, real, huge, rewritten } = column;
  const describe = (cell: NamedCell, what: string): string =>
    `${cell.place} has ${JSON.stringify(cell.text.slice(0, 80))} in the column ${JSON.stringify(name)}, ${what}`;
  const refuse = (cell: NamedCell, what: string): never => {
    throw new SqlError('SQL_CELL', describe(cell, what));
  };
  if (given !== undefined) {
    const misfit =
      given === 'text' ? null : (text ?? (given === 'integer' ? (real ?? huge) : null));
    return misfit && refuse(misfit, `which is not of the type ${given}`);
  }
  if (type !== 'text') return null;
  const isMostlyNumbers = column.integers + column.reals > column.texts;
  const remedy = 'correct the cell, or give the column a type with --type';
  if (rewritten !== null)
    return refuse(
      text ?? column.code ?? huge!,
      `which has numbers such as ${JSON.stringify(rewritten.text)}: ${remedy}`,
    );
  const code = column.code ?? huge;
  if (text === null)
    return code === null || use === 'plain'
      ? null
      : describe(
          code,
          'so it is text, and is compared and ordered as text; for numbers, add --type',
        );
  if (use === 'arithmetic' || (use === 'order' && isMostlyNumbers))
    return refuse(text, `which the query uses as numbers: ${remedy}`);
  return isMostlyNumbers ? describe(text, 'so all of it is read as text') : null;
}

/** Common markers for a missing value. */
export const missingWord = /^(?:n\/?a|nan|null|none|\\\\N|[-–—?.]+|#n\/a)$/i;

/** Whether a string of digits with an optional sign fits in an SQLite integer. */
export function fits64Bits(text: string): boolean {
  return text.length < 19 || BigInt.asIntN(64, BigInt(text)) === BigInt(text);
}
