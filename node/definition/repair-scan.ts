/**
 * The built-in scan of `$migrate`, with which any owner can end a deployment, and which stops no writer.
 *
 * It shows that `$migrate` would change no row of its version. This program keeps that true, and the network
 * starts the scan again after an edit or another program. So its finish can mark all indexes as complete.
 */
import { indexStatePrefix, sortText } from './keys.ts';
import { finishRepairs, repairRows } from './repair.ts';
import type { PlainContext, PlainRows, RunningCall } from './runtime.ts';
import { isCallId, scansPrefix } from './schedule-rows.ts';
import type { DataDeclaration } from './types.ts';

/** Whether some work would change a row whose key passes a test. It changes none. */
function wouldWrite(call: RunningCall, work: () => void, counts = (_: string) => true): boolean {
  const { rows, runtime } = call;
  let hasWritten = false;
  const set: PlainRows['set'] = (key, value) => {
    hasWritten ||= counts(key) && runtime.storedText(value) !== runtime.rowText(key);
  };
  call.rows = { get: rows.get, range: rows.range, set };
  work();
  call.rows = rows;
  return hasWritten;
}

/** Refuses the call if a row of the slice needs a repair. */
function checkSlice(
  call: RunningCall,
  data: DataDeclaration,
  lines: readonly [key: string][],
): void {
  const keys = lines.map(([key]) => key);
  const isRow = (key: string): boolean => !key.startsWith(indexStatePrefix);
  if (wouldWrite(call, () => repairRows(call, data, keys), isRow))
    call.refuse('index-incomplete', 'a row needs a repair');
}

/** With `true`, replies with the id of a new scan, or with null if it cannot or need not run. An id cancels that scan. */
export function requestRepairScan(
  call: RunningCall,
  data: DataDeclaration,
  scan: unknown,
  { owners, from }: PlainContext,
): unknown {
  const { rows, runtime, timeMs } = call;
  if (!owners.includes(from.writer) || runtime.isSealed())
    call.refuse('not-allowed', 'this needs an owner of a table that is not sealed');
  if (!runtime.openSchedule()) return null;
  if (scan === true) {
    // The table pays for the scan, so an owner cannot start one at any time.
    if (!wouldWrite(call, () => finishRepairs(call, data))) return null;
    const id = `${sortText(timeMs)} ${'0'.repeat(16)}`;
    rows.set(scansPrefix + id, { key: '$migrate', message: {}, ranges: null });
    return { scan: id };
  }
  if (!isCallId(scan) || Object(rows.get(scansPrefix + scan)).key !== '$migrate')
    call.refuse('no-row', 'no scan of $migrate has this id');
  rows.set(scansPrefix + scan, null);
  return null;
}

/** Runs a slice, which has no totals, or the finish, which replies whether the deployment has ended. */
export function runRepairScan(call: RunningCall, data: DataDeclaration, message: unknown): object {
  const { rows, scanned, scheduled } = Object(message);
  // Only an edit can schedule this, and it could make up the result.
  if (scheduled !== undefined) call.refuse('not-allowed', 'this scan cannot be repeated');
  if (scanned === undefined) {
    checkSlice(call, data, rows);
    return {};
  }
  if (scanned.failure === undefined) finishRepairs(call, data);
  return { reply: scanned.failure === undefined };
}
