// Goal: a connection does without TLS or authentication only where its URL allows that, and gives up on a
// silent server.
// Method: a server on loopback that knows just enough of PostgreSQL's protocol to accept a client.
// `test/integration/tables/postgres.long.test.ts` uses real servers and certificates.
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { resolve } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openDatabase } from '../../../node/mirror/database.ts';

const tlsRequestBytes = 8;
/** A TLS record with the fatal alert "protocol version". */
const tlsAlert = Buffer.from([21, 3, 3, 0, 2, 2, 70]);

function message(type: string, body: string): Buffer {
  const bytes = Buffer.from(`${type}0000${body}`, 'latin1');
  bytes.writeUInt32BE(bytes.length - 1, 1);
  return bytes;
}

const ready = message('Z', 'I');
const textColumn = (name: string): string => `${name}${'\0'.repeat(10)}\x19${'\0'.repeat(8)}`;
/** The answer to every query describes a session with an empty search path. */
const result = Buffer.concat([
  message('T', `\0\x02${textColumn('path')}${textColumn('mirrorSchema')}`),
  message('D', '\0\x02\0\0\0\0\xff\xff\xff\xff'),
  message('C', 'SELECT 1\0'),
  ready,
]);

const challenges = {
  password: '\0\0\0\x03',
  md5: '\0\0\0\x05salt',
  scram: '\0\0\0\x0aSCRAM-SHA-256-PLUS\0SCRAM-SHA-256\0\0',
};

/** If the server offers TLS, its handshake fails. It accepts the first answer to its challenge. */
async function startServer(offersTls: boolean, method?: keyof typeof challenges) {
  const closings: Promise<unknown>[] = [];
  const state = { plainLoginCount: 0, answerCount: 0, isSilent: false };
  const server = createServer((socket) => {
    socket.on('error', () => undefined);
    closings.push(new Promise((done) => socket.once('close', done)));
    socket.once('data', (first: Buffer) => {
      if (first.length === tlsRequestBytes) {
        socket.write(offersTls ? 'S' : 'N');
        socket.once('data', () => socket.end(tlsAlert));
        return;
      }
      state.plainLoginCount++;
      const welcome = Buffer.concat([message('R', '\0\0\0\0'), ready]);
      socket.write(method ? message('R', challenges[method]) : welcome);
      socket.on('data', (request: Buffer) => {
        if (request.toString('latin1').startsWith('p')) {
          state.answerCount++;
          socket.write(welcome);
        }
        if (request.toString('latin1').startsWith('Q') && !state.isSilent) socket.write(result);
      });
    });
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const open = async (query: string) => {
    const database = await openDatabase(`postgres://u:p@127.0.0.1:${port}/d?${query}`, 'write', {
      environment: { HOME: import.meta.dirname },
      resolvePath: resolve,
    });
    onTestFinished(database.close);
    return database;
  };
  return { state, open, closings };
}

test.each([
  ['', false],
  ['', true],
  ['sslmode=allow', false],
  ['sslmode=prefer', false],
])('?%s does without TLS if offersTls is %s', async (query, offersTls) => {
  const { state, open } = await startServer(offersTls);
  await open(query);
  expect(state.plainLoginCount).toBe(1);
});

const strictModes = ['require', 'verify-ca', 'verify-full', 'no-verify'];
test.each([
  ...strictModes.map((mode) => ({ mode, offersTls: false })),
  ...[...strictModes, 'allow', 'prefer'].map((mode) => ({ mode, offersTls: true })),
])('$mode fails for good if offersTls is $offersTls', async ({ mode, offersTls }) => {
  const { state, open } = await startServer(offersTls);
  await expect(open(`sslmode=${mode}`)).rejects.toMatchObject({ code: 'MIRROR_DATABASE' });
  expect(state.plainLoginCount).toBe(0);
});

test.each([
  ['require_auth=password,md5', 'password', 1],
  ['require_auth=!password,!none', 'md5', 1],
  ['require_auth=none', undefined, 0],
  ['channel_binding=prefer', 'password', 1],
] as const)('?%s accepts the method %s', async (query, method, answerCount) => {
  const { state, open } = await startServer(false, method);
  await open(query);
  expect(state.answerCount).toBe(answerCount);
});

test.each([
  ['require_auth=scram-sha-256', 'password', 0],
  ['require_auth=!md5', 'md5', 0],
  ['require_auth=scram-sha-256', undefined, 0],
  // The server begins SCRAM, but never proves that it knows the password.
  ['require_auth=scram-sha-256', 'scram', 1],
  ['channel_binding=require', 'password', 0],
  ['channel_binding=require', 'scram', 0],
  ['channel_binding=require', undefined, 0],
] as const)('?%s refuses the method %s', async (query, method, answerCount) => {
  const { state, open, closings } = await startServer(false, method);
  await expect(open(query)).rejects.toMatchObject({
    code: 'MIRROR_DATABASE',
    message: expect.stringContaining(query.split('=')[0]!),
  });
  await Promise.all(closings);
  expect(state.answerCount).toBe(answerCount);
});

test('a server that falls silent is an outage, but a pause of the mirror is not', async () => {
  const { state, open } = await startServer(false);
  const database = await open('sslmode=disable');
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  await database.query('begin');
  await vi.advanceTimersByTimeAsync(60_000);
  await database.query('commit');
  state.isSilent = true;
  const failure = database.query('select').catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(await failure).toMatchObject({
    code: 'MIRROR_UNREACHABLE',
    message: expect.stringContaining('timed out'),
  });
});
