/**
 * A mirror's connection to PostgreSQL: it chooses a server, and classifies errors as temporary or lasting.
 *
 * A pooler can give each transaction another session, and the server or the role can have any defaults.
 * Every statement therefore runs in a transaction that first sets what the mirror depends on.
 */
import { isIP, Socket } from 'node:net';
import type { Client } from 'pg';
import { turns } from '../base/async.ts';
import { systemCode } from '../base/system-error.ts';
import { TableError } from '../verifier/tables/error.ts';
import { guardLogin } from './postgres-login.ts';
import {
  type PostgresCaller,
  type PostgresServer,
  type PostgresSettings,
  postgresSettings,
  urlReadings,
} from './postgres-url.ts';

const formats = { datestyle: 'ISO', timezone: 'UTC', bytea_output: 'hex', client_encoding: 'UTF8' };

/**
 * The SQLSTATEs of a lost connection, a server that has become read-only, a rolled back transaction, a
 * lack of resources, a lock, and a server that stops or starts.
 */
const temporaryState = /^(08|25006|25P0[34]|40|53|55P03|57)/;
/** The first byte from a server that has no TLS. */
const tlsDeclined = 'N'.charCodeAt(0);

const factsQuery = `select pg_is_in_recovery() as "isStandby", pg_backend_pid() as pid,
  current_setting('transaction_read_only') = 'on' as "isReadOnly",
  current_setting('idle_session_timeout', true) is not null as "hasIdleTimeout",
  current_setting('transaction_timeout', true) is not null as "hasTransactionTimeout",
  current_setting('search_path') as path, to_json(current_schemas(false)) as schemas,
  (select nspname from pg_class join pg_namespace on pg_namespace.oid = relnamespace
    where pg_class.oid = to_regclass('anwansi_mirrors')) as "mirrorSchema"`;

type SessionFacts = {
  readonly isStandby: boolean;
  readonly pid: number;
  readonly isReadOnly: boolean;
  readonly hasIdleTimeout: boolean;
  readonly hasTransactionTimeout: boolean;
  readonly path: string;
  /** The schemas of the search path that exist, and the first of them that has mirrors. */
  readonly schemas: readonly string[];
  readonly mirrorSchema: string | null;
};
type PostgresSession = {
  readonly client: Client;
  readonly facts: SessionFacts;
  /** The statements that each transaction starts with. */
  readonly localSettings: string;
  /** Starts a timer that breaks the connection after `connect_timeout`. */
  readonly startTimer: () => NodeJS.Timeout;
};
type PostgresFailure = { readonly reason: string; readonly isTemporary: boolean };
type PostgresDriver = typeof import('pg');

export type PostgresDatabase = {
  readonly dialect: 'postgres';
  readonly query: <Row>(sql: string, values?: readonly unknown[]) => Promise<readonly Row[]>;
  readonly close: () => Promise<void>;
};

function failureOf({ DatabaseError }: PostgresDriver, error: unknown): PostgresFailure {
  const code = systemCode(error);
  const reason = (error as Error).message || code;
  if (error instanceof DatabaseError) return { reason, isTemporary: temporaryState.test(code) };
  // The driver gives a closed connection no code. Codes other than the network's are those of TLS, or ours.
  // EPROTO is a TLS handshake that fails while a write is waiting.
  return { reason, isTemporary: code === '' || /^E(?!RR_|PROTO$)/.test(code) };
}

/** It has no cause, because the error of a library can carry the settings of its connection. */
function errorOf(failures: readonly PostgresFailure[]): TableError {
  const isTemporary = failures.some((failure) => failure.isTemporary);
  const reasons = failures.map(({ reason }) => reason).join('; ');
  return new TableError(isTemporary ? 'MIRROR_UNREACHABLE' : 'MIRROR_DATABASE', reasons);
}

function located(
  { host, port }: PostgresServer,
  { database }: PostgresSettings,
  failure: PostgresFailure,
): PostgresFailure {
  const name = isIP(host) === 6 ? `[${host}]` : host;
  return { ...failure, reason: `PostgreSQL at ${name}:${port}/${database}: ${failure.reason}` };
}

