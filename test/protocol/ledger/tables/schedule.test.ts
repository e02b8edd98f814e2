// Goal: under rules 8, every scheduled call and every finish runs exactly once, and writers never wait for a scan.
// Method: a bare ledger with scripted seats, and a program that counts its runs in rows.
import { describe, expect, test } from 'vitest';
import { sameBytes } from '../../../../protocol/bytes.ts';
import { builtInAddress } from '../../../../protocol/crypto/built-in-addresses.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { stream } from '../../../../protocol/crypto/stream.ts';
import { quickParameters } from '../../../../protocol/ledger/genesis.ts';
import { machineLedger } from '../../../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { isGroup } from '../../../../protocol/ledger/tables/order-store.ts';
import { chargeFailedScan, orderScan } from '../../../../protocol/ledger/tables/scans.ts';
import { balanceNeeded, reviewSchedule } from '../../../../protocol/ledger/tables/schedule.ts';
import {
  addWake,
  firstWakeMs,
  removeWake,
  schedulePlace,
  wakePlace,
  wakeTickMs,
} from '../../../../protocol/ledger/tables/schedule-store.ts';
import { scanPlaceCountMax } from '../../../../protocol/ledger/tables/store.ts';
import type { ScanTask } from '../../../../protocol/ledger/tasks/store.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { emptyMap, mapRoot } from '../../../../protocol/merkle/map.ts';
import { rerunRecord } from '../../../../protocol/receipt/table/rerun.ts';
import { groupLogCodec } from '../../../../protocol/table/encoding/orders.ts';
import { isDueOrder, scheduleWriter } from '../../../../protocol/table/encoding/schedule.ts';
import { runGroup } from '../../../../protocol/table/group.ts';
import { rounds } from '../../../support/effort.ts';
import { scriptedLanes } from '../../../support/ledger/certified-seats.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { linesOf } from '../../../support/tables/model.ts';
import {
  callId,
  scheduleLines,
  schedulingProgram,
  totalsOfHoldings,
} from '../../../support/tables/schedule-program.ts';
import { bankId, endOf, TableWorld } from '../../../support/tables/world.ts';

reachEveryLine('schedule');

const { put, schedule, cancel, scan } = scheduleLines;

function begin({ seats = 4, version = 8, balance = 10n ** 8n } = {}) {
  const world = new TableWorld(seats, 1, { version, parameters: quickParameters });
  world.stepMs = 100;
  world.host.transaction = schedulingProgram;
  const table = world.create({ separator: '/' });
  const cursor = () => new StateCursor(world.tip.map);
  const fund = (tokens: bigint) => world.step([2, { kind: 'transfer', to: table, tokens }]);
  if (balance > 0n) fund(balance);
  const order = (lines: readonly unknown[]) => {
    const terms = { entry: 'transact', fuel: 2n ** 24n, fuelMax: 2n ** 33n } as const;
    const { program } = world.head(table);
    return world.order(table, [], {
      ...terms,
      lines: linesOf(lines),
      budget: 10n ** 6n,
      program: program!,
    });
  };
  const entry = () => schedulePlace(cursor(), table).get();
  const until = (isReached: () => boolean, blocks = 600) => {
    for (let count = 0; !isReached(); count++) {
      if (count === blocks)
        throw new Error(
          `not reached: ${JSON.stringify(entry(), (_, one) => (typeof one === 'bigint' ? `${one}` : one))}`,
        );
      world.step();
    }
  };
  const write = (...lines: readonly unknown[]) => {
    const sent = order(lines);
    expect(world.step([1, sent])).toEqual([null]);
    until(() => world.outcome(1, sent) !== null);
    return world.outcome(1, sent)!;
  };
  const rowsAt = (root: Uint8Array) => world.host.rows(root) as unknown as Map<string, unknown>;
  const rows = () => rowsAt(world.head(table).root);
  const hold = (count: number) => {
    for (let first = 0; first < count; first += 1_000) {
      const some = Array.from({ length: Math.min(1_000, count - first) }, (_, at) => first + at);
      const rowOf = (at: number) => [`h/${at}`, { bank: `${at % 3}`, units: at }] as const;
      write(...[0, 250, 500, 750].map((at) => put(some.slice(at, at + 250).map(rowOf))));
    }
  };
  const drain = () => until(() => entry() === null && world.store.run(table).get() === null);
  const wait = (blocks: number) => {
    for (let count = 0; count < blocks; count++) world.step();
  };
  const nowMs = () => world.tip.header.timeMs;
  const configure = (program: Uint8Array | null = bankId) =>
    world.step([0, { kind: 'configure', table, program, writers: null }]);
  /** Orders the certificates of groups, or those of scans, and no others. */
  const certify = (isScan: boolean) => {
    const job = entry()?.scan?.job;
    const items = scriptedLanes(world)
      .flatMap((lane) => lane.due() ?? [])
      .filter(({ statement }) => isScan === (job !== undefined && sameBytes(statement.job, job)))
      .map((signed) => ({ kind: 'statement', signed }) as const);
    world.block(items, { stepMs: 100 });
    return items.length;
  };
  return {
    world,
    table,
    cursor,
    fund,
    order,
    entry,
    until,
    write,
    rowsAt,
    rows,
    hold,
    drain,
    wait,
    nowMs,
    configure,
    certify,
  };
}

