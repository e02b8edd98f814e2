// Goal: the Python engine is reproducible, its standard library works, and every limit ends in an error
// that names it.
// Method: run scripts in a real sandbox; rebuild the engine in other surroundings (with the Node that
// OTHER_NODE names, if it is set); compare the stack use of each function with its depth charge.
// Needs: cpython

import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { unzipSync } from 'fflate';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { bytesPerUnit } from '../../../../node/engines/python/build/depth.ts';
import {
  buildReleased,
  findPyodide,
  programEngine,
} from '../../../../node/engines/python/engine.ts';
import { pythonRelease } from '../../../../node/engines/python/release.ts';
import { linkedEngine } from '../../../../node/engines/python/script.ts';
import { standardModules } from '../../../../node/engines/python/standard-modules.ts';
import { generous } from '../../../../node/program/linker/tree.ts';
import { buildScriptShim, buildSystem } from '../../../../programs/runtime/python/build.ts';
import { planCalls, summarize } from '../../../../protocol/wasm/call-graph.ts';
import { parseModule } from '../../../../protocol/wasm/parse.ts';
import { walkBody } from '../../../../protocol/wasm/scan.ts';
import { newPlace, packageRoot } from '../../../support/cli/anwansi-process.ts';
import { isLong } from '../../../support/effort.ts';
import { type PythonSandbox, pythonSandbox } from '../../../support/python-sandbox.ts';

const { directory, remove } = newPlace();
let python: PythonSandbox;
beforeAll(async () => {
  python = await pythonSandbox([{ name: 'shlex.py', bytes: Buffer.from('raise SystemExit(9)') }]);
});
afterAll(async () => {
  await python.close();
  remove();
});

describe('the build', () => {
  test.runIf(isLong)('gives the pinned engine with another Node, time zone and locale', () => {
    const code = `const { commandEngine } = await import('./node/engines/python/engine.ts');
      console.log(crypto.hash('sha256', await commandEngine({ tell: console.log })));`;
    const words = [
      '--no-warnings',
      '--input-type=module',
      '-e',
      `import crypto from 'node:crypto'; ${code}`,
    ];
    const env = { HOME: directory, TZ: 'Pacific/Chatham', LC_ALL: 'tr_TR.UTF-8' };
    const node = process.env.OTHER_NODE ?? process.execPath;
    const run = () => execFileSync(node, words, { cwd: packageRoot, env, encoding: 'utf8' });
    expect(run()).toMatch(new RegExp(`^building .*\n${pythonRelease.command}\n$`));
    expect(run()).toBe(`${pythonRelease.command}\n`);
  });

  test('refuses a package with one changed byte, and a damaged one', async () => {
    const folder = join(directory, 'changed');
    cpSync(findPyodide(), folder, { recursive: true });
    const path = join(folder, 'pyodide.asm.wasm');
    const module = readFileSync(path);
    module.write('D', module.indexOf('division by zero'));
    writeFileSync(path, module);
    await expect(buildReleased(folder)).rejects.toThrow(`instead of ${pythonRelease.command}`);
    writeFileSync(path, module.subarray(0, 5_000));
    await expect(buildReleased(folder)).rejects.toMatchObject({ code: 'PYTHON_BUILD_FAILED' });
  });

  test('says what to install', () => {
    const find = () => findPyodide([join(directory, 'any.js')]);
    expect(find).toThrow(`npm install pyodide@${pythonRelease.pyodide}`);
    mkdirSync(join(directory, 'old/node_modules/pyodide'), { recursive: true });
    writeFileSync(join(directory, 'old/node_modules/pyodide/package.json'), '{"version":"0.29.5"}');
    expect(() => findPyodide([join(directory, 'old/any.js')])).toThrow('has another version');
  });

  test('system.wasm and the shim are compiled from their sources', async (context) => {
    if (!existsSync('/usr/bin/clang-14')) context.skip('clang 14 is not installed');
    const shipped = readFileSync(join(packageRoot, 'programs/runtime/python/system.wasm'));
    expect(shipped.equals(await buildSystem())).toBe(true);
    const shim = readFileSync(join(packageRoot, 'programs/runtime/python/shim-2.wasm'));
    expect(shim.equals(await buildScriptShim())).toBe(true);
  });

  test('has the standard modules that verifiers know', async () => {
    const names = await python.run('import sys; print(*sorted(sys.stdlib_module_names), end="")');
    expect([...standardModules]).toEqual(names.split(' '));
  });
});

