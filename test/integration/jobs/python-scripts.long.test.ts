// Goal: Python scripts give the output of native CPython despite a lying seat, and fail with clear errors.
// Method: run the command and the library on one shared network.
// Needs: cpython

import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { enableMemo } from '../../../node/base/cache/cache.ts';
import { pythonOn } from '../../../node/cli/job/python.ts';
import { python, verify } from '../../../node/client/index.ts';
import { localNode } from '../../../node/embedded/local-node.ts';
import { folderFiles } from '../../../node/program/files.ts';
import { type Embedded, startEmbedded } from '../../../node/validator/runtime/dev-network.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { newPlace, packageRoot } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';

// Like the real commands, reuse the rewritten engine instead of rewriting it in every sandbox.
await enableMemo();

const native = process.env.NATIVE_PYTHON;
const { directory, remove } = newPlace();
const at = (name: string): string => join(directory, name);
const flights = 'flights-2k.json flights-5k.json';
let network: Embedded;

beforeAll(async () => {
  cpSync(join(packageRoot, 'test/fixtures/python-scripts'), directory, { recursive: true });
  for (const name of `zipcodes.csv birdstrikes.csv airports.csv ${flights}`.split(' '))
    cpSync(join(packageRoot, 'node_modules/vega-datasets/data', name), at(name));
  const nonce = new Uint8Array(32);
  network = await startEmbedded({
    seats: 4,
    faulty: 1,
    fault: 'wrong-result',
    nonce,
    readable: [],
    unchecked: true,
    sharesItems: true,
  });
});

afterAll(async () => {
  await network.stop();
  remove();
});

function put(name: string, content: string | Uint8Array): void {
  mkdirSync(dirname(at(name)), { recursive: true });
  writeFileSync(at(name), content);
}

function run(line: string) {
  const command = pythonOn({ start: async () => network, find: async () => null });
  return runWords([command], `python --nodes 4 ${line}`.split(' '), { directory });
}

function runSource(source: string | Uint8Array, options = '') {
  put('job.py', source);
  return run(`job.py ${options}`.trim());
}

describe('failures', () => {
  test.each([
    ['while True: pass', /used up .* fuel.*--fuel.*infinite loop/s],
    ['rows = []\nwhile True: rows.append([0] * 999)', /line 2.*\nMemoryError\n.*256 MiB/s],
    ['def f(): f()\nf()', /\nRecursionError/],
    ['import helpers', /named 'helpers'\n.*--with PATH/s],
    ['import pandas as pd', /pandas is not supported/],
    ['open("zipcodes.csv")', /FileNotFoundError.*--each PATH.*--file PATH/s],
    ['\nprint "a"', /job.py failed\n {2}File "job.py", line 2\n {4}print "a"\n.*SyntaxError/s],
    ['import signal\nsignal.alarm(1)', /sandbox lacks, such as signals/],
    ['open(__file__)', /not a file in the sandbox.*--file job.py/s],
    ['import pathlib\npathlib.Path.home()', /no users.*--env HOME/s],
    ['import hashlib\nhashlib.new("ripemd160")', /no OpenSSL/],
    [
      'import sqlite3\nsqlite3.connect("a").executescript("pragma journal_mode=wal; create table t(a)")',
      /WAL mode/,
    ],
    ['# /// script\n# dependencies = ["a", "b"]\n# ///\nimport a', /not added: a, b/],
    ['raise SystemExit(3)', /exit status 3.*--ok-status 0,3/s],
  ])('%j is refused before payment', async (source, message) => {
    const { exitCode, err } = await runSource(source);
    expect(err).toMatch(message);
    expect(err).toContain('Nothing was submitted or paid');
    expect(exitCode).toBe(8);
  });

  test.each([
    ['absent.py', 3, 'does not exist'],
    ['birdstrikes.csv', 2, 'limit of 1 MiB'],
    ['costs.py --out costs.py', 2, 'the script'],
    ['costs.py --with numpy', 2, 'numpy is not supported'],
    ['costs.py --with airports.csv', 2, '--file'],
    ['costs.py --with fast', 2, 'fast/core.so is a native extension'],
    ['costs.py --env ANWANSI_SCRIPT=1', 2, 'ANWANSI_SCRIPT'],
  ])('%s is refused', async (line, code, message) => {
    put('fast/core.so', '');
    expect(await run(line)).toMatchObject({
      exitCode: code,
      err: expect.stringContaining(message),
    });
  });

  test('blames the line that raises the exception, not one that fails for being alone', async () => {
    put('values.txt', '1\nx\n3\n4\n');
    const { err } = await runSource(
      'import statistics, sys\nstatistics.stdev([int(line) for line in sys.stdin])',
      '--input values.txt',
    );
    // The search has a time limit, after which it names no line.
    expect(err).toMatch(/failed on (line 2 of the input: "x"|item 0|the item from line 1 .*)\n/);
  });

  test('seats survive endless loops and allocation, and the traceback follows', async () => {
    const looped = await runSource('while True: pass', '--unchecked --fuel 200M');
    expect(looped.err).toMatch(/JOB_ITEM_FAILED .*used up/);
    const full = await runSource(
      'rows = []\nwhile True: rows.append([0] * 999)',
      '--unchecked --input airports.csv',
    );
    expect(full.err).toMatch(/JOB_ITEM_FAILED job.py failed.*\nMemoryError\nThe job was paid for/s);
    expect((await runSource('print(6 * 7)')).out).toBe('42\n');
  });
});

