// Goal: under rules 6, a block can skip any length of chain time. That takes no time from lanes, storing
// or epochs, replays no transaction, and fires exactly the timers that it has passed.
// Method: bare ledgers with seeded steps, compared with a chain without jumps or with a model. A ledger
// whose deadlines follow the clock must fail. Visiting each second of the longest jumps would never end.
import { describe, expect, test } from 'vitest';
import { hash } from '../../../protocol/crypto/hash.ts';
import { jobId } from '../../../protocol/job/job.ts';
import { secondOf } from '../../../protocol/ledger/accounts/nonces.ts';
import { devParameters } from '../../../protocol/ledger/genesis.ts';
import {
  firstTimerSecond,
  indexEarlierTimers,
  scanLimits,
  timerScan,
} from '../../../protocol/ledger/machines/timers.ts';
import { StateCursor, stateKeys } from '../../../protocol/ledger/state.ts';
import { readStateKey } from '../../../protocol/ledger/state-entry.ts';
import { jumpGapMs, jumpTimeMsMax } from '../../../protocol/ledger/time-jump.ts';
import { applyBlock, draftBlock } from '../../../protocol/ledger/transition.ts';
import { behind } from '../../../protocol/ledger/weight.ts';
import { emptyMap, mapEntries, mapUpdate } from '../../../protocol/merkle/map.ts';
import { timeMsMax } from '../../../protocol/params.ts';
import { loadTwin } from '../../simulation/mutant.ts';
import { type Chance, chance } from '../../simulation/random.ts';
import { rounds, seedsUpTo } from '../../support/effort.ts';
import { acts, changing, join, keyOf, order } from '../../support/ledger/changing-world.ts';
import { closeEpoch, switchItem } from '../../support/ledger/rules-switch.ts';
import { signedTransfer } from '../../support/ledger/transactions.ts';
import { fakeWorld, type LedgerWorld, smallProgram } from '../../support/ledger/world.ts';
import { builtIn, MachineWorld } from '../../support/machines/world.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';
import { TableWorld } from '../../support/tables/world.ts';

reachEveryLine('ledger', linesElsewhere('ledger', [[63, 70]]));

const yearMs = 365 * 86_400_000;
const stepMinMs = 250;
const stepMaxMs = 4_000;
const seeds = seedsUpTo(rounds(3));

const cursorOf = ({ tip }: LedgerWorld): StateCursor => new StateCursor(tip.map);
const kindsIn = ({ tip }: LedgerWorld) =>
  [...mapEntries(tip.map)].map(({ key }) => readStateKey(key)!.kind);

/** An ordinary step, or a jump of at most `mostMs` more. Half of the jumps are barely jumps. */
function drawStep({ below, percent }: Chance, mostMs: number): number {
  if (percent(70)) return stepMinMs + below(stepMaxMs - stepMinMs + 1);
  return stepMaxMs + 1 + (percent(50) ? below(2_000) : Math.floor(mostMs / (1 + below(1_000))));
}

/** The code with which the ledger refuses a next block with this step, or null. */
function refusalOf(
  world: LedgerWorld,
  stepMs: number,
  { rules = world.nextRules(), items = [] as Parameters<typeof draftBlock>[2] } = {},
): string | null {
  const seal = world.seal(rules, world.tip.header.view + 1, stepMs);
  const draft = draftBlock(world.tip, seal, items, rules);
  const applied = applyBlock(world.tip, draft.header, draft.items, rules);
  return applied.ok ? null : applied.code;
}

