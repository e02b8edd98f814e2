// Goal: store settings and credentials are read in their common formats, and mistakes are reported
// clearly. The command-line client uses the user's settings, and detects invalid answers from a store.
// Method: files in a temporary folder, the example in the operator's manual, and a mock on loopback.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { allowedStores } from '../../../node/object-store/allowed.ts';
import { isStoreUrl, openStore } from '../../../node/object-store/client.ts';
import { fileKeys } from '../../../node/object-store/credentials.ts';
import { settleConfig } from '../../../node/validator/operator/config.ts';
import { layDevNetwork } from '../../../node/validator/operator/dev-network.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { codeBlock } from '../../support/manual/page.ts';
import {
  atFirst,
  type MockStore,
  mockStore,
  quickRetries,
  refuses,
} from '../../support/object-store/mock-store.ts';

const folder = mkdtempSync(join(tmpdir(), 'anwansi-store-settings-'));
afterAll(() => rmSync(folder, { recursive: true }));

function saved(name: string, content: string | Uint8Array): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}
const settled = async (file: string) =>
  (await settleConfig({ flags: {}, environment: {}, file, fileGiven: true })).config.stores;
const profile = (name: string, id: string): string =>
  `[${name}]\naws_access_key_id = ${id}\naws_secret_access_key = a/b+c\n`;

describe('[[stores]]', () => {
  test("from the operator's manual are accepted", async () => {
    const example = codeBlock('docs/reference/stores.md', 'toml');
    saved('lake.key', profile('default', 'ID'));
    const settings = await settled(saved('config.toml', example));
    expect(await allowedStores(settings!, '/')).toMatchObject([
      { address: 'https://s3.example.org/lake/logs/', bytesPerJob: 2 * 2 ** 40 },
      { address: 'https://data.example.org/open/', submitters: null },
    ]);
  });

  test.each([
    ['https://h.example', 'https://h.example/lake/my%20logs/'],
    ['https://h.example/lake', 'https://h.example/lake/my%20logs/'],
    ['https://h.example/lake/my%20logs/', 'https://h.example/lake/my%20logs/'],
    ['http://h.example:9000/v1/s3/', 'http://h.example:9000/v1/s3/lake/my%20logs/'],
    [undefined, 'https://lake.s3.eu-west-1.amazonaws.com/my%20logs/'],
  ])('with the endpoint %s have the address %s', async (endpoint, address) => {
    const settings = { prefix: 's3://lake/my logs', endpoint, region: 'eu-west-1' };
    expect(await allowedStores([settings], '.')).toMatchObject([{ address }]);
  });

  const lake = '[[stores]]\nprefix = "s3://lake/"\n';
  test.each([
    ['[stores]\nprefix = "s3://lake/"', /write \[\[stores\]\]/],
    ['[[store]]\nprefix = "s3://lake/"', /stores/],
    ['[[stores]]\nprefix = "lake/logs"', /stores\[0\].prefix.*expected s3:/],
    ['[[stores]]\nprefix = "s3://lake/a/../b"', /stores\[0\].prefix/],
    [`${lake}endpont = "https://h.example"`, /endpont/],
    [`${lake}endpoint = "h.example"`, /endpoint.*expected https:/],
    [`${lake}credentials_file = "lake.key"`, /needs submitters/],
    [`${lake}submitters = ["alice"]`, /64 hexadecimal digits/],
    [`${lake}bytes_per_job = "much"`, /such as "2TiB"/],
    [`${lake}[[stores]]\nprefix = "s3://lake"`, /the same prefix/],
  ])('such as %j are refused', async (text, message) => {
    await expect(settled(saved('config.toml', text))).rejects.toThrow(message);
  });

  test('of a development network are passed to each seat, and allow its public accounts', async () => {
    const storesFile = saved('dev.toml', `${lake}credentials_file = "lake.key"`);
    const options = { root: join(folder, 'net'), seats: 4, nonce: new Uint8Array(32), apiPort: 0 };
    const { seats, stores } = await layDevNetwork({ ...options, storesFile });
    expect(stores).toMatchObject([{ credentials_file: join(folder, 'lake.key') }]);
    expect(stores[0]!.submitters).toHaveLength(10);
    expect(await settled(seats[3]!.paths.config)).toEqual(stores);
    const other = { ...options, storesFile: saved('dev.toml', '[api]') };
    await expect(layDevNetwork(other)).rejects.toThrow('no table [[stores]]');
  });
});

