/**
 * Finds out what the quick tests miss: `npm run test:mutations -- [AREA | PATH ...]`.
 *
 * A *mutant* is the source with one small change. A test that fails with it *kills* it. A mutant that
 * survives needs a new test, or an entry in `harmless.json` that says why no test can tell the difference.
 *
 * The first pass runs each sampled mutant against the quick tests of its folder. The second pass,
 * `--all-tests`, runs the survivors against all but the whole tests. Each result is saved at once, and a later
 * run skips the mutants that were killed.
 */
import { hash } from 'node:crypto';
import { appendFileSync, mkdirSync, readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { areas, closestFirst, sourceFiles, testsOf } from './areas.ts';
import reasons from './harmless.json' with { type: 'json' };
import { type Mutant, mutantsOf } from './mutants.ts';
import { runTests, type TestRun } from './run-tests.ts';

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    count: { type: 'string', default: '40' },
    seed: { type: 'string', default: '1' },
    'all-tests': { type: 'boolean', default: false },
  },
});
const count = Number(options.count);
if (!Number.isInteger(count) || count < 1) throw new Error('--count must be a positive integer');

const resultsPath = 'tmp/mutations.jsonl';
mkdirSync('tmp', { recursive: true });
/** By the id of a mutant, the test that killed it; null if it survived. */
const results = new Map<string, string | null>(
  readFileSync(resultsPath, { encoding: 'utf8', flag: 'a+' })
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line)),
);

function statusOf({ id }: Mutant): 'killed' | 'harmless' | 'survived' | 'untried' {
  if (results.get(id)) return 'killed';
  if (id in reasons) return 'harmless';
  return results.has(id) ? 'survived' : 'untried';
}

/** The mutants with the lowest hashes, so that an edit changes little of the sample. */
async function sample(paths: readonly string[]): Promise<readonly Mutant[]> {
  const mutants = await Promise.all(paths.flatMap(sourceFiles).map(mutantsOf));
  return mutants
    .flat()
    .map((mutant) => ({ mutant, rank: hash('sha256', `${options.seed} ${mutant.id}`) }))
    .sort((a, b) => (a.rank < b.rank ? -1 : 1))
    .slice(0, count)
    .map(({ mutant }) => mutant);
}

const baselines = new Map<string, TestRun>();

/** The run without a mutant. It has to pass; otherwise every mutant would count as killed. */
function baseline(filters: readonly string[]): TestRun {
  const name = filters.join(' ') || 'npm test';
  if (!baselines.has(name)) {
    const run = runTests(filters, null, 3_600);
    if (run.failure !== null) throw new Error(`A test fails without a mutant: ${run.failure}`);
    if (run.files.length === 0) throw new Error(`${name} has no quick tests`);
    console.log(`${name} passes without a mutant, in ${run.processorSeconds.toFixed(1)} s`);
    baselines.set(name, run);
  }
  return baselines.get(name)!;
}

function attempt(mutant: Mutant): void {
  const isAll = options['all-tests'];
  const { files, processorSeconds } = baseline(isAll ? [] : testsOf(mutant.file));
  const run = runTests(closestFirst(files, mutant.file), mutant, 2 * processorSeconds + 5);
  results.set(mutant.id, run.failure);
  appendFileSync(resultsPath, `${JSON.stringify([mutant.id, run.failure])}\n`);
  const outcome = run.failure === null ? 'SURVIVED' : `killed by ${run.failure}`;
  console.log(`${mutant.id}\n  ${outcome} (${run.processorSeconds.toFixed(1)} s)`);
}

const samples = new Map<string, readonly Mutant[]>();
for (const name of positionals.length > 0 ? positionals : Object.keys(areas))
  samples.set(name, await sample(areas[name] ?? [name]));
const sampled = [...samples.values()].flat();
const having = (status: ReturnType<typeof statusOf>, among = sampled): readonly Mutant[] =>
  among.filter((mutant) => statusOf(mutant) === status);

// Earlier survivors come last, so that an interrupted run makes progress first.
const pending = [...(options['all-tests'] ? [] : having('untried')), ...having('survived')];
for (const mutant of pending) attempt(mutant);

const table = [...samples].map(([name, mutants]) => [
  name,
  {
    sampled: mutants.length,
    ...Object.fromEntries(
      Object.entries(Object.groupBy(mutants, statusOf)).map(([status, { length }]) => [
        status,
        length,
      ]),
    ),
  },
]);
console.table(Object.fromEntries(table));
for (const { id, line } of having('survived')) console.log(`Survived at line ${line}: ${id}`);
process.exitCode = having('survived').length > 0 ? 1 : 0;
