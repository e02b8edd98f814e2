// Goal: a lane has few fetches in flight and few values in memory, and its result matches the plain
// rules.
// Method: a real blob store, and an in-process executor that adds numbers; every call is counted.
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { immediate, wait } from '../../../../../node/base/async.ts';
import type { Executor, FoldFuel, SubtaskRun } from '../../../../../node/base/interfaces.ts';
import { type LaneDeps, runLane } from '../../../../../node/validator/runtime/lanes/execute.ts';
import { laneFetchCountMax } from '../../../../../node/validator/runtime/lanes/supply.ts';
import { type Blobs, openBlobStore } from '../../../../../node/validator/storage/blobs/blobs.ts';
import {
  journalPauseMs,
  openJournals,
} from '../../../../../node/validator/storage/lane-journal.ts';
import {
  type LaneLeaf,
  laneFoldFailure,
  laneRoot,
} from '../../../../../protocol/algebra/result.ts';
import { observeMarks } from '../../../../../protocol/assert.ts';
import { hex } from '../../../../../protocol/bytes.ts';
import { hash, sha256, uint64 } from '../../../../../protocol/crypto/hash.ts';
import { evaluatePlan, type Step } from '../../../../../protocol/execution/evaluate.ts';
import { subtaskItems } from '../../../../../protocol/job/split.ts';
import { blobCid } from '../../../../../protocol/merkle/blob.ts';
import type { Duty } from '../../../../../protocol/replica/effect.ts';
import { program } from '../../../../fixtures/programs/assemble.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-lane-'));
const never = new AbortController().signal;
let blobs: Blobs;
let programCid: Uint8Array;

beforeAll(async () => {
  blobs = await openBlobStore({ directory, quotaBytes: 100_000_000 });
  programCid = await blobs.put(program());
});
afterAll(async () => {
  await blobs.close();
  rmSync(directory, { recursive: true });
});

const read = (value: Uint8Array): number =>
  Number(new DataView(value.buffer, value.byteOffset).getBigUint64(0));
const add = (a: Uint8Array, b: Uint8Array): Step => ({
  ok: true,
  value: uint64(read(a) + read(b)),
  fuel: 5n,
});
const padded = (value: Uint8Array, bytes: number): Uint8Array => {
  const long = new Uint8Array(bytes);
  long.set(value);
  return long;
};

/** An in-process executor that adds the indices of generated items. */
function adder(requests: { valueBytes?: number; failsFold?: number; failsItem?: number } = {}) {
  const { valueBytes = 8, failsFold = -1, failsItem = -1 } = requests;
  const seen = {
    folds: [] as number[][],
    foldFuel: [] as FoldFuel[],
    limits: new Set<string>(),
    turns: new Set<string | undefined>(),
  };
  const executor: Partial<Executor> = {
    runSubtask: async ({ items, plan, fuel, turn }: SubtaskRun) => {
      seen.turns.add(turn);
      seen.limits.add(`${fuel.item} ${fuel.combine}`);
      const { value, ...rest } = evaluatePlan(plan, items.length, fuel.item, {
        map: (place) => {
          const item = items[place]!;
          const number = item.kind === 'generated' ? item.index : 1;
          if (number === failsItem) return { ok: false, class: 'out-of-fuel' };
          return { ok: true, value: uint64(number), fuel: BigInt(number) };
        },
        combine: add,
        sha256,
      });
      return {
        ...{ kind: 'done', slowestItemMs: 1, ...rest },
        value: value === null ? null : padded(value, valueBytes),
        spent: { itemMax: 0n, combineMax: 0n, combineSum: 0n, memoryBytesMax: 0 },
      };
    },
    fold: async (_path, values, fuel, _signal, turn) => {
      seen.turns.add(turn);
      seen.folds.push(values.map(({ length }) => length));
      seen.foldFuel.push(fuel);
      const used = 5n * BigInt(values.length - 1);
      if (seen.folds.length - 1 === failsFold || used > fuel.fold || fuel.combine < 5n)
        return { kind: 'failed', class: 'out-of-fuel', reason: '', fuel: fuel.combine };
      const sum = values.reduce((total, value) => total + read(value), 0);
      return { kind: 'ok', value: padded(uint64(sum), valueBytes), wallMs: 1, fuel: used };
    },
  };
  return { executor: executor as Executor, seen };
}

