// Goal: a mirror's database works over sockets, TLS and PgBouncer, with several hosts, and with any settings
// of its role. A new mirror refuses an unsuitable database, and several can start together.
// Method: real servers that the test starts, and the mirror's own functions, without a network of validators.
// Needs: postgres
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { inTransaction, type MirrorDatabase, openDatabase } from '../../../node/mirror/database.ts';
import { findEntry, openEntry } from '../../../node/mirror/schema.ts';
import { freePort } from '../../../node/validator/operator/dev-network.ts';
import type { TableHead } from '../../../protocol/ledger/tables/store.ts';
import { lacksPostgres, postgresPassword, startPostgres } from '../../support/tables/postgres.ts';
import { until } from '../../support/until.ts';

const pgbouncer = '/usr/sbin/pgbouncer';
const login = `mirror:${postgresPassword}`;
// Some containers have no IPv6.
const hasIpv6 = networkInterfaces().lo?.some(({ address }) => address === '::1');
type Server = Awaited<ReturnType<typeof startPostgres>>;

const psql = (url: string, ...commands: string[]): string =>
  execFileSync('psql', ['-XAtq', url, ...commands.flatMap((sql) => ['-c', sql])], {
    encoding: 'utf8',
    stdio: 'pipe',
  }).trim();
const startMirror = (database: MirrorDatabase, id = 1) =>
  openEntry(database, new Uint8Array(32).fill(id), {
    name: 'bank',
    owner: new Uint8Array(32),
  } as unknown as TableHead);
const failure = (code: string, reason: string) => ({
  code,
  message: expect.stringMatching(new RegExp(`^(?!.*s3cret).*${reason}`)),
});

