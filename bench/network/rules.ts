/** Measure the default rules under stress: a silent seat, many open jobs, outages, a flood of jobs. */
import { nativeSha256 } from '../../node/base/crypto.ts';
import { installSha256 } from '../../protocol/crypto/hash.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { applyBlock } from '../../protocol/ledger/transition.ts';
import { blockJobCountMax, openJobCountMax } from '../../protocol/params.ts';
import { defaultRules } from '../../protocol/versions.ts';
import { endOf } from '../../test/simulation/outage.ts';
import { hiddenWorld, type LedgerWorld, smallProgram } from '../../test/support/ledger/world.ts';
import { type MeasuredJob, orTimeoutRow, primesJob, runJob, wavesText } from '../jobs/job.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { exactly, interleave, processor, spread } from '../support/measure.ts';
import { startMeasured } from '../support/network.ts';

async function run(effort: Effort): Promise<readonly Row[]> {
  installSha256(nativeSha256);
  return [
    ...(await silentRows(effort.runs(15))),
    await openRow(effort.runs(5)),
    outageRow(),
    floodRow(),
  ];
}

function silentRows(runs: number): Promise<readonly Row[]> {
  const what = 'n = 7, one silent: submit to settled';
  return orTimeoutRow(what, async () => {
    const network = await startMeasured({ seats: 7, silent: 1 });
    try {
      await runJob(network, primesJob(1)); // Warms up.
      const jobs: MeasuredJob[] = [];
      for (let run = 0; run < runs; run++) jobs.push(await runJob(network, primesJob(1)));
      const figure = spread(jobs.map(({ settledMs }) => settledMs));
      return [{ what, unit: 'ms', figure, note: wavesText(jobs) }];
    } finally {
      await network.stop();
    }
  });
}

/** Offers jobs in one block. Their items are slow, so that no seat is late and they stay open. */
function offer(world: LedgerWorld, count: number, fee: bigint): ReturnType<LedgerWorld['block']> {
  const jobs = Array.from({ length: count }, () =>
    world.job(smallProgram, { slowItemMs: 10_000, fee }),
  );
  return world.block(
    jobs.map((signed) => ({ kind: 'job', signed })),
    { stepMs: 250 },
  );
}

/** A ledger to which one account has offered the maximum of open jobs, at the least fee. */
function floodedWorld(leastFee: bigint): LedgerWorld {
  const world = hiddenWorld(4, 1, { version: defaultRules, leastFee });
  for (let jobs = 0; jobs < openJobCountMax; jobs += blockJobCountMax)
    offer(world, blockJobCountMax, leastFee);
  return world;
}

function openCount(world: LedgerWorld): number {
  return new StateCursor(world.tip.map).open().length;
}

async function openRow(runs: number): Promise<Row> {
  const world = floodedWorld(0n);
  world.block([], { stepMs: 250 });
  world.block([], { stepMs: 250 });
  const { chains, bodies, rules } = world;
  const taken = await interleave(runs, {
    apply: () => {
      const applied = applyBlock(chains.at(-2)!, world.tip.header, bodies.at(-1)!, rules);
      if (!applied.ok) throw new Error(`the block does not apply: ${applied.code}`);
    },
  });
  const what = `an empty block with ${openCount(world)} open jobs`;
  return { what, unit: 'ms', figure: spread(processor(taken.apply)) };
}

/** In virtual time: all links are cut before or after the draw of a job. */
function outageRow(): Row {
  const outages = [4, 7].flatMap((seats) =>
    [28, 400, 1_800].flatMap((seconds) =>
      [false, true].map((drawn) => ({ seats, seconds, drawn })),
    ),
  );
  const waves = outages.map((outage) => {
    const end = endOf(outage);
    if (end.state !== 'settled') throw new Error(`after an outage a job is ${end.state}`);
    return end.waves;
  });
  return { what: 'a job over an outage of 28 s to 30 min', unit: 'waves', figure: spread(waves) };
}

/** After a flood at the least fee comes a job that pays more. */
function floodRow(): Row {
  const world = floodedWorld(1n);
  const figure = exactly(openCount(world));
  const next = offer(world, 1, 2n)[0]?.code ?? 'ordered';
  const what = `${openJobCountMax} jobs offered at the least fee`;
  return { what, unit: 'open', figure, note: `the next, at 2 tokens: ${next}` };
}

export const rulesUnderStress: Benchmark = {
  name: 'rules',
  question: 'What do a silent seat, many open jobs, an outage and a flood of jobs cost?',
  run,
};
