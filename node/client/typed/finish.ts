/**
 * Waits for the finish of a scan on a network, and proves its outcome.
 *
 * The row of the request disappears in the version of its finish, which is the first call of a due order. The
 * ledger keeps the last due orders like those of any writer. The node is believed about where to look, and about
 * what the schedule waits for, but the outcome comes from a proof.
 */
import { unhex } from '../../../protocol/bytes.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import {
  type OrderStore,
  orderKeys,
  orderStore,
} from '../../../protocol/ledger/tables/order-store.ts';
import { emptyMap, mapUpdate } from '../../../protocol/merkle/map.ts';
import { outcomesRootOf } from '../../../protocol/table/encoding/orders.ts';
import { schedulePrefixes, scheduleWriter } from '../../../protocol/table/encoding/schedule.ts';
import { timeOfId } from '../../api-schema/schedule-views.ts';
import { poll } from '../../base/async.ts';
import { retryWhileDown } from '../http/retry.ts';
import { withinDeadline } from '../tables/batches/apply.ts';
import type { WriteDeadline } from '../tables/order/deadline.ts';
import { proveOutcome } from '../tables/read/outcome-proof.ts';
import { type AuditedOrder, provedOutcome, provedRow, wrongAnswer } from '../tables/read/read.ts';
import { fromAnyNode } from '../tables/recency.ts';
import type { TableSession } from '../tables/session.ts';
import { stallText } from '../tables/text.ts';
import type { SentCall, StartedScan } from './access.ts';
import { scanGone } from './errors.ts';

/** `receipt` is that of the due order. */
type ProvedFinish = SentCall & { readonly receipt: Uint8Array };

/** The pause between two checks grows by a step each time, in milliseconds. */
const pauseMs = { step: 25, most: 500 } as const;
/** Chain time can step back when an epoch ends, so a finish can be a little older than its id. */
const clockStepMsMax = 60_000;

/** @throws TableError TABLE_SCAN_GONE, TABLE_WRITE_TIMEOUT */
export function awaitFinish(
  session: TableSession,
  table: Uint8Array,
  scan: StartedScan,
  deadline: WriteDeadline,
): Promise<ProvedFinish> {
  return withinDeadline(session, deadline, (timed) => {
    const { signal, retryPolicy } = timed;
    const check = async (): Promise<ProvedFinish | undefined> =>
      (await isRequested(timed, table, scan))
        ? undefined
        : fromAnyNode(timed, (one) => findFinish(one, table, scan.id));
    return poll(() => retryWhileDown(check, { ...retryPolicy, signal }), {
      intervalMs: (checks) => Math.min(checks * pauseMs.step, pauseMs.most),
      signal,
    });
  });
}

/** Also tells the user if the request waits for something that only a person can provide. */
async function isRequested(
  session: TableSession,
  table: Uint8Array,
  { id, version }: StartedScan,
): Promise<boolean> {
  const key = schedulePrefixes.scans + id;
  if ((await provedRow(session, table, key, { minVersion: version })).text === null) return false;
  const stall = stallText(await session.ask.table(table));
  if (stall !== null) session.advise?.(`the scan ${id} has not finished: ${stall}`);
  return true;
}

/** A store with one entry of the state, as the node reports it. */
async function reportedStore(
  { node, signal }: TableSession,
  table: Uint8Array,
  key: Uint8Array,
): Promise<OrderStore> {
  const { value } = await node.state(key, { signal });
  const entries = value === null ? [] : [{ key, value: unhex(value)! }];
  return orderStore(new StateCursor(mapUpdate(emptyMap, entries)), table);
}

/** The due orders that the ledger still keeps, newest first. */
async function* endedDueOrders(
  session: TableSession,
  table: Uint8Array,
): AsyncGenerator<AuditedOrder> {
  const writer = scheduleWriter;
  const kept = (await reportedStore(session, table, orderKeys.kept(table, writer))).kept(writer);
  let laterTag: bigint | null = null;
  for (let number = (kept.get()?.next ?? 0) - 1; number >= 0; number--) {
    const store = await reportedStore(session, table, orderKeys.outcome(table, writer, number));
    const tag = store.outcome(writer, number).get()?.tag;
    if (tag === undefined) return;
    if (laterTag !== null && tag >= laterTag) throw wrongAnswer('due orders that are out of order');
    laterTag = tag;
    const receipt = await session.ask.order(table, writer, `${tag}`, 0);
    yield provedOutcome({ ...session, account: writer }, table, `${tag}`, receipt);
  }
}

async function findFinish(
  session: TableSession,
  table: Uint8Array,
  id: string,
): Promise<ProvedFinish> {
  for await (const { record, order, receipt } of endedDueOrders(session, table)) {
    if (record.timeMs < timeOfId(id) - clockStepMsMax) break;
    if (outcomesRootOf(order) === null) continue;
    const { message, proof, version, reply, refusal, cause } = await proveOutcome(
      session,
      table,
      receipt,
      1,
    );
    // A scheduled call can have any message, but it always has the field `scheduled`.
    const { scanned, scheduled } = Object(message);
    if (scanned?.id === id && scheduled === undefined)
      return { version, reply, refusal, cause, source: null, receipt, prove: async () => proof };
  }
  throw scanGone(id);
}
