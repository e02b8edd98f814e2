/** Passes on a node's warning that the space for tables is running out. */
import { plainText } from '../../base/text.ts';
import type { Status } from '../http/http.ts';

const hourMs = 3_600_000;

export type SpaceWarner = (status: Pick<Status, 'tableSpace'>, nowMs?: number) => void;

/** The result takes each status that a write reads, and calls `warn` at most once an hour. */
export function spaceWarner(warn: (warning: string) => void): SpaceWarner {
  let warnedMs = -Infinity;
  return ({ tableSpace }, nowMs = Date.now()) => {
    if (!tableSpace.warning || nowMs - warnedMs < hourMs) return;
    warnedMs = nowMs;
    warn(`${plainText(tableSpace.warning, 200)} See \`anwansi explain TABLES_NEARLY_FULL\`.`);
  };
}