describe('a jump', () => {
  test('needs rules 6, and counts as the shortest step', () => {
    expect(refusalOf(fakeWorld(4, 1, { version: 5 }), stepMaxMs + 1)).toBe('BLOCK_TIME');
    const world = fakeWorld(4, 1, { version: 6 });
    expect(refusalOf(world, stepMinMs - 1)).toBe('BLOCK_TIME');
    world.block([], { stepMs: stepMaxMs });
    expect(kindsIn(world)).not.toContain('skipped');
    world.block([], { stepMs: stepMaxMs + 1 });
    world.block([], { stepMs: yearMs });
    const runningMs = cursorOf(world).runningMs(world.tip.header.timeMs);
    expect(runningMs - world.genesis.timeMs).toBe(stepMaxMs + 2 * stepMinMs);
  });

  test.each([
    [6, null],
    [7, 'BLOCK_TIME'],
  ])('that no honest leader makes is, under rules %i, refused with %s', (version, refusal) => {
    const world = fakeWorld(4, 1, { version });
    const steps = [0, 1, jumpGapMs, jumpGapMs + 1].map((moreMs) => stepMaxMs + moreMs);
    expect(steps.map((stepMs) => refusalOf(world, stepMs))).toEqual([null, refusal, refusal, null]);
  });

  test('is refused if the end of its epoch might not fit into the state', () => {
    const world = changing(4, 3, 6);
    closeEpoch(world);
    const longestMs = jumpTimeMsMax - world.tip.header.timeMs;
    expect(refusalOf(world, longestMs)).toBeNull();
    expect(refusalOf(world, longestMs + 1)).toBe('BLOCK_TIME');
    const rules = world.nextRules();
    const seal = world.seal(rules, world.tip.header.view + 1);
    const { header } = draftBlock(world.tip, seal, [], rules);
    const last = applyBlock(world.tip, { ...header, timeMs: timeMsMax }, [], rules);
    expect(last).toEqual({ ok: false, code: 'BLOCK_TIME' });
  });

  test('is refused after the end of an epoch, and in the block that switches the rules', () => {
    const six = changing(4, 3, 6);
    closeEpoch(six);
    expect(refusalOf(six, stepMaxMs, { rules: six.rules })).toBeNull();
    expect(refusalOf(six, stepMaxMs + 1, { rules: six.rules })).toBe('BLOCK_TIME');

    const five = changing(4, 3, 5);
    closeEpoch(five);
    const items = [switchItem(five, { version: 6 })];
    expect(refusalOf(five, stepMaxMs + 1, { items })).toBe('BLOCK_TIME');
    five.block(items);
    expect(refusalOf(five, yearMs)).toBeNull();
  });
});

describe('lanes', () => {
  /** Runs a job with three silent seats of four. Returns the heights of its waves and of its end. */
  function historyOf(seed: number, stepOf: () => number, transition?: LedgerWorld['transition']) {
    const parameters = { ...devParameters, commitWindowMs: 500 };
    const world = fakeWorld(4, seed, { version: 6, parameters });
    if (transition) world.transition = transition;
    for (const seat of [0, 1, 2]) world.roles.set(seat, 'silent');
    const signed = world.job(smallProgram, { subtasks: 1 });
    const id = jobId(signed.job);
    world.block([{ kind: 'job', signed }]);
    world.block();
    for (let block = 0; block < 1_000 && world.record(id)!.ended === null; block++) {
      const said = world.due().map((one) => ({ kind: 'statement', signed: one }) as const);
      world.block(said, { stepMs: stepOf() });
    }
    const { state, ended, lanes } = world.record(id)!;
    const waves = lanes[0]?.waves.map(({ base, commitClose }) => [base, commitClose]);
    return { state, ended, waves };
  }

  function withAndWithoutJumps(seed: number, mostMs: number, twin?: LedgerWorld['transition']) {
    const first = chance(seed, 'steps');
    const second = chance(seed, 'steps');
    const withoutJump = (stepMs: number): number => (stepMs > stepMaxMs ? stepMinMs : stepMs);
    return [
      historyOf(seed, () => drawStep(first, mostMs), twin),
      historyOf(seed, () => withoutJump(drawStep(second, mostMs)), twin),
    ] as const;
  }

  test.each(seeds)('behave as if each jump were the shortest step (seed %i)', (seed) => {
    const [jumping, steady] = withAndWithoutJumps(seed, yearMs);
    expect(steady.state).toBe('expired');
    expect(jumping).toEqual(steady);
  });

  test('lose their time in a ledger whose deadlines follow the clock', async () => {
    const cut = { file: 'ledger/state.ts', text: 'timeMs - this.skippedMs()', by: 'timeMs' };
    const twin = await loadTwin<LedgerWorld['transition']>(
      [cut],
      ['ledger/transition.ts'],
      ['ledger'],
    );
    const [jumping, steady] = withAndWithoutJumps(1, 60_000, twin);
    expect(jumping.ended).toBeLessThan(steady.ended!);
  });

  test('end although every block is a jump', () => {
    const jumping = historyOf(1, () => stepMaxMs + 1);
    expect(jumping.state).toBe('expired');
    expect(jumping).toEqual(historyOf(1, () => stepMinMs));
  });
});

