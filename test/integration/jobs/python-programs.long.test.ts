// Goal: Python programs run as files and as projects, explain their author's mistakes, and are rejected
// if their combine depends on the order.
// Method: the commands on a network of four. Each build takes seconds, so one program evaluates the
// expressions in its parameters, and stands for many.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { zipSync } from 'fflate';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { testLaws } from '../../../node/authoring/laws-test.ts';
import { runLocally } from '../../../node/authoring/local-job.ts';
import { openItems, sandboxProgram } from '../../../node/authoring/workspace.ts';
import { enableMemo } from '../../../node/base/cache/cache.ts';
import { dataSetCommands } from '../../../node/cli/data/data-set-commands.ts';
import { untestedLines } from '../../../node/cli/job/print-laws.ts';
import { runOn } from '../../../node/cli/job/run.ts';
import { programBench } from '../../../node/cli/program/bench.ts';
import { programBuild, programNew, programTest } from '../../../node/cli/program/program.ts';
import { verify as verifyCommand } from '../../../node/cli/verify/verify.ts';
import { forgetful, lawsBefore } from '../../../node/client/preflight/laws/cache.ts';
import { programFromRecipe } from '../../../node/engines/python/program.ts';
import { withoutEnvelope } from '../../../node/engines/python/receipt/envelope.ts';
import { programRecipe } from '../../../node/engines/python/recipe.ts';
import { programInput } from '../../../node/engines/reader/program-input.ts';
import { machineProgram } from '../../../node/program/admitted.ts';
import { findFiles } from '../../../node/program/find-files.ts';
import { tableProgram } from '../../../node/program/kind.ts';
import type { SandboxedProgram } from '../../../node/program/program.ts';
import { sameBytes, utf8 } from '../../../protocol/bytes.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { filesOf } from '../../support/manual/page.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

// Like the real commands, reuse the rewritten engine instead of rewriting it in every sandbox.
await enableMemo();

const directory = mkdtempSync(join(tmpdir(), 'anwansi-python-programs-'));
const at = (name: string): string => join(directory, name);
const cleanUps: (() => unknown)[] = [];
afterAll(async () => {
  for (const cleanUp of cleanUps.reverse()) await cleanUp();
  rmSync(directory, { recursive: true });
});

function put(name: string, text: string): string {
  mkdirSync(dirname(at(name)), { recursive: true });
  writeFileSync(at(name), text);
  return at(name);
}

let network: TestNetwork | undefined;
const run = runOn(async () => {
  network ??= await startTestNetwork({ unchecked: true });
  return { ...network, stop: async () => {} };
});
cleanUps.push(() => network?.stop());

const anwansi = (line: string, ...more: string[]) =>
  runWords(
    [run, programNew, programBuild, programTest, programBench, verifyCommand, ...dataSetCommands],
    [...line.split(' '), ...more],
    { directory, environment: { ANWANSI_DATA_DIR: at('data') } },
  );

// The name of the file is not that of a module, and its sibling hides a preloaded one.
put('statistics.py', 'def fail(x):\n    return 1 / x\n');
put(
  'any-program.py',
  `import statistics
from collections import Counter
from decimal import MAX_PREC, Decimal, localcontext

def map(rows, parameters):
    print("not part of the result")
    return [parameters.get("combine"), eval(parameters["map"], globals() | locals())]

def combine(first, second):
    (how, a), (_, b) = first, second
    with localcontext(prec=MAX_PREC):
        return None if how is None else [how, eval(how)]

def render(value):
    return value[1]

if __name__ == "__main__":
    raise SystemExit
`,
);
// These amounts add up exactly, so only generated values show that floats are rounded.
const amounts = put('amounts.csv', 'site,amount\nnorth,10.5\nsouth,20\nnorth,0.25\n');
const floats = 'sum(float(row["amount"]) for row in rows)';

