/** The deposit of a table, and the limit on the size of all tables. */

import { mark } from '../../assert.ts';
import {
  formatOfSize,
  listEntryCost,
  rowWeight,
  type TableOutcomeSize,
  type TableSize,
  tableBytesMax,
} from '../../table/encoding/rounds.ts';
import { emptyTableList } from '../../table/legacy/page.ts';
import { trieBytesMax } from '../../table/trie/node.ts';
import { defaultTableBytes } from '../genesis.ts';
import type { TaskLedger } from '../tasks/store.ts';
import { isGroup } from './order-store.ts';
import { type TableHead, type TableRun, tableStore } from './store.ts';

/** The deposit for a table's head and program, which every node stores, in units of price. */
const headPrices = 1_024n;

export const emptySize: TableSize = { root: emptyTableList.cid, pages: 1, rows: 0, bytes: 0 };

export function sizeOf({ root, pages, rows, bytes }: TableSize): TableSize {
  return { root, pages, rows, bytes };
}

/** Whether the value of a job describes a version of this format. @see spec/protocol/trie.md Z107 */
export function hasFormat(size: TableOutcomeSize, format: 1 | 2): boolean {
  mark('Z107');
  const hasFields = formatOfSize(size) === format && 'patch' in size === (format === 2);
  return hasFields && size.bytes <= bytesMaxOf(size);
}

function bytesMaxOf(size: TableSize): number {
  return formatOfSize(size) === 2 ? trieBytesMax : tableBytesMax;
}

/** Empty pages count too, because keys can be chosen to create many of them. */
function storedBytes(size: TableSize): number {
  const { pages, rows, bytes } = size;
  if (formatOfSize(size) === 1) return bytes + listEntryCost * (pages - 1);
  mark('Z105');
  return bytes + rowWeight * rows;
}

/** The base deposit plus one unit of price per KiB. @see spec/protocol/table.md Z44 */
export function tableDepositOf(size: TableSize, price: bigint): bigint {
  mark('Z44');
  return price * (headPrices + (BigInt(storedBytes(size)) + 1_023n) / 1_024n);
}

export function resize({ cursor }: TaskLedger, from: TableSize, to: TableSize): void {
  const place = tableStore(cursor).bytes();
  place.set((place.get() ?? 0) + storedBytes(to) - storedBytes(from) || null);
}

/** Why a table cannot grow to a size, or null. */
export function lackOfRoom(
  { cursor, rules, price }: TaskLedger,
  head: TableHead,
  size: TableSize,
  run: Pick<TableRun, 'writer' | 'budget'>,
): string | null {
  const growth = storedBytes(size) - storedBytes(head);
  const all = (tableStore(cursor).bytes().get() ?? 0) + growth;
  if (growth > 0 && all > (rules.genesis.tableBytes ?? defaultTableBytes)) return 'TABLES_FULL';
  // The orders of a group have their own budgets, which its seats have checked.
  return !isGroup(run) && tableDepositOf(size, price) - head.deposit > run.budget
    ? 'TABLE_BUDGET'
    : null;
}

/** The bytes by which a table may still grow. */
export function roomFor({ cursor, rules }: TaskLedger, head: TableHead): number {
  const free =
    (rules.genesis.tableBytes ?? defaultTableBytes) - (tableStore(cursor).bytes().get() ?? 0);
  return Math.max(0, Math.min(free, bytesMaxOf(head) - head.bytes));
}
