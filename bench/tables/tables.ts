/** Measure all processor time of a table's transitions against replicas that each run every step. */
import { linesOfBytes, textAt } from '../../protocol/table/row.ts';
import {
  accountsBatch,
  type PlainBatch,
  pagesAt,
  readBlobAt,
  transfersBatch,
  workBatch,
} from '../../test/support/tables/owner.ts';
import { startReplicas } from '../baselines/table-replicas.ts';
import { type Benchmark, fullEffort, type Row } from '../support/benchmark.ts';
import { formatNumber } from '../support/markdown-table.ts';
import { paired, processor, type Taken, take } from '../support/measure.ts';
import {
  applyWholly,
  bankProgram,
  filledTable,
  startTableNetwork,
  tableRows,
} from './table-network.ts';

const sizes = (process.env.BENCH_SEATS ?? '4,7,16').split(',').map(Number);
/** One repetition at full size takes minutes. */
const runs = fullEffort.runs(1);
/** Turns of the loop of `bank` that take about a millisecond in the sandbox. */
const heavyTurns = 14_500;

type TableCase = {
  readonly name: string;
  readonly asked: PlainBatch;
};

function casesOf(rows: number): readonly TableCase[] {
  const [few, some, many] = [1_000, 100, 10].map((part) => Math.ceil(rows / part)) as [
    number,
    number,
    number,
  ];
  const heavy = { batch: workBatch(some, rows, heavyTurns), fuel: 2n ** 25n };
  return [
    { name: `${formatNumber(few)} transfers`, asked: { batch: transfersBatch(few, rows) } },
    {
      name: `${formatNumber(many)} transfers`,
      asked: { batch: transfersBatch(many, rows) },
    },
    { name: 'a message to each row', asked: { each: '{"kind":"interest"}' } },
    { name: `${formatNumber(some)} heavy messages`, asked: heavy },
  ];
}

/** For each case, its repetitions. Engines optimize while they run, so some work comes first, uncounted. */
async function measureCases(
  cases: readonly TableCase[],
  apply: (asked: PlainBatch) => Promise<void>,
): Promise<readonly (readonly Taken<void>[])[]> {
  await apply({ batch: transfersBatch(5_000, tableRows) });
  await apply({ batch: workBatch(100, tableRows, heavyTurns), fuel: 2n ** 25n });
  const taken = cases.map((): Taken<void>[] => []);
  for (let run = 0; run < runs; run++)
    for (const [at, { asked }] of cases.entries()) taken[at]!.push(await take(() => apply(asked)));
  return taken;
}

async function onNetwork(seats: number, cases: readonly TableCase[]) {
  const network = await startTableNetwork(seats);
  try {
    const node = network.nodes[0]!;
    const table = await filledTable(network, tableRows);
    const perLane: number[] = [];
    node.watch((event) => {
      if (event.kind === 'final')
        for (const { record } of event.ended)
          if (record.tier === 'exact') perLane.push(record.plan!.perLane);
    });
    const taken = await measureCases(cases, (asked) => applyWholly(network, table, asked));
    const [page] = await pagesAt(node, table);
    return {
      taken,
      perLane: Math.max(...perLane),
      lines: linesOfBytes((await readBlobAt(node, table, page!))!),
    };
  } finally {
    await network.stop();
  }
}

/** @param lines - Rows that the network has ended with. */
async function onReplicas(seats: number, cases: readonly TableCase[], lines: readonly string[]) {
  const replicas = await startReplicas(seats, await bankProgram(), accountsBatch(tableRows));
  try {
    const taken = await measureCases(cases, replicas.apply);
    for (const line of lines)
      if (line !== `["${textAt(line)}",${replicas.row(textAt(line))}]`)
        throw new Error(`the replicas have not the row ${line}`);
    return taken;
  } finally {
    await replicas.stop();
  }
}

async function run(): Promise<readonly Row[]> {
  const cases = casesOf(tableRows);
  const rows: Row[] = [];
  for (const seats of sizes) {
    // Not in turns: collecting the heap of one would count for the other.
    const { taken, perLane, lines } = await onNetwork(seats, cases);
    const peer = await onReplicas(seats, cases, lines);
    for (const [at, { name }] of cases.entries()) {
      const what = `n = ${seats}, l = ${perLane}, ${formatNumber(tableRows)} rows: ${name}`;
      const replicas = { name: 'PBFT with a root', values: processor(peer[at]!) };
      rows.push(paired(what, 'ms', processor(taken[at]!), replicas));
    }
  }
  return rows;
}

export const tables: Benchmark = {
  name: 'tables',
  question:
    'What processor time does a transition of a table take, where replicas would all run it?',
  run,
};
