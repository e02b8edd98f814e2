/**
 * Reads times, numbers and sizes in every form in which Anwansi or a mirror's database prints them.
 * Each function returns null for other text, and for an impossible value. `saved-text.ts` reads ids.
 */

/** `1234567` or `1,234,567`. */
export function wholeNumber(text: string): bigint | null {
  const digits = /^\s*(\d{1,20}|[1-9]\d{0,2}(?:,\d{3}){1,6})\s*$/.exec(text)?.[1];
  return digits === undefined ? null : BigInt(digits.replaceAll(',', ''));
}

/** A {@link wholeNumber} that a `number` holds exactly. */
export function safeNumber(text: string): number | null {
  const value = wholeNumber(text);
  return value !== null && value <= Number.MAX_SAFE_INTEGER ? Number(value) : null;
}

/** A number of bytes, which can have a unit: `2,048 bytes`, `1.5 MB`, `4 GiB`. */
export function byteCount(text: string): bigint | null {
  const [, whole = '', fraction = '', prefix, binary] =
    /^([\d,]+)(?:\.(\d{1,12}))? ?(?:bytes?|(?:([kMGT])(i)?)?B)?$/i.exec(text.trim()) ?? [];
  const count = wholeNumber(whole);
  if (count === null) return null;
  const power = prefix === undefined ? 0 : 1 + 'kmgt'.indexOf(prefix.toLowerCase());
  const scaled = BigInt(`${count}${fraction}`) * (binary ? 1_024n : 1_000n) ** BigInt(power);
  const scale = 10n ** BigInt(fraction.length);
  return scaled % scale === 0n ? scaled / scale : null;
}

/** Whether a text is meant as a time rather than a count, even if it is an invalid one. */
export function looksLikeTime(text: string): boolean {
  return /^(\d{4}-|\d{13}$)/.test(text.trim());
}

const timePattern =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d?:\d\d)(?:(:\d\d)(?:\.(\d+))?)? ?([^\d\s].*)?)?$/;

/**
 * Milliseconds since 1970, from ISO 8601, `2026-12-31 09:00:00 UTC`, PostgreSQL's
 * `2026-12-31 10:00:00.25+01`, or the 13 digits of a field such as `timeMs`.
 * @param defaultZone - Without one, a time needs a zone, or it would mean something else on each computer.
 */
export function instantMs(text: string, defaultZone?: 'UTC'): number | null {
  const trimmed = text.trim().toUpperCase();
  if (/^\d{13}$/.test(trimmed)) return Number(trimmed);
  const [, day, clock = '00:00', seconds = ':00', fraction = '', zone = defaultZone] =
    timePattern.exec(trimmed) ?? [];
  const offset = zone === undefined ? null : offsetMs(zone);
  if (day === undefined || offset === null) return null;
  const millis = fraction.padEnd(3, '0').slice(0, 3);
  const ms = Date.parse(`${day}T${clock.padStart(5, '0')}${seconds}.${millis}Z`);
  // Date refuses an impossible time of day, but turns February 30 into a day in March.
  const isPossible = !Number.isNaN(ms) && new Date(day).toISOString().startsWith(day);
  return isPossible ? ms - offset : null;
}

/** How far a zone is ahead of UTC. PostgreSQL omits minutes of zero, and some old offsets have seconds. */
function offsetMs(zone: string): number | null {
  if (/^(Z|UTC|GMT)$/.test(zone)) return 0;
  const [, sign, hours, minutes = '0', seconds = '0'] =
    /^(?:UTC|GMT)?([+-])([01]\d|2[0-3])(?::?([0-5]\d)(?::([0-5]\d))?)?$/.exec(zone) ?? [];
  if (sign === undefined) return null;
  const ms = 1_000 * (3_600 * Number(hours) + 60 * Number(minutes) + Number(seconds));
  return sign === '+' ? ms : -ms;
}
