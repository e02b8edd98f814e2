// Goal: a group has the same result however much of its next order a host prepares, and that work is bounded.
// Method: functions in place of programs, and a host that does a chosen number of steps of the optional work.
import { expect, test, vi } from 'vitest';
import { immediate } from '../../../node/base/async.ts';
import { workUntil } from '../../../node/program/transact-host.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { type Paced, pause } from '../../../protocol/pace.ts';
import type { TableOrder } from '../../../protocol/table/encoding/orders.ts';
import { runGroup } from '../../../protocol/table/group.ts';
import type { TransactRows } from '../../../protocol/table/host.ts';
import { textOfBytes } from '../../../protocol/table/row.ts';
import type { TransactCall } from '../../../protocol/table/transact/message.ts';
import { sharedPatterns } from '../../../protocol/table/transact/prefetch/look-ahead.ts';
import type { RowChannel } from '../../../protocol/table/transact/sequence.ts';
import { rounds, seedsUpTo } from '../../support/effort.ts';
import { groupOf } from '../../support/spec/group-vectors.ts';
import { TableHost } from '../../support/tables/model.ts';
import { type AnyRows, numberedRows, viewOf } from '../../support/tables/trie-model.ts';

/** Reads a fixed key, and gives one row the cents of another plus 1. */
const copying: TransactCall = (input, _fuel, read) => {
  const { key, message } = JSON.parse(textOfBytes(input));
  const answer = read(utf8('"settings"')) && read(utf8(`"${message.to}"`));
  if (answer === null) return { kind: 'failed', class: 'trap' };
  const cents = (JSON.parse(textOfBytes(answer))?.cents ?? 0) + 1;
  return { kind: 'ok', value: utf8(`=["${key}",{"cents":${cents}}]\n<${cents}\n`), fuel: 1n };
};

const lineOf = (from: number, to: number): string => `["k${from}",{"cents":1,"to":"k${to}"}]`;
const orderOf = (lines: readonly string[]): TableOrder =>
  groupOf('', utf8(''), [{ lines }]).orders[0]!;
const asSteps = (order: TableOrder): TableOrder => ({ ...order, entry: 'step', rounds: 2 });
const counting = (first: number, length: number): TableOrder =>
  orderOf(Array.from({ length }, (_, at) => lineOf(first + 2 * at, first + 2 * at + 1)));
const accounts = numberedRows(300, { cents: 9 });
const all = (): number => 10_000;

/** `questions` has a count for each order of transactions, and `early` the lookups in each optional step. */
function run(orders: readonly TableOrder[], stepCount: () => number, rows: AnyRows = accounts) {
  const view = viewOf(rows, null);
  const lookups = vi.spyOn(view, 'tryFind').mock;
  const host = new TableHost();
  host.view = () => view;
  host.transaction = copying;
  const questions: number[] = [];
  const early: number[] = [];
  const advance = (optional: Paced<void>): void => {
    for (let left = stepCount(); left > 0; left--) {
      const before = lookups.calls.length;
      if (optional.next().done) left = 0;
      early.push(lookups.calls.length - before);
    }
  };
  const terms = { ...groupOf('', utf8('')).terms, root: view.root };
  const work = runGroup({ terms, orders });
  const next: typeof work.next = (...reply) => {
    const step = work.next(...reply);
    if (step.done) return step;
    const request = step.value;
    if (request.kind !== 'transact') return step;
    const place = questions.push(0) - 1;
    const channel: Omit<RowChannel, 'range'> = {
      rows: (keys) => {
        questions[place]!++;
        return request.rows.rows(keys);
      },
      sample: (keys) => advance(request.prefetch!(keys)),
    };
    return { value: { ...request, rows: channel as TransactRows } };
  };
  const result = host.run({ next } as typeof work);
  const earlyCount = early.reduce((sum, count) => sum + count, 0);
  return { result, questions, early, earlyCount, lookupCount: lookups.calls.length };
}

test.each(seedsUpTo(rounds(40, 4)))(
  'any part of the work gives the same result (seed %i)',
  (seed) => {
    const { below } = stream(hash('dev', 'prefetch', seed));
    const orders = Array.from({ length: 12 }, () => {
      const lines = Array.from({ length: 1 + below(120) }, () => lineOf(below(320), below(320)));
      const order = orderOf(below(8) === 0 ? [...lines, '['] : lines);
      const failing = [{ fuelMax: 2n ** 21n }, { expected: 7 }][below(10)];
      return { ...(below(3) === 0 ? asSteps(order) : order), ...failing };
    });
    const { result } = run(orders, () => 0);
    expect(run(orders, () => below(3)).result).toEqual(result);
    expect(run(orders, all).result).toEqual(result);
  },
);

test('later orders ask no question, and no row is looked up in vain', () => {
  const orders = [0, 100, 200].map((first) => counting(first, 50));
  const plain = run(orders, () => 0);
  const prepared = run(orders, all);
  expect(plain.questions).toEqual([5, 5, 5]);
  expect(prepared.questions).toEqual([5, 0, 0]);
  expect(prepared.lookupCount).toBe(plain.lookupCount);
});

test('a pattern counts only if both sampled messages follow it', () => {
  const lines = ['["x",1,"y"]', '["v",2,"w"]'];
  const first = ['a/x/b', 'c/y', 'same', 'first'];
  expect(sharedPatterns([first, ['same', 'a/v/b', 'd/w', 'second']], lines)).toEqual([
    [0, 'a/', '/b'],
    [null, '', 'same'],
  ]);
});

test('long rows are prefetched with pauses, and only as far as the lines allow', () => {
  const orders = [counting(0, 3), counting(10, 40)];
  const long = run(orders, all, numberedRows(100, 'x'.repeat(16_382)));
  expect([run(orders, all).earlyCount, long.earlyCount]).toEqual([80, 10]);
  expect(Math.max(...long.early)).toBe(2);
});

test('a host stops the work when the sandbox replies, and reports its failure', async () => {
  const reply = Promise.withResolvers<string>();
  let stepCount = 0;
  function* failingAtFifthStep(): Paced<void> {
    while (++stepCount < 5) {
      if (stepCount === 2) reply.resolve('reply');
      yield pause;
    }
    throw new RangeError('failed');
  }
  const work = failingAtFifthStep();
  expect(await workUntil(reply.promise, work)).toBe('reply');
  for (let turn = 0; turn < 5; turn++) await immediate();
  expect(stepCount).toBe(2);
  await expect(workUntil(new Promise(() => {}), work)).rejects.toThrow(RangeError);
});
