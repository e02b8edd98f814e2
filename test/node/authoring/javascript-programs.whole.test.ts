// Goal: a JavaScript program computes what Node computes, its values are canonical bytes, and the
// author's mistakes are reported with the file and line.
// Method: one program with a function for each case, run in the sandbox; sources that cannot be built;
// random values with their keys reordered; the first program in the documentation.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import fc from 'fast-check';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildProgram } from '../../../node/authoring/build.ts';
import {
  combine,
  mapItem,
  type OpenedProgram,
  openProgram,
  render,
} from '../../../node/sandbox/executor/program.ts';
import { codeBlock } from '../../support/manual/page.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-javascript-'));
afterAll(() => rmSync(directory, { recursive: true }));
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const fuel = 2n ** 28n;

let count = 0;
/** Builds a program from these files. The first file is the entry point. */
function build(files: Readonly<Record<string, string>>): Promise<Uint8Array> {
  const source = join(directory, `${count++}`, 'source');
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(source, name)), { recursive: true });
    writeFileSync(join(source, name), text);
  }
  const entry = Object.keys(files)[0]!;
  const language = entry.endsWith('.ts') ? 'ts' : 'js';
  const common = { name: 'cases', version: '1', cut: { kind: 'lines' }, isOwn: true } as const;
  return buildProgram({ ...common, language, sources: [source], entry });
}

type Called = ReturnType<typeof mapItem>;
const textOf = (called: Called): string =>
  called.ok ? new TextDecoder().decode(called.value) : `${called.class}: ${called.reason}`;

const source = `import { first } from './lib/first.ts';

let calls = 0;
const endless = () => {
  for (;;) calls = calls + 1;
};
const deep = (n) => (n === 0 ? 0 : 1 + deep(n - 1));
const cyclic = {};
cyclic.list = [cyclic];
const cases = {
  state: () => ++calls,
  json: (text) => JSON.parse(text),
  length: (text, _, bytes) => [text.length, bytes.length, text],
  parameters: (_, parameters) => parameters,
  none: () => null,
  defined: () => ({ b: undefined, a: [undefined, -0, new Date(0)], c: new Number(1) }),
  large: () => new Uint8Array(2 ** 25).length,
  imported: () => first([3, 4]),
  machine: () => [typeof Intl, new Date(2020, 5).getTimezoneOffset(), (1234.5).toLocaleString()],
  deep: () => deep(400),

  random: () => Math.random(),
  now: () => Date.now(),
  date: () => new Date(),
  timer: () => setTimeout(() => 1),
  property: () => 'äöü€𝄞'.part.length,
  inLibrary: () => first(null),
  nothing: () => {},
  notANumber: () => ({ sums: [1, 0 / 0] }),
  infinite: () => 1 / 0,
  bigInt: () => ({ total: 5n }),
  cyclic: () => cyclic,
  asyncCase: async () => 1,
  map: () => new Map([[1, 2]]),
  set: () => new Set([1]),
  bytes: () => new Uint8Array(4),
  pattern: () => /a/,
  function: () => () => 1,
  nested: () => [...Array(1000)].reduce((inner) => [inner], 1),
  thrown: () => { throw { code: 1n }; },
  memory: () => 'x'.repeat(2 ** 29),
  endless,
  tooDeep: () => deep(1e6),
};

export function map(text, parameters, bytes) {
  const [name] = text.split(' ', 1);
  return cases[name](text.slice(name.length + 1), parameters, bytes);
}
export const combine = (a, b) => (a === 'throw' ? b.missing.part : [a, b]);
export const render = (value, { as }) => as === 'text' ? 'shown: ' + value : value;
`;
const lineOf = (text: string): string =>
  `program.js:${source.split('\n').findIndex((line) => line.includes(text)) + 1}`;

let built: Uint8Array;
let program: OpenedProgram;
const files = {
  'program.js': source,
  'lib/first.ts': `export function first<T>(list: readonly T[]): T {
  return list[0] as T;
}
`,
};
beforeAll(async () => {
  built = await build(files);
  program = openProgram(built);
});
const mapped = (item: string, parameters = ''): string =>
  textOf(mapItem(program, bytes(parameters), bytes(item), fuel));

test('the same sources build to the same program in any folder', async () => {
  expect(Buffer.compare(await build(files), built)).toBe(0);
  const other = { ...files, 'program.js': source.replace('calls = 0', 'calls = 1') };
  expect(Buffer.compare(await build(other), built)).not.toBe(0);
});

