// Goal: from rules 6, an order that fails its group ends alone, and costs the other writers a bounded
// number of jobs.
// Method: a ledger whose scripted seats abstain if their computation asks for a lost page.

import { afterEach, describe, expect, test } from 'vitest';
import { hex, sameBytes } from '../../../../protocol/bytes.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import type { SignedStatement } from '../../../../protocol/job/statement.ts';
import { isClosed } from '../../../../protocol/ledger/epochs/epoch-change.ts';
import { type Genesis, quickParameters } from '../../../../protocol/ledger/genesis.ts';
import { laneEntry } from '../../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import type { TableChangeOf } from '../../../../protocol/table/encoding/change.ts';
import { pathOf } from '../../../../protocol/table/holders.ts';
import { pageFinder } from '../../../../protocol/table/legacy/page.ts';
import { rounds, seedsUpTo } from '../../../support/effort.ts';
import { switchItem } from '../../../support/ledger/rules-switch.ts';
import { fakeKeys } from '../../../support/ledger/world.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { centsOf } from '../../../support/tables/model.ts';
import { numberedRows } from '../../../support/tables/trie-model.ts';
import { endOf, TableWorld } from '../../../support/tables/world.ts';

reachEveryLine('table', linesElsewhere('table', [[168, 169]]));

type Sent = readonly [account: number, order: TableChangeOf<'order'>];
type Abstention = Extract<SignedStatement['statement'], { kind: 'abstain' }>;

class LostPage extends Error {}

const lostKey = 'k0';
const failed = 'TABLE_JOB_FAILED';

/** A world with one table, in which no seat has the page of `lostKey` once `lose` was called. */
class LossyWorld extends TableWorld {
  table: Uint8Array = new Uint8Array();
  /** With null, the seats never answer, as if the order were too slow. */
  excuse: Abstention['class'] | null = 'unavailable';
  /** Keys on other pages. */
  safeKeys: readonly string[] = [];
  #restore = (): void => {};

  lose(): void {
    const { host } = this;
    const { root, pages: pageCount } = this.head(this.table);
    const keys = [...host.rows(root).keys()];
    if (pageCount > 0) {
      const pages = host.pages(root);
      const pageOf = (key: string) => pages[pageFinder(pages)(pathOf(key))]!;
      const { cid } = pageOf(lostKey);
      const get = host.get.bind(host);
      this.safeKeys = keys.filter((key) => pageOf(key).prefix[0] !== pageOf(lostKey).prefix[0]);
      host.get = (asked) => {
        if (sameBytes(asked, cid)) throw new LostPage();
        return get(asked);
      };
      this.#restore = () => Object.assign(host, { get });
      return;
    }
    const path = host.tries.get(root)!.pathOf(lostKey);
    const view = host.view.bind(host);
    this.safeKeys = keys.filter((key) => key !== lostKey);
    host.view = (of, queries) => {
      if (queries.some(({ from }) => from === path)) throw new LostPage();
      return view(of, queries);
    };
  }

  /** The cents that deposits have added. This restores the page. */
  deposited(): number {
    this.#restore();
    return centsOf(this.host.rows(this.head(this.table).root)) - 100 * rowCount;
  }

  override due(): readonly SignedStatement[] {
    try {
      return super.due();
    } catch (error) {
      if (!(error instanceof LostPage)) throw error;
    }
    const { excuse } = this;
    if (excuse === null) return [];
    const cursor = new StateCursor(this.tip.map);
    const job = cursor.open()[0]!;
    const { slots, waves } = laneEntry(cursor, job, 0).existing();
    return slots
      .filter(({ seat, abstained }) => abstained === null && this.roles.get(seat) !== 'silent')
      .map(({ seat, wave }) => {
        const { drawId } = waves[wave]!;
        return this.sign({ kind: 'abstain', seat, job, lane: 0, wave, drawId, class: excuse });
      });
  }

  /** How many jobs have ended without a result. */
  failedJobs(): number {
    return this.ended.flat().filter(({ record }) => record.state !== 'settled').length;
  }
}

