/** Describes who controls a table, for its status and for reports. */
import type { TableControl } from '../../../protocol/ledger/tables/store.ts';

/** The terms of a table, with its owners in hexadecimal. */
export type ControlView = Omit<TableControl, 'owners'> & { readonly owners: readonly string[] };

export function controlText({
  owners,
  threshold,
  reservesBulk,
  since,
}: Omit<TableControl, 'owners'> & { readonly owners: { readonly length: number } }): string {
  const who = owners.length === 1 ? 'one owner' : `${threshold} of ${owners.length} owners`;
  const power =
    threshold === null ? `sealed at version ${since}: nobody` : `since version ${since}, ${who}`;
  const bulk = reservesBulk ? '; only owners can send bulk batches' : '';
  return `${power} can edit, configure or delete the table${bulk}`;
}
