// Goal: a client retries behind a busy proxy, keeps the pause that it asks for, and still gives up in time.
// Method: a scripted proxy behind a replaced `fetch`, under a fake clock.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createClient } from '../../../../node/client/http/http.ts';

beforeEach(() => void vi.useFakeTimers({ now: 0 }));
afterEach(() => void vi.useRealTimers());

/** The seconds at which the proxy is asked by two calls, of which the second begins a second later. */
async function requestsTo(status: number, retryAfter = '') {
  const seconds: number[] = [];
  const fetch = async (): Promise<Response> => {
    seconds.push(Date.now() / 1_000);
    return new Response('', { status, headers: { 'retry-after': retryAfter } });
  };
  const client = createClient({ url: 'http://localhost:1', fetch });
  const codes: string[] = [];
  const ask = () => client.status().catch(({ code }) => codes.push(code));
  void ask();
  setTimeout(ask, 1_000);
  await vi.advanceTimersByTimeAsync(400_000);
  return { seconds, codes };
}

const busy = ['CLIENT_PROXY_BUSY', 'CLIENT_PROXY_BUSY'];

test.each([502, 520, 521, 522, 523, 524])('retries after the status %i', async (status) => {
  const { seconds, codes } = await requestsTo(status);
  expect([seconds.length > 2, codes]).toEqual([true, busy]);
});

test('does not retry after a failed TLS handshake of the proxy', async () => {
  expect((await requestsTo(525)).seconds).toEqual([0, 1]);
});

test.each([
  ['4', 4],
  ['Thu, 01 Jan 1970 00:00:09 GMT', 9],
  ['3600', 30],
  ['soon 5', 0],
  ['-5', 0],
])('after Retry-After: %s, no call asks for %i s', async (header, pause) => {
  const { seconds, codes } = await requestsTo(503, header);
  expect([Math.floor(seconds[1]!), codes]).toEqual([pause, busy]);
});
