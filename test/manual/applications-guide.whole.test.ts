// Goal: the tutorials and the guide to applications work as they are written, and `table call` handles
// retries and mistakes.
// Method: follow the pages in one terminal, and then call the table that they have created.
import { afterAll, expect, test } from 'vitest';
import { tableCommands } from '../../node/cli/table/table.ts';
import { packageRoot } from '../support/cli/anwansi-process.ts';
import { runWords, type World } from '../support/cli/command-line.ts';
import { followWithEdits } from '../support/manual/edits.ts';
import { blocksOf, codeBlock } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';

const install = 'docs/start/install.md';
const tutorial = 'docs/start/first-transaction.md';
const guide = 'docs/guides/applications.md';
const terminal = new Terminal();
terminal.install('valibot', 'vitest', '@types');
afterAll(terminal.close);

const table = (line: string, world: World = {}) =>
  runWords(tableCommands, `table ${line}`.split(' '), {
    directory: terminal.env.PWD!,
    environment: terminal.env as Record<string, string>,
    ...world,
  });

test('the check of an installation counts the primes', async () => {
  const blocks = blocksOf(install).filter(({ text }) => !text.startsWith('anwansi dev'));
  expect(await terminal.follow(blocks)).toBe(1);
});

test('a first transaction is applied, and a second is refused', async () => {
  expect(await terminal.follow(tutorial)).toBe(5);
});

test('payments, a bulk operation and a scan are split as the tutorial shows, and the receipt is verified', async () => {
  const page = 'docs/start/split-a-transition.md';
  // Hashes and draws differ between runs, and a slow validator adds a column.
  const stable = (text: string): string[] =>
    text.split('\n').flatMap((line) => {
      const step =
        /^ {2}(split|run|scan|group|merge|run, merge) +(all|[A-Z](, [A-Z])*( and \d+ more)?) /.exec(
          line,
        );
      return step ? [`${step[1]} ${step[2]}`] : [line.replace(/bafk\w+| {2}step .*/, '…')];
    });
  let count = 0;
  for (const { language, label, text } of blocksOf(page)) {
    if (language === 'ts') terminal.save(label, text);
    if (language === 'sh') await terminal.paste(text);
    if (language !== 'text') continue;
    const { printed } = terminal.history.at(-1)!;
    expect(stable(printed), printed).toEqual(expect.arrayContaining(stable(text)));
    count++;
  }
  expect(count).toBe(4);
});

test('a row and a job are verified, but not with a changed input', async () => {
  const page = 'docs/start/verify-a-receipt.md';
  expect(await terminal.follow(page)).toBe(3);
  expect(terminal.find('verify jonas.proof').out).toContain('"cents":33');
  const { text, out } = terminal.find('verify invoices.receipt');
  expect(out).toMatch(/^input +the same as/m);
  terminal.save('invoices.csv', 'customer,amount\nama,121\njonas,80\n');
  await terminal.paste(`${text}   # CANNOT TELL`, 5);
});

