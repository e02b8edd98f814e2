// Goal: one client cannot take all connections, or fill the memory with requests or unread responses.
// Method: the real listener on loopback, with two small routes and raw sockets.
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { routes } from '../../../../node/api-schema/routes/routes.ts';
import { guardedApp } from '../../../../node/validator/api/app.ts';
import {
  bytesResponse,
  json,
  route,
  unsentBytesMax,
} from '../../../../node/validator/api/route.ts';
import { type ServerLimits, startApi } from '../../../../node/validator/api/server.ts';
import { eventually } from '../interfaces/network.ts';

const requestOf = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`;
const testedRequest = requestOf(routes.genesis.path);
const smallRequest = requestOf(routes.trust.path);

async function listen(answer: () => Response | Promise<Response>, limits?: Partial<ServerLimits>) {
  const log = (): void => {};
  const served = [route(routes.genesis, answer), route(routes.trust, () => json(0))];
  const app = guardedApp({ token: null, allowedHosts: [] }, log, served);
  const options = { app, host: '127.0.0.1', port: 0, allowRemote: false, log };
  const { port, stop } = await startApi({ ...options, limits: { stopMs: 0, ...limits } });
  onTestFinished(stop);
  return (text: string, localAddress = '127.0.0.1') => {
    const socket = connect({ port, host: '127.0.0.1', localAddress }).on('error', () => {});
    onTestFinished(() => void socket.destroy());
    socket.write(text);
    /** Reads no more than the status. Null if the server has closed the connection. */
    const status = new Promise<number | null>((resolve) => {
      socket.once('readable', () => resolve(Number(`${socket.read(12)}`.slice(9)) || null));
      socket.once('close', () => resolve(null));
    });
    return { socket, status };
  };
}

test('an address that has all connections loses one to another address', async () => {
  const send = await listen(() => json(0), { connectionCountMax: 3 });
  for (let count = 0; count < 3; count++) expect(await send(smallRequest).status).toBe(200);
  expect(await send(smallRequest).status, 'the twin').toBeNull();
  expect(await send(smallRequest, '127.0.0.2').status).toBe(200);
});

test('pipelined requests run one at a time, and only a limited number wait', async () => {
  let started = 0;
  let gate = Promise.withResolvers<void>();
  const answer = async (): Promise<Response> => {
    started += 1;
    await gate.promise;
    return json(0);
  };
  const send = await listen(answer, { pipelinedCountMax: 4 });
  // The second round shows that finished and abandoned requests no longer count.
  for (let round = 0; round < 2; round++) {
    const client = send(testedRequest.repeat(6));
    await eventually('the first request runs', () => started > 0);
    expect(started).toBe(1);
    gate.resolve();
    await eventually('all requests run', () => started === 6);
    expect(await client.status).toBe(200);
    gate = Promise.withResolvers();
    expect(await send(testedRequest.repeat(7)).status, 'the twin').toBeNull();
    started = 0;
  }
  gate.resolve();
});

test('large responses are refused while too many bytes wait for their readers', async () => {
  // The pages of these arrays take no memory until they are written to.
  const cached = new Uint8Array(unsentBytesMax / 2);
  let answer = () => bytesResponse(cached, 'a/b');
  const send = await listen(() => answer());
  for (let count = 0; count < 3; count++) expect(await send(testedRequest).status).toBe(200);
  answer = () => bytesResponse(new Uint8Array(unsentBytesMax / 2), 'a/b');
  const last = send(testedRequest);
  expect(await last.status, 'the cached result counts once').toBe(200);
  expect(await send(testedRequest).status).toBe(429);
  answer = () => json('x'.repeat(300_000));
  expect(await send(testedRequest).status).toBe(429);
  expect(await send(smallRequest).status).toBe(200);
  await once(last.socket.destroy(), 'close');
  await expect.poll(() => send(testedRequest).status, { timeout: 60_000 }).toBe(200);
});
