// Goal: a seat that misses deadlines runs each lane once, and the lanes of one job one after another.
// Method: one replica of four, whose job has two lanes. No statement is ordered unless a test says so, so
// wave 1 draws the seat for the other lane, and every later wave draws it again for both.

import { expect, test } from 'vitest';
import { hash } from '../../../protocol/crypto/hash.ts';
import { jobId } from '../../../protocol/job/job.ts';
import { statementMessage } from '../../../protocol/job/statement.ts';
import type { BlockItem } from '../../../protocol/ledger/block.ts';
import { laneEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import type { Duty, Effect } from '../../../protocol/replica/effect.ts';
import type { LaneOutcome } from '../../../protocol/replica/input.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { simulateLane } from '../../simulation/lane.ts';
import { laboratory, linesBut, lone, only } from '../../simulation/lone.ts';
import { simulatedJob } from '../../simulation/network.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('replica', linesBut(82, 83));

const seat = 0;
const stepMs = 1_000;

function drawnSeat() {
  const lab = laboratory(4, 1, defaultRules);
  const signed = simulatedJob(lab.network, lab.genesis.header, { subtasks: 2 });
  const job = jobId(signed.job);
  const replica = lone(lab, { seat });
  const effects: Effect[] = [];
  const beacons = new Map<number, Uint8Array>();
  let chain = lab.genesis;
  const addBlock = (items: readonly BlockItem[] = []): void => {
    let view = chain.header.view + 1;
    while (lab.leader(view) === seat) view += 1;
    const made = lab.block(chain, view, { items, timeMs: chain.header.timeMs + stepMs });
    effects.push(...replica.tick(stepMs), ...replica.settle(made));
    chain = made.chain;
    beacons.set(chain.header.height, chain.header.beacon);
  };
  const executed = () => only(effects, 'execute').map(({ duty }) => duty);
  addBlock([{ kind: 'job', signed }]);
  addBlock();
  const own = executed()[0]!;
  const ownLane = () => laneEntry(new StateCursor(chain.map), job, own.lane).existing();
  const runUntil = (isReached: () => boolean): void => {
    for (let count = 0; !isReached(); count++) {
      expect(count).toBeLessThan(30);
      addBlock();
    }
  };
  /** Orders the commits of the seats that have replaced ours. */
  const commitOthers = (): void => {
    const { slots, waves } = ownLane();
    const subject = { job, lane: own.lane, wave: 1, drawId: waves[1]!.drawId };
    const commit = (other: number): BlockItem => {
      const statement = { kind: 'commit', ...subject, seat: other, digest: hash('dev') } as const;
      const message = statementMessage(statement, lab.network.rules.network);
      const signature = lab.network.keys(other).sign(message);
      return { kind: 'statement', signed: { statement, signature } };
    };
    addBlock(slots.filter(({ wave }) => wave === 1).map((slot) => commit(slot.seat)));
  };
  const logged = () => only(effects, 'log-statement').map((effect) => effect.signed);
  /** The duties that a replica executes at once if it restarts now. */
  const executedAfterRestart = (): Duty[] => {
    const finalCertificate = lab.certificate('final', chain.header.view, chain.hash);
    const kept = { final: chain, finalCertificate, statements: logged(), jobs: [signed], beacons };
    return only(lone(lab, { seat, kept }).booted, 'execute').map(({ duty }) => duty);
  };
  return {
    own,
    executedAfterRestart,
    orderLastStatement: () => addBlock([{ kind: 'statement', signed: logged().at(-1)! }]),
    executed,
    commitOthers,
    reachWave: (wave: number) => runUntil(() => ownLane().waves.length > wave),
    closeRound: () => runUntil(() => ownLane().waves[0]!.commitClose !== null),
    finish: (duty: Duty, outcome: LaneOutcome = simulateLane(duty, {})) =>
      effects.push(...replica.feed({ kind: 'executed', key: duty.key, outcome })),
    forgotten: () => only(effects, 'forget').map(({ key }) => key),
    /** Our statements about our own lane, as kind and wave. */
    said: () =>
      only(effects, 'log-statement').flatMap(({ signed: { statement } }) =>
        statement.lane === own.lane ? `${statement.kind} ${statement.wave}` : [],
      ),
  };
}

test('a seat replaces another only after it has finished its own lane', () => {
  const { own, executed, reachWave, finish } = drawnSeat();
  reachWave(1);
  expect(executed()).toEqual([own]);
  finish(own);
  expect(executed()).toMatchObject([own, { lane: 1 - own.lane, wave: 1 }]);
});

test('after a restart, a replacement waits only if the seat has not committed to it', () => {
  const { own, executed, executedAfterRestart, orderLastStatement, reachWave, finish } =
    drawnSeat();
  const restartedWaves = () =>
    executedAfterRestart()
      .map(({ wave }) => wave)
      .sort();
  reachWave(1);
  finish(own);
  expect(restartedWaves()).toEqual([0]);
  finish(executed()[1]!);
  expect(restartedWaves(), 'the commit is signed').toEqual([0, 1]);
  orderLastStatement();
  expect(restartedWaves(), 'the commit is ordered').toEqual([0, 1]);
});

test('a seat that is drawn again continues its work, and commits in the latest wave', () => {
  const { own, executed, reachWave, finish, forgotten, said } = drawnSeat();
  reachWave(3);
  expect([executed(), forgotten()]).toEqual([[own], []]);
  finish(own);
  expect(said()).toEqual(['commit 3']);
});

test('a result that came too late for its round is committed in the next', () => {
  const { own, executed, reachWave, commitOthers, closeRound, finish, said } = drawnSeat();
  reachWave(1);
  commitOthers();
  closeRound();
  finish(own);
  expect(said()).toEqual([]);
  reachWave(2);
  expect(said()).toEqual(['commit 2']);
  expect(executed().filter(({ lane }) => lane === own.lane)).toEqual([own]);
});

test('a lane that has failed locally is run again', () => {
  const { own, executed, reachWave, finish, said } = drawnSeat();
  finish(own, { kind: 'local', class: 'unavailable' });
  reachWave(2);
  // Our own proposals may have drawn duties too, which ended with their forks.
  const count = executed().length;
  finish(executed().at(-1)!);
  expect(executed().slice(count)).toMatchObject([{ lane: own.lane, wave: 2 }]);
  finish(executed().at(-1)!);
  expect(said()).toEqual(['abstain 0', 'commit 2']);
});