// It needs Debian's packages postgresql, pgbouncer and openssl.
describe.skipIf(lacksPostgres || !existsSync(pgbouncer))('with PostgreSQL', () => {
  let server: Server;
  beforeAll(async () => {
    server = await startPostgres('127.0.0.1,::1');
  });
  afterAll(() => server?.remove());

  const open = async (url: string, variables = {}, access: 'read' | 'write' = 'write') => {
    const database = await openDatabase(url, access, {
      environment: { HOME: server.directory, ...variables },
      resolvePath: (path) => resolve(server.directory, path),
    });
    onTestFinished(database.close);
    return database;
  };
  const ask = async (opening: Promise<MirrorDatabase>, value: string): Promise<unknown> =>
    (await (await opening).query<{ value: unknown }>(`select ${value} as value`))[0]!.value;
  const newDatabase = (name: string, settings = ''): string => {
    psql(server.url, `create database ${name} ${settings}`);
    return server.url.replace(/postgres$/, name);
  };

  test('connects over a socket and IPv6, and with variables and a password file', async () => {
    const { directory, port } = server;
    const address = 'host(inet_server_addr())';
    const socket = `postgres://${login}@/postgres?host=${directory}&port=${port}&sslmode=require`;
    expect(await ask(open(socket), address)).toBeNull();
    if (hasIpv6)
      expect(await ask(open(`postgres://${login}@[::1]:${port}/postgres`), address)).toBe('::1');
    const variables = {
      PGHOST: '127.0.0.1',
      PGPORT: `${port}`,
      PGUSER: 'mirror',
      PGDATABASE: 'postgres',
    };
    await expect(open('postgres://', variables)).rejects.toMatchObject(
      failure('MIRROR_DATABASE', 'needs a password'),
    );
    writeFileSync(join(directory, '.pgpass'), `127.0.0.1:${port}:*:${login}\n`, { mode: 0o600 });
    expect(await ask(open('postgres://', variables), address)).toBe('127.0.0.1');
    await expect(open('postgres://', { ...variables, PGPASSWORD: 's3cret' })).rejects.toMatchObject(
      failure('MIRROR_DATABASE', 'password authentication failed'),
    );
  });

  test('uses TLS if it is offered, and an explicit sslmode verifies the server', async () => {
    const { url, directory, spawnOptions, crash, start, remove } = await startPostgres();
    onTestFinished(remove);
    const hasTls = (query: string, variables = {}) =>
      ask(
        open(`${url}?${query}`, variables),
        '(select ssl from pg_stat_ssl where pid = pg_backend_pid())',
      );
    const refuses = (query: string, reason: string) =>
      expect(hasTls(query)).rejects.toMatchObject(failure('MIRROR_DATABASE', reason));
    expect([await hasTls(''), await hasTls('sslmode=prefer')]).toEqual([false, false]);
    await refuses('sslmode=require', 'does not support SSL');

    const request =
      'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout data/server.key -out data/server.crt -subj /CN=mirror -addext subjectAltName=IP:127.0.0.1,DNS:db.test';
    execFileSync('openssl', request.split(' '), spawnOptions);
    psql(
      url,
      'alter system set ssl = on',
      "alter system set ssl_ca_file = 'server.crt'",
      'create database plain',
      'create database certified',
    );
    const rules = [
      'hostnossl plain all all scram-sha-256',
      'hostssl certified all all cert',
      'host postgres all all scram-sha-256',
    ];
    writeFileSync(join(directory, 'data/pg_hba.conf'), `${rules.join('\n')}\n`);
    await crash().then(start);
    const root = join(directory, 'data/server.crt');
    const named = `sslrootcert=${root}&hostaddr=127.0.0.1&host`;
    for (const query of [
      '',
      'sslmode=no-verify',
      'channel_binding=require&require_auth=scram-sha-256&ssl_min_protocol_version=TLSv1.3',
      `sslmode=require&sslrootcert=${root}`,
      `${named}=db.test`,
      `${named}=other.test&sslmode=verify-ca&uselibpqcompat=true`,
      `dbname=certified&sslrootcert=${root}&sslcert=${root}&sslkey=${directory}/data/server.key`,
    ])
      expect(await hasTls(query), query).toBe(true);
    expect(await hasTls('', { PGSSLMODE: 'verify-full', PGSSLROOTCERT: root })).toBe(true);
    expect([await hasTls('sslmode=disable'), await hasTls('dbname=plain')]).toEqual([false, false]);
    for (const query of ['sslmode=prefer', 'sslmode=require', 'sslrootcert=system'])
      await refuses(query, 'self-signed');
    await refuses(`${named}=other.test`, 'does not match');
    await refuses(`dbname=plain&sslmode=prefer&sslrootcert=${root}`, 'pg_hba.conf');
    await refuses('dbname=plain&channel_binding=require', 'channel_binding');
    await refuses('require_auth=md5', 'require_auth');
    await refuses('dbname=certified', 'client certificate; without TLS');
    psql(url, "alter system set ssl_max_protocol_version = 'TLSv1.2'");
    await crash().then(start);
    expect(await hasTls('ssl_min_protocol_version=TLSv1.2')).toBe(true);
    await refuses('ssl_min_protocol_version=TLSv1.3', 'protocol version');
  });

  test('chooses among hosts, and the errors of a failover are temporary', async () => {
    const standby = await startPostgres();
    onTestFinished(standby.remove);
    await standby.crash();
    writeFileSync(join(standby.directory, 'data/standby.signal'), '');
    await standby.start();
    const silent = createServer((socket) => socket.resume()).listen(0, '127.0.0.1');
    await once(silent, 'listening');
    onTestFinished(() => void silent.close());
    const urlOf = (ports: number[], query = '') =>
      `postgres://${login}@${ports.map((port) => `127.0.0.1:${port}`).join()}/postgres?${query}`;
    const chosen = (ports: number[], kind: string, access: 'read' | 'write') =>
      ask(open(urlOf(ports, `target_session_attrs=${kind}`), {}, access), 'inet_server_port()');
    const both = [standby.port, server.port];
    expect(await chosen(both, 'any', 'read')).toBe(standby.port);
    expect(await chosen(both, 'any', 'write')).toBe(server.port);
    for (const kind of ['primary', 'read-write'])
      expect(await chosen(both, kind, 'read')).toBe(server.port);
    for (const kind of ['standby', 'read-only', 'prefer-standby'])
      expect(await chosen(both.toReversed(), kind, 'read')).toBe(standby.port);
    expect(await chosen([server.port], 'prefer-standby', 'read')).toBe(server.port);
    const unusable = [(silent.address() as AddressInfo).port, standby.port];
    await expect(open(urlOf(unusable, 'connect_timeout=3'))).rejects.toMatchObject(
      failure('MIRROR_UNREACHABLE', 'timed out; .*it is read-only'),
    );

    const reader = await open(standby.url, {}, 'read');
    await expect(reader.query('create table t ()')).rejects.toMatchObject(
      failure('MIRROR_UNREACHABLE', 'read-only transaction'),
    );
    await expect(reader.query('select * from t')).rejects.toMatchObject(
      failure('MIRROR_DATABASE', 'does not exist'),
    );
    psql(standby.url, 'select pg_promote()');
    expect(await chosen(both, 'any', 'write')).toBe(standby.port);
    await standby.crash();
    await expect(reader.query('select')).rejects.toMatchObject({ code: 'MIRROR_UNREACHABLE' });
    expect(await chosen(both, 'any', 'write')).toBe(server.port);
  });

  /** Starts PgBouncer with one session for all of its clients. */
  const pooled = async (url: string): Promise<string> => {
    const port = await freePort();
    const settings = `[databases]\n* = host=127.0.0.1 port=${server.port}\n[pgbouncer]
listen_addr = 127.0.0.1\nlisten_port = ${port}\nunix_socket_dir =\nauth_type = scram-sha-256
auth_file = users\npool_mode = transaction\ndefault_pool_size = 1\n`;
    writeFileSync(join(server.directory, 'pooler.ini'), settings);
    writeFileSync(join(server.directory, 'users'), `"mirror" "${postgresPassword}"\n`);
    const pooler = spawn(pgbouncer, ['pooler.ini'], server.spawnOptions);
    onTestFinished(async () => {
      if (pooler.kill('SIGKILL')) await once(pooler, 'exit');
    });
    const through = url.replace(`:${server.port}/`, `:${port}/`);
    const answers = () => open(through).then(Boolean, () => false);
    await until('PgBouncer answers', answers, 30_000);
    return through;
  };

  test.each(['direct', 'pooled'])('does not depend on default settings: %s', async (way) => {
    const direct = newDatabase(way);
    const defaults = {
      statement_timeout: '1min',
      idle_in_transaction_session_timeout: '1min',
      idle_session_timeout: '1min',
      lock_timeout: '1ms',
      default_transaction_isolation: 'serializable',
      datestyle: 'SQL, DMY',
      timezone: 'Asia/Kolkata',
      bytea_output: 'escape',
      client_encoding: 'LATIN1',
      standard_conforming_strings: 'off',
      search_path: '',
    };
    for (const [name, value] of Object.entries(defaults))
      psql(server.url, `alter role mirror in database ${way} set ${name} = '${value}'`);
    const url = way === 'pooled' ? await pooled(direct) : direct;
    const database = await open(url);
    await startMirror(database);
    const head = {
      version: 2 ** 40,
      time: new Date('2027-02-03T04:05:06.789Z'),
      proof: Buffer.from([0, 92, 255]),
    };
    const values = [head.version, head.time.toISOString(), head.proof];
    await database.query('insert into bank_heads values (?, ?, ?)', values);
    await database.query('insert into bank_rows values (?, ?, 1)', ['Ɔ', '"\\\\ \\u0000 🙂"']);
    expect(await database.query('select * from public.bank_heads')).toEqual([head]);
    expect(await database.query('select key, length(key), data from bank_rows')).toEqual([
      { key: 'Ɔ', length: 1, data: '\\ \ufffd 🙂' },
    ]);
    const shown = `concat_ws(' ', current_setting('statement_timeout'), current_setting('lock_timeout'),
      current_setting('idle_in_transaction_session_timeout'), current_setting('transaction_isolation'),
      current_setting('idle_session_timeout'))`;
    const current = () => ask(Promise.resolve(database), shown);
    const expected = `0 10s 0 read committed ${way === 'pooled' ? '1min' : '0'}`;
    expect(await current()).toBe(expected);
    expect(await inTransaction(database, 'write', current)).toBe(expected);
    // Other clients of the pooler get the same session, with its defaults.
    expect(psql(url, `select ${shown}`)).toBe('1min 1ms 1min serializable 1min');
  });

  test('takes timeouts from the URL', async () => {
    const query =
      'statement_timeout=60000&lock_timeout=2s&idle_in_transaction_session_timeout=9000';
    const shown = `concat_ws(' ', current_setting('statement_timeout'), current_setting('lock_timeout'),
      current_setting('idle_in_transaction_session_timeout'))`;
    expect(await ask(open(`${server.url}?${query}`), shown)).toBe('1min 2s 9s');
    await expect(open(`${server.url}?lock_timeout=1';select'`)).rejects.toMatchObject(
      failure('MIRROR_DATABASE', 'invalid value for parameter "lock_timeout"'),
    );
    await expect(
      ask(open(`${server.url}?query_timeout=2000`), 'pg_sleep(600)'),
    ).rejects.toMatchObject(failure('MIRROR_UNREACHABLE', 'timeout'));
  });

  test('reads a + in a parameter as a space, or else as a plus sign', async () => {
    psql(server.url, "create user spaced password 'a b'", "create user added password 'a+b'");
    const as = (user: string, password: string) =>
      open(`${server.url}?user=${user}&password=${password}`);
    for (const user of ['spaced', 'added'])
      expect(await ask(as(user, 'a+b'), 'current_user')).toBe(user);
    await expect(as('spaced', 'a%2Bb')).rejects.toMatchObject({ code: 'MIRROR_DATABASE' });
    await expect(as('added', 's3cret+')).rejects.toMatchObject(
      failure('MIRROR_DATABASE', '[^;]*password authentication failed[^;]*$'),
    );
  });

  test('stays in its schema when another one appears before it, and refuses a missing one', async () => {
    const url = newDatabase('schemas');
    await startMirror(await open(url));
    psql(url, 'create schema mirror', 'create schema "Odd one"');
    await startMirror(await open(url));
    const inSchema = (name: string) => open(url, { PGOPTIONS: `-c search_path=${name}` });
    await startMirror(await inSchema(String.raw`"Odd\ one"`));
    await expect(startMirror(await inSchema('missing'))).rejects.toMatchObject(
      failure('MIRROR_DATABASE', 'no schema'),
    );
    expect(
      psql(url, "select schemaname from pg_tables where tablename = 'bank_rows' order by 1"),
    ).toBe('Odd one\npublic');
  });

  test.each(['latin1', 'sql_ascii'])('only an existing mirror opens in %s', async (encoding) => {
    const url = newDatabase(encoding, `encoding '${encoding}' template template0`);
    const refused = await open(url);
    await expect(startMirror(refused)).rejects.toMatchObject(
      failure('MIRROR_DATABASE', `encoding ${encoding.toUpperCase()}`),
    );
    await refused.close();
    expect(psql(url, "select to_regclass('anwansi_mirrors')")).toBe('');
    const earlier = newDatabase(`before_${encoding}`);
    const entry = await startMirror(await open(earlier));
    execFileSync('psql', ['-Xq', url], { input: execFileSync('pg_dump', [earlier]) });
    expect(await startMirror(await open(url))).toEqual(entry);
  });

  test('mirrors of tables with one name start together', async () => {
    const url = newDatabase('together');
    psql(url, 'alter database together set default_transaction_isolation = serializable');
    const databases = await Promise.all(Array.from({ length: 6 }, () => open(url)));
    const entries = await Promise.all(databases.map((database, id) => startMirror(database, id)));
    expect(new Set(entries.map(({ prefix }) => prefix)).size).toBe(6);
  });

  test('a mirror is created and upgraded in a database that publishes all tables', async () => {
    const url = newDatabase('published');
    psql(url, 'create publication everything for all tables');
    const database = await open(url);
    await startMirror(database);
    expect(await findEntry(database, 'bank')).toMatchObject({ format: 3 });
  });
});