const limits = { fuelItem: 100_000n, fuelCombine: 70n, fuelFold: 1_000_000n };

function dutyOf(input: object, subtasks: number, fuel: Partial<typeof limits> = {}): Duty {
  const job = {
    ...{ program: programCid, parameters: new Uint8Array(0), subtasks, input },
    ...{ ...limits, ...fuel },
  };
  return {
    ...{ key: 'k', job: hash('dev', 'job'), lane: 0, lanes: 1, wave: 0, seat: 0 },
    ...{ beacon: hash('dev', 'beacon'), drawId: hash('dev', 'draw'), saltKey: hash('dev', 'salt') },
    fetchTimeoutMs: 60_000,
    signed: { job } as never,
  };
}

function partsOf(executor: Executor, fetch: LaneDeps['fetch'] = async () => {}): LaneDeps {
  const told = { progress: () => undefined, keep: () => undefined, lie: false, refused: null };
  return { blobs, executor, fetch, ...told };
}

const leavesOf = (items: number, subtasks: number): LaneLeaf[] =>
  Array.from({ length: subtasks }, (_, subtask) => {
    const { first, end } = subtaskItems(items, subtasks, subtask);
    const sum = ((first + end - 1) * (end - first)) / 2;
    return { subtask, result: { ok: true, valueHash: sha256(uint64(sum)) } };
  });

