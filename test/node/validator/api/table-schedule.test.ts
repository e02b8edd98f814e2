// Goal: a node says that work waits for tokens exactly while it does, and lists a scan apart from transitions.
// Method: a bare ledger with scripted seats, and a program that schedules calls and scans.

import { expect, test } from 'vitest';
import { stepOfTask } from '../../../../node/api-schema/lane-views.ts';
import { scheduleView } from '../../../../node/validator/api/table-schedule.ts';
import {
  groupJobKeptMs,
  pruneGroupJobs,
} from '../../../../node/validator/storage/chain/history-limit.ts';
import {
  listTableJobs,
  readTableJob,
  type TransitionSpan,
  tableJobChanges,
} from '../../../../node/validator/storage/chain/table-jobs.ts';
import { quickParameters } from '../../../../protocol/ledger/genesis.ts';
import { machineLedger } from '../../../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { tableTaskOf } from '../../../../protocol/ledger/tasks/store.ts';
import { emptyMap } from '../../../../protocol/merkle/map.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';
import { linesOf } from '../../../support/tables/model.ts';
import { scheduleLines, schedulingProgram } from '../../../support/tables/schedule-program.ts';
import { TableWorld } from '../../../support/tables/world.ts';

function begin(line: unknown, version = 8) {
  const world = new TableWorld(4, 1, { version, parameters: quickParameters });
  world.stepMs = 100;
  world.host.transaction = schedulingProgram;
  const table = world.create({ separator: '/' });
  const view = () => {
    const { map, header } = world.tip;
    return scheduleView(machineLedger(new StateCursor(map), header, world.rules), table);
  };
  /** The stalls that are reported meanwhile. */
  const wait = (): unknown[] => {
    const stalls = Array.from({ length: 30 }, () => world.step() && view()?.stall);
    return [...new Set(stalls)];
  };
  const terms = {
    entry: 'transact',
    fuel: 2n ** 24n,
    fuelMax: 2n ** 33n,
    budget: 10n ** 6n,
  } as const;
  world.step([1, world.order(table, [], { ...terms, lines: linesOf([line]) })]);
  wait();
  const fund = (tokens: bigint) => world.step([2, { kind: 'transfer', to: table, tokens }]);
  const rows = () => world.host.rows(world.head(table).root) as unknown as Map<string, unknown>;
  return { world, table, view, wait, fund, runs: () => rows().get('ran:a') ?? 0 };
}

test.each([
  ['call', scheduleLines.schedule(0, { name: 'a' })],
  ['scan', scheduleLines.scan('a')],
])('a %s runs with the balance that is named, and not with one token less', (_, line) => {
  const { view, wait, fund, runs } = begin(line);
  expect(view()).toMatchObject({ balance: '0', stall: 'tokens' });
  fund(BigInt(view()!.needed) - 1n);
  expect([wait(), runs()]).toEqual([['tokens'], 0]);
  fund(1n);
  expect([wait(), runs()]).toEqual([[null], 1]);
});

test('a call whose time has not come does not wait for tokens', () => {
  const { view } = begin(scheduleLines.schedule(2 ** 47, { name: 'a' }));
  expect(view()).toMatchObject({ balance: '0', dueMs: 2 ** 47, stall: null });
});

test('a schedule without a program is stalled', () => {
  const { world, table, view } = begin(scheduleLines.schedule(0, { name: 'a' }));
  world.step([0, { kind: 'configure', table, program: null, writers: null }]);
  expect(view()!.stall).toBe('program');
});

test('a table has no schedule before rules 8', () => {
  expect(begin(scheduleLines.put([]), 7).view()).toBeUndefined();
});

test('the job of a scan is listed under its version, and is pruned like that of a group', async () => {
  const { world, table, wait, fund } = begin(scheduleLines.scan('a'));
  fund(10n ** 8n);
  wait();
  const store = openMemoryStore();
  for (const chain of world.chains.slice(1)) {
    const events = world.events.at(chain.header.height - world.chains.length)!;
    await store.batch(tableJobChanges(chain, events), { durable: false });
  }
  const steps = async (span: TransitionSpan) => {
    const ids = await listTableJobs(store, table, span);
    const jobs = await Promise.all(ids.map((id) => readTableJob(store, id)));
    return jobs.map((job) => `${stepOfTask(tableTaskOf(job!.proved.task)!)} ${job!.version}`);
  };
  // The request, the due order that starts the scan, and the finish each make a version.
  expect(await steps({ sinceMs: 0, beforeHeight: Infinity })).toEqual([
    'group 1',
    'group 2',
    'group 3',
  ]);
  expect(await steps({ scanned: 2 })).toEqual(['scan 2']);
  expect(await steps({ scanned: 1 })).toEqual([]);
  await pruneGroupJobs(store, { timeMs: world.tip.header.timeMs + groupJobKeptMs, map: emptyMap });
  expect(await store.range('tableJob', {})).toEqual([]);
});
