// Goal: a client with several nodes moves on from one that is down, behind or wrong, and keeps their tokens apart.
// Method: scripted nodes behind a replaced `fetch`, under a fake clock.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { askAnyNode, noteProved } from '../../../../node/client/http/any-node.ts';
import { type Client, createClient } from '../../../../node/client/http/http.ts';
import { nodeListOf } from '../../../../node/client/http/transport.ts';
import { readNodeToken } from '../../../../node/validator/api/token-file.ts';
import { wrongAnswer } from '../../../../node/verifier/tables/error.ts';
import { newPlace } from '../../../support/cli/anwansi-process.ts';
import { problem, status } from '../../../support/nodes/client-answers.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

type Conduct =
  | 'honest'
  | 'down'
  | 'syncing'
  | 'hangs'
  | 'denies'
  | 'lies'
  | 'behind'
  | 'frozen'
  | 'stalls'
  | 'pauses'
  | 'rejects'
  | 'overloaded';

function scene(...conducts: Conduct[]) {
  const tokens = new Set<string>();
  const repeating = vi.fn();
  const requests = conducts.map(() => 0);
  const fetch = async (url: string, init: RequestInit): Promise<Response> => {
    const at = Number(new URL(url).port) - 1;
    const conduct = conducts[at];
    tokens.add(`${at} ${new Headers(init.headers).get('authorization')}`);
    if (conduct === 'down') throw new TypeError('fetch failed');
    requests[at]!++;
    if (conduct === 'pauses')
      return new Response('', { status: 503, headers: { 'retry-after': '3600' } });
    if (conduct === 'rejects')
      return Response.json(
        { ...problem, code: 'API_UNAUTHORIZED', detail: 'bad token' },
        { status: 401 },
      );
    if (url.endsWith('status'))
      return Response.json({ ...status, sync: conduct === 'syncing' ? 'syncing' : 'synced' });
    if (conduct === 'denies')
      return Response.json(
        { ...problem, code: 'API_TABLE_UNKNOWN', status: 404, retryable: false },
        { status: 404 },
      );
    if (conduct === 'stalls') return new Promise(() => {});
    if (conduct === 'overloaded') {
      const headers = { 'retry-after': `${20 - at}` };
      return Response.json({ ...problem, code: 'API_OVERLOADED' }, { status: 503, headers });
    }
    if (conduct === 'hangs') {
      conducts[at] = 'down';
      return new Promise(() => {});
    }
    const timeMs = conduct === 'behind' ? startMs - 1 : conduct === 'frozen' ? at : Date.now();
    return Response.json({ at, timeMs, isTrue: conduct !== 'lies' });
  };
  const startMs = Date.now();
  const nodes = conducts.map((_, at) => ({
    url: `http://localhost:${at + 1}`,
    token: at === 1 ? undefined : `t${at}`,
  }));
  const client = createClient({ nodes, fetch });
  const verify = async (node: Client) => {
    const answer = JSON.parse(await node.trust());
    if (!answer.isTrue) throw wrongAnswer('a lie');
    return answer;
  };
  /** The node that has answered, or the code of the error. */
  const read = async (waitMs = 28_000) => {
    let end: unknown;
    askAnyNode(client, verify, { repeating, timeOf: ({ timeMs }) => timeMs }).then(
      ({ at }) => (end = at),
      ({ code }) => (end = code),
    );
    for (let steps = 0; end === undefined && steps < waitMs / 100; steps++)
      await vi.advanceTimersByTimeAsync(100);
    return end;
  };
  return { client, conducts, tokens, repeating, requests, read };
}

test.each<Conduct>(['down', 'syncing', 'hangs', 'denies', 'lies', 'behind', 'pauses', 'rejects'])(
  'moves on from a node that %s, and stays there',
  async (conduct) => {
    const { client, conducts, read, tokens } = scene(conduct, conduct, 'honest');
    noteProved(client, Date.now());
    expect(await read()).toBe(2);
    conducts.fill('honest');
    expect(await read()).toBe(2);
    expect([...tokens].sort()).toEqual(['0 Bearer t0', '1 null', '2 Bearer t2']);
  },
);

test('prefers a recent answer, and takes the latest old one if there is none', async () => {
  expect(await scene('behind', 'honest').read()).toBe(0);
  expect(await scene('frozen', 'honest', 'honest').read()).toBe(1);
  expect(await scene('frozen', 'frozen', 'down').read()).toBe(1);
});