/** Odd seeds use format 1, and even ones format 2. */
const seeds = seedsUpTo(rounds(4, 2));
const rowCount = 24;
const formats = { 1: {}, 2: { separator: null } } as const;
let world: LossyWorld;

function begin(genesis: Partial<Genesis>, terms = {}, seats = 4): void {
  world = new LossyWorld(seats, 1, genesis, fakeKeys(1));
  world.table = world.create(terms);
  const rows = [...numberedRows(rowCount, { cents: 100, seen: 0 })];
  expect(world.apply(world.table, rows, { isEdit: true })).toBe('done');
}
afterEach(() => expect(world.surplus()).toBe(0n));

const deposit = (account: number, key: string): Sent => [
  account,
  world.order(world.table, [[key, { kind: 'deposit', cents: 1 }]]),
];
const bad = (account: number): Sent => deposit(account, lostKey);
const good = (account: number): Sent => deposit(account, world.safeKeys[0]!);
const endOfOrder = (sent: Sent): string => endOf(world.outcome(...sent)!.record);

function apply(...sent: Sent[]): readonly string[] {
  expect(world.step(...sent).filter(Boolean)).toEqual([]);
  world.settle(world.table);
  return sent.map(endOfOrder);
}

/** Increases with the time at which an order ended, and with its place. */
function rankOf(sent: Sent): number {
  const { record, place } = world.outcome(...sent)!;
  return 1_000 * record.number + place;
}

describe('an order that reads a lost page fails alone only from rules 6', () => {
  test.each([
    [5, 1, failed, 1, 0],
    [6, 1, 'done', 4, 4],
    [6, 2, 'done', 4, 4],
  ] as const)('rules %i, format %i', (version, format, others, jobs, cents) => {
    begin({ version }, formats[format]);
    world.lose();
    const sent = [good(0), good(1), bad(1), good(2), good(2)];
    expect(apply(...sent)).toEqual([others, others, failed, others, others]);
    expect([world.failedJobs(), world.deposited()]).toEqual([jobs, cents]);
    expect(world.outcome(...sent[2]!)).toMatchObject({
      count: version === 5 ? 5 : 1,
      cost: { work: 0n },
      record: { outcome: { failure: { detail: 'INPUT_UNAVAILABLE' } } },
    });
  });
});

describe('an order whose new page has no room fails alone only from rules 6', () => {
  test.each([
    [5, 'TABLES_FULL'],
    [6, 'done'],
  ])('rules %i', (version, others) => {
    world = new LossyWorld(4, 1, { version, admits: false, tableBytes: 180 });
    world.table = world.create();
    // The fifth row fits, but it splits the only page.
    apply(...['a', 'b', 'c', 'd'].map((key) => deposit(0, key)));
    const sent = [deposit(0, 'a'), deposit(1, 'e'), deposit(2, 'b')];
    expect(apply(...sent)).toEqual([others, 'TABLES_FULL', others]);
    expect(world.head(world.table)).toMatchObject({ rows: 4, pages: 1 });
  });
});

test.each([
  [5, 1, 'TABLES_FULL'],
  [6, 1, 'done'],
  [6, 2, 'done'],
] as const)(
  'with rules %i and format %i, another table takes the room of a running group',
  (version, format, others) => {
    world = new LossyWorld(4, 1, { version, admits: false, tableBytes: format === 1 ? 60 : 130 });
    const other = world.create({ name: 'other', ...formats[format] });
    world.table = world.create(formats[format]);
    apply(deposit(0, 'a'));
    const [, first] = deposit(0, 'a');
    const sent = [deposit(1, 'b'), deposit(2, 'a')];
    expect(world.step([0, { ...first, table: other }], ...sent)).toEqual([null, null, null]);
    world.settle(world.table);
    expect([world.head(other).rows, ...sent.map(endOfOrder)]).toEqual([1, 'TABLES_FULL', others]);
  },
);

test.each([
  ['timeout', 'done'],
  ['host-oom', 'done'],
  ['inadmissible', failed],
] as const)('if the seats abstain as %s, the other order ends as %s', (excuse, end) => {
  begin({ version: 6 });
  world.lose();
  world.excuse = excuse;
  expect(apply(bad(1), good(2))).toEqual([failed, end]);
});

