/** Says how current a read of the latest state is. The node and the client each apply their own clock. */
import { plainText, spanText } from '../base/text.ts';
import { type Status, stallMs } from './schemas.ts';

/** The age of a read of the latest state. */
export type Freshness = {
  /** The time of the block that was read, in milliseconds since 1970. */
  readonly blockTimeMs: number;
  /** Why the data may be out of date; null if the block is recent and the node reports no problem. */
  readonly staleWarning: string | null;
};

/** @param status - What the node reports about itself, if that is known. */
export function freshnessOf(
  blockTimeMs: number,
  status: Pick<Status, 'sync' | 'reason'> | null,
  nowMs: number = Date.now(),
): Freshness {
  const ageMs = nowMs - blockTimeMs;
  const causes = ageMs > stallMs ? [`its block is ${spanText(ageMs)} old`] : [];
  if (status !== null && status.sync !== 'synced')
    causes.push(`the node is not current (${plainText(status.reason?.code ?? status.sync, 64)})`);
  const staleWarning = causes.length > 0 ? `the data may be stale: ${causes.join(', and ')}` : null;
  return { blockTimeMs, staleWarning };
}
