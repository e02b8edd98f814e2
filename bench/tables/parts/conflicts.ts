/** Counts the payments that a split runs twice, on a table in memory whose clock advances a day for each group. */
import { join } from 'node:path';
import {
  builtProgram,
  type MemoryState,
} from '../../../node/authoring/memory-table/memory-access.ts';
import { driveTable, TableBlobs } from '../../../node/program/local-table.ts';
import { LocalTries } from '../../../node/program/local-tries.ts';
import template from '../../../programs/templates/table/source/program.ts';
import type { GroupResult } from '../../../protocol/table/encoding/orders.ts';
import { runGroup } from '../../../protocol/table/group.ts';
import { TrieView } from '../../../protocol/table/trie/view.ts';
import type { Row } from '../../support/benchmark.ts';
import { spread } from '../../support/measure.ts';
import { buildDefinition } from '../definition-site.ts';
import { expectedAccounts, templateFolder } from '../template-payments.ts';
import { randomOf } from '../tpcc/workload.ts';
import { checkGroup, type GroupCall, groupOfCalls, openInMemory } from './memory-groups.ts';
import { versions } from './probed-network.ts';

const accountCount = 100_000;
const groupCalls = 2_000;
/** A little more than the lifetime of ids. Events live for seven days. */
const stepMs = 25 * 3_600_000;
const warmUpGroups = 8;

const cases = [
  { what: "the template's payments", folder: join(versions.root, templateFolder), payee: null },
  { what: 'all to one counter', folder: join(import.meta.dirname, 'merchant'), payee: 'shop' },
];

async function runCalls(state: MemoryState, calls: readonly GroupCall[]): Promise<GroupResult> {
  const { view, program } = state;
  const tries = new LocalTries();
  tries.add(view);
  const log = groupOfCalls(state, calls);
  const host = { blobs: new TableBlobs(), tries, sandbox: program.sandbox };
  const group = await driveTable(runGroup(log), host);
  checkGroup(log, group, 0);
  state.view = new TrieView(view.separator, tries.get(group.root)!.top);
  state.version++;
  return group;
}

async function conflictRow(
  filled: MemoryState,
  { what, folder, payee }: (typeof cases)[number],
  runs: number,
): Promise<Row> {
  const program = await builtProgram(await buildDefinition(versions, 'payments', folder));
  const state = { ...filled, clock: { ...filled.clock }, program };
  const { int, letters } = randomOf(1);
  const account = (): string => `a${int(0, accountCount - 1)}`;
  const call = (): GroupCall => ({
    operation: 'pay',
    input: { from: account(), to: payee ?? account(), cents: 1 },
    id: letters(20),
  });
  const groups: GroupResult[] = [];
  while (groups.length < warmUpGroups + runs) {
    state.clock.timeMs += stepMs;
    groups.push(await runCalls(state, Array.from({ length: groupCalls }, call)));
  }
  // Each payment adds an id and an event, so the table would grow by at least this much if either kind stayed.
  if (groups.at(-1)!.rows - groups[warmUpGroups - 1]!.rows >= runs * groupCalls)
    throw new Error('ids or events do not expire');
  const shares = groups
    .slice(warmUpGroups)
    .map(({ profile }) => (100 * profile!.conflicts) / profile!.calls);
  return {
    what: `calls that run twice: ${what}`,
    unit: '%',
    figure: spread(shares),
  };
}

/** The goal is that under 5% of the calls run twice. */
export async function conflictRows(runs: number): Promise<Row[]> {
  const { state, table } = await openInMemory(template);
  await table.setSettings({ percent: 1 });
  await table.importAccounts(expectedAccounts(accountCount).rows);
  const rows: Row[] = [];
  for (const one of cases) rows.push(await conflictRow(state, one, runs));
  return rows;
}
