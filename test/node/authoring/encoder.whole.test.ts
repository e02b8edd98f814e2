// Goal: the compiled encoder takes plain data, writes the text of the runtime's JavaScript, and
// never accepts what that rejects.
// Method: a program writes each seeded value twice. The second time it is behind a proxy, which the encoder
// declines. The program reports the exact text, how often its own code ran, and which of the two wrote it.
import { readFileSync } from 'node:fs';
import { beforeAll, expect, test } from 'vitest';
import { hasClang } from '../../../programs/build.ts';
import {
  buildLibrary,
  libraryNames,
  libraryPath,
} from '../../../programs/runtime/javascript/native/build.ts';
import { chance } from '../../simulation/random.ts';
import { rounds } from '../../support/effort.ts';
import { memoryTable } from '../../support/tables/memory-table.ts';
import { buildTableProgram } from '../../support/tables/transactions.ts';

/** Only the runtime's JavaScript calls `sort`. The runtime keeps the line that writes a row in a Map. */
const source = `import { bytesToHex, sha256, utf8ToBytes } from 'anwansi:crypto';
const seen = { isCompiled: true, calls: 0 };
const { sort } = Array.prototype, { set } = Map.prototype;
Array.prototype.sort = function () { seen.isCompiled = false; return sort.call(this); };
Map.prototype.set = function (key, line) {
  const text = line.slice('=[,'.length + JSON.stringify(key).length, -2);
  seen.text = text.length < 2000 ? text : bytesToHex(sha256(utf8ToBytes(text)));
  return set.call(this, key, line);
};
const tools = {
  called: () => ++seen.calls,
  changed: (value, change) => (change(value), value),
  nest: (levels, wrap) => (levels === 0 ? 1 : wrap(tools.nest(levels - 1, wrap))),
  fields: (length) => Object.fromEntries(Array.from({ length }, (_, at) => ['f' + (at * 7919) % 10007, 1])),
};
const rowOf = (code) => ({ v: new Function(...Object.keys(tools), 'return ' + code)(...Object.values(tools)) });
export function transact(code, db, { key }) {
  const row = rowOf(code);
  try {
    if (key === 'key') db.set(row.v, 1);
    else db.set('row', key === 'proxy' ? new Proxy(row, {}) : row);
  } catch ({ message }) { seen.error = message; }
  return { ...seen };
}
export function step(row, code, { round, send }) {
  if (round === 1) send('other', rowOf(code));
  if (!seen.isCompiled) throw new Error('declined');
  return null;
}`;

type Seen = { isCompiled: boolean; calls: number; text?: string; error?: string };

let table: Awaited<ReturnType<typeof memoryTable>>;
beforeAll(async () => {
  table = await memoryTable(await buildTableProgram(source));
});

/** Expects the same from both encoders, and says what became of the value. */
async function pathOf(message: string): Promise<'compiled' | 'declined' | 'rejected'> {
  const results = await table.run(['plain', 'proxy'].map((key) => ({ key, message })));
  const [plain, proxied] = results.map(({ outcome }): Seen => {
    expect(outcome, message).toEqual(['done', expect.anything()]);
    return outcome[1];
  });
  expect({ ...plain, isCompiled: false }, message).toEqual(proxied);
  if (plain!.error !== undefined) return 'rejected';
  expect(plain!.text, message).toBeTypeOf('string');
  return plain!.isCompiled ? 'compiled' : 'declined';
}

const leaves = {
  compiled: [
    ...'null true false "" [] {} 0 -0 -1 9 10 2**31 -(2**31)|0 1e15 2**53-1 1-2**53'.split(' '),
    ...'0.1 -1.5 5e-324 -5e-324 2**-44 1e-7 -1.2345678901234567e-6 2**51+0.5'.split(' '),
    'String.fromCharCode(...Array(256).keys())',
    '"\\u07ff\\u0800\\ud7ff\\ue000\\uffff\\u{10000}\\u{10ffff}"',
    '{ "\\uff5e": 1, "\\u{1f600}": 2, é: 3, ab: 4, a: 5, "": 6, "\\0": 7 }',
    '{ a: undefined, b: 1, "\\ud800": undefined }',
    '{ toJSON: 1, length: 2, ["__proto__"]: 3 }',
    '{ __proto__: null, a: 1 }',
    '{ 4294967295: 1, 2147483648: 2, "-1": 3, "01": 4 }',
    'Object.freeze({ a: 1 })',
    'changed({ a: 1, b: 2, c: 3 }, (it) => delete it.b)',
    'changed([1, 2, 3], (it) => it.length = 1)',
    '(Object.prototype.toJSON = Array.prototype.toJSON = called, [{}])',
    'fields(50)',
  ],
  declined: [
    '{ get a() { return called() } }',
    '{ set a(it) {} }',
    '{ get a() { delete this.b; return 1 }, b: 2 }',
    'Object.defineProperty([1], 0, { get: called })',
    'new Proxy({ a: 1 }, { get: called })',
    'new Proxy([1], {})',
    'Object.freeze([1])',
    '{ 10: 1, 9: 2, a: 3 }',
    '{ 0: 1 }',
    // The engine keeps this string as a rope, whose pieces divide a character.
    '"a".repeat(600) + "\\ud83d" + "\\ude00".padEnd(600)',
  ],
  rejected: [
    ...'NaN Infinity -Infinity 2**53 -(2**53) 1n 2n**70n Symbol() called Math globalThis'.split(
      ' ',
    ),
    ...'[undefined] [1,,2] [1,,] Array(1) Object(1) Object.prototype Array.prototype'.split(' '),
    ...['"\\ud800"', '"\\udbffa"', '"\\udc00\\udc00"', '"\\ud800\\ue000"', '{ "\\udfff": 1 }'],
    '"a".repeat(600) + "\\ude00".padEnd(600)',
    'changed([1], (it) => it.length = 2)',
    'changed([1], (it) => delete it[0])',
    'changed([1, 2], (it) => { delete it[0]; delete it[1] })',
    'changed([], (it) => it.length = 2 ** 31)',
    'changed([1], (it) => it.a = 1)',
    'changed({}, (it) => it.a = it)',
    '{ toJSON: called }',
    'Object.create({ toJSON: called })',
    'Object.create(Array.prototype)',
    'Object.setPrototypeOf([1], [])',
    'Object.setPrototypeOf([1], null)',
    'Object.defineProperty({}, "a", { value: 1 })',
    '{ [Symbol("a")]: undefined }',
    '{ [Symbol.for("a")]: 1 }',
    'new Date(0)',
    'new Uint8Array(1)',
    '(function () { return arguments })(1)',
  ],
};

