/** What a client must know to sign an order. A writer that sends one order after another reuses it. */

import { hex } from '../../../../protocol/bytes.ts';
import { machinePrice } from '../../../../protocol/ledger/contract-calls.ts';
import { planOf } from '../../../../protocol/ledger/jobs/draw.ts';
import { turnLossExponent } from '../../../../protocol/ledger/tasks/task.ts';
import { rateFuel } from '../../../../protocol/table/encoding/orders.ts';
import { abortable } from '../../../base/async.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { listFuelOf, suggestConversion } from '../legacy/paged-writes.ts';
import { type AuditedOrder, latestHead } from '../read/read.ts';
import { type OrderBasis, ownTokens, type TableSession } from '../session.ts';

/** For how many milliseconds a basis is reused: after the last receipt, and after it was read. */
const reuseMs = { idle: 2_000, all: 60_000 };

/** The messages cannot go to this table as an order. */
export class UnfitOrder extends TableError {}

/**
 * Concurrent calls share one read.
 * @returns `isFresh` if the basis was read after this call began.
 */
export async function basisFor(
  session: TableSession,
  table: Uint8Array,
  needsFresh: boolean,
): Promise<{ readonly basis: OrderBasis; readonly isFresh: boolean }> {
  const { basisReads, signal } = session;
  const name = hex(table);
  const known = needsFresh ? null : (recentBasis(session, table) ?? basisReads.get(name));
  if (known) return { basis: await abortable(Promise.resolve(known), signal), isFresh: false };
  const read = readBasis(session.parent ?? session, table).finally(() => {
    if (basisReads.get(name) === read) basisReads.delete(name);
  });
  basisReads.set(name, read);
  return { basis: await abortable(read, signal), isFresh: true };
}

async function readBasis(session: TableSession, table: Uint8Array): Promise<OrderBasis> {
  const { node, signal, genesis } = session;
  const status = await node.status({ signal });
  session.warnOfSpace?.(status);
  const [head, tokens] = await Promise.all([latestHead(session, table), ownTokens(session)]);
  const lossExponent = turnLossExponent(head, Math.max(status.final.height, head.createdHeight));
  const job = { lossExponent, adversary: head.adversary, tier: 'ledger', subtasks: 1 } as const;
  const rate = machinePrice({ genesis }) * BigInt(planOf(job, status.seats, 0).perLane);
  return { head, status, tokens, rate, readMs: Date.now(), usedMs: Date.now() };
}

function recentBasis({ orderBases }: TableSession, table: Uint8Array): OrderBasis | null {
  const basis = orderBases.get(hex(table));
  if (basis === undefined || basis.status.catchUp !== undefined) return null;
  const isWithin = (sinceMs: number, ms: number): boolean => Math.abs(Date.now() - sinceMs) < ms;
  return isWithin(basis.usedMs, reuseMs.idle) && isWithin(basis.readMs, reuseMs.all) ? basis : null;
}

/** A receipt has passed the reader's policy too, and gives the chain time for the next order. */
export function keepBasis(
  session: TableSession,
  table: Uint8Array,
  basis: OrderBasis,
  { blockTimeMs }: AuditedOrder,
): void {
  suggestConversion(session, table, basis);
  const { orderBases } = session;
  const kept = orderBases.get(hex(table));
  const newer = kept !== undefined && kept.readMs > basis.readMs ? kept : basis;
  const status = { ...newer.status, final: { ...newer.status.final, timeMs: blockTimeMs } };
  orderBases.set(hex(table), { ...newer, status, usedMs: Date.now() });
}

/** A receipt has the cost of an order's work, which includes a share of the page list. */
export function usedFuel({ rate, head }: OrderBasis, { order }: AuditedOrder): number {
  const fuel = (order.cost.work * rateFuel) / rate - listFuelOf(head) / BigInt(order.count);
  return Math.max(0, Number(fuel));
}
