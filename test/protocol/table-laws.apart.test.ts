// Goal: with at most K liars, crashes, partitions and changing seats, a table is what one plain
// interpreter makes of its batches, and its pages are kept.
// Method: seeded lives on a bare ledger, checked after each block. For each law a bug is planted in the
// rules, which that law must catch.
import { afterEach, expect, test, vi } from 'vitest';
import { nativeSha256 } from '../../node/crypto.ts';
import { installSha256 } from '../../protocol/crypto/hash.ts';
import { tableStore } from '../../protocol/ledger/tables/store.ts';
import { liveTable, tableLaws } from '../support/table-laws.ts';

installSha256(nativeSha256);

const planted = vi.hoisted(() => ({ bug: '' }));
afterEach(() => {
  planted.bug = '';
});

vi.mock('../../protocol/ledger/tables/run.ts', async (original) => {
  const real = await original<typeof import('../../protocol/ledger/tables/run.ts')>();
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
vi.mock('../../protocol/table/page.ts', async (original) => {
  const real = await original<typeof import('../../protocol/table/page.ts')>();
  const planJoins: typeof real.planJoins = (pages, limits) =>
    real.planJoins(pages, planted.bug === 'pages are not joined' ? { rows: -1, bytes: 0 } : limits);
  return { ...real, planJoins };
});
vi.mock('../../protocol/table/call.ts', async (original) => {
  const real = await original<typeof import('../../protocol/table/call.ts')>();
  const runRows: typeof real.runRows = function* (rows, round, tally, check) {
    if (planted.bug === 'messages run in another order')
      for (const { messages } of rows) (messages as string[]).reverse();
    yield* real.runRows(rows, round, tally, check);
    if (planted.bug === 'a sent message is lost') tally.sent.pop();
  };
  return { ...real, runRows };
});
vi.mock('../../protocol/table/holders.ts', async (original) => {
  const real = await original<typeof import('../../protocol/table/holders.ts')>();
  const holdersOf: typeof real.holdersOf = (seats, bad) =>
    real.holdersOf(seats, planted.bug === 'two holders too few' ? bad - 1 : bad);
  return { ...real, holdersOf };
});

test('laws: all hold, through failures and changes of seats', () => {
  const lives = [1, 2, 3, 4, 5, 6].map((seed) => liveTable(seed, 5));
  expect(lives.flatMap(({ broken }) => broken)).toEqual([]);
  const ends = lives.flatMap((life) => life.ends);
  expect(ends.filter((end) => end === 'done').length).toBeGreaterThan(10);
  expect(new Set(ends).size).toBeGreaterThan(3);
  expect(lives.filter(({ seatSets }) => seatSets > 1).length).toBeGreaterThan(2);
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
])('twin: %s, against "%s"', (bug, law) => {
  planted.bug = bug;
  expect(caught(law)).toBe(true);
});

test('twin: more than K liars give a table other rows', () => {
  expect(caught(tableLaws.sequential, 3)).toBe(true);
});
