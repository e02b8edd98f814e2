/** Keeps a proof that has other rows in plain text, as in table format 1, from being passed on unnoticed. */
import { otherRowCount } from '../../../../protocol/receipt/table/rows-proof.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { howMany } from '../text.ts';

function otherRowsError(count: number): TableError {
  return new TableError(
    'TABLE_OTHER_ROWS',
    `the proof also contains ${howMany(count, 'other row')} of the table, in plain text; use a statement, or accept that with --allow-other-rows (in the library, allowOtherRows)`,
  );
}

/**
 * @param provedCount - The number of existing rows that the proof is about.
 * @throws TableError TABLE_OTHER_ROWS
 */
export function checkNoOtherRows(proof: Uint8Array, provedCount: number): void {
  const count = otherRowCount(proof, provedCount);
  if (count > 0) throw otherRowsError(count);
}

/** The read itself succeeds. Only a use of its `proof` throws, and a copy of the result lacks that field. */
export function withGuardedProof<Read extends { readonly proof: Uint8Array }>(
  read: Read,
  rows: readonly { readonly key: string; readonly value: unknown }[],
): Read {
  const found = new Set(rows.filter(({ value }) => value !== null).map(({ key }) => key));
  const count = otherRowCount(read.proof, found.size);
  if (count === 0) return read;
  const get = (): never => {
    throw otherRowsError(count);
  };
  return Object.defineProperty({ ...read }, 'proof', { get, enumerable: false });
}
