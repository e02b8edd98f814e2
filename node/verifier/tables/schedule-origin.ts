/** Says why a table has called its own program: a scheduled call, the finish of a scan, or a repetition of one. */
import { hex } from '../../../protocol/bytes.ts';
import { parseJson } from '../../../protocol/json.ts';
import { scheduleWriter } from '../../../protocol/table/encoding/schedule.ts';

/** Only the totals of a `finish` come from the ledger. Those of a `repetition` were a row, which could have any. */
export type ScheduleOrigin = {
  readonly kind: 'call' | 'finish' | 'repetition';
  readonly id: string;
  /** The other fields are those of a finish. A total is a string, under its kind and its name. */
  readonly version?: number;
  readonly timeMs?: number;
  readonly totals?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  readonly failure?: { readonly cause: string; readonly reason: string };
};

/** @param key - An account, in hexadecimal. */
export const isSchedule = (key: string): boolean => key === hex(scheduleWriter);
export const scheduleText = 'the schedule';

/** Null for any other writer, who can send the same JSON. @see spec/protocol/schedule.md SC5 */
export function scheduleOrigin(writer: string, message: string): ScheduleOrigin | null {
  if (!isSchedule(writer)) return null;
  const { scheduled: id, scanned } = Object(parseJson(message));
  if (id !== undefined) return { kind: scanned === undefined ? 'call' : 'repetition', id };
  return scanned === undefined ? null : { ...scanned, kind: 'finish' };
}

export function originText(origin: ScheduleOrigin): string {
  if (origin.kind === 'finish') return `the finish of a scan of version ${origin.version}`;
  return origin.kind === 'call' ? 'a scheduled call' : 'a scheduled call that repeats a finish';
}
