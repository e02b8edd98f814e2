// Goal: the JavaScript APIs that programs and npm libraries expect either behave as in Node or fail with
// an error that names them. Programs that do not use them do not pay for them. Tables arrive as rows
// with named cells.
// Method: evaluate the same expressions in a program and in Node; use three unmodified npm libraries;
// call missing APIs inside `try`; put a package.json above the sources.
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildProgram } from '../../../node/authoring/build.ts';
import { combine, mapItem, openProgram } from '../../../node/sandbox/executor/program.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import type { InputForm } from '../../../protocol/input/form.ts';
import { budgets } from '../../support/budgets.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-apis-'));
afterAll(() => rmSync(directory, { recursive: true }));
const packages = fileURLToPath(new URL('../../../node_modules', import.meta.url));
symlinkSync(packages, join(directory, 'node_modules'));

let count = 0;
/** Builds a program with this `map`. The paths in `files` are relative to the source folder. */
async function build(source: string, files: Record<string, string> = {}, input?: InputForm) {
  const folder = join(directory, `${count++}`, 'project', 'source');
  const all = { 'program.js': `${source}\nexport const combine = (a, b) => a + b;`, ...files };
  for (const [name, text] of Object.entries(all)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  const warnings: string[] = [];
  const recipe = { name: 'a', version: '1', cut: { kind: 'lines' }, language: 'js' } as const;
  const bytes = await buildProgram(
    { ...recipe, sources: [folder], entry: 'program.js', input },
    { warn: (line) => warnings.push(line) },
  );
  const program = openProgram(bytes);
  const map = (item: string, fuel = 2n ** 33n): unknown => {
    const called = mapItem(program, utf8(''), utf8(item), fuel);
    return called.ok ? JSON.parse(new TextDecoder().decode(called.value) || 'null') : called.reason;
  };
  return { bytes, program, warnings, map };
}

describe('web APIs', () => {
  const expressions = [
    '[...new TextEncoder().encode("aé€𝄞\\ud800")]',
    'new TextEncoder().encodeInto("é€", new Uint8Array(4))',
    'new TextDecoder().decode(Uint8Array.of(0xef, 0xbb, 0xbf, 97, 0xc3, 0xff))',
    'new TextDecoder("utf8", { ignoreBOM: true }).decode(Uint8Array.of(0xef, 0xbb, 0xbf))',
    'new TextDecoder("utf-8", { fatal: true }).decode(Uint8Array.of(0xff))',
    '((d) => d.decode(Uint8Array.of(0xc3), { stream: true }) + d.decode(Uint8Array.of(0xa9)))(new TextDecoder())',
    'new TextDecoder("latin1").decode(Uint8Array.of(0xe9))',
    'new TextDecoder("koi8-r").decode(Uint8Array.of(0xc1))',
    'new TextDecoder("utf-16be").decode(Uint8Array.of(0x20, 0xac))',
    'new TextDecoder("klingon")',
    '[btoa("hé"), atob(" aGk ")]',
    'atob("*")',
    'btoa("€")',
    'new URL("../b c?q=é#f", "https://u:p@BÜCHER.example:443/x/y/z").href',
    '[URL.canParse("-"), URL.parse("-"), URL.parse("/a", "http://b").href]',
    '((u) => (u.searchParams.append("b", "x y"), (u.port = 81), [u, String(u)]))(new URL("http://a/?a=1"))',
    '[...new URLSearchParams("a=1&b=%C3%A9+x&a=2")]',
    '((c) => [c.m instanceof Map, c.m.get(1), c.s instanceof Set, c.d.getTime(), String(c.r)])(structuredClone({ m: new Map([[1, [2]]]), s: new Set(), d: new Date(5), r: /a/g }))',
    '((a) => (a.push(a), ((c) => c[0] === c && c !== a)(structuredClone(a))))([])',
    '((a) => [structuredClone(a, { transfer: [a.buffer] }).length, a.length])(new Uint8Array(2))',
    'structuredClone(() => 1)',
    '["I".toLocaleLowerCase("en-US"), "a".localeCompare("b")]',
  ];
  const outcome = '(run) => { try { return [run()]; } catch (error) { return error.name; } }';
  const names = 'href origin protocol username password host hostname port pathname search hash';
  const parts = `(text) => ${JSON.stringify(names.split(' '))}.map((name) => new URL(text)[name])`;
  const inNode = (code: string, text = ''): unknown =>
    JSON.parse(JSON.stringify(new Function('text', `return (${outcome})(() => ${code})`)(text)));
  let built: Awaited<ReturnType<typeof build>>;
  beforeAll(async () => {
    built = await build(`const outcome = ${outcome}, parts = ${parts};
      const cases = [${expressions.map((code) => `() => ${code}`).join(',\n')}];
      export function map(text) {
        console.log(text), console.table([]);
        return outcome(cases[text] ?? (() => text.split('\\n').map(parts).pop()));
      }`);
  });

  test.each([...expressions.entries()])('%i: %s', (at, code) => {
    expect(built.map(`${at}`)).toEqual(inNode(code));
  });

  test('parses simple and unusual URLs into the same parts as Node', () => {
    const host = fc.constantFrom(
      'a.example',
      'a-1.b',
      'A.b',
      '1.2.3',
      'a.0x1',
      'a:80',
      'u@a',
      'a.',
    );
    const piece = fc.constantFrom(
      ..."/ / a . .. %2E %41 % ? # & = : @ ' ( - _ ~ ; é \\".split(' '),
    );
    fc.assert(
      fc.property(host, fc.array(piece, { maxLength: 6 }), (name, pieces) => {
        const text = `http://${name}${pieces.length > 0 ? '/' : ''}${pieces.join('')}`;
        expect(built.map(text)).toEqual(inNode(`(${parts})(text)`, text));
      }),
      { numRuns: 300, seed: 1 },
    );
  });

  test('simple URLs use less than a tenth of the fuel of other URLs', () => {
    const lines = (host: string): string => `https://${host}/some/page.html?x=1\n`.repeat(20);
    const fuel = (item: string): bigint => {
      const called = mapItem(built.program, utf8(''), utf8(item), 2n ** 33n);
      if (!called.ok) throw new Error(called.reason);
      return called.fuel;
    };
    expect(10n * fuel(lines('example.com'))).toBeLessThan(fuel(lines('Example.com')));
  });

  test('are left out of a program that only mentions their names in strings', async () => {
    const plain = await build('export const map = () => "URL, atob, TextDecoder";');
    expect(plain.bytes.length).toBeLessThan(budgets.bytes.javascriptProgram);
    expect(built.bytes.length).toBeGreaterThan(1_000_000);
    expect([plain.warnings, built.warnings]).toEqual([[], [expect.stringContaining('localeCo')]]);
    const asked = await build('const { atob: a } = globalThis; export const map = (t) => a(t);');
    expect(asked.map('aGk')).toBe('hi');
  });
});

describe('a missing API', () => {
  const cases = {
    'Buffer.from("a")': "'Buffer' is not defined (this is not Node)",
    'new Intl.NumberFormat()': "'Intl' is not defined",
    'mistyped(1)': "'mistyped' is not defined",
    'Math.random()': 'there is no Math.random',
    'Date.now()': 'there is no clock',
    '(1234.5).toLocaleString("de-DE")': 'toLocaleString takes no locales or options',
    '[5n].toLocaleString("en")': 'toLocaleString takes no locales or options',
    'new Date(0).toLocaleDateString(undefined, { timeZone: "Asia/Tokyo" })': 'toLocaleDateString',
    '"a2".localeCompare("a10", undefined, { numeric: true })': 'localeCompare takes no',
    '"I".toLocaleLowerCase("tr")': 'toLocaleLowerCase takes no',
    'new TextDecoder("sjis")': 'has no shift_jis',
    '/(a)/.test("a") && RegExp.$1': 'there is no RegExp.$1',
  };

  test('fails with its name and line even inside try, and the build warns', async () => {
    const lines = Object.keys(cases).map((code) => `() => ${code},`);
    const { map, warnings } = await build(`const cases = [\n${lines.join('\n')}\n() => 1];
      export function map(text) { try { cases[text](); } catch {} return 'went on'; }`);
    for (const [at, message] of Object.values(cases).entries()) {
      expect(map(`${at}`)).toContain(message);
      expect(map(`${at}`)).toContain(`program.js:${at + 2}`);
    }
    expect(map(`${lines.length}`)).toBe('went on');
    expect(warnings.slice(0, 3)).toEqual([
      'program.js:2: there is no Buffer (this is not Node)',
      'program.js:3: there is no Intl (a program has no data of locales)',
      'program.js:4: there is no mistyped',
    ]);
  });

  test('can be tested for with typeof, or defined by the program', async () => {
    const { map, warnings } = await build(`globalThis.process = { pid: 1 };
      export const map = () => [typeof Buffer === 'undefined' ? 0 : Buffer.poolSize, process.pid];`);
    expect([map('a'), warnings]).toEqual([[0, 1], []]);
  });
});

describe('libraries', () => {
  test('papaparse', async () => {
    const { map } = await build(`import Papa from 'papaparse';
      export const map = (text) => Papa.parse(text, { header: true, dynamicTyping: true }).data;`);
    expect(map('a;b\n"x;""y""";2.5\n')).toEqual([{ a: 'x;"y"', b: 2.5 }]);
  });

  test('@noble/hashes', async () => {
    const { map } = await build(`import { sha256 } from '@noble/hashes/sha2.js';
      import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
      export const map = (text) => bytesToHex(sha256(utf8ToBytes(text)));`);
    expect(map('grüße')).toBe(createHash('sha256').update('grüße').digest('hex'));
  });

  test('gpt-tokenizer, whose tables are too large to be stored ready to run', async () => {
    const { encode } = await import('gpt-tokenizer');
    const { map, program, warnings } = await build(`import { encode } from 'gpt-tokenizer';
      export const map = (text) => (text === 'fail' ? text.no.part : encode(text));`);
    const text = 'Grüße, 世界! Tokens 🙂 are counted.';
    expect(map(text)).toEqual(encode(text));
    expect(map('fail')).toContain('in map (program.js:2)');
    expect(warnings).toEqual([expect.stringContaining('run again for each item')]);
    // A combine does not need the tokenizer's tables.
    expect(combine(program, utf8('1'), utf8('2'), 2n ** 24n)).toMatchObject({ value: utf8('3') });
  });

  test('are resolved through their browser entry points', async () => {
    const manifest = { main: 'node.js', browser: { './node.js': './web.js', fs: false } };
    const { map } = await build(`import name from 'dual'; export const map = () => name;`, {
      'node_modules/dual/package.json': JSON.stringify(manifest),
      'node_modules/dual/node.js': 'module.exports = require("os").type();',
      'node_modules/dual/web.js': 'require("fs"); module.exports = "web";',
    });
    expect(map('a')).toBe('web');
  });
});

test('a package.json above the sources changes nothing', async () => {
  const source = `import './setup.js'; import { table } from './table.js'; import old from './old.cjs';
    export const map = () => [table.rate, old];`;
  const files = {
    'table.js': 'export const table = { rate: 1 };',
    'setup.js': 'import { table } from "./table.js"; table.rate = 2;',
    'old.cjs': 'exports.__esModule = true; exports.default = 3;',
  };
  const alone = await build(source, files);
  const above = JSON.stringify({ sideEffects: false, type: 'module' });
  const below = await build(source, { ...files, '../../../package.json': above });
  expect(below.map('a')).toEqual([2, 3]);
  expect(Buffer.compare(alone.bytes, below.bytes)).toBe(0);
});

test('rows have named cells', async () => {
  const source = 'export const map = (rows) => rows.map((row) => Object.entries(row).join(" "));';
  const { map } = await build(source, {}, { kind: 'rows' });
  expect(map('a\t__proto__\n\nx\\ty\\\\n\t1\nshort\nb\tc\td\n')).toEqual([
    'a,x\ty\\n __proto__,1',
    'a,short __proto__,',
    '3,d a,b __proto__,c',
  ]);
  expect(map('a\tb\n\n')).toBeNull();
});
