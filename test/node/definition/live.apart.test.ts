// Goal: a watcher yields each new answer once, runs only when its reads change, and reports stale answers.
// Method: a table in memory with a simulated clock, behind an access that counts runs and can misbehave.
import fc from 'fast-check';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { emptyState, memoryAccess } from '../../../node/authoring/memory-table/memory-access.ts';
import { memoryTable } from '../../../node/authoring/memory-table/memory-table.ts';
import { sourceProgram } from '../../../node/authoring/memory-table/source-sandbox.ts';
import { abortable, fired } from '../../../node/base/async.ts';
import { defineTable } from '../../../node/client/definition-entry.ts';
import {
  type BlockSighting,
  blockAge,
  sightingAfter,
} from '../../../node/client/http/block-age.ts';
import type { OpenedVersion, TableAccess } from '../../../node/client/typed/access.ts';
import { typedClient } from '../../../node/client/typed/client.ts';
import { TableError } from '../../../node/verifier/tables/error.ts';
import { answersOf } from '../../support/definition/answers.ts';
import definition, { data, operations } from '../../support/definition/watched.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] }));
afterEach(() => void vi.useRealTimers());
const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const north = (cents: number) => ({ branch: 'north', cents });

type NodeBehavior = 'honest' | 'silent' | 'down' | 'frozen' | 'withholding' | 'noisy' | 'old';

async function scene() {
  const state = emptyState(new Uint8Array(32), await sourceProgram(definition), 0);
  const access = memoryAccess(state, state.owners[0]!);
  const node = {
    is: 'honest' as NodeBehavior,
    clockMs: 0,
    runs: 0,
    proofs: 0,
    waiting: 0,
    spans: 0,
  };
  let last: OpenedVersion;
  let sighting: BlockSighting | null = null;
  const latest: TableAccess['latest'] = async (recency) => {
    node.proofs++;
    if (node.is === 'silent') await abortable(new Promise(() => {}), recency.signal!);
    if (node.is === 'down') throw new TableError('TABLE_UNKNOWN', 'down');
    if (node.is === 'frozen') return last;
    const opened = await access.latest(recency);
    const timeMs = Date.now() + node.clockMs;
    sighting = sightingAfter(sighting, timeMs);
    last = {
      ...opened,
      timeMs,
      age: (maxAgeMs) => blockAge(sighting, timeMs, { kind: 'synced' }, maxAgeMs),
      withProgram: (use) => {
        node.runs++;
        return opened.withProgram(use);
      },
      awaitChange: async (spans, signal) => {
        if (node.is === 'noisy') return;
        if (node.is === 'old') throw new TableError('TABLE_UNKNOWN', 'no such route');
        node.waiting++;
        node.spans = spans.length;
        const hint = node.is === 'withholding' ? fired(signal) : opened.awaitChange(spans, signal);
        await hint.finally(() => node.waiting--);
      },
    };
    return last;
  };
  const shop = typedClient(definition, { ...access, latest });
  await shop.put({ ama: north(1), bo: north(2) });
  return { shop, node };
}

test('queries, rows, lists and counters of a table in memory are live', async () => {
  const shop = await memoryTable(definition, { program: null, timeMs: 5 });
  const { watch, watchList } = shop.$rows.accounts;
  const total = answersOf(shop.deposits.watch('north'));
  const row = answersOf(watch('ama'));
  const list = answersOf(watchList('byBranch', { group: 'north' }));
  const stock = answersOf(shop.$counters.stock.watch('bolt'));
  const values = () => Promise.all([total.value(), row.value(), list.value(), stock.next()]);
  const first = { value: 0, error: null, version: 0, timeMs: 5, isStale: false };
  expect(await values()).toEqual([0, null, { rows: [], next: null }, first]);
  await shop.put({ ama: north(3) });
  await shop.restock('bolt');
  await pass(60_000);
  const page = { rows: [{ id: 'ama', value: north(3) }], next: null };
  expect(await values()).toEqual([3, north(3), page, { ...first, value: 5, version: 2 }]);
  await shop.$close();
});

test('between renewals, a query runs again only for what it has read, and an equal answer is not yielded', async () => {
  const { shop, node } = await scene();
  await shop.put({ ama: { ...north(1), friend: 'bo' } });
  const friend = answersOf(shop.friendBalance.watch('ama', { maxAgeMs: 3_600_000 }));
  expect(await friend.value()).toBe(2);
  const next = friend.value();
  // The first run reads `nobody`, because it has not fetched `ama` yet.
  await shop.put({ cy: north(9), nobody: north(9) });
  await pass(60_000);
  expect(node.runs).toBe(1);
  await shop.put({ bo: { branch: 'south', cents: 2 } });
  await pass(1);
  expect(node.runs).toBe(2);
  await shop.put({ ama: { ...north(1), friend: 'cy' } });
  expect(await next).toBe(9);
  await shop.put({ bo: null });
  await pass(60_000);
  expect(node.runs).toBe(3);
  await shop.$close();
});

