// Goal: the client waits out a busy proxy, explains one that refuses, and never prints a password.
// Method: a listener that responds as a proxy does. proxy.long.test.ts has the real nginx.
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { commandsFor } from '../../../../node/cli/commands.ts';
import { createClient } from '../../../../node/client/http/http.ts';
import { blobCid, formatCid } from '../../../../protocol/merkle/blob.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { status } from '../../../support/nodes/client-answers.ts';
import {
  type ScriptedServer,
  says,
  scriptedServer,
} from '../../../support/nodes/scripted-server.ts';

let server: ScriptedServer;
beforeAll(async () => {
  server = await scriptedServer();
});
afterAll(() => server.stop());

/** Requests the status through a proxy that fails this many times. */
function statusAfter(failures: number, code: number, type = 'text/html') {
  server.on('GET /v1/status', (request, response) => {
    const headers = { 'content-type': type, location: 'https://me:secret@new.example/?key=secret' };
    if (failures-- > 0) response.writeHead(code, headers).end('{"message":"no"}');
    else says(status)(request, response);
  });
  return createClient({ url: server.url, pauseMs: 0.01 }).status();
}

test.each([429, 502, 503, 504])('status %i is waited out, but not forever', async (code) => {
  for (const type of ['text/html', 'application/json'])
    expect(await statusAfter(10, code, type)).toEqual(status);
  await expect(statusAfter(Infinity, code)).rejects.toMatchObject({ code: 'CLIENT_PROXY_BUSY' });
});

test('a streamed upload is repeated', async () => {
  const file = import.meta.filename;
  const bytes = readFileSync(file);
  const cid = formatCid(blobCid(bytes));
  let failures = 4;
  server.on(
    'POST /v1/blobs',
    (request, response) =>
      void request.resume().once('end', () => {
        if (failures-- > 0) response.writeHead(502).end();
        else says({ cid, bytes: bytes.length })(request, response);
      }),
  );
  const words = ['data', 'put', file, '--api', server.url];
  expect(await runWords(await commandsFor(words), words)).toMatchObject({
    err: '',
    out: `${cid}\n`,
  });
});

test.each([
  [401, /login of its own/],
  [413, /too large.*client_max_body_size/],
  [301, /redirects to https:\/\/\*\*\*@new.example\/;/],
])('status %i is explained', async (code, message) => {
  await expect(statusAfter(1, code)).rejects.toMatchObject({
    code: 'CLIENT_PROXY_REFUSED',
    message: expect.stringMatching(message),
  });
});

test('a streamed upload uses the only redirect mode in which fetch keeps no copy', async () => {
  const bytes = new Uint8Array(100);
  const modes: unknown[] = [];
  const client = createClient({
    url: server.url,
    fetch: async (_url, init) => {
      await new Response(init.body).arrayBuffer();
      modes.push(init.redirect);
      return new Response('too large', { status: 413 });
    },
  });
  await expect(client.putBlob(new Blob([bytes]).stream())).rejects.toThrow('too large');
  expect(modes).toEqual(['error']);
});

test.each([
  'table list --all --api http://app:secret@127.0.0.1:1',
  'table list --all --api http://app:sec/ret-secret@127.0.0.1:1',
  'node status --api app:secret@127.0.0.1:1',
  'run primes --nodes 4 --api https://app:p@secret@127.0.0.1:1',
  'node status --apy=http://app:secret@127.0.0.1:1 http://app:secret@127.0.0.1:1',
])('no password is printed by %s', async (line) => {
  const words = [...line.split(' '), '--json', '-v'];
  const { exitCode, out, err } = await runWords(await commandsFor(words), words);
  expect(exitCode).toBe(2);
  expect(out + err).not.toContain('secret');
});
