// Goal: no call takes effect in part, no value changes on its way into a row, and no argument
// is ignored.
// Method: one program evaluates seeded snippets as a transaction, a signed handler or a step. Node evaluates
// the same values for comparison. A program of runtime 1 is the control that must fail.

import { isDeepStrictEqual } from 'node:util';
import { beforeAll, describe, expect, test } from 'vitest';
import { signRequest } from '../../../node/client/requests/request.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { portableKeys } from '../../../protocol/index.ts';
import { chance } from '../../simulation/random.ts';
import { withOldRuntime } from '../../support/definition/old-runtimes.ts';
import { rounds } from '../../support/effort.ts';
import { memoryTable } from '../../support/tables/memory-table.ts';
import { buildTableProgram } from '../../support/tables/transactions.ts';

const source = `import { isSigned, runSigned } from 'anwansi:requests';
import { sha256, utf8ToBytes } from 'anwansi:crypto';
const early = Promise.withResolvers(), stream = (async function* () { await early.promise; })();
function run(code, tools) {
  const all = { early, stream, isSigned, runSigned, sha256, utf8ToBytes, ...tools };
  return new Function(...Object.keys(all), code)(...Object.values(all));
}
export function transact(message, db, context) {
  const tools = { db, context, put: db.set, refuse: context.refuse };
  if (!isSigned(message)) return run(message, tools);
  run(message.before ?? '', tools);
  return runSigned(message, db, context, ({ body }) => run(body, tools));
}
export const step = (row, message, { round, send, refuse }) =>
  round > 1 ? message : (run(message, { put: send, refuse }) ?? null);`;

const current = 3;
const programs = new Map<number, Uint8Array>();
beforeAll(async () => {
  programs.set(1, await buildTableProgram(source, withOldRuntime(1)));
  programs.set(current, await buildTableProgram(source));
});

const keys = portableKeys(hash('dev', 'signer'));
const signer = {
  kind: 'ed25519',
  publicKey: keys.publicKey,
  sign: async (text: Uint8Array) => ({ signature: keys.sign(text) }),
} as const;
const entries = ['transact', 'signed', 'step'] as const;
type Entry = (typeof entries)[number];

async function open(runtime = current) {
  const table = await memoryTable(programs.get(runtime)!);
  const evaluate = (code: string) => table.send({ key: 'k', message: code });
  const signed = (body: string) =>
    signRequest(signer, table.scope, { key: 'k', body, deadlineMs: table.timeMs });
  /** Runs a handler, and returns what its writer is told. */
  const handle = async (entry: Entry, code: string): Promise<string> => {
    if (entry === 'step')
      return table.run([{ key: 'k', message: code }], 'step').then(() => '', String);
    return JSON.stringify(
      await (entry === 'signed' ? table.send(await signed(code)) : evaluate(code)),
    );
  };
  const row = async (key: string) => (await evaluate(`return db.get('${key}')`))[1];
  return { table, evaluate, signed, handle, row };
}

const works = [
  '[1].forEach(async () => { await 0; credit() })',
  '(async () => { throw new Error("no"); credit() })()',
  '(async () => { await new Promise(() => {}); credit() })()',
  '(async () => { await { then() {} }; credit() })()',
  '(async () => { for await (const one of [1]) credit() })()',
  '({ async method() { await early.promise; credit() } }).method()',
  '(async function* () { yield 1; credit() })().next()',
  'Promise.resolve().then(credit)',
  'Promise.reject(1)',
  'Promise.all([1]).finally(credit)',
  'Promise.try(() => { throw 1 })',
  'new (class extends Promise {})(() => {}).then(credit)',
  'early.promise.then(credit)',
  'early.reject(1)',
  'early.resolve({ then: credit })',
  'stream.next()',
  'import("missing")',
];
const places = [
  'WORK',
  'try { WORK } catch {}',
  'try { throw 1 } catch { WORK }',
  'try {} finally { WORK }',
  '[2, 1].sort(() => { WORK })',
  'JSON.parse("1", () => { WORK })',
  '"" + { toString() { WORK } }',
  'new Proxy({}, { get() { WORK } }).field',
  '(class { static { WORK } })',
  '[...(function* () { WORK })()]',
  'put("other", { get field() { WORK } })',
  '((given = (() => { WORK })()) => {})()',
];
/** These run last, and the second while the runtime writes the result. */
const endings = ['WORK', 'return { get field() { WORK } }', 'try { return 1 } finally { WORK }'];

