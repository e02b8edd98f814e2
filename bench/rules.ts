/** Compare networks of version 2 with those of version 1, side by side in one run. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nativeSha256 } from '../node/crypto.ts';
import { installSha256 } from '../protocol/crypto/hash.ts';
import { StateCursor } from '../protocol/ledger/state.ts';
import { applyBlock } from '../protocol/ledger/transition.ts';
import { blockJobCountMax, openJobCountMax } from '../protocol/params.ts';
import { endOf } from '../test/simulation/outage.ts';
import {
  fakeWorld,
  hiddenWorld,
  type LedgerWorld,
  smallProgram,
} from '../test/support/ledger-world.ts';
import type { Benchmark, Effort, Row } from './benchmark.ts';
import { orLate, primesWish, putJob, wavesText } from './job.ts';
import { interleave, paired, processor, spread, take, wall } from './measure.ts';
import { type MeasuredNetwork, type MeasuredOptions, startMeasured } from './network.ts';
import { countAsJob, words } from './wordcount.ts';

const megabyte = 1_000_000;
const inputMb = 8;

async function run(effort: Effort): Promise<readonly Row[]> {
  installSha256(nativeSha256);
  return [
    ...(await settleRows({ seats: 4 }, 'n = 4: submit to settled', effort.runs(9))),
    ...(await settleRows({ seats: 7 }, 'n = 7: submit to settled', effort.runs(9))),
    ...(await settleRows({ seats: 7, silent: 1 }, 'n = 7, one silent: the same', effort.runs(15))),
    await openRow(effort.runs(5)),
    outageRow(),
    floodRow(),
    ...(await wordRows(4, effort.runs(15))),
    ...(await wordRows(7, effort.runs(7))),
  ];
}

/** Runs something on a network of each version, in turns. */
async function onBoth<T>(
  options: MeasuredOptions,
  runs: number,
  act: (network: MeasuredNetwork) => Promise<T>,
): Promise<{ readonly old: readonly T[]; readonly young: readonly T[] }> {
  const networks = [
    await startMeasured({ ...options, rules: 1 }),
    await startMeasured({ ...options, rules: 2 }),
  ] as const;
  const made: [T[], T[]] = [[], []];
  try {
    for (let run = 0; run <= runs; run++)
      for (const [at, network] of networks.entries()) {
        const result = await act(network);
        if (run > 0) made[at]!.push(result); // The first one warms up.
      }
  } finally {
    for (const network of networks) await network.stop();
  }
  return { old: made[0], young: made[1] };
}

const first = 'version 1';

function settleRows(options: MeasuredOptions, what: string, runs: number): Promise<readonly Row[]> {
  return orLate(what, async () => {
    const { old, young } = await onBoth(options, runs, (one) => putJob(one, primesWish(1)));
    const times = (jobs: typeof old): number[] => jobs.map(({ settledMs }) => settledMs);
    const row = paired(what, 'ms', times(young), { name: first, values: times(old) });
    return [{ ...row, note: `version 2: ${wavesText(young)}` }];
  });
}

/** An empty block on top of as many open jobs as a network bears. */
async function openRow(runs: number): Promise<Row> {
  const worlds = [1, 2].map((version) => {
    const world = fakeWorld(4, 1, { version });
    for (let jobs = 0; jobs < openJobCountMax; jobs += blockJobCountMax)
      world.block(
        Array.from({ length: blockJobCountMax }, () => ({
          kind: 'job',
          // Slow items: their lanes have time, and nobody is late yet.
          signed: world.job(smallProgram, { slowItemMs: 10_000 }),
        })),
        { stepMs: 250 },
      );
    world.block([], { stepMs: 250 });
    world.block([], { stepMs: 250 });
    return world;
  });
  const [old, young] = worlds.map(applyLast) as [() => void, () => void];
  const taken = await interleave(runs, { old, young });
  return paired(`an empty block with ${openJobCountMax} open jobs`, 'ms', processor(taken.young), {
    name: first,
    values: processor(taken.old),
  });
}

/** In virtual time: all links are cut before or after the draw of a job. */
function outageRow(): Row {
  const outages = [4, 7].flatMap((seats) =>
    [28, 400, 1_800].flatMap((seconds) =>
      [false, true].map((drawn) => ({ seats, seconds, drawn })),
    ),
  );
  const waves = (version: number): number[] =>
    outages.map((outage) => {
      const end = endOf({ ...outage, version });
      if (end.state !== 'settled') throw new Error(`after an outage a job is ${end.state}`);
      return end.waves;
    });
  return paired('a job over an outage of 28 s to 30 min', 'waves', waves(2), {
    name: first,
    values: waves(1),
  });
}

/** One account offers all that a network bears at its least fee; then comes a job that pays more. */
function floodRow(): Row {
  const [old, young] = [fakeWorld(4, 1), hiddenWorld(4, 1, { leastFee: 1n })].map((world) => {
    const offer = (count: number, fee: bigint) => {
      const jobs = Array.from({ length: count }, () =>
        world.job(smallProgram, { slowItemMs: 10_000, fee }),
      );
      return world.block(
        jobs.map((signed) => ({ kind: 'job', signed })),
        { stepMs: 250 },
      );
    };
    for (let jobs = 0; jobs < openJobCountMax; jobs += blockJobCountMax)
      offer(blockJobCountMax, world.genesis.leastFee ?? 0n);
    const open = new StateCursor(world.tip.map).open().length;
    return { open, next: offer(1, 2n)[0]?.code ?? 'ordered' };
  });
  const what = `${openJobCountMax} jobs offered at the least fee`;
  const row = paired(what, 'open', [young!.open], { name: first, values: [old!.open] });
  return { ...row, note: `the next, at 2 tokens: ${young!.next}; ${first}: ${old!.next}` };
}

function applyLast({ chains, bodies, rules }: LedgerWorld): () => void {
  return () => {
    const { header } = chains.at(-1)!;
    const applied = applyBlock(chains.at(-2)!, header, bodies.at(-1)!, rules);
    if (!applied.ok) throw new Error(`the block does not apply: ${applied.code}`);
  };
}

async function wordRows(seats: number, runs: number): Promise<readonly Row[]> {
  const folder = await mkdtemp(join(tmpdir(), 'anwansi-bench-'));
  const what = `n = ${seats}: ${inputMb} MB of words`;
  try {
    const path = join(folder, 'words.txt');
    await writeFile(path, words(inputMb * megabyte));
    return await orLate(what, async () => {
      const { old, young } = await onBoth({ seats }, runs, (one) =>
        take(() => countAsJob(one, path)),
      );
      const rate = (taken: typeof old): number[] => wall(taken).map((ms) => inputMb / (ms / 1_000));
      const row = paired(what, 'MB/s', rate(young), { name: first, values: rate(old) });
      const parts = (taken: typeof old): string =>
        (['prepareMs', 'settledMs', 'finishMs'] as const)
          .map((part) => Math.round(spread(taken.map(({ value }) => value[part])).median))
          .join(' + ');
      return [
        { ...row, note: `prepare, settle, verify: ${parts(young)} ms; ${first}: ${parts(old)}` },
      ];
    });
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

export const rulesVersions: Benchmark = {
  name: 'rules',
  question: 'How much faster are the rules of version 2?',
  run,
};
