/** What differs in a write to a table of format 1: its route, its cost, and the advice to convert the table. */

import { hex } from '../../../../protocol/bytes.ts';
import { controlOf } from '../../../../protocol/ledger/tables/owners.ts';
import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import { pageLimits } from '../../../../protocol/table/encoding/page.ts';
import { listEntryCost } from '../../../../protocol/table/encoding/rounds.ts';
import { byteFuel } from '../../../../protocol/table/limits.ts';
import type { OrderBasis, TableSession } from '../session.ts';

/** With this many pages, most messages of a group of orders rewrite a page of their own. */
const largeTablePageCount = 64;

/** Lower bound on the average size of a page after a split, in bytes. */
const splitPageBytes = 1_024;

/**
 * On a table of format 1, a batch without an id or a writer goes as a small order or in
 * bulk. Its callers may rely on a record that names them, and on long batches staying out of the blocks.
 */
export function keepsOrderSmall(head: TableHead, isPlainBatch: boolean): boolean {
  return isPlainBatch && head.format === 1;
}

/** The fuel for the page list, which the orders of a group share. It is 0 in format 2, which has no pages. */
export function listFuelOf({ pages }: TableHead): bigint {
  return byteFuel * BigInt(listEntryCost * pages);
}

/** The table after a transition, and the work of its rounds, in which each message can rewrite a page. */
export function pagedWork(
  { head }: { readonly head: TableHead },
  rounds: readonly Readonly<Record<'messages' | 'bytes', number>>[],
  growth: number,
) {
  const pages = head.pages + Math.ceil(growth / splitPageBytes);
  const grown = { ...head, bytes: head.bytes + growth, pages };
  const work = rounds.map(({ messages, bytes }) => ({
    parts: Math.min(messages, pages),
    messages,
    partBytes: Math.min(grown.bytes, messages * pageLimits.bytes) + bytes,
  }));
  return { grown, work };
}

/** Call this after an order. The text stays the same for a table, so a session gives it once. */
export function suggestConversion(
  { advise }: Pick<TableSession, 'advise'>,
  table: Uint8Array,
  { head }: Pick<OrderBasis, 'head'>,
): void {
  const isConvertible = controlOf(head).threshold !== null;
  if (isConvertible && head.pages >= largeTablePageCount)
    advise?.(
      `small writes to this large table would be faster and cheaper in format 2; its owners can run \`anwansi table convert ${hex(table)}\``,
    );
}
