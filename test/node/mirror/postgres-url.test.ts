// Goal: URLs, variables and password files mean what they mean to psql, an explicit sslmode verifies the
// server, and no refusal quotes a password.
// Method: examples, without a connection. `test/integration/tables/postgres.long.test.ts` uses real servers.
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { postgresSettings, urlReadings } from '../../../node/mirror/postgres-url.ts';

const home = mkdtempSync(join(tmpdir(), 'anwansi-postgres-url-'));
afterAll(() => rmSync(home, { recursive: true }));
writeFileSync(join(home, 'ca.pem'), 'an authority');

const settingsOf = (rest: string, variables: Record<string, string> = {}) =>
  postgresSettings(`postgres://${rest}`, {
    environment: { HOME: home, USER: 'me', ...variables },
    resolvePath: (path) => resolve(home, path),
  });

test.each([
  ['', {}, 'me me localhost:5432 /var/run/postgresql:5432'],
  ['?sslmode=prefer', {}, 'me me localhost:5432'],
  ['', { PGSSLMODE: 'verify-full' }, 'me me localhost:5432'],
  ['', { PGHOST: 'a,b', PGPORT: '7', PGUSER: 'u', PGDATABASE: 'd' }, 'u d a:7 b:7'],
  ['u@h:1/d', { PGHOST: 'a', PGPORT: '7', PGUSER: 'x', PGDATABASE: 'x' }, 'u d h:1'],
  ['u@a:1,[::1]:2,c/d', {}, 'u d a:1 ::1:2 c:5432'],
  ['u@/d?host=/run/pg', {}, 'u d /run/pg:5432'],
  ['%2Frun%2Fpg:1/a%2Fb%20%C6%86', {}, 'me a/b Ɔ /run/pg:1'],
  ['x@h/x?user=u@corp&dbname=d&host=a,b&port=1,2', {}, 'u@corp d a:1 b:2'],
  ['h/d?lock_timeout=&pgbouncer=true', { PGSERVICE: 's' }, 'me d h:5432'],
])('finds the servers of postgres://%s with %j', (rest, variables, expected) => {
  const { user, database, servers } = settingsOf(rest, variables);
  const addresses = servers.map(({ address, port }) => `${address}:${port}`);
  expect([user, database, ...addresses].join(' ')).toBe(expected);
});

test.each([
  ['u:a%2Fb%3F%40@h', 'a/b?@'],
  ['u:a@b:#100%@h', 'a@b:#100%'],
  ['h?password=a+b@c', 'a+b@c'],
  ['h', 'variable'],
])('finds the password of postgres://%s', (rest, password) => {
  expect(settingsOf(rest, { PGPASSWORD: 'variable' }).servers).toMatchObject([
    { host: 'h', password },
  ]);
});

test.each([
  ['u:a+b@h/d', ['a+b']],
  ['h?password=a%2Bb', ['a+b']],
  ['h?password=a+b', ['a b', 'a+b']],
])('tries each meaning of the + in postgres://%s', (rest, expected) => {
  const passwords = urlReadings(rest).map((reading) => settingsOf(reading).servers[0]!.password);
  expect(passwords).toEqual(expected);
});

test('the timeouts of release 0.5 override the defaults', () => {
  expect(settingsOf('h')).toMatchObject({ queryMs: 0, timeouts: { lock_timeout: '10s' } });
  expect(settingsOf('h?lock_timeout=500&query_timeout=7000')).toMatchObject({
    queryMs: 7_000,
    timeouts: { lock_timeout: '500', statement_timeout: '0' },
  });
});

test('query_timeout takes a unit, and fits into a timer', () => {
  const queryMs = (text: string) => settingsOf(`h?query_timeout=${text}`).queryMs;
  expect(['5ms', '1.5s', '2min', '99d'].map(queryMs)).toEqual([5, 1_500, 120_000, 2 ** 31 - 1]);
});

test('warns about unknown parameters, and quotes no part of a password', () => {
  const warnings: string[] = [];
  postgresSettings('postgres://u@h?ssl=1&connectTimeout=3&sslsni=1&password=s3&cret=x', {
    environment: { HOME: home },
    resolvePath: resolve,
    warn: (text) => warnings.push(text),
  });
  const expected = [/connectTimeout.*write connect_timeout/, /sslsni/, /after the password/];
  expect(warnings).toEqual(expected.map((form) => expect.stringMatching(form)));
});

test('refuses a variable that asks for unsupported protection, unless the URL overrides it', () => {
  expect(() => settingsOf('h', { PGGSSENCMODE: 'require' })).toThrow('PGGSSENCMODE');
  expect(() => settingsOf('h', { PGGSSENCMODE: 'prefer', PGSSLCRL: '' })).not.toThrow();
  expect(() => settingsOf('h?gssencmode=disable', { PGGSSENCMODE: 'require' })).not.toThrow();
});

