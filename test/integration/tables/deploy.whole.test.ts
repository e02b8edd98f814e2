// Goal: `table deploy` migrates a shared table with one approval of each owner, `table configure` has the same checks, and
// built programs have the features that row-ids.test.ts checks on their source.
// Method: the commands, on a development network.
import { writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildProgram } from '../../../node/authoring/build.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { Terminal } from '../../support/manual/terminal.ts';

const terminal = new Terminal();
afterAll(terminal.close);

async function build(file: string): Promise<void> {
  const entry = basename(file);
  const sources = [join(packageRoot, dirname(file))] as const;
  const kind = { language: 'ts', isOwn: true, isTable: true } as const;
  const recipe = { name: 'p', version: '1', cut: { kind: 'lines' } as const, sources, entry };
  writeFileSync(
    terminal.at(entry.replace('.ts', '.wasm')),
    await buildProgram({ ...recipe, ...kind }),
  );
}

beforeAll(async () => {
  const files = ['before', 'after'].map((name) => `bench/tables/migration/${name}.ts`);
  const builds = [...files, 'test/support/definition/lines.ts'].map(build);
  await Promise.all([terminal.startDev('--nodes 4'), ...builds]);
});

async function table(line: string, exitCode = 0) {
  const ended = await runWords(tableCommands, `table ${line} --trust dev`.split(' '), {
    directory: terminal.env.PWD!,
    environment: terminal.env as Record<string, string>,
  });
  expect(ended.exitCode, ended.err).toBe(exitCode);
  return ended;
}

// A table without tokens cannot pay for a scan.
test.each([
  ['bank', 'bulk batches', 0],
  ['funded', 'a scan', 100_000_000_000],
])(
  'shared owners approve a migration of %s once each, which ends with %s',
  async (name, _, tokens) => {
    const rows = Array.from({ length: 300 }, (_, at) => `a${at},north,${at}\n`);
    writeFileSync(terminal.at('accounts.csv'), `name,branch,cents\n${rows.join('')}`);
    const created = await table(
      `create ${name} --program before.wasm --owners dev0 dev1 --threshold 2`,
    );
    if (tokens > 0)
      await terminal.paste(`anwansi account send --to ${created.out.trim()} --tokens ${tokens}`);
    await table(`call ${name} load --from accounts.csv --key name`);
    const deploy = `deploy dev0/${name} --program after.wasm`;
    const { document } = await table(`${deploy} --dry-run --account dev5 --json`);
    expect(document.data.steps).toContain('move the rows of accounts into customers: 300 rows');
    expect((await table(deploy)).out).toContain('approval 1 of 2');
    const before = await table(`get ${name} accounts:a7 --json`);
    expect(before.document.data.value.cents).toBe(7);
    await table(`${deploy} --account dev1`);
    expect((await table(`get ${name} customers:a7`)).out).toContain(
      '{"balance":7,"branch":"north"}',
    );
    const again = await table(`${deploy} --json`);
    expect(again.document.data).toMatchObject({ steps: [], isInstalled: false });
    const audit = await table(`audit ${name} --since 0 --program before.wasm --program after.wasm`);
    expect(audit.out).toContain('VERIFIED');
    const { version } = (await table(`status ${name} --json`)).document.data;
    const last = await table(`log ${name} --at ${version} -v`);
    expect(last.err.includes('The scan read version'), last.err).toBe(tokens > 0);
  },
);

test('a program that strands rows is refused by deploy and by configure, unless that is unchecked', async () => {
  const text = "{ from: 'customers', into: 'accounts' }";
  const refused = await table('deploy bank --program before.wasm --json', 2);
  expect(refused.document.errors).toMatchObject([
    { code: 'TABLE_DEPLOY_REFUSED', message: expect.stringContaining(text), mayBeApplied: false },
  ]);
  expect((await table('configure bank --program before.wasm', 2)).err).toContain(text);
  expect((await table('configure bank --program before.wasm --unchecked')).out).toContain(
    'approval 1 of 2',
  );
  await table('configure bank --unchecked --writers dev2', 2);
});

test("a table's first definition is checked against its rows, and builds its indexes", async () => {
  const row = (id: string, cents: unknown) =>
    `${JSON.stringify({ key: `accounts:${id}`, value: { branch: 'north', cents } })}\n`;
  writeFileSync(terminal.at('right.jsonl'), row('ama', 7));
  writeFileSync(terminal.at('wrong.jsonl'), row('ama', 'seven'));
  for (const name of ['right', 'wrong'])
    await table(`create ${name} --program none --separator / --from ${name}.jsonl`);
  expect((await table('configure wrong --program before.wasm', 2)).err).toContain('rejects 1 row');
  expect((await table('configure right --program after.wasm --seal', 2)).err).toContain(
    'Install the program first',
  );
  await table('configure right --program after.wasm --writers dev1');
  expect((await table('get right customers:ama')).out).toContain('"balance":7');
  expect((await table('status right --json')).document.data.writers).toHaveLength(1);
  expect((await table('configure right --program ledger2', 2)).err).toContain('has a definition');
  await table('configure right --program ledger2 --unchecked');
  await table('create flat --program none');
  expect((await table('configure flat --program after.wasm', 2)).err).toContain('the separator /');
});

test('ids with parts are imported from a file and from an export, and a unique value is kept', async () => {
  const lines = [10, 9].map((order) => `"[""north"",${order},""bolt""]",${order}\n`);
  writeFileSync(terminal.at('lines.csv'), `id,count\n${lines.join('')}`);
  await table('create shop --program lines.wasm');
  await table('create copy --program lines.wasm');
  expect((await table('call shop load --from lines.csv --key id', 8)).err).toContain('"into"');
  await table('call shop load --into lines --from lines.csv --key id');
  await table('export shop --out shop.jsonl');
  await table('call copy load --into lines --from shop.jsonl');
  expect(JSON.parse((await table('call copy lines "north"')).out)).toEqual(
    [9, 10].map((count) => ({ id: ['north', count, 'bolt'], value: { count } })),
  );
  const register = `call shop register "ama@example.com" --created-ms ${Date.now()} --id`;
  await table(`${register} one`);
  expect((await table(`${register} two`, 8)).err).toContain('unique index users.byEmail');
});
