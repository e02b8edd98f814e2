/** Rebuilds the pages of format 1 from exported rows. */
import type { Streamed, TableRow } from '../../../node/verifier/tables/batch.ts';
import { linesOfRows, versionOfLines } from '../../../node/verifier/tables/input.ts';
import { pagedLayout } from '../../../node/verifier/tables/legacy/paged-input.ts';

export async function versionOfRows(rows: Streamed<TableRow>) {
  return versionOfLines(await linesOfRows(rows), pagedLayout);
}