describe('a lane', () => {
  test('folds incrementally in small batches, and equals the left fold of all values', async () => {
    const { executor, seen } = adder();
    const outcome = await runLane(
      dutyOf({ kind: 'generated', items: 2_000 }, 1_000),
      partsOf(executor),
      never,
    );
    if (outcome.kind !== 'done') throw new Error(outcome.class);
    expect(read(outcome.inlineValue!)).toBe((1_999 * 2_000) / 2);
    expect(outcome.claim.laneRoot).toEqual(laneRoot(leavesOf(2_000, 1_000)));
    expect(Math.max(...seen.folds.map(({ length }) => length))).toBeLessThanOrEqual(256);
    expect(seen.folds.length).toBeGreaterThan(3);
    // The claimed fuel is that of the items alone, each of which costs its index.
    expect(outcome.claim.mapFuel).toBe(BigInt((1_999 * 2_000) / 2));
    expect([...seen.limits]).toEqual(['100000 70']);
    let left = limits.fuelFold;
    for (const [at, lengths] of seen.folds.entries()) {
      expect(seen.foldFuel[at]).toEqual({ combine: limits.fuelCombine, fold: left });
      left -= 5n * BigInt(lengths.length - 1);
    }
    expect([...seen.turns]).toEqual([Buffer.from(hash('dev', 'job')).toString('hex')]);
  });

  test('limits the bytes of large values that it holds for a fold', async () => {
    const { executor, seen } = adder({ valueBytes: 4 * 1024 * 1024 });
    const duty = dutyOf({ kind: 'generated', items: 40 }, 40);
    expect(await runLane(duty, partsOf(executor), never)).toMatchObject({ kind: 'done' });
    for (const lengths of seen.folds)
      expect(lengths.reduce((sum, length) => sum + length, 0)).toBeLessThanOrEqual(36 * 1024 ** 2);
    expect(seen.folds.length).toBeGreaterThan(4);
  });

  test.each([0, 1, 3])(
    'whose fold number %i fails reports the failure once, at the end',
    async (failsFold) => {
      const { executor } = adder({ failsFold });
      const duty = dutyOf({ kind: 'generated', items: 1_000 }, 1_000);
      const outcome = await runLane(duty, partsOf(executor), never);
      expect(outcome).toMatchObject({
        claim: {
          laneRoot: laneRoot([...leavesOf(1_000, 1_000), laneFoldFailure(1)]),
          valueCid: null,
        },
      });
    },
  );

  test("applies the fold's fuel limit exactly, however often the fold is split", async () => {
    const { executor } = adder();
    const claimOf = async (fuelFold: bigint) => {
      const duty = dutyOf({ kind: 'generated', items: 1_000 }, 1_000, { fuelFold });
      const outcome = await runLane(duty, partsOf(executor), never);
      return outcome.kind === 'done' ? outcome.claim : null;
    };
    const whole = 5n * 999n;
    expect(await claimOf(whole)).toMatchObject({
      laneRoot: laneRoot(leavesOf(1_000, 1_000)),
      mapFuel: BigInt((999 * 1_000) / 2),
    });
    expect(await claimOf(whole - 1n)).toMatchObject({
      laneRoot: laneRoot([...leavesOf(1_000, 1_000), laneFoldFailure(1)]),
      valueCid: null,
    });
  });

  test('reports a combine that runs out of fuel in its fold as a failure of the job', async () => {
    const claimOf = async (fuelCombine: bigint) => {
      const { executor, seen } = adder();
      const duty = dutyOf({ kind: 'generated', items: 600 }, 600, { fuelCombine });
      const outcome = await runLane(duty, partsOf(executor), never);
      return { ...(outcome.kind === 'done' ? outcome.claim : null), folds: seen.folds.length };
    };
    expect(await claimOf(5n)).toMatchObject({ laneRoot: laneRoot(leavesOf(600, 600)), folds: 3 });
    // No further fold starts after the first one fails.
    expect(await claimOf(4n)).toMatchObject({
      ...{ laneRoot: laneRoot([...leavesOf(600, 600), laneFoldFailure(1)]), valueCid: null },
      ...{ mapFuel: BigInt((599 * 600) / 2), folds: 1 },
    });
  });

  test('charges a failed item its fuel limit, and still runs the other subtasks', async () => {
    const { executor } = adder({ failsItem: 7 });
    const duty = dutyOf({ kind: 'generated', items: 20 }, 2);
    const outcome = await runLane(duty, partsOf(executor), never);
    const below = (0 + 1 + 2 + 3 + 4 + 5 + 6) as number;
    const second = ((10 + 19) * 10) / 2;
    expect(outcome).toMatchObject({
      claim: { valueCid: null, mapFuel: BigInt(below + second) + limits.fuelItem },
    });
  });

  test.each(['host-oom', 'inadmissible', 'killed', 'timeout'] as const)(
    'that cannot run locally (%s) ends in an abstention, without a claim',
    async (failure) => {
      const { executor } = adder();
      const local = { kind: 'local', class: failure, reason: 'x' } as const;
      const duty = dutyOf({ kind: 'generated', items: 20 }, 2);
      const unable = { ...executor, runSubtask: async () => local };
      expect(await runLane(duty, partsOf(unable), never)).toEqual({
        kind: 'local',
        class: failure,
      });
      const late = { ...executor, fold: async () => local };
      expect(await runLane(duty, partsOf(late), never)).toEqual({ kind: 'local', class: failure });
    },
  );

  test('with one subtask does not call the sandbox to fold its single value', async () => {
    const { executor } = adder();
    const unable = { ...executor, fold: () => Promise.reject(new Error('nothing is to fold')) };
    const duty = dutyOf({ kind: 'generated', items: 20 }, 1);
    const outcome = await runLane(duty, partsOf(unable), never);
    expect(outcome).toMatchObject({ kind: 'done', claim: { valueCid: expect.any(Uint8Array) } });
  });

  test('fetches a few items at a time, and stops after one that no peer has', async () => {
    const absent = new Map<string, Uint8Array>();
    const dutyOfAbsent = async (from: number): Promise<Duty> => {
      const items = Array.from({ length: 60 }, (_, index) => uint64(from + index));
      const cids = items.map((bytes) => blobCid(bytes));
      for (const [at, cid] of cids.entries()) absent.set(hex(cid), items[at]!);
      const list = await blobs.putList(cids);
      return dutyOf({ kind: 'blobs', root: list.slice(4), items: 60 }, 2);
    };
    let under = 0;
    let most = 0;
    let asked = 0;
    let missing = 1_000;
    const fetch: LaneDeps['fetch'] = async (cid) => {
      under += 1;
      asked += 1;
      most = Math.max(most, under);
      const place = asked;
      await immediate();
      under -= 1;
      if (place === missing) throw new Error('nobody has it');
      await blobs.put(absent.get(hex(cid)) ?? new Uint8Array(0));
    };
    const { executor } = adder();
    const duty = await dutyOfAbsent(5_000);
    expect(await runLane(duty, partsOf(executor, fetch), never)).toMatchObject({ kind: 'done' });
    expect(most).toBe(laneFetchCountMax);
    expect(asked).toBe(62);
    [asked, missing] = [0, 12];
    const late = await runLane(await dutyOfAbsent(6_000), partsOf(executor, fetch), never);
    expect(late).toEqual({ kind: 'local', class: 'unavailable' });
    expect(asked).toBeLessThanOrEqual(12 + laneFetchCountMax);
  });

  test('whose program arrives late still runs instead of abstaining', async () => {
    const { executor } = adder();
    const duty = { ...dutyOf({ kind: 'generated', items: 20 }, 2), fetchTimeoutMs: 1 };
    const timeouts: number[] = [];
    const slow: LaneDeps['fetch'] = async (_cid, _max, signal, absentMsMax) => {
      timeouts.push(absentMsMax);
      await wait(30);
      signal.throwIfAborted();
    };
    expect(await runLane(duty, partsOf(executor, slow), never)).toMatchObject({ kind: 'done' });
    expect(timeouts, 'it is for what nobody has').toEqual([1]);
  });

  test('gives the same outcome if subtasks run in groups of any size', async () => {
    const { executor } = adder();
    const duty = dutyOf({ kind: 'generated', items: 900 }, 300);
    const alone = await runLane(duty, partsOf(executor), never);
    const groups: number[] = [];
    const together: Executor = {
      ...executor,
      runSubtasks: (runs, signal) => {
        groups.push(runs.length);
        const done = groups.length % 5 === 0 ? Math.ceil(runs.length / 3) : runs.length;
        return Promise.all(runs.slice(0, done).map((run) => executor.runSubtask(run, signal)));
      },
    };
    expect(await runLane(duty, partsOf(together), never)).toEqual(alone);
    expect(groups.slice(0, 5)).toEqual([1, 2, 4, 8, 16]);
    expect(groups.length).toBeLessThan(40);
  });

  test('that is aborted while building its trees stops promptly', async () => {
    const { executor } = adder();
    const stop = new AbortController();
    const duty = dutyOf({ kind: 'generated', items: 300_000 }, 1);
    const lane = runLane(duty, partsOf(executor), stop.signal);
    setImmediate(() => stop.abort());
    expect(await lane).toEqual({ kind: 'local', class: 'killed' });
  });
});

