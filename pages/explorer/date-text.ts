/** Formats a time in a way that can be pasted into a command. */

/** The time on the reader's clock with its offset: `2027-01-01 07:20:36 +09:00`. */
export function dateText(ms: number): string {
  const minutes = -Math.round(new Date(ms).getTimezoneOffset());
  const local = new Date(ms + minutes * 60_000).toISOString().slice(0, 19).replace('T', ' ');
  const offset = new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16);
  return `${local} ${minutes === 0 ? 'UTC' : (minutes > 0 ? '+' : '-') + offset}`;
}
