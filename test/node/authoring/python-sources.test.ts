// Goal: a Python program contains exactly the files that it imports, its recipe survives a round trip,
// and what cannot be a program is refused before the engine is needed.
// Method: small folders of sources, and recipes with random changes.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { loadProgram, loadStepProgram } from '../../../node/authoring/load-program.ts';
import { outline } from '../../../node/authoring/python/outline.ts';
import { fileSources, folderSources } from '../../../node/authoring/python/sources.ts';
import { programFromRecipe } from '../../../node/engines/python/program.ts';
import {
  packRecipe,
  programRecipe,
  type RecipeInputs,
  recipeSources,
  sourceBytesMax,
} from '../../../node/engines/python/recipe.ts';
import { withSection } from '../../../node/program/output.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { defaultManifest } from '../../../protocol/wasm/manifest.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-python-sources-'));
afterAll(() => rmSync(directory, { recursive: true }));

function folderWith(files: Record<string, string>): (path: string) => string {
  const folder = mkdtempSync(join(directory, 'case-'));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return (path) => join(folder, path);
}

test('a file brings the modules that it imports, and no others', async () => {
  const imported = {
    'main.py': `"""\nimport secret\n"""\nimport os, a as secret  # import secret\nx = '#; import secret'\ndef f(): from pkg.sub import (\n  one,\n  two as t)\n`,
    'a.py': '\ufeffimport main, \\\r\n  größe\r\nfrom . import secret\r\n',
    'größe.py': '',
    'pkg/__init__.py': 'from .star import *',
    'pkg/star.py': '',
    'pkg/up.py': '',
    'pkg/sub/one.py': 'from .. import up',
    'pkg/sub/two.py': '',
  };
  const at = folderWith({ ...imported, 'secret.py': '', 'pkg/secret.py': '' });
  const { files } = await fileSources(at('main.py'));
  expect(files.map(({ name }) => name)).toEqual(Object.keys(imported).sort());
});

test('a project brings its packages with their data, but no caches', async () => {
  const names = ['pkg/words.txt', 'program.py', '.env', 'NOTES.md', '__pycache__/a.pyc'];
  const files = Object.fromEntries(names.map((name) => [`source/${name}`, '']));
  const found = await folderSources(
    folderWith({ ...files, 'program.json': '' })('source'),
    'program.py',
  );
  expect(found.files.map(({ name }) => name)).toEqual(names.slice(0, 2));
});

test.each([
  ['combine = max', true],
  ['combine: Callable = max', true],
  ['from operator import add as combine', true],
  ['from shared import *', true],
  ['# def combine(a, b):', false],
  ['def combine_all(a): x = combine(a)', false],
])('whether `%s` may define combine', (source, expected) => {
  expect(outline(utf8(source)).mayDefine('combine')).toBe(expected);
});

test('finds a call that expects the built-in map', () => {
  const lineOf = (call: string) =>
    outline(utf8(`def map(text):\n  """\n"""\n  ${call}`)).builtinMapLine;
  expect(['map(int, x)', 'builtins.map(int, x)', 'map(text)'].map(lineOf)).toEqual([4, null, null]);
});

test.each([
  ['anwansi python x.py', 'print(sum(map(int, open(0))))'],
  ['no function combine', 'def map(text): pass'],
  ['no function map', 'def combine(a, b): pass'],
  ['limited to 3 MiB', '#'.repeat(sourceBytesMax + 1)],
])('refuses a file with "%s"', async (message, source) => {
  await expect(loadProgram('x.py', folderWith({ 'x.py': source }))).rejects.toMatchObject({
    code: 'PYTHON_PROGRAM',
    message: expect.stringContaining(message),
  });
});

test.each(['table', 'machine'])('a %s cannot use Python', async (kind) => {
  const project = {
    name: 'a',
    version: '',
    language: 'python',
    cut: { kind: 'lines' },
    [kind]: true,
  };
  const at = folderWith({ 'x.py': '', 'a/program.json': JSON.stringify(project) });
  for (const name of ['x.py', 'a'])
    await expect(loadStepProgram(name, at)).rejects.toMatchObject({ code: 'PROGRAM_KIND' });
});

const partsWith = (...names: string[]): RecipeInputs => ({
  entry: 'a.py',
  files: names.map((name) => ({ name, bytes: utf8('pass') })),
  manifest: defaultManifest,
  form: { kind: 'rows-2', columns: { site: 'text' } },
});

test('a recipe has one encoding, and no room for anything else', () => {
  const parts = partsWith('a.py', 'b.py');
  const recipe = packRecipe(parts);
  expect([recipeSources(recipe), programRecipe(recipe)]).toEqual([parts, recipe]);
  const extended = withSection(recipe, 'anwansi.output', 'files');
  expect([recipeSources(extended), programRecipe(extended)]).toEqual([null, null]);
  for (const names of [['b.py'], ['a.py', 'a.py'], ['b.py', 'a.py']])
    expect(recipeSources(packRecipe(partsWith(...names)))).toBe(null);
  fc.assert(
    fc.property(fc.nat(recipe.length - 1), fc.integer({ min: 1, max: 255 }), (at, mask) => {
      expect(recipeSources(recipe.with(at, recipe[at]! ^ mask))).not.toEqual(parts);
    }),
    { numRuns: 500 },
  );
});

test.each(['_anwansi_program/__init__.py', '__program__.py'])(
  'a recipe cannot contain %s',
  async (name) => {
    await expect(programFromRecipe(packRecipe(partsWith(name, 'a.py')))).rejects.toMatchObject({
      code: 'PYTHON_PROGRAM',
    });
  },
);
