/** How the ledger measures a table of format 1. */
import { listEntryCost, type TableSize, tableBytesMax } from '../../table/encoding/rounds.ts';
import { emptyTableList } from '../../table/legacy/page.ts';

export const pagedSizeRules = {
  bytesMax: tableBytesMax,
  // Empty pages count too, because keys can be chosen to create many of them.
  weightOf: ({ bytes, pages }: TableSize): number => bytes + listEntryCost * (pages - 1),
  bytesToStore: (_before: TableSize, after: TableSize): number => after.bytes,
} as const;

/** An empty table of format 1. A deleted table has this size, whichever format it had. */
export const emptySize = {
  format: 1,
  root: emptyTableList.cid,
  pages: 1,
  rows: 0,
  bytes: 0,
} as const;