test('returns canonical JSON and keeps no state between calls', () => {
  // Every call starts from the memory image of the build.
  expect([mapped('state'), mapped('state')]).toEqual(['1', '1']);
  expect(mapped('none')).toBe('');
  expect(mapped('parameters')).toBe('{}');
  expect(mapped('parameters', '{"b":1,"a":"ü"}')).toBe('{"a":"ü","b":1}');
  expect(mapped('defined')).toBe('{"a":[null,0,"1970-01-01T00:00:00.000Z"],"c":1}');
  expect(mapped('large')).toBe(`${2 ** 25}`);
  expect(mapped('imported')).toBe('3');
  expect(mapped('machine')).toBe('["undefined",0,"1234.5"]');
  expect(mapped('deep')).toBe('400');
});

test('passes every character of the input to the program unchanged', () => {
  const character = fc.constantFrom(
    'a',
    '\0',
    '\r\n',
    'é',
    '\u07ff',
    '€',
    '\uffff',
    '𝄞',
    '\u{10ffff}',
  );
  fc.assert(
    fc.property(fc.array(character), (parts) => {
      const text = `length ${parts.join('')}.`;
      const shown = text.slice('length '.length);
      expect(JSON.parse(mapped(text))).toEqual([shown.length, bytes(text).length, shown]);
    }),
    { numRuns: 50, seed: 1 },
  );
  // The final newline is removed, so that `split` returns exactly the lines.
  for (const [item, lines] of [
    ['a\nb\n', 'a\nb'],
    ['a\n\n', 'a\n'],
    ['\n', ''],
    ['a', 'a'],
    ['\0\n', '\0'],
  ])
    expect(JSON.parse(mapped(`length ${item}`))[2]).toBe(lines);
  // Invalid UTF-8 is replaced as in Node. The input also has a NUL byte, which the engine cannot read.
  for (const odd of [[0x80], [0xc3], [0xed, 0xa0, 0x80], [0xc0, 0x80], [0xf5, 0x80, 0x80, 0x80]]) {
    const item = Uint8Array.of(...bytes('length \0'), ...odd);
    const called = textOf(mapItem(program, bytes(''), item, fuel));
    expect(JSON.parse(called)[2], `${odd}`).toMatch(/^\0\ufffd+$/);
  }
});

test('equal values have equal bytes, whatever the order of their keys', () => {
  const shuffled = (value: unknown): unknown =>
    value === null || typeof value !== 'object'
      ? value
      : Array.isArray(value)
        ? value.map(shuffled)
        : Object.fromEntries(
            Object.entries(value)
              .reverse()
              .map(([name, inner]) => [name, shuffled(inner)]),
          );
  fc.assert(
    fc.property(fc.jsonValue({ maxDepth: 4 }), (value) => {
      const text = mapped(`json ${JSON.stringify(value)}`);
      expect(mapped(`json ${JSON.stringify(shuffled(value))}`)).toBe(text);
      expect(text === '' ? null : JSON.parse(text)).toEqual(JSON.parse(JSON.stringify(value)));
    }),
    { numRuns: 100, seed: 1 },
  );
});

test('combines and renders values', () => {
  const combined = (a: string, b: string) => textOf(combine(program, bytes(a), bytes(b), fuel));
  expect(combined('{"a":1}', '[2]')).toBe('[{"a":1},[2]]');
  expect(combined('"throw"', '{}')).toBe(
    `trap: anw_combine trapped: TypeError: cannot read property 'part' of undefined, in combine (${lineOf('const combine')})`,
  );
  const shown = (value: string, parameters = '{}') =>
    textOf(render(program, bytes(parameters), bytes(value), fuel));
  expect(shown('{"a":1}')).toBe('{\n  "a": 1\n}');
  expect([shown('1000'), shown('"a text"'), shown('')]).toEqual(['1000', 'a text', '']);
  expect(shown('5', '{"as":"text"}')).toBe('shown: 5');
});