test('each host has its own line in the password file, which others must not be able to read', () => {
  const file = join(home, 'passwords');
  const lines = [
    '#a:*:*:*:comment',
    'a:1:*:*:other port',
    String.raw`a:5432:d:u:x\:y\\`,
    String.raw`\:\:1:*:*:u:six`,
    'localhost:*:*:*:local',
    'a:*:*:*:later',
  ];
  writeFileSync(file, lines.join('\r\n'), { mode: 0o600 });
  const passwords = () =>
    settingsOf('u@/d?host=a,::1,/var/run/postgresql,b', { PGPASSFILE: 'passwords' }).servers.map(
      ({ password }) => password,
    );
  expect(passwords()).toEqual(['x:y\\', 'six', 'local', undefined]);
  chmodSync(file, 0o640);
  expect(passwords()).toEqual([undefined, undefined, undefined, undefined]);
});

test.each([
  ['', {}, false, 'if-tls-fails'],
  ['sslmode=prefer', {}, true, 'if-not-offered'],
  ['sslmode=require', { PGSSLMODE: 'disable' }, true, 'never'],
  ['sslmode=verify-ca', {}, true, 'never'],
  ['', { PGSSLMODE: 'require' }, true, 'never'],
  ['', { PGSSLROOTCERT: 'system' }, true, 'never'],
  ['sslnegotiation=direct', {}, true, 'never'],
  ['sslrootcert=ca.pem', { PGSSLMODE: 'disable' }, true, 'never'],
  ['ssl=true&uselibpqcompat=true', {}, true, 'never'],
  ['sslmode=require&uselibpqcompat=true', {}, false, 'never'],
  ['sslmode=allow&uselibpqcompat=true', {}, true, 'if-not-offered'],
  ['uselibpqcompat=true', { PGSSLMODE: 'require' }, true, 'never'],
  ['ssl_min_protocol_version=TLSv1.3', {}, false, 'never'],
  ['sslmode=no-verify', {}, false, 'never'],
  ['sslmode=disable', {}, undefined, 'never'],
  ['sslmode=require&host=/run/pg', {}, undefined, 'never'],
])('chooses the TLS of ?%s with %j', (query, variables, isVerified, expected) => {
  const { servers, plainText } = settingsOf(`h?${query}`, variables);
  expect([servers[0]!.tls?.rejectUnauthorized, plainText]).toEqual([isVerified, expected]);
});

test.each([
  ['sslmode=require&sslrootcert=ca.pem', true],
  ['sslmode=require&sslrootcert=ca.pem&uselibpqcompat=true', false],
  ['sslmode=require&sslrootcert=system&uselibpqcompat=true', true],
  ['sslmode=verify-full&sslrootcert=ca.pem&uselibpqcompat=true', true],
])("?%s checks the host's name: %s", (query, isChecked) => {
  const { tls } = settingsOf(`h?${query}`).servers[0]!;
  expect(tls!.rejectUnauthorized).toBe(true);
  expect(tls!.checkServerIdentity === undefined).toBe(isChecked);
});

test.each([
  ['u:s3/cret@h/d', 'malformed'],
  ['u:12/s3cret@h/d', 'malformed'],
  ['u:12?s3=cret@h/d', 'malformed'],
  ['u:s3cret/d', 'malformed'],
  ['u:s3cret%ff@h', 'malformed'],
  ['u:s3cret%00@h', 'malformed'],
  ['h?password=s3&cret', 'malformed'],
  ['h?port=s3cret', 'port'],
  ['h:65536', 'port'],
  ['a,b,c?port=1,2', 'lengths'],
  ['h?sslmode=s3cret', 'sslmode'],
  ['h?sslmode=verify-ca&uselibpqcompat=true', 'needs sslrootcert'],
  ['u:s3cret@h?sslrootcert=missing.pem', 'sslrootcert missing.pem'],
  ['h?target_session_attrs=s3cret', 'target_session_attrs'],
  ['h?connect_timeout=s3cret', 'connect_timeout'],
  ['h?query_timeout=s3cret', 'query_timeout'],
  ['h?channel_binding=s3cret', 'channel_binding'],
  ['h?require_auth=md5,!password', 'require_auth'],
  ['h?ssl_min_protocol_version=s3cret', 'ssl_min_protocol_version'],
  ['h?sslMode=verify-full', 'spelled sslmode'],
  ['h?S_S_L-mode=verify-full', 'spelled sslmode'],
  ['h?channelBinding=require', 'spelled channel_binding'],
  ['h?gssencmode=require', 'gssencmode.*protection'],
  ['h?sslcrl=s3cret', 'sslcrl.*protection'],
  ['h?password=s3&cretssl=1', 'after the password'],
  ['?service=books', 'service files'],
])('refuses postgres://%s', (rest, reason) => {
  const message = expect.stringMatching(new RegExp(`^(?!.*(s3|cret)).*${reason}`));
  expect(() => settingsOf(rest)).toThrow(
    expect.objectContaining({ code: 'MIRROR_DATABASE', message }),
  );
});
