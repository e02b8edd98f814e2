/** Decides which writes are synced to disk before the node acts on them. */

import type { Effect } from '../../protocol/replica/effect.ts';

/** Whether an effect must be durable before later effects are performed. */
export function mustBeDurable(effect: Effect): boolean {
  return (
    effect.kind === 'log-vote' || effect.kind === 'log-statement' || effect.kind === 'log-proposal'
  );
}
