// Goal: a switch from rules 5 to 6, or to 8 in any block, loses and repeats nothing, at whichever stage it meets a job, a group of
// orders or a bulk batch, and the tables can then be converted.
// Method: start the same work a varying number of blocks before the switch, on a ledger with scripted
// seats. Compare the rows with a sequential model.

import { expect, test } from 'vitest';
import { jobId } from '../../../../protocol/job/job.ts';
import { isClosed } from '../../../../protocol/ledger/epochs/epoch-change.ts';
import { machineStore } from '../../../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { closeEpoch, switchItem } from '../../../support/ledger/rules-switch.ts';
import { smallProgram } from '../../../support/ledger/world.ts';
import { type BatchLine, interpret, type Rows } from '../../../support/tables/model.ts';
import { definedTrie, numberedRows } from '../../../support/tables/trie-model.ts';
import { endOf, TableWorld } from '../../../support/tables/world.ts';

const genesis = { version: 5, epochMs: 20_000, leastBond: 10n };
const deposits: BatchLine[] = [...numberedRows(12, { kind: 'deposit', cents: 100 })];
/** The payments take a second round. */
const batch: BatchLine[] = [...deposits, ...numberedRows(12, { cents: 20, to: 'k0' })];

const modelOf = (batches: readonly BatchLine[][]): Rows =>
  batches.reduce<Rows>(
    (rows, lines) => interpret(rows, { lines, each: null, rounds: 8 })!.rows,
    new Map(),
  );

/** Returns what was under way at the switch. */
function switchAfter(blockCount: number, closingHeight: number): readonly string[] {
  const world = new TableWorld(4, 1, genesis);
  const tables = ['bulk', 'orders'].map((name) => world.create({ name }));
  const [bulk, ordered] = tables as [Uint8Array, Uint8Array];
  while (world.tip.header.height < closingHeight - blockCount) world.step();
  // The second batch waits in the queue, and so does each order that finds a group running.
  const batches = [batch, batch].map((lines) => [0, world.request(bulk, lines)] as const);
  expect(world.step(...batches)).toEqual([null, null]);
  const signed = world.job(smallProgram, { nonce: 1_000n });
  const job = () => world.record(jobId(signed.job))!;
  // The closing block takes no job.
  const jobHeight = closingHeight - 1 - (blockCount % 2);
  const orders: BatchLine[][] = [];
  while (!isClosed(world.tip))
    if (world.tip.header.height + 1 === jobHeight) {
      expect(world.block([{ kind: 'job', signed }]).map(({ code }) => code)).toEqual([]);
    } else {
      expect(world.step([1, world.order(ordered, deposits)])).toEqual([null]);
      orders.push(deposits);
    }

  const [stage, groupStage] = tables.map((table) => world.store.run(table).get()?.stage);
  const { task } = machineStore(new StateCursor(world.tip.map));
  const underWay = [
    job().ended === null && 'job',
    stage && `bulk ${stage.kind === 'computing' ? task(stage.job).get()!.kind : stage.kind}`,
    world.store.queue(bulk).get()?.length && 'queued bulk',
    groupStage && 'group',
    world.orders(ordered).count().get() && 'queued order',
  ].filter((one) => typeof one === 'string');
  expect(world.block([switchItem(world, { version: 6 })])).toEqual([]);
  expect(world.tip.header.version).toBe(6);

  const conversions = tables.map((table) => [0, world.conversion(table)] as const);
  expect(world.step(...conversions)).toEqual([null, null]);
  for (const table of tables) world.settle(table);
  for (const [table, rows] of [
    [bulk, modelOf([batch, batch])],
    [ordered, modelOf(orders)],
  ] as const) {
    expect(new Set(world.records(table).map(endOf))).toEqual(new Set(['done']));
    expect(world.head(table).root).toEqual(definedTrie(rows, null).root);
  }
  expect([job().state, job().rules, world.surplus()]).toEqual(['settled', 5, 0n]);
  return underWay;
}

test('work of each kind and stage ends once, and the tables are then converted', () => {
  const idle = new TableWorld(4, 1, genesis);
  closeEpoch(idle);
  const blockCounts = Array.from({ length: 12 }, (_, at) => 4 + at);
  const met = blockCounts.map((count) => switchAfter(count, idle.tip.header.height));
  expect(met).toContainEqual(expect.arrayContaining(['job', 'queued bulk', 'group']));
  expect(new Set(met.flat())).toEqual(
    new Set([
      'job',
      'bulk gather',
      'bulk step',
      'bulk storing',
      'queued bulk',
      'group',
      'queued order',
    ]),
  );
});

/** Switches a network without epochs to rules 8 so many blocks after its work began. Returns the stages that it met. */
function switchInBlock(version: number, blockCount: number): readonly string[] {
  const world = new TableWorld(4, 1, { version, epochMs: 0 });
  const tables = ['bulk', 'orders'].map((name) => world.create({ name }));
  const [bulk, ordered] = tables as [Uint8Array, Uint8Array];
  const batches = [batch, batch].map((lines) => [0, world.request(bulk, lines)] as const);
  expect(world.step(...batches)).toEqual([null, null]);
  // Rules 4 have no orders.
  const orders = Array.from({ length: version > 4 ? blockCount : 0 }, () => deposits);
  for (let block = 0; block < blockCount; block++)
    if (version > 4) expect(world.step([1, world.order(ordered, deposits)])).toEqual([null]);
    else world.step();
  const cursor = new StateCursor(world.tip.map);
  const met = cursor.open().map((id) => {
    const { kind } = machineStore(cursor).task(id).get()!;
    return `${kind} ${cursor.job(id)!.state}`;
  });

  expect(world.block([switchItem(world, { version: 8 })])).toEqual([]);
  expect(world.tip.header.version).toBe(8);
  expect(world.step([1, world.order(ordered, deposits)])).toEqual([null]);
  const conversions = tables.map((table) => [0, world.conversion(table)] as const);
  expect(world.step(...conversions)).toEqual([null, null]);
  for (const table of tables) world.settle(table);
  for (const [table, rows] of [
    [bulk, modelOf([batch, batch])],
    [ordered, modelOf([...orders, deposits])],
  ] as const) {
    expect(new Set(world.records(table).map(endOf))).toEqual(new Set(['done']));
    expect(world.head(table).root).toEqual(definedTrie(rows, null).root);
  }
  expect(world.surplus()).toBe(0n);
  return met;
}

test.each([4, 5, 6, 7])(
  'work of rules %i ends once if any block switches to rules 8',
  (version) => {
    const met = Array.from({ length: 12 }, (_, count) => switchInBlock(version, count)).flat();
    const kinds = ['gather', 'step', ...(version > 4 ? ['group'] : [])];
    // A certificate can end its job in the block after the one that has ordered it.
    const states = version < 7 ? ['ordered', 'running'] : ['ordered'];
    expect(new Set(met)).toEqual(
      new Set(kinds.flatMap((kind) => states.map((state) => `${kind} ${state}`))),
    );
  },
);
