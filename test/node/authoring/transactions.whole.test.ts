// Goal: an author can create, build, test and check a program with `transact`, and learns of each mistake.
// Method: the authoring commands on the template, on the manual's example, and on a program with both entry
// points, in the real sandbox.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { readBatches } from '../../../node/authoring/table-test-file.ts';
import { transactionFuel } from '../../../node/base/defaults.ts';
import { programCheck } from '../../../node/cli/program/check.ts';
import { programBuild, programNew, programTest } from '../../../node/cli/program/program.ts';
import { loadTable } from '../../../node/extras/simulate/program.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { codeBlock, filesOf, readPage } from '../../support/manual/page.ts';
import { openKit } from '../../support/programs/project.ts';
import { memoryTable } from '../../support/tables/memory-table.ts';

const { directory, remove } = openKit();
afterAll(remove);
const at = (path: string): string => join(directory, path);
const commands = [programNew, programBuild, programTest, programCheck];
const program = (line: string) =>
  runWords(commands, ['program', ...line.split(' ')], { directory });
const jsonLines = (lines: readonly unknown[]): string =>
  lines.map((line) => `${JSON.stringify(line)}\n`).join('');

async function build(name: string, source: string) {
  await program(`new ${name} --template transact`);
  writeFileSync(at(`${name}/source/program.ts`), source);
  return program(`build ${name}`);
}

function writeCase(name: string, input: readonly unknown[], expected: readonly unknown[]): void {
  writeFileSync(at(`${name}/tests/paying.input`), jsonLines(input));
  writeFileSync(at(`${name}/tests/paying.expected`), jsonLines(expected));
}

function typeErrors(name: string): string {
  const compiler = join(packageRoot, 'node_modules/.bin/tsc');
  return spawnSync(compiler, ['-p', at(`${name}/source`)], { encoding: 'utf8' }).stdout;
}

describe('the template', () => {
  beforeAll(async () => {
    const { err } = await program('new shop --template transact');
    expect(err).toContain('table create shop --separator /');
    expect((await program('build shop')).err).not.toContain('warning');
  });

  test('passes its test, which shows replies, refusals and the log', async () => {
    const { out, exitCode } = await program('test shop');
    expect(exitCode, out).toBe(0);
    expect(out).toMatch(/line 7, "ama": reply \{"left":70\}\n +log: ama has paid jonas\n/);
    expect(out).toContain('line 8, "ama": refused: not enough money, in transact (program.ts:31)');
  });

  test('lists all payments, page by page', async () => {
    const table = await memoryTable(readFileSync(at('shop/shop.wasm')));
    const send = async (message: object, key = 'ama') => (await table.send({ key, message }))[1];
    for (const key of ['ama', 'jonas']) await send({ kind: 'open', cents: 999, holder: null }, key);
    for (let cents = 1; cents <= 21; cents++) await send({ kind: 'pay', to: 'jonas', cents });
    const { payments, next } = await send({ kind: 'payments', from: null });
    expect(payments).toHaveLength(20);
    expect(await send({ kind: 'payments', from: next })).toMatchObject({
      payments: [{ cents: 21 }],
      next: null,
    });
  });

  test('has its fuel measured, unless no transaction ends', async () => {
    const { verdict, files } = (await program('check shop --json')).document.data;
    const { messages, fuel, orderFuel } = files[0].transactions;
    expect([verdict, messages, files[0].ways]).toEqual(['passed', 6, []]);
    expect(BigInt(fuel)).toBeGreaterThan(0n);
    expect(BigInt(orderFuel)).toBeGreaterThan(BigInt(fuel));
    writeFileSync(at('starved'), jsonLines([{ fuel: 1 }, { key: 'a', message: 1 }]));
    const { out, exitCode } = await program('check shop --input starved');
    expect([exitCode, out]).toEqual([5, expect.stringContaining('line 2, "a": out-of-fuel')]);
  });

  test('passes the type check, which finds a mistake', async () => {
    expect(typeErrors('shop')).toBe('');
    await program('new typo --template transact');
    writeFileSync(at('typo/source/more.ts'), "export const read = (db: Db) => db.range('a/', {});");
    expect(typeErrors('typo')).toContain("'limit' is missing");
  });

  test('is refused by the simulator', async () => {
    await expect(loadTable(at('shop/shop.wasm'))).rejects.toMatchObject({
      code: 'SIMULATION_INVALID',
      message: expect.stringContaining('shop exports transact'),
    });
  });

  test('must be built again if the runtime has changed', async () => {
    const stamp = JSON.parse(readFileSync(at('shop/shop.wasm.stamp'), 'utf8'));
    expect(stamp.runtime).toMatch(/^\w{64}$/);
    writeFileSync(at('shop/shop.wasm.stamp'), JSON.stringify({ ...stamp, runtime: '0' }));
    expect((await program('test shop')).err).toContain('another runtime');
  });

  test('with a step has no transact', async () => {
    expect((await program('new old --template step')).err).not.toContain('rules 6');
    await program('build old');
    expect(existsSync(at('old/source/transact.d.ts'))).toBe(false);
    expect((await program('test old')).out).toMatch(/^ok +paying: [^\n]*\n1 passed/);
  });
});

