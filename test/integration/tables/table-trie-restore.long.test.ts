// Goal: an export restores a table of format 2 after every holder has lost some or all of its rows.
// Method: four real processes, which are stopped while their files are damaged or deleted.
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { tableEndpoints } from '../../../node/client/tables/endpoints.ts';
import { openTables, type TableAccount } from '../../../node/client/tables/tables.ts';
import { all } from '../../support/nodes/client-answers.ts';
import { type Fleet, startFleet } from '../../support/nodes/process-network.ts';

const seats = [0, 1, 2, 3];
const polling = { timeout: 150_000, interval: 500 };
// The partition `big` has several pages.
const rows = Array.from({ length: 400 }, (_, at) => ({
  key: at < 394 ? `big/${at}` : `k${at}`,
  value: { text: `row ${at}.`.padEnd(500, 'x') },
}));
let fleet: Fleet;
let tables: TableAccount;

async function untilHeld(): Promise<void> {
  const isHeld = async () => (await tables.holdings('t')).every(({ due, held }) => held === due);
  await vi.waitUntil(isHeld, polling);
}

async function whileStopped(change: (directory: string) => void): Promise<void> {
  await fleet.stop();
  for (const seat of seats) change(fleet.machines[seat]!.directory);
  await Promise.all(seats.map(fleet.start));
}

const readAt = async (seat: number) =>
  all(await (await openTables({ node: fleet.client(seat) })).rows('t'));
const withOther = (at: number) => rows.with(at, { ...rows[at]!, value: { text: 'other' } });
const lost = { code: 'TABLE_PAGES_LOST' };

beforeAll(async () => {
  fleet = await startFleet(4);
  tables = await openTables({ node: fleet.client(0) });
  await tables.create('t', { rows, separator: '/' });
  await untilHeld();
  // Until the patch is released, the holders could rebuild their rows from it.
  await tables.apply('t', { isEdit: true, messages: [{ key: 'none', message: null }] });
  await untilHeld();
});
afterAll(() => fleet?.remove());

test('nothing is stored while the rows are available, or from a witness that is wrong', async () => {
  expect(await tables.restore('t', rows)).toMatchObject({ restored: 0 });
  expect(await tables.restore('t', [])).toMatchObject({ restored: 0 });
  const { restoreWitness } = tableEndpoints(fleet.client(0));
  expect(await restoreWitness(tables.address('t'), 1, Uint8Array.of(1))).toEqual({ state: 'lost' });
});

test('a damaged page is restored from an export in which only that page need match', async () => {
  await whileStopped((directory) => {
    for (const file of globSync(join(directory, '{tables,blobs}/**'), { withFileTypes: true })) {
      if (!file.isFile()) continue;
      const name = join(file.parentPath, file.name);
      writeFileSync(name, readFileSync(name, 'latin1').replaceAll('row 7.', 'ROW 7.'), 'latin1');
    }
  });
  await expect(readAt(1)).rejects.toMatchObject({ code: 'API_TABLE_UNAVAILABLE' });
  await expect(tables.restore('t', withOther(7))).rejects.toMatchObject(lost);
  expect(await tables.restore('t', withOther(300))).toMatchObject({ restored: 1 });
  expect(await tables.restore('t', rows)).toMatchObject({ restored: 0 });
  await untilHeld();
  expect(await readAt(2)).toHaveLength(rows.length);
});

test('an export of the same version restores a table of which nothing is left', async () => {
  await whileStopped((directory) => {
    for (const name of ['tables', 'blobs']) rmSync(join(directory, name), { recursive: true });
  });
  await expect(tables.restore('t', rows.slice(1))).rejects.toMatchObject(lost);
  const { restored, available } = await tables.restore('t', [...withOther(1), ...rows]);
  expect([restored > 6, available]).toEqual([true, 0]);
  await untilHeld();
  await fleet.kill(0);
  expect(await readAt(3)).toHaveLength(rows.length);
});
