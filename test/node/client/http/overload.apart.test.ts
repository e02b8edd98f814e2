// Goal: a client tolerates an overloaded node, a slow node and its own process being suspended, but
// eventually gives up.
// Method: scripted responses in virtual time.

import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { awakeTimer } from '../../../../node/base/async.ts';
import { transact } from '../../../../node/client/accounts/transaction.ts';
import {
  ApiError,
  type Client,
  createClient,
  type Fetch,
} from '../../../../node/client/http/http.ts';
import { awayMsMax } from '../../../../node/client/http/retry.ts';
import { underLoad } from '../../../../node/client/jobs/deadlines.ts';
import { renewalCountMax, submitRenewing } from '../../../../node/client/jobs/follow.ts';
import type { Gateway } from '../../../../node/client/jobs/gateway.ts';
import type { PreparedJob } from '../../../../node/client/jobs/prepare.ts';
import { devAccount, devGenesis } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../../protocol/versions.ts';
import {
  codeOf,
  digest,
  noProofs,
  problem,
  status,
} from '../../../support/nodes/client-answers.ts';
import { signPrimes } from '../../../support/nodes/in-process.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

const hash = new Uint8Array(32);
const ground = { network: hash, program: new Uint8Array(36), to: 9 };
const signed = signPrimes({ ...ground, items: 1, anchor: { height: 0, hash, timeMs: 0 } });
const genesis = devGenesis({ seats: 4, nonce: hash, timeMs: 1, version: defaultRules });
const clientOf = (fetch: Fetch) => createClient({ url: 'http://localhost', fetch });
const overloaded = (code: string) =>
  Response.json(
    { ...problem, code, status: 503, retryable: true },
    { status: 503, headers: { 'retry-after': '20' } },
  );

test.each(['API_OVERLOADED', 'POOL_FULL'])(
  'after %s, only a few requests are retried, at staggered times',
  async (code) => {
    const asked: number[] = [];
    const client = clientOf(async () => {
      asked.push(performance.now());
      if (asked.length <= 16) return overloaded(code);
      return Response.json({ id: digest, state: 'pending', known: false });
    });
    const all = Promise.all(Array.from({ length: 40 }, () => client.submit(signed)));
    await vi.advanceTimersByTimeAsync(19_999);
    expect(asked).toHaveLength(16);
    await vi.advanceTimersByTimeAsync(10_001);
    expect([(await all).length, asked.length]).toEqual([40, 56]);
    expect(new Set(asked).size).toBeGreaterThan(8);
  },
);

test('gives up on a node that stays overloaded, and an abort ends the wait immediately', async () => {
  const client = clientOf(async () => overloaded('API_OVERLOADED'));
  const stop = new AbortController();
  const given = codeOf(client.submit(signed));
  const stopped = client.submit(signed, { signal: stop.signal }).catch((reason) => reason);
  await vi.advanceTimersByTimeAsync(1_000);
  stop.abort('enough');
  expect(await stopped).toBe('enough');
  await vi.advanceTimersByTimeAsync(awayMsMax + 30_000);
  expect([await given, vi.getTimerCount()]).toEqual(['API_OVERLOADED', 0]);
});

test.each([
  [20, 'nothing'],
  [100, 'API_BUSY'],
])('a request to a node that is busy %i times ends with %s', async (times, code) => {
  let asked = 0;
  const busy = { ...problem, code: 'API_BUSY', status: 429, retryable: true };
  const client = clientOf(async () =>
    asked++ < times ? Response.json(busy, { status: 429 }) : Response.json(status),
  );
  const ended = codeOf(client.status());
  await vi.advanceTimersByTimeAsync(2 * awayMsMax);
  expect(await ended).toBe(code);
});

test.each([
  [60_000, 'nothing', 6],
  [0, 'JOB_NOT_INCLUDED_IN_TIME', renewalCountMax + 1],
])('a job that the node rejects as expired after %i ms ends with %s', async (ms, code, count) => {
  const nonces = new Set<bigint>();
  const late = new ApiError({ ...problem, code: 'JOB_NOT_INCLUDED_IN_TIME', status: 422 }, '');
  const gateway = {
    genesis,
    network: hash,
    seats: 4,
    anchor: async () => ({ height: 0, hash, timeMs: 0, leastFee: 0n }),
    provedFate: async () => ({ isUsed: false }),
    submit: async ({ job }: typeof signed) => {
      vi.advanceTimersByTime(ms);
      if (nonces.add(job.nonce).size < 6) throw late;
    },
  } as unknown as Gateway;
  const prepared = { signed, feeMax: 1n, renewals: 0 } as PreparedJob;
  const { signal } = new AbortController();
  const options = { gateway, signal, keys: devAccount(0), renewing: () => undefined };
  expect([await codeOf(submitRenewing(prepared, options)), nonces.size]).toEqual([code, count]);
});

test('time in which the process was suspended does not count toward a timeout', () => {
  const fire = vi.fn();
  const timer = awakeTimer(30_000, fire);
  vi.spyOn(performance, 'now').mockReturnValueOnce(performance.now() + 3_600_000);
  expect(timer.elapsedMs()).toBe(1_000);
  // After a suspension, each timer that is due fires once.
  vi.runOnlyPendingTimers();
  expect([fire.mock.calls.length, timer.isOver()]).toEqual([0, false]);
  vi.advanceTimersByTime(29_000);
  expect([fire.mock.calls.length, timer.isOver()]).toEqual([1, true]);
});

test.each([
  [false, 30_000],
  [true, 120_000],
])('an unanswered request times out, later if the node answers others: %s', async (isAlive, ms) => {
  const client = clientOf(async (url) =>
    url.endsWith('status') ? Response.json(status) : new Promise(() => {}),
  );
  const startedAt = performance.now();
  const ended = codeOf(client.epoch()).then((code) => [code, performance.now() - startedAt]);
  for (let round = 0; round < 8; round++) {
    if (isAlive) await client.status();
    await vi.advanceTimersByTimeAsync(20_000);
  }
  expect(await ended).toEqual(['CLIENT_TIMEOUT', ms]);
});

test.each([
  [1, 'ordered'],
  [0, 'unknown'],
])(
  'a transaction on a slow chain that grows by %i blocks per poll ends as %s',
  async (growth, state) => {
    const orderedAt = performance.now() + 200_000;
    let height = 0;
    const fate = async () => ({ state: performance.now() < orderedAt ? 'pending' : 'ordered' });
    const node = {
      ...noProofs,
      status: async () => {
        height += growth;
        return { final: { timeMs: 1, height }, rules: defaultRules, transactionPrice: '1' };
      },
      account: async () => ({ tokens: '1', seats: [], entryPrice: '1' }),
      genesis: async () => genesis,
      submitTransaction: fate,
      transaction: fate,
    } as unknown as Client;
    const actions = [{ kind: 'transfer', to: devAccount(1).publicKey, tokens: 1n }] as const;
    const outcome = transact({ node, actions });
    await vi.advanceTimersByTimeAsync(202_000);
    expect((await outcome).state).toBe(state);
  },
);

test.each([
  [undefined, 1, 100],
  [0, 1, 100],
  [2_000, 1, 2_000],
  [2_000, 8, 500],
  [2_000, 1_000, 100],
  [1e9, 1, 5_000],
])('with a backlog of %s ms, %i items declare %i ms per item', (backlogMs, items, ms) => {
  const job = { ...signed.job, input: { kind: 'generated', items }, subtasks: items } as const;
  expect(underLoad(job, { backlogMs }, { seats: 4 })).toEqual({ ...job, slowItemMs: ms });
});
