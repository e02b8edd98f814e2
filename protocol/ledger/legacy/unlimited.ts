/** The work of a block under rules 1 to 3, which do everything that is due at once. */

import { code, mark } from '../../assert.ts';
import { blockTransactionCountMax } from '../../params.ts';
import { secondOf } from '../accounts/nonces.ts';
import type { BlockContext } from '../context.ts';
import { tickMs } from '../jobs/agenda.ts';
import type { JobPace } from '../jobs/jobs.ts';
import type { LaneRef, StateCursor } from '../state.ts';

/** Does everything that is due. A bug stops the node. */
export const unlimitedPace: JobPace = {
  due: (cursor, block) => {
    const before = Math.floor(block.parent.timeMs / tickMs);
    const now = Math.floor(block.timeMs / tickMs);
    const due: (readonly LaneRef[])[] = [];
    for (let tick = before + 1; tick <= now; tick++)
      if (cursor.due(tick).length > 0) {
        due.push(cursor.due(tick));
        cursor.setDue(tick, []);
      }
    return due.flat();
  },
  work: (_cursor, _job, work) => work(),
};

/** @see spec/protocol/ledger.md L18 */
export function forgetAllNonces(cursor: StateCursor, { parent, timeMs }: BlockContext): void {
  mark('L18');
  for (let second = secondOf(parent.timeMs); second < secondOf(timeMs); second++)
    cursor.forgetNonces(second);
}

/** Without weights, a block is limited by its number of transactions. @see spec/protocol/legacy.md Q5 */
export function lackOfLegacyRoom({ transactions }: StateCursor): string | null {
  return transactions < blockTransactionCountMax ? null : code('Q5', 'BLOCK_TOO_MANY_TRANSACTIONS');
}