test('each call and each finish runs once, on time, and with the totals of its version', () => {
  for (let seed = 0; seed < rounds(200, 6); seed++) {
    const { below } = stream(hash('dev', 'schedule', seed));
    const t = begin({ seats: 4 + below(4), balance: below(2) === 0 ? 0n : 10n ** 8n });
    const { world, table } = t;
    t.hold(below(2) * 1_200 + below(50));
    const calls = new Map<string, { atMs: number; again: number }>();
    const cancels: [name: string, order: ReturnType<typeof t.order>][] = [];
    const scans: string[] = [];
    for (let step = 0; step < 40; step++) {
      const name = `n${step}`;
      const kind = below(10);
      if (kind < 4) calls.set(name, { atMs: t.nowMs() + below(2_000) - 200, again: below(3) });
      if (kind === 4) scans.push(name);
      const [target, { atMs = 0 } = {}] =
        [...calls].filter(([, one]) => one.again === 0)[below(4)] ?? [];
      const lines = [
        ...(kind < 4
          ? [schedule(calls.get(name)!.atMs, { name, again: calls.get(name)!.again })]
          : []),
        ...(kind === 4 ? [scan(name)] : []),
        ...(kind === 5 && target ? [cancel(atMs, target)] : []),
        put([[`h/${below(60)}`, { bank: 'late', units: step }]]),
      ];
      const order = t.order(lines);
      if (kind === 5 && target) cancels.push([target, order]);
      expect(world.step([1, order])).toEqual([null]);
      if (kind === 6) t.configure();
      if (kind === 7) t.fund(10n ** BigInt(below(7)));
      expect(world.surplus()).toBe(0n);
    }
    t.fund(10n ** 8n);
    t.drain();
    const rows = t.rows();
    const canceled = cancels.filter(([, order]) => {
      const { log, place } = world.outcome(1, order)!;
      const outcomes = groupLogCodec.decode(world.host.get(log!.cid)).outcomes![place]!;
      return new TextDecoder().decode(outcomes).startsWith('["done",true]');
    });
    for (const [name, { atMs, again }] of calls) {
      const isCanceled = canceled.some(([target]) => target === name);
      expect(rows.get(`ran:${name}`), name).toBe(isCanceled ? undefined : 1 + again);
      if (!isCanceled) expect(rows.get(`time:${name}`)).toBeGreaterThanOrEqual(atMs);
    }
    const records = world.records(table);
    for (const name of scans) {
      const { version, totals } = rows.get(`result:${name}`) as { version: number; totals: object };
      const { root } = records.find((record) => record.version === version)!;
      expect([rows.get(`ran:${name}`), totals]).toEqual([1, totalsOfHoldings(t.rowsAt(root))]);
    }
    expect([...rows.keys()].filter((key) => key[0] === '_' || key === 'ignored')).toEqual([]);
    expect([world.surplus(), firstWakeMs(t.cursor())]).toEqual([0n, null]);
    for (const record of records.filter(isGroup).slice(-12)) {
      const rerun = rerunRecord({ table, record }, world.host.get(record.batch!.cid));
      expect(world.host.run(rerun).value).toBe(true);
    }
  }
});

