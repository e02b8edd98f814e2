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

/** Refuses the call if a row of the slice needs a repair. */
function checkSlice(
  call: RunningCall,
  data: DataDeclaration,
  lines: readonly (readonly [key: string])[],
): void {
  const { rows, runtime } = call;
  const set: PlainRows['set'] = (key, value) => {
    if (!key.startsWith(indexStatePrefix) && runtime.storedText(value) !== runtime.rowText(key))
      call.refuse('index-incomplete', `${key} needs a repair`);
  };
  call.rows = { get: rows.get, range: rows.range, set };
  repairRows(
    call,
    data,
    lines.map(([key]) => key),
  );
}

/** With `true`, replies with the id of a new scan, or with null under earlier rules. An id cancels that scan. */
export function requestRepairScan(
  call: RunningCall,
  scan: unknown,
  { owners, from }: PlainContext,
): unknown {
  const { rows, runtime, timeMs } = call;
  if (!owners.includes(from.writer)) call.refuse('not-allowed', 'only an owner can use this scan');
  if (!runtime.openSchedule()) return null;
  if (scan === true) {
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
