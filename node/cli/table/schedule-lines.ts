/** The lines of `table status` about a table's schedule. */
import type { PlannedCall, ScheduleRowsView } from '../../api-schema/schedule-views.ts';
import type { ScheduleView, TableView } from '../../api-schema/table-views.ts';
import { cutText } from '../../base/text.ts';
import { howMany, stallText } from '../../client/tables/text.ts';

/** `--json` has the whole input. */
const shownLengthMax = 80;
const retryLine =
  '         an owner can run a failed call again, with `$schedule.retry(id)` of the typed client';

function callText({ id, operation, input }: PlannedCall): string {
  return `${cutText(`${operation} ${JSON.stringify(input)}`, shownLengthMax)}, id "${id}"`;
}

function scanText({ version, job, ended }: NonNullable<ScheduleView['scan']>): string {
  return `of version ${version} ${ended ? 'has ended, and waits for its finish' : 'is running'}, job ${job}`;
}

function rowLines({ calls, scans, failures }: ScheduleRowsView): readonly string[] {
  const counts = [
    howMany(calls.count, 'scheduled call'),
    howMany(scans.count, 'requested scan'),
    howMany(failures.count, 'failure'),
  ];
  if (calls.count + scans.count + failures.count === 0) return [];
  return [
    `schedule ${counts.join(', ')}`,
    ...calls.first.map((one) => `due      ${new Date(one.atMs).toISOString()}  ${callText(one)}`),
    ...scans.first.map((one) => `request  ${callText(one)}`),
    ...failures.first.map((one) => `failed   ${callText(one)}: ${one.cause}: ${one.reason}`),
    ...(failures.count > 0 ? [retryLine] : []),
  ];
}

/** Empty for a table that has neither a schedule nor a balance. */
export function scheduleLines(view: TableView, rows: ScheduleRowsView | null): readonly string[] {
  if (view.schedule === undefined) return [];
  const { balance, needed, dueMs, scan } = view.schedule;
  const stall = stallText(view);
  const lines = [
    ...(rows === null ? [] : rowLines(rows)),
    ...(scan === null ? [] : [`scan     ${scanText(scan)}`]),
    ...(stall === null ? [] : [`stalled  ${stall}`]),
  ];
  const need = dueMs === null ? '' : `; scheduled work needs at least ${needed}`;
  const isUnused = lines.length === 0 && dueMs === null && balance === '0';
  return isUnused ? [] : [`balance  ${balance} tokens${need}`, ...lines];
}
