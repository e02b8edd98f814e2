// Goal: a mirror recovers from outages and lost commits, and never reports progress for rows that are not
// where its user looks. Its SQLite file can be copied and archived.
// Method: change the database or its file beside a running mirror. Pauses are recorded instead of waited
// for. test:long adds PostgreSQL.
// Needs: postgres
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { createClient } from '../../../node/client/index.ts';
import { openSession } from '../../../node/client/tables/tables.ts';
import { type MirrorDatabase, openDatabase } from '../../../node/mirror/database.ts';
import { type MirrorOptions, runMirror } from '../../../node/mirror/mirror.ts';
import { TableError } from '../../../node/verifier/tables/error.ts';
import { hex } from '../../../protocol/bytes.ts';
import { anwansi, newPlace, startAnwansi } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { isLong } from '../../support/effort.ts';
import { checkMirror, type ModelRows } from '../../support/tables/history.ts';
import { startMirrorSite } from '../../support/tables/mirror-site.ts';
import { lacksPostgres, startPostgres } from '../../support/tables/postgres.ts';
import { until } from '../../support/until.ts';

const directory = temporaryFolder('mirror');
/** The versions of `bank`. Each test starts after the last one. */
const model: ModelRows[] = [{}, { a: { cents: 1 } }];
let site: Awaited<ReturnType<typeof startMirrorSite>>;
let fileCount = 0;

const latest = (): number => model.length - 1;
const newFile = (): string => join(directory, `${++fileCount}.db`);

async function addVersion(): Promise<void> {
  const value = { cents: model.length };
  model.push({ a: value });
  await site.tables.apply('bank', { isEdit: true, messages: [{ key: 'a', message: value }] });
}

beforeAll(async () => {
  site = await startMirrorSite(directory);
  const rows = [{ key: 'a', value: { cents: 1 } }];
  await site.tables.create('bank', { rows, tableFormat: 1 });
  await site.tables.create('trie', { rows, separator: '/' });
  await addVersion();
});
afterAll(async () => {
  await site?.stop();
  await removeTemporaryFolder(directory);
});

async function inDatabase<T>(target: string, work: (database: MirrorDatabase) => Promise<T>) {
  const database = await openDatabase(target, 'write');
  return work(database).finally(database.close);
}

const execute = (target: string, ...statements: string[]): Promise<void> =>
  inDatabase(target, async (database) => {
    for (const sql of ['begin', ...statements, 'commit']) await database.query(sql);
  });

const lastVersionIn = (target: string): Promise<number> =>
  inDatabase(target, (database) => checkMirror(database, 'bank', model));

const once = (target: string, options: Partial<MirrorOptions> = {}, name = 'bank') =>
  site.mirror(name, '', { open: () => openDatabase(target, 'write'), since: 1, ...options });

/** Starts a mirror, and waits until it is up to date. */
async function running(target: string, options: Partial<MirrorOptions> = {}) {
  const stopper = new AbortController();
  const node = createClient({ url: site.url });
  const session = await openSession({ node, signal: stopper.signal });
  const outages: string[] = [];
  const pauses: number[] = [];
  let reportsOfLatest = 0;
  let failure: unknown;
  const ended = runMirror(session, site.tables.address('bank'), {
    open: () => openDatabase(target, 'write'),
    since: 1,
    onOutage: ({ message }) => {
      outages.push(message);
      reportsOfLatest = 0;
    },
    pause: async (ms, signal) => {
      signal!.throwIfAborted();
      pauses.push(ms);
    },
    onProgress: ({ version }) => {
      reportsOfLatest = version === latest() ? reportsOfLatest + 1 : 0;
    },
    ...options,
  }).catch((error: unknown) => {
    failure = error;
    return error;
  });
  onTestFinished(async () => {
    stopper.abort();
    await ended;
  });
  /** The first report of a version precedes the flush, and the second follows it. */
  const catchesUp = (outageCount = 0): Promise<void> => {
    reportsOfLatest = 0;
    return until('the mirror is up to date', () => {
      if (failure !== undefined) throw failure;
      return outages.length >= outageCount && reportsOfLatest >= 2;
    });
  };
  await catchesUp();
  return { ended, outages, pauses, catchesUp };
}

