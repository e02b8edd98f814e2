/** The limits of the Parquet reader, and its errors. */

import { ProtocolError } from '../../../../protocol/errors.ts';
import { itemBytesMax } from '../../../../protocol/params.ts';
import { SqlError } from '../../../base/sql-error.ts';
import { ClientError } from '../../../program/error.ts';

/** The estimated memory for the pages that are open at once. Garbage takes about as much again. */
export const pageMemoryBytesMax = 512 * 2 ** 20;
/** Parsed metadata is many times larger than the footer. */
export const footerBytesMax = 32 * 2 ** 20;
/** The values in one cell of a nested column, which are all in memory as objects. */
export const cellValuesMax = 2 ** 22;
/** Nested values are assembled recursively. */
export const schemaDepthMax = 250;

/** A few bytes can describe billions of rows, so the rows are limited by the size of the file. */
export function rowBytesMax(fileBytes: number): number {
  return 256 * 2 ** 20 + 1_000 * fileBytes;
}

export function mebibytes(bytes: number): string {
  return `${Math.floor(bytes / 2 ** 20)} MiB`;
}

export function tooLarge(path: string, limit: string, advice: string): SqlError {
  return new SqlError('INPUT_TOO_LARGE', `${path} exceeds the limit of ${limit}: ${advice}`);
}

export function rowTooLarge(path: string, row: number): SqlError {
  const advice = 'leave its largest columns out of the query';
  return tooLarge(`row ${row} of ${path}`, `${mebibytes(itemBytesMax)} for one row`, advice);
}

export function damaged(path: string, cause: unknown): ClientError {
  return new ClientError({ code: 'INPUT_DAMAGED', path, format: 'Parquet' }, { cause });
}

/** Runs a decoder, and reports its untyped errors as damage to the file. */
export function decoding<Value>(path: string, decode: () => Value): Value {
  try {
    return decode();
  } catch (cause) {
    throw cause instanceof ProtocolError ? cause : damaged(path, cause);
  }
}
