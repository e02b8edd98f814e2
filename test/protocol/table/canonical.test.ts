// Goal: a line that is only scanned gives the same key, value or refusal as one that is parsed and encoded.
// Method: compare both on seeded JSON that is canonical or nearly so, and on each side of every limit.
import { expect, onTestFinished, test, vi } from 'vitest';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { canonicalPair, canonicalValue } from '../../../protocol/table/canonical.ts';
import {
  InvalidRow,
  keyText,
  parseJsonText,
  parseTuple,
  valueText,
} from '../../../protocol/table/row.ts';
import { rounds } from '../../support/effort.ts';

function endOf(read: () => unknown): string {
  try {
    return JSON.stringify(read());
  } catch (error) {
    if (error instanceof InvalidRow) return `refused: ${error.detail}`;
    throw error;
  }
}

function encodedPair(text: string) {
  const [key, value] = parseTuple(text, 2);
  return { key, name: keyText(key), value: valueText(value) };
}

function differs(text: string): boolean {
  const pair = endOf(() => encodedPair(text));
  return (
    endOf(() => canonicalValue(`=${text}`, 1)) !== endOf(() => valueText(parseJsonText(text))) ||
    endOf(() => canonicalPair(text, 0)) !== pair ||
    endOf(() => canonicalPair(`>${text}`, 1)) !== pair
  );
}

const names = ['', 'a', 'a ', 'a!', 'a#', 'ab', 'b', 'B', '9', '10', '__proto__', '~', '],'];
const oddNames = [
  ...String.raw`\" \\ a\" \/ \n \u0061 \ud800 \x`.split(' '),
  ...['\t', '\x7f', 'é', '\ud800', '😀', '～'],
];
const atoms = '0 7 -7 10 999999999999999 -999999999999999 null true false'.split(' ');
const oddAtoms = '-0 00 01 -01 - 1.0 1.5 1e2 9007199254740991 9007199254740993 nul'.split(' ');

test('random lines have the same result', () => {
  const { below } = stream(hash('dev', 'canonical'));
  const pick = (all: readonly string[]): string => all[below(all.length)]!;
  const string = (): string => `"${pick(below(6) === 0 ? oddNames : names)}"`;
  const some = (draw: () => string): string => Array.from({ length: below(4) }, draw).join();
  const value = (depth: number): string => {
    const kind = below(depth === 0 ? 2 : 4);
    if (kind === 0) return string();
    if (kind === 1) return pick(below(6) === 0 ? oddAtoms : atoms);
    if (kind === 2) return `[${some(() => value(depth - 1))}]`;
    return `{${some(() => `${string()}:${value(depth - 1)}`)}}`;
  };
  const damaged = (text: string): string => {
    const at = below(text.length + 1);
    return text.slice(0, at) + pick(['', ...' ",:[]{}\\0-\0']) + text.slice(at + below(2));
  };
  const texts = Array.from({ length: rounds(100_000, 3_000) }, () =>
    below(2) === 0 ? value(3) : `[${string()},${value(2)}]`,
  );
  expect([...texts, ...texts.map(damaged)].filter(differs)).toEqual([]);
});

test('any two field names have the same order', () => {
  const all = [...names, ...oddNames];
  expect(all.flatMap((a) => all.map((b) => `{"${a}":1,"${b}":2}`)).filter(differs)).toEqual([]);
});

test.each<[string, number, (size: number) => string]>([
  ['bytes of a key', 200, (size) => `["${'a'.repeat(size)}",1]`],
  ['bytes of a key outside ASCII', 100, (size) => `["${'é'.repeat(size)}",1]`],
  ['bytes of a value', 16_382, (size) => `["k","${'a'.repeat(size)}"]`],
  ['bytes of a value outside ASCII', 8_191, (size) => `["k","${'é'.repeat(size)}"]`],
  ['nested lists', 32, (size) => `["k",${'['.repeat(size)}${']'.repeat(size)}]`],
  ['nested objects', 32, (size) => `["k",${'{"a":'.repeat(size)}1${'}'.repeat(size)}]`],
  ['digits', 15, (size) => `["k",${'9'.repeat(size)}]`],
])('the limit on %s is the same', (_, most, lineOf) => {
  expect([most - 1, most, most + 1, 2 ** 17].map(lineOf).filter(differs)).toEqual([]);
  expect(() => canonicalPair(lineOf(most), 0)).not.toThrow();
  expect(() => canonicalPair(lineOf(most + 1), 0)).toThrow(InvalidRow);
});

test('only a line that is not canonical is parsed', () => {
  const parse = vi.spyOn(JSON, 'parse');
  onTestFinished(() => parse.mockRestore());
  const line = String.raw`["k",{"a":[-1,0,null,true,{},[]],"body":"{\"to\":\"\\\"}"}]`;
  canonicalPair(line, 0);
  canonicalValue(line, 0);
  expect(parse).toHaveBeenCalledTimes(0);
  canonicalPair('["k",{"b":1,"a":1}]', 0);
  expect(parse).toHaveBeenCalledTimes(1);
});
