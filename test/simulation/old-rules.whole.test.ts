// Goal: each change in version 2 was needed: the old behavior fails where the new behavior does not.
// Method: each seeded scenario runs twice: under version 1 or with the rule removed, and under the
// current rules. Both outcomes are asserted.

import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { Executor } from '../../node/base/interfaces.ts';
import {
  jobBytesPerSecondMax,
  judgeByChain,
} from '../../node/validator/runtime/gossip-admission.ts';
import { type LaneDeps, runLane } from '../../node/validator/runtime/lanes/execute.ts';
import { hex } from '../../protocol/bytes.ts';
import { hash, sha256, uint64 } from '../../protocol/crypto/hash.ts';
import { evaluatePlan } from '../../protocol/execution/evaluate.ts';
import { jobId, signedJobCodec } from '../../protocol/job/job.ts';
import type { SignedStatement } from '../../protocol/job/statement.ts';
import { genesisChain } from '../../protocol/ledger/chain.ts';
import { recordStayBlocks } from '../../protocol/ledger/jobs/jobs.ts';
import { laneEntry } from '../../protocol/ledger/jobs/lane-entry.ts';
import { legacyLaneEntry } from '../../protocol/ledger/legacy/jobs.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { blobCid } from '../../protocol/merkle/blob.ts';
import { boot, nothingKept } from '../../protocol/replica/boot.ts';
import type { LaneOutcome } from '../../protocol/replica/input.ts';
import { judgeGossip } from '../../protocol/replica/validate-gossip.ts';
import { loadCutFile } from '../support/cut-file.ts';
import { rounds, someOf } from '../support/effort.ts';
import { HiddenScene } from '../support/lane/scene.ts';
import { fakeWorld, type LedgerWorld, smallProgram } from '../support/ledger/world.ts';
import { simulatedJob, simulatedNetwork, strangerJob } from './network.ts';
import { chance } from './random.ts';

const seeds = Array.from({ length: rounds(12, 1) }, (_, seed) => seed);
const worldOf = (version: number, seats: number, seed: number): LedgerWorld =>
  fakeWorld(seats, seed, { version });

/** Creates a job with one lane, and advances the chain until its seats are drawn. */
function drawnJob(world: LedgerWorld) {
  const signed = world.job(smallProgram, { subtasks: 1, fee: 1_000n });
  const id = jobId(signed.job);
  world.block([{ kind: 'job', signed }]);
  world.block();
  const lane = () => {
    const cursor = new StateCursor(world.tip.map);
    return world.genesis.version === 1
      ? legacyLaneEntry(cursor, id, 0).existing()
      : laneEntry(cursor, id, 0).existing();
  };
  const finish = (said: () => readonly SignedStatement[]) => {
    for (let block = 0; block < 400 && world.record(id)!.ended === null; block++)
      world.block(said().map((one) => ({ kind: 'statement', signed: one })));
    return world.record(id)!;
  };
  return { lane, finish, first: lane().slots.map(({ seat }) => seat) };
}

describe('one liar, one late seat, and later seats that copy what they can', () => {
  /** The sum of the squares below 16, and the value that a liar reports instead. */
  const [truth, lie] = [1_240, 1_241];

  function play(version: number, seed: number) {
    const world = worldOf(version, 7, seed);
    const { lane, finish, first } = drawnJob(world);
    const [liar, , late] = first;
    const copiers = new Set<number>();
    const execute = world.execute.bind(world);
    // A copier repeats the liar. In version 1 it copies the claim and makes up the items. In version 2
    // the state shows only a name, so it copies the name and makes up the proof.
    world.execute = (id, record, number, slot, drawId, own) =>
      execute(id, record, number, slot, drawId, copiers.has(slot.seat) ? 'value' : own);
    world.roles.set(liar!, 'lie');
    const record = finish(() => {
      const state = lane();
      const isShown = ('claims' in state ? state.claims : state.names).length > 0;
      for (const { seat, commit } of state.slots)
        if (isShown && commit === null && !first.includes(seat)) {
          copiers.add(seat);
          if (version === 2) world.roles.set(seat, 'unproven');
        }
      world.roles.set(late!, state.waves.some(({ reopened }) => reopened) ? 'honest' : 'silent');
      return world.due();
    });
    const valueCid = hex(record.lanes[0]!.claim!.valueCid!);
    const cursor = new StateCursor(world.tip.map);
    expect(copiers.size).toBeGreaterThan(0);
    return {
      accepted: [truth, lie].find((value) => hex(blobCid(uint64(value))) === valueCid),
      isCopyPaid: [...copiers].some((seat) => cursor.tokens(world.keys.seat(seat).publicKey) > 0n),
    };
  }

  test.each(seeds)('settle the lie in version 1 and the truth in version 2: seed %i', (seed) => {
    expect(play(1, seed)).toEqual({ accepted: lie, isCopyPaid: true });
    expect(play(2, seed)).toEqual({ accepted: truth, isCopyPaid: false });
  });
});

