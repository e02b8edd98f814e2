// Goal: every route needs the scope that it should, and a revoked token loses even its open streams.
// Method: request each declared route of a real node with no token, and with one of each scope.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { routes } from '../../../../node/api-schema/routes/routes.ts';
import { nodeInit } from '../../../../node/cli/node/node.ts';
import { nodeToken } from '../../../../node/cli/node/token.ts';
import { type App, guardedApp } from '../../../../node/validator/api/app.ts';
import { createMetricsApp } from '../../../../node/validator/api/metrics.ts';
import { route } from '../../../../node/validator/api/route.ts';
import { startApi } from '../../../../node/validator/api/server.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { ask, testApi } from '../../../support/nodes/api.ts';
import { createMachines, type Machines } from '../../../support/nodes/in-process.ts';

const token = 'the-token-of-the-operator';
let machines: Machines;
let apps: Record<'api' | 'metrics', App>;
let tokens: Record<string, string | null>;

const cli = (line: string) =>
  runWords([nodeInit, nodeToken], [...line.split(' '), '--data-dir', machines.root]);
const issue = async (name: string, scope: string) =>
  (await cli(`node token ${name} --scope ${scope}`)).out.trim();
const guarded = () => ({ token, tokenFolder: join(machines.root, 'tokens'), allowedHosts: [] });
const bearer = (given: string | null) =>
  given === null ? {} : { authorization: `Bearer ${given}` };

beforeAll(async () => {
  machines = await createMachines(4);
  const [node] = await machines.start([0]);
  const lent = { node: node!, executor: machines.executor, scratch: machines.root };
  apps = {
    api: testApi(lent, { ...guarded(), directory: {} as never }).app,
    metrics: createMetricsApp({} as never, guarded(), () => {}),
  };
  await cli('node init');
  tokens = {
    none: null,
    read: await issue('reader', 'read'),
    submit: await issue('writer', 'submit'),
    operator: token,
  };
});
afterAll(() => machines.remove());

test.each(Object.values(routes))('the scope of $method $path', async ({ method, path }) => {
  const isFile = ['/v1/blobs/{cid}', '/v1/jobs/{id}/outputs/{hash}'].includes(path);
  const expected = ['/', '/audit', '/livez', '/readyz'].includes(path)
    ? []
    : (method === 'get' && !isFile) || path === '/v1/statements' || /\/(witness|watch)$/.test(path)
      ? ['none 401']
      : ['none 401', 'read 403'];
  // The unknown parameter stops an admitted request before its handler.
  const url = `${path.replaceAll(/\{\w+\}/g, 'x')}?unknown`;
  for (const verb of method === 'get' ? ['GET', 'HEAD'] : [method.toUpperCase()]) {
    const refused: string[] = [];
    for (const [scope, given] of Object.entries(tokens)) {
      const headers = { accept: 'text/html', ...bearer(given) };
      const { status } = await ask(apps[path === '/metrics' ? 'metrics' : 'api'], url, {
        method: verb,
        headers,
      });
      if (![200, 400, 415].includes(status)) refused.push(`${scope} ${status}`);
    }
    expect(refused).toEqual(expected);
  }
});

test('a token works only under its own name, and its file does not reveal it', async () => {
  const stored = readFileSync(join(machines.root, 'tokens/writer'), 'utf8').trim().split(' ')[1];
  for (const given of [
    tokens.read!.replace('reader', 'writer'),
    `writer.${stored}`,
    'writer',
    '../api-token',
  ])
    expect((await ask(apps.api, '/v1/status', { headers: bearer(given) })).status).toBe(401);
  expect((await cli('node token')).out).toMatch(/reader +read\nwriter +submit/);
  for (const line of ['reader --scope submit', 'nobody --revoke', '../x --scope read', 'reader'])
    expect((await cli(`node token ${line}`)).exitCode).toBe(2);
});

test('revoking a token ends its stream, and no other', async () => {
  const streams: ReadableStreamDefaultController[] = [];
  const endless = route(routes.status, () => {
    const body = new ReadableStream({
      start: (one) => streams[streams.push(one) - 1]!.enqueue(Uint8Array.of(65)),
    });
    return new Response(body, { headers: { 'cache-control': 'public' } });
  });
  const app = guardedApp(guarded(), () => {}, [endless]);
  const server = await startApi({
    app,
    host: '127.0.0.1',
    port: 0,
    allowRemote: false,
    log: () => {},
  });
  onTestFinished(server.stop);
  const open = (given: string) => fetch(`${server.address}/v1/status`, { headers: bearer(given) });
  const leaver = await issue('leaver', 'read');
  const kept = await open(tokens.read!);
  const cut = await open(leaver);
  await cli('node token leaver --revoke');
  expect((await open(leaver)).status).toBe(401);
  await expect(cut.text()).rejects.toThrow();
  streams[0]!.close();
  expect([await kept.text(), kept.headers.get('cache-control')]).toEqual(['A', 'private']);
});
