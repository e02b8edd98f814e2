/** What keeps two different rows from being signed as the same row. */
import { code } from '../assert.ts';
import { hex } from '../bytes.ts';
import type { TableControl } from '../ledger/tables/store.ts';
import { checksummed } from './abi.ts';
import { AttestError } from './error.ts';

export type RowTerms = { readonly table: Uint8Array; readonly control: TableControl | undefined };

function controlId(control: TableControl | undefined): string {
  return control
    ? `${control.owners.map(hex)} ${control.threshold} ${control.reservesBulk} ${control.since}`
    : '';
}

/**
 * The ids do not name the terms of control, so a row from before a seal would pass for a sealed one.
 * @throws AttestError ATTEST_TERMS
 */
export function checkControl(
  row: RowTerms,
  head: { readonly control?: TableControl | undefined } | null,
): void {
  if (controlId(row.control) !== controlId(head?.control))
    throw new AttestError(
      code('O28', 'ATTEST_TERMS'),
      "the table's owners or its seal have changed since this proof; save a new proof of the row",
    );
}

/**
 * The further fields of a row's question. Among the keys that get the same fields, no two fit the type as
 * the same value. @see spec/protocol/attestations.md O16
 */
export function spellingFields(
  key: string,
  type: string,
): { readonly key?: string; readonly spelling?: string } {
  const isUsual =
    type === 'string' ||
    (type === 'bool'
      ? key === 'true' || key === 'false'
      : type === 'address' || type === 'bytes32'
        ? key === key.toLowerCase()
        : key !== '-0' && /^-?(0|[1-9]\d*)(\.\d*[1-9])?$/.test(key));
  if (isUsual) return {};
  return type === 'address' && key === `0x${checksummed(key.slice(2))}`
    ? { spelling: 'EIP-55' }
    : { key };
}
