/**
 * Turns a `postgres://` URL, the `PG*` variables and the files that they name into the settings of a
 * connection, by the rules of psql. No message quotes the URL, because any part of a malformed one can be
 * a piece of its password.
 */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { homedir, userInfo } from 'node:os';
import { join } from 'node:path';
import { type ConnectionOptions, getCACertificates } from 'node:tls';
import { systemReason } from '../base/system-error.ts';
import { quoted, TableError } from '../verifier/tables/error.ts';

const defaultPort = 5432;
const defaultConnectSeconds = 10;
const defaultSocketFolder = '/var/run/postgresql';

/** The parameters that have a variable, which applies if the URL lacks the parameter. */
const variables = {
  host: 'PGHOST',
  hostaddr: 'PGHOSTADDR',
  port: 'PGPORT',
  dbname: 'PGDATABASE',
  user: 'PGUSER',
  password: 'PGPASSWORD',
  passfile: 'PGPASSFILE',
  options: 'PGOPTIONS',
  application_name: 'PGAPPNAME',
  connect_timeout: 'PGCONNECT_TIMEOUT',
  target_session_attrs: 'PGTARGETSESSIONATTRS',
  sslmode: 'PGSSLMODE',
  sslnegotiation: 'PGSSLNEGOTIATION',
  sslrootcert: 'PGSSLROOTCERT',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
  ssl_min_protocol_version: 'PGSSLMINPROTOCOLVERSION',
  channel_binding: 'PGCHANNELBINDING',
  require_auth: 'PGREQUIREAUTH',
  service: 'PGSERVICE',
} as const;
const loginMethods = ['none', 'password', 'md5', 'scram-sha-256', 'gss', 'sspi', 'oauth'] as const;
const bindingModes = ['disable', 'prefer', 'require'] as const;
const tlsVersions = ['tlsv1', 'tlsv1.1', 'tlsv1.2', 'tlsv1.3'];
const serverKinds = [
  'any',
  'read-write',
  'read-only',
  'primary',
  'standby',
  'prefer-standby',
] as const;
const sslModes = ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full', 'no-verify'];
/** The modes that get the weaker checks of psql from `uselibpqcompat`, a parameter of the package pg. */
const compatibleModes: readonly unknown[] = ['prefer', 'require', 'verify-ca'];
/**
 * A large table needs long statements, and the mirror computes between those of one transaction. Only a
 * parameter of the URL overrides these.
 */
const defaultTimeouts = {
  statement_timeout: '0',
  idle_in_transaction_session_timeout: '0',
  lock_timeout: '10s',
};
/** The older parameter `ssl`, as values of `sslmode`. */
const sslAliases = new Map([
  ['true', 'verify-full'],
  ['1', 'verify-full'],
  ['false', 'disable'],
  ['0', 'disable'],
]);

const knownParameters = [
  ...Object.keys({ ...variables, ...defaultTimeouts }),
  'fallback_application_name',
  'query_timeout',
  'ssl',
  'sslpassword',
  'uselibpqcompat',
];
/** An unknown parameter with such a name is taken to ask for protection, unless it is listed as harmless. */
const protectiveName = /ssl|tls|gss|auth|cert|crypt|secur|verif|binding|require/;
const harmlessSettings = [
  /^(sslsni|sslcompression|sslmaxprotocolversion|sslkeylogfile|gsslib|gssdelegation)=/,
  /^(gssencmode=(disable|prefer)|sslcertmode=allow|requiressl=0|sslaccept=accept_invalid_certs)$/,
];
/** The variables with which psql provides a protection that the mirror lacks. */
const unsupportedVariable = /^PG(GSSENCMODE|REQUIREPEER|REQUIRESSL|SSLCERTMODE|SSLCRL|SSLCRLDIR)$/;
const unitMs = { ms: 1, s: 1_000, min: 60_000, h: 3_600_000, d: 86_400_000 };
/** A longer timer would fire at once. */
const queryMsMax = 2 ** 31 - 1;

export type LoginMethod = (typeof loginMethods)[number];
type UrlParameters = Readonly<Record<string, string | undefined>>;

export type PostgresCaller = {
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly resolvePath: (path: string) => string;
  readonly warn?: (text: string) => void;
};

export type PostgresServer = {
  /** A name, an IP address, or the folder of a socket. */
  readonly host: string;
  /** Where to connect: `hostaddr`, or else the host. */
  readonly address: string;
  readonly port: number;
  readonly password: string | undefined;
  /** Null if the connection does not try TLS. */
  readonly tls: ConnectionOptions | null;
};

