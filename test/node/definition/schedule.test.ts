// Goal: scheduled calls and scans of a definition run exactly once, within their bounds, and never fail in silence.
// Method: the table in memory against a serial model, and one case for each check, with its twin.

import { collection, defineData, defineTable } from 'anwansi/table';
import { memoryTable } from 'anwansi/table/test';
import fc from 'fast-check';
import * as v from 'valibot';
import { expect, test } from 'vitest';
import { emptyState, memoryAccess } from '../../../node/authoring/memory-table/memory-access.ts';
import { sourceProgram } from '../../../node/authoring/memory-table/source-sandbox.ts';
import * as library from '../../../node/definition/schedule-rows.ts';
import { hex } from '../../../protocol/bytes.ts';
import { schedulePrefixes, scheduleWriter } from '../../../protocol/table/encoding/schedule.ts';
import agenda, { agendaData } from '../../support/definition/agenda.ts';
import {
  agendaActions,
  agendaList,
  agendaStartMs,
  agendaWrites,
  checkAgenda,
  fillAgenda,
  listedRows,
  openAgenda,
  ranOn,
  tallyOf,
  writeRows,
} from '../../support/definition/agenda-model.ts';
import { rounds } from '../../support/effort.ts';

type Table = Awaited<ReturnType<typeof openAgenda>>;
const later = agendaStartMs + 60_000;
const holding = (bond: string, at: number, units = 1) => ({
  id: [bond, at] as [string, number],
  value: { bank: 'north', units },
});
const failuresOf = async (table: Pick<Table, '$schedule'>) =>
  (await table.$schedule.failures()).calls;
const times = <T>(length: number, item: T): T[] => Array(length).fill(item);

test('the library has the constants of the protocol', () => {
  const { callsPrefix: calls, scansPrefix: scans, failuresPrefix: failures } = library;
  expect({ calls, scans, failures }).toEqual(schedulePrefixes);
  expect(library.scheduleWriterHex).toBe(hex(scheduleWriter));
});

test('schedules, cancellations, scans and writes behave like a serial model', async () => {
  let ranCount = 0;
  const property = fc.asyncProperty(fc.constantFrom(0, 30), agendaActions, async (...given) => {
    ranCount += await checkAgenda(await openAgenda(), ...given);
  });
  await fc.assert(property, { numRuns: rounds(75) });
  expect(ranCount).toBeGreaterThan(20);
});

test('a scan of several slices has the totals of the model', async () => {
  const table = await openAgenda();
  const rows = await fillAgenda(table, 700);
  const property = fc.asyncProperty(agendaList, async (list) => {
    expect(await table.tally(list)).toEqual(tallyOf(rows, list));
  });
  await fc.assert(property, { numRuns: rounds(60) });
});

test('each yields the next row of the list as the loop has left it, and no row twice', async () => {
  const script = fc.array(agendaWrites(fc.constant(null), 2), { maxLength: 25, size: 'max' });
  const limit = fc.option(fc.integer({ min: 1, max: 40 }), { nil: undefined, freq: 2 });
  const property = fc.asyncProperty(agendaList, script, limit, async (list, script, limit) => {
    const table = await openAgenda();
    const rows = await fillAgenda(table, 60);
    const expected = new Map<string, unknown>();
    for (let place = ''; expected.size !== limit; ) {
      const next = listedRows(rows, list).find((row) => row.place > place);
      if (next === undefined) break;
      place = next.place;
      if (expected.has(`${next.id}`)) continue;
      writeRows(
        rows,
        (script[expected.size] ?? []).map((one) => ({ ...one, id: one.id ?? next.id })),
      );
      expected.set(`${next.id}`, [next.id, next.value]);
    }
    expect(await table.walk({ list: { ...list, limit }, script })).toEqual([...expected.values()]);
  });
  await fc.assert(property, { numRuns: rounds(200) });
});

test('a query continues each from a cursor', async () => {
  const table = await openAgenda();
  const rows = listedRows(await fillAgenda(table, 10), { index: 'byUnits' });
  const first = (await table.page(null)).value;
  const rest = (await table.page(first[4]!.cursor)).value;
  expect([first.length, rest.map(({ id }) => id)]).toEqual([7, rows.slice(5).map(({ id }) => id)]);
});

