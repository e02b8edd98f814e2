// Goal: when 2 of 7 processes are killed and restarted 100 times under a stream of jobs, nothing
// acknowledged is lost, every receipt verifies, no seat signs twice and the chain does not fork.
// Method: a longer version of havoc.whole.test.ts. ROUNDS and SEED change the schedule.
import { expect, test } from 'vitest';
import { rounds, someOf } from '../../support/effort.ts';
import { inspect, startFleet } from '../../support/nodes/process-network.ts';
import { endsOf, wreakHavoc } from '../../support/nodes/random-kills.ts';

const roundCount = Number(process.env.ROUNDS ?? rounds(100, 4));
const seed = Number(process.env.SEED ?? 1);

test.each(someOf([8, 7]))(
  'survives repeatedly killing and restarting two of seven nodes under rules %i',
  async (rules) => {
    const fleet = await startFleet(7, { rules });
    try {
      const report = await wreakHavoc(fleet, {
        seed,
        rounds: roundCount,
        victims: 2,
        everyMs: 1_000,
      });
      const ends = await endsOf(fleet, report, 600_000);
      // Then kill all seven at once while jobs are running.
      const last = await Promise.all([0, 2, 4].map((seat) => fleet.submit(seat, seat)));
      const all = [...fleet.layout.seats.keys()];
      await Promise.all(all.map((seat) => fleet.kill(seat)));
      await Promise.all(all.map((seat) => fleet.start(seat)));
      const acknowledged = new Map(last.map((id, place) => [id, [0, 2, 4][place]!]));
      const after = await endsOf(fleet, { ...report, acknowledged }, 600_000);
      expect([...after.keys()]).toEqual(['settled JOB_SETTLED']);
      await fleet.stop();
      const { votes, doubles, forks, heights } = await inspect(fleet);
      console.info({
        rules,
        kills: report.kills,
        acknowledged: report.acknowledged.size,
        refused: report.refused,
        ends: Object.fromEntries(ends),
        votes,
        heights,
      });
      expect(report.kills).toBe(2 * roundCount);
      expect(report.acknowledged.size).toBeGreaterThan(roundCount / 2);
      expect(doubles).toEqual([]);
      expect(forks).toEqual([]);
      // Every node that was up at the end has caught up, except for the latest blocks.
      expect(Math.max(...heights) - Math.min(...heights)).toBeLessThan(50);
    } finally {
      await fleet.remove();
    }
  },
);
