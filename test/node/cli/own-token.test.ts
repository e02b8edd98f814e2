// Goal: a command sends the token of the user's own node only to an address at which that node listens.
// No client sends a token to another computer without TLS, unless its option allows that.
// Method: a data directory with a token, and URLs around its address. No request leaves the process.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { nodeAt, openClient } from '../../../node/cli/connection/connect.ts';
import type { Context } from '../../../node/cli/frame/command.ts';
import { createClient } from '../../../node/client/http/http.ts';
import { webSocket } from '../../../node/extras/collections/transports.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';

const { directory, remove } = newPlace();
afterAll(remove);
const token = 't'.repeat(43);
writeFileSync(join(directory, 'api-token'), token, { mode: 0o600 });

test.each([
  ['127.0.0.1', '127.0.0.1:7000', '127.0.0.1:7000'],
  ['127.0.0.1', '127.0.0.1:7001', null],
  ['127.0.0.1', '127.0.0.2:7000', null],
  ['127.0.0.1', '[::1]:7000', null],
  ['127.0.0.1', 'localhost:7000', '127.0.0.1:7000'],
  ['127.0.0.1', 'localhost.example:7000', null],
  ['127.0.0.2', 'localhost:7000', null],
  ['::1', 'localhost:7000', '[::1]:7000'],
  ['::1', '127.0.0.1:7000', null],
  ['192.0.2.1', '192.0.2.1:7000', '192.0.2.1:7000'],
  ['192.0.2.1', '127.0.0.1:7000', null],
  ['0.0.0.0', '127.0.0.2:7000', '127.0.0.2:7000'],
  ['0.0.0.0', '[::1]:7000', null],
  ['0.0.0.0', '192.0.2.1:7000', null],
  ['::', 'localhost:7000', 'localhost:7000'],
])('a node on %s, and the URL %s: the token goes to %s', async (host, given, reached) => {
  const settings = `[api]\nhost = "${host}"\nport = 7000\nallow_remote = true\n`;
  writeFileSync(join(directory, 'config.toml'), settings);
  const context = { environment: {}, resolvePath: (path: string) => path } as Context;
  const values = { api: undefined, tokenFile: undefined, dataDir: directory };
  const expected = { url: `http://${reached ?? given}`, ...(reached && { token }) };
  expect(await nodeAt(`http://${given}`, values, context)).toEqual(expected);
});

const refusal = expect.objectContaining({ code: 'CLIENT_HTTP_TOKEN' });

test.each([
  ['http://node.invalid', false],
  ['HTTP://localhost.invalid', false],
  ['http://127.0.0.1.invalid', false],
  ['https://node.invalid', true],
  ['http://localhost', true],
  ['http://[::1]', true],
])('the library sends a token to %s without an option: %s', async (url, isSent) => {
  const sent: (string | null)[] = [];
  const fetch = async (_url: string, { headers }: RequestInit): Promise<Response> => {
    sent.push(new Headers(headers).get('authorization'));
    return new Response('', { status: 404 });
  };
  const list = { nodes: [{ url: 'https://other.invalid' }, { url, token }] };
  for (const options of [{ url, token }, list]) {
    const create = () => createClient({ ...options, fetch });
    if (isSent) expect(create).not.toThrow();
    else expect(create).toThrow(refusal);
  }
  for (const options of [{ url }, { url, token, allowHttpToken: true }])
    await expect(createClient({ ...options, fetch, retries: 0 }).status()).rejects.toThrow('404');
  expect(sent).toEqual([null, `Bearer ${token}`]);
});

test('a command needs the variable for plain HTTP, except to the node on its own computer', async () => {
  const settings = '[api]\nhost = "192.0.2.1"\nport = 7000\nallow_remote = true\n';
  writeFileSync(join(directory, 'config.toml'), settings);
  const open = (api: string | undefined, environment = {}) =>
    openClient({ api, tokenFile: join(directory, 'api-token'), dataDir: directory }, {
      environment,
      resolvePath: (path: string) => path,
    } as Context);
  const url = 'http://node.invalid';
  await expect(open(url)).rejects.toEqual(refusal);
  await expect(open(url, { ANWANSI_ALLOW_HTTP_TOKEN: '0' })).rejects.toEqual(refusal);
  expect((await open(url, { ANWANSI_ALLOW_HTTP_TOKEN: '1' })).url).toBe(url);
  expect((await open(undefined)).url).toBe('http://192.0.2.1:7000');
});

test('a collection peer refuses a token in an unencrypted URL of another computer', () => {
  const url = `ws://peer.invalid?token=${token}`;
  expect(() => webSocket(url)).toThrow(/travel to ws:..peer.invalid unencrypted/);
  expect(webSocket(url, { allowHttpToken: true })).toBeTypeOf('function');
  for (const safe of ['ws://peer.invalid', 'wss://peer.invalid?token=a', 'ws://127.0.0.1?token=a'])
    expect(webSocket(safe)).toBeTypeOf('function');
});