/** Opens a database that calls `hook` before each statement that starts with this text. */
const hooked =
  (target: string, start: string, hook: (database: MirrorDatabase) => Promise<void>) =>
  async (): Promise<MirrorDatabase> => {
    const database = await openDatabase(target, 'write');
    const query: MirrorDatabase['query'] = async (sql, values) => {
      if (sql.startsWith(start)) await hook(database);
      return database.query(sql, values);
    };
    return { ...database, query };
  };

/** The statements that undo all versions after this one. */
const lossAfter = (version: number): string[] => [
  ...['versions', 'changes', 'heads'].map(
    (one) => `delete from bank_${one} where version > ${version}`,
  ),
  `update bank_rows set version = ${version}, value = '${JSON.stringify(model[version]!.a)}'`,
  `update anwansi_mirrors set version = ${version}`,
];

describe.each(isLong && !lacksPostgres ? ['SQLite', 'PostgreSQL'] : ['SQLite'])('in %s', (kind) => {
  let postgres: Awaited<ReturnType<typeof startPostgres>> | undefined;
  beforeAll(async () => {
    if (kind === 'PostgreSQL') postgres = await startPostgres();
  });
  afterAll(() => postgres?.remove());
  const newTarget = async (): Promise<string> => {
    if (postgres === undefined) return newFile();
    await execute(postgres.url, 'drop schema public cascade', 'create schema public');
    return postgres.url;
  };

  test('a quiet mirror stores the versions again that its database has lost', async () => {
    const target = await newTarget();
    const { outages, catchesUp } = await running(target);
    await execute(target, ...lossAfter(1));
    await catchesUp(1);
    expect(outages).toEqual([`the database has lost version ${latest()}`]);
    expect(await lastVersionIn(target)).toBe(latest());
  });

  test('a loss just before a write is not taken for another process', async () => {
    const target = await newTarget();
    await once(target);
    const loss = [...lossAfter(latest() - 1), 'commit', 'begin'];
    await addVersion();
    const open = hooked(target, 'update anwansi_mirrors set version', async (database) => {
      for (const sql of loss.splice(0)) await database.query(sql);
    });
    await once(target, { open, pause: async () => undefined });
    expect([loss, await lastVersionIn(target)]).toEqual([[], latest()]);
  });

  test('a mirror that loses everything begins again at its first version', async () => {
    const target = await newTarget();
    const first = latest();
    const { catchesUp } = await running(target, { since: undefined });
    await addVersion();
    await catchesUp();
    const tables = ['rows', 'changes', 'messages', 'versions', 'heads', 'detail_gaps'].map(
      (one) => `bank_${one}`,
    );
    await execute(
      target,
      ...tables.map((one) => `delete from ${one}`),
      'update anwansi_mirrors set version = -1',
    );
    await catchesUp(1);
    const stored = await inDatabase(target, (database) =>
      database.query('select version from bank_versions order by version'),
    );
    expect(stored).toEqual([{ version: first }, { version: first + 1 }]);
  });

  const rename = 'alter table bank_rows rename to old_rows';
  test.each([
    [[rename], 'MIRROR_DATABASE'],
    [['alter table bank_messages rename to old_messages'], 'MIRROR_DATABASE'],
    [[rename, 'create table bank_rows (key text primary key, value text)'], 'MIRROR_DAMAGED'],
  ])('a quiet mirror stops after %j', async (statements, code) => {
    const target = await newTarget();
    const { ended } = await running(target);
    await execute(target, ...statements);
    expect(await ended).toMatchObject({ code });
  });

  test('an index and a second table do not disturb a mirror', async () => {
    const target = await newTarget();
    const { outages, catchesUp } = await running(target);
    await execute(target, 'create index by_value on bank_rows (value)');
    await once(target, {}, 'trie');
    await catchesUp();
    expect(outages).toEqual([]);
  });

  test.each(['bank', 'trie'])('a start finds any row that was added to %s', async (name) => {
    const target = await newTarget();
    await once(target, {}, name);
    // The second is another spelling of the stored key.
    for (const key of ['', '\\u0061', '"', 'total']) {
      await execute(
        target,
        `insert into ${name}_rows (key, value, version) values ('${key}', '1', 1)`,
      );
      await expect(once(target, {}, name), key).rejects.toMatchObject({ code: 'MIRROR_DAMAGED' });
      await execute(target, `delete from ${name}_rows where key = '${key}'`);
    }
    await once(target, {}, name);
  });

  test.each([
    "insert into bank_rows (key, value, version) values ('total', '1', 1)",
    'update anwansi_mirrors set version = 1',
  ])('a mirror without a version does not start after: %s', async (statement) => {
    const target = await newTarget();
    const open = hooked(target, 'insert into bank_versions', () => Promise.reject('crash'));
    await expect(once(target, { open })).rejects.toBe('crash');
    await execute(target, statement);
    await expect(once(target)).rejects.toMatchObject({ code: 'MIRROR_DAMAGED' });
  });
});