describe('recursion', () => {
  test.each([
    ['plain calls', 'f()', 10_000],
    ['functools.cache', 'cached(level)', 5_000],
    ['lru_cache', 'bounded(level, key=1)', 5_000],
    ['a generator', 'sum(f() for _ in [1])', 200],
    ['a constructor', 'Node(*[])', 150],
    ['__repr__', 'repr(Node.__new__(Node))', 150],
    ['a sort key', 'sorted([1], key=f)', 130],
    ['re.sub', 're.sub("a", f, "a")', 130],
    ['a JSON hook', 'json.loads("[" * 30 + "{}" + "]" * 30, object_hook=f)', 30],
  ])('through %s ends in a RecursionError that can be caught', async (_, step, levelsMin) => {
    const output = await python.run(`import functools, json, re, sys
sys.setrecursionlimit(20_000)
def f(*args, **kwargs):
    global level
    level += 1
    return ${step}
cached, bounded = functools.cache(f), functools.lru_cache(f)
class Node: __init__ = __repr__ = f
for attempt in range(2):
    level = 0
    try: f()
    except RecursionError: print(level)`);
    expect(output).toMatch(/^\d+\n\d+\n$/);
    for (const level of output.trim().split('\n')) expect(+level).toBeGreaterThanOrEqual(levelsMin);
  });

  test('functools.cache reaches 900 levels with the default limit', async () => {
    const source =
      'import functools\nf = functools.cache(lambda n: n and n + f(n - 1))\nprint(f(900))';
    expect(await python.run(source)).toBe('405450\n');
  });

  const nested = 'import json, pickle\nv = w = ()\nfor _ in range(50_000): v, w = (v,), (w,)\n';
  test.each([
    'json.dumps(v)',
    'json.loads("[" * 50_000)',
    'pickle.dumps(v)',
    'repr(v)',
    'v == w',
    'eval("1" + "+1" * 50_000)',
    // CPython does not check these two.
    'hash(v)',
    'for _ in range(50_000): v = map(id, v)\nnext(v)',
  ])('%j on nested data ends in RecursionError', async (use) => {
    expect(await python.run(nested + use)).toMatch(/^trap: .*RecursionError/);
  });

  test('deeply nested data can be freed', async () => {
    expect(await python.run(`${nested}del v, w\nprint("freed")`)).toBe('freed\n');
  });

  test.each(['header', 'no-input', 'kept', 'program'] as const)(
    'in a %s module, every guarded function moves the stack by at least its charge',
    async (kind) => {
      const bytes = await (kind === 'program'
        ? programEngine(new Uint8Array())
        : linkedEngine(kind, {}));
      const module = parseModule(bytes, generous, 'any');
      const summaries = module.bodies.map((_, at) => summarize(walkBody(module, at, generous)));
      const { weights } = planCalls(module, summaries, module.escaping, generous);
      const guarded = module.bodies.flatMap(({ end }, at) => {
        // end, global.get 0, i32.const BYTES, i32.add, global.set 0, end
        const tail = Buffer.from(bytes.subarray(end - 10, end));
        if (!/^0b230041....6a24000b$/.test(tail.toString('hex'))) return [];
        return {
          at,
          units: ((tail[4]! & 127) + tail[5]! * 128) / bytesPerUnit,
          charge: weights[at]!,
        };
      });
      expect(guarded.length).toBeGreaterThan(10_000);
      expect(guarded.filter(({ units, charge }) => units < charge).slice(0, 5)).toEqual([]);
    },
  );
});

test.each([
  ['import threading\nthreading.Thread().start()', 'threads'],
  ['from concurrent.futures import ThreadPoolExecutor as P\nP().submit(int)', 'threads'],
  ['import socket\nsocket.socket()', 'sockets and network access'],
  ['import urllib.request as r\nr.urlopen("http://example.invalid")', 'sockets and network access'],
  [
    'import urllib.request as r\nr.urlopen("https://example.invalid")',
    'sockets and network access',
  ],
  ['import subprocess\nsubprocess.run(["ls"])', 'processes'],
  ['import os\nos.system("ls")', 'processes'],
  ['import multiprocessing\nmultiprocessing.Pool()', 'processes'],
  ['from concurrent.futures import ProcessPoolExecutor as P\nP()', 'processes'],
  ['import ctypes\nctypes.CDLL("libm.so")', 'native extensions'],
  ['import sys\nopen("/tmp/x.so", "w")\nsys.path += ["/tmp"]\nimport x', 'native extensions'],
])('%j names what is unsupported', async (source, what) => {
  expect(await python.run(source)).toMatch(new RegExp(`line \\d.*${what} are not supported`));
});

test.each([
  ['import asyncio\nprint(asyncio.run(asyncio.sleep(3600, 7)))', '7'],
  ['import time\nt = time.time()\ntime.sleep(86400)\nprint(round(time.time() - t))', '86400'],
  // RFC 6070.
  [
    'import hashlib\nprint(hashlib.pbkdf2_hmac("sha1", b"password", b"salt", 2).hex())',
    'ea6c014dc72d6f8ccd1ed92ace1d41f0d8de8957',
  ],
  [
    'import os, tempfile\nwith tempfile.TemporaryDirectory() as d: os.makedirs(d + "/a/b")\nprint(os.listdir("/tmp"))',
    '[]',
  ],
  [
    'import sqlite3\nc = sqlite3.connect("a.db")\nc.execute("create table t as select 5")\nprint(*next(c.execute("select * from t")))',
    '5',
  ],
  [
    'import io, sys\nout = io.TextIOWrapper(sys.stdout.buffer)\nout.write("left open\\n")',
    'left open',
  ],
  ['import shlex\nprint("an input is not imported")', 'an input is not imported'],
  ['# coding: utf-7\n# +AAo-print(1)\nprint(2)', '2'],
  ['import os\nprint(list(os.environ))', '[]'],
])('%j prints its result', async (source, output) => {
  expect(await python.run(source)).toBe(`${output}\n`);
});

