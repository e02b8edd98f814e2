/** The energy that a solar plant can plausibly have produced on one day. */
import type { Meter } from './rows.ts';

/** One reading for each quarter of an hour, in watt-hours, from midnight in the plant's solar time. */
export const readingCount = 96;

const degree = Math.PI / 180;

export function plausibleWh(readings: number[], day: string, { latitude, watts }: Meter): number {
  const daysSinceNewYear = (Date.parse(day) - Date.parse(`${day.slice(0, 4)}-01-01`)) / 86_400_000;
  const declination = -23.44 * degree * Math.cos((2 * Math.PI * (daysSinceNewYear + 10)) / 365);
  let total = 0;
  for (let quarter = 0; quarter < readingCount; quarter++) {
    let clearSkyWh = 0;
    // Three samples, each in the middle of five minutes.
    for (const minute of [2.5, 7.5, 12.5])
      clearSkyWh += (watts * sunlight(quarter / 4 + minute / 60, latitude * degree, declination)) / 12;
    total += Math.min(despiked(readings, quarter), Math.floor(clearSkyWh));
  }
  return total;
}

/** A Hampel filter: a reading that is far from its neighbors is replaced by their median. */
function despiked(readings: number[], quarter: number): number {
  const neighbors = readings.slice(Math.max(0, quarter - 3), quarter + 4);
  const typical = median(neighbors);
  const deviation = median(neighbors.map((wh) => Math.abs(wh - typical)));
  const reading = readings[quarter]!;
  return Math.abs(reading - typical) > 4.5 * deviation ? typical : reading;
}

const median = (values: number[]) => values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)]!;

/** The light on level ground under a clear sky (Meinel's model), as a share of a panel's rated 1 kW/m². */
function sunlight(hour: number, latitude: number, declination: number): number {
  const hourAngle = (hour - 12) * 15 * degree;
  const sineOfElevation =
    Math.sin(latitude) * Math.sin(declination) + Math.cos(latitude) * Math.cos(declination) * Math.cos(hourAngle);
  if (sineOfElevation <= 0) return 0;
  const airMass = 1 / sineOfElevation;
  // Scattered light adds a tenth.
  return 1.1 * 1.353 * 0.7 ** (airMass ** 0.678) * sineOfElevation;
}