test('a full page does not depend on the rows after it', async () => {
  const { shop, node } = await scene();
  await shop.put({ cy: north(3) });
  const page = answersOf(shop.$rows.accounts.watchList('byBranch', { group: 'north', limit: 1 }));
  await page.next();
  await shop.put({ zoe: north(4) });
  await pass(1);
  expect(node.proofs).toBe(1);
  await shop.put({ abe: north(4) });
  expect((await page.value())!.rows).toEqual([{ id: 'abe', value: north(4) }]);
  await shop.$close();
});

test('after any writes, a watched list equals a new read', async () => {
  const account = fc.record({ branch: fc.constantFrom('north', 'south'), cents: fc.nat(9) });
  const put = fc.dictionary(fc.constantFrom(...'abcdefgh'), fc.option(account, { freq: 3 }));
  const property = fc.asyncProperty(fc.array(put), fc.nat(3), async (puts, more) => {
    const { shop } = await scene();
    const { list, watchList } = shop.$rows.accounts;
    const options = { min: 2, max: 7, limit: 1 + more };
    const shown: unknown[] = [];
    const following = (async () => {
      for await (const { value } of watchList('byCents', options)) shown.push(value);
    })();
    for (const one of puts) {
      await shop.put(one);
      await pass(1);
      const { rows, next } = await list('byCents', options);
      expect(shown.at(-1)).toEqual({ rows, next });
      expect(shown.at(-2)).not.toEqual(shown.at(-1));
    }
    await shop.$close();
    await following;
  });
  await fc.assert(property, { numRuns: 25 });
});

test('the time and a new program each run a query again', async () => {
  const shop = await memoryTable(definition, { program: null, timeMs: 5 });
  const time = answersOf(shop.time.watch());
  expect(await time.value()).toBe(5);
  const next = time.value();
  shop.$clock.timeMs = 6;
  await pass(10_000);
  expect(await next).toBe(6);
  await shop.$install(defineTable(data, { ...operations, time: data.query(() => -1) }));
  expect(await time.value()).toBe(-1);
  await shop.$close();
});

test('a refusal and a failure are answers, from which a watcher recovers', async () => {
  const { shop } = await scene();
  const input = { id: 'cy' };
  const balance = answersOf(shop.balance.watch(input));
  input.id = 'ama';
  const friend = answersOf(shop.friendBalance.watch('cy'));
  const refused = { value: undefined, error: { refusal: 'no-account' }, isStale: false };
  expect(await balance.next()).toMatchObject(refused);
  expect(await friend.next()).toMatchObject({ error: { code: 'TABLE_CALL_FAILED' } });
  await shop.put({ cy: { ...north(7), friend: 'bo' } });
  expect(await balance.next()).toMatchObject({ value: 7, error: null });
  expect(await friend.value()).toBe(2);
  await shop.$close();
});

test('a mistake ends only its own watcher', async () => {
  const { shop } = await scene();
  const { watch, watchList } = shop.$rows.accounts;
  for (const options of [{ maxAgeMs: 0 }, { maxAgeMs: Infinity }, { maxAge: 5_000 }])
    expect(() => watch('ama', options)).toThrow(/maxAgeMs/);
  const row = answersOf(watch('ama'));
  const unknown = answersOf(watchList('none' as 'byCents'));
  await expect(unknown.next()).rejects.toMatchObject({ code: 'USAGE' });
  expect(await row.value()).toEqual(north(1));
  await row.iterator.return!();
  await pass(0);
  expect(vi.getTimerCount()).toBe(0);
});

test('a slow consumer gets only the newest answer', async () => {
  const { shop } = await scene();
  const row = answersOf(shop.balance.watch({ id: 'ama' }));
  await row.next();
  for (const cents of [2, 3, 4]) await shop.put({ ama: north(cents) }).then(() => pass(1));
  expect(await row.value()).toBe(4);
  await shop.$close();
});

test.each([
  ['silent', 0],
  ['down', 0],
  ['frozen', 0],
  ['frozen', 3_600_000],
  ['frozen', -40_000],
] as const)('with a %s node and a clock %i ms behind, the answer becomes stale', async (is, ms) => {
  const { shop, node } = await scene();
  node.clockMs = ms;
  const row = answersOf(shop.balance.watch({ id: 'ama' }));
  const first = await row.next();
  node.is = is;
  const yielded = vi.fn();
  void row.next().then(yielded);
  await pass(19_999);
  expect(yielded).not.toHaveBeenCalled();
  await pass(1);
  const message = expect.stringMatching(is === 'down' ? /: down$/ : /20 s old$/);
  const staleCause = expect.objectContaining({ code: 'TABLE_READ_STALE', message });
  expect(yielded).toHaveBeenCalledWith({ ...first, isStale: true, staleCause });
  node.is = 'honest';
  if (is !== 'silent') {
    await pass(1_000);
    expect(await row.next()).toMatchObject({ value: 1, isStale: false });
  }
  await shop.$close();
});