test('no writer can imitate the schedule, or call what is closed to it', async () => {
  const writer = new Uint8Array(32).fill(1);
  const access = memoryAccess(emptyState(writer, await sourceProgram(agenda), later), writer);
  const send = async (key: string, message: object) =>
    (await access.send({ key, message }, {})).refusal;
  const input = { index: 'all' };
  expect([await send('who', {}), await send('tally', { input })]).toEqual([null, null]);
  for (const field of ['scheduled', 'scanned', 'rows', 'left', 'isSigned']) {
    expect(await send('who', { [field]: [] })).toMatch(/^invalid-input/);
    expect(await send('tally', { input, [field]: [] })).toMatch(/^invalid-input/);
  }
  expect(await send('bump', { input: ['a', 1] })).toMatch(/^not-allowed/);
  expect(await send('guarded', {})).toMatch(/^not-allowed/);
  const stranger = (await openAgenda()).$as('ama');
  expect(await stranger.tally.attempt(input)).toMatchObject({ refusal: 'not-allowed' });
});

test('a scheduled call has no owner, and new ids even if it is scheduled again', async () => {
  const table = await openAgenda();
  await table.who();
  for (let at = 0; at < 2; at++) await table.plan({ calls: [{ name: 'who', input: null }] });
  const [direct, ...scheduled] = await ranOn(table);
  expect(direct).toEqual({ writer: table.$writer, isOwner: true, isScheduled: false, id: null });
  const own = { writer: hex(scheduleWriter), isOwner: false, isScheduled: true };
  expect(scheduled).toMatchObject([own, own]);
  expect(scheduled[0]).not.toEqual(scheduled[1]);
});

test('the input of a scheduled call can be a bigint', async () => {
  const table = await openAgenda();
  await table.double(2n ** 70n);
  expect(await ranOn(table)).toEqual([`${2n ** 71n}`]);
});

test('equal calls get different ids', async () => {
  const table = await openAgenda();
  const ids = new Set<string>();
  const calls = [{ name: 'who', input: null, atMs: later }];
  for (let at = 0; at < 20; at++) {
    const [id] = await table.plan({ calls });
    expect(ids.has(id!)).toBe(false);
    ids.add(id!);
  }
  table.$clock.timeMs = later;
  expect(await ranOn(table)).toHaveLength(20);
});

test('schedule checks its arguments at once, and a failure undoes it', async () => {
  const table = await openAgenda();
  const plan = (name: string, input: unknown = null, atMs = later) =>
    table.plan({ calls: [{ name, input, atMs }] });
  for (const name of ['nothing', 'constructor', 'page', 'signedPlan', 'load'])
    await expect(plan(name)).rejects.toThrow(`no transaction or scan "${name}"`);
  await expect(plan('who', null, 2 ** 49)).rejects.toThrow('atMs must be');
  await expect(plan('bump', 3)).rejects.toThrow('the input of bump');
  await expect(plan('tally', 'x'.repeat(2_047))).rejects.toThrow('at most 2 KiB');
  await expect(plan('unplan', 'x'.repeat(14_335))).rejects.toThrow('at most 14 KiB');
  await expect(table.unplan('x')).rejects.toThrow('cancel takes an id');
  const failing = { calls: [{ name: 'who', input: null, atMs: later }], end: 'throw' as const };
  await expect(table.signedPlan(failing, { signer: table.$signer('a') })).rejects.toThrow(
    'planned',
  );
  expect((await table.$schedule.list()).calls).toEqual([]);
  await plan('unplan', 'x'.repeat(14_334), 0);
  expect(await failuresOf(table)).toMatchObject([{ operation: 'unplan', cause: 'threw' }]);
});

test('a call can schedule 256 others, and a signed one 4', async () => {
  const table = await openAgenda();
  const planOf = (count: number) => ({
    calls: times(count, { name: 'who', input: null, atMs: later }),
  });
  const signer = table.$signer('ama');
  const outcomes = [
    await table.plan.attempt(planOf(256)),
    await table.plan.attempt(planOf(257)),
    await table.signedPlan.attempt(planOf(4), { signer }),
    await table.signedPlan.attempt(planOf(5), { signer }),
  ];
  const refused = { refusal: 'not-allowed' };
  expect(outcomes).toMatchObject([{ ok: true }, refused, { ok: true }, refused]);
});

