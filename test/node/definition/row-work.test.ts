// Goal: imports, bulk operations and deployments do little work for each row, and do it once.
// Method: build the template, and count fuel, inspected rows, questions to the host, and passes over rows and files.
import { hash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  builtProgram,
  emptyState,
  type MemoryProgram,
  memoryAccess,
} from '../../../node/authoring/memory-table/memory-access.ts';
import type { Executor } from '../../../node/base/interfaces.ts';
import { rowsToImport } from '../../../node/cli/table/import/import.ts';
import { prepareDeployment } from '../../../node/client/deploy/deploy.ts';
import type { TableAccess } from '../../../node/client/typed/access.ts';
import { runBulkOperation } from '../../../node/client/typed/bulk-calls.ts';
import { sendRows } from '../../../node/client/typed/import/import.ts';
import { prepareImport } from '../../../node/client/typed/import/prepare.ts';
import { memoryFile } from '../../../node/program/input.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { textAt } from '../../../protocol/table/row.ts';
import { protocolLimits } from '../../../protocol/wasm/limits.ts';
import { parseModule } from '../../../protocol/wasm/parse.ts';
import { budgets } from '../../support/budgets.ts';
import { buildDefinition } from '../../support/definition/model.ts';

/** With their index entries, they fill several pages. */
const rowCount = 1_200;
/** A higher limit would divide a batch into more calls. */
const batchOptions = { fuel: 2n ** 19n };
const root = join(import.meta.dirname, '../../..');
const template = join(root, 'programs/templates/table/source/program.ts');

const noWork = () => ({
  fuel: {} as Record<string, number>,
  inspected: 0,
  tasks: 0,
  questions: 0,
  downloaded: 0,
});
let work = noWork();

/** Returns the work since the last call. */
function takeWork(): ReturnType<typeof noWork> {
  const taken = work;
  work = noWork();
  return taken;
}

function addFuel(name: string, fuel: bigint): void {
  work.fuel[name] = (work.fuel[name] ?? 0) + Number(fuel) / rowCount;
}

function counting(executor: Executor): Executor {
  return {
    ...executor,
    render: async (...given) => {
      const outcome = await executor.render(...given);
      if (outcome.kind === 'ok') addFuel('step', outcome.fuel);
      return outcome;
    },
    transact: async (run, signal) => {
      const key = textAt(run.task.lines[0]!);
      const rows: typeof run.rows.rows = (keys) => {
        if (key === '$inspect') work.questions++;
        return run.rows.rows(keys);
      };
      const outcome = await executor.transact!({ ...run, rows: { ...run.rows, rows } }, signal);
      if (outcome.kind !== 'transacted' || outcome.result.end !== 'done') return outcome;
      for (const { fuel } of outcome.notes) addFuel(key, fuel);
      if (key !== '$inspect') return outcome;
      work.tasks++;
      for (const line of outcome.result.outcomes)
        work.inspected += JSON.parse(line)[1].reply.length;
      return outcome;
    },
  };
}

type BuiltProgram = MemoryProgram & { readonly bytes: Uint8Array };

async function built(change: (source: string) => string): Promise<BuiltProgram> {
  const folder = mkdtempSync(join(tmpdir(), 'anwansi-row-work-'));
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'));
  writeFileSync(join(folder, 'program.ts'), change(readFileSync(template, 'utf8')));
  const bytes = await buildDefinition('program.ts', { folder }).finally(() =>
    rmSync(folder, { recursive: true }),
  );
  const program = await builtProgram(bytes);
  const executor = { ...program.sandbox.executor, ...counting(program.sandbox.executor) };
  return { ...program, bytes, sandbox: { ...program.sandbox, executor } };
}