export type PostgresSettings = {
  /** In the order in which they are tried. */
  readonly servers: readonly PostgresServer[];
  readonly kind: (typeof serverKinds)[number];
  readonly user: string;
  readonly database: string;
  readonly options: string | undefined;
  readonly applicationName: string;
  readonly connectMs: number;
  /** The time limit for the answer to a statement. 0 means none. */
  readonly queryMs: number;
  /** The server's settings for each transaction, by name. The server checks their values. */
  readonly timeouts: Readonly<Record<string, string>>;
  /** When a connection that has tried TLS may do without it. */
  readonly plainText: 'never' | 'if-not-offered' | 'if-tls-fails';
  readonly negotiation: 'postgres' | 'direct';
  /** The authentication methods that the server may use. */
  readonly loginMethods: readonly LoginMethod[];
  readonly channelBinding: (typeof bindingModes)[number];
};

const invalid = (text: string): TableError => new TableError('MIRROR_DATABASE', text);
const malformed = (): TableError =>
  invalid('the database URL is malformed; percent-encode its user name and password');

function oneOf<T extends string>(name: string, value: string, choices: readonly T[]): T {
  if (choices.includes(value as T)) return value as T;
  throw invalid(`the database's ${name} must be one of ${choices.join(', ')}`);
}

/** A percent sign that starts no escape stands for itself. */
function decoded(text: string): string {
  if (text.includes('%00')) throw malformed();
  try {
    return text.replace(/(%[\da-f]{2})+/gi, decodeURIComponent);
  } catch {
    throw malformed();
  }
}

function parametersOf(url: string): UrlParameters {
  const [, user = '', password = '', hosts, dbname = '', query = ''] =
    /^\w+:\/\/(?:([^/?:]*)(?::([^/?]*))?@)?([^/?@]*)(?:\/([^?@]*))?(?:\?(.*))?$/s.exec(url) ?? [];
  if (hosts === undefined) throw malformed();
  const servers = hosts.split(',').map((server) => {
    const [, inBrackets, name, port = ''] =
      /^(?:\[([^\]]+)\]|([^:[\]]*))(?::(\d*))?$/.exec(server) ?? [];
    const host = inBrackets ?? name;
    if (host === undefined) throw malformed();
    return { host, port };
  });
  const pairs: [string, string][] = Object.entries({
    user,
    password,
    dbname,
    host: servers.map(({ host }) => host).join(),
    port: servers.some(({ port }) => port !== '') ? servers.map(({ port }) => port).join() : '',
  });
  for (const pair of query.split('&').filter(Boolean)) {
    const [, name, value] = /^([^=@]+)=(.*)$/s.exec(pair) ?? [];
    if (name === undefined || value === undefined) throw malformed();
    // Anywhere else, it probably ends a password that has a question mark.
    if (value.includes('@') && name !== 'user' && name !== 'password') throw malformed();
    pairs.push([name, value]);
  }
  return Object.fromEntries(
    pairs.filter(([, value]) => value !== '').map((pair) => pair.map(decoded)),
  );
}

const bareName = (name: string): string => name.toLowerCase().replace(/[^a-z\d]/g, '');

function asksForProtection(name: string, value = ''): boolean {
  const isHarmless = harmlessSettings.some((form) => form.test(`${bareName(name)}=${value}`));
  return value !== '' && protectiveName.test(bareName(name)) && !isHarmless;
}

/** Warns about each setting that has no effect, or refuses it if it asks for protection. */
function checkUnknown(
  url: string,
  inUrl: UrlParameters,
  { environment, warn }: PostgresCaller,
): void {
  const lack = 'asks for protection that the mirror cannot provide';
  // What follows a password can be a part of it, if the password has an ampersand.
  const [quotable = ''] = url.split(/(?<=password=)/i);
  for (const [name, value] of Object.entries(inUrl)) {
    if (knownParameters.includes(name)) continue;
    const shown = quotable.includes(`${name}=`) ? quoted(name) : 'after the password';
    const meant = knownParameters.find((known) => bareName(known) === bareName(name));
    const subject = `the database URL's parameter ${shown}`;
    if (asksForProtection(name, value))
      throw invalid(`${subject} ${meant ? `must be spelled ${meant}` : lack}`);
    warn?.(`${subject} is unknown, so it is ignored${meant ? `; write ${meant}` : ''}`);
  }
  for (const [variable, value] of Object.entries(environment)) {
    const name = unsupportedVariable.exec(variable)?.[1]?.toLowerCase();
    if (name !== undefined && inUrl[name] === undefined && asksForProtection(name, value))
      throw invalid(`the variable ${variable} ${lack}`);
  }
}