describe('a lasting outage', () => {
  const outage = new TableError('MIRROR_UNREACHABLE', 'the server is read-only');
  const growing = [250, 500, 1_000, 2_000, 4_000, 8_000, 15_000];

  test('backs off, is reported, and ends a single run', async () => {
    const open = hooked(newFile(), 'insert into bank_versions', () => Promise.reject(outage));
    const reported: number[] = [];
    const pauses: number[] = [];
    const run = once('', {
      open,
      onOutage: (_, pauseMs) => reported.push(pauseMs),
      pause: async (ms) => expect(pauses.push(ms)).toBeLessThan(20),
    });
    await expect(run).rejects.toBe(outage);
    expect([pauses, reported]).toEqual([growing, growing]);
  });

  test.each([
    [true, []],
    [false, growing],
  ])('at the start ends a mirror with once = %s after the pauses %j', async (isOnce, expected) => {
    const pauses: number[] = [];
    const run = once('', {
      open: () => Promise.reject(outage),
      once: isOnce,
      pause: async (ms) => expect(pauses.push(ms)).toBeLessThan(20),
    });
    await expect(run).rejects.toBe(outage);
    expect(pauses).toEqual(expected);
  });

  test('at the start is waited for if it ends in time', async () => {
    const file = newFile();
    let failuresLeft = growing.length;
    const open = () => (failuresLeft-- > 0 ? Promise.reject(outage) : openDatabase(file, 'write'));
    const { pauses } = await running(file, { open });
    expect([pauses, await lastVersionIn(file)]).toEqual([growing, latest()]);
  });

  test('does not end a running mirror, whose pauses are short again after a commit', async () => {
    const file = newFile();
    let failuresLeft = 9;
    const open = hooked(file, 'insert into bank_versions', async () => {
      if (failuresLeft-- > 0) throw outage;
    });
    const { pauses, catchesUp } = await running(file, { open });
    failuresLeft = 1;
    await addVersion();
    await catchesUp(10);
    expect(pauses).toEqual([...growing, 15_000, 15_000, 250]);
  });
});

test('a start finds a part of a value that was moved into its key', async () => {
  await site.tables.create('moved', { rows: [{ key: 'a', value: ['x', 1] }], separator: '/' });
  const file = newFile();
  await once(file, {}, 'moved');
  await execute(file, `update moved_rows set key = 'a",["x', value = '1]'`);
  await expect(once(file, {}, 'moved')).rejects.toMatchObject({ code: 'MIRROR_DAMAGED' });
});

test('each start names its SQL tables, and warns if another table has the usual names', async () => {
  const file = newFile();
  const environment = { ANWANSI_DATA_DIR: directory, ANWANSI_API: site.url };
  const start = async (): Promise<string> =>
    (await runWords(tableCommands, ['table', 'mirror', 'bank', file, '--once'], { environment }))
      .err;
  expect(await start()).toMatch(/^(?!.*warning).*SQL tables bank_rows, bank_changes/s);
  // On a new network, a table of the same name has another address.
  await execute(file, `update anwansi_mirrors set address = '${'0'.repeat(64)}'`);
  const rows = `bank_${hex(site.tables.address('bank')).slice(0, 8)}_rows`;
  for (const err of [await start(), await start()]) {
    expect(err).toContain(`SQL tables ${rows}, `);
    expect(err).toMatch(new RegExp(`warning bank_rows belongs to another table.*query ${rows}`));
  }
});

