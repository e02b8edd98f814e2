/** Run the benchmarks that are named, or all; print their rows, and keep them if asked. */
import { readFileSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { tuneHeap } from '../node/base/heap.ts';
import { type Benchmark, type Figures, fullEffort, quickEffort } from './support/benchmark.ts';
import { describeHost, type Host, load, watchOthers } from './support/host.ts';
import { formatGrid, formatTable } from './support/markdown-table.ts';

/** Loaded one by one: what one benchmark needs is not in memory while another one runs. */
const benchmarks: Readonly<Record<string, () => Promise<Benchmark>>> = {
  finality: async () => (await import('./network/finality.ts')).finality,
  share: async () => (await import('./jobs/share.ts')).share,
  large: async () => (await import('./network/large/large.ts')).large,
  receipt: async () => (await import('./jobs/receipts.ts')).receipts,
  tpch: async () => (await import('./jobs/tpch.ts')).tpch,
  sqlJob: async () => (await import('./jobs/sql-job.ts')).sqlJob,
  since: async () => (await import('./jobs/since.ts')).since,
  items: async () => (await import('./jobs/items.ts')).items,
  dearest: async () => (await import('./network/dearest.ts')).dearest,
  languages: async () => (await import('./jobs/languages.ts')).programLanguages,
  commands: async () => (await import('./jobs/commands.ts')).commands,
  python: async () => (await import('./jobs/python.ts')).python,
  compiling: async () => (await import('./jobs/compiling.ts')).compiling,
  noise: async () => (await import('./jobs/noise.ts')).inputNoise,
  errors: async () => (await import('./jobs/errors.ts')).errorRates,
  rules: async () => (await import('./network/rules.ts')).rulesUnderStress,
  machines: async () => (await import('./extras/machines.ts')).machines,
  reads: async () => (await import('./extras/reads.ts')).reads,
  split: async () => (await import('./tables/split.ts')).split,
  writersPayments: async () => (await import('./tables/large-tables.ts')).writersPayments,
  writersOverload: async () => (await import('./tables/large-tables.ts')).writersOverload,
  writersTransact: async () => (await import('./tables/large-tables.ts')).writersTransact,
  writersSigned: async () => (await import('./tables/signed-tables.ts')).writersSigned,
  writersBank: async () => (await import('./tables/large-tables.ts')).writersBank,
  writersSeats: async () => (await import('./tables/large-tables.ts')).writersSeats,
  writersImport: async () => (await import('./tables/large-tables.ts')).writersImport,
  writersLargeBank: async () => (await import('./tables/large-tables.ts')).writersLargeBank,
  writersIdle: async () => (await import('./tables/large-tables.ts')).writersIdle,
  writersProof: async () => (await import('./tables/large-tables.ts')).writersProof,
  writersBulk: async () => (await import('./tables/large-tables.ts')).writersBulk,
  writersQuery: async () => (await import('./tables/large-tables.ts')).writersQuery,
  writersMirror: async () => (await import('./tables/large-tables.ts')).writersMirror,
  writersRestart: async () => (await import('./tables/large-tables.ts')).writersRestart,
  writersHuge: async () => (await import('./tables/large-tables.ts')).writersHuge,
  definitions: async () => (await import('./tables/definitions.ts')).definitions,
  migration: async () => (await import('./tables/migration/migration.ts')).migration,
  devLoop: async () => (await import('./tables/dev-loop.ts')).devLoop,
  paymentsOverload: async () => (await import('./tables/payments-overload.ts')).paymentsOverload,
  archive: async () => (await import('./tables/archive.ts')).archive,
  growth: async () => (await import('./tables/growth.ts')).growth,
  watchers: async () => (await import('./tables/watchers.ts')).watchers,
  quiet: async () => (await import('./tables/quiet.ts')).quiet,
  faults: async () => (await import('./tables/faults.ts')).faultyValidator,
  transactions: async () => (await import('./tables/transactions.ts')).transactions,
  parts: async () => (await import('./tables/parts/parts.ts')).parts,
  scans: async () => (await import('./tables/scans.ts')).scans,
  writersSteady: async () => (await import('./tables/table-soak.ts')).writersSteady,
  pythonClient: async () => (await import('./tables/python-client.ts')).pythonClient,
  mirror: async () => (await import('./tables/mirror.ts')).mirror,
  mirrorSize: async () => (await import('./tables/mirror-size.ts')).mirrorSize,
  mirrorMemory: async () => (await import('./tables/mirror-memory.ts')).mirrorMemory,
  statements: async () => (await import('./tables/statements.ts')).statements,
  collections: async () => (await import('./extras/collections.ts')).collections,
  stores: async () => (await import('./jobs/stores.ts')).stores,
  fleetBusy: async () => (await import('./jobs/fleet.ts')).fleetBusy,
  fleetSeat: async () => (await import('./jobs/fleet.ts')).fleetSeat,
  load: async () => (await import('./network/load.ts')).load,
  overload: async () => (await import('./network/load.ts')).overload,
};

/** What a run leaves behind. */
type Report = {
  readonly schema: 'anwansi/bench/1';
  readonly startedAt: string;
  readonly quick: boolean;
  readonly machine: Host;
  readonly loadBefore: number;
  readonly loadAfter: number;
  readonly seconds: number;
  readonly results: readonly Result[];
};

type Result = {
  readonly name: string;
  readonly question: string;
  readonly seconds: number;
  /** Processors that others used meanwhile: our own work is not among them. */
  readonly others: number;
} & Figures;

const pages = ['README.md', 'experiments.md'].map((name) => new URL(name, import.meta.url));

const usage = `Usage: npm run bench -- [NAME...] [--quick] [--json FILE] [--readme]

  NAME         ${Object.keys(benchmarks).join(', ')}; all unless given.

  --quick      Two repetitions of everything: to see that it runs.
  --json FILE  Keep the figures.
  --readme     Write the figures into the pages in bench/.`;

function chosen(names: readonly string[]): readonly string[] {
  const unknown = names.filter((name) => !Object.hasOwn(benchmarks, name));
  if (unknown.length > 0)
    throw new Error(`there is no benchmark ${unknown.join(', ')}\n\n${usage}`);
  return Object.keys(benchmarks).filter((name) => names.length === 0 || names.includes(name));
}

async function runAll(names: readonly string[], quick: boolean): Promise<Report> {
  const startedAt = new Date().toISOString();
  const at = performance.now();
  const loadBefore = load();
  const machine = describeHost();
  console.log(hostLine(machine));
  if (loadBefore > 1)
    console.log(`The load is ${loadBefore.toFixed(2)}: somebody else is busy here.`);
  const results: Result[] = [];
  let stopShared: Benchmark['stopShared'];
  for (const name of chosen(names)) {
    try {
      const benchmark = await benchmarks[name]!();
      if (benchmark.stopShared !== stopShared) await stopShared?.();
      stopShared = benchmark.stopShared;
      const result = await runOne(benchmark, quick);
      console.log(`\n${resultText(result)}`);
      results.push(result);
    } catch (error) {
      // The others can still be told.
      console.error(`\n${name} failed:`, error);
      process.exitCode = 1;
    }
  }
  await stopShared?.();
  return {
    schema: 'anwansi/bench/1',
    startedAt,
    quick,
    machine,
    loadBefore,
    loadAfter: load(),
    seconds: seconds(at),
    results,
  };
}

async function runOne(benchmark: Benchmark, quick: boolean): Promise<Result> {
  const { name, question, details, run } = benchmark;
  const at = performance.now();
  const others = watchOthers();
  const found = await run(quick ? quickEffort : fullEffort);
  const figures = 'rows' in found ? found : { rows: found };
  const rows = figures.rows.map((row) =>
    details?.test(row.what) ? { ...row, isDetail: true } : row,
  );
  return {
    name,
    question,
    seconds: seconds(at),
    others: Number(others().toFixed(2)),
    ...figures,
    rows,
  };
}

function seconds(at: number): number {
  return Number(((performance.now() - at) / 1_000).toFixed(1));
}

function hostLine({ processors, model, memoryGiB, system, node, commit }: Host): string {
  return `${processors} processors (${model}), ${memoryGiB} GiB, ${system}, Node ${node}, commit ${commit}`;
}

const isBusy = ({ others }: Result): boolean => others > 0.2;

function loadText(result: Result): string {
  const advice = isBusy(result) ? ', so rely on the ratios' : '';
  return `The run took ${result.seconds} s, and other processes used ${result.others} processors${advice}.`;
}

function tablesText({ rows, grid }: Figures): string {
  return formatTable(rows) + (grid === undefined ? '' : `\n\n${formatGrid(grid)}`);
}

function resultText(result: Result): string {
  return `### ${result.name}\n\n${result.question} ${loadText(result)}\n\n${tablesText(result)}`;
}

/** Replaces the figures of those benchmarks for which a page has a place, and their charts. */
function writePages({ machine, startedAt, quick, results }: Report): void {
  const taken = `Taken ${startedAt.slice(0, 10)}${quick ? ' in a quick run' : ''}: ${hostLine(machine)}.`;
  for (const result of results) {
    const { name, rows, chart } = result;
    const place = new RegExp(`(?<=<!-- figures: ${name} -->).*?(?=<!-- end -->)`, 's');
    const page = pages.find((one) => place.test(readFileSync(one, 'utf8')));
    if (page === undefined) {
      console.log(`No page has a place for the figures of ${name}.`);
      continue;
    }
    const table = tablesText({ ...result, rows: rows.filter(({ isDetail }) => !isDetail) });
    const figures = `\n\n${table}\n\n${taken}${isBusy(result) ? ` ${loadText(result)}` : ''}\n\n`;
    writeFileSync(
      page,
      readFileSync(page, 'utf8').replace(place, () => figures),
    );
    if (chart !== undefined) writeFileSync(new URL(`${name}.svg`, import.meta.url), chart);
  }
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    quick: { type: 'boolean', default: false },
    json: { type: 'string' },
    readme: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});
if (values.help) console.log(usage);
else {
  tuneHeap(); // As the command line does.
  const report = await runAll(positionals, values.quick);
  console.log(`\n${report.seconds} s in all; load ${report.loadAfter.toFixed(2)} at the end.`);
  if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify(report, null, 2)}\n`);
  if (values.readme) writePages(report);
}
