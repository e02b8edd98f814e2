/** What a client must know to sign an order. A writer that sends one order after another reuses it. */

import { hex } from '../../../protocol/bytes.ts';
import type { Status } from '../http/http.ts';
import { type AuditedOrder, latestHead } from './read.ts';
import type { OrderBasis, TableSession } from './session.ts';

/** For how many milliseconds a basis is reused: after the last receipt, and after it was read. */
const reuseMs = { idle: 2_000, all: 60_000 };

export async function readBasis(
  session: TableSession,
  table: Uint8Array,
  status: Status,
): Promise<OrderBasis> {
  const { node, account, signal } = session;
  const [head, { tokens }] = await Promise.all([
    latestHead(session, table),
    node.account(account, { signal }),
  ]);
  return { head, status, tokens: BigInt(tokens), readMs: Date.now(), usedMs: Date.now() };
}

export function recentBasis({ orderBases }: TableSession, table: Uint8Array): OrderBasis | null {
  const basis = orderBases.get(hex(table));
  if (basis === undefined || basis.status.catchUp !== undefined) return null;
  const isWithin = (sinceMs: number, ms: number): boolean => Math.abs(Date.now() - sinceMs) < ms;
  return isWithin(basis.usedMs, reuseMs.idle) && isWithin(basis.readMs, reuseMs.all) ? basis : null;
}

/** A receipt has passed the reader's policy too, and gives the chain time for the next order. */
export function keepBasis(
  { orderBases }: TableSession,
  table: Uint8Array,
  basis: OrderBasis,
  { blockTimeMs }: AuditedOrder,
): void {
  const status = { ...basis.status, final: { ...basis.status.final, timeMs: blockTimeMs } };
  orderBases.set(hex(table), { ...basis, status, usedMs: Date.now() });
}
