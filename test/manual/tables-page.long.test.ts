// Goal: docs/guides/tables.md works as written, and a killed apply takes effect only once when it is repeated.
// Method: the command line in real processes, against a development network.
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { tableCommands } from '../../node/cli/table/table.ts';
import { newPlace, packageRoot, startAnwansi } from '../support/cli/anwansi-process.ts';
import { runWords } from '../support/cli/command-line.ts';
import { wordsOf } from '../support/pages/commands.ts';
import { until } from '../support/until.ts';

const page = readFileSync(join(packageRoot, 'docs/guides/tables.md'), 'utf8');
const place = newPlace();
const { directory } = place;
const environment = { ANWANSI_DATA_DIR: join(directory, 'data') };
const start = (words: readonly string[]) => startAnwansi(words, { place, environment });
let dev: ReturnType<typeof start>;
let api: string;

beforeAll(async () => {
  for (const file of ['accounts.csv', 'transfers.jsonl'])
    cpSync(join(packageRoot, 'programs/tables/bank', file), join(directory, file));
  const words = /`anwansi (dev [^`]*)`/.exec(page)![1]!.split(' ');
  dev = startAnwansi([...words, '--api-port', '0', '--json'], { place });
  await until('it starts', () => dev.out().includes('\n'));
  ({ api } = JSON.parse(dev.out().split('\n')[0]!));
});
afterAll(async () => {
  dev.child.kill();
  await dev.ended;
  place.remove();
});

const table = (line: string) =>
  runWords(tableCommands, ['table', ...line.split(' '), '--api', api], { directory, environment });

/** Runs each command in `section` and asserts that it prints what its comment says. */
async function follow(section: string, count: number, ...more: readonly string[]): Promise<void> {
  const lines = [...section.matchAll(/^(anwansi .*?) +# (.*)$/gm)];
  expect(lines.length).toBeGreaterThanOrEqual(count);
  for (const [, text = '', told = ''] of lines) {
    const words = wordsOf({ text }, directory);
    const { exitCode, out, err } = await start(
      words[0] === 'table' ? [...words, '--api', api, ...more] : words,
    ).ended;
    const printed = new TextDecoder().decode(out) + err;
    const expectedCode = told.startsWith('REFUTED') ? 4 : told.endsWith('PENDING') ? 5 : 0;
    expect([text, exitCode, printed]).toEqual([text, expectedCode, expect.stringContaining(told)]);
  }
}

test('the commands in the guide print what their comments say', () => follow(page, 13));

test('the commands for a shared table print what their comments say', async () => {
  await follow(readFileSync(join(packageRoot, 'docs/guides/shared-tables.md'), 'utf8'), 9);
  const { out } = await table('audit joint --since 1');
  expect(out).toContain('row "acct-0002": {"branch":"east","cents":14500} -> {"cents":0}');
  const log = await table('log joint --limit 1 --json');
  expect(log.document.data.admin).toMatchObject({
    verified: false,
    firstHeight: 1,
    truncated: true,
  });
  expect((await table('configure joint --writers dev1')).err).not.toContain('no longer');
  expect((await table('configure joint --writers dev2')).err).toMatch(/no longer write: \w{64}\n/);
  const before = readFileSync(join(directory, 'accounts.csv'));
  for (const line of [
    'audit joint',
    'audit joint --since 1 --save accounts.csv',
    'apply joint transfers.jsonl --dry-run --receipt dry.receipt',
  ])
    expect([line, (await table(line)).exitCode]).toEqual([line, 2]);
  expect(readFileSync(join(directory, 'accounts.csv'))).toEqual(before);
});

test('the script prints what its comment says', async () => {
  mkdirSync(join(directory, 'node_modules'));
  symlinkSync(packageRoot, join(directory, 'node_modules/anwansi'));
  const [, code = '', told] = /^```js\n([^`]*\/\/ (.*))\n```/m.exec(page)!;
  const script = join(directory, 'script.mjs');
  writeFileSync(script, code.replace('http://127.0.0.1:26922', api));
  const { out, err } = await startAnwansi([], { place, script }).ended;
  expect(new TextDecoder().decode(out) + err).toBe(`${told}\n`);
});