test('an operation is added, installed and called from a back end', async () => {
  // A later test needs a signed operation.
  const signed = ' export default defineTable(data, {\n+  vote: data.signed(() => null),\n';
  await followWithEdits(terminal, [{ language: 'diff', label: '', text: signed }]);
  expect(await followWithEdits(terminal, blocksOf(guide))).toBe(1);
  const comments = [...codeBlock(guide, 'ts', 'openTable').matchAll(/log\(.*; \/\/ (.*\n)/g)];
  expect((await terminal.run('node app.ts')).out).toBe(comments.map(([, line]) => line).join(''));
});

test('the tests of the template and of the guide pass on the source and on the program', async () => {
  const { printed } = await terminal.run(
    `NO_COLOR=1 PATH="$PATH:${packageRoot}/node_modules/.bin" npm test`,
  );
  expect(printed.match(/Test Files +2 passed/g)).toHaveLength(2);
});

test.each([
  ['deposit', 'did you mean deposits?'],
  ['constructor', 'Its operations are: addInterest, deposits'],
  ['deposits {', 'is not JSON'],
  ['deposits {} --max-age soon', 'not a duration'],
  ['deposits {} --fuel 5', 'a query, which takes no --fuel'],
  ['pay {} --id a', 'must be given together'],
  ['addInterest {} --id a --created-ms 0', 'takes no --id'],
  ['importAccounts', 'needs a file'],
  ['importAccounts {}', 'takes no JSON input'],
  ['reindex', 'one of: accounts'],
])('table call shop %s is a usage error', async (words, text) => {
  const { exitCode, err } = await table(`call shop ${words}`);
  expect([exitCode, err]).toEqual([2, expect.stringContaining(text)]);
});

test('a query reads no key, and its refusal mentions no write', async () => {
  const query = 'call dev0/shop deposits --key-file missing.key --max-age 5min';
  expect((await table(`${query} {"branch":"south"}`)).out).toBe('{"cents":300}\n');
  const { document } = await table(`${query} {} --json`);
  expect(document.data.refusal).toBe('invalid-input');
  expect(document.errors[0]).not.toHaveProperty('mayBeApplied');
});

test('a transaction with an id runs once, as the chosen account', async () => {
  const pay = `call dev0/shop pay {"from":"mei","to":"ama","cents":10} --id a --created-ms ${Date.now()} --json`;
  for (const repeated of [false, true])
    expect((await table(pay)).document.data).toMatchObject({ reply: { left: 290 }, repeated });
  expect((await table('configure shop --writers dev1')).exitCode).toBe(0);
  const { exitCode, document } = await table(`${pay.replace('--id a', '--id b')} --account dev1`);
  expect([exitCode, document.data.refusal]).toEqual([8, 'forbidden']);
});

test('the proof of a transaction is saved, also for a refusal', async () => {
  const pay = 'call shop pay {"from":"ama","to":"ama","cents":CENTS} --receipt';
  expect((await table(`${pay.replace('CENTS', '1')} paid.proof`)).exitCode).toBe(0);
  expect((await table(`${pay.replace('CENTS', '99999')} refused.proof`)).exitCode).toBe(8);
  const verify = (name: string, exitCode: number) =>
    terminal.run(`anwansi verify ${name}.proof --trust dev`, exitCode);
  const paid = await verify('paid', 0);
  expect(paid.out).toMatch(/"cents":1,"from":"ama".*VERIFIED transaction applied/s);
  const refused = await verify('refused', 8);
  expect(refused.out).toMatch(/not-enough-money.*PROVED: the transaction was refused/s);
  expect(refused.out).not.toContain('VERIFIED');
  const { document } = await table(`${pay.replace('CENTS', '1')} missing/a.proof --json`);
  expect(document.errors).toMatchObject([{ mayBeApplied: false }]);
});

test('a transaction whose result was lost runs once, and equal ones can run together', async () => {
  const pay = 'call dev0/shop pay {"from":"mei","to":"ama","cents":10} --json';
  const { err } = await table(pay, { isOutputFull: true });
  expect(err).toMatch(/same data directory\. While its ticket \S+table-batches/);
  const withId = await table(`${pay} --id b --created-ms ${Date.now()}`);
  expect(withId.err).toContain('TABLE_BATCH_UNFINISHED');
  const { data } = (await table(`${pay} --fuel 50000000`)).document;
  expect(data).toMatchObject({ reply: { left: 280 }, repeated: true });
  const both = await Promise.all([table(pay), table(pay)]);
  expect(both.map(({ document }) => document.data.reply.left).sort()).toEqual([260, 270]);
  // A closed pipe does not fail the command, so the next one is not a retry.
  expect((await table(pay, { isOutputClosed: true })).exitCode).toBe(0);
  expect((await table(pay)).document.data).toMatchObject({ reply: { left: 240 }, repeated: false });
});

test('the retry of a refused transaction says that the refusal is the earlier one', async () => {
  const pay = 'call dev0/shop pay {"from":"mei","to":"ama","cents":99999} --json';
  await table(pay, { isOutputFull: true });
  const retry = await table(pay);
  expect([retry.exitCode, retry.document.data.repeated]).toEqual([8, true]);
  expect(retry.document.warnings).toEqual([
    expect.stringContaining('refusal of an earlier attempt'),
  ]);
  expect((await table(pay)).document).toMatchObject({ data: { repeated: false }, warnings: [] });
});

test('a bulk operation whose result was lost is not sent again, even with new settings', async () => {
  const interest = 'call shop addInterest {"year":2028}';
  expect((await table(interest, { isOutputFull: true })).err).toContain('same command again');
  await table('call shop setSettings {"percent":3}');
  const { document } = await table(`${interest} --fuel 9000000 --receipt bulk.receipt -v --json`);
  expect(document.data.batches).toMatchObject([
    { resumed: true, split: { jobs: expect.any(Array) } },
  ]);
  await terminal.paste('anwansi verify bulk.receipt --trust dev   # VERIFIED');
  expect((await table(`${interest} --json`)).document.data.version).toBe(document.data.version + 2);
});

test('an import names its refused lines, without control characters', async () => {
  terminal.save('more.csv', 'name,branch,cents\nkofi,east,1\nx\u202ey,east,-1\nama,east,1\n');
  const { exitCode, out, err } = await table('call shop importAccounts --from more.csv --key name');
  expect(out).toMatch(/^refused line 3, .*invalid-row.*\nrefused line 4, "ama": row-exists/);
  expect([exitCode, (out + err).includes('\u202e')]).toEqual([8, false]);
});

test.each(['apply shop more.csv --edit', 'create copy --program . --from more.csv'])(
  'table %s refuses rows that no operation could reach',
  async (words) => expect((await table(`${words} --key name`)).err).toContain('TABLE_EDIT_REFUSED'),
);

test('a signed operation cannot be called', async () => {
  expect((await table('call shop vote')).err).toMatch(/USAGE vote needs the signature/);
});

test('a ticket does not outlive its table', async () => {
  const call = 'call again setSettings {"percent":1} --json';
  const create = async () => expect((await table('create again --program .')).exitCode).toBe(0);
  await create();
  await table(call, { isOutputFull: true });
  expect((await table('delete again')).exitCode).toBe(0);
  await create();
  expect((await table(call)).document.data).toMatchObject({ ok: true, repeated: false });
});
