// Goal: all invariants hold while nodes prune, skip to snapshots, and are restored after losing a disk.
// Method: seeded worlds with changing seats and running jobs. The final chain is mirrored to a real store,
// which is pruned and serves the snapshots. Without snapshots, a node must stay behind.

import { expect, test } from 'vitest';
import { assemble } from '../../node/validator/runtime/snapshots/assemble.ts';
import { checkSuccessor } from '../../node/validator/runtime/snapshots/catch-up.ts';
import { pruneHistory } from '../../node/validator/storage/chain/history-limit.ts';
import { hex } from '../../protocol/bytes.ts';
import { type ChainState, genesisChain } from '../../protocol/ledger/chain.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { renewTrust } from '../../protocol/receipt/trust/renewal.ts';
import { nextRestoreWait, restoreStart } from '../../protocol/replica/restore.ts';
import { ballotCodec } from '../../protocol/replica/wire.ts';
import { rounds } from '../support/effort.ts';
import { genesisTrust, manifestOf, serving, sourceOf } from '../support/storage/stored-chain.ts';
import { emptyDisk } from './disk.ts';
import { epochLaws } from './epoch-laws.ts';
import { epochCaseOf, epochWorld, order, seatRequests } from './epochs.ts';
import { type Machine, realMachine, type SimNode } from './machine.ts';
import { mirrorOf } from './mirror.ts';
import { simulatedJob } from './network.ts';
import { chance } from './random.ts';

function scene(seed: number, machine = realMachine) {
  const weather = (['lossy', 'stormy', 'shuffled'] as const)[seed % 3]!;
  const world = epochWorld(
    { ...epochCaseOf(seed), seats: 5, role: 'none', weather },
    { newcomers: 1, machine },
  );
  const { rules } = world.network;
  const laws = epochLaws(world, 10_000n);
  const pick = chance(seed, 'snapshots');
  const nextRequest = seatRequests(world, pick);
  const { mirror, flush, skip } = mirrorOf(world);
  const overrunEnds: ChainState[] = [];
  let top = genesisChain(rules);
  let nonce = 1n;
  world.checker.onNewHeight.push((effect) => {
    top = effect.chain;
    if (effect.overrun.length > 0) overrunEnds.push(top);
  });

  /** Runs for a while, with a job and a request to change the seats every few seconds. */
  const work = (ms: number): void => {
    for (const endMs = world.now + ms; world.now < endMs; world.run(6_000, () => false)) {
      const node = world.nodes.find(
        ({ state }) => state?.final.header.height === top.header.height,
      );
      if (node === undefined) continue;
      const job = simulatedJob(world.network, top.header, {
        nonce: nonce++,
        subtasks: 2,
        input: { kind: 'generated', items: 4 },
      });
      world.submit(node.seat, job, { runMs: pick.below(9_000) });
      const wanted = nextRequest(new StateCursor(top.map));
      if (wanted !== null) order(world, node.seat, wanted.who, wanted.what, nonce++);
    }
  };
  const prune = async (): Promise<void> => {
    await flush();
    const startMoved = (height: number): void => {
      for (const { disk } of world.nodes) disk.firstHeight = Math.max(disk.firstHeight, height);
    };
    await pruneHistory(mirror, top, {
      keepMs: 61_000,
      startMoved,
      firstServedHeight: () => Infinity,
      signal: new AbortController().signal,
    });
  };
  const catchesUp = (node: SimNode): boolean => {
    const { height } = top.header;
    return world.run(60_000, () => (node.state?.final.header.height ?? 0) > height + 2);
  };
  return { world, rules, laws, pick, mirror, overrunEnds, flush, work, prune, skip, catchesUp };
}

