/** The order in which a machine takes the batches that wait for it. */
import { mark } from '../../assert.ts';
import { hex } from '../../brand.ts';
import { turnBatchCountMax } from '../../machine/turn.ts';
import type { WaitingBatch } from './store.ts';

/**
 * Upgrades; then by priority, for half a turn; then each sender's first batch, each one's second, and so
 * on. No batch passes an earlier one of its sender.
 * @see spec/protocol/machine.md U18
 */
export function inTurnOrder(inbox: readonly WaitingBatch[]): readonly WaitingBatch[] {
  mark('U18');
  const last = new Map<string, { readonly rank: number; readonly priority: number }>();
  const fair = inbox
    .filter(({ isUpgrade }) => !isUpgrade)
    .map((waiting) => {
      const before = last.get(hex(waiting.from)) ?? { rank: 0, priority: waiting.priority };
      const own = { rank: before.rank + 1, priority: Math.min(before.priority, waiting.priority) };
      last.set(hex(waiting.from), own);
      return { waiting, ...own };
    })
    .sort((a, b) => a.rank - b.rank);
  const urgent = fair
    .filter(({ priority }) => priority > 0)
    .sort((a, b) => b.priority - a.priority)
    .slice(0, turnBatchCountMax / 2);
  const ordered = [...new Set([...urgent, ...fair])].map(({ waiting }) => waiting);
  return [...inbox.filter(({ isUpgrade }) => isUpgrade), ...ordered];
}