test.each([
  { width: 1, atMs: 0, ran: 15, failed: 1 },
  { width: 2, atMs: 0, ran: 7, failed: 8 },
  { width: 1, atMs: later, ran: 16, failed: 1 },
])('at most 16 calls follow from a signed one without a pause: %o', async (one) => {
  const table = await openAgenda();
  const calls = [{ name: 'spread', input: one.width, atMs: one.atMs }];
  await table.signedPlan({ calls }, { signer: table.$signer('ama') });
  table.$clock.timeMs = later;
  const failures = await failuresOf(table);
  expect(failures).toMatchObject(
    times(one.failed, { reason: expect.stringMatching(/^not-allowed/) }),
  );
  expect((await table.$counters.plans.get('spread')).value).toBe(one.ran);
  await table.$schedule.retry(failures[0]!.id);
  expect((await table.$counters.plans.get('spread')).value).toBeGreaterThan(one.ran);
});

test.each([
  [60_000, 40],
  [59_999, 15],
])(
  'a call that recurs every %i ms, with a second call, runs %i times to catch up',
  async (stepMs, count) => {
    const data = defineData({ rows: {}, counters: { runs: {} } });
    const tick = data.transaction(v.number(), ({ db, schedule }, atMs) => {
      db.runs.add('tick', 1);
      schedule('idle');
      schedule('tick', atMs + stepMs, { atMs: atMs + stepMs });
    });
    const table = await memoryTable(
      defineTable(data, { tick, idle: data.transaction(() => null) }),
    );
    await table.tick(table.$clock.timeMs);
    table.$clock.timeMs += 39 * stepMs;
    expect((await table.$counters.runs.get('tick')).value).toBe(count);
  },
);

test('equal calls at one time can each schedule many', async () => {
  const data = defineData({ rows: {}, counters: { runs: {} } });
  const plan = data.transaction(({ schedule }) => {
    for (let count = 0; count < 200; count++) schedule('ring', undefined, { atMs: later });
  });
  const ring = data.transaction(({ db }) => db.runs.add('ring', 1));
  const table = await memoryTable(defineTable(data, { plan, ring }), { timeMs: agendaStartMs });
  for (let count = 0; count < 9; count++) await table.plan();
  table.$clock.timeMs = later;
  expect((await table.$counters.runs.get('ring')).value).toBe(1_800);
});

test('the largest finish keeps its totals for a retry, unless that scans again', async () => {
  const table = await openAgenda();
  await table.load(Array.from({ length: 500 }, (_, at) => holding('a', at, at < 279 ? 100 : 10)));
  const input = { bond: 'a', note: 'x'.repeat(2_048 - '{"bond":"a","note":""}'.length) };
  for (let at = 0; at < 2; at++)
    expect(await table.count.attempt(input)).toMatchObject({ refusal: 'no', reason: 'closed' });
  await table.put([holding('gate', 0), { id: ['a', 0], value: null }]);
  const [first, second] = await failuresOf(table);
  await expect(table.$as('ama').$schedule.retry(first!.id)).rejects.toThrow('not-allowed');
  await table.$schedule.retry(first!.id);
  await table.$schedule.retry(second!.id, { rescan: true });
  expect(await ranOn(table)).toEqual([{ count: 500 }, { count: 499 }]);
  await expect(table.$schedule.retry(first!.id)).rejects.toThrow('no-row');
  await table.put([holding('a', 0), holding('a', 500)]);
  await expect(table.count(input)).rejects.toThrow('too-large');
});

test('a failed scan leaves a record and scans again, unless it has onFailure', async () => {
  const table = await openAgenda();
  await table.put([holding('gate', 0), holding('a', 0, -1)]);
  expect(await table.count({ bond: 'empty' })).toBe(0);
  expect(await table.count.attempt({ bond: 'a' })).toMatchObject({ reason: 'negative' });
  await table.plan({ calls: [{ name: 'guarded', input: null }] });
  await table.put([holding('a', 0)]);
  const [failure, ...others] = await failuresOf(table);
  await table.$schedule.retry(failure!.id);
  expect([others, await ranOn(table)]).toEqual([[], [{ count: 0 }, 'threw', { count: 1 }]]);
});