test('a mirror of format 2 reports its lag, rebuilds a lost trie, and leaves no files', async () => {
  const place = newPlace();
  const words = ['table', 'mirror', 'trie', newFile(), '--api', site.url, '--metrics-port', '0'];
  const tries = (): string[] =>
    fs
      .readdirSync(place.temporary, { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.trie'))
      .map((name) => join(place.temporary, name));
  const write = (message: number) =>
    site.tables.apply('trie', { isEdit: true, messages: [{ key: `b/${message}`, message }] });
  const { child, says, ended } = startAnwansi(words, { place });
  onTestFinished(() => void child.kill('SIGKILL'));
  let err = '';
  child.stderr!.on('data', (text: string) => (err += text));
  await says('complete up to');
  const metrics = async () => (await fetch(/http:\S+\/metrics/.exec(err)![0])).text();
  const isCurrent = async (version: number): Promise<boolean> => {
    const sql = 'select version from anwansi_mirrors';
    const [stored] = await inDatabase(words[3]!, (one) => one.query<{ version: number }>(sql));
    return stored!.version === version && /^anwansi_mirror_lag_versions 0$/m.test(await metrics());
  };
  const { version } = await write(1);
  await until('the mirror is up to date', () => isCurrent(version));
  expect(await metrics()).toMatch(/^anwansi_mirror_lag_seconds \d/m);

  for (const file of tries()) fs.writeFileSync(file, Buffer.alloc(fs.statSync(file).size));
  const last = await write(2);
  await says('are lost or damaged');
  await until('the mirror has recovered', () => isCurrent(last.version));
  child.kill('SIGKILL');
  await ended;
  expect(tries()).not.toEqual([]);
  expect((await anwansi([...words, '--once'], { place })).exitCode).toBe(0);
  expect(tries()).toEqual([]);
  await place.remove();
});

describe('a SQLite file', () => {
  const copyOf = (file: string): string => {
    const copy = newFile();
    // Closing the file in this process would release SQLite's locks on it.
    expect(spawnSync('cp', [file, copy]).status).toBe(0);
    return copy;
  };

  test.each<[string, (file: string) => void]>([
    ['deleted', (file) => fs.rmSync(file)],
    ['replaced', (file) => fs.renameSync(copyOf(file), file)],
  ])('that is %s stops its mirror', async (_, change) => {
    const file = newFile();
    const { ended } = await running(file);
    change(file);
    expect(await ended).toMatchObject({ code: 'MIRROR_DATABASE' });
  });

  test('is complete when its mirror has caught up, also after an old copy has overwritten it', async () => {
    const file = newFile();
    const { catchesUp } = await running(file);
    const old = copyOf(file);
    expect(await lastVersionIn(old)).toBe(latest());
    await addVersion();
    await catchesUp();
    expect(await lastVersionIn(copyOf(file))).toBe(latest());
    expect(spawnSync('cp', [old, file]).status).toBe(0);
    await catchesUp(1);
    expect(await lastVersionIn(copyOf(file))).toBe(latest());
  });

  /** Reads the version from a copy of these files in a read-only folder. */
  const readArchived = (file: string, ...suffixes: string[]): string => {
    const folder = fs.mkdtempSync(join(tmpdir(), 'anwansi-archive #?-'));
    onTestFinished(() => {
      fs.chmodSync(folder, 0o700);
      fs.rmSync(folder, { recursive: true });
    });
    const archived = join(folder, 'bank.db');
    for (const suffix of suffixes) fs.copyFileSync(copyOf(file + suffix), archived + suffix);
    for (const suffix of suffixes) fs.chmodSync(archived + suffix, 0o444);
    fs.chmodSync(folder, 0o555);
    const module = new URL('../../../node/mirror/database.ts', import.meta.url);
    // Root ignores permissions.
    const script = `const { openDatabase } = await import(${JSON.stringify(module)});
      if (process.getuid() === 0) process.setuid(65534);
      const read = async () =>
        (await (await openDatabase(process.argv[1], 'read')).query('select * from anwansi_mirrors'))[0].version;
      console.log(String(await read().catch((error) => error.message)));`;
    const words = ['--input-type=module', '--eval', script, archived];
    return spawnSync(process.execPath, words, { encoding: 'utf8' }).stdout.trim();
  };

  test('is read from a read-only folder, but never without the rows that a reader kept in its log', async () => {
    const file = newFile();
    let unflushedCount = 0;
    const onUnflushed = (): number => unflushedCount++;
    await once(file, { onUnflushed });
    expect([unflushedCount, readArchived(file, '')]).toEqual([0, `${latest()}`]);
    await inDatabase(file, async (reader) => {
      for (const sql of ['begin', 'select * from bank_rows']) await reader.query(sql);
      await addVersion();
      await once(file, { onUnflushed });
      expect(unflushedCount).toBe(1);
      expect(readArchived(file, '', '-wal')).toContain('copy both files to a writable folder');
      expect(readArchived(file, '', '-wal', '-shm')).toBe(`${latest()}`);
    });
  });
});