async function connect(
  driver: PostgresDriver,
  settings: PostgresSettings,
  server: PostgresServer,
): Promise<PostgresSession | PostgresFailure> {
  const { host, tls } = server;
  const { types } = driver;
  const socket = new Socket();
  let isTlsDeclined = false;
  if (tls !== null && settings.negotiation === 'postgres')
    socket.once('data', (reply: Buffer) => {
      isTlsDeclined = reply[0] === tlsDeclined;
    });
  const password = (): string => {
    if (server.password !== undefined) return server.password;
    const advice = 'it needs a password; set PGPASSWORD, or use a ~/.pgpass with mode 0600';
    throw new TableError('MIRROR_DATABASE', advice);
  };
  const client = new driver.Client({
    stream: () => socket,
    host: server.address,
    port: server.port,
    user: settings.user,
    password,
    database: settings.database,
    options: settings.options,
    application_name: settings.applicationName,
    ssl: tls !== null && { ...tls, host, ...(isIP(host) === 0 && { servername: host }) },
    sslnegotiation: tls === null ? 'postgres' : settings.negotiation,
    enableChannelBinding: tls !== null && settings.channelBinding !== 'disable',
    query_timeout: settings.queryMs,
    keepAlive: true,
    keepAliveInitialDelayMillis: 10_000,
    types: {
      getTypeParser: (id: number) =>
        id === types.builtins.INT8 ? Number : types.getTypeParser(id),
    },
  });
  guardLogin(client, settings, tls !== null);
  // The next query reports a connection that has broken while it was idle.
  client.on('error', () => undefined);
  const startTimer = (): NodeJS.Timeout =>
    setTimeout(() => socket.destroy(new Error('the connection timed out')), settings.connectMs);
  const localSettings = Object.entries({ ...settings.timeouts, ...formats })
    .map(([name, value]) => `set local ${name} = ${driver.escapeLiteral(value)}`)
    .join('; ');
  // This includes the first query, because a pooler accepts clients while its server is down.
  const timer = startTimer();
  try {
    await client.connect();
    await client.query(`begin isolation level read committed; ${localSettings}`);
    const facts = (await client.query<SessionFacts>(factsQuery)).rows[0]!;
    // A pooler makes up the id of its client's process. Its sessions are shared, so we leave them unchanged.
    const isOwnSession = facts.pid === Object(client).processID;
    if (isOwnSession && facts.hasIdleTimeout) await client.query('set idle_session_timeout = 0');
    await client.query('commit');
    return { client, facts, localSettings, startTimer };
  } catch (error) {
    socket.destroy();
    const failure = failureOf(driver, error);
    const plain = (): Promise<PostgresSession | PostgresFailure> =>
      connect(driver, settings, { ...server, tls: null });
    if (isTlsDeclined)
      return settings.plainText === 'never' ? { ...failure, isTemporary: false } : plain();
    // With 28000, the server's rules may admit this user only without TLS.
    const hasTlsFailed =
      error instanceof driver.DatabaseError
        ? error.code === '28000'
        : !failure.isTemporary && !(error instanceof TableError);
    if (tls === null || !hasTlsFailed || settings.plainText !== 'if-tls-fails') return failure;
    const second = await plain();
    if ('client' in second || second.reason === failure.reason) return second;
    return { ...second, reason: `${failure.reason}; without TLS: ${second.reason}` };
  } finally {
    clearTimeout(timer);
  }
}

/** Why a server is not of the wanted kind, or null. */
function mismatchOf(
  { isReadOnly, isStandby }: SessionFacts,
  kind: PostgresSettings['kind'],
  access: 'read' | 'write',
): string | null {
  if (isReadOnly && (access === 'write' || kind === 'read-write')) return 'it is read-only';
  if (!isReadOnly && kind === 'read-only') return 'it is not read-only';
  if (isStandby && kind === 'primary') return 'it is a standby';
  if (!isStandby && (kind === 'standby' || kind === 'prefer-standby')) return 'it is not a standby';
  return null;
}

