// Goal: a JavaScript step behaves as step.d.ts specifies, and the authoring commands find its errors.
// Method: run seeded batches in the real sandbox and compare with an interpreter in this file that calls
// the same step. Run `program test` and `program check` on projects with one error each.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ed25519 } from '@noble/curves/ed25519.js';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { loadProgram } from '../../../node/authoring/load-program.ts';
import { runBatches, testTable } from '../../../node/authoring/table-test.ts';
import { readBatches } from '../../../node/authoring/table-test-file.ts';
import { sandboxProgram } from '../../../node/authoring/workspace.ts';
import { run } from '../../../node/cli/job/run.ts';
import { programBench } from '../../../node/cli/program/bench.ts';
import { programCheck } from '../../../node/cli/program/check.ts';
import { programBuild, programNew, programTest } from '../../../node/cli/program/program.ts';
import { machineProgram } from '../../../node/program/admitted.ts';
import { tableProgram } from '../../../node/program/kind.ts';
import type { SandboxedProgram } from '../../../node/program/program.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { parseJsonText, valueText } from '../../../protocol/table/row.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-table-programs-'));
const ends: (() => unknown)[] = [() => rmSync(directory, { recursive: true })];
afterAll(async () => {
  for (const end of ends.reverse()) await end();
});
const resolvePath = (path: string) => join(directory, path);
const commands = [programNew, programBuild, programTest, programCheck, programBench, run];
const anwansi = (line: string) => runWords(commands, line.split(' '), { directory });
const jsonLines = (lines: readonly unknown[]): string =>
  lines.map((line) => (line === '' ? '' : JSON.stringify(line))).join('\n');

async function project(name: string, source: string): Promise<void> {
  await anwansi(`program new ${name} --template step`);
  writeFileSync(resolvePath(`${name}/source/program.ts`), source);
  expect(await anwansi(`program build ${name}`)).toMatchObject({ exitCode: 0 });
}

test('the template and the example pass their tests and the check', async () => {
  expect((await anwansi('program new mine --template step')).err).toContain('table create mine');
  await anwansi('program build mine');
  expect((await anwansi('program test mine')).out).toContain('1 passed, 0 failed');
  expect((await anwansi('program check mine --json')).document.data).toMatchObject({
    verdict: 'passed',
    files: [{ messages: 5 }],
  });
  const tests = join(packageRoot, 'programs/tables/bank/tests/paying');
  const one = { name: '', parameters: '', inputPath: `${tests}.input` };
  const expected = readFileSync(`${tests}.expected`);
  expect(await testTable(await sandboxed('bank'), { ...one, expected })).toMatchObject({
    fault: null,
  });
});

function sandboxed(name: string): Promise<SandboxedProgram> {
  const { signal } = new AbortController();
  return sandboxProgram({ signal, resolvePath, onExit: (end) => ends.push(end) }, name, '');
}

/** A step that mutates rows in place, and whose rows depend on the order of messages and fields. */
const notes = `function step(row, m, { key, from, round, timeMs, send, refuse }) {
  if (m.wrong) return wrong[m.wrong](row, send, refuse);
  if (m.isEnd) return null;
  const seen = Object.keys(row ?? {}).join('');
  row ??= {};
  row[m.field] = [[...seen].slice(0, 9).join(''), key, from.key, from.writer[0], round, timeMs, m.text];
  for (const to of m.to ?? []) send(to, { field: m.text, text: m.field });
  if (m.isRegretted) refuse('no ' + m.text);
  return row;
}`;
const wrongs = `
const deep = (levels) => (levels === 0 ? 1 : [deep(levels - 1)]);
const sending = (to, value) => (row, send) => (send('first', {field: 'a'}), send(to, value), 1);
const wrong = {
  nothing() {},
  nan: () => ({ a: [1, 0 / 0] }),
  promise: async () => 1,
  map: () => ({ m: new Map() }),
  large: () => 2 ** 53,
  long: () => 'é'.repeat(8192),
  throwing: (row) => row.cents,
  chance() { try { Math.random(); } catch {} return 1; },
  endless() { for (;;); },
  noKey: sending('', 1),
  longKey: sending('é'.repeat(101), 1),
  halfKey: sending('\\ud800', 1),
  noValue: sending('b'),
  bigint: sending('b', { n: 1n }),
  half: sending('b', { '\\udc00': 1 }),
  tooDeep: sending('b', deep(33)),
  caught(row, send, refuse) { try { refuse('caught'); } catch {} return 1; },
  most: (row, send) => (send('é'.repeat(100), {isEnd: true, d: deep(31)}), 'é'.repeat(8191)),
};`;