describe('in the sandbox', () => {
  let opened: SandboxedProgram;
  beforeAll(async () => {
    const { signal } = new AbortController();
    const onExit = (cleanUp: () => unknown): void => void cleanUps.push(cleanUp);
    opened = await sandboxProgram({ signal, resolvePath: at, onExit }, 'any-program.py', '');
  });

  async function resultOf(map: string, input = amounts): Promise<string> {
    const parameters = utf8(JSON.stringify({ map }));
    const { sandboxed, items } = await openItems({ ...opened, parameters }, input);
    const job = await runLocally(sandboxed, items, '1');
    return job.kind === 'done' ? Buffer.from(job.result).toString() : JSON.stringify(job);
  }

  async function preflight(map: string, combine?: string) {
    const { program } = opened;
    const input = await programInput(program.bytes, await findFiles([amounts]));
    const parameters = JSON.stringify({ map, combine });
    return (await lawsBefore(
      { program, parameters, input },
      { ...opened, remembered: forgetful },
    ))!;
  }

  const asTest = (map: string, combine?: string) => {
    const parameters = JSON.stringify({ map, combine });
    return testLaws(opened, { name: '', inputPath: amounts, parameters, expected: null }, '1');
  };

  test('rows have the cells of the file', async () => {
    const input = put('cells.csv', 'name,n\n"a\tb\nc",1\nC:\\new\\\\t,\né\u2028😀,3\n');
    expect(JSON.parse(await resultOf('rows', input))).toEqual([
      { name: 'a\tb\nc', n: '1' },
      { name: 'C:\\new\\\\t', n: '' },
      { name: 'é\u2028😀', n: '3' },
    ]);
  });

  test.each([
    ['{"b": (1, -0.0), 10: None, 9: Counter("aa")}', '{"10":null,"9":{"a":2},"b":[1,0.0]}'],
    ['[2**70, "é", chr(0xd800)]', '[1180591620717411303424,"é","\\ud800"]'],
    ['"text"', 'text'],
  ])('the value %s is canonical', async (map, expected) => {
    expect((await resultOf(map)).replace(/\s/g, '')).toBe(expected);
  });

  test.each([
    ['{"a": [{1}]}', /map returned a value of type set at \[1]\['a']\[0].*sorted/],
    ['Decimal(1)', /type Decimal.*cents/],
    ['float("nan")', /returned nan.*finite/],
    ['{(1, 2): 3}', /a key of type tuple/],
    ['{1: 1, "1": 2}', /two keys/],
    ['rows.append(rows) or rows', /contains itself/],
    ['None', /render returned None/],
    [
      'statistics.fail(0)',
      /any-program\.py.*line 7.*statistics\.py.*line 2.*1 \/ x.*ZeroDivisionError/,
    ],
  ])('the value %s is explained', async (map, expected) => {
    expect(await resultOf(map)).toMatch(expected);
  });

  test.each([
    ['format(__import__("datetime").time(19, 8), "%l:%M %P")', /^ 7:08 pm$/],
    ['__import__("locale").setlocale(0, "C")', /^C$/],
    ['__import__("locale").setlocale(0, "de_DE.UTF-8")', /unsupported locale/],
    ['__import__("os").environ.setdefault("TZ", "UTC")', /^UTC$/],
    ['__import__("os").environ.setdefault("TZ", "EST5")', /TZ=EST5 is not supported/],
  ])('the C library computes %s or raises an error', async (map, expected) => {
    expect(await resultOf(map)).toMatch(expected);
  });

  test.each([
    ['keeping the first value', 'rows[0]["site"]', 'a', 'commutative'],
    ['a sum of floats', floats, 'a + b', 'associative'],
  ])('%s breaks a law', async (_, map, combine, law) => {
    expect((await preflight(map, combine)).report.verdict).toBe('refuted');
    expect(await asTest(map, combine)).toMatchObject({
      state: 'failed',
      fault: expect.stringMatching(law),
    });
  });

  test('an exact sum of decimals passes, even if its items are expensive', async () => {
    const map = 'str(Decimal(rows[0]["amount"]) + 0 * sum(range(10**6 * (len(rows) == 3))))';
    const { report } = await preflight(map, 'str(Decimal(a) + Decimal(b))');
    expect([report.verdict, report.pool.items]).toEqual(['none-found', 1]);
    expect(Math.min(report.tried.commutative, report.tried.associative)).toBeGreaterThan(15);
  });

  test('a check that could combine nothing says so', async () => {
    const status = await preflight('1 / 0');
    const [line] = untestedLines(status, { program: 'x.py', input: [], params: undefined });
    expect([status.report.verdict, line]).toEqual([
      'untested',
      expect.stringMatching(/^not tested.*no sampled item/),
    ]);
    // This combine fails for all values.
    expect(await asTest('1')).toMatchObject({
      state: 'unrun',
      fault: expect.stringContaining('not tested'),
    });
  });

  test('tables and machines refuse the built program', () => {
    for (const use of [tableProgram, machineProgram])
      expect(() => use(opened.program)).toThrow(/written in Python/);
  });
});

