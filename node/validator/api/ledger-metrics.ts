/** The metrics of tables and accounts. No label names a table, and only the operator names accounts. */

import { Counter, Gauge, Histogram, type Registry } from '@prometheus-io/client';
import { unhex } from '../../../protocol/bytes.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { type EndedOrder, orderStore } from '../../../protocol/ledger/tables/order-store.ts';
import { scheduleOf } from '../../../protocol/ledger/tables/schedule-store.ts';
import { recent } from '../../../protocol/lru.ts';
import { notSmallCode } from '../../../protocol/table/encoding/orders.ts';
import type { TableSpace } from '../../api-schema/schemas.ts';
import { stallCauses } from '../../api-schema/table-views.ts';
import { isSliceOver, nextSlice } from '../../base/async.ts';
import type { AnwansiNode, NodeEvent } from '../runtime/node-interface.ts';
import type { ApiLog } from './dependencies.ts';
import { orderName } from './order-waiters.ts';
import { finalLedger, scheduleView } from './table-schedule.ts';
import { tableSpaceOf } from './table-space-view.ts';

export type LedgerMetricsDeps = {
  readonly node: AnwansiNode;
  /** The recent growth of all tables, in bytes per day; null if it is not known. */
  readonly tableGrowth?: () => number | null;
  /** The accounts whose balances are exported, each as `NAME=KEY`. */
  readonly accounts?: readonly string[];
};

/** The latest orders whose time of arrival is kept; the queues of four tables fit. */
const timedOrderCountMax = 8_192;
const outcomes = ['done', 'failed', 'too_large'] as const;

/** Returns a function that registers a gauge whose value is read on every scrape. */
export function gaugeAdder(registry: Registry) {
  const registers = [registry];
  return (name: string, help: string, read: () => number | Promise<number>): void => {
    const collect = async (): Promise<void> => gauge.set(await read());
    const gauge: Gauge = new Gauge({ name, help, registers, collect });
  };
}

export function describeLedger(deps: LedgerMetricsDeps, registry: Registry): void {
  const { node, tableGrowth, accounts = [] } = deps;
  const registers = [registry];
  const gauge = gaugeAdder(registry);
  const space = (): TableSpace => tableSpaceOf(node, tableGrowth?.() ?? null);
  gauge('anwansi_table_space_used_bytes', 'Total size of all tables.', () => space().usedBytes);
  gauge('anwansi_table_space_limit_bytes', 'The limit on that size.', () => space().limitBytes);
  gauge(
    'anwansi_table_space_full_days',
    'Days until the limit is reached at the recent rate; +Inf if never, NaN if not known yet.',
    () => {
      const { bytesPerDay, daysLeft } = space();
      return bytesPerDay === null ? Number.NaN : (daysLeft ?? Infinity);
    },
  );
  gauge('anwansi_table_orders_waiting', 'Orders of all tables that are queued or running.', () =>
    waitingOrderCount(node),
  );
  const stalled: Gauge<'cause'> = new Gauge({
    name: 'anwansi_table_schedules_stalled',
    help: 'Tables whose scheduled work lacks a program or tokens, or keeps failing, from rules 8.',
    labelNames: ['cause'],
    registers,
    collect: async () => {
      const found = await stallsOf(node);
      for (const cause of stallCauses)
        stalled.set({ cause }, found.filter((one) => one === cause).length);
    },
  });
  const balances: Gauge<'account'> = new Gauge({
    name: 'anwansi_account_tokens',
    help: 'Balances of the accounts in the setting metrics.accounts.',
    labelNames: ['account'],
    registers,
    collect: () => {
      const cursor = new StateCursor(node.state().final.map);
      for (const [account, key] of accounts.map((one) => one.split('=')))
        balances.set({ account: account! }, Number(cursor.tokens(unhex(key!)!)));
    },
  });
}

async function waitingOrderCount(node: AnwansiNode): Promise<number> {
  const cursor = new StateCursor(node.state().final.map);
  let count = 0;
  for (const { address } of node.tables.list()) {
    count += orderStore(cursor, address).count().get() ?? 0;
    if (isSliceOver()) await nextSlice();
  }
  return count;
}

async function stallsOf(node: AnwansiNode): Promise<readonly string[]> {
  const ledger = finalLedger(node);
  const stalls: string[] = [];
  for (const { address } of node.tables.list()) {
    const stall = scheduleOf(ledger, address) && scheduleView(ledger, address)?.stall;
    if (stall) stalls.push(stall);
    if (isSliceOver()) await nextSlice();
  }
  return stalls;
}

export type OrderCounter = {
  readonly heard: ApiLog;
  readonly follow: (event: NodeEvent) => void;
};

/** Counts the orders of the whole network, and times those that were submitted to this node. */
export function countOrders(registry: Registry): OrderCounter {
  const registers = [registry];
  const finished = new Counter({
    name: 'anwansi_table_orders_finished_total',
    help: 'Orders that have ended. A client sends one that was too_large again in another form.',
    labelNames: ['outcome'],
    registers,
  });
  // A series that starts at 1 would hide its first increase.
  for (const outcome of outcomes) finished.inc({ outcome }, 0);
  const latency = new Histogram({
    name: 'anwansi_table_write_seconds',
    help: 'Time from the arrival of an order at this node until its outcome is final.',
    buckets: [0.1, 0.25, 0.5, 1, 2, 3, 5, 10, 20, 60, 300],
    registers,
  });
  const arrivals = recent<number>(timedOrderCountMax);
  return {
    heard: (event) => {
      if (event.kind === 'order' && arrivals.get(event.order) === undefined)
        arrivals.set(event.order, performance.now() - event.ms);
    },
    follow: (final) => {
      if (final.kind !== 'final') return;
      const cursor = new StateCursor(final.chain.map);
      for (const event of final.events?.flat() ?? []) {
        if (event.kind !== 'order-ended') continue;
        // While a node catches up, a later block of the same step may have removed the outcome.
        const entry = orderStore(cursor, event.table).order(event).get();
        if (entry?.kind === 'ended') finished.inc({ outcome: outcomeOf(entry) });
        const arrivedMs = arrivals.get(orderName(event));
        if (arrivedMs !== undefined) latency.observe((performance.now() - arrivedMs) / 1_000);
      }
    },
  };
}

function outcomeOf({ record: { outcome } }: EndedOrder): (typeof outcomes)[number] {
  if (outcome.kind === 'done') return 'done';
  return outcome.failure.code === notSmallCode ? 'too_large' : 'failed';
}
