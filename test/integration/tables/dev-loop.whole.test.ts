// Goal: `npm run dev` seeds its table once, installs every save, shows every call, and survives mistakes.
// Method: run the script of the template `table`, edit its files, and read the loop's events and the table.
import { existsSync, readFileSync, symlinkSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { dev } from '../../../node/cli/network/dev.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { isRunning } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { type ProjectLoop, startLoop } from '../../support/cli/project-loop.ts';
import { Terminal } from '../../support/manual/terminal.ts';
import { until } from '../../support/until.ts';

const terminal = new Terminal();
const { at, env } = terminal;
let loop: ProjectLoop;
let api: string;

const read = (name: string): string => readFileSync(at(name), 'utf8');
const run = (line: string) =>
  runWords([dev, ...tableCommands], line.split(' '), {
    directory: env.PWD!,
    environment: { ...env, ANWANSI_API: api } as Record<string, string>,
  });

function edit(name: string, from: string, to: string): void {
  expect(read(name)).toContain(from);
  terminal.save(name, read(name).replace(from, to));
}

async function start(command = ''): Promise<void> {
  // A shell may reach the project through a link, as in /tmp on macOS.
  const linked = `${env.PWD}-link`;
  if (!existsSync(linked)) symlinkSync(env.PWD!, linked);
  loop = startLoop(
    linked,
    { ...env, PWD: linked },
    (script) => `${script} --api-port 0 ${command}`,
  );
  ({ api } = await loop.next('ready'));
}

const lineOf = (part: string): number =>
  read('source/program.ts')
    .split('\n')
    .findIndex((line) => line.includes(part)) + 1;

beforeAll(async () => {
  terminal.install('valibot', 'typescript');
  await terminal.paste('anwansi program new shop --template table\ncd shop');
  // The library of a clone is source code, whose types take a long time to check.
  terminal.save(
    'tsconfig.json',
    '{"include":["checked*.ts"],"compilerOptions":{"types":[],"lib":["es5"]}}',
  );
  terminal.save('checked.ts', 'export const count: number = 1;\n');
});
afterAll(async () => {
  await loop?.stop();
  await terminal.close();
});

test('a seed script that is killed or fails runs again on an empty table', async () => {
  const seed = read('seed.ts');
  const pause = `(await import('node:fs')).writeFileSync('paused', ''); await new Promise((end) => setTimeout(end, 600_000));`;
  edit('seed.ts', "await shop.open({ name: 'jonas'", `${pause}\n$&`);
  await start();
  await until('the pause of the seed script', () => existsSync(at('paused')));
  expect(await loop.next('waiting')).toMatchObject({ file: 'seed.ts' });
  await loop.stop('SIGKILL');

  terminal.save('fixtures.ts', 'export const isReady = false;');
  const check =
    "import { isReady } from './fixtures.ts';\nif (!isReady) throw new Error('no rows today');";
  terminal.save('seed.ts', `${check}\n${seed}`);
  await start(`--start 'sleep 600 & echo $! $ANWANSI_TABLE > started; wait'`);
  expect(await loop.next('failed')).toMatchObject({
    code: 'DEV_SEED_FAILED',
    message: 'seed.ts has failed: no rows today, at seed.ts:2',
  });
  expect(existsSync(at('started'))).toBe(false);

  // `open` refuses an account that exists, so this succeeds only on an empty table.
  edit('fixtures.ts', 'false', 'true');
  await loop.next('installed');
  await loop.next('watching');
  expect((await run('table call shop deposits {"branch":"north"}')).out).toBe('{"cents":100}\n');
});

test('a second loop is refused, in the same project and on the same port', async () => {
  expect((await run('dev --program .')).err).toMatch(/DEV_RUNNING .* is running in another/);
  const other = await run(`dev --program . --data-dir other --api-port ${new URL(api).port}`);
  expect(other.err).toMatch(/DEV_RUNNING port \d+ is in use.*--api-port/s);
  expect((await run('dev --start true')).err).toContain('--start needs --program');
});

test('a broken save keeps the program, until a missing file outside source/ appears', async () => {
  const source = read('source/program.ts')
    .replace('const Name', "import { word } from '../shared/word.ts';\n$&")
    .replace('  deposits:', '  word: data.query(() => word),\n$&')
    .replace('const { db, emit, refuse } = context;', "$& console.log('to', to);")
    .replace("emit('paid'", "if (cents === 13) throw new Error('unlucky');\n$&");
  terminal.save('source/program.ts', source);
  expect((await loop.next('failed')).message).toMatch(/program\.ts:\d+: Could not resolve/);
  expect((await run('table call shop word')).err).toContain('no operation word');
  terminal.save('shared/word.ts', "export const word = 'one';");
  await loop.next('installed');
  const { out, err } = await run('table call shop word');
  expect(out, err).toBe('"one"\n');
});

test('a save during an installation is installed too', async () => {
  const stamp = read('shop.wasm.stamp');
  edit('shared/word.ts', 'one', 'two');
  await until('the build', () => read('shop.wasm.stamp') !== stamp);
  edit('shared/word.ts', 'two', 'six');
  await loop.next('installed');
  await loop.next('installed');
  expect((await run('table call shop word')).out).toBe('"six"\n');
});

test('the calls of another client are shown with their logs and source lines', async () => {
  const pay = async (cents: number) => {
    await run(`table call shop pay {"from":"ama","to":"jonas","cents":${cents}}`);
    return loop.next('call');
  };
  const common = { operation: 'pay', log: ['to jonas'] };
  expect(await pay(30)).toMatchObject({ ...common, reply: '{"left":70}', source: null });
  expect(await pay(500)).toMatchObject({
    ...common,
    status: 'refused',
    reason: 'not-enough-money',
    source: expect.stringMatching(`^in program.ts:${lineOf("refuse('not-enough-money')")}\\b`),
  });
  expect(await pay(13)).toMatchObject({
    status: 'failed',
    source: `in program.ts:${lineOf('unlucky')}`,
  });
});

test('a save that would strand rows is refused, and a migration moves them', async () => {
  const renamed = read('source/program.ts').replace(/\baccounts\b/g, 'customers');
  terminal.save('source/program.ts', renamed);
  expect(await loop.next('failed')).toMatchObject({ code: 'TABLE_DEPLOY_REFUSED' });
  const migrations = "migrations: [{ from: 'accounts', into: 'customers' }],";
  terminal.save('source/program.ts', renamed.replace('  settings: Settings,', `$& ${migrations}`));
  await loop.next('installed');
  expect((await run('table get shop customers:jonas')).out).toContain('"cents":30');
});

test('a type error is shown, also in a new file, and so is its fix', async () => {
  edit('checked.ts', '1', "'one'");
  expect((await loop.next('types')).errors).toEqual([expect.stringMatching(/^checked\.ts\(1,/)]);
  edit('checked.ts', "'one'", '1');
  expect((await loop.next('types')).errors).toEqual([]);
  terminal.save('checked-new.ts', 'export const name: string = 1;\n');
  expect((await loop.next('types')).errors).toEqual([expect.stringMatching(/^checked-new\.ts/)]);
});

test('Ctrl+C stops the command of --start, and the next start keeps the rows', async () => {
  const [pid, address] = read('started').trim().split(' ');
  expect([isRunning(Number(pid)), address]).toEqual([true, (await loop.next('created')).address]);
  expect((await loop.stop('SIGINT')).exitCode).toBe(0);
  expect(isRunning(Number(pid))).toBe(false);
  expect(read('.anwansi/.gitignore')).toBe('*\n');

  await start(`--start 'anwansi table get shop customers:jonas; exit 3'`);
  const { exitCode, err } = await loop.ended;
  expect([exitCode, err]).toEqual([2, expect.stringMatching(/"cents":30.*DEV_COMMAND_FAILED/s)]);
  expect(err).not.toContain('may have been applied');
  expect(loop.events.map(({ event }) => event)).not.toContain('seeded');
});
