/** Measures how long payments wait while `table deploy` migrates a table, and is killed once. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { buildProgram } from '../../../node/authoring/build.ts';
import { poll } from '../../../node/base/async.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { createClient, openTable, openTables } from '../../../node/client/index.ts';
import { TableError } from '../../../node/verifier/tables/error.ts';
import { assert } from '../../../protocol/assert.ts';
import { nullIfError } from '../../../protocol/errors.ts';
import { packageRoot, script } from '../../../test/support/cli/anwansi-process.ts';
import type { Benchmark } from '../../support/benchmark.ts';
import { startValidators } from '../../support/checkout.ts';
import { paired, spread } from '../../support/measure.ts';
import { command } from '../../support/watched-command.ts';
import { withCleanup } from '../mirror.ts';
import after from './after.ts';
import before from './before.ts';

const rowCount = Number(process.env.BENCH_ROWS ?? 100_000);
const payerCount = 10;
const quietMs = 10_000;
/** The first command is killed when a third of these rows have moved. */
const sampledCount = 12;

function build(entry: string): Promise<Uint8Array> {
  const sources = [import.meta.dirname] as const;
  const cut = { kind: 'lines' } as const;
  const kind = { language: 'ts', isOwn: true, isTable: true } as const;
  return buildProgram({ name: 'migration', version: '1', cut, sources, entry, ...kind });
}

async function measure(cleanup: (() => unknown)[]) {
  const { urls, stop } = await startValidators(packageRoot);
  const folder = temporaryFolder('migration');
  cleanup.push(stop, () => removeTemporaryFolder(folder));
  const options = { node: createClient({ url: urls[0]! }), trust: 'dev', table: 'bank' } as const;
  const programs = { before: await build('before.ts'), after: await build('after.ts') };
  for (const [name, bytes] of Object.entries(programs))
    await writeFile(join(folder, `${name}.wasm`), bytes);
  const tables = await openTables({ node: options.node });
  await tables.create('bank', { program: programs.before });
  const bank = await openTable(before, options);
  const balances = new Array<number>(rowCount).fill(0);
  await bank.load(
    balances.map((cents, at) => ({ id: `${at}`, value: { branch: `b${at % 1_000}`, cents } })),
  );

  let serial = 0;
  /** Returns the time that each payment has taken. One that fails ends the benchmark. */
  const payDuring = async (work: Promise<unknown>): Promise<number[]> => {
    const times: number[] = [];
    let isOver = false;
    const payer = async (): Promise<void> => {
      while (!isOver) {
        const from = (++serial * 7_919) % rowCount;
        const to = (from + 1) % rowCount;
        const startMs = performance.now();
        await bank.pay({ from: `${from}`, to: `${to}` });
        times.push(performance.now() - startMs);
        balances[from]!--;
        balances[to]!++;
      }
    };
    const ended = work.finally(() => (isOver = true));
    await Promise.all([ended, ...Array.from({ length: payerCount }, payer)]);
    return times;
  };
  const words = (line: string): string[] => [
    script,
    ...`table ${line} --api ${urls[0]} --trust dev`.split(' '),
  ];
  const deploy = words('deploy bank --program after.wasm');
  const deployTwice = async (): Promise<void> => {
    const first = spawn(process.execPath, deploy, { cwd: folder, stdio: 'ignore' });
    const exit = once(first, 'exit');
    cleanup.push(() => first.kill('SIGKILL'));
    const keys = Array.from({ length: sampledCount }, (_, at) => `customers:${at}`);
    // A key is unclear until its row has moved.
    const read = (key: string) =>
      tables.get('bank', key).catch(nullIfError(TableError, 'TABLE_KEY_UNCLEAR'));
    const hasBegun = async () => {
      const moved = (await Promise.all(keys.map(read))).filter((row) => row?.value).length;
      return 3 * moved >= sampledCount || first.exitCode !== null || undefined;
    };
    await poll(hasBegun, { intervalMs: 1_000, timeoutMs: 600_000 });
    first.kill('SIGKILL');
    assert((await exit)[1] === 'SIGKILL', 'the first command is killed before it ends');
    await command(process.execPath, deploy, folder);
  };
  const quiet = await payDuring(new Promise((resolve) => setTimeout(resolve, quietMs)));
  const startMs = performance.now();
  const busy = await payDuring(deployTwice());
  const seconds = (performance.now() - startMs) / 1_000;

  let count = 0;
  for await (const { id, value } of (await openTable(after, options)).$rows.customers.all()) {
    assert(value.balance === balances[Number(id)], 'each payment has been applied once');
    count++;
  }
  const { rows } = await tables.status('bank');
  assert(
    count === rowCount && rows === 2 * rowCount + 1,
    'only rows, entries and a state are left',
  );
  const audit = 'audit bank --since 0 --program before.wasm --program after.wasm';
  await command(process.execPath, words(audit), folder);
  return { quiet, busy, seconds };
}

/** The goal is that no payment waits more than two seconds. */
export const migration: Benchmark = {
  name: 'migration',
  question: 'How long do payments wait during a migration?',
  run: async (effort) => {
    const runs: Awaited<ReturnType<typeof measure>>[] = [];
    for (let run = 0; run < effort.runs(3); run++) runs.push(await withCleanup(measure));
    const row = (what: string, of: (times: number[]) => number) =>
      paired(
        what,
        'ms',
        runs.map(({ busy }) => of(busy)),
        { name: 'before it', values: runs.map(({ quiet }) => of(quiet)) },
      );
    return [
      row('median payment', (times) => times.toSorted((a, b) => a - b)[times.length >> 1]!),
      row('slowest payment', (times) => Math.max(...times)),
      { what: 'both commands', unit: 's', figure: spread(runs.map(({ seconds }) => seconds)) },
    ];
  },
};
