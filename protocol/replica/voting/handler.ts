/** Certificate lanes behind the interface of all lanes. Their messages bypass the pool, so only progress is left. */

import { rulesOfLane } from '../../ledger/job-record.ts';
import { orderOfLane } from '../../ledger/jobs/draw.ts';
import { certifiedEntry } from '../../ledger/jobs/lane-entry.ts';
import { one } from '../../ratio.ts';
import { laneBound } from '../../sampling/accept-table.ts';
import { claimed, type LaneHandler } from '../lane-handler.ts';

export const certifiedHandler: LaneHandler = {
  read: () => null,
  isPast: () => true,
  openWaves: () => [],
  follow: () => false,
  move: () => 'none',
  routing: null,
  progress: (cursor, { job, lane }, record, { genesis, network }) => {
    const { outcome, claim, slots, dueMs } = certifiedEntry(cursor, job, lane).existing();
    const { seats, adversarial, perLane } = rulesOfLane(job, record, genesis.parameters, lane);
    const order = orderOfLane(record, lane, network);
    const voters = slots.filter(({ verdict }) => verdict === 'agreed');
    const last = voters.at(-1);
    const votes = voters.length;
    const isOpen = outcome === 'open';
    return {
      lane,
      phase: isOpen ? 'committing' : 'closed',
      accepted: outcome === 'accepted',
      leading: claim && claimed(claim),
      votes,
      needed: Math.max(votes, perLane),
      wave: 0,
      awaited: isOpen ? order.slice(0, perLane) : [],
      untilMs: isOpen ? dueMs + cursor.skippedMs() : null,
      bound: last
        ? laneBound({ seats, adversarial, votes, others: order.indexOf(last.seat) + 1 - votes })
        : one,
    };
  },
};