describe('a step in the sandbox', () => {
  let sandbox: SandboxedProgram;
  beforeAll(async () => {
    await project('notes', `export ${notes}${wrongs}`);
    sandbox = await sandboxed('notes');
  });
  const apply = (lines: readonly unknown[]) =>
    runBatches(sandbox, readBatches('', utf8(jsonLines(lines))));

  type Sent = { key: string; from: string | null; message: unknown };
  /** @param undoes - False for the control, in which a refusal does not roll back in-place changes. */
  function interpreted(batch: readonly { key: string; message: unknown }[], undoes: boolean) {
    const step = new Function(`return ${notes}`)();
    const rows = new Map<string, string>();
    const refusals: string[] = [];
    let waiting: Sent[] = batch.map((one) => ({ ...one, from: null }));
    for (let round = 1; waiting.length > 0; round++) {
      const next: Sent[] = [];
      for (const { key, from, message } of waiting) {
        const [row, sent] = [parseJsonText(rows.get(key) ?? 'null'), [] as Sent[]];
        const context = {
          ...{ key, round, timeMs: 7, from: { key: from, writer: 'a' } },
          send: (to: string, value: unknown) => sent.push({ key: to, from: key, message: value }),
          refuse: (refused: string) => {
            throw refused;
          },
        };
        try {
          rows.set(key, valueText(step(row, message, context)));
          next.push(...sent);
        } catch (refused) {
          refusals.push(JSON.stringify({ key, refused }));
          if (!undoes) rows.set(key, valueText(row));
        }
      }
      waiting = next.sort((a, b) => Buffer.compare(utf8(a.from!), utf8(b.from!)));
    }
    const kept = [...rows].filter(([, value]) => value !== 'null');
    kept.sort(([a], [b]) => Buffer.compare(utf8(a), utf8(b)));
    return [refusals, kept.map(([key, row]) => `{"key":${JSON.stringify(key)},"value":${row}}`)];
  }

  test('matches the reference interpreter, and differs from one without rollback', async () => {
    const texts = ['a', 'z', '10', '9', 'é', '"', '\\', ']\n[', ']\n=[', '\0', '\uff5e', '😀'];
    let differing = 0;
    for (let seed = 0; seed < 30; seed++) {
      const { below } = stream(hash('dev', `notes ${seed}`));
      const text = () => texts[below(texts.length)]!;
      // The first batch has more messages than fit in one call.
      const batch = Array.from({ length: seed === 0 ? 1_500 : 1 + below(60) }, () => ({
        key: text(),
        message: {
          ...{ field: text(), text: text(), to: Array.from({ length: below(3) }, text) },
          ...{ isRegretted: below(4) === 0, isEnd: below(10) === 0 },
        },
      }));
      const [tested] = await apply([{ writer: 'a'.repeat(64), timeMs: 7 }, ...batch]);
      const found = [tested!.refusals, await tested!.rows()];
      expect(found, `seed ${seed}`).toEqual(interpreted(batch, true));
      if (`${found}` !== `${interpreted(batch, false)}`) differing++;
    }
    expect(differing).toBeGreaterThan(5);
  });

  test.each([
    ['nothing', 'TABLE_STEP_THREW', 'step returned undefined: return the row'],
    ['nan', 'TABLE_STEP_THREW', 'step returned NaN at a.1'],
    ['promise', 'TABLE_STEP_THREW', 'used a promise'],
    ['map', 'TABLE_STEP_THREW', 'an instance of Map at m'],
    ['large', 'TABLE_STEP_THREW', 'beyond 2^53 - 1'],
    ['long', 'TABLE_STEP_THREW', 'more than 16384 bytes'],
    ['throwing', 'TABLE_STEP_THREW', 'in throwing (program.ts:20)'],
    ['chance', 'STEP_TRAPPED', 'there is no Math.random'],
    ['endless', 'STEP_OUT_OF_FUEL', 'fuel'],
  ])('fails the transition in case %s', async (wrong, code, said) => {
    const [tested] = await apply([{ key: 'a', message: { wrong } }]);
    expect(tested!.failure).toMatchObject({
      code,
      key: 'a',
      detail: expect.stringContaining(said),
    });
  });

  test.each([
    ['noKey', 'a key is a string'],
    ['longKey', 'a key is a string'],
    ['halfKey', 'a key is a string'],
    ['noValue', 'cannot send undefined'],
    ['bigint', 'cannot send a bigint at n'],
    ['half', 'half a character'],
    ['tooDeep', 'more than 32 levels'],
    ['caught', 'caught'],
  ])('refuses the message and rolls back its effects in case %s', async (wrong, said) => {
    const [, tested] = await apply([
      { key: 'a', value: 5 },
      { key: 'a', message: { wrong } },
    ]);
    expect(tested!.refusals).toEqual([expect.stringContaining(said)]);
    expect(await tested!.rows()).toEqual(['{"key":"a","value":5}']);
  });

  test('may use the maximum key length, value size and nesting depth', async () => {
    const [tested] = await apply([{ key: 'a', message: { wrong: 'most' } }]);
    expect(tested).toMatchObject({ failure: null, refusals: [], messages: 2 });
  });

  test('`program test` reports the failing line in both the test and the source', async () => {
    const throwing = ['', { key: 'a', message: { wrong: 'throwing' } }];
    const cases = {
      unexpected: [throwing, []],
      foreseen: [throwing, [{ failed: 'TABLE_STEP_THREW', key: 'a' }]],
      paying: [[{ key: 'a', value: 1 }], [{ key: 'a', value: 2 }]],
      miswritten: [[{ key: 'a', mesage: 1 }], []],
    };
    for (const [name, [input, expected]] of Object.entries(cases)) {
      writeFileSync(resolvePath(`notes/tests/${name}.input`), jsonLines(input!));
      writeFileSync(resolvePath(`notes/tests/${name}.expected`), jsonLines(expected!));
    }
    const { out, exitCode } = await anwansi('program test notes');
    expect(exitCode).toBe(4);
    expect(out).toMatch(/^ok +foreseen/m);
    expect(out).toMatch(/unexpected: .* at the key "a" \(line 2\): TypeError.*program.ts:20/);
    expect(out).toContain('expected {"key":"a","value":2}, found {"key":"a","value":1}');
    expect(out).toContain('tests/miswritten.input: line 1: expected {"key","value"}');
  });

  test('`program check` passes the step, and gives no verdict on an input without messages', async () => {
    const message = (field: string) => ({ field, text: 'q', to: ['b', 'c'] });
    const lines = [...'zyxabc'].map((field, at) => ({
      key: `k${at % 4}`,
      message: message(field),
    }));
    writeFileSync(resolvePath('some'), jsonLines([...lines, '', { each: message('e') }]));
    writeFileSync(resolvePath('none'), jsonLines([{ key: 'a', value: 1 }]));
    expect((await anwansi('program check notes --input some --runs 11')).exitCode).toBe(0);
    expect((await anwansi('program check notes --input none')).exitCode).toBe(5);
  });
});