/** `require_auth` lists either the allowed methods, or the forbidden ones with a `!` before each. */
function loginMethodsOf(list: string | undefined): readonly LoginMethod[] {
  const entries = list?.split(',') ?? [];
  const isNegated = entries.every((entry) => entry.startsWith('!'));
  const named = entries.map((entry) =>
    oneOf('require_auth', isNegated ? entry.slice(1) : entry, loginMethods),
  );
  return loginMethods.filter((method) => named.includes(method) !== isNegated);
}

function queryMsOf(text: string): number {
  const [, count, unit = 'ms'] = /^(\d+(?:\.\d+)?) ?(ms|s|min|h|d)?$/.exec(text) ?? [];
  if (count === undefined)
    throw invalid("the database's query_timeout must be a duration such as 500ms, 30s or 5min");
  return Math.min(Math.ceil(Number(count) * unitMs[unit as keyof typeof unitMs]), queryMsMax);
}

/** The `sslmode` that a URL implies without naming one. It overrides PGSSLMODE. */
function impliedSslMode({ ssl, sslrootcert, sslcert, sslkey }: UrlParameters): string | undefined {
  if (sslrootcert ?? sslcert ?? sslkey) return 'verify-full';
  return ssl && (sslAliases.get(ssl) ?? ssl);
}

/** Unlike in psql, an explicit mode verifies both the certificate and the host's name. */
function tlsOf(
  given: UrlParameters,
  inUrl: UrlParameters,
  home: string,
  { resolvePath }: PostgresCaller,
): Pick<PostgresSettings, 'plainText'> & Pick<PostgresServer, 'tls'> {
  const mustHaveTls = given.sslnegotiation === 'direct' || given.sslrootcert === 'system';
  const named = given.sslmode ?? (mustHaveTls ? 'verify-full' : undefined);
  const mode = named && oneOf('sslmode', named, sslModes);
  if (mode === 'disable') return { tls: null, plainText: 'never' };
  const read = (parameter: string, defaultName: string): string | undefined => {
    const path = given[parameter] ?? join(home, '.postgresql', defaultName);
    if (given[parameter] === undefined && !existsSync(path)) return undefined;
    try {
      return readFileSync(resolvePath(path), 'utf8');
    } catch (error) {
      throw invalid(`cannot read the database's ${parameter} ${path}: ${systemReason(error)}`);
    }
  };
  const ca =
    given.sslrootcert === 'system'
      ? [...getCACertificates('default'), ...getCACertificates('system')]
      : read('sslrootcert', 'root.crt');
  // Anyone can get a certificate from the system's authorities, so it proves nothing without its name.
  const isLikePsql =
    inUrl.uselibpqcompat === 'true' &&
    compatibleModes.includes(inUrl.sslmode) &&
    given.sslrootcert !== 'system';
  if (isLikePsql && mode === 'verify-ca' && ca === undefined)
    throw invalid("the database's sslmode verify-ca needs sslrootcert");
  const isUnverified =
    mode === undefined || mode === 'no-verify' || (isLikePsql && ca === undefined);
  // Node already refuses the versions before 1.2.
  const oldest = given.ssl_min_protocol_version?.toLowerCase() ?? 'tlsv1.2';
  const needsTls13 = oneOf('ssl_min_protocol_version', oldest, tlsVersions) === 'tlsv1.3';
  const tls: ConnectionOptions = {
    ca,
    cert: read('sslcert', 'postgresql.crt'),
    key: read('sslkey', 'postgresql.key'),
    passphrase: given.sslpassword,
    rejectUnauthorized: !isUnverified,
    ...(needsTls13 && { minVersion: 'TLSv1.3' }),
    ...(isLikePsql && { checkServerIdentity: () => undefined }),
  };
  if (mode === undefined) return { tls, plainText: needsTls13 ? 'never' : 'if-tls-fails' };
  const isOptional = (mode === 'allow' || mode === 'prefer') && !mustHaveTls;
  return { tls, plainText: isOptional ? 'if-not-offered' : 'never' };
}

/** The lines of a password file, as fields with their escapes. psql ignores a file that others can read. */
function passwordLines(path: string): readonly (readonly string[])[] {
  try {
    if (process.platform !== 'win32' && (statSync(path).mode & 0o077) !== 0) return [];
    return readFileSync(path, 'utf8')
      .split(/\r?\n/)
      .map((line) => [...line.matchAll(/((?:\\.|\\$|[^:\\])*):?/g)].map(([, field]) => field!));
  } catch {
    return [];
  }
}

