/** The time at which the clock of a command or script starts, in seconds since 1970. */
import { instantMs } from '../../base/printed-values.ts';

/** For a job that has no time of its own. */
export const defaultTime = 1;
/** The end of the year 2199. Many programs count nanoseconds in 63 bits, which end in 2262. */
export const timeMax = 7_258_118_399;
export const daySeconds = 86_400;

/** Reads a date or time, which is in UTC unless it has an offset; null if it is invalid. */
export function parseTime(text: string): number | null {
  const ms = instantMs(text, 'UTC');
  return ms !== null && ms >= 0 && ms < (timeMax + 1) * 1_000 ? Math.floor(ms / 1_000) : null;
}

export function timeText(time: number): string {
  return new Date(time * 1_000).toISOString().replace('.000', '');
}
