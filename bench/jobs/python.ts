/** Measures Python scripts against native CPython, and a tiny script against a tiny query. */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { removeTemporaryFolder, temporaryFolder } from '../../node/base/temporary.ts';
import { type PythonSandbox, pythonSandbox } from '../../test/support/python-sandbox.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { interleave, paired, processor, take, wall } from '../support/measure.ts';
import { command } from '../support/watched-command.ts';

const inProject = (path: string): string => join(import.meta.dirname, '../..', path);
const scripts = [
  ['csv and json', 'costs.py', 'birdstrikes.csv'],
  ['re', 'suffixes.py', 'zipcodes.csv'],
  ['decimal', 'euros.py', 'birdstrikes.csv'],
  ['datetime', 'weekdays.py', 'birdstrikes.csv'],
  ['hashlib', 'pseudonyms.py', 'birdstrikes.csv'],
  ['json and statistics', 'delays.py', 'flights-10k.json'],
] as const;
const itemsPerRun = 5;

/** Times only the script's loop: a first, uncounted round pays for the start and the imports. */
const nativeLoop = `import io, json, sys, time
code, data = compile(sys.argv.pop(), "script", "exec"), sys.stdin.buffer.read()
for round in range(${itemsPerRun} + 1):
    if round == 1: start = time.process_time()
    sys.stdin, sys.stdout = (io.TextIOWrapper(io.BytesIO(one), newline="\\n") for one in (data, b""))
    exec(code, {"__name__": "__main__"})
    sys.stdout.flush()
json.dump([(time.process_time() - start) * 1000, sys.stdout.buffer.getvalue().decode()], sys.__stdout__)`;

async function scriptRow(
  [title, script, file]: (typeof scripts)[number],
  sandbox: PythonSandbox,
  native: string,
  effort: Effort,
): Promise<Row> {
  const source = readFileSync(inProject(`test/fixtures/python-scripts/${script}`), 'utf8');
  const input = readFileSync(inProject(`node_modules/vega-datasets/data/${file}`));
  const runItems = async (): Promise<string> => {
    for (let item = 1; item < itemsPerRun; item++) await sandbox.run(source, { input });
    return sandbox.run(source, { input });
  };
  await runItems();
  const ours: number[] = [];
  const theirs: number[] = [];
  for (let run = 0; run < effort.runs(5); run++) {
    const { cpuMs, value } = await take(runItems);
    const printed = execFileSync(native, ['-c', nativeLoop, source], { input, maxBuffer: 2 ** 26 });
    const [nativeMs, output] = JSON.parse(String(printed)) as [number, string];
    if (value !== output) throw new Error(`${script} and native CPython print different results`);
    ours.push(cpuMs / itemsPerRun);
    theirs.push(nativeMs / itemsPerRun);
  }
  const peer = { name: "native CPython's loop", values: theirs };
  return paired(`${title}, ${file}: processor time`, 'ms', ours, peer);
}

/** Times both whole commands on a three-row file, with the engine cached. */
async function tinyRows(effort: Effort): Promise<Row[]> {
  const folder = temporaryFolder('python');
  try {
    writeFileSync(join(folder, 'tiny.csv'), 'n\n1\n2\n3\n');
    writeFileSync(
      join(folder, 'tiny.py'),
      'import sys\nprint(sum(map(int, list(sys.stdin)[1:])))\n',
    );
    const anwansi = (...words: readonly string[]) =>
      command(
        process.execPath,
        [inProject('node/anwansi.mjs'), ...words, '--api', 'embedded'],
        folder,
      );
    const { script, query } = await interleave(effort.runs(5), {
      script: () => anwansi('python', 'tiny.py', '--input', 'tiny.csv'),
      query: () => anwansi('sql', "select sum(n) from 'tiny.csv'"),
    });
    return Object.entries({ processor, wall }).map(([clock, of]) =>
      paired(`a tiny script, whole command: ${clock} time`, 'ms', of(script), {
        name: 'a tiny query',
        values: of(query),
      }),
    );
  } finally {
    await removeTemporaryFolder(folder);
  }
}

async function run(effort: Effort): Promise<readonly Row[]> {
  const native = process.env.NATIVE_PYTHON;
  if (native === undefined) throw new Error('set NATIVE_PYTHON to the path of CPython 3.14');
  const sandbox = await pythonSandbox();
  const rows: Row[] = [];
  try {
    for (const script of scripts) rows.push(await scriptRow(script, sandbox, native, effort));
  } finally {
    await sandbox.close();
  }
  return [...rows, ...(await tinyRows(effort))];
}

export const python: Benchmark = {
  name: 'python',
  question: 'What does a Python script cost in the sandbox, against native CPython?',
  details: /tiny script/,
  run,
};