describe('a scheduled call', () => {
  test('runs in the first tick after its time, and its order names its real lines', () => {
    const t = begin();
    const atMs = t.nowMs() + 5_000;
    t.write(schedule(atMs, { name: 'a' }));
    expect(firstWakeMs(t.cursor())).toBe(256 * Math.ceil(atMs / 256));
    t.until(() => t.entry()!.tag !== null);
    const tag = t.entry()!.tag!;
    expect([t.entry()!.tick, firstWakeMs(t.cursor())]).toEqual([null, null]);
    t.drain();
    expect(t.rows().get('time:a')).toBeLessThan(atMs + 256 + 100);
    const log = groupLogCodec.decode(t.world.host.get(t.world.records(t.table).at(-1)!.batch!.cid));
    const [order] = log.orders;
    const ended = t.world.orders(t.table).order({ writer: order!.writer, tag }).existing();
    expect(order!.lines).toEqual(linesOf([['count', { name: 'a', scheduled: callId(atMs, 'a') }]]));
    expect(ended.kind === 'ended' && ended.record.batch!.cid).toEqual(blobCid(order!.lines));
  });

  test('keeps its position in a tick when its table is checked again', () => {
    const t = begin();
    t.write(schedule(t.nowMs() + 5_000, { name: 'a' }));
    const ledger = machineLedger(t.cursor(), t.world.tip.header, t.world.nextRules());
    const { tick } = t.entry()!;
    const other = hash('dev', 'other table');
    addWake(ledger.cursor, other, tick!);
    reviewSchedule(ledger, t.table);
    expect(wakePlace(ledger.cursor, tick!).get()).toEqual(other);
  });

  test('that is due at the very time of its group runs, and the order reports its net changes', () => {
    const t = begin();
    t.write(schedule(1, { name: 'a', again: 2 }));
    t.drain();
    const log = groupLogCodec.decode(t.world.host.get(t.world.records(t.table).at(-1)!.batch!.cid));
    const changesAt = (timeMs: number) => {
      const changes: string[][] = [];
      const moved = { ...log, terms: { ...log.terms, timeMs } };
      t.world.host.run(runGroup(moved, undefined, (_, ...change) => void changes.push(change)));
      return changes.filter(([key]) => key === 'ran:a');
    };
    expect([changesAt(0), changesAt(1)]).toEqual([[], [['ran:a', 'null', '3']]]);
  });

  test('is found after a jump of chain time', () => {
    const t = begin();
    t.write(schedule(t.nowMs() + 86_400_000, { name: 'a' }), schedule(2 ** 50, { name: 'b' }));
    t.wait(5);
    expect(t.rows().get('ran:a')).toBeUndefined();
    t.world.block([], { stepMs: 2 * 86_400_000 });
    t.wait(10);
    expect([t.rows().get('ran:a'), t.rows().get('ran:b')]).toEqual([1, undefined]);
  });

  test('that fails leaves a record, and does not hold up the next', () => {
    const t = begin();
    const malformed = ['plan', { rows: [['_schedule/0', 'no call']] }];
    const ends = [
      schedule(1, { name: 'a', end: 'trap' }),
      schedule(2, { name: 'b', end: 'refuse' }),
    ];
    t.write(malformed, ...ends, schedule(3, { name: 'c' }));
    t.drain();
    const rows = t.rows();
    expect([...rows.keys()].filter((key) => key[0] === '_')).toHaveLength(3);
    expect(rows.get('_failed/0')).toMatchObject({
      key: '$schedule',
      cause: 'invalid',
      reason: 'the row is not a call, or is too long',
    });
    expect(rows.get(`_failed/${callId(1, 'a')}`)).toMatchObject({ key: 'count', cause: 'trapped' });
    expect(rows.get(`_failed/${callId(2, 'b')}`)).toEqual({
      key: 'count',
      message: { name: 'b', end: 'refuse', scheduled: callId(2, 'b') },
      cause: 'refused',
      reason: 'refused',
    });
    expect(rows.get('ran:c')).toBe(1);
  });

  test('waits for tokens, and then runs', () => {
    const t = begin({ balance: 0n });
    t.write(schedule(0, { name: 'a' }), scan('s'));
    t.wait(20);
    expect([t.rows().get('ran:a'), firstWakeMs(t.cursor())]).toEqual([undefined, null]);
    t.fund(10n ** 6n);
    t.drain();
    expect([t.rows().get('ran:a'), t.rows().get('ran:s'), t.world.surplus()]).toEqual([1, 1, 0n]);
    expect(t.cursor().tokens(t.table)).toBeLessThan(10n ** 6n);
  });

  test('runs again if its group fails, after a longer pause each time', () => {
    const t = begin();
    t.write(schedule(t.nowMs() + 1_000, { name: 'a' }));
    const { forge } = t.world;
    t.world.forge = () => Uint8Array.of(0);
    t.until(() => t.entry()!.failedOrders === 2);
    expect(t.entry()!.pausedUntilMs).toBe(t.nowMs() + 4_000);
    t.world.forge = forge;
    t.drain();
    expect([t.rows().get('ran:a'), t.world.surplus()]).toEqual([1, 0n]);
  });

  test('runs although an owner has canceled its order', () => {
    const t = begin();
    t.write(schedule(t.nowMs() + 1_000, { name: 'a' }));
    t.until(() => t.entry()!.tag !== null);
    const order = { table: t.table, writer: scheduleWriter, tag: t.entry()!.tag! };
    expect(t.world.step([0, { kind: 'cancel', ...order }])).toEqual([null]);
    t.until(() => t.entry()?.failedOrders === 1);
    t.drain();
    expect([...t.rows().keys()].filter((key) => key.startsWith('_'))).toEqual([]);
    expect(t.world.surplus()).toBe(0n);
  });

  test('waits while the table has no program', () => {
    const t = begin();
    t.write(schedule(t.nowMs() + 1_000, { name: 'a' }));
    t.configure(null);
    t.wait(20);
    expect(t.rows().get('ran:a')).toBeUndefined();
    t.configure();
    t.drain();
    expect(t.rows().get('ran:a')).toBe(1);
  });

  test('of a backlog shares the table with writers', () => {
    const t = begin({ balance: 0n });
    for (const part of [0, 1, 2])
      t.write(...Array.from({ length: 300 }, (_, at) => schedule(at, { name: `${part}-${at}` })));
    t.fund(10n ** 8n);
    const { record } = t.write(put([['a', 1]]));
    const ranCount = () => [...t.rows().keys()].filter((key) => key.startsWith('ran:')).length;
    expect([endOf(record), ranCount() < 450]).toEqual(['done', true]);
    t.drain();
    expect(ranCount()).toBe(900);
    const logs = t.world
      .records(t.table)
      .map(({ batch }) => groupLogCodec.decode(t.world.host.get(batch!.cid)));
    const times = logs
      .filter(({ orders }) => orders.some(isDueOrder))
      .map(({ terms }) => terms.timeMs);
    expect(times.length).toBeGreaterThan(3);
    // Each group takes a block, and the pause is as long.
    for (const [at, timeMs] of times.slice(1).entries())
      expect(timeMs - times[at]!).toBeGreaterThanOrEqual(200);
  });
});

