/** The deposit of a table, and the limit on the size of all tables. */

import { mark } from '../../assert.ts';
import { blobBlockBytes } from '../../params.ts';
import type { TableFormat } from '../../table/encoding/format.ts';
import { largeGroupLimits } from '../../table/encoding/orders.ts';
import {
  hasPagesOfFormat,
  rowWeight,
  type TableOutcomeSize,
  type TableSize,
} from '../../table/encoding/rounds.ts';
import { trieBytesMax } from '../../table/trie/node.ts';
import { changeListCountMax } from '../../table/trie/patch.ts';
import { pagedSizeRules } from '../legacy/tables.ts';
import { limitsOf } from '../limits.ts';
import type { TaskLedger } from '../tasks/store.ts';
import { isGroup } from './order-store.ts';
import { type TableHead, type TableRun, tableStore } from './store.ts';

/** The deposit for a table's head and program, which every node stores, in units of price. */
const headPrices = 1_024n;

/** How the ledger measures the tables of one format. */
type SizeRules = {
  readonly bytesMax: number;
  /** The bytes that count toward the deposit, and toward the limit on all tables. */
  readonly weightOf: (size: TableSize) => number;
  /** The bytes for which holders get time to store a new version. */
  readonly bytesToStore: (before: TableSize, after: TableSize, run: TableRun) => number;
};

/** For the time to store it, each row also counts as this many bytes, which allows a second for 4,096 rows. */
const storingRowBytes = 256;

const trieSizeRules: SizeRules = {
  bytesMax: trieBytesMax,
  weightOf: ({ bytes, rows }) => {
    mark('Z105');
    return bytes + rowWeight * rows;
  },
  // Holders apply each changed row, and deleting a row takes as long as writing it. The limits on a patch
  // apply however large the table is.
  bytesToStore: (before, after, run) => {
    const work = [before, after].map(({ rows, bytes }) => bytes + storingRowBytes * rows);
    const most = isGroup(run) ? 2 * largeGroupLimits.rowBytes : changeListCountMax * blobBlockBytes;
    return Math.min(Math.max(...work), most);
  },
};

export const sizeRules: Readonly<Record<TableFormat, SizeRules>> = {
  1: pagedSizeRules,
  2: trieSizeRules,
};

export type MeasuredSize = TableSize & { readonly format: TableFormat };

export function sizeOf({ root, pages, rows, bytes }: TableSize): TableSize {
  return { root, pages, rows, bytes };
}

/** Whether the value of a job describes a version of this format. @see spec/protocol/trie.md Z107 */
export function hasFormat(size: TableOutcomeSize, format: TableFormat): boolean {
  mark('Z107');
  return (
    size.format === format && hasPagesOfFormat(size) && size.bytes <= sizeRules[format].bytesMax
  );
}

function storedBytes(size: MeasuredSize): number {
  return sizeRules[size.format].weightOf(size);
}

/** The base deposit plus one unit of price per KiB. @see spec/protocol/table.md Z44 */
export function tableDepositOf(size: MeasuredSize, price: bigint): bigint {
  mark('Z44');
  return price * (headPrices + (BigInt(storedBytes(size)) + 1_023n) / 1_024n);
}

export function resize({ cursor }: TaskLedger, from: MeasuredSize, to: MeasuredSize): void {
  const place = tableStore(cursor).bytes();
  place.set((place.get() ?? 0) + storedBytes(to) - storedBytes(from) || null);
}

/** Why a table cannot grow to a size, or null. */
export function lackOfRoom(
  { cursor, rules, price }: TaskLedger,
  head: TableHead,
  size: MeasuredSize,
  run: Pick<TableRun, 'writer' | 'budget'>,
): string | null {
  const growth = storedBytes(size) - storedBytes(head);
  const all = (tableStore(cursor).bytes().get() ?? 0) + growth;
  if (growth > 0 && all > limitsOf(cursor, rules).tableBytes) return 'TABLES_FULL';
  // The orders of a group have their own budgets, which its seats have checked.
  return !isGroup(run) && tableDepositOf(size, price) - head.deposit > run.budget
    ? 'TABLE_BUDGET'
    : null;
}

/** The bytes by which a table may still grow. */
export function roomFor({ cursor, rules }: TaskLedger, head: TableHead): number {
  const free = limitsOf(cursor, rules).tableBytes - (tableStore(cursor).bytes().get() ?? 0);
  return Math.max(0, Math.min(free, sizeRules[head.format].bytesMax - head.bytes));
}
