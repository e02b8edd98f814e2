/** Reports a table's schedule: what the ledger knows about it, and its first rows. */
import { hex } from '../../../protocol/bytes.ts';
import { parseJson } from '../../../protocol/json.ts';
import type { LedgerRules } from '../../../protocol/ledger/chain.ts';
import { machineLedger } from '../../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { balanceNeeded } from '../../../protocol/ledger/tables/schedule.ts';
import { emptySchedule, scheduleOf } from '../../../protocol/ledger/tables/schedule-store.ts';
import { separatorOf, type TableHead, tableStore } from '../../../protocol/ledger/tables/store.ts';
import type { TaskLedger } from '../../../protocol/ledger/tasks/store.ts';
import { schedulePrefixes } from '../../../protocol/table/encoding/schedule.ts';
import { rangeSpan } from '../../../protocol/table/trie/path.ts';
import { grains, spanQuery } from '../../../protocol/table/trie/view.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import {
  failureRecordOf,
  listedCallCountMax,
  plannedCallOf,
} from '../../api-schema/schedule-views.ts';
import type { ScheduleView } from '../../api-schema/table-views.ts';
import type { KeyedValue } from '../../definition/list.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import type { ApiDeps } from './dependencies.ts';
import { json, type Route, route } from './route.ts';
import { tableAt, unknown } from './table-pages.ts';
import { provided } from './table-trie.ts';

/** One failure can be chance, such as a change of seats. */
const stalledFailureCount = 2;

/** Whether the table can schedule calls, and therefore has a balance. */
export function canSchedule({ features }: LedgerRules, head: TableHead): boolean {
  return features.schedule && !head.isDeleted && separatorOf(head) === '/';
}

export function finalLedger(node: AnwansiNode): TaskLedger {
  const { final, rules } = node.state();
  return machineLedger(new StateCursor(final.map), final.header, rules.ledger);
}

/** Undefined unless the table can schedule calls. @see spec/protocol/schedule.md SC11 */
export function scheduleView(ledger: TaskLedger, table: Uint8Array): ScheduleView | undefined {
  const head = tableStore(ledger.cursor).head(table).get();
  if (head === null || !canSchedule(ledger.rules, head)) return undefined;
  const entry = scheduleOf(ledger, table) ?? emptySchedule;
  const { dueMs, scan, tag, failedOrders } = entry;
  const balance = ledger.cursor.tokens(table);
  const needs = balanceNeeded(ledger, table, entry);
  const needed = needs.scan ?? needs.calls;
  const hasWork =
    needs.scan !== null || scan?.result != null || (dueMs ?? Infinity) <= ledger.timeMs;
  const stalls = [
    ['program', hasWork && head.program === null],
    // A due order that is queued has already taken its budget from the balance.
    ['tokens', hasWork && tag === null && balance < needed],
    ['failures', failedOrders >= stalledFailureCount],
  ] as const;
  return {
    balance: `${balance}`,
    needed: `${needed}`,
    dueMs,
    scan: scan && { version: scan.version, job: hex(scan.job), ended: scan.result !== null },
    stall: stalls.find(([, holds]) => holds)?.[0] ?? null,
  };
}

export function scheduleRoute({ node }: ApiDeps): Route {
  return route(routes.tableSchedule, async ({ params: { address }, request }) => {
    const { table, head } = tableAt(node, address);
    if (!canSchedule(node.state().rules.ledger, head))
      unknown(`no schedule in the table at ${address}`);
    const rowsOf = async <Call>(prefix: string, callOf: (row: KeyedValue) => Call) => {
      const span = rangeSpan(prefix, prefix, '/');
      const all = spanQuery(grains.whole, span);
      const first = spanQuery(grains.rows, span, listedCallCountMax);
      const asked = { table, root: head.root, queries: [all, first] };
      const view = await provided(asked, node.tables.openTrie(asked, request.signal));
      const rows = view.pieces(first).map(({ line }) => parseJson(line!) as [string, unknown]);
      return {
        count: view.pieces(all).reduce((sum, piece) => sum + piece.rows, 0),
        first: rows.map(([key, value]) => callOf({ key, value })),
      };
    };
    return json({
      calls: await rowsOf(schedulePrefixes.calls, plannedCallOf),
      scans: await rowsOf(schedulePrefixes.scans, plannedCallOf),
      failures: await rowsOf(schedulePrefixes.failures, failureRecordOf),
    });
  });
}
