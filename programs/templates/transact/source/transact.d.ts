// The arguments of `transact(message, db, context)`. Rows, messages and replies are JSON of at most
// 16 KiB, and a key is a string of 1 to 200 bytes. If `transact` refuses or throws, it changes no row.

/** The rows of the table, including what this message has written so far. */
interface Db {
  /** Returns a copy of the row, or null if there is none. The type is not checked. */
  get<Row = unknown>(key: string): Row | null;
  /** Creates or replaces a row. Throws for what is not plain data, such as a Date. */
  set(key: string, value: unknown): void;
  delete(key: string): void;
  /**
   * Returns the first rows whose keys begin with `prefix`, in key order. The prefix must contain the
   * table's separator. `limit` is from 1 to 1,000, and `from` is the lowest key to return.
   */
  range<Row = unknown>(
    prefix: string,
    options: { limit: number; from?: string | null },
  ): { key: string; value: Row }[];
}

interface Transaction {
  /** The key that was sent with the message. It need not have a row. */
  readonly key: string;
  /** The account that signed the message, in hexadecimal. */
  readonly from: { readonly writer: string };
  /** The accounts that own the table, in hexadecimal. */
  readonly owners: readonly string[];
  /** The address of the table, in hexadecimal; 64 zeros in tests. */
  readonly table: string;
  /** The chain's time when the message runs, in milliseconds since 1970. */
  readonly timeMs: number;
  /** The chain's time when the table was created. */
  readonly createdMs: number;
  /** Ends the message and undoes its writes. Write `return refuse(…)`, so that types are narrowed. */
  refuse(reason: unknown): never;
}

/** `program test` shows what a transaction logs. Validators ignore it. */
declare const console: Record<'log' | 'info' | 'warn' | 'error' | 'debug', (...parts: unknown[]) => void>;