describe.each(entries)('asynchronous work in %s', (entry) => {
  /** The handlers that left a debit without its credit, and what the others said. */
  async function play(runtime: number, given: readonly string[]) {
    const { handle, row } = await open(runtime);
    const { below } = chance(1, entry);
    const found = { partial: [] as string[], said: [] as string[], whole: 0 };
    for (const [at, work] of given.entries()) {
      const layers = [
        places[at % places.length]!,
        places[below(places.length)]!,
        endings[below(3)]!,
      ];
      const placed = layers.reduce((inner, layer) => layer.replace('WORK', inner), work);
      const code = `const credit = () => put('credit${at}', 1); put('debit${at}', 1); ${placed}`;
      found.said.push(await handle(entry, code));
      const debit = await row(`debit${at}`);
      if (debit !== (await row(`credit${at}`))) found.partial.push(code);
      else if (debit === 1) found.whole++;
    }
    return found;
  }

  test('fails without effect and says why, wherever it is', async () => {
    const { partial, said } = await play(current, Array(rounds(120, 3)).fill(works).flat());
    expect(partial).toEqual([]);
    expect(said.filter((text) => !text.includes('used a promise'))).toEqual([]);
  });

  test('takes effect in part in runtime 1, and synchronous work succeeds in the same places', async () => {
    expect((await play(1, works)).partial).toHaveLength(works.length);
    expect((await play(current, Array(places.length).fill('credit()'))).whole).toBe(places.length);
  });
});

test('asynchronous work before a signed handler undoes the whole message', async () => {
  const { table, signed, row } = await open();
  const { key, message } = await signed('return 1');
  const sendAfter = (before: string) => table.send({ key, message: { ...message, before } });
  expect(await sendAfter('put("fee", 1); Promise.reject()')).toEqual([
    'threw',
    expect.stringContaining('promise'),
  ]);
  expect(await row('fee')).toBeNull();
  expect((await sendAfter('put("fee", 1)'))[1]).toMatchObject({ reply: 1 });
  expect(await row('fee')).toBe(1);
});

const plain = [
  ...[
    'true',
    '0',
    '-7',
    '0.1',
    '2 ** -44',
    '5e-324',
    '2 ** 53 - 1',
    '1 - 2 ** 53',
    '1e-7',
    '[]',
    '{}',
    '[null]',
  ],
  ...[
    '""',
    '"\\0\\n\\u2028"',
    '"\\u{1f600}\\uff5e"',
    '"\\\\ud800"',
    '{ ["__proto__"]: 1 }',
    '{ toJSON: 1 }',
  ],
];
const others = [
  ...[
    'NaN',
    '-Infinity',
    '2 ** 53',
    '1n',
    'Symbol()',
    '() => 1',
    'class {}',
    '"\\ud800"',
    '{ "\\udc00": 1 }',
  ],
  ...['[undefined]', '[1, , 2]', 'Array(2)', '/a/.exec("a")', 'new (class extends Array {})()'],
  ...['new Date(0)', 'new Date(NaN)', '/a/', 'new RangeError("a")', 'new AggregateError([])'],
  ...['1', '"a"', 'true', '1n', 'Symbol()'].map((value) => `Object(${value})`),
  ...['Map', 'Set', 'WeakMap', 'WeakSet', 'ArrayBuffer', 'SharedArrayBuffer'].map(
    (name) => `new ${name}()`,
  ),
  ...'Int8 Uint8 Uint8Clamped Int16 Uint16 Int32 Uint32 Float16 Float32 Float64 BigInt64 BigUint64'
    .split(' ')
    .map((name) => `new ${name}Array(1)`),
  ...[
    'new DataView(new ArrayBuffer(1))',
    '[1].keys()',
    '(function* () {})()',
    'early.promise',
    'stream',
  ],
  ...['Math', 'JSON', '(function () { return arguments })(1)', 'new Proxy(new Map(), {})'],
  ...[
    'new (class { #cents = 1 })()',
    'Object.create({ a: 1 })',
    '{ toJSON: () => 1 }',
    '{ [Symbol()]: 1 }',
  ],
  ...['Object.defineProperty({}, "a", { value: 1 })', '((a = []) => (a[0] = a))()'],
];

/** Wraps an expression in random arrays and objects. `path` leads to it. */
function nested(leaf: string, below: (count: number) => number) {
  const path: string[] = [];
  let code = leaf;
  for (let depth = below(4); depth > 0; depth--) {
    const sibling = below(2) ? plain[below(plain.length)] : `${below(1e9)} / ${1 + below(1e9)}`;
    const name = ['1', 'z', 'A', '10', '\u{1f600}'][below(5)]!;
    code =
      name === '1'
        ? `[${sibling}, ${code}]`
        : `{ "\uff5e": 0, "${name}": ${code}, 9: 0, m: ${sibling} }`;
    path.unshift(name);
  }
  return { code, path };
}

