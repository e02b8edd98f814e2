// Goal: an AssemblyScript program can work with strings and its own classes. Equal values have equal
// bytes, parameters are parsed or rejected with a reason, and a thrown error is reported with its line.
// A program that implements the ABI functions directly still builds to the same bytes.
// Method: build one program that uses every kind of value, run it in the sandbox on random words, and
// compare with the same value computed in JavaScript. Then build a project as version 0.2.0 created it.
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildProgram } from '../../../node/authoring/build.ts';
import { beginProject, openProject } from '../../../node/authoring/project.ts';
import {
  combine,
  mapItem,
  type OpenedProgram,
  openProgram,
  render,
} from '../../../node/sandbox/executor/program.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';
import { lowLevelProgram, lowLevelProgramId } from '../../fixtures/programs/low-level.ts';

const source = `
class Needs {
  needed: bool;
}
class Options extends Needs {
  fault: string = '';
  add: i8 = 0;
}
class Word {
  constructor(public text: string, readonly length: i32) {}
}
class Found<T> {
  counts: Map<string, u64> = new Map();
  lengths: Map<i32, Set<string>> = new Map();
  first: Word | null = null;
  last: T | null = null;
  list: Array<bool> = [];
  least: i64 = i64.MIN_VALUE;
  most: u64 = u64.MAX_VALUE;
  static unknown: f64 = 0.5;
}
function count(found: Found<string>, word: string, times: u64): void {
  found.counts.set(word, times + (found.counts.has(word) ? found.counts.get(word) : 0));
  if (!found.lengths.has(word.length)) found.lengths.set(word.length, new Set());
  found.lengths.get(word.length).add(word);
}
function deep(depth: i32): i32 {
  return depth == 0 ? 0 : (deep(depth - 1) * 3) ^ depth;
}

export function map(text: string, options: Options): Found<string> {
  const found = new Found<string>();
  if (options.fault == 'throw') throw new Error('thrown at ' + text);
  if (options.fault == 'assert') assert(text.length > 100, 'too short');
  if (options.fault == 'null') found.first!.text = text;
  if (options.fault == 'index') found.list.push(found.list[5]);
  if (options.fault == 'deep') found.least = deep(1 << 30);
  if (options.fault != '') return found;
  found.least += options.add;
  const words = text.split(' ');
  for (let i = 0; i < words.length; i++) {
    count(found, words[i], 1);
    found.list.push(i == 0);
  }
  found.first = new Word(words[0], words[0].length);
  return found;
}

export function combine(a: Found<string>, b: Found<string>): Found<string> {
  const words = b.counts.keys();
  for (let i = 0; i < words.length; i++) count(a, words[i], b.counts.get(words[i]));
  return a;
}
`;
/** The number of the source line that contains this text. */
const lineOf = (text: string): number =>
  source.split('\n').findIndex((line) => line.includes(text)) + 1;

const directory = mkdtempSync(join(tmpdir(), 'anwansi-kit-assemblyscript-'));
afterAll(() => rmSync(directory, { recursive: true }));

const build = async (name: string, text: string): Promise<Uint8Array> => {
  const { folder, recipe } = await beginProject(join(directory, name), 'as');
  writeFileSync(join(folder, 'source', 'program.ts'), text);
  return buildProgram(recipe);
};
type CallResult = ReturnType<typeof mapItem>;
let program: OpenedProgram;
beforeAll(async () => {
  program = openProgram(await build('found', source));
});

const fuel = 2n ** 33n;
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const text = (called: CallResult): string =>
  called.ok ? new TextDecoder().decode(called.value) : `${called.class}: ${called.reason}`;
const mapped = (item: string, parameters = '{"needed":true}'): CallResult =>
  mapItem(program, bytes(parameters), bytes(item), fuel);

const { stringify: json } = JSON;
/** The program escapes every control character as \uXXXX, whereas JavaScript has some shorter forms. */
const quoted = (word: string): string =>
  json(word).replace(/\\([bfnrt])/g, (_, kind: string) => {
    const code = '\b\f\n\r\t'.charCodeAt('bfnrt'.indexOf(kind));
    return `\\u${code.toString(16).padStart(4, '0')}`;
  });

/** The expected value for some words. `own` holds the words of the first item. */
function foundIn(own: readonly string[], others: readonly string[] = []): string {
  const all = [...own, ...others];
  const words = [...new Set(all)].sort();
  const counts = words.map((word) => `${quoted(word)}:${all.filter((one) => one === word).length}`);
  const lengths = [...new Set(words.map(({ length }) => length))].sort((a, b) => a - b);
  const byLength = lengths.map(
    (length) => `"${length}":[${words.filter((word) => word.length === length).map(quoted)}]`,
  );
  return (
    `{"counts":{${counts}},"lengths":{${byLength}},` +
    `"first":{"text":${quoted(own[0]!)},"length":${own[0]!.length}},"last":null,` +
    `"list":${json(own.map((_, at) => at === 0))},"least":${-(2n ** 63n)},"most":${2n ** 64n - 1n}}`
  );
}