describe('the rows of a schedule are ordinary rows', () => {
  const [, message] = schedule(0, { name: 'a' });

  test.each([
    ['plan', 1],
    ['put', undefined],
  ])('unless a call says otherwise: %s', (key, ran) => {
    const t = begin();
    t.write([key, message]);
    t.wait(10);
    expect(t.rows().get('ran:a')).toBe(ran);
  });

  test('under rules 7, where that line is invalid', () => {
    const t = begin({ version: 7 });
    expect(t.write(['plan', message], ['put', message]).record.refused).toBe(1);
    t.wait(10);
    expect([t.rows().size, t.entry()]).toEqual([1, null]);
  });
});

describe('a scan', () => {
  function running(seats = 4) {
    const t = begin({ seats });
    t.hold(3_000);
    const before = totalsOfHoldings(t.rows());
    t.write(scan('s'));
    const resultOf = () => t.rows().get('result:s') as { totals?: object; failure?: object };
    return { ...t, before, resultOf };
  }

  test('runs in several lanes, while groups go on', () => {
    const t = running(6);
    const order = t.order([put([['h/0', { bank: '0', units: 7 }]])]);
    t.world.block([t.world.signed(t.world.keys.account(1), { kind: 'table', change: order })], {
      stepMs: 100,
    });
    for (let block = 0; block < 3; block++) t.certify(false);
    expect([endOf(t.world.outcome(1, order)!.record), t.entry()!.scan!.result]).toEqual([
      'done',
      null,
    ]);
    const { job } = t.entry()!.scan!;
    expect(t.cursor().job(job)).toMatchObject({ tier: 'scan', submitter: t.table });
    expect(t.certify(true)).toBe(3);
    t.drain();
    expect(t.resultOf().totals).toEqual(t.before);
    expect(t.resultOf().totals).not.toEqual(totalsOfHoldings(t.rows()));
  });

  test('and the groups beside it each have a tenth of the loss of a height', () => {
    const exponentOf = (lines: readonly unknown[]) => {
      const t = begin();
      t.write(...lines);
      t.world.block(
        [t.world.signed(t.world.keys.account(1), { kind: 'table', change: t.order([put([])]) })],
        { stepMs: 100 },
      );
      return t
        .cursor()
        .open()
        .map((id) => t.cursor().job(id)!.lossExponent);
    };
    const [alone] = exponentOf([put([])]);
    expect(exponentOf([scan('s')])).toEqual([alone! + 1, alone! + 1]);
  });

  test.each(['configure', 'edit'])('starts again after %s', (change) => {
    const t = running();
    const first = t.entry()!.scan!;
    const edit = t.world.request(t.table, [['h/0', { bank: 'new', units: 1 }]], { isEdit: true });
    const action =
      change === 'edit'
        ? edit
        : ({ kind: 'configure', table: t.table, program: bankId, writers: null } as const);
    t.world.block([t.world.signed(t.world.keys.account(0), { kind: 'table', change: action })], {
      stepMs: 100,
    });
    t.drain();
    expect(t.rows().get('result:s')).toMatchObject({ totals: totalsOfHoldings(t.rows()) });
    expect((t.rows().get('result:s') as { version: number }).version).toBeGreaterThan(
      first.version,
    );
    expect(t.rows().get('ran:s')).toBe(1);
  });

  test('takes no place from groups, however often it is dropped and started again', () => {
    const t = begin();
    const { world, table } = t;
    t.write(scan('s'));
    const send = (account: number, change: object) => {
      const action = { kind: 'table', change } as Parameters<typeof world.signed>[1];
      expect(
        world.block([world.signed(world.keys.account(account), action)], { stepMs: 100 }),
      ).toEqual([]);
    };
    /** No scan gets a certificate. */
    const certifyGroups = () => {
      const items = scriptedLanes(world)
        .flatMap((lane) => lane.due() ?? [])
        .filter(({ statement }) => t.cursor().job(statement.job)!.tier !== 'scan');
      world.block(
        items.map((signed) => ({ kind: 'statement', signed })),
        { stepMs: 100 },
      );
    };
    const isFull = () => {
      const places = world.store.scanPlaces().get();
      return places?.taken === scanPlaceCountMax && places.tail > places.head;
    };
    for (let count = 0; count < 2 * scanPlaceCountMax && !isFull(); count++) {
      send(0, { kind: 'configure', table, program: bankId, writers: null });
      certifyGroups();
    }
    expect([isFull(), world.store.places().get()]).toEqual([true, null]);
    const order = t.order([put([['h/0', { bank: '0', units: 7 }]])]);
    send(1, order);
    certifyGroups();
    expect(endOf(world.outcome(1, order)!.record)).toBe('done');
    // The world has not counted what `send` has burned.
    const surplus = world.surplus();
    t.drain();
    expect(t.rows().get('result:s')).toHaveProperty('totals');
    expect([world.store.scanPlaces().get(), world.surplus()]).toEqual([null, surplus]);
  });

  /** A copy of the ledger of a running scan, with the scan's task and job. */
  function opened(t: ReturnType<typeof begin>) {
    const { job } = t.entry()!.scan!;
    for (let block = 0; block < 3; block++) t.world.block([], { stepMs: 100 });
    const ledger = machineLedger(t.cursor(), t.world.tip.header, t.world.nextRules());
    return { ledger, task: ledger.task(job).get() as ScanTask, record: t.cursor().job(job)! };
  }

  test.each(['dropped', 'unpaid'])('that is %s while it waits for a place has no job', (cause) => {
    const t = running();
    const { ledger, task, record } = opened(t);
    const place = schedulePlace(ledger.cursor, t.table);
    if (cause === 'dropped') place.set({ ...place.existing(), scan: null });
    else ledger.credit(t.table, record.escrow - 1n - ledger.cursor.tokens(t.table));
    // Only a job that is ordered needs the block.
    orderScan(ledger, null as never, task);
    expect([ledger.task(t.entry()!.scan!.job).get(), place.get()?.scan ?? null]).toEqual([
      null,
      null,
    ]);
    expect(ledger.cursor.events.map(({ kind }) => kind)).not.toContain('scan-job');
  });

  test.each([
    ['JOB_OUT_OF_TIME', true],
    ['INPUT_UNAVAILABLE', false],
  ])('whose job ends with %s is charged: %s', (reason, isCharged) => {
    const t = running();
    const { ledger, task, record } = opened(t);
    chargeFailedScan(ledger, task, { ...record, reason, lanes: [{ claim: null } as never] });
    expect(ledger.cursor.tokens(t.table) < t.cursor().tokens(t.table)).toBe(isCharged);
  });

  test('that is canceled has no finish', () => {
    const t = running();
    const order = t.order([['cancel', { row: '_scans/s' }]]);
    t.world.block([t.world.signed(t.world.keys.account(1), { kind: 'table', change: order })], {
      stepMs: 100,
    });
    t.drain();
    expect(t.rows().get('ran:s')).toBeUndefined();
  });

  test('whose request is replaced gives its totals to no other', () => {
    const t = running();
    const order = t.order([scan('s', [['i/', 'i/', null]])]);
    t.world.block([t.world.signed(t.world.keys.account(1), { kind: 'table', change: order })], {
      stepMs: 100,
    });
    t.drain();
    expect([t.rows().get('ran:s'), t.resultOf().totals]).toEqual([1, {}]);
  });

  test.each([192, 193])('with an id of %i bytes writes no key that is too long', (length) => {
    const t = begin();
    const request = { key: 'sum', message: { name: 's', end: 'refuse' }, ranges: [] };
    t.write(['plan', { rows: [[`_scans/${'s'.repeat(length)}`, request]] }]);
    t.drain();
    expect([...t.rows().keys()].map((key) => key.length)).toEqual(length === 192 ? [200] : []);
  });

  test('whose job fails three times ends, and lets the next one run', () => {
    const t = begin();
    t.write(scan('s'), scan('t'));
    const jobs = new Set<string>();
    for (let block = 0; t.rows().get('ran:s') === undefined; block++) {
      expect(block).toBeLessThan(2_000);
      const running = t.entry()!.scan;
      if (running !== null) jobs.add(`${running.job}`);
      if (t.certify(false) === 0 && t.world.store.run(t.table).get() === null)
        t.world.block([], { stepMs: t.world.genesis.parameters.stepMaxMs });
    }
    t.drain();
    expect(jobs.size).toBe(3);
    expect(t.rows().get('result:s')).toMatchObject({
      failure: { cause: 'unavailable', reason: 'JOB_OUT_OF_TIME' },
    });
    expect([t.rows().get('result:t'), t.world.surplus()]).toMatchObject([{ totals: {} }, 0n]);
  });

  test.each([
    ['expires', true],
    ['settles', false],
  ])('whose job %s costs its declared fuel only without a result', (_, expires) => {
    const t = begin();
    t.write(scan('s'));
    const { job } = t.entry()!.scan!;
    const burned = () => t.cursor().tokens(builtInAddress('null'));
    t.until(() => t.cursor().job(job) !== null);
    const { escrow } = t.cursor().job(job)!;
    const before = burned();
    for (let block = 0; t.cursor().job(job)!.ended === null; block++) {
      expect(block).toBeLessThan(500);
      if (expires) t.world.block([], { stepMs: t.world.genesis.parameters.stepMaxMs });
      else t.certify(true);
    }
    // The escrow is for four seats, and a lane has two. The rest is the fee of the next due order.
    const charge = expires ? escrow / 2n : 0n;
    expect(burned() - before - charge).toBeOneOf([0n, 4n]);
    expect([escrow > 1_000n, t.world.surplus()]).toEqual([true, 0n]);
  });

  test('that is dropped leaves the balance to a smaller one, which was requested meanwhile', () => {
    const t = begin({ balance: 0n });
    const { world } = t;
    t.hold(1_000);
    t.write(scan('s'));
    const ledger = machineLedger(t.cursor(), world.tip.header, world.nextRules());
    t.fund(balanceNeeded(ledger, t.table, t.entry()!).scan!);
    t.until(() => t.entry()!.scan !== null);
    const change = t.order([['cancel', { row: '_scans/s' }], scan('small', [])]);
    world.block([world.signed(world.keys.account(1), { kind: 'table', change })], { stepMs: 100 });
    for (let block = 0; t.entry()!.failedScans === 0; block++) {
      expect(block).toBeLessThan(1_000);
      if (t.certify(false) === 0) world.block([], { stepMs: world.genesis.parameters.stepMaxMs });
    }
    t.drain();
    expect([t.rows().get('ran:s'), t.rows().get('ran:small')]).toEqual([undefined, 1]);
  });

  test('cannot be imitated by a scheduled call', () => {
    const t = begin();
    const message = { name: 's', scanned: { totals: {} } };
    t.write(['plan', { rows: [['_schedule/1', { key: 'sum', message }]] }]);
    t.drain();
    const [order] = groupLogCodec.decode(
      t.world.host.get(t.world.records(t.table).at(-1)!.batch!.cid),
    ).orders;
    expect(order!.lines).toEqual(linesOf([['sum', { ...message, scheduled: '1' }]]));
  });

  test('of a table that is deleted ends, and the owner gets the balance', () => {
    const t = running();
    const tokensOf = () => t.cursor().tokens(t.world.address(0));
    const before = tokensOf();
    expect(t.world.step([0, { kind: 'delete', table: t.table }])).toEqual([null]);
    t.wait(10);
    expect([t.entry(), t.cursor().tokens(t.table), t.world.surplus()]).toEqual([null, 0n, 0n]);
    expect(tokensOf() - before).toBeGreaterThan(99n * 10n ** 6n);
  });
});

test('any number of tables can wait for one tick, and leave it in any order without a trace', () => {
  const { below } = stream(hash('dev', 'wakes', 1));
  const cursor = new StateCursor(emptyMap);
  const tables = Array.from({ length: 900 }, (_, at) => hash('dev', 'table', at));
  const ticks = new Map<Uint8Array, number>();
  for (let step = 0; step < 4_000; step++) {
    const table = tables[below(tables.length)]!;
    removeWake(cursor, table, ticks.get(table) ?? 0);
    ticks.delete(table);
    if (below(5) === 0) continue;
    ticks.set(table, below(4) === 0 ? 2 ** 30 + below(300) : 7);
    addWake(cursor, table, ticks.get(table)!);
  }
  expect([...ticks.values()].filter((tick) => tick === 7).length).toBeGreaterThan(256);
  while (ticks.size > 0) {
    const tick = firstWakeMs(cursor)! / wakeTickMs;
    const table = wakePlace(cursor, tick).existing();
    expect([tick, ticks.get(table)]).toEqual([Math.min(...ticks.values()), tick]);
    removeWake(cursor, table, tick);
    ticks.delete(table);
  }
  expect(mapRoot(cursor.finish())).toEqual(mapRoot(emptyMap));
});
