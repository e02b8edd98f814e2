// Goal: dissent is counted once, for the right seat and program and within limits, and only ever causes
// a warning.
// Method: chains with a lying seat and a silent seat, checked against those roles; a restart at every
// height.
import { expect, test } from 'vitest';
import {
  dissentRate,
  dissentTexts,
  rateText,
} from '../../../../../node/api-schema/dissent-view.ts';
import type { Context } from '../../../../../node/cli/frame/command.ts';
import { tellDissent } from '../../../../../node/cli/job/print-dissent.ts';
import { createDissentCounter } from '../../../../../node/validator/runtime/stats/dissent.ts';
import { jobId, signedJobCodec } from '../../../../../protocol/job/job.ts';
import { blobCid, formatCid } from '../../../../../protocol/merkle/blob.ts';
import { hiddenWorld, type LedgerWorld } from '../../../../support/ledger/world.ts';
import { endedIn, everyHeight, runOf } from '../../../../support/nodes/duty-oracle.ts';
import { openMemoryStore } from '../../../../support/storage/memory-store.ts';

const programs = [1, 2, 3].map((byte) => ({ program: Uint8Array.of(byte) }));
const names = programs.map(({ program }) => formatCid(blobCid(program)));

function played(world: LedgerWorld, hasFaults: boolean): LedgerWorld {
  if (hasFaults) world.roles.set(1, 'lie').set(2, 'silent');
  world.block();
  for (const program of programs) world.run([world.job(program, { subtasks: 2 })]);
  return world;
}

/**
 * Counts in ranges that end at the given heights, with a restart before each range and after the last.
 */
async function counted(world: LedgerWorld, heights: readonly number[], programsMax = 8) {
  const [run, store] = [runOf(world), openMemoryStore()];
  const write = (changes: Parameters<typeof store.batch>[0]) =>
    store.batch(changes, { durable: true });
  for (const { signed } of world.jobs.values())
    await write([{ bucket: 'job', key: jobId(signed.job), value: signedJobCodec.encode(signed) }]);
  const started = async (height: number) => {
    const counter = createDissentCounter(run.rules, { all: 1, seat: 8, program: programsMax });
    await counter.restore(store, run.chains[height]!);
    return counter;
  };
  let from = 0;
  for (const to of heights) {
    const [before, chain] = [run.chains[from]!, run.chains[to]!];
    const stretch = { before, chain, ended: endedIn(run, from, to) };
    await write((await started(from)).count(stretch, run.blocks.slice(from, to)));
    from = to;
  }
  return (await started(from)).view(run.rules.seats);
}

test('only the liar dissents, however blocks arrive', async () => {
  const fresh = () => hiddenWorld(7);
  const world = played(fresh(), true);
  const heights = everyHeight(runOf(world));
  const view = await counted(world, heights);
  expect(await counted(world, heights.slice(-1))).toEqual(view);
  const [, liar, silent] = view.seats;
  expect(liar!.dissents).toBeGreaterThan(0);
  expect([liar!.answers, view.all.dissents]).toEqual([liar!.dissents, liar!.dissents]);
  expect(silent).toMatchObject({ answers: 0, low: 0, high: 1 });
  for (const rates of [view.seats, view.programs])
    expect(rates.reduce((sum, { answers }) => sum + answers, 0)).toBe(view.all.answers);
  expect(view.programs.map(({ program }) => program).sort()).toEqual(names.toSorted());
  expect(dissentTexts(view).filter((text) => text.startsWith('seat'))).toEqual([
    `seat 1: ${rateText(liar!)}`,
  ]);

  const few = await counted(world, heights, 2);
  expect(few.programs.map(({ program }) => program).sort()).toEqual(names.slice(1).sort());
  expect(few.all).toEqual(view.all);

  const honest = played(fresh(), false);
  const { all } = await counted(honest, [honest.tip.header.height]);
  expect([all.answers >= 9, all.dissents]).toEqual([true, 0]);
});

test('uses the Wilson interval, rounded outward and with an upper bound above zero', () => {
  expect(dissentRate(263, 81).low).toBeCloseTo(0.2553, 4);
  expect(dissentRate(263, 81).high).toBeCloseTo(0.3662, 4);
  expect(rateText(dissentRate(263, 81))).toBe('81 of 263 answers (95 % interval: 25 to 37 %)');
  expect(rateText(dissentRate(1e6, 0))).toContain('0 to 0.00039 %');
  expect(rateText(dissentRate(3, 3))).toContain('43 to 100 %');
});

test('a dissent count leaves the error bound unchanged, and warns only if it is high', async () => {
  const told = async (dissents: number | null) => {
    const [notes, warnings]: [string[], string[]] = [[], []];
    const output = {
      detail: (text: string) => void notes.push(text),
      warn: (text: string) => void warnings.push(text),
    } as unknown as Context['output'];
    const dissent = async () => {
      if (dissents === null) throw new Error('an older node');
      const all = dissentRate(1_000, dissents);
      return { sinceHeight: 1, all, seats: [], programs: [{ program: names[0]!, ...all }] };
    };
    await tellDissent(
      { dissent },
      { program: blobCid(programs[0]!.program), lossExponent: 6, adversary: '1/10' },
      { seats: 64, adversarial: 6, perLane: 5, skippedViews: 0 },
      { output, signal: new AbortController().signal },
    );
    return { notes, warnings };
  };
  const [none, clean, some, many] = await Promise.all([null, 0, 100, 200].map(told));
  expect(none!.notes).toEqual([
    expect.stringMatching(/5 seats per lane.*quote --seats 64 --loss 1e-6 --adversary 0.1$/),
  ]);
  for (const one of [clean, some, many]) expect(one!.notes[0]).toBe(none!.notes[0]);
  expect(clean!.notes[1]).toContain('0 of 1000 answers');
  expect([clean, some, many].map((one) => one!.warnings.length)).toEqual([0, 0, 1]);
});
