/** The job of a scan: orders it, and keeps its result for the table's next due order. */
import { mark } from '../../assert.ts';
import { minBigInt } from '../../big-integers.ts';
import { sameBytes } from '../../bytes.ts';
import { builtInAddress } from '../../crypto/built-in-addresses.ts';
import { jobId } from '../../job/job.ts';
import {
  decodeScanValue,
  failedScanResult,
  scanResultOf,
  unavailableCause,
} from '../../table/schedule/totals.ts';
import type { BlockContext } from '../context.ts';
import type { JobRecord } from '../job-record.ts';
import { chooseCertifiedLanes } from '../jobs/certified-draw.ts';
import { openJob } from '../jobs/order.ts';
import type { ScanTask, TaskLedger } from '../tasks/store.ts';
import { dropTask } from './job-slots.ts';
import { wakeTable } from './lifecycle.ts';
import { stallReasons } from './order-outcomes.ts';
import {
  type ScheduleEntry,
  scheduleOf,
  schedulePlace,
  tableLossExponent,
} from './schedule-store.ts';
import { tableStore } from './store.ts';
import { scanEscrow } from './task.ts';

/** A scan whose job fails this often in a row ends, so that it does not hold up the next one forever. */
const attemptCountMax = 3;

/** The table's entry; null if it has dropped this scan. */
function entryOfScan(ledger: TaskLedger, { table, job }: ScanTask): ScheduleEntry | null {
  const entry = scheduleOf(ledger, table);
  return entry?.scan != null && sameBytes(entry.scan.job, jobId(job)) ? entry : null;
}

export function orderScan(ledger: TaskLedger, block: BlockContext, task: ScanTask): void {
  const { cursor, rules } = ledger;
  const { job, table } = task;
  const entry = entryOfScan(ledger, task);
  const escrow = scanEscrow(ledger, task.slices);
  if (entry === null || cursor.tokens(table) < escrow) {
    dropTask(ledger, jobId(job));
    if (entry !== null) schedulePlace(cursor, table).set({ ...entry, scan: null });
    wakeTable(ledger, table);
    return;
  }
  const lossExponent = tableLossExponent(ledger, table, tableStore(cursor).head(table).existing());
  ledger.credit(table, -escrow);
  cursor.events.push({ kind: 'scan-job', table, version: entry.scan!.version, job: jobId(job) });
  const terms = { tier: 'scan', spare: 0, escrow, submitter: table, lossExponent } as const;
  openJob(cursor, job, block, block.parent, terms);
  chooseCertifiedLanes(cursor, jobId(job), false, rules);
}

/**
 * Charges the table for the lanes without a result, if it can have caused that. Otherwise its owner could keep the
 * seats busy for free. Nobody earns these tokens, so seats gain nothing by stalling.
 * @see spec/protocol/schedule.md SC20
 */
export function chargeFailedScan(ledger: TaskLedger, task: ScanTask, record: JobRecord): void {
  if (!stallReasons.includes(record.reason) && entryOfScan(ledger, task) !== null) return;
  const { lanes, items, fuelItem, fee, plan } = record;
  let lostItems = 0;
  for (let item = 0; item < items && lanes.length > 0; item++)
    if (lanes[item % lanes.length]!.claim === null) lostItems++;
  if (lostItems === 0) return;
  mark('SC20');
  const lost = { items: lostItems, fuelItem, fee, seats: plan!.perLane };
  const tokens = minBigInt(ledger.rules.contracts.escrow(lost), ledger.cursor.tokens(task.table));
  ledger.credit(task.table, -tokens);
  ledger.credit(builtInAddress('null'), tokens);
}

/**
 * The caller has dropped the task.
 * @param value - The merge of the lanes' values; null if the job has failed for `reason`.
 * @see spec/protocol/schedule.md SC18
 */
export function endScan(
  ledger: TaskLedger,
  task: ScanTask,
  value: Uint8Array | null,
  reason: string,
): void {
  mark('SC18');
  const entry = entryOfScan(ledger, task);
  if (entry !== null) {
    const failedScans = entry.failedScans + 1;
    const isRepeated = value === null && failedScans < attemptCountMax;
    const result =
      value === null
        ? failedScanResult({ cause: unavailableCause, reason })
        : scanResultOf(decodeScanValue(value));
    schedulePlace(ledger.cursor, task.table).set(
      isRepeated
        ? { ...entry, failedScans, scan: null }
        : { ...entry, failedScans: 0, scan: { ...entry.scan!, result } },
    );
  }
  wakeTable(ledger, task.table);
}