describe('the items of a lane', () => {
  const items = Array.from({ length: 40 }, (_, index) => padded(uint64(index), 10_000));
  const cids = items.map((bytes) => blobCid(bytes));
  const storeOf = (quotaBytes: number) =>
    openBlobStore({
      directory: mkdtempSync(join(directory, 'own-')),
      quotaBytes,
      isTemporary: true,
    });

  /** Runs the lane on a store that has none of its items. */
  async function run(quotaBytes: number, subtasks: number, neighbours: readonly Blobs[] = []) {
    const own = await storeOf(quotaBytes);
    await own.put(program());
    const list = await own.putList(cids);
    const fetched: number[] = [];
    const fetch: LaneDeps['fetch'] = async (cid) => {
      const at = cids.findIndex((one) => hex(one) === hex(cid));
      if (at < 0) return;
      fetched.push(at);
      await own.put(items[at]!);
    };
    const duty = dutyOf({ kind: 'list', root: list.slice(4), items: 40 }, subtasks);
    const parts = { ...partsOf(adder().executor, fetch), blobs: own, neighbours };
    return { outcome: await runLane(duty, parts, never), fetched };
  }

  test('can be evicted once their subtask is done, so a lane may exceed the quota', async () => {
    expect((await run(100_000, 40)).outcome).toMatchObject({ kind: 'done' });
    expect((await run(100_000, 1)).outcome).toEqual({ kind: 'local', class: 'unavailable' });
  });

  test("are read from a neighbor's store, and fetched only if its file is damaged", async () => {
    const neighbour = await storeOf(400_000);
    for (const bytes of items) await neighbour.put(bytes);
    expect(await run(1_000_000, 40, [neighbour])).toMatchObject({
      outcome: { kind: 'done' },
      fetched: [],
    });
    writeFileSync((await neighbour.path(cids[7]!))!, items[8]!);
    expect(await run(1_000_000, 40, [neighbour])).toMatchObject({
      outcome: { kind: 'done' },
      fetched: [7],
    });
    // No pin is left, so all items can be evicted.
    await neighbour.put(new Uint8Array(400_000));
  });
});