test.each([
  [5, 'TABLE_DAMAGED'],
  [6, 'done'],
])('with rules %i, a page that cannot be read leaves the other order %s', (version, end) => {
  begin({ version });
  world.forge = (_, value) => {
    const { orders } = world.orders(world.table).group().get()!;
    return orders.some(({ writer }) => hex(writer) === hex(world.address(1)))
      ? Uint8Array.of(0)
      : value;
  };
  expect(apply(deposit(1, 'k0'), deposit(2, 'k1'))).toEqual(['TABLE_DAMAGED', end]);
});

test.each([
  [4, {}],
  [40, { lossExponent: 1 }],
])('a lost page is found among %i seats, of which one is down', (seats, terms) => {
  begin({ version: 6 }, terms, seats);
  world.lose();
  world.roles.set(0, 'silent');
  expect(apply(good(1), bad(2))).toEqual(['done', failed]);
});

test.each([
  [5, 'max', failed, 1],
  [6, 'max', 'done', 2],
  [6, 'quorum', 'done', 2],
] as const)(
  'with rules %i and the adversary %s, an order whose job expires leaves the other order %s',
  (version, adversary, other, jobs) => {
    begin({ version, parameters: quickParameters }, { adversary });
    world.lose();
    world.excuse = null;
    const sent = [bad(1), good(2)];
    expect(world.step(...sent)).toEqual([null, null]);
    world.settle(world.table, null, jobs);
    expect([sent.map(endOfOrder), world.failedJobs()]).toEqual([[failed, other], jobs]);
    expect(world.outcome(...sent[0]!)!.record.outcome).toMatchObject({
      failure: { detail: 'JOB_OUT_OF_WAVES' },
    });
  },
);

test('a group whose holders are down is not split', () => {
  begin({ version: 6 }, { lossExponent: 1 }, 40);
  for (let seat = 0; seat < 40; seat++) world.full.add(seat);
  const sent = [deposit(1, 'k1'), deposit(2, 'k1')];
  expect(apply(...sent)).toEqual(Array(2).fill('TABLE_NOT_STORED'));
  expect(world.outcome(...sent[0]!)!.count).toBe(2);
});

test('a group of bad orders takes 2 m - 1 jobs, and one bad order among 16 takes five', () => {
  begin({ version: 6 });
  world.lose();
  expect(apply(...[0, 0, 0, 1, 1, 2].map(bad))).toEqual(Array(6).fill(failed));
  expect(world.failedJobs()).toBe(11);
  const sent = Array.from({ length: 16 }, (_, at) => (at === 11 ? bad(1) : good(1)));
  apply(...sent);
  expect([world.failedJobs() - 11, world.deposited()]).toEqual([5, 15]);
  expect(sent.map(rankOf)).toEqual(sent.map(rankOf).toSorted((a, b) => a - b));
});

test('a group that began under rules 5 is split after the switch', () => {
  begin({ version: 5, epochMs: 5_000, leastBond: 10n });
  world.lose();
  const sent = [bad(1), good(2)];
  // Without statements, the job outlasts its epoch.
  for (const seat of [0, 1, 2, 3]) world.roles.set(seat, 'silent');
  world.step(...sent);
  for (let block = 0; block < 3; block++) world.step();
  for (let block = 0; block < 20 && !isClosed(world.tip); block++) world.step();
  expect(world.block([switchItem(world, { version: 6 })])).toEqual([]);
  expect(world.orders(world.table).group().get()!.terms.allows).toBe('small');
  world.roles.clear();
  expect([apply(), sent.map(endOfOrder)]).toEqual([[], [failed, 'done']]);
});

