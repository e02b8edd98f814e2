// Goal: a rerun reports exactly the rows that each call changed, and asking for them changes no result.
// Method: random groups of an interpreted program. The model runs each call as a group of its own, and compares
// all rows before and after it.
import { expect, test } from 'vitest';
import type { TextChange } from '../../../../node/client/feed/format-replica.ts';
import {
  type GroupChanges,
  runGroupWithChanges,
} from '../../../../node/client/feed/group-changes.ts';
import { textOf, utf8 } from '../../../../protocol/bytes.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { stream } from '../../../../protocol/crypto/stream.ts';
import { groupLogCodec, type TableOrder } from '../../../../protocol/table/encoding/orders.ts';
import { runGroup } from '../../../../protocol/table/group.ts';
import { linesOfBytes } from '../../../../protocol/table/row.ts';
import type { TransactCall } from '../../../../protocol/table/transact/message.ts';
import { rounds } from '../../../support/effort.ts';
import { groupOf } from '../../../support/spec/group-vectors.ts';
import { TableHost } from '../../../support/tables/model.ts';
import {
  drawStepOrder,
  orderOfSteps,
  type StepLine,
  steppingProgram,
} from '../../../support/tables/parts.ts';
import { numberedRows, viewOf } from '../../../support/tables/trie-model.ts';

const firstSeed = Number(process.env.SEED ?? 0);
const start = viewOf(numberedRows(20, { seen: 1 }, 'p/'), '/');
const terms = { ...groupOf('', utf8('')).terms, rules: 7, root: start.root, rate: 1n };

/** Some of the calls that would trap throw instead. */
const program: TransactCall = (input, limit, read) => {
  const throws = input.length % 2 === 0 && textOf(input).includes('"trap"');
  return throws
    ? { kind: 'ok', value: utf8('?"thrown"\n'), fuel: 1n }
    : steppingProgram(input, limit, read);
};

/** Each host starts without rows, so it scouts, and runs a call again after fetching its rows. */
function hostOf(transaction = program): TableHost {
  const host = new TableHost();
  host.tries.add(start);
  host.transaction = transaction;
  return host;
}

const byKey = (changes: readonly TextChange[]): readonly TextChange[] =>
  changes.toSorted((a, b) => (a.key < b.key ? -1 : 1));

const sorted = ({ callChanges }: GroupChanges) => callChanges.map((calls) => calls?.map(byKey));

/** @param hasSucceeded - For each order that the group has run. */
function serialChanges(orders: readonly TableOrder[], hasSucceeded: readonly boolean[]) {
  const host = hostOf();
  let { root } = start;
  const changesOf = (line: string, place: number): readonly TextChange[] => {
    const order = orderOfSteps([JSON.parse(line)]);
    const result = host.run(runGroup({ terms: { ...terms, root }, orders: [order] }));
    host.follow(result);
    const before = host.rows(root);
    const after = host.rows(result.root);
    ({ root } = result);
    const changes = [...new Set([...before.keys(), ...after.keys()])].map((key) => ({
      key,
      before: JSON.stringify(before.get(key)) ?? null,
      after: JSON.stringify(after.get(key)) ?? null,
      place,
    }));
    return byKey(changes.filter((one) => one.before !== one.after));
  };
  return hasSucceeded.map((isDone, place) =>
    isDone ? linesOfBytes(orders[place]!.lines).map((line) => changesOf(line, place)) : undefined,
  );
}

/** What occurs in a group, so that the test can show what it has covered. */
function casesIn({ changes, callChanges }: GroupChanges, outcomes: readonly Uint8Array[]) {
  const cases = outcomes.flatMap((bytes) => linesOfBytes(bytes).map((line) => JSON.parse(line)[0]));
  if (callChanges.includes(null)) cases.push('failed order');
  for (const { key, after, place } of callChanges.flatMap((calls) => calls?.flat() ?? [])) {
    if (after === null) cases.push('delete');
    if (key.startsWith('c/') && after?.[0] === '-') cases.push('counter');
    if (key === 'q/refused') cases.push('fallback');
    if (key.startsWith('s/log/')) cases.push(after === null ? 'trim' : 'event');
    if (!changes.some((net) => net.key === key && net.place === place)) cases.push('undone');
  }
  return cases;
}

test('each call has the changes of a serial run, with any parts and with repeated calls', () => {
  const seen = new Set<string>();
  for (let seed = firstSeed; seed < firstSeed + rounds(400, 30); seed++) {
    const random = stream(hash('dev', 'call changes', seed));
    const keyCount = [2, 5, 40][random.below(3)]!;
    const orders = Array.from({ length: 1 + random.below(4) }, () =>
      drawStepOrder(random, keyCount),
    );
    const log = { terms, orders };
    const plainHost = hostOf();
    const plain = plainHost.run(runGroup(log));
    const hasSucceeded = plain.results.map(({ failure }) => failure === null);
    const expected = serialChanges(orders, hasSucceeded);
    const { outcomes = [] } = groupLogCodec.decode(plainHost.get(plain.log.cid));

    const withParts = hostOf();
    withParts.onParts = ({ parts }, record) => {
      seen.add('parts');
      return { records: parts.map((part) => (random.below(4) === 0 ? null : record(part))) };
    };
    // A sandbox repeats a call that has filled its stack.
    const repeating = hostOf((...call) => {
      program(...call);
      return program(...call);
    });
    for (const host of [hostOf(), withParts, repeating]) {
      const found = host.run(runGroupWithChanges(log));
      expect(sorted(found), `seed ${seed}`).toEqual(expected);
      expect(found, `seed ${seed}`).toMatchObject(plain);
      for (const name of casesIn(found, outcomes)) seen.add(name);
    }
  }
  expect([...seen]).toEqual(
    expect.arrayContaining([
      ...['done', 'refused', 'threw', 'trapped', 'invalid', 'failed order', 'parts'],
      ...['delete', 'counter', 'fallback', 'event', 'trim', 'undone'],
    ]),
  );
});

const adding = (amount: number): StepLine => ['k', [['add', 'c/1', amount + 3]]];

test('a row that changes back has no net change, and a write of the same value has none at all', () => {
  const orders = [orderOfSteps([adding(2), adding(0), adding(-2)])];
  const { changes, callChanges } = hostOf().run(runGroupWithChanges({ terms, orders }));
  const row = { key: 'c/1', place: 0 };
  expect(changes).toEqual([]);
  expect(callChanges).toEqual([
    [[{ ...row, before: null, after: '2' }], [], [{ ...row, before: '2', after: null }]],
  ]);
});

test('an order that fails after its calls have run has no changes, and leaves none to the next', () => {
  const growing = orderOfSteps([
    ['k', [['delete', 'p/1', 0]]],
    adding(1),
    ['k', [['append', '', 0]]],
  ]);
  const orders = [growing, orderOfSteps([['k', [['delete', 'p/1', 0]]]])];
  const log = { terms: { ...terms, room: 0 }, orders };
  const { results, callChanges } = hostOf().run(runGroupWithChanges(log));
  expect(results.map(({ failure }) => failure?.code)).toEqual(['TABLES_FULL', undefined]);
  expect(callChanges).toEqual([
    null,
    [[{ key: 'p/1', before: '{"seen":1}', after: null, place: 1 }]],
  ]);
});

test("a validator's run does not ask for the writes", () => {
  const work = runGroup({ terms, orders: [orderOfSteps([adding(1)])] });
  let next = work.next();
  while (!next.done && next.value.kind !== 'transact') next = work.next(start);
  expect(next.value).toHaveProperty('task.lines');
  expect(next.value).not.toHaveProperty('task.reportsWrites');
});