test('refuses a mean that is added up, but not a sum of floats', async () => {
  const total =
    'import csv, sys\nv = [int(r["Cost Repair"]) / 7 + 0.1 for r in csv.DictReader(sys.stdin)]\nprint(sum(v)';
  const options = '--input birdstrikes.csv --header --combine sum';
  const mean = await runSource(`${total} / len(v))`, `${options} --cut lines`);
  expect(mean.err).toMatch(/PROGRAM_CUT_DEPENDENT .*added up.*--cut whole/s);
  expect(await runSource(`${total})`, options)).toMatchObject({
    exitCode: 0,
    err: expect.not.stringContaining('warning'),
  });
  const perFile = await runSource(
    'print(\'{"mean_delay": 1.5}\')',
    `--input ${flights} --cut whole --combine json`,
  );
  expect(perFile.err).toMatch(/PROGRAM_CUT_DEPENDENT .*once per file.*`mean`/s);
});

test.each(['--cut whole --header --input', '--cut whole --input', '--each'])(
  'with %s and two files, refuses a maximum but not a sum',
  async (options) => {
    put('parts/a.csv', 'n\n10\n20\n5\n7\n');
    put('parts/b.csv', 'n\n30\n1\n');
    for (const name of ['max', 'sum']) {
      const source = `import sys\nprint(${name}(map(int, sys.stdin.readlines()[1:])))`;
      const { err, exitCode } = await runSource(source, `${options} parts --combine sum`);
      expect([exitCode, /once per file/.test(err)], err).toEqual(
        name === 'max' ? [4, true] : [0, false],
      );
    }
  },
);

test('runs a long UTF-16 script that imports a package folder', async () => {
  put('words/__init__.py', Buffer.from('# coding: cp1252\r\nword = "\x80"\r\n', 'latin1'));
  const source = `\ufeff${'# comment\r\n'.repeat(4_000)}import sys, words\r\nprint(ascii("é" + words.word), __name__, *sys.argv)`;
  put('long.py', Buffer.from(source, 'utf16le'));
  const { out, err } = await run('--with words/ long.py -- -x');
  expect(out, err).toBe("'\\xe9\\u20ac' __main__ long.py -x\n");
});

test('the library runs content, and its errors have the lines of added modules', async () => {
  const source = utf8('\ufeffimport half\r\nprint(half.of(input()))\r\n');
  const half = { name: 'half.py', data: utf8('def of(text):\n    return int(text) / 2\n') };
  const executor = { ...network.executor, files: folderFiles(network.scratch) };
  const options = { node: localNode(network).node, executor, with: half };
  expect((await python(source, { ...options, input: utf8('5\n') })).text()).toBe('2.5\n');
  await expect(python(source, { ...options, input: utf8('five\n') })).rejects.toMatchObject({
    code: 'ITEM_FAILED',
    message: expect.stringContaining(
      'half.py", line 2, in of\n    return int(text) / 2\nValueError',
    ),
  });
});

const workbookPackages = ['openpyxl', 'et_xmlfile', 'python-dateutil', 'six'];
/** With these, there are twenty wheels of about 5 MB. */
const otherPackages =
  'markdown pygments docutils pytz tzdata rich markdown-it-py mdurl attrs click packaging pyparsing sqlparse tabulate xlsxwriter mpmath'.split(
    ' ',
  );
const wheelsOf = (names: readonly string[]): string => names.map((name) => `${name}.whl`).join(' ');