const first = await built((source) => source);
const renamed = await built((source) =>
  source
    .replaceAll('interestYear', 'paidYear')
    .replace(
      'settings: Settings,',
      "$& migrations: [{ over: 'accounts', rename: { interestYear: 'paidYear' } }],",
    ),
);
const owner = devAccount(0).publicKey;
const state = emptyState(owner, first, Date.UTC(2027, 0, 1), 2n ** 28n);
const plainAccess = memoryAccess(state, owner);
const access: TableAccess = {
  ...plainAccess,
  latest: async (recency) => {
    const version = await plainAccess.latest(recency);
    const open: typeof version.open = async (queries) => {
      const view = await version.open(queries);
      for (const query of queries)
        if (query.grain.rows === 0) work.downloaded += view.pieces(query).length;
      return view;
    };
    return { ...version, open };
  },
};
const call = (key: string, input: unknown) => access.send({ key, message: { input } }, {});
const { fuelPerRow } = budgets;

test('two versions of a program differ only in their data, so their rewritten code is shared', () => {
  const dataSection = 11;
  const codeOf = ({ bytes }: BuiltProgram) =>
    [...parseModule(bytes, protocolLimits, 'read').sections]
      .filter(([id]) => id !== dataSection)
      .map(([id, { start, end }]) => [id, hash('sha256', bytes.subarray(start, end))]);
  expect(codeOf(renamed)).toEqual(codeOf(first));
});

test('an import reads its file for its format, for its types, and once for its rows', async () => {
  await call('setSettings', { percent: 10 });
  const lines = Array.from({ length: rowCount }, (_, at) => `user${at},branch${at % 100},${at}\n`);
  const plain = memoryFile('f.csv', Buffer.from(`name,branch,cents\n${lines.join('')}`));
  let passCount = 0;
  async function* open(): AsyncGenerator<Uint8Array> {
    yield* plain.open();
    passCount++;
  }
  const prepared = await prepareImport(access, 'importAccounts');
  const options = { key: 'name', note() {} };
  const rows = await rowsToImport(access, prepared, { file: { ...plain, open }, options });
  takeWork();
  expect((await sendRows(access, prepared, rows(), batchOptions)).imported).toBe(rowCount);
  expect(passCount).toBe(3);
  expect(takeWork().fuel.step).toBeLessThan(fuelPerRow.import);
});

test('a bulk operation takes little fuel', async () => {
  await runBulkOperation(access, 'addInterest', { year: 2027 }, batchOptions);
  expect(takeWork().fuel.step).toBeLessThan(fuelPerRow.bulk);
});

test('a deployment inspects several pages in one task, which asks its host for no row', async () => {
  await prepareDeployment(access, { ...first, programId: first });
  const { fuel, inspected, tasks, questions } = takeWork();
  expect(inspected).toBeGreaterThan(rowCount);
  expect({ tasks, questions }).toEqual({ tasks: 1, questions: 0 });
  expect(fuel.$inspect).toBeLessThan(fuelPerRow.inspection);
});

test('after the installation, it reads only the changed pages and inspects only the changed rows', async () => {
  const plan = await prepareDeployment(access, { ...renamed, programId: renamed });
  expect(takeWork().fuel.$inspect).toBeLessThan(fuelPerRow.inspectionWithRename);
  const sending = { count: 0, most: 0 };
  await plan.run({
    isStalled: async () => false,
    access,
    send: (line) => {
      sending.most = Math.max(sending.most, ++sending.count);
      return access.send(line, {}).finally(() => sending.count--);
    },
    install: async () => {
      await call('open', { name: 'late', branch: 'north', cents: 1 });
      state.program = renamed;
      return access.latest({});
    },
  });
  const { fuel, inspected, downloaded } = takeWork();
  expect(inspected).toBe(1);
  expect(sending.most).toBe(8);
  // The table has twice as many lines as accounts, in four pages, of which two have changed.
  expect(downloaded).toBeLessThan(1.1 * rowCount);
  expect(fuel.$migrate).toBeLessThan(fuelPerRow.migration);
});

test('the installed and the new program share one download', async () => {
  // The installed program has a migration, so it must check the rows too.
  const plan = await prepareDeployment(access, { ...renamed, programId: 'another' });
  const { inspected, downloaded } = takeWork();
  expect(plan).toMatchObject({ steps: [], dangers: [] });
  expect(inspected).toBeGreaterThan(2 * rowCount);
  expect(downloaded).toBeLessThan(2.1 * rowCount);
});
