/** The rows of the schedule, and the built-in transaction `$schedule`. Every program has this part. */
import { demand, hasOnly } from './checks.ts';
import type { PlainContext, RunningCall } from './runtime.ts';

/** As in protocol/table/encoding/schedule.ts. */
export const scheduleWriterHex = 'e965699e4aa6cbbdd370889f84109d07dad0772fd9e020318f00601f0ceb9bec';
export const callsPrefix = '_schedule/';
export const scansPrefix = '_scans/';
export const failuresPrefix = '_failed/';
const newIdsKey = '_newIds';

/** `left` bounds the calls that can follow without a pause, and `isSigned` says that a signed call began them. */
export type ScheduledMessage = { input?: unknown; left: number; isSigned?: true | undefined };

/** Anyone can make a signed call, and the table pays for what follows. */
export const followingCountMax = (isSigned: unknown): number => (isSigned ? 16 : 65_536);

export const isCallId = (id: unknown): id is string =>
  typeof id === 'string' && /^\d{16} [\da-f]{16}$/.test(id);

export function writeScheduleRow({ rows, runtime }: RunningCall, key: string, row: unknown): void {
  demand(runtime.openSchedule(), 'the schedule needs rules 8 and the separator /');
  rows.set(key, row);
}

/** What `newId` derives from in a scheduled call. Those run one after another, so a counter delays none. */
export function nextOrigin({ rows, timeMs }: RunningCall): unknown {
  const count = Number(rows.get(newIdsKey)) + 1;
  rows.set(newIdsKey, count);
  return [count, timeMs];
}

export function runScheduleKey(call: RunningCall, given: unknown, context: PlainContext): null {
  const { owners, from } = context;
  if (given === null) {
    // The network then notices the calls that an edit has written.
    call.runtime.openSchedule();
    return null;
  }
  if (from.writer === scheduleWriterHex) call.refuse('invalid-row', 'the call is malformed');
  const { retry, rescan = false, dismiss: id = retry } = Object(given);
  const fields = retry === undefined ? ['dismiss'] : ['retry', 'rescan'];
  if (!hasOnly(given, fields) || typeof id !== 'string' || typeof rescan !== 'boolean')
    call.refuse('invalid-input', 'the message must be { retry, rescan } or { dismiss }');
  if (!owners.includes(from.writer) || call.runtime.isSealed())
    call.refuse('not-allowed', 'this needs an owner of a table that is not sealed');
  if (retry === undefined && owners.length > 1)
    call.refuse('not-allowed', 'the owners of a shared table dismiss a call with an edit');
  const record = isCallId(id) ? call.rows.get(failuresPrefix + id) : null;
  if (record === null) call.refuse('no-row', 'no failed call has this id');
  writeScheduleRow(call, failuresPrefix + id, null);
  if (retry === undefined) return null;
  const { input, isSigned, scanned } = Object(record).message;
  const kept = rescan || scanned?.failure ? undefined : scanned;
  const message = { input, isSigned, left: followingCountMax(isSigned), scanned: kept };
  call.rows.set(callsPrefix + id, { key: Object(record).key, message });
  return null;
}