/** Puts the schema that has mirrors first, so that a new schema before it cannot start a second copy. */
function searchPathOf({ path, schemas, mirrorSchema }: SessionFacts): readonly string[] {
  if (mirrorSchema !== null) return [mirrorSchema, ...schemas];
  // A path that names a missing schema is a mistake, which the server reports. An empty one is a precaution.
  const namesNoSchema = /^(""|pg_catalog|pg_temp|[, ])*$/.test(path);
  return namesNoSchema ? ['public'] : schemas.filter((name) => !name.startsWith('pg_'));
}

function databaseOf(
  driver: PostgresDriver,
  { client, facts, localSettings, startTimer }: PostgresSession,
  failed: (error: unknown) => TableError,
): PostgresDatabase {
  const path = searchPathOf(facts).map(driver.escapeIdentifier).join() || "''";
  const settings = [
    localSettings,
    `set local search_path = ${path}`,
    ...(facts.hasTransactionTimeout ? ['set local transaction_timeout = 0'] : []),
  ].join('; ');
  let isInTransaction = false;
  const run = async <Row>(sql: string, values: readonly unknown[]): Promise<readonly Row[]> => {
    if (/^begin\b/.test(sql)) {
      isInTransaction = true;
      // This never waits for a lock. TCP alone needs many minutes to give up on a host that has vanished.
      const timer = startTimer();
      await client.query(`${sql}; ${settings}`).finally(() => clearTimeout(timer));
      return [];
    }
    if (isInTransaction) {
      isInTransaction = sql !== 'commit' && sql !== 'rollback';
      let count = 0;
      const text = sql.replaceAll('?', () => `$${++count}`);
      return (await client.query(text, [...values])).rows;
    }
    try {
      await run('begin isolation level read committed', []);
      const rows = await run<Row>(sql, values);
      await run('commit', []);
      return rows;
    } catch (error) {
      if (isInTransaction) await run('rollback', []).catch(() => undefined);
      throw error;
    }
  };
  const { exclusive } = turns();
  return {
    dialect: 'postgres',
    query: <Row>(sql: string, values: readonly unknown[] = []) =>
      exclusive('query', () => run<Row>(sql, values)).catch((error: unknown) =>
        Promise.reject(failed(error)),
      ),
    close: () => client.end().catch(() => undefined),
  };
}

/** Connects to the first server of the wanted kind. For writing, that is never a read-only server. */
async function openFirstServer(
  settings: PostgresSettings,
  access: 'read' | 'write',
): Promise<PostgresDatabase> {
  const driver = await import('pg').catch(() => {
    throw new TableError('MIRROR_DATABASE', 'the optional package pg is not installed');
  });
  const { kind, servers } = settings;
  const failures = new Map<PostgresServer, PostgresFailure>();
  for (const wanted of kind === 'prefer-standby' ? ([kind, 'any'] as const) : [kind]) {
    for (const server of servers) {
      const session = await connect(driver, settings, server);
      if (!('client' in session)) {
        failures.set(server, located(server, settings, session));
        continue;
      }
      const database = databaseOf(driver, session, (error) =>
        errorOf([located(server, settings, failureOf(driver, error))]),
      );
      const reason = mismatchOf(session.facts, wanted, access);
      if (reason === null) return database;
      await database.close();
      failures.set(server, located(server, settings, { reason, isTemporary: true }));
    }
  }
  throw errorOf([...failures.values()]);
}

/** @throws TableError MIRROR_UNREACHABLE, MIRROR_DATABASE */
export async function openPostgres(
  url: string,
  access: 'read' | 'write',
  caller: PostgresCaller,
): Promise<PostgresDatabase> {
  const failures: PostgresFailure[] = [];
  for (const reading of urlReadings(url)) {
    try {
      return await openFirstServer(postgresSettings(reading, caller), access);
    } catch (error) {
      if (!(error instanceof TableError)) throw error;
      if (error.message === failures[0]?.reason) continue;
      failures.push({ reason: error.message, isTemporary: error.code === 'MIRROR_UNREACHABLE' });
    }
  }
  throw errorOf(failures);
}
