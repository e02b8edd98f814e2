// Goal: a feed and a mirror equal a sequential model, whatever their node says and whenever they stop.
// A mirror alone proves the past, and never proves what was changed in its database.
// Method: make random histories on four nodes in this process. The lies are replaced HTTP responses, and
// a crash is a connection that closes at a random statement. mirror.long.test.ts kills real processes.
import { copyFileSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import {
  createClient,
  openTables,
  type TableAccount,
  verify,
  type WatchOptions,
} from '../../../node/client/index.ts';
import { fastestSuite } from '../../../node/job-host/host.ts';
import { openArchived } from '../../../node/mirror/archive.ts';
import { type MirrorDatabase, openDatabase } from '../../../node/mirror/database.ts';
import { hex } from '../../../protocol/bytes.ts';
import { auditTableProof, devTrust } from '../../../protocol/verify.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { isLong } from '../../support/effort.ts';
import { all } from '../../support/nodes/client-answers.ts';
import {
  checkMirror,
  type ModelRows,
  oddKeys,
  startHistory,
  stepKinds,
} from '../../support/tables/history.ts';
import { type Lie, startMirrorSite } from '../../support/tables/mirror-site.ts';

const seed = Number(process.env.SEED ?? 1);
const directory = temporaryFolder('feed');
afterAll(() => removeTemporaryFolder(directory));

const startSite = () => startMirrorSite(directory);

async function inDatabase<T>(
  file: string,
  work: (database: MirrorDatabase) => Promise<T>,
): Promise<T> {
  const database = await openDatabase(join(directory, file), 'write');
  return work(database).finally(database.close);
}

/** Follows the feed, and checks that each change starts from the row that the model has. */
async function watched(
  tables: TableAccount,
  name: string,
  model: readonly ModelRows[],
  options: WatchOptions,
) {
  let rows = structuredClone(model[options.since ?? 0]!);
  const seen: string[] = [];
  for await (const { version, kind, changes } of tables.watch(name, { ...options, once: true })) {
    if (kind === 'delete') rows = {};
    for (const { key, before, after } of changes) {
      expect(before).toEqual(rows[key] ?? null);
      if (after === null) delete rows[key];
      else rows[key] = after as ModelRows[string];
    }
    expect(rows, `version ${version}`).toEqual(model[version]);
    seen.push(`${version} ${kind}`);
  }
  return seen;
}

const replacing =
  (pattern: RegExp, by: (match: string) => string): Lie =>
  (url, ask) =>
    pattern.test(url) ? ask(url.replace(pattern, by)) : undefined;
const withoutRows = replacing(/versions\/\d+/, () => 'versions/999');

test('a mirror needs no rows from its node around a conversion, or for an empty table', async () => {
  const { tables, mirror, stop } = await startSite();
  try {
    const { versions, steps } = await startHistory(tables, 'bank', seed);
    await mirror('bank', 'converted.db');
    const emptying = (separator: string) => () => steps.empty(separator);
    for (const step of [
      steps.convert,
      steps.orders,
      emptying('"'),
      emptying('\0'),
      steps.recreate,
    ]) {
      await step();
      const { version } = await mirror('bank', 'converted.db', {}, withoutRows);
      expect(version).toBe(versions.length - 1);
    }
    await inDatabase('converted.db', async (database) => {
      await checkMirror(database, 'bank', versions);
      for (const at of [1, 2, 3]) {
        const request = { table: 'bank', at, trust: devTrust, suite: fastestSuite() };
        const { rows, proof } = await (await openArchived(database, request)).prove(['a']);
        expect(rows).toEqual([{ key: 'a', value: versions[at]!.a }]);
        expect(await verify(proof, { trust: devTrust })).toMatchObject({ verdict: 'verified' });
      }
    });
  } finally {
    await stop();
  }
});

test.each([true, false])(
  'a random history equals its model (converted: %s)',
  async (isConverted) => {
    const { tables, mirror, stop } = await startSite();
    try {
      const { random, versions, steps } = await startHistory(tables, 'bank', seed);
      const file = `random-${isConverted}.db`;
      let crashCount = 0;
      const crashing = async (): Promise<MirrorDatabase> => {
        const database = await openDatabase(join(directory, file), 'write');
        let left = 5 + random.below(40);
        const query: MirrorDatabase['query'] = (...call) =>
          left-- > 0 ? database.query(...call) : Promise.reject('crash');
        return { ...database, query };
      };
      const kinds = new Set<string>();
      let since = 0;
      const catchUp = async (): Promise<void> => {
        for (let isDone = false; !isDone; crashCount += Number(!isDone)) {
          isDone = await mirror('bank', file, { open: crashing }).then(Boolean, (error) =>
            error === 'crash' ? false : Promise.reject(error),
          );
          expect(crashCount).toBeLessThan(200);
        }
        const seen = await watched(tables, 'bank', versions, { since });
        expect(seen).toHaveLength(versions.length - 1 - since);
        for (const one of seen) kinds.add(one.split(' ')[1]!);
        since = versions.length - 1;
        expect(await inDatabase(file, (database) => checkMirror(database, 'bank', versions))).toBe(
          since,
        );
      };
      for (const round of [0, 1]) {
        const order = stepKinds
          .map((kind) => ({ kind, rank: random.below(1e6) }))
          .sort((a, b) => a.rank - b.rank);
        for (const [at, { kind }] of order.entries()) {
          if (isConverted && round === 0 && at === 3) await steps.convert();
          await steps[kind]();
        }
        await catchUp();
        if (round === 0) await steps.recreate(isConverted ? '-' : undefined);
      }
      expect(kinds.delete('conversion')).toBe(isConverted);
      expect([...kinds].sort()).toEqual(['batch', 'delete', 'edit', 'orders']);
      expect(crashCount).toBeGreaterThan(2);
    } finally {
      await stop();
    }
  },
);

describe.each(isLong ? [2, 1] : [2])('one history in format %i', (format) => {
  let site: Awaited<ReturnType<typeof startSite>>;
  let history: Awaited<ReturnType<typeof startHistory>>;
  let oldHead: Uint8Array;
  const command = (line: string, ...more: string[]) =>
    runWords(tableCommands, ['table', ...line.split(' '), ...more], {
      directory,
      environment: {
        ANWANSI_DATA_DIR: directory,
        ANWANSI_API: line.includes('--mirror') ? 'http://127.0.0.1:1' : site.url,
      },
    });
  const check = (file: string) =>
    inDatabase(file, (database) => checkMirror(database, 'bank', history.versions));

  beforeAll(async () => {
    for (const file of readdirSync(directory)) rmSync(join(directory, file), { recursive: true });
    site = await startSite();
    history = await startHistory(site.tables, 'bank', seed, format === 1 ? undefined : '-');
    await site.tables.create('other', {
      tableFormat: format === 1 ? 1 : 2,
      rows: [{ key: 'a', value: 1 }],
    });
    await history.steps.grow();
    await site.mirror('bank', 'early.db', { since: 1 }, (url, ask) => {
      if (!url.includes('/state/')) return undefined;
      return ask(url).then(async (response) => {
        oldHead = await response.clone().bytes();
        return response;
      });
    });
    for (const kind of ['orders', 'failed', 'bulk', 'orders'] as const) await history.steps[kind]();
    await site.mirror('bank', 'bank.db');
  });
  afterAll(() => site?.stop());

  const altering =
    (pattern: RegExp, change: (bytes: Uint8Array) => Uint8Array): Lie =>
    (url, ask) =>
      pattern.test(url)
        ? ask(url).then(async (response) => new Response(change(await response.bytes())))
        : undefined;
  const flipped = (bytes: Uint8Array) =>
    bytes.with(bytes.length >> 1, bytes[bytes.length >> 1]! ^ 1);
  const otherTable = (url: string) =>
    url.replace(hex(site.tables.address('bank')), hex(site.tables.address('other')));
  const wrong = /^TABLE_ANSWER_WRONG$/;
  const unsigned = /^(AUDIT|STATE_PROOF|TABLE_PROOF)_/;
  const gap = /^TABLE_FEED_GAP$/;

  test.each<[string, Lie, RegExp]>([
    ['skips a record', replacing(/3\/receipt/, () => '4/receipt'), wrong],
    ['repeats a record', replacing(/3\/receipt/, () => '2/receipt'), wrong],
    [
      'sends the record of another table',
      replacing(/.*3\/receipt/, (url) => otherTable(url).replace(/3(?=\/receipt)/, '0')),
      wrong,
    ],
    ['alters a record', altering(/3\/receipt/, flipped), unsigned],
    ['withholds a record', replacing(/3\/receipt/, () => '999/receipt'), gap],
    ['sends another log', replacing(/2\/batch/, () => '1/batch'), wrong],
    ['cuts a log', altering(/2\/batch/, (bytes) => bytes.slice(0, -1)), wrong],
    ['withholds a log', replacing(/2\/batch/, () => '999/batch'), gap],
    ['alters the program', altering(/\/program/, flipped), wrong],
    ['alters the head', altering(/\/state\//, flipped), unsigned],
    ['sends the head of another table', replacing(/.*\/state\/.*/, otherTable), wrong],
  ])('a node that %s changes nothing in the mirror', async (name, lie, code) => {
    const file = `${name}.db`;
    copyFileSync(join(directory, 'early.db'), join(directory, file));
    await expect(site.mirror('bank', file, {}, lie)).rejects.toMatchObject({
      code: expect.stringMatching(code),
    });
    expect(await check(file)).toBeLessThan(history.versions.length - 1);
    await site.mirror('bank', file);
    expect(await check(file)).toBe(history.versions.length - 1);
  });

  test.each<[string, Lie]>(
    format === 2
      ? [
          ['an earlier witness', replacing(/\d+\/witness/, () => '1/witness')],
          ['an altered witness', altering(/witness/, flipped)],
        ]
      : [
          ['an earlier list', replacing(/\d+\/list/, () => '1/list')],
          ['another page', replacing(/pages\/1/, () => 'pages/0')],
          [
            'a page without its last row',
            altering(/pages\/1/, (bytes) => bytes.slice(0, bytes.lastIndexOf(10, -2) + 1)),
          ],
        ],
  )('a snapshot is refused if the node sends %s', async (name, lie) => {
    await expect(
      site.mirror('bank', `${name}.db`, { since: undefined }, lie),
    ).rejects.toMatchObject({ code: 'TABLE_ANSWER_WRONG' });
    expect(await check(`${name}.db`)).toBe(-1);
  });

  test('an old head only stalls a mirror, and its time shows that', async () => {
    const stale = altering(/\/state\//, () => oldHead);
    const { timeMs, version } = await site.mirror('bank', 'early.db', {}, stale);
    const [, , , next] = await all(site.tables.watch('bank', { since: 0, once: true }));
    expect([version, timeMs! < next!.timeMs!]).toEqual([2, true]);
    expect((await site.mirror('bank', 'bank.db', {}, stale)).version).toBe(
      history.versions.length - 1,
    );
  });

  test('an event keeps its messages and changes in JSON', async () => {
    const events = await all(site.tables.watch('bank', { since: 0, once: true }));
    const event = events.find(({ kind }) => kind === 'orders')!;
    const { changes, orders } = JSON.parse(JSON.stringify(event));
    expect(changes).toEqual([...event.changes]);
    expect(orders[0].messages).toEqual([...event.orders[0]!.messages]);
  });

  test('a mirror warns if it begins after the requested version', async () => {
    const mirror = (since: number) => command(`mirror bank late.db --once --since ${since}`);
    for (const since of [2, 2]) expect((await mirror(since)).err).not.toContain('begins at');
    expect((await mirror(1)).err).toContain('begins at version 2');
  });

  test('a gap becomes one snapshot only on request, and no date in it can be proved', async () => {
    copyFileSync(join(directory, 'early.db'), join(directory, 'gap.db'));
    await site.mirror(
      'bank',
      'gap.db',
      { skipGaps: true },
      replacing(/\d+\/batch/, () => '999/batch'),
    );
    expect(await check('gap.db')).toBe(history.versions.length - 1);
    const times = await inDatabase('bank.db', (database) =>
      database.query<{ time: string }>('select time from bank_versions where version = 4'),
    );
    const { document } = await command(
      `get bank a --mirror gap.db --trust dev --at ${times[0]!.time} --json`,
    );
    expect(document.errors[0].code).toBe('TABLE_VERSION_UNKNOWN');
  });

  test('with the rows of its version, a feed needs no pages', async () => {
    const rows = Object.entries(history.versions[2]!).map(([key, value]) => ({ key, value }));
    const node = createClient({
      url: site.url,
      fetch: (url, init) => fetch(url.replace(/versions\/\d+/, 'versions/999'), init),
    });
    const tables = await openTables({ node });
    expect(await watched(tables, 'bank', history.versions, { since: 2, rows })).toHaveLength(
      history.versions.length - 3,
    );
    await expect(
      all(tables.watch('bank', { since: 2, rows: rows.slice(1) })),
    ).rejects.toMatchObject({ code: 'TABLE_MALFORMED' });
  });

  test('the journal has the receipt and the input of each transition', async () => {
    const table = site.tables.address('bank');
    for (const number of [0, 2]) {
      const { proved } = auditTableProof(
        (await site.node.tables.journal.receipt(table, number))!,
        devTrust,
      );
      const input = await site.node.tables.journal.input(table, number);
      expect(proved).toMatchObject({ record: { number, batch: { bytes: input!.length } } });
    }
  });

  test('the command prints who sent what, then the changes, and then the checkpoint', async () => {
    const messages = [
      { key: 'filler-0', message: { to: 'new', cents: 99_999 } },
      { key: 'new', message: { kind: 'work', turns: 0 } },
    ];
    await site.tables.create('small', { program: await buildExample('bank') });
    await site.tables.apply('small', { messages });
    const { out } = await command('watch small --since 0 --once');
    const sender = { type: 'message', version: 1, writer: hex(site.tables.account), failure: null };
    expect(
      out
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line)),
    ).toMatchObject([
      { ...sender, ...messages[0], refusal: 'not enough money' },
      { ...sender, ...messages[1], refusal: null },
      { type: 'change', op: 'c', key: 'new', before: null, after: { cents: 0, noise: 1 } },
      { type: 'version', version: 1, kind: 'orders' },
    ]);
  });

  test('a node and a mirror prove the rows of each version', async () => {
    for (const [at, rows] of history.versions.entries()) {
      const keys = ['a', 'filler-3', ...oddKeys];
      const many = await site.tables.getMany('bank', keys, { at });
      expect(many.rows).toEqual(keys.map((key) => ({ key, value: rows[key] ?? null })));
      expect(await verify(many.proof, { trust: devTrust })).toMatchObject({
        verdict: 'verified',
        proved: { version: at },
      });
      const { document } = await command(
        `get bank --mirror bank.db --trust dev --at ${at} --json`,
        oddKeys[2]!,
      );
      expect(document.data).toMatchObject({ version: at, value: rows[oddKeys[2]!] ?? null });
    }
    const exported = await command('export bank --at 3 --mirror bank.db --trust dev');
    expect(exported.out).toBe((await command('export bank --at 3')).out);
  });

  test('a mirror proves a date only between its first and its last proof', async () => {
    const [{ time }] = (await inDatabase('bank.db', (database) =>
      database.query('select time from bank_versions where version = 3'),
    )) as [{ time: string }];
    const at = (ms: number) =>
      command(
        `get bank a --mirror bank.db --trust dev --at ${new Date(ms).toISOString()} --proof a.proof --allow-other-rows --json`,
      );
    expect((await at(Date.parse(time) - 1)).document.data.version).toBe(2);
    expect((await at(Date.parse(time) + 1)).document.data).toMatchObject({
      version: 3,
      value: history.versions[3]!.a,
    });
    const { proved } = await verify(readFileSync(join(directory, 'a.proof')), { trust: devTrust });
    expect(proved).toMatchObject({ version: 3, fromMs: Date.parse(time) });
    for (const ms of [1e12, Date.now() + 1_000])
      expect((await at(ms)).document.errors[0].code).toBe('TABLE_VERSION_UNKNOWN');
  });

  test.each([
    `update bank_changes set value = '{"cents":1}' where key = 'a'`,
    `update bank_changes set value = '{' where key = 'a'`,
    `delete from bank_changes where key = 'filler-7'`,
    'update bank_versions set proof = (select proof from bank_versions where version = 1) where version = 3',
    "update bank_versions set time = '2001-01-01T00:00:00.000Z' where version = 3",
    "update anwansi_mirrors set prefix = 'x; drop table bank_rows'",
  ])('a mirror proves nothing after: %s', async (statement) => {
    copyFileSync(join(directory, 'bank.db'), join(directory, 'tampered.db'));
    await inDatabase('tampered.db', (database) => database.query(statement));
    const at = statement.includes('2001') ? '2002-01-01T00:00Z' : '3';
    const { document } = await command(
      `get bank a --mirror tampered.db --trust dev --at ${at} --json`,
    );
    expect(document.errors[0].code).toMatch(/^(MIRROR_DAMAGED|AUDIT_TABLE)$/);
  });

  test('a mirror does not continue from changed rows, or beside another process', async () => {
    copyFileSync(join(directory, 'early.db'), join(directory, 'twice.db'));
    const ends = await Promise.allSettled([1, 2].map(() => site.mirror('bank', 'twice.db')));
    expect(ends.map((end) => Object(end).reason?.code).sort()).toEqual([
      'MIRROR_IN_USE',
      undefined,
    ]);
    await inDatabase('twice.db', (database) =>
      database.query(`update bank_rows set value = '1' where key = 'a'`),
    );
    await expect(site.mirror('bank', 'twice.db')).rejects.toMatchObject({ code: 'MIRROR_DAMAGED' });
  });

  test('a mirror does not continue from the rows and the root of another version', async () => {
    copyFileSync(join(directory, 'early.db'), join(directory, 'shifted.db'));
    await inDatabase('shifted.db', (database) =>
      database.query('update bank_versions set version = 3 where version = 2'),
    );
    await expect(site.mirror('bank', 'shifted.db')).rejects.toMatchObject({
      code: 'MIRROR_DAMAGED',
    });
  });

  test('a table whose name is the address of another does not stand in for it', async () => {
    const address = hex(site.tables.address('bank'));
    copyFileSync(join(directory, 'bank.db'), join(directory, 'named.db'));
    await inDatabase('named.db', (database) =>
      database.query('update anwansi_mirrors set name = address, address = owner'),
    );
    const { document } = await command(`get ${address} a --mirror named.db --trust dev --json`);
    expect(document.errors[0].code).toBe('TABLE_UNKNOWN');
  });

  test('the log of a version shows its messages and its rows, and no group as an account', async () => {
    const { out } = await command('log bank --at 3 --json');
    const { messages, changes } = JSON.parse(out).data;
    expect(messages[0]).toMatchObject({
      writer: hex(site.tables.account),
      message: { cents: expect.any(Number) },
    });
    const last = Object.fromEntries(
      changes.map(({ key, after }: { key: string; after: unknown }) => [key, after]),
    );
    expect({ ...history.versions[2], ...last }).toEqual(history.versions[3]);
    const lines = (await command('log bank')).out
      .split('\n')
      .filter((line) => line.includes('group of transactions'));
    expect(lines).not.toEqual([]);
    expect(lines).toEqual(lines.map(() => expect.stringMatching(/Z {2}- +group/)));
  });

  test.each([
    'postgres://u:s3cret@127.0.0.1:1/db',
    'postgres://u:s3/cret@127.0.0.1:1/db',
    'mysql://u:s3cret@127.0.0.1:1/db',
    'dbname=s3cret',
  ])('never prints the password of %s', async (url) => {
    const { exitCode, out, err } = await command(`mirror bank ${url} --once`);
    expect(exitCode).not.toBe(0);
    expect(out + err).not.toMatch(/s3|cret/);
  });
});