test('a deployment leaves records of the calls that no longer fit, and runs the others', async () => {
  const table = await openAgenda();
  await table.put([holding('gate', 0), holding('a', 0)]);
  const inputs = { bump: ['a', 0], who: null, unplan: 'x', spread: 0 };
  const calls = Object.entries(inputs).map(([name, input]) => ({ name, input, atMs: later }));
  const release = table.$holdScans();
  await table.plan({ calls: [...calls, { name: 'count', input: { bond: 'a' } }] });
  const next = defineTable(agendaData, {
    bump: agendaData.transaction(v.number(), () => null),
    unplan: agendaData.query(v.string(), () => null),
    spread: agendaData.transaction(v.number(), ({ emit }) => emit('ran', 'kept')),
    count: agendaData.scan(v.any(), {
      over: () => ({ rows: 'holdings', prefix: ['b'] }),
      map: () => undefined,
      finish: ({ emit }) => emit('ran', 'wrong rows'),
    }),
  });
  await table.$install(next);
  release();
  table.$clock.timeMs = later;
  const failures = await failuresOf(table);
  expect(failures.map(({ operation, reason }) => `${operation} ${reason}`)).toEqual(
    [/^count .*other rows/, /^bump invalid-input/, /^who unknown-op/, /^unplan unknown-op/].map(
      (pattern) => expect.stringMatching(pattern),
    ),
  );
  await table.$install(agenda);
  for (const { id } of failures.slice(0, 2)) await table.$schedule.retry(id);
  for (const { id } of failures.slice(2)) await table.$schedule.dismiss(id);
  expect(await ranOn(table)).toEqual(['kept', { count: 1 }, { bump: ['a', 0] }]);
  expect(await failuresOf(table)).toEqual([]);
});

test('a scan applies migrations, and is refused like a list', async () => {
  const Row = v.object({ cents: v.number() });
  const definitionOf = (declared: object, name = 'accounts') => {
    const rows = { [name]: collection(Row, { all: {} }) };
    const data = defineData({ rows, ...declared } as unknown as {
      rows: { accounts: (typeof rows)[string] };
    });
    return defineTable(data, {
      open: data.transaction(({ db }) => db.accounts.set('ama', { cents: 5 })),
      sum: data.scan(undefined, {
        allow: () => true,
        over: () => ({ rows: name as 'accounts', index: 'all' }),
        map: ({ row, total }) => total.add('', row.cents),
        finish: (_, { totals }) => Number(totals.get('')),
      }),
    });
  };
  /** The scan is requested before the deployment, so only its slices can notice that. */
  const sumAfter = async (next: ReturnType<typeof definitionOf>) => {
    const table = await memoryTable(definitionOf({}), { program: null });
    await table.open();
    const release = table.$holdScans();
    const outcome = table.sum.attempt();
    while ((await table.$schedule.list()).calls.length === 0);
    await table.$install(next);
    release();
    return outcome;
  };
  const when = (row: { cents: number }) => row.cents < 10;
  const migrations = [{ over: 'accounts', when, run: () => ({ cents: 500 }) }];
  expect(await sumAfter(definitionOf({ migrations }))).toMatchObject({ reply: 500 });
  const sorted = { accounts: collection(Row, { all: { sort: (row) => row.cents } }) };
  const moved = definitionOf({ migrations: [{ from: 'accounts', into: 'wallets' }] }, 'wallets');
  for (const next of [definitionOf({ rows: sorted }), moved])
    expect(await sumAfter(next)).toMatchObject({ refusal: 'index-incomplete' });
  const table = await openAgenda();
  await fillAgenda(table, 3);
  await expect(table.tally({ index: 'byUnits', min: 'a' })).rejects.toThrow('sorts by numbers');
  await expect(table.tally({ index: 'all', limit: 1 })).rejects.toThrow('but not "limit"');
});