describe('a program with one item in each subtask', () => {
  type Combine = (a: Uint8Array, b: Uint8Array) => Uint8Array;
  const keepsFirst: Combine = (a) => a;
  const keepsLarger: Combine = (a, b) => (hex(a) > hex(b) ? a : b);

  function executorOf(seed: number, combine: Combine): Executor {
    const executor: Partial<Executor> = {
      runSubtask: async ({ items, plan, fuel }) => ({
        ...{ kind: 'done', slowestItemMs: 1 },
        spent: { itemMax: 0n, combineMax: 0n, combineSum: 0n, memoryBytesMax: 0 },
        ...evaluatePlan(plan, items.length, fuel.item, {
          map: (at) => ({
            ok: true,
            value: hash('dev', seed, JSON.stringify(items[at])),
            fuel: 1n,
          }),
          combine: (a, b) => ({ ok: true, value: combine(a, b), fuel: 1n }),
          sha256,
        }),
      }),
      fold: async (_path, values) => ({
        ...{ kind: 'ok', wallMs: 1, fuel: BigInt(values.length) },
        value: values.reduce((a, b) => combine(a, b)),
      }),
    };
    return executor as Executor;
  }

  /** Runs a lane with the real seat code and returns its outcome. */
  async function play(seed: number, combine: Combine, foldsAgain: boolean): Promise<string> {
    // Seats choose the order of their own folds with the host's randomness.
    let draws = 0;
    const random = vi.spyOn(crypto, 'randomBytes');
    random.mockImplementation(() => Buffer.from(hash('dev', 'own order', seed, draws++)));
    syncBuiltinESMExports();
    onTestFinished(() => {
      random.mockRestore();
      syncBuiltinESMExports();
    });
    const nothing = () => undefined;
    const blobs = {
      pin: nothing,
      release: nothing,
      putAs: async () => {},
      path: () => 'a',
      put: async (bytes: Uint8Array) => blobCid(bytes),
    };
    const deps: LaneDeps = {
      ...{ blobs: blobs as never, executor: executorOf(seed, combine), fetch: async () => {} },
      ...{ progress: nothing, keep: nothing, lie: false, refused: foldsAgain ? nothing : null },
    };
    const items = 4 + chance(seed, 'items').below(60);
    const network = simulatedNetwork(7, seed, 2);
    const signed = simulatedJob(network, genesisChain(network.rules).header, {
      ...{ input: { kind: 'generated', items }, subtasks: items },
    });
    const scene = new HiddenScene({ items, subtasks: items, lanes: 1 }).draw([0, 1, 2]);
    const outcomes = new Map<number, LaneOutcome>();
    for (let block = 0; block < 20 && scene.lane.outcome === 'open'; block++) {
      if (scene.wave.closed !== null) scene.draw();
      for (const { seat } of scene.lane.slots) {
        const own = { beacon: hash('dev', 'beacon', seed), saltKey: hash('dev', 'salt', seat) };
        const duty = {
          ...scene.subject(seat),
          ...own,
          signed,
          key: '',
          lanes: 1,
          fetchTimeoutMs: 1,
        };
        if (!outcomes.has(seat))
          outcomes.set(seat, await runLane(duty, deps, new AbortController().signal));
      }
      for (const word of ['commit', 'name', 'publish'] as const)
        for (const [seat, one] of outcomes)
          scene.say(
            one.kind === 'done' ? scene[word](seat, one.claim) : scene.abstain(seat, one.class),
          );
      scene.end(1_000);
    }
    expect(draws).toBe(outcomes.size);
    const reasons = new Set(scene.lane.slots.flatMap(({ abstained }) => abstained ?? []));
    return [scene.lane.outcome, ...reasons].join(' ');
  }

  test.each(seeds)(
    'and an order-dependent combine settles unless seats fold again: seed %i',
    async (seed) => {
      expect(await play(seed, keepsFirst, false)).toBe('accepted');
      expect(await play(seed, keepsFirst, true)).toBe('abstained lawless');
      expect(await play(seed, keepsLarger, true)).toBe('accepted');
    },
  );
});

