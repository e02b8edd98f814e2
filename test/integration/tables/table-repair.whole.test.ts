// Goal: lost and damaged pages come back without help, and from an export if no copy is left.
// Method: four real processes whose page files are deleted or overwritten. While they repair, the test
// only looks at their disks and metrics, because reading a page would itself reveal the damage.
import { appendFileSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { tableEndpoints } from '../../../node/client/tables/endpoints.ts';
import { openTables, type TableAccount } from '../../../node/client/tables/tables.ts';
import { hex } from '../../../protocol/bytes.ts';
import { anwansi, documentOf, newPlace } from '../../support/cli/anwansi-process.ts';
import { all } from '../../support/nodes/client-answers.ts';
import { type Fleet, startFleet } from '../../support/nodes/process-network.ts';

const seats = [0, 1, 2, 3];
const polling = { timeout: 90_000, interval: 200 };
const rows = Array.from({ length: 640 }, (_, at) => ({
  key: `k\u0085${at}`,
  value: { text: 'é'.repeat(500), 10: at / 8, 9: null },
}));
const place = newPlace();
let fleet: Fleet;
let tables: TableAccount;
let pages: readonly Buffer[];

const folder = (seat: number, name: string): string => join(fleet.machines[seat]!.directory, name);
const pageFiles = (seat: number): string[] => globSync(folder(seat, 'tables/pages/*'));
const deletePages = (seat: number): void =>
  rmSync(folder(seat, 'tables/pages'), { recursive: true, force: true });
const command = (verb: string, ...words: string[]) =>
  anwansi(['table', verb, hex(tables.address('t')), ...words, '--api', fleet.client(0).url], {
    place,
  });

function fewestCopies(): number {
  const disks = seats.map((seat) => Buffer.concat(pageFiles(seat).map((one) => readFileSync(one))));
  return Math.min(...pages.map((page) => disks.filter((disk) => disk.includes(page)).length));
}

async function metric(seat: number, name: string): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${fleet.machines[seat]!.ports.metrics}/metrics`);
  return Number(new RegExp(`^anwansi_table_${name} (.*)$`, 'm').exec(await response.text())![1]);
}

async function untilHealthy(): Promise<void> {
  await expect.poll(fewestCopies, polling).toBeGreaterThanOrEqual(3);
  for (const name of ['pages_underreplicated', 'pages_unavailable', 'pages_handing_over'])
    await expect.poll(() => metric(0, name), polling).toBe(0);
}

beforeAll(async () => {
  fleet = await startFleet(4, { started: [] });
  for (const { paths } of fleet.machines)
    appendFileSync(paths.config, '\n[blobs]\npage_scrub_seconds = 1\n');
  await Promise.all(seats.map(fleet.start));
  tables = await openTables({ node: fleet.client(0) });
  const { version, pages: length } = await tables.create('t', { rows, tableFormat: 1 });
  const { page } = tableEndpoints(fleet.client(0));
  pages = await Promise.all(
    Array.from({ length }, async (_, index) =>
      Buffer.from(await page(tables.address('t'), version, index)),
    ),
  );
  expect((await command('export', '--out', 't.jsonl')).exitCode).toBe(0);
  const isHeld = async () => (await tables.holdings('t')).every(({ due, held }) => held === due);
  await vi.waitUntil(isHeld, polling);
});
afterAll(() => fleet?.remove().finally(place.remove));

test("all copies return after one holder's pages are deleted and another's damaged", async () => {
  deletePages(1);
  for (const file of pageFiles(2)) {
    const damaged = readFileSync(file).map((byte, at) => (at % 5_000 === 0 ? byte ^ 1 : byte));
    writeFileSync(file, damaged, { flag: 'r+' });
  }
  expect(fewestCopies()).toBeLessThan(3);
  await untilHealthy();
  const damaged = await Promise.all(seats.map((seat) => metric(seat, 'pages_damaged_total')));
  expect(damaged.map(Math.sign)).toEqual([0, 1, 1, 0]);
  await expect.poll(() => metric(2, 'scrub_timestamp_seconds'), polling).toBeGreaterThan(0);
});

test('pages that all holders lost are reported, and only matching rows restore them', async () => {
  // A repair that is still running could bring a page back.
  await expect
    .poll(() => {
      seats.forEach(deletePages);
      return metric(0, 'pages_unavailable');
    }, polling)
    .toBe(pages.length);
  await expect(
    tables.restore('t', rows.with(0, { ...rows[0]!, value: rows[1]!.value })),
  ).rejects.toMatchObject({
    code: 'TABLE_PAGES_LOST',
  });
  expect(fewestCopies()).toBe(0);
  const printed = documentOf(await command('restore', 't.jsonl', '--json'));
  expect(printed).toMatchObject({ data: { restored: 1, available: pages.length - 1 } });
  await untilHealthy();
});

test('an export also restores the list of pages', async () => {
  await fleet.stop();
  for (const seat of seats)
    for (const name of ['tables', 'blobs']) rmSync(folder(seat, name), { recursive: true });
  await Promise.all(seats.map(fleet.start));
  await expect.poll(() => metric(0, 'pages_unavailable'), polling).toBe(pages.length);
  await expect(tables.restore('t', rows.slice(1))).rejects.toThrow('the list of pages is lost');
  const { restoreList } = tableEndpoints(fleet.client(0));
  expect(await restoreList(tables.address('t'), 1, pages[0]!)).toEqual({ state: 'lost' });
  expect(await tables.restore('t', rows)).toMatchObject({ restored: pages.length });
  await untilHealthy();
  await fleet.kill(0);
  const reader = await openTables({ node: fleet.client(3) });
  expect(await all(await reader.rows('t'))).toHaveLength(rows.length);
});
