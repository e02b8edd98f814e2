// Goal: replicas switch rules together or not at all, despite crashes and false readiness signals. A
// replica that lacks the new rules stops, but only once the switch is final.
// Method: seeded worlds in virtual time whose machines run different releases. A planted bug must be
// caught.

import { expect, test } from 'vitest';
import { signedJobCodec } from '../../protocol/job/job.ts';
import { readyCodec, readyMessage } from '../../protocol/ledger/switch-certificate.ts';
import { judgeGossip, judgeRules } from '../../protocol/replica/validate-gossip.ts';
import { rounds } from '../support/effort.ts';
import { asRelease } from '../support/ledger/rules-switch.ts';
import { linesElsewhere } from '../support/spec/line-shares.ts';
import { reachEveryLine } from '../support/spec/lines.ts';
import { epochCaseOf, runEpochs } from './epochs.ts';
import { loadMachine } from './mutant.ts';
import { simulatedJob } from './network.ts';
import { type SwitchWorld, switchWorld } from './switch.ts';

reachEveryLine('four', linesElsewhere('four', [[40, 44]]));

const versionsOf = ({ world }: SwitchWorld) =>
  world.nodes.map(({ state }) => (state === null ? 'down' : state.rules.ledger.version));

const reaches = ({ world }: SwitchWorld, epoch: number, ms = 120_000): boolean =>
  world.run(ms, () =>
    world.nodes.every(({ state }) => state === null || state.final.header.epoch >= epoch),
  );

test.each([2, 3])(
  'a job that is open during the switch from rules %i to 4 keeps its rules',
  (version) => {
    const scene = switchWorld({}, { version });
    const { world, submit } = scene;
    const before = submit(4_000);
    expect(reaches(scene, 1)).toBe(true);
    expect(versionsOf(scene)).toEqual([4, 4, 4, 4]);
    expect(world.jobState(world.nodes[0]!, before)).toMatchObject({ state: 'running' });
    const after = submit(10);
    expect(world.run(60_000, () => world.ended([before, after]))).toBe(true);
    const records = [before, after].map((id) => world.jobState(world.nodes[3]!, id)!);
    expect(records.map(({ state, rules }) => [state, rules])).toEqual([
      ['settled', undefined],
      ['settled', 4],
    ]);
    expect(scene.violations()).toEqual([]);
  },
);

test('a switch needs five sixths of the seats, not just a quorum, and the rest follow', () => {
  const scene = switchWorld({ seats: 7 }, {}, (at) => ({ ready: at < 5 ? 4 : null }));
  expect(reaches(scene, 3)).toBe(true);
  expect([new Set(versionsOf(scene)), scene.proposed]).toEqual([new Set([2]), []]);
  scene.restart(5, { ready: 4 });
  expect(reaches(scene, 5)).toBe(true);
  expect([new Set(versionsOf(scene)), scene.violations()]).toEqual([new Set([4]), []]);
});

test('worlds change their rules while seats come and go, lie and crash', () => {
  const switched = Array.from({ length: rounds(12, 4) }, (_, seed) => {
    const one = { ...epochCaseOf(seed, 5), seats: 4 + (Math.floor(seed / 2) % 4) };
    const scene = switchWorld(one, { version: 2 + (seed % 2), newcomers: 2 });
    expect(runEpochs(one, scene.world).violations, JSON.stringify(one)).toEqual([]);
    return versionsOf(scene).includes(4);
  });
  expect(switched.filter(Boolean).length).toBeGreaterThan(rounds(6, 2));
});

test.each(['one', 'all'])(
  'the switch completes if %s of the nodes restart at any height around it',
  (who) => {
    const start = () => {
      const scene = switchWorld({}, {});
      return { scene, job: scene.submit(3_500) };
    };
    const { scene: plain } = start();
    reaches(plain, 1);
    const first = plain.proposed[0]!.height;
    expect(first).toBeGreaterThan(3);
    for (let height = 1; height <= first + 2; height++)
      for (const moment of ['store-block', 'finalize']) {
        const { scene, job } = start();
        const { world } = scene;
        world.watchers.push((node, effect) => {
          const { header } =
            effect.kind === 'store-block' ? effect.block : (node.state?.final ?? {});
          if (world.crashes > 0 || effect.kind !== moment || (header?.height ?? 0) < height) return;
          for (const one of who === 'all' ? world.nodes : [node]) world.crash(one);
        });
        const isDone = () =>
          world.crashes > 0 && world.ended([job]) && versionsOf(scene).every((one) => one === 4);
        expect([world.run(120_000, isDone), scene.violations()], `${moment} ${height}`).toEqual([
          true,
          [],
        ]);
      }
  },
);

test.each([2, 3])(
  'a machine that starts at the genesis of rules %i follows the switch',
  (version) => {
    const scene = switchWorld({}, { version, newcomers: 1 }, (at) => ({
      ready: at > 0 ? 4 : null,
    }));
    const { world } = scene;
    world.bury(world.nodes[4]!);
    const jobs = [scene.submit(7_000)];
    reaches(scene, 1);
    scene.restart(0, { ready: 4 });
    reaches(scene, 4);
    jobs.push(scene.submit(10));
    world.raise(world.nodes[4]!);
    expect(world.run(120_000, () => world.ended(jobs))).toBe(true);
    expect([versionsOf(scene), scene.violations()]).toEqual([[4, 4, 4, 4, 4], []]);
  },
);