test('holders have their two minutes, whether storing began before or after a jump', () => {
  const world = new TableWorld(4, 1, { version: 6 });
  const table = world.create();
  for (const seat of [0, 1, 2, 3]) world.full.add(seat);
  for (const key of ['before', 'after']) {
    world.step([0, world.request(table, [[key, { kind: 'deposit', cents: 1 }]])]);
    world.settle(table, 'storing');
    world.block([], { stepMs: yearMs + 777 });
    for (let block = 0; block < 29; block++) world.block([], { stepMs: stepMaxMs });
    expect(world.store.run(table).get()?.stage.kind).toBe('storing');
    for (let block = 0; block < 2; block++) world.block([], { stepMs: stepMaxMs });
    expect(world.records(table).at(-1)!.outcome).toMatchObject({
      failure: { code: 'TABLE_NOT_STORED' },
    });
  }
});

test('jumps shorten no epoch, so a bond is held for as many blocks as without them', () => {
  const refundHeight = (stepMs: number): number => {
    const world = changing(4, 3, 6);
    const key = keyOf(world, 4);
    const until = (isDone: () => boolean): void => {
      for (let block = 0; block < 400 && !isDone(); block++) world.block([], { stepMs });
      expect(isDone()).toBe(true);
    };
    order(world, acts(world, 4, join(world, 4)));
    until(() => cursorOf(world).members().length === 5);
    order(world, acts(world, 4, { kind: 'leave', key }));
    until(() => cursorOf(world).bonds().length > 0);
    until(() => cursorOf(world).bonds().length === 0);
    return world.tip.header.height;
  };
  expect(refundHeight(yearMs)).toBe(refundHeight(stepMinMs));
  expect(refundHeight(stepMaxMs)).toBeLessThan(refundHeight(stepMinMs));
});

test.each(seeds)('a nonce is kept through the second of its deadline (seed %i)', (seed) => {
  const pick = chance(seed, 'nonces');
  const world = fakeWorld(4, seed, { version: 6 });
  const keys = world.keys.account(0);
  const ordered: ReturnType<typeof signedTransfer>[] = [];
  for (let block = 0; block < 120; block++) {
    const stepMs = drawStep(pick, block % 40 === 39 ? yearMs : 20_000);
    const timeMs = world.tip.header.timeMs + stepMs;
    const terms = { nonce: BigInt(block), latestMs: timeMs + pick.below(20_000) };
    const fresh = signedTransfer(keys, keys.publicKey, world.tip, terms);
    const replays = ordered.slice(-10);
    const items = [fresh, ...replays].map((signed) => ({ kind: 'transaction', signed }) as const);
    expect(world.block(items, { stepMs }).map(({ item }) => item)).toEqual(items.slice(1));
    ordered.push(fresh);
    const forgotten = ordered
      .map(({ transaction }) => transaction)
      .filter(({ account, nonce }) => !cursorOf(world).usedNonce(account, nonce));
    expect(forgotten.filter(({ latestMs }) => secondOf(latestMs) >= secondOf(timeMs))).toEqual([]);
  }
  for (let block = 0; block < 6; block++) world.block([], { stepMs: stepMaxMs });
  expect(kindsIn(world).filter((kind) => /^(nonce|expir)/.test(kind))).toEqual([]);
});

