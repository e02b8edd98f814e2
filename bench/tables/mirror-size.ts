/** Measures how much a SQLite mirror grows with each payment of the template's bank. */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { createClient, openTable } from '../../node/client/index.ts';
import { openDatabase } from '../../node/mirror/database.ts';
import bank from '../../programs/templates/table/source/program.ts';
import { hex } from '../../protocol/bytes.ts';
import { packageRoot } from '../../test/support/cli/anwansi-process.ts';
import { buildDefinition } from '../../test/support/definition/model.ts';
import { startMirrorSite } from '../../test/support/tables/mirror-site.ts';
import type { Benchmark, Row } from '../support/benchmark.ts';
import { exactly } from '../support/measure.ts';
import { withCleanup } from './mirror.ts';

const accountCount = 100;
const loads = [
  { what: 'each call alone', rounds: 60, concurrent: 1 },
  { what: '1,000 calls at a time', rounds: 2, concurrent: 1_000 },
];

async function sizeRows(cleanup: (() => unknown)[], directory: string): Promise<readonly Row[]> {
  const site = await startMirrorSite(directory);
  cleanup.push(site.stop);
  const folder = join(packageRoot, 'programs/templates/table/source');
  await site.tables.create('shop', { program: await buildDefinition('program.ts', { folder }) });
  const table = hex(site.tables.address('shop'));
  const shop = await openTable(bank, {
    node: createClient({ url: site.url }),
    trust: 'dev',
    table,
  });
  cleanup.push(shop.$close);
  const nameAt = (at: number): string => `customer-${at % accountCount}`;
  const value = { branch: 'north', cents: 1_000_000 };
  await shop.setSettings({ percent: 2 });
  await shop.importAccounts(
    Array.from({ length: accountCount }, (_, at) => ({ id: nameAt(at), value })),
  );
  const size = async (): Promise<{ readonly all: number; readonly proofs: number }> => {
    await site.mirror('shop', 'shop.db');
    const database = await openDatabase(join(directory, 'shop.db'), 'read');
    const sql = `select (select page_count * page_size from pragma_page_count, pragma_page_size) as "all",
      coalesce(sum(length(proofs)), 0) as proofs from shop_order_proofs`;
    return (await database.query<{ all: number; proofs: number }>(sql).finally(database.close))[0]!;
  };
  const pay = (at: number) =>
    shop.pay(
      { from: nameAt(at), to: nameAt(7 * at + 1), cents: 100 + at },
      { id: randomUUID(), createdMs: Date.now() },
    );
  const rows: Row[] = [];
  for (const { what, rounds, concurrent } of loads) {
    const before = await size();
    for (let round = 0; round < rounds; round++)
      await Promise.all(Array.from({ length: concurrent }, (_, at) => pay(round + at)));
    const after = await size();
    const perCall = (part: keyof typeof after) =>
      exactly((after[part] - before[part]) / (rounds * concurrent));
    rows.push(
      { what, unit: 'bytes', figure: perCall('all') },
      { what: `${what}: the proofs of orders`, unit: 'bytes', figure: perCall('proofs') },
    );
  }
  return rows;
}

/** Each payment has an id, and changes two accounts, the row of its id, an event and its stream's row. */
export const mirrorSize: Benchmark = {
  name: 'mirrorSize',
  question: 'How many bytes does a mirror store for each call?',
  run: () => withCleanup((cleanup, { directory }) => sizeRows(cleanup, directory)),
};
