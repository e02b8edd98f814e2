// Goal: the client follows the rules of Amazon S3 and Google Cloud Storage that rclone does not enforce.
// Method: a strict mock and a proxy on loopback.
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { type AddressInfo, connect, type Server } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { afterAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { openStore } from '../../../node/object-store/client.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import {
  atFirst,
  mockStore,
  quickRetries,
  refuses,
} from '../../support/object-store/mock-store.ts';
import {
  faultOf,
  mockEnvironment,
  signatureOf,
  strictS3,
} from '../../support/object-store/strict-s3.ts';

const signal = new AbortController().signal;
const mock = await mockStore();
const store = await openStore('s3://lake/', {
  environment: mockEnvironment(mock),
  retryPolicy: quickRetries,
});
beforeEach(() => {
  mock.reset();
  mock.misbehave = strictS3(mock);
});
afterAll(() => mock.stop());

test("the mock computes the signature of Amazon's published example", () => {
  const headers = {
    host: 'examplebucket.s3.amazonaws.com',
    'x-amz-content-sha256': 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855',
    'x-amz-date': '20130524T000000Z',
  };
  const request = { method: 'GET', url: '/?max-keys=2&prefix=J', headers };
  expect(
    signatureOf(request, Object.keys(headers), 'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY'),
  ).toBe('34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7');
});

test('the mock refuses an unsigned header, another key and another body', async () => {
  const body = Buffer.from('one');
  await store.put('s3://lake/a', body, signal);
  const { method, url, headers } = mock.requests[0]!;
  const authorization = headers.authorization!.replace('content-md5;', '');
  expect(faultOf({ method, url, headers: { ...headers, authorization } }, body)).toBe(
    'AccessDenied',
  );
  expect(faultOf({ method, url: '/lake/b', headers }, body)).toBe('SignatureDoesNotMatch');
  expect(faultOf({ method, url, headers }, Buffer.from('two'))).toBe('BadDigest');
});

test('any keys are written, listed and read', async () => {
  const text = fc.string({ unit: fc.constantFrom(...'a2// +%&<>=?#*~\'"\\\r\n\t\x01é日😀') });
  const law = fc.asyncProperty(
    text,
    fc.uniqueArray(text, { minLength: 1 }),
    async (folder, keys) => {
      mock.objects.clear();
      const urls = keys.map((key) => `s3://lake/${folder}/${key}x`);
      for (const url of urls) await store.put(url, Buffer.from(url), signal);
      const listed = await store.list(`s3://lake/${folder}/`, signal);
      expect(listed.map(({ url }) => url).sort()).toEqual(urls.sort());
      for (const object of listed)
        expect(`${await buffer(store.read(object, signal))}`).toBe(object.url);
    },
  );
  await fc.assert(law, { seed: 1, numRuns: 20 });
});

test('a listing that breaks off anywhere is never taken as complete', async () => {
  const entry = (key: string): string => `<Contents><Key>${key}</Key><Size>1</Size></Contents>`;
  const whole = `<ListBucketResult>${entry('a+%41')}${entry('b')}</ListBucketResult>`;
  for (let end = 0; end < whole.length; end++) {
    mock.misbehave = (_, response) => response.end(whole.slice(0, end));
    await expect(store.list('s3://lake/', signal)).rejects.toThrow(
      /was interrupted|did not send an S3 listing/,
    );
  }
  const answers = [whole.slice(0, 70), whole];
  mock.misbehave = (_, response) => response.end(answers.shift());
  expect(await store.list('s3://lake/', signal)).toMatchObject([{ url: 's3://lake/a+%41' }, {}]);
});

test('an object with Content-Encoding gzip is read as it is stored, or refused', async () => {
  const plain = 'a row\n'.repeat(5_000);
  const stored = gzipSync(plain);
  const object = { url: 's3://lake/a.csv', bytes: stored.length, etag: '' };
  const google = { 'x-goog-stored-content-encoding': 'gzip' };
  mock.objects.set('lake/a.csv', stored);
  mock.misbehave = ({ headers }, response, serve) => {
    if (headers['accept-encoding'] !== 'gzip')
      return void response.writeHead(200, google).end(plain);
    response.setHeaders(new Headers({ ...google, 'content-encoding': 'gzip' }));
    serve();
  };
  expect(await store.list(object.url, signal)).toEqual([object]);
  expect(await buffer(store.read(object, signal))).toEqual(stored);
  for (const headers of [google, {}]) {
    mock.misbehave = (_, response) => response.writeHead(200, headers).end(plain);
    await expect(buffer(store.read(object, signal))).rejects.toThrow('without Content-Encoding');
  }
});

