// Goal: a killed apply takes effect only once when it is repeated, and the table commands handle unusual input.
// Method: the command line in real processes, against a development network.
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { newPlace, packageRoot, startAnwansi } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { type Dev, startDev } from '../../support/cli/dev-process.ts';

const place = newPlace();
const { directory } = place;
const environment = { ANWANSI_DATA_DIR: join(directory, 'data') };
const start = (words: readonly string[]) => startAnwansi(words, { place, environment });
let dev: Dev;
let api: string;

beforeAll(async () => {
  for (const file of ['accounts.csv', 'transfers.jsonl'])
    cpSync(join(packageRoot, 'programs/tables/bank', file), join(directory, file));
  dev = await startDev('--nodes 4', { place });
  api = dev.api;
});
afterAll(async () => {
  await dev.stop();
  place.remove();
});

const table = (line: string) =>
  runWords(tableCommands, ['table', ...line.split(' '), '--api', api], { directory, environment });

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
  const applied = await table('apply quiet transfers.jsonl --trust dev --refusals refused.jsonl');
  expect(applied.err).toBe('applying the batch\n');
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
