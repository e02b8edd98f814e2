// Goal: a client with an outdated definition never takes a renamed collection for an empty one.
// Method: deploy a renaming to a table in memory, and read it with the definitions from before and after.
import { memoryTable } from 'anwansi/table/test';
import * as v from 'valibot';
import { expect, test } from 'vitest';
import type { TableAccess } from '../../../node/client/typed/access.ts';
import { typedClient } from '../../../node/client/typed/client.ts';
import { collection, defineData } from '../../../node/definition/define.ts';
import { TableError } from '../../../node/verifier/tables/error.ts';
import { deploymentScene, withPlainOperations } from '../../support/definition/deployment.ts';
import items from '../../support/definition/items.ts';
import { buildItems } from '../../support/definition/model.ts';
import type { Untyped } from '../../support/definition/untyped.ts';
import { all } from '../../support/nodes/client-answers.ts';

const numbers = collection(v.number(), { everyone: { group: () => 'all' } });
const define = (data: Untyped) => withPlainOperations(defineData(data));
const before = () => define({ rows: { accounts: numbers } });
const after = define({
  rows: { customers: numbers },
  migrations: [{ from: 'accounts', into: 'customers' }],
});
const undeclared = { refusal: 'unknown-operation', reason: expect.stringContaining('accounts') };

async function filled() {
  const scene = await deploymentScene(before());
  await scene.table.write(['accounts', 'set', 'ama', 7]);
  return scene;
}

test('every read of the former collection is refused after the deployment', async () => {
  const { table, deploy, clientOf } = await filled();
  const { accounts } = table.$rows;
  expect(await accounts.get('jonas')).toMatchObject({ value: null });
  const watcher = accounts.watch('ama')[Symbol.asyncIterator]();
  expect((await watcher.next()).value).toMatchObject({ value: 7 });

  await deploy(after);
  await expect(accounts.get('ama')).rejects.toMatchObject(undeclared);
  await expect(accounts.list('everyone', { group: 'all' })).rejects.toMatchObject(undeclared);
  await expect(accounts.proveGroup('everyone', 'all')).rejects.toMatchObject(undeclared);
  await expect(all(accounts.all())).rejects.toMatchObject(undeclared);
  const answers = [(await watcher.next()).value];
  // The watcher may have seen the new program before the row had moved.
  if (answers[0].error === null) answers.push((await watcher.next()).value);
  expect(answers.at(-1).error).toMatchObject(undeclared);
  await table.$close();

  const { customers } = clientOf(after).$rows;
  expect(await customers.get('ama')).toMatchObject({ value: 7 });
  expect(await customers.get('jonas')).toMatchObject({ value: null });
});

test('a client that already has the renaming reads the table before the deployment', async () => {
  const { customers } = (await filled()).clientOf(after).$rows;
  expect(await customers.get('ama')).toMatchObject({ value: 7 });
  expect(await customers.get('jonas')).toMatchObject({ value: null });
});

/** A client of a program that carries no outline. Its runs are counted, and fail with the given errors first. */
async function watchedClient(errors: Error[]) {
  const { access } = await filled();
  const counts = { runs: 0 };
  const latest: TableAccess['latest'] = async (recency) => {
    const opened = await access.latest(recency);
    const withProgram: typeof opened.withProgram = async (use) => {
      counts.runs++;
      if (errors.length > 0) throw errors.shift();
      return opened.withProgram(use);
    };
    return { ...opened, withProgram, carriedOutline: async () => null };
  };
  const table: Untyped = typedClient(before(), { ...access, latest });
  return { counts, get: table.$rows.accounts.get };
}

test('a program without an outline runs once for all reads', async () => {
  const { counts, get } = await watchedClient([]);
  await get('ama');
  expect(counts.runs).toBe(1);
  await Promise.all(['a', 'b', 'c'].map((id) => get(id)));
  expect(counts.runs).toBe(1);
});

test('an aborted check fails only its own read', async () => {
  const { get } = await watchedClient([new Error('aborted')]);
  const outcomes = await Promise.allSettled([get('a'), get('b')]);
  expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'fulfilled']);
});

test('a client that cannot run programs still reads rows', async () => {
  const { get } = await watchedClient([new TableError('TABLE_NOT_RUN', 'no WebAssembly')]);
  expect(await get('jonas')).toMatchObject({ value: null });
});

test('the check does not count as the last call of a table in memory', async () => {
  const table = await memoryTable(items, { program: await buildItems() });
  await table.count(1);
  const fuel = table.$fuel();
  await table.$rows.items.get('absent');
  expect(table.$fuel()).toBe(fuel);
});
