// Goal: an adapter can access only the resource that it was given, and reports why it rejects a call.
// Method: a web server on loopback and a folder, both created by the test.
import { once } from 'node:events';
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import type { Adapter } from '../../../../node/program/machine.ts';
import {
  fileAdapter,
  httpAdapter,
  logAdapter,
} from '../../../../node/validator/operator/machine-adapters.ts';

const folder = mkdtempSync(join(tmpdir(), 'anwansi-adapters-'));
afterAll(() => rmSync(folder, { recursive: true }));

/** Calls an adapter, and returns its answer or the error code. */
const calling = (adapter: Adapter) => (method: string, value: unknown) =>
  Promise.resolve(adapter({ id: 7, method, value }, new AbortController().signal)).catch(
    ({ code }) => code,
  );

async function serve(seen: string[]) {
  const server = createServer(async (request, response) => {
    const { url = '', method, headers } = request;
    seen.push(url);
    if (url.endsWith('away')) response.writeHead(302, { location: '/secret' }).end();
    else if (url.endsWith('endless')) response.write('x'.repeat(20_000));
    else if (url.includes('charset'))
      response
        .setHeader('content-type', `text/plain; ${url.split('?')[1]}`)
        .end(Buffer.from('Zürich', 'latin1'));
    else if (url.endsWith('broken')) response.destroy();
    else response.end(`${method} ${headers['idempotency-key']} ${await text(request)}`);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return `//127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('HTTP requests cannot leave the base URL', async () => {
  const seen: string[] = [];
  const [own, other] = [await serve(seen), await serve(seen)];
  const call = calling(httpAdapter(new URL(`http:${own}/api`)));
  const outside = [
    '../a',
    '/a',
    '/apiary',
    '%2e%2e/a',
    '..%2fa',
    '..\\a',
    '..;/a',
    `${other}/api/a`,
    `http:${other}/api/`,
    5,
  ];
  for (const path of outside)
    expect(await call('get', { path }), `${path}`).toBe('MESSAGE_INVALID');
  expect(await call('delete', { path: 'a' })).toBe('MESSAGE_INVALID');
  expect(await call('post', { path: 'a?b=%2f', body: [1] })).toEqual({
    status: 200,
    body: 'POST "7" [1]',
  });
  expect(await call('get', { path: 'away' })).toEqual({ status: 302, body: '' });
  expect(seen).toEqual(['/api/a?b=%2f', '/api/away']);
  for (const path of ['endless', 'broken'])
    expect(await call('get', { path })).toBe('ADAPTER_FAILED');
});

test('an HTTP response is decoded with its charset, or rejected', async () => {
  const call = calling(httpAdapter(new URL(`http:${await serve([])}`)));
  for (const charset of ['iso-8859-1', 'Windows-1252'])
    expect(await call('get', { path: `?charset=${charset}` })).toMatchObject({ body: 'Zürich' });
  for (const charset of ['utf-8', 'unknown', ''])
    expect(await call('get', { path: `?charset=${charset}` })).toBe('ADAPTER_FAILED');
});

test('a file is read back as it was written, or rejected if its encoding is invalid', async () => {
  const call = calling(await fileAdapter(join(folder, 'texts')));
  await call('write', { name: 'a', text: '\ufeffä\r\n' });
  expect(await call('read', { name: 'a' })).toBe('\ufeffä\r\n');
  expect(await call('write', { name: 'a', text: '\ud800' })).toBe('MESSAGE_INVALID');
  writeFileSync(join(folder, 'texts/a'), '\ufeffZürich', 'utf16le');
  expect(await call('read', { name: 'a' })).toBe('Zürich');
  writeFileSync(join(folder, 'texts/a'), 'Zürich', 'latin1');
  expect(await call('read', { name: 'a' })).toBe('ADAPTER_FAILED');
});

test('file operations cannot leave their folder', async () => {
  const call = calling(await fileAdapter(join(folder, 'given')));
  writeFileSync(join(folder, 'secret'), 'kept');
  symlinkSync(join(folder, 'secret'), join(folder, 'given/link'));
  for (const name of ['../secret', join(folder, 'secret'), '..', '', 'link', null])
    for (const method of ['read', 'write', 'delete'])
      expect(await call(method, { name, text: 'lost' })).toBe('MESSAGE_INVALID');
  expect(readFileSync(join(folder, 'secret'), 'utf8')).toBe('kept');
  await call('write', { name: 'a.txt', text: 'ä' });
  expect(await call('read', { name: 'a.txt' })).toBe('ä');
  writeFileSync(join(folder, 'given/a.txt'), 'x'.repeat(20_000));
  expect(await call('read', { name: 'a.txt' })).toBe('ADAPTER_FAILED');
  await call('delete', { name: 'a.txt' });
  expect([await call('read', { name: 'a.txt' }), readdirSync(join(folder, 'given'))]).toEqual([
    null,
    ['link'],
  ]);
});

test('a log has one line for each message', async () => {
  const file = join(folder, 'log');
  for (const value of ['a\nb', 2]) await calling(await logAdapter(file))('say', value);
  expect(readFileSync(file, 'utf8')).toBe(
    '{"id":7,"method":"say","value":"a\\nb"}\n{"id":7,"method":"say","value":2}\n',
  );
});
