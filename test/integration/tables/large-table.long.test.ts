// Goal: a ledger of 300,000 accounts and its mirrors stay right through kills and damaged pages, and
// thousands of payments keep a validator within the manual's memory plan, and leak no open files.
// Method: four validator processes, and mirrors in SQLite and PostgreSQL. The tests share the network, and
// each compares all rows with the payments so far.
// Needs: postgres
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Started } from '../../support/cli/anwansi-process.ts';
import { isLong, rounds } from '../../support/effort.ts';
import { founders } from '../../support/nodes/consortium.ts';
import { newLedgerNetwork, table, timed } from '../../support/tables/ledger-network.ts';
import { newPayments } from '../../support/tables/payments.ts';
import { lacksPostgres, startPostgres } from '../../support/tables/postgres.ts';
import { until } from '../../support/until.ts';

const periodCount = 6;
const transfersPerPeriod = rounds(1_000, 100);
/** The plan of docs/operating/deployment.md. Caches and leases are still filling when the test ends. */
const liveBytesMax = 200e6 + 90e6;
/** Sockets and database files come and go. A leak of one file for each version would be far larger. */
const addedFileCountMax = 64;

// It needs Debian's package postgresql.
describe.skipIf(lacksPostgres)('a ledger of 300,000 accounts', () => {
  const network = newLedgerNetwork(rounds(300_000, 30_000));
  const { path, start, stop, metric, usage } = network;
  const payments = newPayments(network);
  let postgres: Awaited<ReturnType<typeof startPostgres>>;

  const restart = async (names: readonly string[], signal: NodeJS.Signals): Promise<void> => {
    await Promise.all(names.map((name) => stop(name, signal)));
    await Promise.all(names.map((name) => start(name)));
  };
  const pageFiles = (name: string): string[] => globSync(path(name, 'tables/pages/*'));

  beforeAll(async () => {
    postgres = await startPostgres();
    await network.found('--open');
    await Promise.all(founders.map((name) => start(name)));
    await network.advances(...founders);
    await timed('the table is loaded', network.createTable);
  });
  afterAll(() => Promise.all([network.remove(), postgres?.remove()]));

  test('no payment is lost or repeated when validators, mirrors and a database are killed', async () => {
    const targets = [path('pay.db'), postgres.url];
    const follow = (at: number): Started => network.startMirror(founders[at]!, targets[at]!);
    const mirrors = [follow(0), follow(1)];
    const awaitMirrors = () =>
      Promise.all(mirrors.map((mirror, at) => network.awaitMirror(mirror, targets[at]!)));
    await timed('the mirrors have the table', awaitMirrors);
    const stream = await payments.stream(40, founders);
    for (const [round, victims] of [['c'], ['a', 'd'], founders].entries()) {
      await stream.progress(100);
      await timed(`payments continue after a kill of ${victims}`, async () => {
        await restart(victims, 'SIGKILL');
        await stream.progress(100);
      });
      const at = round % 2;
      const wasRunning = mirrors[at]!.child.kill('SIGKILL');
      const { err } = await mirrors[at]!.ended;
      expect(wasRunning, `the mirror has ended by itself:\n${err}`).toBe(true);
      mirrors[at] = follow(at);
      // A mirror fails if its node is down at its start, so the next kill waits until it follows.
      await network.awaitMirror(mirrors[at], targets[at]!);
    }
    await postgres.crash();
    await postgres.start();
    await stream.finish();
    await network.advances(...founders);
    await timed('the mirrors are current', awaitMirrors);
    for (const { child } of mirrors) child.kill('SIGKILL');
    const rows = await payments.expectRows('c');
    for (const target of targets) await payments.expectMirror(target, rows);
  });

  test('memory and open files stay within their limits, and the validators restart afterward', async () => {
    const sample = async (when: string) => {
      const usages = await Promise.all(founders.map(usage));
      const figures = usages.map(
        ({ liveBytes, residentBytes, openFiles }) =>
          `${Math.round(liveBytes / 1e6)}/${Math.round(residentBytes / 1e6)}/${openFiles}`,
      );
      console.log(`${when}: MB in use/MB resident/open files ${figures.join(' ')}`);
      for (const { liveBytes } of usages) expect.soft(liveBytes).toBeLessThan(liveBytesMax);
      return Math.max(...usages.map(({ openFiles }) => openFiles));
    };
    const stream = await payments.stream(100, founders);
    const fileCounts: number[] = [];
    for (let period = 1; period <= periodCount; period++) {
      await timed(`period ${period}`, () => stream.progress(transfersPerPeriod));
      fileCounts.push(await sample(`period ${period}`));
    }
    await stream.finish();
    expect.soft(Math.max(...fileCounts)).toBeLessThan(fileCounts[0]! + addedFileCountMax);
    await timed('all validators restart', () => restart(founders, 'SIGTERM'));
    await network.advances(...founders);
    await sample('after the restart');
    await payments.expectRows('a');
  });

  test("payments continue after one holder's page files are deleted and another's damaged", async () => {
    await Promise.all(['b', 'c'].map((name) => stop(name)));
    for (const file of pageFiles('b')) rmSync(file);
    for (const file of pageFiles('c')) {
      const bytes = readFileSync(file);
      for (let at = 0; at < bytes.length; at += 100_000) bytes[at]! ^= 1;
      writeFileSync(file, bytes);
    }
    const blobs = { page_scrub_seconds: 1 };
    await Promise.all(['b', 'c'].map((name) => start(name, { blobs })));
    const stream = await payments.stream(20, founders);
    await timed('payments continue', () => stream.progress(100));
    await stream.finish();
    const tables = await network.tablesAt('a');
    await timed('the pages are repaired', async () => {
      for (const name of ['b', 'c']) {
        const count = (what: string) => metric(name, `anwansi_table_${what}`);
        const hasScrubbed = async () => (await count('scrub_timestamp_seconds')) > 0;
        await until(`${name} has scrubbed its pages`, hasScrubbed, 600_000);
        console.log(`${name} found ${await count('pages_damaged_total')} damaged pages`);
      }
      const isHeld = async () =>
        (await tables.holdings(table)).every(({ due, held }) => held === due);
      await until('every holder has its pages', isHeld);
    });
    // A start drops the damaged pages of the newest file without counting them. A small table has no others.
    if (isLong) expect(await metric('c', 'anwansi_table_pages_damaged_total')).toBeGreaterThan(0);
    // Only repaired copies are left to read.
    await Promise.all(['a', 'd'].map((name) => stop(name)));
    await payments.expectRows('b');
    await network.expectAgreement();
  });
});