test('`program check` detects global state with each way of grouping messages', async () => {
  await project('counting', 'let calls = 0; export const step = () => ++calls;');
  const ways = async (count: number) => {
    const lines = Array.from({ length: count }, (_, at) => ({ key: `k${at}`, message: 0 }));
    const rows = lines.map(({ key }) => ({ key, value: 0 }));
    writeFileSync(resolvePath('calls'), jsonLines([...rows, ...lines]));
    const { document, exitCode } = await anwansi('program check counting --input calls --json');
    expect([document.data.verdict, exitCode]).toEqual(['refuted', 4]);
    return document.data.files[0].ways.map(
      (one: { difference: unknown }) => one.difference !== null,
    );
  };
  expect(await ways(200)).toEqual([true, true]);
  expect(await ways(1)).toEqual([false, true]);
});

test('job, machine and table programs cannot be used in place of one another', async () => {
  for (const line of ['run bank --input x', 'program bench bank'])
    expect((await anwansi(line)).err).toContain('bank is the program of a table, not of a job');
  const load = (name: string) => loadProgram(name, resolvePath);
  await anwansi('program new counter --template machine');
  await anwansi('program build counter');
  const [bank, counter, job] = await Promise.all(['bank', 'counter', 'wordcount'].map(load));
  expect(tableProgram(bank!)).toBe(bank!.bytes);
  expect(() => machineProgram(bank!)).toThrow('of a table, not of a machine');
  expect(() => tableProgram(counter!)).toThrow('put "table": true into its program.json');
  expect(() => tableProgram(job!)).toThrow('of a job, not of a table');
  writeFileSync(resolvePath('mine/source/program.ts'), 'export function map() {}');
  expect((await anwansi('program build mine')).err).toContain(
    'a table must export a transact or step',
  );
});