test('nodes skip pruned history, and lost disks are restored, without a violation', async () => {
  let openJobs = 0;
  let changes = 0;
  for (let seed = 0; seed < rounds(4, 2); seed++) {
    const { world, laws, pick, work, prune, skip, catchesUp } = scene(seed);
    work(12_000);
    const absent = world.nodes[pick.below(5)]!;
    world.bury(absent);
    work(90_000);
    await prune();
    openJobs += await skip(absent);
    expect(catchesUp(absent), `seed ${seed}`).toBe(true);
    work(6_000);

    const lost = world.nodes.find(({ state }) => state?.rules.seat != null)!;
    const { publicKey } = world.network.keys(lost.seat);
    Object.assign(lost.disk, emptyDisk());
    lost.isRestoring = true;
    let wait = restoreStart;
    world.watchers.push((node, effect) => {
      if (node !== lost || !lost.isRestoring || effect.kind !== 'finalize' || node.state === null)
        return;
      wait = nextRestoreWait(wait, {
        final: effect.chain,
        rules: node.state.rules.ledger,
        publicKey,
        nowMs: world.now,
      });
      if (wait.kind !== 'safe') return;
      lost.isRestoring = false;
      world.crash(lost);
    });
    openJobs += await skip(lost);
    work(12_000);
    expect(
      world.run(600_000, () => !lost.isRestoring),
      `seed ${seed}`,
    ).toBe(true);
    expect(catchesUp(lost), `seed ${seed}`).toBe(true);
    expect([world.checker.violations, laws.counts().convictions], `seed ${seed}`).toEqual([[], 0]);
    changes += laws.counts().changes;
  }
  expect(Math.min(openJobs, changes)).toBeGreaterThan(3);
});

test('without a snapshot, a node stays behind peers that have pruned', async () => {
  const { world, work, prune, catchesUp } = scene(2);
  const absent = world.nodes[5]!;
  world.bury(absent);
  work(90_000);
  await prune();
  world.raise(absent);
  expect(catchesUp(absent)).toBe(false);
});

test('a node starts from the end of an epoch, but not from the certified block above it', async () => {
  // The Final votes for the last block of an epoch are lost, so a block above it has to finalize it.
  const step: Machine['step'] = (state, input) => {
    const ballot =
      input.kind === 'heard' && input.topic === 'votes' ? ballotCodec.decode(input.bytes) : null;
    const chain =
      ballot?.kind === 'vote' && ballot.vote.kind === 'final'
        ? state.tree.get(hex(ballot.vote.block))?.chain
        : null;
    const isLost = chain && new StateCursor(chain.map).epoch()!.closed === chain.header.height;
    return realMachine.step(state, isLost ? { kind: 'tick', now: input.now } : input);
  };
  const { world, rules, mirror, overrunEnds, flush, skip, catchesUp } = scene(0, {
    ...realMachine,
    step,
  });
  const absent = world.nodes[5]!;
  world.bury(absent);
  expect(world.run(600_000, () => overrunEnds.length > 0)).toBe(true);
  await flush();
  const ask = serving(mirror, overrunEnds[0]!);
  const manifest = await manifestOf(ask, rules);
  const above = { ...manifest, header: manifest.overrun.at(-1)!.header, overrun: [] };
  await expect(assemble(above, rules, sourceOf(ask))).rejects.toThrow(/does not continue/);
  await skip(absent, overrunEnds[0]);
  expect(catchesUp(absent)).toBe(true);
  expect(world.checker.violations).toEqual([]);
});

test('a trust file that knows a later change of validators rules out an older snapshot', async () => {
  const { rules, laws, mirror, flush, work } = scene(0);
  const manifests = [];
  for (const ms of [1, 40_000]) {
    work(ms);
    await flush();
    manifests.push(await manifestOf(serving(mirror, laws.top()), rules));
  }
  const { header, handovers } = manifests[1]!;
  const trust = renewTrust(genesisTrust(rules), { final: header, handovers }, Date.now());
  expect(
    manifests.map(({ bytes }) => checkSuccessor(bytes, rules, trust, genesisChain(rules).header)),
  ).toMatchObject([expect.stringContaining('have changed'), { header }]);
});
