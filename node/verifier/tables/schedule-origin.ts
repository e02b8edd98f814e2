/** Says why a table has called its own program: a scheduled call, the finish of a scan, or a repetition of one. */
import { hex } from '../../../protocol/bytes.ts';
import { parseJson } from '../../../protocol/json.ts';
import { scheduleWriter } from '../../../protocol/table/encoding/schedule.ts';

/** What the ledger tells the finish of a scan. It has either `totals` or a `failure`. */
export type ScanOfFinish = {
  readonly version: number;
  readonly timeMs: number;
  /** Whole numbers as strings, by their kind (`sum`, `min` or `max`) and their name. */
  readonly totals?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  readonly failure?: { readonly cause: string; readonly reason: string };
};

/**
 * Only the scan of a `finish` comes from the ledger. A `repetition` is a scheduled call that has the message of a
 * finish. That message was a row, which the program or an edit could have written with any totals.
 */
export type ScheduleOrigin =
  | { readonly kind: 'call' | 'repetition'; readonly id: string }
  | ({ readonly kind: 'finish'; readonly id: string } & ScanOfFinish);

/** @param key - An account, in hexadecimal. */
export const isSchedule = (key: string): boolean => key === hex(scheduleWriter);
export const scheduleText = 'the schedule';

/**
 * Null for any other writer, who can send the same fields.
 * @param message - As JSON.
 * @see spec/protocol/schedule.md SC5
 */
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
