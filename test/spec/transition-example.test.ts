// Goal: the worked example of spec/desiderata/transition.md states what the protocol does.
// Method: run its batch through the code of gathers and lanes, compute its plans, and find each figure
// on the page.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { defaultLossExponent } from '../../node/base/defaults.ts';
import { laneSubtasks } from '../../protocol/job/split.ts';
import { turnLossExponent } from '../../protocol/ledger/tasks/task.ts';
import { defaultAdversary, drawPlan } from '../../protocol/sampling/plan.ts';
import { pageLimits } from '../../protocol/table/encoding/page.ts';
import type { GatherInput } from '../../protocol/table/encoding/rounds.ts';
import { gather, stepParts } from '../../protocol/table/format.ts';
import { emptyTableList } from '../../protocol/table/legacy/page.ts';
import { runTransition } from '../../protocol/table/table.ts';
import { type BatchLine, interpret, rootOf, TableHost } from '../support/tables/model.ts';

const page = readFileSync(new URL('../../spec/desiderata/transition.md', import.meta.url), 'utf8');

const host = new TableHost();
const zero = new Uint8Array(32);
const terms = { table: zero, writer: zero, timeMs: 0, each: null, isEdit: false, fuel: 10_000n };
const account = (number: number): string => `acct-${`${number}`.padStart(5, '0')}`;
const accounts = Array.from(
  { length: 20_000 },
  (_, at) => [account(at + 1), { cents: 1_000 }] as const,
);
const transfers = Array.from(
  { length: 100 },
  (_, at): BatchLine => [account(at + 1), { to: account(at + 101), cents: 5 }],
);

function gathered(input: GatherInput) {
  const result = host.run(gather(input)).gathered;
  if (result.kind === 'failed') throw new Error(result.failure.code);
  return result;
}

/** Runs a round on two lanes, and gathers their values in the order that `arrange` gives them. */
function afterRound(
  round: number,
  { root, parts }: ReturnType<typeof gathered>,
  arrange: (values: Uint8Array[]) => Uint8Array[],
) {
  const values = [0, 1].map((lane) => {
    const own = laneSubtasks(parts.length, 2, lane).map((part) => ({ part, cid: parts[part]! }));
    return host.put(host.run(stepParts(own, { ...terms, format: 1, round })).value);
  });
  return gathered({ format: 1, root, batch: null, isEach: false, values: arrange(values) });
}

test('the batch has the stated pages, parts and rounds, and one root in either order of lanes', () => {
  const edit = { ...terms, isEdit: true, rounds: 1, root: emptyTableList.cid };
  const table = host.run(runTransition({ ...edit, batch: host.batch(accounts) }));
  if ('failure' in table) throw new Error(table.failure.code);
  const first = gathered({
    format: 1,
    root: table.root,
    batch: host.batch(transfers),
    isEach: false,
    values: [],
  });
  const second = afterRound(1, first, (values) => values);
  const last = afterRound(2, second, (values) => values);

  expect(page).toContain(`20,000 accounts in ${table.pages} pages`);
  for (const [at, { messages, parts }] of [first, second].entries())
    expect(page).toContain(
      `| Round ${at + 1} | ${messages} ${['debits', 'credits'][at]} in ${parts.length} parts`,
    );
  expect([laneSubtasks(first.parts.length, 2, 0), last.parts]).toEqual([[0, 2], []]);

  const reversed = (values: Uint8Array[]): Uint8Array[] => values.toReversed();
  expect(afterRound(2, afterRound(1, first, reversed), reversed).root).toEqual(last.root);
  const sequential = interpret(host.rows(table.root), { lines: transfers, each: null, rounds: 2 });
  expect(last.root).toEqual(rootOf(sequential!.rows, pageLimits));
});

test('the lanes have the stated sizes', () => {
  const lossExponent = turnLossExponent(
    { lossExponent: defaultLossExponent, createdHeight: 0 },
    1_000,
  );
  const plan = (seats: number) =>
    drawPlan({ seats, adversary: defaultAdversary(seats), lossExponent, skippedViews: 0 });
  const small = plan(7);
  const large = plan(1_000);
  expect([small.certain, large.certain]).toEqual([true, false]);
  const quorum = drawPlan({ seats: 7, adversary: 'quorum', lossExponent, skippedViews: 0 });
  expect(quorum.lanesMax).toBe(1);
  expect(page).toContain(`one lane of ${quorum.perLane} seats`);
  expect(page).toContain(`unless ${quorum.adversarial + 1} of the 7 validators collude`);
  expect(page).toContain(`at most K = ${small.adversarial}`);
  expect(page).toContain(`${small.lanesMax} lanes of ${small.perLane} seats`);
  expect(page).toContain(`1,000 blocks after the table's creation gets 10^-${lossExponent}`);
  expect(page).toContain(`K = ${large.adversarial}, a lane needs ${large.perLane} seats`);
});
