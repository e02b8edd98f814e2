// Goal: any setting that lets other computers reach a node's servers makes them require the token, and
// the operator's own commands still work.
// Method: real nodes on loopback with several settings; requests with the headers of a proxy.

import { request } from 'node:http';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { nodeDoctor, nodeStatus } from '../../../../node/cli/node/node.ts';
import type { Validator } from '../../../../node/validator/operator/start.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { startObserver } from '../../../support/nodes/observer.ts';

const folder = temporaryFolder('proxy');
const started: Validator[] = [];
afterAll(async () => {
  for (const one of started) await one.stop();
  await removeTemporaryFolder(folder);
});

async function start(lines: string) {
  const observer = await startObserver(join(folder, `${started.length}`), lines);
  started.push(observer.node);
  return observer;
}

function status(url: string, headers: Record<string, string> = {}, method = 'GET') {
  return new Promise((resolve, reject) =>
    request(url, { method, headers, agent: false }, (response) =>
      resolve(response.resume().statusCode),
    )
      .on('error', reject)
      .end(),
  );
}
const forwarded = { 'x-forwarded-for': '192.0.2.7' };

async function tokenFinding(environment: Record<string, string>) {
  const { document } = await runWords([nodeDoctor], ['node', 'doctor', '--json'], { environment });
  return document.data.findings.find(({ name }: { name: string }) => name === 'token')?.state;
}

test.each([
  ['allow_remote = true\nallowed_hosts = ["node.example"]', 'node.example'],
  ['allowed_hosts = ["node.example"]', 'node.example'],
  ['allow_remote = true', 'localhost'],
])('%j on loopback needs the token', async (lines, host) => {
  const { api, metrics, bearer, environment } = await start(lines);
  expect(await status(`${api}/v1/status`, { host })).toBe(401);
  expect(await status(`${api}/v1/blobs`, { host }, 'POST')).toBe(401);
  expect(await status(`${api}/v1/status`, { host, ...forwarded, ...bearer })).toBe(200);
  const scrapes = [{}, forwarded, { ...forwarded, ...bearer }].map((one) => status(metrics, one));
  expect(await Promise.all(scrapes)).toEqual([200, 401, 200]);
  const words = ['node', 'status', '--api', api];
  expect((await runWords([nodeStatus], words, { environment })).exitCode).toBe(0);
  // A node's token is sent only to that node's port.
  const other = { environment: { ...environment, ANWANSI_API_PORT: '1' } };
  expect((await runWords([nodeStatus], words, other)).exitCode).toBe(7);
});

test('with open_to_read, only write requests need the token', async () => {
  const { api, environment } = await start('allow_remote = true\nopen_to_read = true');
  expect(await status(`${api}/v1/status`, forwarded)).toBe(200);
  expect(await status(`${api}/v1/blobs`, forwarded, 'POST')).toBe(401);
  expect(await tokenFinding(environment)).toBe('ok');
});

test('proxied requests are rejected by default, and doctor detects settings changed later', async () => {
  const { api, metrics, environment } = await start('');
  for (const url of [`${api}/v1/status`, metrics]) {
    expect(await status(url)).toBe(200);
    for (const headers of [forwarded, { forwarded: 'for=192.0.2.7' }, { host: 'node.example' }])
      expect(await status(url, headers)).toBe(403);
  }
  expect(await tokenFinding({ ...environment, ANWANSI_API_ALLOW_REMOTE: 'true' })).toBe('failed');
});
