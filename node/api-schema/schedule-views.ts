/** The rows of a table's schedule, as the API and the typed client show them. */
import { z } from '@hono/zod-openapi';
import { timeMsMax } from '../../protocol/params.ts';
import type { KeyedValue } from '../definition/list.ts';

/** A call that waits for its time, or a scan that has been requested and has not finished. */
export type PlannedCall = {
  readonly id: string;
  readonly operation: string;
  readonly input: unknown;
  /** The chain time from which it can run. */
  readonly atMs: number;
};

/** A scheduled call or a finish that had no effect. */
export type FailureRecord = PlannedCall & { readonly cause: string; readonly reason: string };

/** The time at the start of an id. @see spec/protocol/schedule.md SC2 */
export function timeOfId(id: string): number {
  return Math.min(Number(/^\d{16}/.exec(id)?.[0] ?? 0), timeMsMax);
}

/** An edit can store any value in these rows. */
const textOf = (value: unknown): string => (typeof value === 'string' ? value : '');

export function plannedCallOf({ key, value }: KeyedValue): PlannedCall {
  const id = key.slice(key.indexOf('/') + 1);
  const { key: operation, message } = Object(value);
  return { id, operation: textOf(operation), input: message?.input ?? null, atMs: timeOfId(id) };
}

export function failureRecordOf(row: KeyedValue): FailureRecord {
  const { cause, reason } = Object(row.value);
  return { ...plannedCallOf(row), cause: textOf(cause), reason: textOf(reason) };
}

export const listedCallCountMax = 5;

const plannedSchema = z.object({
  id: z.string(),
  operation: z.string(),
  input: z.unknown(),
  atMs: z.number().int().min(0).max(timeMsMax),
});
const listOf = <Item extends z.ZodType>(item: Item) =>
  z.object({ count: z.number().int().min(0), first: z.array(item).max(listedCallCountMax) });

export const scheduleRowsSchema = z
  .object({
    calls: listOf(plannedSchema),
    scans: listOf(plannedSchema),
    failures: listOf(plannedSchema.extend({ cause: z.string(), reason: z.string() })),
  })
  .openapi('ScheduleRows');
export type ScheduleRowsView = z.infer<typeof scheduleRowsSchema>;
