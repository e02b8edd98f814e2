// Goal: the index lists exactly the jobs of each transition, and forgets them with their blocks.
// Method: index a ledger with bulk batches, a conversion and groups, and compare with its records.
import { expect, test } from 'vitest';
import { stepOfTask } from '../../../../node/api-schema/lane-views.ts';
import { pruneHistory } from '../../../../node/validator/storage/chain/history-limit.ts';
import { blockChanges, storeChanges } from '../../../../node/validator/storage/chain/records.ts';
import {
  listTableJobs,
  readTableJob,
  tableJobChanges,
} from '../../../../node/validator/storage/chain/table-jobs.ts';
import { tableTaskOf } from '../../../../protocol/ledger/tasks/store.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';
import { trieScene } from '../../../support/tables/trie-scene.ts';

test('each transition has its steps in order, until it is pruned', async () => {
  const { world, table } = trieScene();
  const store = openMemoryStore();
  const options = { durable: false };
  const signature = new Uint8Array(64);
  for (const chain of world.chains.slice(1)) {
    const events = world.events.at(chain.header.height - world.chains.length)!;
    const block = { header: chain.header, signature, items: [] };
    await store.batch([...tableJobChanges(chain, events), ...blockChanges([block])], options);
  }
  const records = world.records(table);
  const lists = () =>
    Promise.all(
      records.map(({ timeMs, endedHeight }) =>
        listTableJobs(store, table, { sinceMs: timeMs, beforeHeight: endedHeight }),
      ),
    );
  for (const [at, ids] of (await lists()).entries()) {
    const { round, version } = records[at]!;
    const steps = [];
    for (const id of ids) {
      const job = (await readTableJob(store, id))!;
      const task = tableTaskOf(job.proved.task)!;
      expect(job.version).toBe(version + 1);
      steps.push(stepOfTask(task));
      await store.batch(
        storeChanges({ kind: 'store-job', signed: { job: task.job, signature } }),
        options,
      );
    }
    expect(steps.join(' ')).toBe(at < 3 ? `split${' run merge'.repeat(round)}` : 'group');
  }

  await pruneHistory(store, world.tip, {
    keepMs: world.tip.header.timeMs - records.at(-1)!.timeMs,
    firstServedHeight: () => Infinity,
    startMoved: () => {},
    signal: new AbortController().signal,
  });
  expect((await lists()).map(({ length }) => length)).toEqual([0, 0, 0, 0, 1]);
  expect(await store.range('tableJob', {})).toHaveLength(2);
});
