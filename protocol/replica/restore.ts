/** Decides when a validator that has lost its stored votes and statements may sign again. */
import { mark } from '../assert.ts';
import type { ChainState, LedgerRules } from '../ledger/chain.ts';
import { openDutyKeys } from './duty.ts';

/** How far the time of a new final block may be from the clock, beyond the network's own slack. */
const delayMsMax = 9_000;

/** What the validator waits for: `chain` to be current, or its earlier `duties` to end. */
export type RestoreWait =
  | { readonly kind: 'chain'; readonly currentSinceMs: number | null; readonly lagMs?: number }
  | { readonly kind: 'duties'; readonly duties: readonly string[] }
  | { readonly kind: 'safe' };

export const restoreStart: RestoreWait = { kind: 'chain', currentSinceMs: null };

/**
 * Call with each new final block, after the key's previous process has ended.
 *
 * A final block that is dated after that end was notarized after it, so the lost votes are in its view or
 * below, where no replica votes. One block would be enough with a correct clock. Requiring the chain to
 * keep pace with the clock for a while also rules out old blocks that only look new to a slow clock.
 * The chain may keep pace at a distance, because it catches up slowly while jobs are open (R72).
 * @see spec/protocol/sync.md Y19
 */
export function nextRestoreWait(
  wait: RestoreWait,
  {
    final,
    rules,
    publicKey,
    nowMs,
  }: {
    readonly final: ChainState;
    readonly rules: LedgerRules;
    readonly publicKey: Uint8Array;
    readonly nowMs: number;
  },
): RestoreWait {
  mark('Y19');
  if (wait.kind === 'safe') return wait;
  if (wait.kind === 'chain') {
    const toleranceMs = delayMsMax + rules.genesis.parameters.clockSlackMs;
    const lagMs = nowMs - final.header.timeMs;
    if (lagMs < -toleranceMs) return restoreStart;
    const { currentSinceMs: sinceMs, lagMs: firstLagMs = 0 } = wait;
    if (sinceMs === null || Math.abs(lagMs - firstLagMs) > toleranceMs)
      return { kind: 'chain', currentSinceMs: nowMs, ...(lagMs > toleranceMs && { lagMs }) };
    const isDatedLater = final.header.timeMs >= sinceMs + 2 * toleranceMs;
    if (nowMs - sinceMs < 3 * toleranceMs || !isDatedLater) return wait;
  }
  // A second execution can end differently, and a commit next to an abstention is slashed.
  const open = openDutyKeys(final, rules, publicKey);
  const duties = wait.kind === 'chain' ? [...open] : wait.duties.filter((key) => open.has(key));
  return duties.length === 0 ? { kind: 'safe' } : { kind: 'duties', duties };
}