test('Retry-After is waited for, unless it is too long', async () => {
  mock.objects.set('lake/a', Buffer.from('x'));
  const slowDown = (after: string) => refuses(503, 'SlowDown', { 'retry-after': after });
  mock.misbehave = (...request) => {
    setTimeout(() => Object.assign(mock, { misbehave: null }), 500);
    slowDown('1')(...request);
  };
  await store.list('s3://lake/a', signal);
  expect(mock.requests).toHaveLength(2);
  for (const after of ['3600', new Date(Date.now() + 3_600_000).toUTCString()]) {
    mock.misbehave = atFirst(1, slowDown(after));
    await expect(store.list('s3://lake/a', signal)).rejects.toThrow('asked for a pause');
  }
});

test.each([
  ['InvalidObjectState', /it is archived.*It's\s+not possible\)$/],
  ['AccessDenied', /refuses these credentials.*It's\s+not possible\)$/],
])("the error %s has the store's explanation, and no other field", async (code, message) => {
  const fields = `<Code>${code}</Code><Message>It&apos;s not possible</Message><Token-0>t</Token-0>`;
  mock.misbehave = (_, response) => response.writeHead(403).end(`<Error>${fields}</Error>`);
  await expect(store.list('s3://lake/a', signal)).rejects.toThrow(message);
});

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

// Needs openssl.
test('HTTPS_PROXY is used, except for NO_PROXY, and its password is not shown', async () => {
  const { directory, remove } = newPlace();
  const trusted = getCACertificates();
  onTestFinished(() => {
    remove();
    setDefaultCACertificates(trusted);
  });
  const words =
    'req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -subj /CN=store -addext subjectAltName=IP:127.0.0.1';
  spawnSync('openssl', words.split(' '), { cwd: directory });
  const [key, cert] = ['key', 'cert'].map((name) => readFileSync(join(directory, name), 'utf8'));
  setDefaultCACertificates([cert!]);
  const port = await listen(
    createSecureServer({ key, cert }, (_, response) => response.end('abc')),
  );
  let tunnels = 0;
  const proxy = createServer().on('connect', ({ headers }, socket) => {
    if (headers['proxy-authorization'] !== `Basic ${btoa('me:right')}`)
      return void socket.end('HTTP/1.1 407 Denied\r\n\r\n');
    tunnels += 1;
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(socket, connect(port, '127.0.0.1'), socket, () => undefined);
  });
  const host = `127.0.0.1:${await listen(proxy)}`;
  const list = async (environment: Record<string, string>) => {
    const options = {
      environment,
      endpoint: `https://127.0.0.1:${port}`,
      retryPolicy: quickRetries,
    };
    return (await openStore('s3://lake/', options)).list('s3://lake/a', signal);
  };
  await list({ HTTPS_PROXY: `http://me:right@${host}`, NO_PROXY: '127.0.0.1' });
  expect(tunnels).toBe(0);
  expect(await list({ https_proxy: `me:right@${host}` })).toMatchObject([{ bytes: 3 }]);
  expect(tunnels).toBe(1);
  await expect(list({ HTTPS_PROXY: `http://me:wrong@${host}` })).rejects.toThrow(
    /attempts: the proxy in HTTPS_PROXY answered with status 407$/,
  );
});

test.each([
  ['12:00:00', 'one'],
  // rclone does this when an upload crosses the start of a second.
  ['11:59:59', 'one'],
  ['12:00:02', 'OBJECT_CHANGED'],
  ['11:00:00', 'OBJECT_CHANGED'],
])('reading an object listed at 12:00:00.011 and dated %s gives %s', async (time, expected) => {
  mock.objects.set('lake/a', Buffer.from('one'));
  mock.misbehave = (_, response, serve) => {
    response.setHeader('last-modified', `Thu, 01 Jan 2026 ${time} GMT`);
    serve();
  };
  const listed = {
    url: 's3://lake/a',
    bytes: 3,
    etag: `@${Date.parse('2026-01-01T12:00:00.011Z')}`,
  };
  expect(await buffer(store.read(listed, signal)).then(String, ({ code }) => code)).toBe(expected);
});