test.each<[Conduct[], string]>([
  [['down', 'down'], 'CLIENT_UNREACHABLE'],
  [['lies', 'down'], 'CLIENT_UNREACHABLE'],
  [['lies', 'lies', 'down'], 'TABLE_ANSWER_WRONG'],
  [['down', 'lies', 'denies'], 'API_TABLE_UNKNOWN'],
  [['down', 'behind'], 'CLIENT_NODE_BEHIND'],
])('with %j, the error is %s', async (conducts, code) => {
  const { client, read } = scene(...conducts);
  noteProved(client, Date.now());
  expect(await read()).toBe(code);
});

test('a liar is left out for ten minutes, and a node that was down is asked if no other answers', async () => {
  const { conducts, read } = scene('lies', 'honest');
  await read();
  conducts.splice(0, 2, 'honest', 'denies');
  await vi.advanceTimersByTimeAsync(60_000);
  expect(await read()).toBe('API_TABLE_UNKNOWN');
  await vi.advanceTimersByTimeAsync(600_000);
  expect(await read()).toBe(0);
  for (const up of [1, 0, 1]) {
    conducts.fill('down')[up] = 'honest';
    expect(await read()).toBe(up);
  }
});

test('a request that may have arrived is reported as repeated, and a refused one is not', async () => {
  for (const [conduct, count] of [
    ['hangs', 1],
    ['denies', 0],
  ] as const) {
    const { read, repeating } = scene(conduct, 'honest');
    await read();
    expect(repeating).toHaveBeenCalledTimes(count);
  }
});

test('a node that reports its status, but answers nothing else, costs one timeout', async () => {
  expect(await scene('stalls', 'honest').read(29_000)).toBeUndefined();
  expect(await scene('stalls', 'honest').read(31_000)).toBe(1);
});

test('the pause that one node asks for holds back neither the others nor the next try', async () => {
  const { conducts, requests, read } = scene('pauses', 'down');
  setTimeout(() => conducts.fill('honest'), 1_000);
  expect(await read(3_000)).toBe(1);
  expect(requests[0]).toBe(1);
});

async function failureOf(...conducts: Conduct[]) {
  const failure = scene(...conducts)
    .client.trust()
    .catch((error) => error);
  await vi.advanceTimersByTimeAsync(5_000);
  return failure;
}

test('if all nodes fail, the error has each different reason once, and the shortest pause', async () => {
  const { code, message } = await failureOf('down', 'rejects');
  expect(code).toBe('CLIENT_UNREACHABLE');
  expect(message).toBe(
    'no node answers at http://localhost:1: fetch failed; http://localhost:2 failed with API_UNAUTHORIZED: bad token',
  );
  expect((await failureOf('rejects', 'rejects')).message).toBe('bad token');
  const overload = await failureOf('overloaded', 'overloaded', 'rejects');
  expect(overload.detail).toMatchObject({ code: 'API_OVERLOADED', retryAfterMs: 19_000 });
});

test('many waiting writes cause one move', async () => {
  const { client, read } = scene('honest', 'honest', 'honest');
  for (const _ of [1, 2]) nodeListOf(client)!.moveOn();
  expect(await read()).toBe(1);
});

test('one token for several nodes is rejected, as an option and in a file', async () => {
  const url = 'http://localhost:1';
  const token = 't'.repeat(32);
  for (const options of [{ nodes: [{ url }], token }, { url: [url] }, { nodes: [] }])
    expect(() => createClient(options as never)).toThrow('nodes: [{ url, token }');
  const place = newPlace();
  onTestFinished(place.remove);
  const path = join(place.directory, 'tokens');
  writeFileSync(path, token, { mode: 0o600 });
  expect(await readNodeToken(path, url, false)).toBe(token);
  await expect(readNodeToken(path, url, true)).rejects.toMatchObject({ code: 'API_TOKEN_FILE' });
  writeFileSync(path, `\ufeff${url}0 x${token}\r\n\r\n${url}/\t${token}\r\n`);
  for (const isListed of [true, false]) {
    expect(await readNodeToken(path, url, isListed)).toBe(token);
    expect(await readNodeToken(path, `${url}1`, isListed)).toBeUndefined();
  }
});
