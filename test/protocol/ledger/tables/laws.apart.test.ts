// Goal: each law of laws.whole.test.ts can fail.
// Method: plant a bug in the rules, and run seeded table lifetimes until one breaks the law.
import { afterEach, expect, test, vi } from 'vitest';
import { tableStore } from '../../../../protocol/ledger/tables/store.ts';
import { tableFailure } from '../../../../protocol/table/failure.ts';
import { gather } from '../../../../protocol/table/format.ts';
import { unlessFailed } from '../../../../protocol/table/host.ts';
import { emptyTableList } from '../../../../protocol/table/legacy/page.ts';
import { steppedCodec } from '../../../../protocol/table/legacy/rounds.ts';
import { readRound } from '../../../../protocol/table/messages.ts';
import { loadCutFile } from '../../../support/cut-file.ts';
import { liveTable, tableLaws } from '../../../support/tables/laws.ts';
import { TableHost } from '../../../support/tables/model.ts';
import { smallPages } from '../../../support/tables/world.ts';

const planted = vi.hoisted(() => ({ bug: '' }));
afterEach(() => {
  planted.bug = '';
});

vi.mock('../../../../protocol/ledger/tables/lifecycle.ts', async (original) => {
  const real = await original<typeof import('../../../../protocol/ledger/tables/lifecycle.ts')>();
  const goOn: typeof real.goOn = (ledger, run, size, task) => {
    const head = tableStore(ledger.cursor).head(task.table);
    if (planted.bug === 'the head moves with each round')
      head.set({ ...head.get()!, root: size.root });
    real.goOn(
      ledger,
      planted.bug === 'a round takes from the budget' ? { ...run, budget: run.budget - 1n } : run,
      size,
      task,
    );
  };
  return { ...real, goOn };
});
vi.mock('../../../../protocol/table/legacy/page.ts', async (original) => {
  const real = await original<typeof import('../../../../protocol/table/legacy/page.ts')>();
  const planJoins: typeof real.planJoins = (pages, limits) =>
    real.planJoins(pages, planted.bug === 'pages are not joined' ? { rows: -1, bytes: 0 } : limits);
  return { ...real, planJoins };
});
vi.mock('../../../../protocol/table/call.ts', async (original) => {
  const real = await original<typeof import('../../../../protocol/table/call.ts')>();
  const runRows: typeof real.runRows = function* (rows, round, tally, check) {
    if (planted.bug === 'messages run in another order')
      for (const { messages } of rows) (messages as string[]).reverse();
    yield* real.runRows(rows, round, tally, check);
    if (planted.bug === 'a sent message is lost') tally.sent.pop();
  };
  return { ...real, runRows };
});
vi.mock('../../../../protocol/table/holders.ts', async (original) => {
  const real = await original<typeof import('../../../../protocol/table/holders.ts')>();
  const holdersOf: typeof real.holdersOf = (seats, count) =>
    real.holdersOf(seats, planted.bug === 'two holders too few' ? count - 2 : count);
  return { ...real, holdersOf };
});
vi.mock('../../../../protocol/ledger/tasks/task.ts', async (original) => {
  const real = await original<typeof import('../../../../protocol/ledger/tasks/task.ts')>();
  const turnLossExponent: typeof real.turnLossExponent = (head, height) =>
    planted.bug === 'each job has the whole loss of the table'
      ? head.lossExponent
      : real.turnLossExponent(head, height);
  return { ...real, turnLossExponent };
});

const caught = (law: string, liars = 0): boolean =>
  [3, 6, 9, 12, 15, 18].some((seed) => liveTable(seed, 4, liars).broken.includes(law));

test.each([
  ['messages run in another order', tableLaws.sequential],
  ['the head moves with each round', tableLaws.atomic],
  ['a sent message is lost', tableLaws.money],
  ['a round takes from the budget', tableLaws.tokens],
  ['pages are not joined', tableLaws.root],
  ['two holders too few', tableLaws.kept],
  ['each job has the whole loss of the table', tableLaws.loss],
])('planted bug "%s" breaks the law "%s"', (bug, law) => {
  planted.bug = bug;
  expect(caught(law)).toBe(true);
});

test("control: more than K liars can change a table's rows", () => {
  expect(caught(tableLaws.sequential, 3)).toBe(true);
});

/** The values of a round in which each lane failed at one of these parts. */
function failedLanes(host: TableHost, parts: readonly number[]): readonly Uint8Array[] {
  return parts.map((part) =>
    host.put(
      steppedCodec.encode([{ kind: 'failed', part, failure: tableFailure(`PART_${part}`) }]),
    ),
  );
}

test.each([
  [2, 7, 11],
  [11, 7, 2],
  [7, 2, 11],
])('if lanes fail at parts %i, %i and %i, the lowest part is reported', (...parts) => {
  const host = new TableHost();
  const values = failedLanes(host, parts);
  const input = {
    format: 1,
    root: emptyTableList.cid,
    batch: null,
    isEach: false,
    values,
  } as const;
  expect(host.run(gather(input, smallPages)).gathered).toMatchObject({
    failure: { code: 'PART_2' },
  });
});

test('control: a gather that reports the highest failed part is caught', async () => {
  const twin = await loadCutFile<{ readRound: typeof readRound }>({
    file: 'protocol/table/messages.ts',
    text: '.sort((a, b) => a.part - b.part);',
    by: '.sort((a, b) => b.part - a.part);',
  });
  const host = new TableHost();
  const reported = (read: typeof readRound) =>
    host.run(unlessFailed(read(failedLanes(host, [2, 7, 11]), steppedCodec)));
  expect([readRound, twin.readRound].map(reported)).toMatchObject([
    { failure: { code: 'PART_2' } },
    { failure: { code: 'PART_11' } },
  ]);
});
