/**
 * Issues certificates from a day's readings. A step sees only one row, so this takes three rounds:
 *
 * 1. The meter checks the utility and the day, and computes the energy. This is nearly all of the work.
 * 2. A copy of the regulator's setting deducts the grid's loss.
 * 3. The certificate's row is created.
 */
import { plausibleWh, readingCount } from './energy.ts';
import {
  type Certificate,
  certificateKey,
  dayMs,
  fieldsOf,
  isDay,
  isWhole,
  type Meter,
  type Setting,
  settingKeys,
} from './rows.ts';

/** What one row sends to the next. */
type Claim = { holder: string; id: string; wh: number };

export function step(row: unknown, message: unknown, context: Step): unknown {
  // Any writer can send anything to any row in round 1. Later messages come from this program.
  if (context.round === 1) return report(row, message, context);
  const claim = message as Claim;
  if (context.round === 2) return deductLoss(row as Setting | null, claim, context);
  return { wh: claim.wh } satisfies Certificate;
}

function report(row: unknown, message: unknown, { key, from, timeMs, send, refuse }: Step): Meter {
  if (!key.startsWith('meter:') || row === null) return refuse('expected a registered meter');
  const meter = row as Meter;
  if (from.writer !== meter.utility) return refuse('the meter belongs to another utility');
  const { day, readings } = fieldsOf(message);
  if (!isDay(day) || Date.parse(day) + dayMs > timeMs) return refuse('expected a day that has ended, as YYYY-MM-DD');
  if (day <= meter.lastDay) return refuse(`the meter has reported up to ${meter.lastDay}`);
  if (!areReadings(readings)) return refuse(`expected ${readingCount} readings in whole watt-hours`);

  const wh = plausibleWh(readings, day, meter);
  const id = `${day}.${key.slice('meter:'.length)}`;
  send(settingKeyOf(key), { holder: meter.holder, id, wh } satisfies Claim);
  return { ...meter, lastDay: day };
}

function deductLoss(setting: Setting | null, claim: Claim, { send }: Step): Setting | null {
  const wh = Math.floor((claim.wh * (100 - (setting?.lossPercent ?? 0))) / 100);
  if (wh > 0) send(certificateKey(claim.holder, claim.id), { ...claim, wh });
  return setting;
}

/** Spreads the meters evenly over the copies. */
function settingKeyOf(meterKey: string): string {
  let hash = 0;
  for (const letter of meterKey) hash = (hash * 31 + letter.charCodeAt(0)) % 65_521;
  return settingKeys[hash % settingKeys.length]!;
}

const areReadings = (value: unknown): value is number[] =>
  Array.isArray(value) && value.length === readingCount && value.every((wh) => isWhole(wh, 0, 1e9));