const packWheels = `
import importlib.metadata, sys, zipfile
for name in sys.argv[1:]:
    with zipfile.ZipFile(name + ".whl", "w", zipfile.ZIP_DEFLATED) as wheel:
        for file in importlib.metadata.files(name):
            if file.parts[0] != ".." and file.suffix != ".pyc":
                wheel.write(file.locate(), str(file))`;

// These tests need native CPython with glibc and the packages above.
describe.skipIf(native === undefined)('with CPython from NATIVE_PYTHON', () => {
  const runNative = (words: readonly string[], input = new Uint8Array()): string =>
    `${execFileSync(native!, ['-X', 'utf8', ...words], { cwd: directory, input, env: { TZ: 'UTC' } })}`;
  beforeAll(() => void runNative(['-c', packWheels, ...workbookPackages, ...otherPackages]));

  test('strftime gives the native output for every directive and flag', async () => {
    const { err } = await run('time-formats.py --out times');
    expect(readFileSync(at('times'), 'utf8'), err).toBe(runNative(['time-formats.py']));
  });

  test('a script converts a workbook with openpyxl and dateutil', async () => {
    runNative([
      '-c',
      `import openpyxl
book = openpyxl.Workbook()
for row in ("03/15/24", 1.125), ("31-Jan-25 7:08 pm", 4), ("2024-01-31", -0.1): book.active.append(row)
book.save("orders.xlsx")`,
    ]);
    const { document, err } = await run(
      `due-dates.py --each orders.xlsx --out due --with ${wheelsOf(workbookPackages)} --json -- {}`,
    );
    expect(document, err).toMatchObject({ success: true, warnings: [] });
    runNative(['due-dates.py', 'orders.xlsx']);
    const cells = (path: string) =>
      runNative(['-c', `import openpyxl; print(*openpyxl.load_workbook("${path}").active.values)`]);
    expect(cells('due/due.xlsx')).toBe(cells('due.xlsx'));
    expect(cells('due/due.xlsx')).toContain('15 APR 2024');
  });

  test('twenty wheels give the native output, and their receipt verifies', async () => {
    const { out, err } = await runSource(
      `import attrs, click, datetime, dateutil.parser, docutils.core, importlib.metadata, markdown, mpmath
import openpyxl, packaging.version, pyparsing, pytz, rich.markdown, sqlparse, tabulate, xlsxwriter, zoneinfo
day = datetime.datetime(2024, 7, 1)
print(day.astimezone(zoneinfo.ZoneInfo("America/New_York")), day.astimezone(pytz.timezone("Asia/Tokyo")))
print(importlib.metadata.version("rich"), mpmath.zeta(3), markdown.markdown("# a"))`,
      `--with ${wheelsOf([...workbookPackages, ...otherPackages])} --receipt wheels.receipt`,
    );
    expect(out, err).toBe(runNative(['job.py']));
    expect(await verify(readFileSync(at('wheels.receipt')), { trust: 'dev' })).toMatchObject({
      code: null,
      warnings: [],
    });
  });

  test.each([
    ['costs.py', 'birdstrikes.csv', '--header --combine json'],
    ['north.py --latitude 47.5', 'zipcodes.csv', '--header'],
    ['suffixes.py', 'zipcodes.csv', '--header --combine json'],
    ['euros.py', 'birdstrikes.csv', '--header --combine sum'],
    ['weekdays.py', 'birdstrikes.csv', '--header --combine json'],
    ['pseudonyms.py', 'birdstrikes.csv', '--header'],
    ['features.py', 'zipcodes.csv', '--header'],
    ['delays.py', flights, '--cut whole'],
    ['routes.py', flights, '--cut whole --file airports.csv'],
    ['report.py', flights, '--cut whole --with markdown.whl'],
  ])('%s on %s gives the native output', async (call, inputs, options) => {
    const { document, err } = await run(
      `--input ${inputs} ${options} --out result --json -- ${call}`,
    );
    expect(document, err).toMatchObject({ success: true });
    expect(document.warnings).toHaveLength(options.includes('--file') ? 1 : 0);
    expect(document.data.work.items).toBeGreaterThan(options.includes('--header') ? 2 : 1);
    expect(document.data.work.seats).toContainEqual(
      expect.objectContaining({ seat: 3, verdict: 'dissenting' }),
    );
    const expected = inputs
      .split(' ')
      .map((name) => runNative(call.split(' '), readFileSync(at(name))))
      .join('');
    expect(expected.length).toBeGreaterThan(10);
    // The JSON combiner sorts keys and drops whitespace.
    const parse = options.endsWith('--combine json') ? JSON.parse : String;
    expect(parse(readFileSync(at('result'), 'utf8'))).toEqual(parse(expected));
  });
});
