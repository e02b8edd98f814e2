/** Describes the space for tables in the same words for a node and its clients. */
import { counted } from '../base/text.ts';
import type { TableSpace } from './schemas.ts';

const units = ['bytes', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'] as const;
const yearDays = 365;

export function spaceText(bytes: number): string {
  const power = Math.floor(Math.log2(Math.max(1, bytes)) / 10);
  return `${Number((bytes / 1_024 ** power).toFixed(1))} ${units[power]}`;
}

export function daysText(days: number): string {
  if (days < 1) return 'less than a day';
  if (days < 2 * yearDays) return counted(Math.floor(days), 'day');
  return counted(Math.floor(days / yearDays), 'year');
}

export function tableSpaceText(space: Omit<TableSpace, 'warning'>): string {
  const { usedBytes, limitBytes, daysLeft } = space;
  if (limitBytes === 0) return 'the genesis allows no rows';
  const used = `${Math.floor((100 * usedBytes) / limitBytes)}% of ${spaceText(limitBytes)} is used`;
  return daysLeft === null
    ? used
    : `${used}, and the rest lasts ${daysText(daysLeft)} at the recent rate`;
}
