/** The time at which the clock of a command or script starts, in seconds since 1970. */

/** For a job that has no time of its own. */
export const defaultTime = 1;
/** The end of the year 2199. Many programs count nanoseconds in 63 bits, which end in 2262. */
export const timeMax = 7_258_118_399;
export const daySeconds = 86_400;

/** Reads an ISO 8601 date or time, which is in UTC unless it has an offset; null if it is invalid. */
export function parseTime(text: string): number | null {
  const [, day, clock = '00:00', zone = 'Z'] =
    /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[-+]\d\d:\d\d)?)?$/.exec(text) ??
    [];
  const time = Math.floor(Date.parse(`${day}T${clock}${zone}`) / 1_000);
  if (day === undefined || !(time >= 0 && time <= timeMax)) return null;
  // Date turns February 30 into a day in March.
  return new Date(day).toISOString().startsWith(day) ? time : null;
}

export function timeText(time: number): string {
  return new Date(time * 1_000).toISOString().replace('.000', '');
}