test('repeating a killed apply does not apply the batch twice', async () => {
  await table('create killed --program bank --from accounts.csv --key id');
  const line = 'apply killed transfers.jsonl --json';
  const first = start(['table', ...line.split(' '), '--api', api]);
  const isTaken = async () => {
    const { run, transitions } = (await table('status killed --json')).document.data;
    return run !== null || transitions > 1;
  };
  const tickets = join(environment.ANWANSI_DATA_DIR, 'table-batches');
  const held = () => (existsSync(tickets) ? readdirSync(tickets) : []);
  await expect
    .poll(held, { timeout: 300_000, interval: 5 })
    .toContainEqual(expect.stringMatching(/json$/));
  await expect.poll(isTaken, { timeout: 300_000, interval: 5 }).toBe(true);
  first.child.kill('SIGKILL');
  await first.ended;
  const again = await table(`${line} --refusals refused.jsonl`);
  expect(again.document.data).toMatchObject({ version: 2, resumed: true, refused: 1 });
  expect(readFileSync(join(directory, 'refused.jsonl'), 'utf8')).toBe(
    '{"key":"acct-0003","line":3,"reason":"not enough money"}\n',
  );
  expect(held()).toEqual([]);
  expect((await table(line)).document.data).toMatchObject({ version: 3, resumed: false });
});

test('control characters are escaped, an export can be reloaded, and a failure names its line', async () => {
  const row = {
    key: 'a\u001b[2J\u009b\u202e',
    value: { cents: 1, note: 'b\u001b]0;\u0007\u009b' },
  };
  writeFileSync(join(directory, 'odd.jsonl'), JSON.stringify(row));
  await table('create odd --program bank --from odd.jsonl');
  // The step throws when it compares this object with a number.
  const turns = { toString: 0 };
  const message = JSON.stringify({ key: row.key, message: { kind: 'work', turns } });
  writeFileSync(join(directory, 'bad.jsonl'), `\r\n\r\n${message}\r\n`);
  const tried = await table('apply odd bad.jsonl --dry-run');
  expect([tried.exitCode, tried.err]).toEqual([8, expect.stringContaining('would fail in line 3')]);
  const failed = await table('apply odd bad.jsonl --receipt failed.receipt');
  expect([failed.exitCode, failed.err]).toEqual([8, expect.stringContaining('in line 3')]);
  expect(existsSync(join(directory, 'failed.receipt'))).toBe(true);
  const shown = [
    tried,
    failed,
    await table('audit odd --since 0'),
    await table(`get odd ${row.key}`),
    await table('log odd'),
  ];
  const exported = await table('export odd');
  expect(JSON.parse(exported.out)).toEqual(row);
  for (const { out, err } of [...shown, exported])
    expect(out + err).not.toMatch(/[^\P{Cc}\n]|\u202e/u);
  expect((await table('get odd x --account dev1')).err).toContain('has no table odd');
  await table('export odd --out again.jsonl');
  const copy = await table('create copy --program none --from again.jsonl --json');
  expect(copy.document.data.root).toBe((await table('status odd --json')).document.data.root);
});

test('a CSV batch adds to a decimal balance, and an empty batch names its file', async () => {
  writeFileSync(join(directory, 'money.csv'), 'id,cents\na,100.00\nb,20.50\n');
  writeFileSync(join(directory, 'pay.csv'), 'key,to,cents\na,b,5\n');
  writeFileSync(join(directory, 'none.jsonl'), '');
  await table('create money --program bank --from money.csv --key id');
  await table('apply money pay.csv');
  expect((await table('get money b --json')).document.data.value).toEqual({ cents: 25.5 });
  const { document } = await table('apply money none.jsonl --json');
  expect(JSON.stringify(document)).toMatch(/TABLE_BATCH.*none\.jsonl has no messages/);
});

test('an order prints its stages only with -v', async () => {
  const created = await table(
    'create quiet --program bank --from accounts.csv --key id --trust dev',
  );
  expect(created.err).toMatch(/^loading.*\n(.*\n)*quiet: version 1.*\n$/);
  expect((await table('apply quiet transfers.jsonl --trust dev')).err).toBe('applying the batch\n');
  expect((await table('apply quiet transfers.jsonl -v')).err).toMatch(/fuel \d+ per message/);
});

test('verify compares a batch that was applied with --key', async () => {
  await table('create keyed --program bank --from accounts.csv --key id');
  await table('apply keyed accounts.csv --key id --edit --receipt keyed.receipt');
  const exitCodeWith = async (key: string) => {
    const line = `verify keyed.receipt --trust dev --input accounts.csv --key ${key}`;
    return (await start(line.split(' ')).ended).exitCode;
  };
  expect(await exitCodeWith('id')).toBe(0);
  expect(await exitCodeWith('branch')).toBe(5);
});
