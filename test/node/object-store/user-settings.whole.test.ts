// Goal: commands understand ~/.aws as the AWS CLI does, and never fall back to instance metadata.
// Method: a temporary home folder. One mock on loopback stands in for STS, SSO and the metadata address.
import { createHash, generateKeyPairSync } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeEach, expect, test, vi } from 'vitest';
import { userSettings } from '../../../node/object-store/user-settings.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { mockStore } from '../../support/object-store/mock-store.ts';

const mock = await mockStore();
afterAll(() => mock.stop());
const later = '2999-01-01T00:00:00Z';
const role = 'arn:aws:iam::123456789012:role/reader';
const ownKeys = 'aws_access_key_id = OWN\naws_secret_access_key = made-up\n';
let home: string;

beforeEach(() => {
  const place = newPlace();
  home = place.directory;
  for (const name of Object.keys(process.env))
    if (/^AWS_|_proxy$/i.test(name)) vi.stubEnv(name, undefined);
  vi.stubEnv('HOME', home);
  vi.stubEnv('AWS_ENDPOINT_URL', mock.endpoint);
  vi.stubEnv('AWS_EC2_METADATA_SERVICE_ENDPOINT', mock.endpoint);
  mock.reset();
  return () => {
    vi.unstubAllEnvs();
    place.remove();
  };
});

function save(name: string, text: string): string {
  const path = join(home, '.aws', name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  return path;
}

const loadKeys = async () => (await userSettings(process.env, undefined)).keys();

function serveRole(action: string): void {
  const keys = `<AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>${later}</Expiration>`;
  const result = `<${action}Result><Credentials>${keys}</Credentials></${action}Result>`;
  mock.misbehave = (_, response) =>
    response.end(`<${action}Response>${result}</${action}Response>`);
}

const services = 'services = local\n[services local]\n';
test.each([
  [`${services}s3 =\n  endpoint_url = right\nsts =\n  endpoint_url = wrong`, 'right'],
  [`endpoint_url = wrong\n${services}s3 = # ours\r\n\tendpoint_url=right\r\n`, 'right'],
  [`endpoint_url = right\n${services}sts =\n  endpoint_url = wrong`, 'right'],
  ['s3 =\n  endpoint_url = right\nendpoint_url = wrong', 'right'],
  ['sqs =\n  endpoint_url = wrong', undefined],
  ['endpoint_url = wrong\nignore_configured_endpoint_urls = true', undefined],
])('the endpoint of %j is %s', async (text, endpoint) => {
  save('config', `[default]\nendpoint_url = wrong\n[profile "my own"]\n${text}`);
  save('credentials', `[my own]\n${ownKeys}region = eu-west-1`);
  const settings = await userSettings({ HOME: home, AWS_PROFILE: 'my own' }, undefined);
  expect(settings).toMatchObject({ endpoint, region: 'eu-west-1' });
});

test('without settings there are no keys, and no server is asked', async () => {
  expect(await loadKeys()).toBeNull();
  expect(mock.requests).toEqual([]);
});

test.each([
  'services = missing',
  'credential_process = false',
  `role_arn = ${role}`,
  `role_arn = ${role}\nsource_profile = missing`,
  'sso_session = missing',
])('the broken profile %j is an error, and no server is asked', async (text) => {
  save('config', `[default]\n${text}`);
  await expect(userSettings({ HOME: home }, undefined)).rejects.toMatchObject({
    code: 'OBJECT_CREDENTIALS',
  });
  expect(mock.requests).toEqual([]);
});

test('credential_process runs again only when its keys expire', async () => {
  const offer = (AccessKeyId: string, Expiration: string): string =>
    save('keys', JSON.stringify({ Version: 1, AccessKeyId, SecretAccessKey: 's', Expiration }));
  const soon = new Date(Date.now() + 120_000).toISOString();
  save('config', `[default]\ncredential_process = cat "${offer('FIRST', soon)}"`);
  const { keys } = await userSettings(process.env, undefined);
  for (const id of ['SECOND', 'THIRD']) {
    offer(id, later);
    expect(await keys()).toMatchObject({ accessKeyId: 'SECOND' });
  }
});

test('a role is assumed once, with the keys of its source profile', async () => {
  save('config', `[default]\nrole_arn = ${role}\nsource_profile = default\ndefaults_mode = auto`);
  save('credentials', `[default]\n${ownKeys}`);
  serveRole('AssumeRole');
  expect(await loadKeys()).toMatchObject({ accessKeyId: 'ROLE', sessionToken: 't' });
  expect(mock.requests.map(({ headers }) => headers.authorization)).toEqual([
    expect.stringContaining('Credential=OWN/'),
  ]);
});

test.each(['variables', 'profile'])('a web identity in the %s is used', async (where) => {
  const token = save('token', 'made-up');
  if (where === 'profile')
    save('config', `[default]\nrole_arn = ${role}\nweb_identity_token_file = ${token}`);
  else vi.stubEnv('AWS_ROLE_ARN', role).stubEnv('AWS_WEB_IDENTITY_TOKEN_FILE', token);
  serveRole('AssumeRoleWithWebIdentity');
  expect(await loadKeys()).toMatchObject({ accessKeyId: 'ROLE' });
  expect(mock.requests).toHaveLength(1);
});

test('an SSO profile needs a login, and then gives keys', async () => {
  const session = `[sso-session work]\nsso_region = eu-west-1\nsso_start_url = ${mock.endpoint}`;
  save(
    'config',
    `[default]\nsso_session = work\nsso_account_id = 1\nsso_role_name = r\n${session}`,
  );
  await expect(loadKeys()).rejects.toThrow('aws sso login');
  const name = createHash('sha1').update('work').digest('hex');
  save(`sso/cache/${name}.json`, JSON.stringify({ accessToken: 'made-up', expiresAt: later }));
  const keys = { accessKeyId: 'SSO', secretAccessKey: 's', sessionToken: 't' };
  const roleCredentials = { ...keys, expiration: Date.parse(later) };
  mock.misbehave = (_, response) => response.end(JSON.stringify({ roleCredentials }));
  expect(await loadKeys()).toEqual(keys);
  expect(mock.requests).toHaveLength(1);
});

test('an expired `aws login` is renewed without asking instance metadata for a region', async () => {
  save('config', `[default]\nlogin_session = ${role}`);
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const keys = { accessKeyId: 'LOGIN', secretAccessKey: 's', sessionToken: 't' };
  const token = {
    accessToken: { ...keys, accountId: '1', expiresAt: '2020-01-01T00:00:00Z' },
    clientId: 'made-up',
    refreshToken: 'made-up',
    dpopKey: privateKey.export({ type: 'sec1', format: 'pem' }),
  };
  save(
    `login/cache/${createHash('sha256').update(role).digest('hex')}.json`,
    JSON.stringify(token),
  );
  const renewed = { accessToken: keys, refreshToken: 'next', expiresIn: 3_600 };
  mock.misbehave = (_, response) => response.end(JSON.stringify(renewed));
  expect(await loadKeys()).toEqual(keys);
  expect(mock.requests.map(({ url }) => url)).toEqual(['/v1/token']);
});