test.each(Object.entries(leaves))('these values are %s', async (path, codes) => {
  for (const code of codes) expect(await pathOf(code), code).toBe(path);
});

test('both encoders agree on seeded values', async () => {
  const { below } = chance(1, 'encoder');
  const pick = <T>(items: readonly T[]): T => items[below(items.length)]!;
  const letter = () => (below(8) > 0 ? 97 + below(3) : below(pick([40, 128, 256, 0xd800])));
  const text = () =>
    JSON.stringify(String.fromCharCode(...Array.from({ length: below(26) }, letter)));
  const some = (draw: () => string) => Array.from({ length: below(5) }, draw);
  const draw = (levels: number): string => {
    if (levels > 0 && below(4) > 0)
      return below(2) === 0
        ? `[${some(() => draw(levels - 1))}]`
        : `{${some(() => `${text()}: ${draw(levels - 1)}`)}}`;
    if (below(10) === 0) return pick(pick([leaves.declined, leaves.rejected]));
    return pick([text(), `${below(2e9) - 1e9}e${below(14) - 7}`, pick(leaves.compiled)]);
  };
  const paths = new Set<string>();
  for (let left = rounds(4_000, 150); left > 0; left--) paths.add(await pathOf(draw(3)));
  expect(paths.size).toBe(3);
});

// The row adds one level, one field and 6 bytes.
test.each([
  ['nest(N, (it) => [it])', 31, 'rejected'],
  ['nest(N, (it) => ({ it }))', 31, 'rejected'],
  ['"a".repeat(N)', 16_376, 'rejected'],
  ['"é".repeat(N)', 8_188, 'rejected'],
  ['"\\u{1f600}".repeat(N)', 4_094, 'rejected'],
  ['"\\0".repeat(N)', 2_729, 'rejected'],
  ['({ ["a".repeat(N)]: 1 })', 16_372, 'rejected'],
  ['Array.from({ length: N }, () => 2 ** 53 - 1)', 963, 'rejected'],
  ['fields(N)', 1_023, 'declined'],
])('%s is compiled up to %i, and then %s', async (code, most, beyond) => {
  const pathAt = (count: number) => pathOf(code.replace('N', `${count}`));
  expect([await pathAt(most), await pathAt(most + 1)]).toEqual(['compiled', beyond]);
});

test.each(['a', 'é', '\u{1f600}', '"', '\0'])('a key of %j can have 200 bytes', async (letter) => {
  const longest = letter.repeat(200 / Buffer.byteLength(letter));
  const keys = [letter, longest, `${longest}a`, `${letter}\ud800`, ''];
  const results = await table.run(
    keys.map((key) => ({ key: 'key', message: JSON.stringify(key) })),
  );
  const refused = expect.stringContaining('a key must be');
  expect(results.map(({ outcome: [, seen] }) => seen.error ?? seen.text)).toEqual([
    '1',
    '1',
    refused,
    refused,
    refused,
  ]);
});

test('a step also uses the compiled encoder', async () => {
  await table.run([{ key: 'a', message: '[1]' }], 'step');
  await expect(table.run([{ key: 'a', message: 'Object.freeze([1])' }], 'step')).rejects.toThrow(
    'declined',
  );
});

test.for(libraryNames)('%s.wasm is built from its source', (name, context) => {
  if (!hasClang()) context.skip('clang is missing');
  expect(readFileSync(libraryPath(name)).equals(buildLibrary(name))).toBe(true);
});