function storedPassword(path: string, wanted: readonly string[]): string | undefined {
  const plain = (field = ''): string => field.replace(/\\(.)/g, '$1');
  const line = passwordLines(path).find((fields) =>
    wanted.every((value, at) => fields[at] === '*' || plain(fields[at]) === value),
  );
  return plain(line?.[wanted.length]) || undefined;
}

function addressesOf(
  given: UrlParameters,
  isVerified: boolean,
): Pick<PostgresServer, 'host' | 'address' | 'port'>[] {
  const listed = given.host ?? given.hostaddr;
  if (listed === undefined && given.service !== undefined)
    throw invalid('service files are not supported; put the host into the database URL');
  // A socket has no TLS, so it must not stand in for a server that has failed verification.
  const hosts = listed?.split(',') ?? ['localhost', ...(isVerified ? [] : [defaultSocketFolder])];
  const addresses = given.hostaddr?.split(',') ?? hosts;
  const ports = (given.port ?? '').split(',');
  if (addresses.length !== hosts.length || (ports.length > 1 && ports.length !== hosts.length))
    throw invalid("the database's lists of hosts, addresses and ports have different lengths");
  return hosts.map((name, at) => {
    const port = Number((ports[at] ?? ports[0]) || defaultPort);
    if (!Number.isInteger(port) || port < 1 || port > 65_535)
      throw invalid("the database's port must be a number from 1 to 65535");
    const host = name || addresses[at] || 'localhost';
    return { host, address: addresses[at] || host, port };
  });
}

function systemUser(): string {
  try {
    return userInfo().username;
  } catch {
    throw invalid('this process has no user name; put one into the database URL');
  }
}

/**
 * The meanings of a URL, in the order in which they are tried. A `+` in a parameter is a space to the
 * package pg and to release 0.5, and a plus sign to psql.
 */
export function urlReadings(url: string): readonly string[] {
  const withSpaces = url.replace(/\?.*/s, (query) => query.replaceAll('+', '%20'));
  return withSpaces === url ? [url] : [withSpaces, url];
}

/** @throws TableError MIRROR_DATABASE */
export function postgresSettings(url: string, caller: PostgresCaller): PostgresSettings {
  const { environment, resolvePath } = caller;
  const inUrl = parametersOf(url);
  checkUnknown(url, inUrl, caller);
  const given: Record<string, string | undefined> = {
    sslmode: impliedSslMode(inUrl),
    ...inUrl,
  };
  for (const [name, variable] of Object.entries(variables))
    given[name] ??= environment[variable] || undefined;

  const home = environment.HOME || homedir();
  const user = given.user ?? (environment.USER || systemUser());
  const database = given.dbname ?? user;
  const defaultPassfile =
    process.platform === 'win32'
      ? join(environment.APPDATA ?? home, 'postgresql', 'pgpass.conf')
      : join(home, '.pgpass');
  const passfile = resolvePath(given.passfile ?? defaultPassfile);
  const { tls, plainText } = tlsOf(given, inUrl, home, caller);
  const addresses = addressesOf(given, tls?.rejectUnauthorized === true);
  const servers = addresses.map(({ host, address, port }): PostgresServer => {
    const stored = (name: string): string | undefined =>
      storedPassword(passfile, [name, `${port}`, database, user]);
    const password =
      given.password ??
      stored(host) ??
      (host === defaultSocketFolder ? stored('localhost') : undefined);
    return { host, address, port, password, tls: address.startsWith('/') ? null : tls };
  });
  const seconds = given.connect_timeout ?? '0';
  if (!/^-?\d{1,6}$/.test(seconds))
    throw invalid("the database's connect_timeout must be a number of seconds");
  return {
    servers,
    kind: oneOf('target_session_attrs', given.target_session_attrs ?? 'any', serverKinds),
    user,
    database,
    options: given.options,
    applicationName: given.application_name ?? given.fallback_application_name ?? 'anwansi',
    connectMs: (Number(seconds) > 0 ? Number(seconds) : defaultConnectSeconds) * 1_000,
    queryMs: queryMsOf(inUrl.query_timeout || '0'),
    timeouts: Object.fromEntries(
      Object.entries(defaultTimeouts).map(([name, value]) => [name, inUrl[name] ?? value]),
    ),
    plainText,
    loginMethods: loginMethodsOf(given.require_auth),
    channelBinding: oneOf('channel_binding', given.channel_binding ?? 'disable', bindingModes),
    negotiation: oneOf('sslnegotiation', given.sslnegotiation ?? 'postgres', [
      'postgres',
      'direct',
    ]),
  };
}
