// Goal: a Python client that cannot read the network's proofs is told to upgrade. No other client is refused.
// Method: wrap a route whose handler can change the rules of a stubbed node.
import { expect, test } from 'vitest';
import { routes } from '../../../../node/api-schema/routes/routes.ts';
import { guardedApp } from '../../../../node/validator/api/app.ts';
import { refusingOutdatedClients } from '../../../../node/validator/api/outdated-clients.ts';
import { json, route } from '../../../../node/validator/api/route.ts';
import type { AnwansiNode } from '../../../../node/validator/runtime/node-interface.ts';
import { ask } from '../../../support/nodes/api.ts';

/** The network has rules 6 when the request arrives, and `rules` when its handler ends. */
function answer(agent: string, rules: number, method: 'get' | 'post' = 'get'): Promise<Response> {
  const header = { version: 6 };
  const node = { state: () => ({ final: { header } }), rules: { genesis: { version: 6 } } };
  const handled = route({ ...routes.status, method }, () => {
    header.version = rules;
    return json({});
  });
  const guarded = refusingOutdatedClients(node as unknown as AnwansiNode, handled);
  const app = guardedApp({ token: null, allowedHosts: [] }, () => undefined, [guarded]);
  return ask(app, routes.status.path, { method, headers: { 'user-agent': agent } });
}

test.each([
  ['anwansi-python (rules 6)', 7],
  ['anwansi-python (rules 7)', 8],
])('%s is asked to upgrade under rules %i', async (agent, rules) => {
  const response = await answer(agent, rules);
  expect(response.status).toBe(400);
  expect(await response.json()).toMatchObject({
    code: 'API_CLIENT_OUTDATED',
    detail: expect.stringMatching(`rules ${rules},.*upgrade`),
    retryable: false,
  });
});

test.each([
  ['anwansi-python (rules 7)', 7, 'get'],
  ['node', 7, 'get'],
  ['anwansi-python (rules 6)', 7, 'post'],
] as const)('%s is served under rules %i for %s', async (agent, rules, method) => {
  expect((await answer(agent, rules, method)).status).toBe(200);
});