/**
 * Seven seats. Seat 4 runs an earlier release. Seats 5 and 6 signal rules 4, but do not vote for the
 * switch.
 */
function lapsing(plan = {}): SwitchWorld {
  const scene = switchWorld({ seats: 7 }, plan, (at) => (at < 4 ? {} : { release: 'earlier' }));
  scene.world.run(60_000, () => {
    for (const seat of [5, 6]) scene.signFalsely(seat, 4);
    return scene.top(0).epoch >= 8;
  });
  return scene;
}

test('a switch block without a quorum lapses: nobody stops, and a later epoch switches', () => {
  const scene = lapsing();
  expect(new Set(scene.proposed.map(({ epoch }) => epoch)).size).toBeGreaterThan(2);
  expect([scene.top(0).epoch >= 8, new Set(versionsOf(scene))]).toEqual([true, new Set([2])]);
  for (const seat of [4, 5]) scene.restart(seat, { release: 'this' });
  expect([scene.stopped.size, reaches(scene, scene.top(0).epoch + 3)]).toEqual([0, true]);
  expect([...scene.stopped]).toEqual([[6, 4]]);
  expect([versionsOf(scene).slice(0, 6), scene.violations()]).toEqual([Array(6).fill(4), []]);
});

test('false signers can stop a mutant that acts on a proposal before it is final', async () => {
  const text =
    '  for (const target of [state.certified, state.stretch])\n    if (target) noteUnknownRules(state, target);';
  const by = 'for (const id of state.tree.keys()) noteUnknownRules(state, { id } as never);';
  const machine = await loadMachine([{ file: 'replica/finality.ts', text, by }]);
  expect(lapsing({ machine }).stopped.get(4)).toBe(4);
});

test('if f false signers go silent after a switch, the chain halts until a quorum upgrades', () => {
  const scene = switchWorld({ seats: 7 }, {}, (at) => (at === 4 ? { release: 'earlier' } : {}));
  const { world, top } = scene;
  world.run(60_000, () => scene.stopped.size > 0);
  for (const seat of [5, 6]) world.bury(world.nodes[seat]!);
  world.run(5_000, () => false);
  const { height } = top(0);
  expect(world.run(30_000, () => top(0).height > height)).toBe(false);
  scene.restart(4, { release: 'this' });
  const job = scene.submit(10);
  expect(world.run(120_000, () => world.jobState(world.nodes[4]!, job)?.state === 'settled')).toBe(
    true,
  );
  expect(scene.violations()).toEqual([]);
});

test.each([2, 4])(
  'from rules %i, a node without version 9 stops once it is final, even if far behind',
  (version) => {
    const later = { release: 'later', ready: 9 } as const;
    const scene = switchWorld({ seats: 7 }, { version, newcomers: 1 }, (at) =>
      at < 6 ? later : {},
    );
    scene.world.bury(scene.world.nodes[7]!);
    expect(reaches(scene, 3)).toBe(true);
    expect([...scene.stopped]).toEqual([[6, 9]]);
    // After a restart, the node gets the same notice again.
    for (const at of [6, 7]) scene.restart(at, {});
    scene.world.run(60_000, () => scene.stopped.size === 2);
    expect(scene.stopped).toEqual(
      new Map([
        [6, 9],
        [7, 9],
      ]),
    );
    scene.restart(6, later);
    expect(reaches(scene, scene.top(0).epoch + 1)).toBe(true);
    expect([versionsOf(scene).slice(0, 7), scene.violations()]).toEqual([Array(7).fill(9), []]);
  },
);

test('a readiness signal is accepted only for the next epoch and with its seat’s signature', () => {
  const { world } = switchWorld({}, {});
  const { keys } = world.network;
  const rules = judgeRules(world.nodes[0]!.state!);
  const verdict = (epoch: number, seat: number, signer = seat, version = 4) => {
    const signature = keys(signer).sign(readyMessage(rules.network, { epoch, version }));
    return judgeGossip('rules', readyCodec.encode({ epoch, version, seat, signature }), rules)
      .verdict;
  };
  expect([verdict(1, 2), verdict(1, 2, 2, 200)]).toEqual(['accept', 'accept']);
  expect([verdict(0, 2), verdict(2, 2)]).toEqual(['ignore', 'ignore']);
  expect([verdict(1, 2, 3), verdict(1, 4)]).toEqual(['reject', 'reject']);
  expect(judgeGossip('rules', new Uint8Array(3), rules).verdict).toBe('reject');
});

test('gossip that only later rules allow is ignored by a node that knows them, and rejected by others', () => {
  const { world, top } = switchWorld({}, {});
  const rules = judgeRules(world.nodes[0]!.state!);
  const verdict = (version: number, given = rules) =>
    judgeGossip(
      'jobs',
      signedJobCodec.encode(simulatedJob(world.network, top(0), { version })),
      given,
    ).verdict;
  expect([1, 2, 3].map((version) => verdict(version))).toEqual(['accept', 'ignore', 'reject']);
  expect(verdict(2, { ...rules, genesis: { ...rules.genesis, epochMs: 0 } })).toBe('ignore');
  expect(asRelease('earlier', () => verdict(2))).toBe('reject');
});