test.each([
  ['silent', true],
  ['honest', false],
] as const)('a second after a long sleep, with a %s node, isStale is %s', async (is, isStale) => {
  const { shop, node } = await scene();
  const marks: boolean[] = [];
  const answers = shop.$rows.accounts.watch('ama', { maxAgeMs: 3_600_000 });
  const following = (async () => {
    for await (const answer of answers) marks.push(answer.isStale);
  })();
  await pass(1_000);
  node.is = is;
  vi.setSystemTime(Date.now() + 8 * 3_600_000);
  await pass(1_000);
  expect([marks[0], marks.at(-1)]).toEqual([false, isStale]);
  await shop.$close();
  await following;
});

test('after the clock jumps ahead, the next block shows that the clock is the cause', async () => {
  const { shop, node } = await scene();
  const row = answersOf(shop.$rows.accounts.watch('ama'));
  await row.next();
  node.is = 'frozen';
  vi.setSystemTime(Date.now() + 600_000);
  expect((await row.next()).staleCause?.message).not.toContain('clock');
  Object.assign(node, { is: 'honest', clockMs: -600_000 });
  await pass(2_000);
  expect((await row.next()).staleCause?.message).toContain('that clock is probably ahead');
  await shop.$close();
});

test('a watcher that gets no first answer reports why, and recovers', async () => {
  const { shop, node } = await scene();
  node.is = 'down';
  const row = answersOf(shop.balance.watch({ id: 'ama' }, { maxAgeMs: 5_000 }));
  await pass(5_000);
  const error = { code: 'TABLE_READ_STALE', cause: { message: 'down' } };
  expect(await row.next()).toMatchObject({ value: undefined, error, isStale: true });
  node.is = 'honest';
  await pass(1_000);
  expect(await row.next()).toMatchObject({ value: 1, error: null, isStale: false });
  await shop.$close();
});

test('the regular proof finds a change that the node has withheld', async () => {
  const { shop, node } = await scene();
  node.is = 'withholding';
  const row = answersOf(shop.balance.watch({ id: 'ama' }));
  await row.next();
  await shop.put({ ama: north(5) });
  await pass(9_999);
  expect(node.runs).toBe(1);
  await pass(1);
  expect(await row.next()).toMatchObject({ value: 5, isStale: false });
  await shop.$close();
});

test.each(['noisy', 'old'] as const)(
  'a %s node causes only the runs of renewals, and about one proof a second',
  async (is) => {
    const { shop, node } = await scene();
    node.is = is;
    await answersOf(shop.balance.watch({ id: 'ama' })).next();
    await pass(60_000);
    expect(node.runs).toBeLessThanOrEqual(13);
    expect(node.proofs).toBeGreaterThan(55);
    expect(node.proofs).toBeLessThan(70);
    await shop.$close();
  },
);

test('a watcher that has recovered without a run gets hints again', async () => {
  const { shop, node } = await scene();
  node.is = 'noisy';
  const row = answersOf(shop.balance.watch({ id: 'ama' }, { maxAgeMs: 3_600_000 }));
  await row.next();
  await pass(5_000);
  // A round fails while the client pauses after a false hint.
  node.is = 'down';
  const other = answersOf(shop.time.watch());
  await pass(0);
  await other.iterator.return!();
  await pass(2_000);
  node.is = 'honest';
  await pass(2_000);
  await shop.put({ ama: north(5) });
  await pass(1);
  expect(node.runs).toBe(2);
  await shop.$close();
});

test('watchers share one request, which watches the whole table if they have too many rows', async () => {
  const { shop, node } = await scene();
  const watch = (id: string) => answersOf(shop.$rows.accounts.watch(id));
  const rows = Array.from({ length: 2_048 }, (_, at) => watch(`${at}`));
  await Promise.all(rows.map((row) => row.next()));
  await pass(1);
  expect(node).toMatchObject({ waiting: 1, spans: 2_048 });
  await watch('ama').next();
  await pass(1);
  expect(node).toMatchObject({ waiting: 1, spans: 1 });
  await shop.put({ 7: north(7) });
  expect(await rows[7]!.value()).toEqual(north(7));
  await shop.$close();
});

test.each(['signal', 'return', '$close'])(
  '%s ends a watcher, and frees everything',
  async (way) => {
    const { shop, node } = await scene();
    const stop = new AbortController();
    const { iterator, next } = answersOf(shop.deposits.watch('north', { signal: stop.signal }));
    await next();
    const pending = iterator.next();
    await pass(1);
    expect([node.waiting, vi.getTimerCount()]).toEqual([1, 2]);
    if (way === 'signal') stop.abort();
    else await (way === 'return' ? iterator.return!() : shop.$close());
    expect(await pending).toMatchObject({ done: true });
    await pass(0);
    expect([node.waiting, vi.getTimerCount()]).toEqual([0, 0]);
  },
);
