/** The methods of `$schedule`: lists of a table's scheduled calls and failures, and what an owner can do about a failure. */

import { idleKey, schedulePrefixes } from '../../../protocol/table/encoding/schedule.ts';
import {
  type FailureRecord,
  failureRecordOf,
  type PlannedCall,
  plannedCallOf,
} from '../../api-schema/schedule-views.ts';
import { fromStored } from '../../definition/bigints.ts';
import { checkFields, demand } from '../../definition/checks.ts';
import type { KeyedValue } from '../../definition/list.ts';
import { placesOf } from '../../definition/shapes.ts';
import type { TableDefinition } from '../../definition/types.ts';
import type { WriteDeadline } from '../tables/order/deadline.ts';
import type { ReadPoint, TableAccess, TableReadOptions } from './access.ts';
import { beforeWrite, sendBuiltIn, takingAtMost } from './calls.ts';
import { openForRead, readRows } from './reads.ts';

const pageCallCount = 100;

type ScheduleListOptions = TableReadOptions & { readonly after?: string | null | undefined };

/** Up to 100 calls in the order of their times. Pass `next` as `after` to get the following ones. */
type SchedulePage<Call> = ReadPoint & { readonly calls: Call[]; readonly next: string | null };

/** The schedule of a table, from rules 8. */
export type ScheduleClient = {
  /** The calls that are waiting, and the scans that have not finished. */
  readonly list: (options?: ScheduleListOptions) => Promise<SchedulePage<PlannedCall>>;
  readonly failures: (options?: ScheduleListOptions) => Promise<SchedulePage<FailureRecord>>;
  /** Schedules a failed call again. A finish gets the same totals, unless you set `rescan`. */
  readonly retry: (
    id: string,
    options?: WriteDeadline & { readonly rescan?: boolean | undefined },
  ) => Promise<void>;
  /** Removes the record of a failed call. */
  readonly dismiss: (id: string, options?: WriteDeadline) => Promise<void>;
};

async function pageOf<Call extends PlannedCall>(
  access: TableAccess,
  prefixes: readonly string[],
  callOf: (row: KeyedValue) => Call,
  options: ScheduleListOptions = {},
): Promise<SchedulePage<Call>> {
  checkFields('a list', options, ['after', 'at', 'maxAgeMs', 'minVersion', 'signal']);
  const { after = null, ...recency } = options;
  demand(after === null || typeof after === 'string', '"after" must be the "next" of a page');
  const opened = await openForRead(access, recency);
  // A range begins with the row of `after`, and one further row shows whether there are more.
  const limit = pageCallCount + 2;
  const ranges = prefixes.map((prefix) => ({ prefix, from: prefix + (after ?? ''), limit }));
  const rows = (await readRows(opened, ranges)).flat() as KeyedValue[];
  const found = rows.map(callOf).filter(({ id }) => id !== after);
  const calls = found.sort((a, b) => (a.id < b.id ? -1 : 1)).slice(0, pageCallCount);
  const next = found.length > calls.length ? calls.at(-1)!.id : null;
  return { calls, next, version: opened.version, timeMs: opened.timeMs };
}

export function scheduleClient(
  access: TableAccess,
  operations: TableDefinition['operations'],
): ScheduleClient {
  const withBigints = <Call extends PlannedCall>(call: Call): Call => ({
    ...call,
    input: fromStored(call.input, placesOf(operations[call.operation]?.input)),
  });
  const { calls, scans, failures } = schedulePrefixes;
  const decide = (name: 'retry' | 'dismiss', fields: readonly string[]): ScheduleClient['retry'] =>
    takingAtMost(2, name, async (id, options = {}) => {
      await beforeWrite(() => {
        checkFields(name, options, [...fields, 'timeoutMs', 'signal']);
        demand(typeof id === 'string', `${name} takes the id of a failed call`);
      });
      const { rescan, ...deadline } = options;
      const message = { [name]: id, ...(rescan && { rescan }) };
      await sendBuiltIn(access, { key: idleKey, message }, deadline);
    });
  return {
    list: takingAtMost(1, 'list', (options) =>
      pageOf(access, [calls, scans], (row) => withBigints(plannedCallOf(row)), options),
    ),
    failures: takingAtMost(1, 'failures', (options) =>
      pageOf(access, [failures], (row) => withBigints(failureRecordOf(row)), options),
    ),
    retry: decide('retry', ['rescan']),
    dismiss: decide('dismiss', []),
  };
}
