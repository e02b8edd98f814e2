// Goal: a group equals its orders applied one by one, and an order that exceeds a limit fails alone.
// Method: seeded groups over tiny pages, compared with the reference interpreter and with bulk transitions.

import { expect, test } from 'vitest';
import { utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import {
  groupResultCodec,
  orderFuelMax,
  type TableOrder,
} from '../../../protocol/table/encoding/orders.ts';
import { runGroup } from '../../../protocol/table/group.ts';
import { emptyTableList } from '../../../protocol/table/legacy/page.ts';
import { runTransition } from '../../../protocol/table/table.ts';
import { rounds } from '../../support/effort.ts';
import {
  type Asked,
  bankProgram,
  drawAsked,
  drawKey,
  interpret,
  linesOf,
  type Rows,
  rootOf,
  TableHost,
} from '../../support/tables/model.ts';
import { bankId, smallPages } from '../../support/tables/world.ts';

const zero = new Uint8Array(32);
const deposit = (key: string) => [key, { kind: 'deposit', cents: 50 }] as const;
const orderOf = (
  lines: readonly unknown[],
  more: Partial<Omit<TableOrder, 'size' | 'entry'>> = {},
): TableOrder => ({
  size: 'small',
  entry: 'step',
  writer: zero,
  tag: 0n,
  lines: linesOf(lines),
  fuel: 10_000n,
  rounds: 8,
  program: bankId,
  expected: null,
  budget: 1_000n,
  ...more,
});
const terms = {
  table: zero,
  root: emptyTableList.cid as Uint8Array,
  version: 3,
  timeMs: 5,
  rate: 2n,
  price: 1n,
  room: 2 ** 30,
  ...({ allows: 'small', format: 1, patch: null } as const),
};

test('random groups equal a sequential model', () => {
  const seen = new Set<string>();
  for (let seed = 0; seed < rounds(1_000, 15); seed++) {
    const chance = stream(hash('dev', 'groups', seed));
    const keys = [3, 15, 60][seed % 3]!;
    const host = new TableHost();
    let rows: Rows = new Map();
    let { root } = terms;
    for (let turn = 0; turn < 4; turn++) {
      const asked = Array.from({ length: 1 + chance.below(25) }, (): Asked => {
        const { lines, rounds } = drawAsked(chance, keys);
        const key = drawKey(chance, keys);
        const first = turn < 2 ? deposit(key) : ([key, { kind: 'close', to: 'k0' }] as const);
        return { lines: [first, ...lines.slice(0, chance.below(5))], each: null, rounds };
      });
      const orders = asked.map(({ lines, rounds }) => orderOf(lines, { rounds }));
      const group = host.run(runGroup({ terms: { ...terms, root }, orders }, smallPages));
      seen.add(`pages ${Math.sign(group.pages - host.pages(root).length)}`);
      for (const [at, order] of orders.entries()) {
        const { failure, refusals, messages, round } = group.results[at]!;
        const expected = interpret(rows, asked[at]!);
        const input = {
          ...terms,
          ...order,
          root,
          batch: host.batch(order.lines),
          each: null,
          isEdit: false,
        };
        const bulk = host.run(runTransition(input, smallPages));
        seen.add(failure?.code ?? (refusals ? 'refused' : 'done'));
        expect(failure === null).toBe(expected !== null);
        if ('failure' in bulk) expect(failure?.code).toBe(bulk.failure.code);
        else {
          expect(bulk).toMatchObject({ refusals, messages, rounds: round });
          expect(host.lines(refusals)).toEqual(expected!.refusals);
          [rows, root] = [expected!.rows, bulk.root];
        }
      }
      expect([group.root, group.rows], `seed ${seed}`).toEqual([
        rootOf(rows, smallPages),
        rows.size,
      ]);
    }
  }
  expect([...seen]).toEqual(
    expect.arrayContaining([
      'pages 1',
      'pages -1',
      'refused',
      'TABLE_STEP_THREW',
      'TABLE_TOO_MANY_ROUNDS',
    ]),
  );
});

function run(orders: TableOrder[], more = {}) {
  const host = new TableHost();
  host.program = (input) => {
    const text = new TextDecoder().decode(input);
    if (text.includes('spin')) return { kind: 'failed', class: 'out-of-fuel' };
    if (text.includes('shout'))
      return { kind: 'ok', value: utf8(`?[1,"${'€'.repeat(200)}"]\n`), fuel: 1n };
    return bankProgram(input);
  };
  const result = host.run(runGroup({ terms: { ...terms, ...more }, orders }));
  return {
    result,
    codes: result.results.map(({ failure }) => failure?.code ?? null),
    keys: [...host.rows(result.root).keys()],
  };
}

const deposits = (count: number) => new Array(count).fill(deposit('b'));
const spin = [deposit('b'), ['b', 'spin']];

test.each([
  [null, orderOf(deposits(32))],
  ['TABLE_NOT_SMALL', orderOf(deposits(33))],
  ['TABLE_NOT_SMALL', orderOf([...deposits(31), ['b', { cents: 1, to: 'a' }]])],
  ['TABLE_NOT_SMALL', orderOf(spin, { fuel: orderFuelMax })],
  ['STEP_OUT_OF_FUEL', orderOf(spin)],
  ['TABLE_BUDGET', orderOf(spin, { fuel: orderFuelMax, budget: 100n })],
  ['TABLE_BUDGET', orderOf(deposits(1), { budget: 1n })],
  ['TABLE_VERSION', orderOf(deposits(1), { expected: 3 })],
  ['TABLE_BATCH', orderOf([], { lines: utf8('no\n') })],
  ['TABLE_SENT_REFUSED', orderOf([deposit('b'), ['b', { cents: 13, to: 'a' }]])],
  ['TABLES_FULL', orderOf([deposit('b'.repeat(100))])],
])('an order between two others ends with %s', (code, order) => {
  const { codes, keys } = run(
    [orderOf([deposit('a')], { expected: 3 }), order, orderOf([deposit('c')])],
    { room: 120 },
  );
  expect([codes, keys]).toEqual([[null, code, null], code === null ? ['a', 'b', 'c'] : ['a', 'c']]);
});

test('an order that cannot pay for its growth fails', () => {
  const orders = [1_001n, 1_002n].map((budget) => orderOf(deposits(1), { budget }));
  expect(run(orders, { price: 1_000n }).codes).toEqual(['TABLE_BUDGET', null]);
});

test.each([
  [256, orderOf([['nobody', { cents: 1, to: 'a' }]])],
  [4, orderOf([['b', 'spin']], { fuel: orderFuelMax })],
  [53, orderOf([['k'.repeat(200), 'shout']])],
])('a full group starts %i orders, and its value fits', (count, order) => {
  const { result } = run(new Array(256).fill(order));
  expect(groupResultCodec.decode(groupResultCodec.encode(result)).results).toHaveLength(count);
});