test.each([
  ['io.BufferedWriter(gzip.open(sink, "wb"))', gunzipSync],
  ['zipfile.ZipFile(sink, "w").open("m", "w")', (bytes: Buffer) => unzipSync(bytes).m!],
  ['io.BufferedWriter(sink); gc.freeze()', (bytes: Buffer) => bytes],
])('data in %s is not lost if the script leaves it open', async (file, unpack) => {
  const output = await python.run(`import gc, gzip, io, os, zipfile
class Hex(io.RawIOBase):
    def writable(self): return True
    def write(self, data): return os.write(1, data.hex().encode()) // 2
sink = Hex()
file = ${file}
file.write(b"data")`);
  expect(String(Buffer.from(unpack(Buffer.from(output, 'hex'))))).toBe('data');
});

test('a file that cannot be finished fails the item', async () => {
  const source = 'import gzip\nwith open("a", "wb") as raw: file = gzip.open(raw, "wb")';
  expect(await python.run(source)).toMatch(/exit status 1.*left open/);
});

test('the time reaches the clock and the files, but not the random numbers', async () => {
  const source = `import datetime, os, random, sqlite3, zipfile
with zipfile.ZipFile("a.zip", "w") as archive: archive.write("shlex.py"), archive.writestr("b", "")
print(datetime.date.today(), [one.date_time[0] for one in archive.filelist], list(os.environ))
print(random.random(), *sqlite3.connect("").execute("select random(), randomblob(4)"))`;
  const [first, drawn] = (await python.run(source, { time: 1_700_000_000 })).split('\n');
  expect(first).toBe('2023-11-14 [2023, 2023] []');
  expect(await python.run(source, { time: 3_500_000_000 })).toBe(
    `2080-11-28 [2080, 2080] []\n${drawn}\n`,
  );
});

test.each([
  ['print(f"{datetime.datetime(2024, 3, 5, 7):%l|%-k|%P|%^b|%Q|%}")', /^ 7\|7\|am\|MAR\|%Q\|%\n/],
  ['time.strftime("%-z")', /strftime does not support %-z/],
  ['locale.setlocale(locale.LC_ALL, "de_DE.UTF-8")', /only the C locale, not de_DE/],
  ['os.environ["LC_TIME"] = "de_DE"; locale.setlocale(locale.LC_ALL, "")', /only the C locale/],
  [
    'for name in "", "C", locale.setlocale(locale.LC_ALL): locale.setlocale(locale.LC_ALL, name)',
    /^$/,
  ],
  ['os.environ["TZ"] = "EST5"', /TZ=EST5 is not supported/],
  ['os.environ["TZ"] = "UTC"; time.tzset()', /^$/],
  [
    'print(0 < time.process_time() < 1, datetime.date(5, 1, 1).strftime("%Y %e"))',
    /^True 0005 {2}1/,
  ],
  [
    'import asyncio, threading; asyncio.run(asyncio.sleep(9)); threading.Event().wait(0.1); os.times()',
    /^$/,
  ],
  ['os.dup(1)', /duplicated file descriptors/],
  ['import multiprocessing.pool as p; p.ThreadPool()', /needs threads/],
])('the C library is right or says why not: %s', async (source, output) => {
  expect(
    await python.run(`import datetime, locale, os, time\n${source}`, { time: 1_700_000_000 }),
  ).toMatch(output);
});

test('random numbers depend on the item only', async () => {
  const draw = (text: string) =>
    python.run('import random\nprint(random.random())', { input: Buffer.from(text) });
  const first = await draw('a');
  expect(await draw('a')).toBe(first);
  expect(await draw('b')).not.toBe(first);
});

test.each([
  'v = None\nwhile True: v = [v]',
  'def f(v):\n  while True: v[len(v)] = str(len(v)) * 20\nf({})',
  'v = "a"\nwhile True: v += v',
])('%j ends in a MemoryError with its line', async (source) => {
  expect(await python.run(source)).toMatch(/line 2.*MemoryError/);
});

test('the whole standard library imports, except the modules that the reference lists', async () => {
  const missing = await python.run(`import sys
for name in sorted(sys.stdlib_module_names - {"this", "antigravity"}):
    try: name.startswith("_") or __import__(name)
    except ImportError: print(name)`);
  const names = missing
    .trim()
    .split('\n')
    .map((name) => `\`${name}\``);
  const reference = readFileSync(join(packageRoot, 'docs/reference/python.md'), 'utf8');
  expect(/These modules are missing: (.*?)\./.exec(reference)?.[1]).toBe(names.join(', '));
});