describe.each(entries)('a value that is written by %s', (entry) => {
  /** The values that came back changed, that were refused although plain, or whose field was not named. */
  async function faultsOf(runtime: number, leaves: readonly string[]): Promise<string[]> {
    const { handle, row, evaluate } = await open(runtime);
    const { below } = chance(2, entry);
    const faults: string[] = [];
    for (const leaf of leaves) {
      const { code, path } = nested(leaf, below);
      await evaluate('put("k", "old")');
      const said = await handle(entry, entry === 'step' ? `return ${code}` : `put("k", ${code})`);
      const stored = await row('k');
      const isNamed =
        /(cannot have|step returned) /.test(said) &&
        (path.length === 0 || said.includes(` at ${path.join('.')}`));
      const isRight =
        stored === 'old'
          ? isNamed && !plain.includes(leaf)
          : isDeepStrictEqual(stored, new Function(`return ${code}`)());
      if (!isRight) faults.push(`${code}: ${said}`);
    }
    return faults;
  }

  test('comes back equal, or is refused with its field', async () => {
    expect(
      await faultsOf(
        current,
        Array(rounds(30, 1))
          .fill([...plain, ...others])
          .flat(),
      ),
    ).toEqual([]);
    expect(await faultsOf(1, ['new Date(NaN)', '/a/.exec("a")'])).toHaveLength(2);
  });
});

test.each([
  [current, true],
  [1, false],
])(
  'in runtime %i, rows read the same before and after their commit: %s',
  async (runtime, expected) => {
    const { evaluate } = await open(runtime);
    const { below } = chance(3, 'order');
    const value = `[${plain.map((leaf) => nested(leaf, below).code)}]`;
    for (const read of ['db.get("p/1")', 'db.range("p/", { limit: 1 })']) {
      const [kind, before] = await evaluate(`put("p/1", ${value}); return JSON.stringify(${read})`);
      const [, after] = await evaluate(`return JSON.stringify(${read})`);
      expect([kind, before === after]).toEqual(['done', expected]);
    }
  },
);

describe('arguments', () => {
  let opened: Awaited<ReturnType<typeof open>>;
  beforeAll(async () => {
    opened = await open();
  });

  test.each([
    ['db.set("a", 1, EXTRA)', 'db.set takes 2 arguments, but got 3'],
    ['db.get("a", EXTRA)', 'db.get takes 1 argument'],
    ['db.delete("a", null, EXTRA)', 'db.delete takes 1 argument'],
    ['db.range("a/", { limit: 1 }, EXTRA)', 'db.range takes 2 arguments'],
    ['db.range("a/", { limit: 1, from: EXTRA })', 'not {"merge":true}'],
    ['db.range("a/", { limit: 1, ...EXTRA })', 'no option "merge"'],
    ['sha256(utf8ToBytes("a"), EXTRA)', 'sha256 takes 1 argument'],
    ['isSigned(1, EXTRA)', 'isSigned takes 1 argument'],
    ['runSigned(1, db, context, put, EXTRA)', 'runSigned has no option "merge"'],
    ['runSigned(1, db, context, put, { passkeys: EXTRA })', 'passkeys has no option "merge"'],
  ])('%s throws, unless EXTRA is null', async (code, said) => {
    const withExtra = (extra: string) => opened.evaluate(code.replace('EXTRA', extra));
    expect(await withExtra('{ merge: true }')).toEqual(['threw', expect.stringContaining(said)]);
    expect((await withExtra('null'))[0]).toBe(code.startsWith('runSigned') ? 'refused' : 'done');
  });

  test('are checked in a step, and may come from the callback of an array', async () => {
    expect(await opened.handle('step', 'put("a", 1, { delayMs: 1 })')).toContain('send takes 2');
    expect(await opened.evaluate('return ["x", "y"].map(db.get)')).toEqual(['done', [null, null]]);
  });

  test.each([
    ['{ code: "NO", missing: 5 }', '{"code":"NO","missing":5}'],
    ['"short by", 5n, null', 'short by 5n null'],
    ['[NaN, undefined, Symbol("s"), new Date(NaN)]', '[NaN,undefined,Symbol(s),Invalid Date]'],
    ['new Map([[1, new Set("a")]]), new Uint8Array(1)', 'Map [[1,Set ["a"]]] Uint8Array [0]'],
    ['{ cause: Object.assign(new Error("no"), { code: 1 }) }', '{"cause":Error: no {"code":1}}'],
    ['new (class Coin { cents = 1 })(), Object.create(null)', 'Coin {"cents":1} {}'],
    ['((a = []) => (a[0] = a))()', '[(circular)]'],
  ])('of a refusal and a log are shown: %s', async (given, text) => {
    const message = `console.log(${given}); refuse(${given})`;
    const [found] = await opened.table.run([{ key: 'k', message }]);
    expect(found).toMatchObject({ log: [text], outcome: ['refused', text] });
    expect(JSON.parse(await opened.handle('signed', message))[1].refused).toBe(text);
  });
});
