/** The interface between the reader and its file formats. */
import type { InputFile } from '../../program/input.ts';
import type { ReportLoss } from './losses.ts';
import type { ColumnType } from './options.ts';

/** Chunks that consist of complete rows, in the format of `rows.ts`. */
export type RowChunks = AsyncGenerator<Uint8Array, void, undefined>;

/** Types that cells do not show: a narrow float, a string, an instant, or a nested type that JSON lacks. */
export type StoredType = 'storedFloat' | 'storedString' | 'storedInstant' | 'storedInJson';

/** Counts the values of one column, and returns each as a cell of a row. NULL is the empty cell. */
export type CellWriter = {
  /** The index of the column in a row. */
  readonly index: number;
  /** A string. Dates, times and timestamps are strings too, preferably in ISO 8601. */
  string(text: string): string;
  /** An array or an object, as JSON. */
  nested(json: string): string;
  /** A number in JSON's notation. Its digits decide whether it is an integer, a decimal or a real. */
  number(text: string): string;
  /** A value that the file declares as an exact decimal: `-?digits[.digits]`. */
  decimal(text: string): string;
  /** A value that the file declares as floating-point. NaN becomes NULL. */
  real(value: number): string;
  boolean(value: boolean): string;
  /** Records the type that an export declares for the column. */
  exported(type: ColumnType): void;
  /** Records a type of the file's schema, with its name there. It decides only messages. */
  stored(type: StoredType, name: string): void;
  /**
   * Marks a column whose cells cannot be read and are left NULL. Using the column is refused.
   * @param reason - Completes the sentence 'the column "x" of FILE …', and says what to do.
   */
  unreadable(reason: string): void;
};

/** What a format receives to read one file. */
export type FormatContext = {
  readonly path: string;
  /** Finds or adds the columns with these names. A repeated name gets a suffix. */
  readonly writersOf: (names: readonly string[]) => readonly CellWriter[];
  /** Whether the values of a column are needed. A columnar format leaves the others NULL. */
  readonly isNeeded: (index: number) => boolean;
  /** Must be called once before the cells of each row, with its line or row number from 1. */
  readonly startRow: (position: number) => void;
  /** Adds a warning about the file. It must not describe a wrong result or a lost value. */
  readonly note: (text: string) => void;
  readonly lose: ReportLoss;
};

/** JSON that this project has generated. Like an export, it has its columns and their types even without rows. */
export type DeclaredFile = InputFile & {
  readonly declared?: readonly { readonly name: string; readonly type: ColumnType | undefined }[];
  readonly notes?: readonly string[];
};

/** A file that can be read in any order. */
export type SeekableFile = {
  readonly bytes: number;
  readonly slice: (start: number, end: number) => Promise<Uint8Array>;
};
