// Goal: `run` falls back to an embedded network only if there is no node. It waits for a slow node,
// fails on a silent one, and reports a listener that is not a node.
// Method: real loopback listeners that refuse, stay silent, hang up, respond late or speak another
// protocol. A timeout is short only where it must expire, so that a busy computer changes nothing.
import { createServer, type Server, type Socket } from 'node:net';
import { afterEach, describe, expect, test } from 'vitest';
import { codeEntry } from '../../../../node/base/codes.ts';
import { findNode } from '../../../../node/cli/connection/find-node.ts';
import type { Context } from '../../../../node/cli/frame/command.ts';
import { defineCommand } from '../../../../node/cli/frame/command.ts';
import { jobList } from '../../../../node/cli/job/job.ts';
import { runOn } from '../../../../node/cli/job/run.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { status } from '../../../support/nodes/client-answers.ts';
import {
  type ScriptedServer,
  says,
  scriptedServer,
} from '../../../support/nodes/scripted-server.ts';

const short = 60;
const endless = 600_000;
const closing: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const close of closing.splice(0)) await close();
});

/** Starts a listener that passes each connection to `meet`, and returns its URL. */
async function listener(meet: (socket: Socket) => void): Promise<string> {
  const sockets = new Set<Socket>();
  const server: Server = createServer((socket) => {
    sockets.add(socket.on('error', () => {}));
    meet(socket);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  closing.push(async () => {
    for (const socket of sockets) socket.destroy();
    await new Promise((resolve) => server.close(resolve));
  });
  return `http://127.0.0.1:${(server.address() as { port: number }).port}`;
}

async function scripted(): Promise<ScriptedServer> {
  const server = await scriptedServer();
  closing.push(server.stop);
  return server;
}

/** Looks for a node at `url` as `run` does, and returns the outcome. */
async function looked(
  url: string,
  { needsNode = false, probeMs = endless, slowProbeMs = endless, onNote = () => {} } = {},
) {
  const seek = defineCommand({
    name: 'seek',
    summary: 'Look for a node.',
    examples: [],
    run: async (context: Context) => {
      const none = { api: undefined, tokenFile: undefined };
      const note = (text: string): void => {
        onNote();
        context.output.note(text);
      };
      const watched = { ...context, output: { ...context.output, note } };
      const client = await findNode(none, watched, needsNode, { url, probeMs, slowProbeMs });
      context.output.result({ url: client?.url ?? null }, '');
      return 0;
    },
  });
  return runWords([seek], ['seek', '--json']);
}

describe('looking for a node at the default address', () => {
  test('uses a node that responds, and silently finds none if nothing listens', async () => {
    const server = await scripted();
    server.on('GET /v1/status', says(status));
    const found = await looked(server.url);
    expect([found.document.data.url, found.err]).toEqual([server.url, '']);
    const url = await listener(() => {});
    for (const close of closing.splice(0)) await close();
    const none = await looked(url);
    expect([none.exitCode, none.document.data.url, none.err]).toEqual([0, null, '']);
  });

  test('waits for a slow node and prints a note', async () => {
    const server = await scripted();
    let isAwake = false;
    server.on('GET /v1/status', (request, response) => {
      if (isAwake) return says(status)(request, response);
    });
    const found = await looked(server.url, {
      probeMs: short,
      onNote: () => {
        isAwake = true;
      },
    });
    expect(found.document.data.url).toBe(server.url);
    expect(found.err).toContain(`the server at ${server.url} has not responded in 60 ms`);
    expect(found.err).toContain('--api embedded');
    const busy = await scripted();
    const refusal = { ...{ type: 'about:blank', title: 'Busy.', detail: '', remedy: 'Wait.' } };
    busy.on('GET /v1/status', (request, response) =>
      busy.asked.length > 1
        ? says(status)(request, response)
        : says({ ...refusal, status: 503, code: 'API_BUSY', retryable: true }, 503)(
            request,
            response,
          ),
    );
    expect((await looked(busy.url)).document.data.url).toBe(busy.url);
  });

  test.each([
    ['is mute', () => {}],
    ['hangs up', (socket: Socket) => socket.destroy()],
  ])('fails if the listener always %s, and shows how to choose with --api', async (_, meet) => {
    const url = await listener(meet);
    for (const needsNode of [false, true]) {
      const { exitCode, document } = await looked(url, {
        needsNode,
        probeMs: short,
        slowProbeMs: 300,
      });
      expect(exitCode).toBe(6);
      const [error] = document.errors;
      expect(error).toMatchObject({ code: 'NODE_SILENT', retryable: true });
      expect(error.message).toContain(`the server at ${url} did not respond within 0.3 s`);
      expect(error.hint).toContain(`--api ${url}`);
      expect(error.hint).toContain('--api embedded');
    }
    expect(codeEntry('NODE_SILENT')?.exitCode).toBe(6);
  });

  test('skips and reports a listener that is not a node or that requires a token', async () => {
    const other = await scripted();
    const strangers = [other.url, await listener((socket) => socket.end('SSH-2.0-other\r\n'))];
    for (const url of strangers) {
      const { exitCode, document, err } = await looked(url);
      expect([exitCode, document.data.url]).toEqual([0, null]);
      expect(err).toContain(`${url} responds, but not as the API of a node`);
      const asked = await runWords([jobList], ['job', 'list', '--api', url, '--json']);
      expect(asked.document.errors[0]).toMatchObject({
        ...{ code: 'CLIENT_NOT_ANWANSI' },
        message: expect.stringContaining('but not as the API of a node'),
      });
    }
    const locked = await scripted();
    const wanted = { type: 'about:blank', title: 'No.', detail: 'a token is wanted', remedy: '' };
    const refused = { ...wanted, status: 401, code: 'API_TOKEN', retryable: false };
    locked.on('GET /v1/status', says(refused, 401));
    const { document, err } = await looked(locked.url);
    expect(document.data.url).toBeNull();
    expect(err).toContain('refused the request: a token is wanted; ignoring this server');
  });
});

test('`run --seats` is rejected with a hint to use --nodes', async () => {
  const command = runOn(async () => {
    throw new Error('a network is started');
  });
  for (const words of [['--seats', '9'], ['--seats=9'], ['--seats']]) {
    const { exitCode, err } = await runWords([command], ['run', 'primes', ...words]);
    expect(exitCode).toBe(2);
    expect(err).toContain('run has no option --seats');
    expect(err).toContain('--nodes N');
  }
  const { err } = await runWords([command], ['run', 'primes', '--seets', '9']);
  expect(err).toContain("unknown option '--seets'");
  const help = await runWords([command], ['run', '--help-all']);
  expect(help.out).not.toContain('--seats');
});
