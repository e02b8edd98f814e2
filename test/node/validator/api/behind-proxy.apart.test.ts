// Goal: a node suits an ordinary proxy: it accepts its public origin, and is never silent for long.
// Method: routes that never finish, with a fake clock.
import { expect, onTestFinished, test, vi } from 'vitest';
import { routes } from '../../../../node/api-schema/routes/routes.ts';
import { guardedApp } from '../../../../node/validator/api/app.ts';
import { json, route } from '../../../../node/validator/api/route.ts';

const token = 't'.repeat(40);
const authorization = `Bearer ${token}`;
const options = { token, allowedHosts: ['node.example'] };

test.each([
  ['https://node.example', 200],
  ['https://other.example', 403],
  ['http://localhost:8080', 403],
  ['null', 403],
])('with the node’s address as Host, the origin %s gets %i', async (origin, status) => {
  const app = guardedApp(options, () => {}, [route(routes.status, () => json({}))]);
  const headers = { authorization, origin };
  expect((await app.request('http://127.0.0.1:26922/v1/status', { headers })).status).toBe(status);
});

test('a request gets a response after 25 s, with or without a body', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const never = new Promise<Response>(() => {});
  const app = guardedApp(options, () => {}, [
    route(routes.status, () => never),
    route(routes.forgetJobs, ({ body }) => body().then(() => never)),
  ]);
  const headers = { authorization, 'content-type': routes.forgetJobs.body.types[0]! };
  const statuses: number[] = [];
  for (const [path, init] of [
    [routes.status.path, {}],
    [routes.forgetJobs.path, { method: 'POST', body: 'x' }],
  ] as const)
    void Promise.resolve(app.request(`http://localhost${path}`, { headers, ...init })).then(
      ({ status }) => statuses.push(status),
    );
  await vi.advanceTimersByTimeAsync(24_000);
  expect(statuses).toEqual([]);
  await vi.advanceTimersByTimeAsync(1_500);
  expect(statuses).toEqual([504, 504]);
});