/** Each row has a case, its expected message, and the reported line if that is not the case's own. */
test.each([
  ['random', /there is no Math.random/],
  ['now', /there is no clock/],
  ['date', /there is no clock/],
  ['timer', /'setTimeout' is not defined \(a program has no timers\)/],
  ['property', /cannot read property 'length' of undefined/],
  ['inLibrary', /cannot read property .*, in first \(lib\/first.ts:2\), called by inLibrary/],
  ['memory', /out of memory/],
  ['endless', /^out-of-fuel: anw_map used up its fuel: in endless /, 'for (;;)'],
  ['tooDeep', /^too-deep: anw_map went too deep: in deep /, 'const deep'],
  // These cases return invalid values, so the reported line is that of `map`.
  ['nothing', /returned nothing: return a value, or null if there is none/, 'function map'],
  ['notANumber', /returned NaN at sums.1: a number has to be finite/, 'function map'],
  ['infinite', /returned Infinity: a number has to be finite/, 'function map'],
  ['bigInt', /returned a BigInt at total: return String\(it\)/, 'function map'],
  ['cyclic', /returned an object that contains itself at list.0/, 'function map'],
  ['asyncCase', /returned a Promise: a program cannot wait/, 'function map'],
  ['map', /returned a Map: return Object.fromEntries\(it\)/, 'function map'],
  ['set', /returned a Set: return \[...it\].sort\(\)/, 'function map'],
  ['bytes', /returned a Uint8Array: return \[...it\]/, 'function map'],
  ['pattern', /returned a RegExp: return plain data/, 'function map'],
  ['function', /returned a function: return plain data/, 'function map'],
  ['nested', /returned more than 200 arrays or objects inside each other/, 'function map'],
])('the failure in case %s is reported with its line', (name, message, line = `  ${name}: `) => {
  const said = mapped(name);
  expect(said).toMatch(message);
  expect(said).toMatch(new RegExp(`\\(?${lineOf(line)}\\b`));
});

test('a thrown value that is not an Error is reported with advice to throw an Error', () => {
  expect(mapped('thrown')).toContain('the program threw [object Object]; throw new Error(text)');
});

const both = 'export const map = (text) => text;\nexport const combine = (a, b) => a;\n';
test.each([
  ['export function mapp(text) {}', 'program.js exports no function map, but mapp: write "export'],
  [both.replace('combine', 'combined'), 'exports no function combine, but combined and map'],
  ['const map = 1;', 'program.js exports no function map, but nothing'],
  [`${both}export const render = 5;`, 'exports render, which is not a function but 5'],
  [`import { readFileSync } from 'fs';\n${both}`, 'program.js:1: there is no fs: a program has no'],
  [`\nimport 'node:net';\n${both}`, 'program.js:2: there is no node:net'],
  [`import _ from '@a/b/c';\n${both}`, 'run npm install @a/b in the folder of the program'],
  [`import _ from './other';\n${both}`, 'program.js:1: Could not resolve "./other"'],
  [`\n\nconst a = await 1;\n${both}`, 'program.js:3: programs are synchronous'],
  [`\n\nconst a = ;\n${both}`, 'program.js:3: Unexpected ";"'],
  [`\n\nnull.part;\n${both}`, "cannot read property 'part' of null, in program.js:3"],
])('%j fails to build', async (text, message) => {
  await expect(build({ 'program.js': text })).rejects.toMatchObject({
    detail: { code: 'PROGRAM_BUILD_FAILED', said: expect.stringContaining(message) },
  });
});

test('the JavaScript template counts the statuses of an access log', async () => {
  const template = new URL('../../../programs/templates/js/source/program.js', import.meta.url);
  const first = openProgram(await build({ 'program.js': readFileSync(template, 'utf8') }));
  const log = codeBlock('docs/reference/assemblyscript.md', 'text');
  const value = textOf(mapItem(first, bytes(''), bytes(log), fuel));
  expect(textOf(render(first, bytes(''), bytes(value), fuel))).toBe(
    JSON.stringify({ 200: 1, 404: 1, 500: 1 }, null, 2),
  );
});

test('a job can import anwansi:crypto', async () => {
  const hashing = `import { bytesToHex, sha256 } from 'anwansi:crypto';
    export const map = (text, parameters, bytes) => bytesToHex(sha256(bytes)).slice(0, 8);
    export const combine = (a, b) => (a < b ? a : b);`;
  const opened = openProgram(await build({ 'program.js': hashing }));
  const called = mapItem(opened, bytes(''), bytes('abc'), fuel);
  expect(textOf(called)).toBe('"ba7816bf"');
}, 60_000);

test('reports a source folder that has no entry file', async () => {
  const sources = [join(directory, 'missing/source')] as const;
  const recipe = { name: 'a', version: '1', cut: { kind: 'lines' }, language: 'ts' } as const;
  await expect(buildProgram({ ...recipe, sources, entry: 'program.ts' })).rejects.toMatchObject({
    detail: { code: 'PROGRAM_PROJECT' },
  });
});