test('a copy of `ledger2` has the right types and passes its tests', async () => {
  expect((await program('new books --template ledger2')).err).toMatch(/create books\n/);
  expect((await program('build books')).err).not.toContain('warning');
  expect(typeErrors('books')).toBe('');
  expect((await program('test books')).out).toContain('3 passed, 0 failed');
});

test('the example of the reference has the right types and passes its test', async () => {
  const page = 'docs/reference/transactions.md';
  await build('manual', codeBlock(page, 'ts'));
  for (const [name, text] of Object.entries(filesOf(page, 'example.')))
    writeFileSync(at(`manual/tests/paying.${name}`), text);
  expect((await program('test manual')).out).toContain('1 passed, 0 failed');
  expect(typeErrors('manual')).toBe('');
  expect(readPage(page)).toContain(`| 2^${Math.log2(Number(transactionFuel))} |`);
});

describe('a program with both entry points', () => {
  const source = `let calls = 0;
export function transact(verb, db, { refuse, ...context }) {
  db.set('p/last', verb);
  console.log('doing', verb);
  if (verb === 'throw') db.get('none').cents;
  if (verb === 'loop') for (;;) db.get('a');
  if (verb === 'range') return db.range('p/', { limit: 1 });
  if (verb === 'context') return context;
}
export const step = (row, amount) => (amount === 'count' ? ++calls : row + amount);`;
  beforeAll(() => build('both', source));
  const writer = 'a'.repeat(64);
  const owner = 'b'.repeat(64);

  test('gets its settings, and both change one table', async () => {
    const settings = { owners: [owner], timeMs: 9, createdMs: 4 };
    const reply = { ...settings, key: 'a', table: '0'.repeat(64), from: { writer } };
    writeCase(
      'both',
      [
        { separator: '/', writer: writer.toUpperCase(), ...settings },
        { key: 'p/1', value: 1 },
        { each: 10 },
        { key: 'a', message: 'range' },
        { key: 'a', message: 'context' },
        { key: 'a', message: 'throw' },
        { fuel: 2 ** 22 },
        { key: 'a', message: 'loop' },
        { entry: 'step' },
        { key: 'p/last', message: '!' },
      ],
      [
        { key: 'a', reply: [{ key: 'p/1', value: 11 }] },
        { key: 'a', reply },
        { key: 'a', failed: 'threw' },
        { key: 'a', failed: 'out-of-fuel' },
        { key: 'p/1', value: 11 },
        { key: 'p/last', value: 'context!' },
      ],
    );
    const { out, exitCode } = await program('test both');
    expect(exitCode, out).toBe(0);
    expect(out).toMatch(/line 6, "a": threw: TypeError.*program.ts:5\)\n +log: doing throw/);
    expect(out).toMatch(/line 8, "a": out-of-fuel, .*program.ts:6\).*\n +log: doing loop/);
    expect((await program('check both')).exitCode).toBe(0);
  });

  const row = { key: 'p/last', value: 'x' };
  test.each([
    [
      'reply',
      [{ key: 'a', reply: 1 }, row],
      'line 1 has another outcome: expected {"key":"a","reply":1}',
    ],
    ['missing outcome', [row], 'line 1 has another outcome'],
    ['row', [{ key: 'a', reply: null }], 'expected nothing more, found {"key":"p/last"'],
  ])('fails a test with a wrong %s', async (_, expected, said) => {
    writeCase('both', [{ key: 'a', message: 'x' }], expected);
    const { out, exitCode } = await program('test both');
    expect([exitCode, out]).toEqual([4, expect.stringContaining(said)]);
  });

  test('fails a test without its expected file, and prints the lines for it', async () => {
    writeCase('both', [{ key: 'a', message: 'x' }], []);
    rmSync(at('both/tests/paying.expected'));
    const { out, exitCode } = await program('test both');
    expect([exitCode, out]).toEqual([4, expect.stringContaining('paying.expected is missing')]);
    expect(out).toContain('log: doing x');
    writeFileSync(at('both/tests/paying.expected'), out.match(/^ +\{.*\n/gm)!.join(''));
    expect((await program('test both')).exitCode).toBe(0);
  });

  test('has its step checked, which needs a message to it', async () => {
    const transaction = { key: 'a', message: 'x' };
    writeCase('both', [transaction], []);
    expect((await program('check both')).exitCode).toBe(5);
    writeCase('both', [transaction, { each: 'count' }], []);
    expect((await program('check both')).exitCode).toBe(4);
  });
});