describe('timers', () => {
  const wake = (world: MachineWorld, timeMs: number) =>
    world.message(0, builtIn('clock'), 'wake', { timeMs });

  test.each(seeds)('fire in the first block after their second (seed %i)', (seed) => {
    const pick = chance(seed, 'timers');
    const world = new MachineWorld(4, seed, { version: 5, epochMs: 10_000 });
    const timers: { readonly message: ReturnType<typeof wake>; readonly timeMs: number }[] = [];
    const setTimer = (): void => {
      const timeMs = world.tip.header.timeMs + 1_000 + drawStep(pick, yearMs) * pick.below(4);
      const message = wake(world, timeMs);
      timers.push({ message, timeMs });
      expect(world.step([0, { sends: [message] }])).toEqual([null]);
    };
    // These timers are older than the index.
    for (let count = 0; count < 15; count++) setTimer();
    closeEpoch(world);
    world.block([switchItem(world, { version: 6 })]);
    for (let count = 0; count < 25; count++) {
      setTimer();
      world.block([], { stepMs: drawStep(pick, yearMs) });
    }
    world.block([], { stepMs: 4_000 * yearMs });
    const times = world.chains.map(({ header }) => header.timeMs);
    for (const { message, timeMs } of timers)
      expect(world.fate(message)).toBe(times.find((one) => secondOf(one) > secondOf(timeMs)));
    expect(kindsIn(world)).not.toContain('timers');
    world.restartEverywhere();
  });

  test('of earlier rules are indexed over several blocks, which cannot jump and miss none', () => {
    const world = new MachineWorld(4, 1, { version: 5, epochMs: 10_000 });
    const firstMs = world.tip.header.timeMs + 86_400_000;
    const late = Array.from({ length: 300 }, (_, at) => wake(world, firstMs + at * 3_600_000));
    for (let at = 0; at < late.length; at += 20)
      expect(world.step([0, { sends: late.slice(at, at + 20) }])).toEqual([null]);
    const soonMs = world.tip.header.timeMs + 1_000;
    const times = Array.from({ length: 20 }, (_, at) => soonMs + 1_000 * at);
    const soon = times.map((timeMs) => wake(world, timeMs));
    expect(world.step([0, { sends: soon }])).toEqual([null]);
    closeEpoch(world);
    world.block([switchItem(world, { version: 6 })]);
    expect(refusalOf(world, stepMaxMs + 1)).toBe('BLOCK_TIME');
    world.block([], { stepMs: stepMaxMs });
    expect(refusalOf(world, stepMaxMs + 1)).toBe('BLOCK_TIME');
    world.block([], { stepMs: stepMaxMs });
    world.block([], { stepMs: yearMs });
    const blockTimes = world.chains.map(({ header }) => header.timeMs);
    expect(soon.map((message) => world.fate(message))).toEqual(
      times.map((timeMs) => blockTimes.find((one) => secondOf(one) > secondOf(timeMs))),
    );
    expect(kindsIn(world).filter((kind) => /^(timer|wake)/.test(kind))).toEqual([]);
  });

  test('are looked for among a limited number of keys in each block', () => {
    const entries = Array.from({ length: 2 * scanLimits.keys }, (_, at) => ({
      key: stateKeys.job(hash('dev', at)),
      value: Uint8Array.of(1),
    }));
    let map = mapUpdate(emptyMap, entries);
    const unfinished = [true, false, false].map((isSwitch) => {
      const cursor = new StateCursor(map);
      indexEarlierTimers(cursor, isSwitch);
      map = cursor.finish();
      return timerScan(new StateCursor(map)).get() !== null;
    });
    expect(unfinished).toEqual([true, true, false]);
  });

  test('that one jump passes are spread over blocks, in order', () => {
    const world = new MachineWorld(4, 1, { version: 6 });
    const firstMs = world.tip.header.timeMs + 86_400_000;
    const messages = Array.from({ length: 600 }, (_, at) => wake(world, firstMs + at * 3_600_000));
    for (let at = 0; at < messages.length; at += 20)
      expect(world.step([0, { sends: messages.slice(at, at + 20) }])).toEqual([null]);
    world.block([], { stepMs: yearMs });
    const unfinished = secondOf(firstMs) + 500 * 3_600;
    expect(firstTimerSecond(cursorOf(world))).toBe(unfinished);
    expect(behind(cursorOf(world), 'wakes').get()).toBe(unfinished);
    world.block();
    expect([world.batches(), behind(cursorOf(world), 'wakes').get()]).toEqual([[], null]);
  });
});
