// Goal: a request survives a node's restart, but does not hang if the node rejects it or stays down.
// Method: scripted responses in virtual time.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ApiError, ClientError } from '../../../../node/client/http/http.ts';
import {
  awayMsMax,
  retryStreamWhileDown,
  retryWhileDown,
} from '../../../../node/client/http/retry.ts';
import { problem } from '../../../support/nodes/client-answers.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

const url = 'http://127.0.0.1:1';
const away = () => new ClientError({ code: 'CLIENT_UNREACHABLE', url, reason: 'refused' });
const signal = new AbortController().signal;

test('retries until the node is back, and reports the outage once', async () => {
  const backAt = performance.now() + awayMsMax / 2;
  const told = vi.fn();
  const ask = async () => {
    if (performance.now() < backAt) throw away();
    return 'here';
  };
  const answer = retryWhileDown(ask, { signal, away: told });
  await vi.advanceTimersByTimeAsync(awayMsMax / 2 + 2_000);
  expect(await answer).toBe('here');
  expect(told).toHaveBeenCalledTimes(1);
});

test('stops retrying if the node stays down or rejects the request, or the caller aborts', async () => {
  const ask = vi.fn(async () => {
    throw away();
  });
  const failing = expect(retryWhileDown(ask, { signal })).rejects.toThrow('refused');
  await vi.advanceTimersByTimeAsync(awayMsMax + 2_000);
  await failing;
  ask.mockClear();
  await expect(retryWhileDown(ask, { signal, awayMs: 0 })).rejects.toThrow('refused');
  const { type: _, ...detail } = problem;
  const refusal = new ApiError(detail, 'it refuses');
  const refuse = vi.fn(async () => {
    throw refusal;
  });
  await expect(retryWhileDown(refuse, { signal })).rejects.toBe(refusal);
  expect([ask, refuse].map((one) => one.mock.calls.length)).toEqual([1, 1]);
  const stop = new AbortController();
  const asking = retryWhileDown(ask, { signal: stop.signal });
  stop.abort(new Error('enough'));
  await expect(asking).rejects.toThrow('enough');
});

test('a stream is reopened after the node goes down, and closed when the reader stops', async () => {
  const closed: number[] = [];
  let opened = 0;
  const open = async function* () {
    const number = ++opened;
    try {
      yield number;
      if (number < 3) throw away();
      yield 'more';
    } finally {
      closed.push(number);
    }
  };
  const seen: unknown[] = [];
  const reading = (async () => {
    for await (const one of retryStreamWhileDown(open, { signal })) {
      seen.push(one);
      if (one === 3) break;
    }
  })();
  await vi.advanceTimersByTimeAsync(5_000);
  await reading;
  expect(seen).toEqual([1, 2, 3]);
  expect(closed).toEqual([1, 2, 3]);
});
