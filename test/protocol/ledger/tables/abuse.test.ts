// Goal: no writer or program makes seats hold, compute or store much more than was paid for, and a
// holder's confirmation counts only for the buckets that it was given for.
// Method: use the most expensive batches and answers of each kind, each with a control that is allowed.

import { expect, test } from 'vitest';
import { utf8 } from '../../../../protocol/bytes.ts';
import { builtInAddress } from '../../../../protocol/crypto/built-in-addresses.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { stream } from '../../../../protocol/crypto/stream.ts';
import { machineLedger } from '../../../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { runTableLane } from '../../../../protocol/ledger/tables/run-lane.ts';
import { type TableRun, tableStore } from '../../../../protocol/ledger/tables/store.ts';
import { noteStored } from '../../../../protocol/ledger/tables/storing.ts';
import { stepTask } from '../../../../protocol/ledger/tables/task.ts';
import { sortedBy } from '../../../../protocol/pace.ts';
import { gather } from '../../../../protocol/table/format.ts';
import { emptyTableList } from '../../../../protocol/table/legacy/page.ts';
import { runTransition, type TransitionInput } from '../../../../protocol/table/table.ts';
import { TableHost } from '../../../support/tables/model.ts';
import { TableWorld } from '../../../support/tables/world.ts';

/** The failure of a batch on an empty table (or null), and the number of calls that it took. */
function transit(batch: string, input: Partial<TransitionInput>, answer = '=1\n', fuel = 1n) {
  const [host, zero] = [new TableHost(), new Uint8Array(32)];
  let calls = 0;
  host.program = () => {
    calls++;
    return { kind: 'ok', value: utf8(answer), fuel };
  };
  const result = host.run(
    runTransition({
      ...{ table: zero, writer: zero, timeMs: 0, each: null, isEdit: false, fuel: 1n, rounds: 1 },
      ...{ root: emptyTableList.cid, batch: host.batch(utf8(batch)), ...input },
    }),
  );
  return { failure: 'failure' in result ? result.failure : null, calls };
}

test('an overlong line in a batch or an answer is rejected without parsing', () => {
  const padded = (length: number): string => `${'["a",1]'.padEnd(length)}\n`;
  expect(transit(padded(2 ** 17), {}).failure).toBeNull();
  expect(transit(padded(2 ** 17 + 1), {}).failure).toMatchObject({ code: 'TABLE_BATCH', line: 1 });
  const answered = (length: number) => transit(padded(0), {}, `=${'1'.padEnd(length)}\n`).failure;
  expect([answered(2 ** 17), answered(2 ** 17 + 1)?.code]).toEqual([null, 'STEP_OUTPUT']);
});

test('the lines of a batch are counted before any is parsed', () => {
  const failure = (lines: number) => transit('\n'.repeat(lines), {}).failure?.code;
  expect([failure(2 ** 21), failure(2 ** 21 + 1)]).toEqual(['TABLE_BATCH', 'TABLE_TOO_LARGE']);
});

test.each([
  ['the fuel that each call has beside its messages', '=1\n', 2n ** 22n],
  ['the bytes of answers', `=${'1'.padEnd(2 ** 17)}\n`, 1n],
])('a step is charged for %s', (_, answer, used) => {
  // A 16 KiB message would pay for a lot. Many short ones cause the most calls.
  const batch = '["a",0]\n'.repeat(24 * 1_024);
  const [cheap, paid] = [1n, 8_192n].map((fuel) => transit(batch, { fuel }, answer, used));
  expect(paid).toEqual({ failure: null, calls: 24 });
  expect(cheap!.failure?.code).toBe('STEP_OUT_OF_FUEL');
  expect(cheap!.calls).toBeLessThan(10);
});

test('the resumable sort matches the stable sort', () => {
  const { below } = stream(hash('dev', 'sorted'));
  for (const count of [0, 1, 256, 257, 13_000]) {
    const all = Array.from({ length: count }, (_, at) => ({ at, rank: below(50) }));
    const byRank = (a: { rank: number }, b: { rank: number }): number => a.rank - b.rank;
    const ats = (some: typeof all): string => some.map(({ at }) => at).join();
    expect(ats(new TableHost().run(sortedBy(all, byRank)))).toBe(ats(all.toSorted(byRank)));
    expect([...sortedBy(all, byRank)].length).toBeGreaterThanOrEqual(count >> 9);
  }
});

test('a record that stays in the state is charged by the size of its message', () => {
  const world = new TableWorld();
  const table = world.create();
  const burnt = (): bigint => new StateCursor(world.tip.map).tokens(builtInAddress('null'));
  const fees = [1, 4_094].map((length) => {
    const before = burnt();
    world.apply(table, [], { each: `"${'x'.repeat(length)}"`, budget: 0n });
    return burnt() - before;
  });
  expect([fees, world.surplus()]).toEqual([[4n, 20n], 0n]);
});

test('when the seats change, holders must confirm storage again', () => {
  const world = new TableWorld(7);
  const table = world.create();
  world.step([0, world.request(table, [['a', 1]], { isEdit: true })]);
  world.settle(table, 'storing');
  for (const _ of [0, 1]) world.step();
  const { root } = world.store.run(table).get()!.stage;
  const { seats } = world.rules;
  const others = { ...world.rules, seats: seats.toSpliced(5, 1), seatSet: hash('dev', 'others') };
  const [same, changed] = [world.rules, others].map((rules) => {
    const ledger = machineLedger(new StateCursor(world.tip.map), world.tip.header, rules);
    noteStored(ledger, seats[6]!.publicKey, {
      kind: 'stored',
      table,
      root,
      seatSet: rules.seatSet,
    });
    const stage = tableStore(ledger.cursor).run(table).get()?.stage;
    return stage?.kind === 'storing' ? stage.stored.length : null;
  });
  expect([same, changed]).toEqual([3, 1]);
});

test('an edit of each row pays for the rows that it writes', () => {
  const [short, long] = [1, 4_000].map((length) => {
    const world = new TableWorld();
    const table = world.create();
    const rows = Array.from({ length: 300 }, (_, at) => [`k${at}`, 0]);
    world.apply(table, rows, { isEdit: true });
    const { root, pages, bytes } = world.head(table);
    const run = { round: 1, each: `"${'x'.repeat(length)}"`, isEdit: true, fuel: 1n };
    const input = { format: 1, root, batch: null, isEach: true, values: [] } as const;
    const { gathered } = world.host.run(gather(input));
    expect(gathered).toMatchObject({ kind: 'done', pages, bytes });
    const ledger = machineLedger(new StateCursor(world.tip.map), world.tip.header, world.rules);
    const task = stepTask(ledger, table, world.head(table), run as TableRun, gathered as never);
    return world.host.run(runTableLane(task, { lane: 0, lanes: 1 })).fuel;
  });
  expect(long! - short!).toBe(16n * 300n * 3_999n);
});