test.each(someOf([0, 1]))('ended jobs stay in the state of version 1 only: seed %i', (seed) => {
  const [first, second] = [1, 2].map((version) => {
    const { below } = chance(seed, 'growth');
    const world = worldOf(version, 4 + below(4), seed);
    const ids = Array.from({ length: 20 }, () =>
      world.run([world.job(smallProgram, { subtasks: 1 + below(8) })]),
    ).flat();
    for (let block = 0; block < recordStayBlocks; block++) world.block([], { stepMs: 250 });
    return ids.filter((id) => world.record(id) !== null).length;
  });
  expect([first, second]).toEqual([20, 0]);
});

describe('a relay', () => {
  const floodMs = 1_000;

  /**
   * Which jobs are relayed while an outsider sends large jobs, one account floods and another sends a
   * few.
   */
  function play(seed: number, relay: typeof judgeByChain) {
    const network = simulatedNetwork(7, seed, 2);
    const { rules, startMs } = network;
    const { header } = genesisChain(rules);
    const paces = { repeatMs: 1_000, retryMs: 300, standstillMs: 3_000 };
    const { state } = boot(
      { ledger: rules, seat: null, keys: null, ...paces },
      nothingKept,
      startMs,
    );
    const { below, percent } = chance(seed, 'relay');
    let now = 0;
    const judge = relay(
      (topic, bytes) => judgeGossip(topic, bytes, rules),
      () => state,
      () => now,
    );
    const passed = { stranger: 0, flooder: 0, modest: 0 };
    let modest = 0;
    for (; now < floodMs; now++) {
      const from = percent(85) ? 'flooder' : percent(50) ? 'stranger' : 'modest';
      const changes = { nonce: BigInt(now), parameters: new Uint8Array(32_768 - below(4_096)) };
      const signed = (from === 'stranger' ? strangerJob : simulatedJob)(network, header, changes);
      const bytes = signedJobCodec.encode(signed);
      if (from === 'modest') modest += bytes.length;
      if (judge('jobs', bytes, from).verdict === 'accept') passed[from] += bytes.length;
    }
    expect(passed.modest).toBe(modest);
    // A burst of two seconds' allowance, one more for the elapsed second, and the job that exceeds it.
    const floodBytesMax = 3 * jobBytesPerSecondMax + signedJobCodec.bytesMax;
    return { unpaid: passed.stranger > 0, flood: passed.flooder > floodBytesMax };
  }

  const without = async (text: string, by: string) =>
    (await loadCutFile<{ judgeByChain: typeof judgeByChain }>({ file, text, by })).judgeByChain;
  const file = 'node/validator/runtime/gossip-admission.ts';

  test.each([0, 1, 2])(
    'needs both the balance check and the per-peer rate limit: seed %i',
    async (seed) => {
      const noBalance = await without('paymentFault(state(), item.signed.job)', 'null');
      const noRate = await without('!jobs(from, bytes.length)', 'false');
      expect(play(seed, noBalance)).toEqual({ unpaid: true, flood: false });
      expect(play(seed, noRate)).toEqual({ unpaid: false, flood: true });
      expect(play(seed, judgeByChain)).toEqual({ unpaid: false, flood: false });
    },
  );
});

test.each(seeds)('K + 1 slow seats void an honest job in version 1 only: seed %i', (seed) => {
  const reasons = [1, 2].map((version) => {
    const world = worldOf(version, 4 + seed, seed);
    const { finish, first } = drawnJob(world);
    for (const seat of first) world.roles.set(seat, 'abstain');
    const record = finish(() =>
      world.due().map((signed) => {
        const { statement } = signed;
        if (statement.kind !== 'abstain') return signed;
        return world.sign({ ...statement, class: 'unavailable' });
      }),
    );
    expect(first.length).toBe(record.plan!.adversarial + 1);
    return record.reason;
  });
  expect(reasons).toEqual(['INPUT_UNAVAILABLE', 'JOB_SETTLED']);
});
