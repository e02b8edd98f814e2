// Goal: a built program schedules and scans like its source, and only a program that uses these features has their code.
// Method: the serial model of schedule.test.ts on the built program, its fuel, and the text of its script.

import fc from 'fast-check';
import { expect, test } from 'vitest';
import { budgets } from '../../support/budgets.ts';
import {
  agendaActions,
  agendaStartMs,
  checkAgenda,
  openAgenda,
} from '../../support/definition/agenda-model.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import stock from '../../support/definition/stock.ts';
import { memoryTable as plainTable } from '../../support/tables/memory-table.ts';

const program = await buildDefinition('agenda.ts');

test('the built program behaves like the serial model', async () => {
  const actions = fc.sample(agendaActions, 3).flat();
  expect(await checkAgenda(await openAgenda(program), 300, actions)).toBeGreaterThan(3);
});

test.each([
  [8, '/', 'done'],
  [8, ':', 'threw'],
  [7, '/', 'threw'],
  [6, '/', 'threw'],
])(
  'under rules %i with the separator %s, scheduling has the outcome %s',
  async (rules, separator, end) => {
    const table = await plainTable(program, new Map(), separator, { rules });
    const input = { calls: [{ name: 'who', input: null }] };
    const [cause, reason] = await table.send({ key: 'plan', message: { input } });
    expect([cause, `${reason}`.includes('needs rules 8')]).toEqual([end, end === 'threw']);
  },
);

test('a slice takes little fuel for each row', async () => {
  const rows = Array.from({ length: 200 }, (_, at) => ({
    id: ['a', at] as [string, number],
    value: { bank: 'north', units: at },
  }));
  const table = await openAgenda(program);
  await table.load(rows);
  table.$holdScans();
  await table.plan({ calls: [{ name: 'sum', input: 'a' }] });
  await table.$schedule.list();
  const fuel = Number(table.$fuel()) / rows.length;
  expect(fuel).toBeLessThan(budgets.fuelPerScannedRow);
  expect(fuel, 'the last call is the slice').toBeGreaterThan(budgets.fuelPerScannedRow / 2);
});

test('a program without these features lacks their code, but runs the calls of an earlier one', async () => {
  const plain = await buildDefinition('stock.ts');
  const hasCode = (bytes: Uint8Array) => Buffer.from(bytes).includes('cancel takes an id');
  expect([hasCode(program), hasCode(plain)]).toEqual([true, false]);
  const table = await openAgenda(program);
  const atMs = agendaStartMs + 1;
  const [id] = await table.plan({
    calls: [
      { name: 'who', input: null, atMs },
      { name: 'ping', input: null, atMs },
    ],
  });
  const next = await table.$install(stock, plain);
  table.$clock.timeMs = atMs;
  expect((await next.$schedule.failures()).calls).toMatchObject([{ id }]);
  await next.$schedule.dismiss(id!);
  expect((await next.$schedule.list()).calls).toEqual([]);
  expect((await next.$schedule.failures()).calls).toEqual([]);
});
