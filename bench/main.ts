/** Run the benchmarks that are named, or all; print their rows, and keep them if asked. */
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { tuneHeap } from '../node/heap.ts';
import { type Benchmark, fullEffort, quickEffort, type Row } from './benchmark.ts';
import { describeHost, type Host, load, watchOthers } from './host.ts';
import { formatTable } from './table.ts';

/** Loaded one by one: what one benchmark needs is not in memory while another one runs. */
const benchmarks: Readonly<Record<string, () => Promise<Benchmark>>> = {
  finality: async () => (await import('./finality.ts')).finality,
  share: async () => (await import('./share.ts')).share,
  heavy: async () => (await import('./heavy.ts')).heavy,
  traffic: async () => (await import('./traffic.ts')).traffic,
  receipt: async () => (await import('./receipts.ts')).receipts,
  wordcount: async () => (await import('./wordcount.ts')).wordcount,
  tpch: async () => (await import('./tpch.ts')).tpch,
  sqlJob: async () => (await import('./sql-job.ts')).sqlJob,
  since: async () => (await import('./since.ts')).since,
  items: async () => (await import('./items.ts')).items,
  accept: async () => (await import('./accept.ts')).accept,
  state: async () => (await import('./state.ts')).state,
  blocks: async () => (await import('./blocks.ts')).blocks,
  dearest: async () => (await import('./dearest.ts')).dearest,
  executor: async () => (await import('./executor.ts')).executor,
  metering: async () => (await import('./metering.ts')).metering,
  languages: async () => (await import('./languages.ts')).programLanguages,
  commands: async () => (await import('./commands.ts')).commands,
  python: async () => (await import('./python.ts')).python,
  sql: async () => (await import('./sql.ts')).sql,
  hostile: async () => (await import('./hostile.ts')).hostile,
  compiling: async () => (await import('./compiling.ts')).compiling,
  noise: async () => (await import('./noise.ts')).inputNoise,
  processes: async () => (await import('./processes.ts')).processes,
  errors: async () => (await import('./errors.ts')).errorRates,
  rules: async () => (await import('./rules.ts')).rulesUnderStress,
  machines: async () => (await import('./machines.ts')).machines,
  messages: async () => (await import('./messages.ts')).messages,
  reads: async () => (await import('./reads.ts')).reads,
  scale: async () => (await import('./scale.ts')).scale,
  tables: async () => (await import('./tables.ts')).tables,
  tableSize: async () => (await import('./table-size.ts')).tableSize,
  collections: async () => (await import('./collections.ts')).collections,
  replicating: async () => (await import('./replicating.ts')).replicating,
  stores: async () => (await import('./stores.ts')).stores,
  fleetTask: async () => (await import('./fleet.ts')).fleetTask,
  fleetBusy: async () => (await import('./fleet.ts')).fleetBusy,
  fleetSeat: async () => (await import('./fleet.ts')).fleetSeat,
  load: async () => (await import('./load.ts')).load,
  overload: async () => (await import('./load.ts')).overload,
  restart: async () => (await import('./restart.ts')).restart,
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
  readonly rows: readonly Row[];
};

const readme = fileURLToPath(new URL('README.md', import.meta.url));
const figuresBegin = '<!-- figures: written by `npm run bench -- --readme` -->';
const figuresEnd = '<!-- end of figures -->';

const usage = `Usage: npm run bench -- [NAME...] [--quick] [--json FILE] [--readme]

  NAME         ${Object.keys(benchmarks).join(', ')}; all unless given.

  --quick      Two repetitions of everything: to see that it runs.
  --json FILE  Keep the figures.
  --readme     Write the figures into bench/README.md.`;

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
  for (const name of chosen(names)) {
    try {
      const result = await runOne(await benchmarks[name]!(), quick);
      console.log(`\n${resultText(result)}`);
      results.push(result);
    } catch (error) {
      // The others can still be told.
      console.error(`\n${name} failed:`, error);
      process.exitCode = 1;
    }
  }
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

async function runOne({ name, question, run }: Benchmark, quick: boolean): Promise<Result> {
  const at = performance.now();
  const others = watchOthers();
  const rows = await run(quick ? quickEffort : fullEffort);
  return { name, question, seconds: seconds(at), others: Number(others().toFixed(2)), rows };
}

function seconds(at: number): number {
  return Number(((performance.now() - at) / 1_000).toFixed(1));
}

function hostLine({ processors, model, memoryGiB, system, node, commit }: Host): string {
  return `${processors} processors (${model}), ${memoryGiB} GiB, ${system}, Node ${node}, commit ${commit}`;
}

function resultText({ name, question, seconds: took, others, rows }: Result): string {
  const busy = others > 0.2 ? ` (busy: ratios are worth more than figures)` : '';
  const state = `${took} s; others used ${others} processors meanwhile${busy}.`;
  return `### ${name}\n\n${question} ${state}\n\n${formatTable(rows)}`;
}

/** The sections of the page: those of this run, and the others as they were. */
function figuresText(before: string, { machine, startedAt, quick, results }: Report): string {
  const taken = `Taken ${startedAt.slice(0, 10)}${quick ? ' in a quick run' : ''}: ${hostLine(machine)}.`;
  const sections = new Map(
    before
      .split(/^(?=### )/m)
      .filter((section) => section.startsWith('### '))
      .map((section) => [section.slice(4, section.indexOf('\n')), section.trim()]),
  );
  for (const result of results) sections.set(result.name, `${resultText(result)}\n\n${taken}`);
  return [...sections.values()].join('\n\n');
}

function writeReadme(report: Report): void {
  const text = readFileSync(readme, 'utf8');
  const [head, rest] = text.split(figuresBegin);
  const [before = '', tail] = rest?.split(figuresEnd) ?? [];
  if (head === undefined || tail === undefined)
    throw new Error('README.md has no place for figures');
  writeFileSync(
    readme,
    [head, figuresBegin, '\n\n', figuresText(before, report), '\n\n', figuresEnd, tail].join(''),
  );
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
  if (values.readme) writeReadme(report);
}