describe('a credentials file', () => {
  test.each([
    profile('other', 'OTHER') + profile('default', 'ID'),
    profile('only', 'ID').replaceAll('\n', '\r\n'),
    Buffer.from(`\ufeff${profile('default', 'ID')}`, 'utf16le'),
    '# renewed daily\nexport AWS_ACCESS_KEY_ID="ID"\nexport AWS_SECRET_ACCESS_KEY=\'a/b+c\'',
    '{"Credentials": {"AccessKeyId": "ID", "SecretAccessKey": "a\\/b+c"}}',
    '\ufeffAccess key ID,Secret access key\r\nID,a/b+c\r\n',
  ])('is read in format %#', async (content) => {
    const keys = await fileKeys(saved('some.key', content))();
    expect(keys).toEqual({ accessKeyId: 'ID', secretAccessKey: 'a/b+c' });
  });

  test('is reported if it is missing, has no keys or lacks the secret key', async () => {
    await expect(fileKeys(join(folder, 'none'))()).rejects.toThrow('none: there is no such file');
    await expect(fileKeys(saved('k', 'hello'))()).rejects.toThrow('expected aws_access_key_id');
    await expect(fileKeys(saved('k', 'aws_access_key_id=A'))()).rejects.toThrow('its secret key');
  });
});

describe('the client', () => {
  const signal = new AbortController().signal;
  let mock: MockStore;
  beforeAll(async () => {
    mock = await mockStore();
  });
  afterEach(() => mock.reset());
  afterAll(() => mock.stop());
  const open = (url: string, environment = {}) =>
    openStore(url, { endpoint: mock.endpoint, environment, retryPolicy: quickRetries });

  test('distinguishes store URLs from file paths', () => {
    expect(['s3://a/b', 'https://a/b', 'http://127.0.0.1:1/b'].every(isStoreUrl)).toBe(true);
    expect(['s3/a', 'http://a.example/b', 'http://127.0.0.1.example/'].some(isStoreUrl)).toBe(
      false,
    );
  });

  test('takes credentials from variables, then a profile, and sends none to a web server', async () => {
    mkdirSync(join(folder, '.aws'));
    saved('.aws/credentials', profile('default', 'USUAL') + profile('work', 'WORK'));
    saved('.aws/config', '[profile work]\nregion = eu-north-1\n');
    mock.objects.set('lake/a', utf8('a'));
    const signer = async (more: object, url = 's3://lake/a') => {
      await (await open(url, { HOME: folder, ...more })).list(url, signal);
      const { authorization = '' } = mock.requests.at(-1)!.headers;
      return /Credential=(\w+)\/\d+\/([\w-]+)/.exec(authorization)?.slice(1).join(' ');
    };
    const given = { AWS_ACCESS_KEY_ID: 'GIVEN', AWS_SECRET_ACCESS_KEY: 's', AWS_REGION: 'auto' };
    expect(await signer(given)).toBe('GIVEN auto');
    expect(await signer({})).toBe('USUAL us-east-1');
    expect(await signer({ AWS_PROFILE: 'work' })).toBe('WORK eu-north-1');
    expect(await signer(given, `${mock.endpoint}/lake/a`)).toBeUndefined();
    await expect(signer({ AWS_PROFILE: 'sso' })).rejects.toThrow('[sso] has no keys');
  });

  test('resumes after a broken connection, unless the object has changed', async () => {
    mock.objects.set('lake/a', utf8('abcdef'));
    const store = await open('s3://lake/');
    const read = (later: string) => {
      const breaks = atFirst(1, (_, response) => {
        response.setHeader('etag', '"one"');
        response.write('abc', () => response.destroy());
      });
      mock.misbehave = (request, response, serve) =>
        breaks(request, response.setHeader('etag', `"${later}"`), serve);
      return buffer(store.read({ url: 's3://lake/a', bytes: 6, etag: 'one' }, signal));
    };
    expect(`${await read('one')}`).toBe('abcdef');
    await expect(read('two')).rejects.toMatchObject({ code: 'OBJECT_CHANGED' });
  });

  test.each([
    ['<html>Sign in</html>', /did not send an S3 listing/],
    ['<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>', /truncated/],
    [
      '<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>a</NextContinuationToken></ListBucketResult>',
      /truncated/,
    ],
  ])('rejects %j as a listing', async (text, message) => {
    mock.misbehave = (_, response) => response.end(text);
    await expect((await open('s3://lake/')).list('s3://lake/', signal)).rejects.toThrow(message);
  });

  test('keeps the query of a signed link out of its messages', async () => {
    mock.misbehave = refuses(403, 'AccessDenied');
    const url = `${mock.endpoint}/lake/a?Signature=secret`;
    await expect((await open(url)).list(url, signal)).rejects.toThrow(/lake\/a\?…: /);
    expect(mock.requests[0]!.url).toBe('/lake/a?Signature=secret');
  });
});