test('the halves of a deleted table end, and a bulk batch still waits for the orders of its writer', () => {
  begin({ version: 6 });
  world.lose();
  const own = good(1);
  const batch = world.request(world.table, [[world.safeKeys[0], { kind: 'touch' }]]);
  world.step(bad(2), own, [1, batch]);
  world.settle(world.table);
  const record = world.records(world.table).find(({ tag }) => tag === batch.tag)!;
  expect([endOf(record), 1_000 * record.number > rankOf(own)]).toEqual(['done', true]);
  const sent = [bad(1), good(2)];
  world.step(...sent);
  world.step([0, { kind: 'delete', table: world.table }]);
  expect([apply(), sent.map(endOfOrder)]).toEqual([[], Array(2).fill('TABLE_DELETED')]);
});

test.each([[5, 1, false] as const, ...seeds.map((seed) => [6, seed, true] as const)])(
  'with rules %i and seed %i, only the bad orders fail: %s',
  (version, seed, isExact) => {
    begin({ version }, formats[seed % 2 === 0 ? 2 : 1]);
    world.lose();
    const sent: Sent[] = [];
    const expected: string[] = [];
    for (let block = 0; block < 8; block++) {
      const draws = [...hash('dev', 'mixed', seed, block).subarray(0, 5)];
      const fresh = draws.map((draw) => (draw < 48 ? bad : good)(draw % 3));
      expect(world.step(...fresh).filter(Boolean)).toEqual([]);
      sent.push(...fresh);
      expected.push(...draws.map((draw) => (draw < 48 ? failed : 'done')));
    }
    world.settle(world.table);
    const ends = sent.map(endOfOrder);
    expect([expected.includes(failed), `${ends}` === `${expected}`]).toEqual([true, isExact]);
    expect(world.deposited()).toBe(ends.filter((end) => end === 'done').length);
    for (const writer of [0, 1, 2]) {
      const ranks = sent.filter(([account]) => account === writer).map(rankOf);
      expect(ranks).toEqual(ranks.toSorted((a, b) => a - b));
    }
  },
);

/** Account 2 sends bad orders in every block, and may cancel them. Returns what the other two suffer. */
function underAttack(version: number, seed: number) {
  begin({ version }, formats[version === 6 && seed % 2 === 0 ? 2 : 1]);
  world.lose();
  const honest: { readonly sent: Sent; readonly jobs: number; delay?: number }[] = [];
  let hostile: Sent[] = [];
  for (let block = 0; block < 60 || honest.some(({ delay }) => delay === undefined); block++) {
    if (block > 200) throw new Error('an honest order does not end');
    const draw = (name: string) => hash('dev', seed, block, name)[0]!;
    const canceled = seed > 2 && draw('cancel') % 2 === 0 ? hostile.splice(0) : [];
    const fresh = Array.from({ length: 1 + (draw('count') % 3) }, () => bad(2));
    const writer = draw('writer') % 2;
    const isWaiting = honest.some(({ sent, delay }) => sent[0] === writer && delay === undefined);
    const own = block < 60 && !isWaiting ? [good(writer), good(writer)] : [];
    honest.push(...own.map((sent) => ({ sent, jobs: world.failedJobs() })));
    const cancel = { kind: 'cancel', table: world.table, writer: world.address(2) } as const;
    world.step(
      ...fresh,
      ...own,
      ...canceled.map(([, { tag }]) => [2, { ...cancel, tag }] as const),
    );
    hostile = [...hostile, ...fresh];
    for (const one of honest)
      if (world.outcome(...one.sent) !== null) one.delay ??= world.failedJobs() - one.jobs;
  }
  return {
    ends: new Set(honest.map(({ sent }) => endOfOrder(sent))),
    delay: Math.max(...honest.map(({ delay }) => delay!)),
    count: honest.length,
  };
}

describe('a writer that keeps reading a lost page delays each order of another by a few jobs', () => {
  test.each(seeds)('seed %i', (seed) => {
    const { ends, delay, count } = underAttack(6, seed);
    expect([ends, world.deposited()]).toEqual([new Set(['done']), count]);
    // The running job, two splits of three writers, and a turn of the hostile writer after each split.
    expect(delay).toBeLessThanOrEqual(5);
  });

  test('twin: with rules 5, it fails all of them', () => {
    expect(underAttack(5, 1).ends).toEqual(new Set([failed]));
  });
});
