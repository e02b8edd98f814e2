/**
 * The lifetime of transfer ids.
 *
 * The *horizon* is the earliest `createdMs` that a new transfer can have. Only rows from before the horizon
 * are deleted, and the horizon never moves back, so a deleted id is never accepted again.
 */
import { controlsTransfer } from './accounts.ts';
import type { IdSettings } from './rows.ts';
import { isObject, isTransfer, isWhole } from './validation.ts';

export const settingsKey = 'settings/ids';
/** No setting can exclude a younger transfer, which therefore need not read the setting. */
export const idLifeMsMin = 3_600_000;
const defaults: IdSettings = { idLifeMs: 90 * 86_400_000, createdMsMin: 0 };
const clockErrorMsMax = 86_400_000;

function horizonMs(db: Db, { timeMs, refuse }: Transaction): number {
  const row = db.get(settingsKey) ?? defaults;
  if (!isObject(row) || !isWhole(row.idLifeMs, idLifeMsMin) || !isWhole(row.createdMsMin))
    return refuse(`the row ${settingsKey} is not valid`);
  return Math.max(row.createdMsMin, timeMs - row.idLifeMs);
}

/** The settings for another lifetime. They keep the present horizon, in case the lifetime grows. */
export function settingsWith(idLifeMs: number, db: Db, context: Transaction): IdSettings {
  return { idLifeMs, createdMsMin: horizonMs(db, context) };
}

function isTooOld(createdMs: number, db: Db, context: Transaction): boolean {
  return context.timeMs - createdMs > idLifeMsMin && createdMs < horizonMs(db, context);
}

/** Why a new transfer cannot have this time, or null. */
export function ageFlaw(
  createdMs: number | undefined,
  db: Db,
  context: Transaction,
): string | null {
  if (createdMs === undefined) return null;
  if (createdMs > context.timeMs + clockErrorMsMax) return 'createdMs is in the future';
  return isTooOld(createdMs, db, context) ? 'createdMs is older than the lifetime of ids' : null;
}

/** Deletes an ended transfer of this writer that would now be refused. Replies whether the row is gone. */
export function retire(db: Db, context: Transaction): { retired: boolean } {
  const { key, from } = context;
  const row = db.get(key);
  const canRetire =
    isTransfer(row) &&
    controlsTransfer(from.writer, row, db) &&
    row.state !== 'held' &&
    row.createdMs !== undefined &&
    isTooOld(row.createdMs, db, context);
  if (canRetire) db.delete(key);
  return { retired: canRetire || row === null };
}