describe('a lane after a restart', () => {
  const dutyOfTwenty = () => dutyOf({ kind: 'generated', items: 60 }, 20);

  /**
   * Runs a lane whose subtasks each appear to take `stepMs`, on an executor that fails after `until`
   * subtasks.
   */
  async function run(
    folder: string,
    { until = Infinity, duty = dutyOfTwenty(), stepMs = journalPauseMs, bytesMax = 1e9 } = {},
  ) {
    const { executor } = adder();
    let [ran, ms] = [0, 0];
    const journals = await openJournals({ directory: folder, bytesMax, now: () => (ms += stepMs) });
    const runSubtask: Executor['runSubtask'] = async (...given) =>
      ++ran > until
        ? { kind: 'local', class: 'killed', reason: '' }
        : executor.runSubtask(...given);
    const parts = { ...partsOf({ ...executor, runSubtask }), journal: journals.of(duty) };
    const outcome = await runLane(duty, parts, never);
    return { outcome, ran, journals };
  }
  const fresh = (): string => mkdtempSync(join(directory, 'lanes-'));
  const plainly = () => runLane(dutyOfTwenty(), partsOf(adder().executor), never);

  test('runs only the remaining subtasks, and gives the same outcome', async () => {
    const folder = fresh();
    const reached = new Set<string>();
    observeMarks((line) => reached.add(line));
    await run(folder, { until: 7 });
    await run(folder, { until: 5 });
    expect(await run(folder)).toMatchObject({ ran: 8, outcome: await plainly() });
    observeMarks(null);
    expect(reached).toContain('B20');
  });

  test.each([
    ['a flipped bit', (bytes: Buffer, at: number) => bytes.fill(bytes[at]! ^ 1, at, at + 1)],
    ['a cut', (bytes: Buffer, at: number) => bytes.subarray(0, at)],
  ])('reruns the subtasks after %s in its journal', async (_, damage) => {
    const folder = fresh();
    await run(folder);
    const path = join(folder, readdirSync(folder)[0]!);
    const bytes = readFileSync(path);
    writeFileSync(path, damage(bytes, Math.floor(bytes.length * 0.525)));
    expect(await run(folder)).toMatchObject({ ran: 10, outcome: await plainly() });
    expect(await run(folder), 'and mends it').toMatchObject({ ran: 0, outcome: await plainly() });
  });

  test("ignores the journal of another duty, and an ended job's journal is removed", async () => {
    const folder = fresh();
    const { journals } = await run(folder);
    expect(await run(folder, { duty: { ...dutyOfTwenty(), wave: 1 }, stepMs: 0 })).toMatchObject({
      ran: 20,
    });
    await journals.remove((job) => job !== hex(dutyOfTwenty().job));
    expect(readdirSync(folder)).toHaveLength(1);
    await journals.remove((job) => job === hex(dutyOfTwenty().job));
    expect(readdirSync(folder)).toEqual([]);
  });

  test('has no journal if it was short, had no space or could not write', async () => {
    const folder = fresh();
    for (const options of [{ stepMs: 0 }, { bytesMax: 10 }]) {
      expect((await run(folder, options)).outcome).toEqual(await plainly());
      expect(readdirSync(folder)).toEqual([]);
    }
    writeFileSync(join(folder, 'file'), '');
    expect((await run(join(folder, 'file'))).outcome).toEqual(await plainly());
  });
});