describe('the commands', () => {
  test('run the example of the guide on a folder with several items', async () => {
    put('rain.py', filesOf('docs/guides/job-programs.md')['rain.py']!);
    const day = `2012-01-01,0.1,${'x'.repeat(500)}\n`;
    put('days/a.csv', `date,precipitation,note\n${day.repeat(3_000)}`);
    put('days/b.csv', 'precipitation,date,note\n20,2013-01-01,\n');
    const { document, err } = await anwansi('run rain.py --input days/ --json -v');
    expect(document.data?.result.text, err).toBe('2012 300.0 mm\n2013 20.0 mm');
    expect(document.data.work.items).toBeGreaterThan(1);
    expect(err).toContain('laws: no counterexample');
  });

  test('do not submit a mean of means', async () => {
    const parameters = JSON.stringify({ map: floats, combine: '(a + b) / 2' });
    const { exitCode, err } = await anwansi(
      'run any-program.py --input amounts.csv --params',
      parameters,
    );
    expect([exitCode, err]).toEqual([4, expect.stringContaining('breaks a law')]);
  });

  test('say that the laws were not tested if no combine succeeded', async () => {
    const { out, err } = await anwansi(
      'run any-program.py --input amounts.csv --params {"map":"7"}',
    );
    expect([out.trim(), err]).toEqual(['7', expect.stringMatching(/not tested.*no two values/)]);
  });

  test.each(['statuses', 'sums --template rows'])(
    'create, build and test the project %s',
    async (words) => {
      const [name] = words.split(' ');
      await anwansi(`program new ${words} --lang python`);
      const built = await anwansi(`program build ${name}`);
      const { exitCode, out } = await anwansi(`program test ${name} --seed 1`);
      expect([exitCode, out], built.err).toEqual([
        0,
        expect.stringMatching(/ok +the laws of combine: no counterexample in \d{2,}/),
      ]);
      const program = new Uint8Array(readFileSync(at(`${name}/${name}.wasm`)));
      expect(sameBytes(await programFromRecipe(programRecipe(program)!), program)).toBe(true);
    },
  );

  test('run a project over whole files, with a wheel and the data of a package', async () => {
    const settings = {
      name: 'sizes',
      version: '1',
      language: 'python',
      cut: { kind: 'whole' },
      input: { kind: 'files' },
    };
    put('sizes/program.json', JSON.stringify(settings));
    put('sizes/source/words/__init__.py', '');
    put('sizes/source/words/binary.txt', 'not text');
    writeFileSync(
      at('sizes/source/loud-1-py3-none-any.whl'),
      zipSync({ 'loud/__init__.py': utf8('shout = str.upper') }),
    );
    put(
      'sizes/source/program.py',
      `from operator import or_ as combine
def map(text, parameters, data, path):
    import importlib.resources, loud
    binary = importlib.resources.read_text("words", "binary.txt")
    return {path: [binary if text is None else loud.shout(text), len(data)]}
`,
    );
    put('files/a b.txt', '\ufeffhi\n');
    put('files/deep/c.bin', '\0');
    await anwansi('program build sizes');
    const { out, err } = await anwansi('run sizes --each files --unchecked');
    expect(JSON.parse(out || 'null'), err).toEqual({
      'a b.txt': ['HI\n', 6],
      'deep/c.bin': ['not text', 1],
    });
  });

  test('keep engine 1 for a receipts file that began with it, and compare its sources', async () => {
    put(
      'year/program.json',
      JSON.stringify({ name: 'year', version: '1', language: 'python', cut: { kind: 'lines' } }),
    );
    const source = 'import time\ncombine = max\ndef map(): return "in " + time.strftime("%Y %P")\n';
    put('year/source/program.py', source);
    await anwansi('program build year');
    const recipe = programRecipe(new Uint8Array(readFileSync(at('year/year.wasm'))))!;
    writeFileSync(at('first.wasm'), await programFromRecipe(recipe, {}, 1));
    await anwansi('data add amounts amounts.csv');
    const runSince = (program: string, file: string) =>
      anwansi(`run ${program} --data amounts --since ${file} --unchecked`);
    const warnings = /clock \(program.py:3\).*version 1 of the Python/s;
    for (const program of ['first.wasm', 'year']) {
      const { out, err } = await runSince(program, 'first.receipts');
      expect([out.trim(), err]).toEqual(['in', expect.stringMatching(warnings)]);
    }
    const { out, err } = await runSince('year', 'second.receipts');
    expect([out.trim(), err]).toEqual(['in 1970 am', expect.stringContaining('read the clock')]);
    expect(err).not.toContain('version 1');

    const compare = (file: string) => anwansi(`verify ${file} --trust dev --program year --json`);
    const report = await compare('first.receipts');
    expect([report.exitCode, report.out]).toEqual([0, expect.stringMatching(warnings)]);
    writeFileSync(
      at('bare.receipts'),
      withoutEnvelope(new Uint8Array(readFileSync(at('first.receipts')))),
    );
    expect((await compare('bare.receipts')).exitCode).toBe(0);
    put('year/source/program.py', source.replace('max', 'min'));
    expect((await compare('first.receipts')).out).toContain('AUDIT_OTHER_PROGRAM');
  });

  test('report a syntax error with its line', async () => {
    put('broken.py', 'combine = max\ndef map(text)\n    return 1\n');
    const { exitCode, err } = await anwansi('program bench broken.py --input amounts.csv');
    expect([exitCode, err]).toEqual([2, expect.stringMatching(/broken\.py.*line 2/s)]);
  });

  test.each(['machine', 'transact'])(
    'refuse a new Python project of the template %s',
    async (template) => {
      expect(
        (await anwansi(`program new step --lang python --template ${template}`)).err,
      ).toContain('PROGRAM_KIND');
    },
  );
});
