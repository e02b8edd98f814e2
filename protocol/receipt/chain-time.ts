/**
 * Tells headers that no chain can have reached yet.
 *
 * Votes for such a header conflict with no others, so a quorum risks no bond by signing one.
 */
import { mark } from '../assert.ts';
import type { Genesis } from '../ledger/genesis.ts';
import type { Header } from '../ledger/header.ts';

/** How far the clock of a reader may be behind those of the seats. */
export const readerSlackMs = 5 * 60_000;

/**
 * Why no chain from this genesis has such a header, by any clock; null if one can.
 * @see spec/protocol/receipt.md V79
 */
export function whyImpossible(
  { height, epoch, timeMs }: Pick<Header, 'height' | 'epoch' | 'timeMs'>,
  { timeMs: startMs, epochMs = 0, parameters }: Genesis,
): string | null {
  const ageMs = timeMs - startMs;
  const because =
    ageMs > height * parameters.stepMaxMs
      ? `is dated later than ${height} blocks can reach`
      : epoch > height || epoch * epochMs > ageMs
        ? `is of epoch ${epoch}, which cannot have begun at its time`
        : null;
  if (because !== null) mark('V79');
  return because;
}

/**
 * Whether a chain time lies ahead of the reader's clock; false for a reader without one.
 * @see spec/protocol/receipt.md V80
 */
export function isFuture(timeMs: number, { parameters }: Genesis, nowMs?: number): boolean {
  if (nowMs === undefined || timeMs <= nowMs + parameters.clockSlackMs + readerSlackMs)
    return false;
  mark('V80');
  return true;
}
