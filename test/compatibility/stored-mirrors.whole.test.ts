// Goal: the mirrors of earlier releases show their history and prove what they can, before and after their
// upgrade, which is atomic. They say from which version on they have each call.
// Method: read the stored databases, and interrupt the upgrade before each of its statements. No network runs.
// Needs: postgres
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { type MirrorDatabase, openDatabase } from '../../node/mirror/database.ts';
import { findEntry, type MirrorEntry, openEntry } from '../../node/mirror/schema.ts';
import { unhex } from '../../protocol/bytes.ts';
import type { TableHead } from '../../protocol/ledger/tables/store.ts';
import { codeOf } from '../support/released/released.ts';
import { useFixture } from '../support/released/stored-fixture.ts';
import { lacksPostgres, startPostgres } from '../support/tables/postgres.ts';

async function inDatabase<T>(target: string, work: (database: MirrorDatabase) => Promise<T>) {
  const database = await openDatabase(target, 'write');
  return work(database).finally(database.close);
}

/** Returns false if it was interrupted after this many statements. */
const upgrade = (
  target: string,
  { address }: MirrorEntry,
  statementCount: number,
): Promise<boolean> =>
  inDatabase(target, (database) => {
    let left = statementCount;
    const query: MirrorDatabase['query'] = (sql, values) =>
      left-- > 0 ? database.query(sql, values) : Promise.reject('crash');
    return openEntry({ ...database, query }, unhex(address)!, {} as TableHead).then(
      () => true,
      (error: unknown) => (error === 'crash' ? false : Promise.reject(error)),
    );
  });

describe.each([
  { release: 'release-0.5', table: 'bank', hasDump: true },
  { release: 'release-0.6', table: 'bank', hasDump: true },
  { release: 'release-0.7', table: 'shop', hasDump: false },
  { release: 'release-0.8', table: 'shop', hasDump: false },
])('the mirror of $release', ({ release, table, hasDump }) => {
  const { ask, path } = useFixture(release, 'node-*', 'home');

  async function expectUpgrade(target: string, isUnchanged: () => boolean): Promise<void> {
    const entryNow = () => inDatabase(target, (database) => findEntry(database, table));
    const reader = await openDatabase(target, 'read');
    const entry = await findEntry(reader, table);
    const [last] = await reader.query<{ key: string; value: string; version: number }>(
      `select * from ${table}_rows order by version desc, key limit 1`,
    );
    const written = await reader.query<{ version: number }>(
      `select version from ${table}_versions where kind <> 'snapshot' order by version desc limit 3`,
    );
    await reader.close();
    const options = ['--mirror', target, '--trust', 'net/trust.json'];
    const read = async () => {
      const history = await ask([
        'table',
        'history',
        table,
        JSON.parse(`"${last!.key}"`),
        ...options,
      ]);
      const byId = await ask(['table', 'prove', table, '--id', 'any', ...options]);
      const codes: unknown[] = [];
      for (const { version } of written)
        codes.push(
          codeOf(await ask(['table', 'prove', table, '--at', `${version}`, ...options])) ?? null,
        );
      return { history: history.documents, byId: byId.documents, codes };
    };
    const before = await read();
    expect(isUnchanged()).toBe(true);
    expect(before.history[0]).toEqual({
      type: 'gap',
      first: 1,
      last: entry.version,
      reason: 'earlier-release',
    });
    expect(before.history.at(-2)).toMatchObject({
      version: last!.version,
      after: JSON.parse(last!.value),
    });
    expect(JSON.stringify(before.byId)).toContain(`from version ${entry.version + 1} on`);
    // Only a group needs the proofs of its orders.
    expect(
      before.codes.filter((code) => code !== null && code !== 'TABLE_CALL_UNPROVABLE'),
    ).toEqual([]);
    expect(before.codes).toContain(table === 'bank' ? null : 'TABLE_CALL_UNPROVABLE');

    for (let count = 0; !(await upgrade(target, entry, count)); count++)
      expect(await entryNow()).toEqual(entry);
    expect(await entryNow()).toEqual({ ...entry, format: 3 });
    expect(await read()).toEqual(before);
  }

  test('in SQLite', () => {
    const file = path(`${table}.db`);
    const stored = readFileSync(file);
    return expectUpgrade(file, () => stored.equals(readFileSync(file)));
  });

  if (hasDump)
    // It needs Debian's package postgresql.
    test.skipIf(lacksPostgres)('in PostgreSQL', async () => {
      const { url, remove } = await startPostgres();
      onTestFinished(remove);
      const psql = (...words: string[]): string =>
        execFileSync('psql', ['-XAt', '-v', 'ON_ERROR_STOP=1', ...words, url], {
          encoding: 'utf8',
        });
      psql('--file', path('bank.sql'));
      await expectUpgrade(url, () => Number(psql('-c', 'select format from anwansi_mirrors')) < 3);
    });
});