test.each([
  [[{ key: 'a', value: 1 }, { separator: '/' }], 'line 2: "separator" must come before'],
  [[{ separator: '' }], '"separator": expected 1 to 8 bytes'],
  [[{ owners: ['dev0'] }], '"owners": expected 64 hexadecimal digits'],
  [[{ key: 'a', message: 1, timeMs: 5 }], 'or a line with only settings'],
  [[null], 'or a line with only settings'],
  [[{ key: 'a', message: 1, signer: '<ama>' }], '"signer": expected a name such as "ama"'],
  [[{ key: 'a', message: 1, signer: 'ama', nonce: 'x' }], '"nonce": '],
  [[{ key: 'a', value: 1, signer: 'ama' }], '"message": '],
  [[{ each: 1 }], 'goes to step, which the program does not export'],
])('explains the mistake in the test input %j', (lines, said) => {
  const exports = { transact: true, render: false } as const;
  expect(() => readBatches('a.input', utf8(jsonLines(lines)), exports)).toThrow(said);
});

test('the build warns of a program whose messages are slow to start', async () => {
  const transact = 'export const transact = (at) => data[at];';
  const roomy = await build('roomy', `const data = new Uint8Array(5e6);${transact}`);
  expect(roomy.err).toContain('each message needs a new instance');
  const large = await build('large', `const data = new Uint8Array(5e6).fill(1);${transact}`);
  expect(large.err).toContain('run again for each message; `program check`');
  writeCase('large', [{ key: 'a', message: 7 }], [{ key: 'a', reply: 1 }]);
  expect((await program('test large')).out).toContain('1 passed');
});

test('a project of a job is told that it cannot have transact', async () => {
  await program('new job --lang ts');
  writeFileSync(at('job/source/program.ts'), 'export function transact() {}');
  expect((await program('build job')).err).toContain('put "table": true into program.json');
  await program('new snake --lang python');
  writeFileSync(at('snake/source/program.py'), 'def transact(message, db, context):\n  pass\n');
  expect((await program('build snake')).err).toContain('tables cannot run Python');
  const settings = JSON.parse(readFileSync(at('snake/program.json'), 'utf8'));
  writeFileSync(
    at('snake/program.json'),
    JSON.stringify({ ...settings, input: undefined, table: true }),
  );
  expect((await program('build snake')).err).toContain('which only jobs can use');
});

