// Goal: a journal's entry has the proof of a due order, and indexes the calls that the order has really run.
// Method: the groups of a bare ledger under rules 8, whose state has only the placeholder line of a due order.
import { expect, test } from 'vitest';
import {
  callsOf,
  lacksOrders,
  withOwnOrders,
} from '../../../../../node/validator/tables/journal/entries.ts';
import { groupLogCodec } from '../../../../../protocol/table/encoding/orders.ts';
import { isDueOrder } from '../../../../../protocol/table/encoding/schedule.ts';
import { linesOf } from '../../../../support/tables/model.ts';
import { scheduleLines, schedulingProgram } from '../../../../support/tables/schedule-program.ts';
import { TableWorld } from '../../../../support/tables/world.ts';

test('the entry of a group with a due order is complete', async () => {
  const world = new TableWorld(4, 1, { version: 8 });
  world.host.transaction = schedulingProgram;
  const table = world.create({ separator: '/' });
  const messages = [
    { name: 'a', id: 'first' },
    { name: 'b', id: 'second', end: 'refuse' },
  ] as const;
  const lines = linesOf(messages.map((message) => scheduleLines.schedule(0, message)));
  const terms = { entry: 'transact', fuel: 2n ** 24n, fuelMax: 2n ** 30n, lines } as const;
  world.step([2, { kind: 'transfer', to: table, tokens: 10n ** 8n }]);
  world.step([1, world.order(table, [], terms)]);
  for (let count = 0; count < 20; count++) world.step();
  const record = world.records(table).find(({ number }) => number === 1)!;
  const log = groupLogCodec.decode(world.host.get(record.batch!.cid));
  expect(log.orders.map(isDueOrder)).toEqual([true]);
  const known = { record, receipt: new Uint8Array(), entries: [], map: world.tip.map };
  const proved = await withOwnOrders({} as never, table, known, log);
  expect([known, proved].map(lacksOrders)).toEqual([true, false]);
  expect(await callsOf(log)).toEqual([
    { id: 'first', end: 'applied' },
    { id: 'second', end: 'refused' },
  ]);
});
