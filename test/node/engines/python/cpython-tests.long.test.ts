// Goal: at least 99 % of a sample of CPython's own tests that pass natively also pass in the engine, or
// skip themselves, and the reference lists the others.
// Method: run each module in NATIVE_PYTHON and in a sandbox. A test that ends the item counts as failed,
// and its module is run again without it. The tests are those of Debian's libpython3.11-testsuite.
// Needs: cpython
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { newPlace, packageRoot } from '../../../support/cli/anwansi-process.ts';
import { type PythonSandbox, pythonSandbox } from '../../../support/python-sandbox.ts';

const library = '/usr/lib/python3.11';
const modules =
  `array base64 binascii bisect bool calendar class collections complex contextlib copy csv
  dataclasses decimal defaultdict deque dict enum float format fractions fstring functools generators gzip
  hashlib heapq htmlparser int ipaddress iter itertools json list long math operator ordered_dict patma
  pprint random range re set sort statistics string strptime struct textwrap time tuple urlparse zlib`
    .split(/\s+/)
    .map((name) => `test_${name}`);
const shared = [
  '__init__.py',
  'support/*.py',
  '*_tests.py',
  'test_grammar.py',
  'ann_module*.py',
  'dataclass_*.py',
  '*math_testcases.txt',
  'ieee754.txt',
  '*float*.txt',
  'randv*.pck',
  'decimaltestdata/abs.decTest',
];
const source = readFileSync(
  join(packageRoot, 'test/fixtures/python-scripts/run-cpython-tests.py'),
  'utf8',
);

async function sandboxed(
  python: PythonSandbox,
  module: string,
  leftOut: string[],
): Promise<Record<string, string>> {
  const fatal: Record<string, string> = {};
  for (let attempt = 0; attempt < 10; attempt++) {
    const output = await python.run(source, {
      args: [module, ...leftOut, ...Object.keys(fatal)],
      fuel: 2n ** 39n,
    });
    if (output.startsWith('{')) return { ...JSON.parse(output), ...fatal };
    const last = [...output.matchAll(/<<([^<>]*)>>/g)].at(-1);
    expect(output).not.toMatch(/^too-deep/);
    if (last === undefined) throw new Error(`${module} could not be loaded: ${output}`);
    fatal[last[1]!] = output.slice(last.index + last[0].length);
  }
  return fatal;
}

test("CPython's tests pass", { timeout: 1_800_000 }, async (context) => {
  const native = process.env.NATIVE_PYTHON;
  if (!native || !existsSync(join(library, 'test/test_csv.py')))
    context.skip('it needs NATIVE_PYTHON and libpython3.11-testsuite');
  const { directory, remove } = newPlace();
  onTestFinished(remove);
  const patterns = [...shared, ...modules.flatMap((name) => [`${name}.py`, `${name}/*.py`])];
  const names = globSync(
    patterns.map((pattern) => `test/${pattern}`),
    { cwd: library },
  ).sort();
  for (const name of names) cpSync(join(library, name), join(directory, name));
  // test_decimal also needs the pure-Python version of its module, which Pyodide leaves out.
  cpSync(join(native!, '../../lib/python3.14/_pydecimal.py'), join(directory, '_pydecimal.py'));
  const python = await pythonSandbox(
    [...names, '_pydecimal.py'].map((name) => ({
      name,
      bytes: readFileSync(join(directory, name)),
    })),
  );
  onTestFinished(python.close);

  const outcomes: [id: string, outcome: string][] = [];
  for (const module of modules) {
    const { stdout, stderr } = spawnSync(native!, ['-c', source, module], {
      cwd: directory,
      encoding: 'utf8',
      timeout: 300_000,
    });
    expect(stdout, stderr).toMatch(/^\{/);
    const theirs = Object.entries(JSON.parse(stdout));
    const leftOut = theirs.filter(([, outcome]) => outcome !== 'passed' && outcome !== 'skipped');
    const ours = await sandboxed(
      python,
      module,
      leftOut.map(([id]) => id),
    );
    for (const [id, outcome] of theirs)
      if (outcome === 'passed') outcomes.push([id, ours[id] ?? 'not run']);
  }
  const skipped = outcomes.filter(([, outcome]) => outcome === 'skipped');
  const failed = outcomes.filter(([, outcome]) => !['passed', 'skipped'].includes(outcome));
  console.log(
    `${outcomes.length} pass natively; ${skipped.length} skipped, ${failed.length} failed:\n${failed.join('\n')}`,
  );
  expect(outcomes.length).toBeGreaterThan(4_000);
  expect(failed.length / outcomes.length).toBeLessThanOrEqual(0.01);
  const reference = readFileSync(join(packageRoot, 'docs/reference/python.md'), 'utf8');
  expect(failed.filter(([id]) => !reference.includes(`\`${id.split('.').at(-1)}\``))).toEqual([]);
});