const word = fc.oneof(
  fc.constantFrom('a', 'b', '"', '\\', '\\"', '\t\r\b\f', '\u0001', 'é', '𝄞', '\uffff', ''),
  fc.string({ unit: 'binary', maxLength: 4 }).map((one) => one.replaceAll(/[ \n]/g, '')),
);
const words = fc.array(word, { minLength: 1, maxLength: 12 });

describe('a typed program in AssemblyScript', () => {
  test('encodes equal values as equal bytes', () => {
    const property = fc.property(words, words, (one, other) => {
      const [a, b] = [mapped(`${one.join(' ')}\n`), mapped(`${other.join(' ')}\n`)];
      expect(text(a)).toBe(foundIn(one));
      if (!a.ok || !b.ok) throw new Error(text(b));
      expect(text(combine(program, a.value, b.value, fuel))).toBe(foundIn(one, other));
    });
    fc.assert(property, { numRuns: 60 });
  });

  test('renders the value as indented JSON if it has no render function', () => {
    const value = foundIn(['b', '"{a]', '\\', '\\"', 'b']);
    const lines = json(JSON.parse(value.replace(/-?\d{19,}/g, '"$&"')), null, 2);
    expect(text(render(program, bytes(''), bytes(value), fuel))).toBe(
      lines.replace(/"(-?\d{19,})"/g, '$1'),
    );
  });

  test('parses its parameters and explains why invalid ones are rejected', () => {
    const least = (add: bigint): string => `"least":${add - 2n ** 63n},`;
    expect(text(mapped('a', ' { "add" : 127 , "needed" : false } '))).toContain(least(127n));
    expect(text(mapped('a', '{"needed":true,"fault":"\\u0061\\n\\/"}'))).toContain('"counts":{}');
    for (const [parameters, reason] of [
      ['', 'needed is missing'],
      ['{"ad":5}', 'unknown name ad; expected needed, fault, add'],
      ['{"add":5,"add":5}', 'add is given twice'],
      ['{"add":128}', 'expected a whole number of type i8, found 128}'],
      ['{"add":-129}', 'expected a whole number of type i8, found -129}'],
      ['{"add":1.5}', 'expected a whole number of type i8, found 1.5}'],
      ['{"add":"5"}', 'expected a whole number of type i8, found "5"}'],
      ['{"needed":1}', 'expected true or false, found 1}'],
      ['{"fault":5}', 'expected a text in double quotes, found 5}'],
      ['{"fault":"x', 'a text has no end'],
      ['{"fault":"\\x"}', 'a text has a wrong escape sequence'],
      ['{"fault":"\\u00g0"}', 'a text has a wrong escape sequence'],
      ['{"needed":true', 'expected ,, found its end'],
      ['{"needed":true} {}', 'expected its end, found {}'],
      ['[]', 'expected {, found []'],
    ] as const)
      expect(text(mapped('a', parameters))).toBe(`trap: anw_map trapped: parameters: ${reason}`);
  });

  test.each([
    ['throw', `trap: anw_map trapped: thrown at a, program.ts:${lineOf('thrown at')}:`],
    ['assert', `trap: anw_map trapped: too short, program.ts:${lineOf('too short')}:`],
    ['null', `program.ts:${lineOf('found.first!')}:`],
    ['index', 'called by ~lib/array/Array<bool>#__get, called by program/map'],
    ['deep', 'too-deep: anw_map went too deep in program/deep'],
  ])('reports why it failed: %s', (fault, said) => {
    expect(text(mapped('a', json({ fault, needed: true })))).toContain(said);
  });

  test.each([
    ['a wrong type', 'found.least += options.add', 'found.least = text', /program\.ts\(\d+,17\)/],
    ['no combine', 'export function combine', 'function combine', /exports no function combine/],
    ['a fraction', 'least: i64 = i64.MIN_VALUE', 'least: f64 = 0', /no floating-point numbers/],
  ])('with %s fails to compile and reports the reason', async (name, text, wrong, said) => {
    await expect(
      build(name.replaceAll(' ', '-'), source.replace(text, wrong)),
    ).rejects.toMatchObject({
      detail: { code: 'PROGRAM_BUILD_FAILED' },
      message: expect.stringMatching(said),
    });
  });
});

test('a project created by version 0.2.0 still builds to the same program', async () => {
  const folder = join(directory, 'old', 'sum');
  const template = fileURLToPath(
    new URL('../../../programs/templates/as/source/', import.meta.url),
  );
  mkdirSync(join(folder, 'source'), { recursive: true });
  const manifest = { name: 'sum', version: '0.1.0', language: 'as', cut: { kind: 'lines' } };
  writeFileSync(join(folder, 'program.json'), json(manifest));
  writeFileSync(join(folder, 'source/program.ts'), lowLevelProgram);
  cpSync(join(template, 'memory.ts'), join(folder, 'source/memory.ts'));
  const { recipe } = await openProject(folder);
  expect(formatCid(blobCid(await buildProgram(recipe)))).toBe(lowLevelProgramId);
});
