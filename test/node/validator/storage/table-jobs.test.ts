// Goal: the index lists exactly the jobs of each transition, and forgets them with their blocks or, for a
// group under rules 7, after 30 days.
// Method: index a ledger with bulk batches, a conversion and groups, and compare with its records.
import { expect, test } from 'vitest';
import { stepOfTask } from '../../../../node/api-schema/lane-views.ts';
import {
  groupJobKeptMs,
  pruneGroupJobs,
  pruneHistory,
} from '../../../../node/validator/storage/chain/history-limit.ts';
import { blockChanges, storeChanges } from '../../../../node/validator/storage/chain/records.ts';
import {
  listTableJobs,
  readTableJob,
  tableJobChanges,
} from '../../../../node/validator/storage/chain/table-jobs.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { tableTaskOf } from '../../../../protocol/ledger/tasks/store.ts';
import { emptyMap } from '../../../../protocol/merkle/map.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';
import { trieScene } from '../../../support/tables/trie-scene.ts';

const options = { durable: false };
const signature = new Uint8Array(64);

async function indexed(rules: number) {
  const { world, table } = trieScene(rules);
  const store = openMemoryStore();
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
  return { world, store, records, lists };
}

test.each([
  [6, 1],
  [7, 0],
])('under rules %i, %i job of each group stays for more than 30 days', async (rules, kept) => {
  const { world, store, records, lists } = await indexed(rules);
  const before = await lists();
  const ended = before.flat().map((key) => ({ bucket: 'ended', key, value: key }) as const);
  await store.batch(ended, options);
  const countsAfter = async (timeMs: number, map = emptyMap) => {
    await pruneGroupJobs(store, { timeMs: timeMs + groupJobKeptMs, map });
    return (await lists()).map(({ length }) => length);
  };
  const batches = before.slice(0, 3).map(({ length }) => length);
  expect(await countsAfter(records[3]!.timeMs)).toEqual([...batches, 1, 1]);
  const running = world.chains.find(({ map }) => new StateCursor(map).job(before[4]![0]!))!;
  const onlyLast = new StateCursor(running.map);
  onlyLast.setJob(before[3]![0]!, null);
  const lateMs = world.tip.header.timeMs;
  expect(await countsAfter(lateMs, onlyLast.finish())).toEqual([...batches, kept, 1]);
  expect(await countsAfter(lateMs)).toEqual([...batches, kept, kept]);
  const left = ended.length - 2 * (1 - kept);
  expect(await store.range('ended', {})).toHaveLength(left);
  expect(await store.range('tableJob', {})).toHaveLength(2 * left);
});

test('each transition has its steps in order, until it is pruned', async () => {
  const { world, store, records, lists } = await indexed(6);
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