describe('a program with signed requests', () => {
  const page = 'docs/reference/signed-requests.md';
  const source = `import { isSigned, runSigned } from 'anwansi:requests';
import { bytesToHex, hexToBytes } from 'anwansi:crypto';
export function transact(message: unknown, db: Db, context: Transaction) {
  if (!isSigned(message)) return message;
  return runSigned<{ to: string } | null>(message, db, context, ({ body, signer }) => {
    const to = bytesToHex(hexToBytes(body!.to));
    if (to === signer) return context.refuse('not to ' + to);
    db.set('gift/' + to, { [signer]: 1, [to]: 0 });
    return { signer };
  });
}`;
  beforeAll(() => build('gifts', source));
  const gift = { key: 'k/<ama>', signer: 'ama', message: { to: '<jonas>' } };
  const given = { key: gift.key, reply: { signer: '<ama>' } };
  const row = { key: 'gift/<jonas>', value: { '<ama>': 1, '<jonas>': 0 } };

  test('in the manual has the right types and passes its test', async () => {
    await build('votes', codeBlock(page, 'ts'));
    for (const [name, text] of Object.entries(filesOf(page, 'example.')))
      writeFileSync(at(`votes/tests/paying.${name}`), text);
    expect((await program('test votes')).out).toContain('1 passed, 0 failed');
    expect(typeErrors('votes')).toBe('');
  });

  test('has types for both modules, which find a mistake', () => {
    expect(typeErrors('gifts')).toBe('');
    writeFileSync(
      at('votes/source/more.ts'),
      "import { sha256 } from 'anwansi:crypto'; sha256('text');",
    );
    expect(typeErrors('votes')).toContain("'string' is not assignable to parameter of type 'Uint8");
  });

  test('shows the outcomes of its handler, repeats and placeholders, and no markers', async () => {
    const selfish = { ...gift, message: { to: '<ama>' }, nonce: 2 };
    const faulty = { ...gift, message: null, nonce: 3 };
    const outcomes = [
      given,
      { key: gift.key, refused: 'not to <ama>' },
      { key: gift.key, failed: 'threw' },
    ];
    writeCase(
      'gifts',
      [
        { separator: '/', createdMs: 7 },
        ...[gift, gift, { ...gift, nonce: 1 }, selfish, faulty],
        { timeMs: 5_000 },
        ...[{ ...gift, nonce: 1 }, selfish, faulty, { ...gift, deadlineMs: 4_999 }],
      ],
      [
        ...[given, given, ...outcomes, ...outcomes.map((one) => ({ ...one, repeated: true }))],
        { key: gift.key, refused: 'the request has expired' },
        row,
      ],
    );
    const { out, exitCode } = await program('test gifts');
    expect(exitCode, out).toBe(0);
    expect(out).toContain('line 9, "k/<ama>", repeated: refused: not to <ama>');
    expect(out).toMatch(/line 6, "k\/<ama>": threw: TypeError.*\n +log: .*program.ts:6/);
    expect(out).not.toMatch(/[\da-f]{64}/);
    const { transactions } = (await program('check gifts --json')).document.data.files[0];
    // An Ed25519 check alone takes more than this.
    expect(Number(transactions.fuel)).toBeGreaterThan(1_000_000);
  });

  test.each([
    ['a repeat as a first outcome', [given, given, row], 'line 3 has another outcome'],
    ['another signer', [{ ...given, reply: { signer: '<jonas>' } }], '{"signer":"<ama>"}'],
  ])('fails a test that expects %s', async (_, expected, said) => {
    const once = { ...gift, nonce: 1 };
    writeCase('gifts', [{ separator: '/' }, once, once], expected);
    const { out, exitCode } = await program('test gifts');
    expect([exitCode, out]).toEqual([4, expect.stringContaining(said)]);
  });

  test('leaves a test without a signer as it is', async () => {
    const marker = { key: 'signed-request/1', value: '<ama>' };
    const reply = { signer: 'a'.repeat(64), refused: 'no' };
    writeCase('gifts', [marker, { key: 'a', message: reply }], [{ key: 'a', reply }, marker]);
    expect((await program('test gifts')).out).toContain('1 passed');
    const [batch] = readBatches('', utf8(jsonLines([marker])));
    expect(batch!.messages[0]!.text).toContain('<ama>');
  });
});