const signedStep = `import { hexToBytes, utf8ToBytes, verifyEd25519 } from 'anwansi:crypto';

type Account = { cents: number; orders: number };
type Order = { to: string; cents: number; signature: string };

export function step(row: Account | null, order: Order, { table, key, from, send, refuse }: Step): Account {
  const { cents, orders } = row ?? { cents: 0, orders: 0 };
  if (from.key !== null) return { cents: cents + order.cents, orders };
  if (!Number.isInteger(order?.cents) || order.cents <= 0 || order.cents > cents) return refuse('wrong amount');
  // With the table and the count of orders in it, a signature counts once.
  if (!isSigned(key, JSON.stringify([table, orders, order.to, order.cents]), order.signature))
    return refuse('wrong signature');
  send(order.to, { cents: order.cents });
  return { cents: cents - order.cents, orders: orders + 1 };
}

function isSigned(key: string, text: string, signature: string): boolean {
  try {
    return verifyEd25519(hexToBytes(signature), utf8ToBytes(text), hexToBytes(key));
  } catch {
    return false; // not hexadecimal, or of another length
  }
}
`;

test('a step accepts a signed order once and refuses forged ones', async () => {
  await project('signed', signedStep);
  const [own, other] = [1, 2].map((fill) => new Uint8Array(32).fill(fill));
  const key = hex(ed25519.getPublicKey(own!));
  const order = (count: number, secret = own!, table = '0'.repeat(64)) => {
    const signature = hex(ed25519.sign(utf8(JSON.stringify([table, count, 'bob', 30])), secret));
    return { to: 'bob', cents: 30, signature };
  };
  const wrong = [
    ...[order(0), order(1, other), order(1, own, '1'.repeat(64))],
    ...[{ cents: 31 }, { to: 'eve' }, { signature: 7 }].map((more) => ({ ...order(1), ...more })),
  ];
  const lines = [order(0), ...wrong, order(1)].map((message) => ({ key, message }));
  const text = jsonLines([{ key, value: { cents: 100, orders: 0 } }, ...lines]);
  const [, tested] = await runBatches(await sandboxed('signed'), readBatches('', utf8(text)));
  expect(tested!.refusals).toEqual(wrong.map(() => expect.stringContaining('wrong signature')));
  expect((await tested!.rows()).map((line) => JSON.parse(line).value)).toEqual([
    { cents: 40, orders: 2 },
    { cents: 60, orders: 0 },
  ]);
});
