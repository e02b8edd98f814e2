// Goal: a page of a listed origin can read every response, changes nothing without a token, and never gets
// more than a request without an origin. Other pages stay locked out.
// Method: request each declared route of a real node, in each way that a node can be set up.
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { RouteDeclaration } from '../../../../node/api-schema/routes/declaration.ts';
import { routes } from '../../../../node/api-schema/routes/routes.ts';
import { type App, guardedApp } from '../../../../node/validator/api/app.ts';
import type { ApiDeps } from '../../../../node/validator/api/dependencies.ts';
import { createToken } from '../../../../node/validator/api/named-tokens.ts';
import { originsSchema } from '../../../../node/validator/api/origins.ts';
import { json, route } from '../../../../node/validator/api/route.ts';
import { ask, testApi } from '../../../support/nodes/api.ts';
import { createMachines, type Machines } from '../../../support/nodes/in-process.ts';

const origin = 'https://wallet.example';
const page = { origin, 'sec-fetch-site': 'cross-site' };
const preflight = {
  'access-control-request-method': 'POST',
  'access-control-request-headers': 'authorization,content-type',
  'access-control-request-private-network': 'true',
};
const token = 'the-token-of-the-operator';
const declarations: readonly RouteDeclaration[] = Object.values(routes).filter(
  (one) => one !== routes.metrics,
);

let machines: Machines;
let apps: Record<'loopback' | 'open' | 'closed' | 'unlisted', App>;
let bearers: Record<'read' | 'submit', { authorization: string }>;

beforeAll(async () => {
  machines = await createMachines(4);
  const [node] = await machines.start([0]);
  const lent = { node: node!, executor: machines.executor, scratch: machines.root };
  const tokenFolder = join(machines.root, 'tokens');
  const appWith = (parts: Partial<ApiDeps>): App =>
    testApi(lent, { tokenFolder, origins: [origin], directory: {} as never, ...parts }).app;
  apps = {
    loopback: appWith({}),
    open: appWith({ token, openToRead: true }),
    closed: appWith({ token }),
    unlisted: appWith({ origins: [] }),
  };
  const bearer = async (scope: 'read' | 'submit') => ({
    authorization: `Bearer ${await createToken(tokenFolder, { name: scope, scope })}`,
  });
  bearers = { read: await bearer('read'), submit: await bearer('submit') };
});
afterAll(() => machines.remove());

const nameOf = ({ method, path }: RouteDeclaration): string => `${method} ${path}`;
const corsHeaders = ({ headers }: Response): string[] =>
  [...headers.keys()].filter((name) => name.startsWith('access-control-'));
const codeOf = async (response: Response): Promise<string> =>
  ((await response.json()) as { code: string }).code;

/** The routes that admit a request. An unknown parameter stops it before the handler. */
async function admitted(app: App, given: Record<string, string>): Promise<string[]> {
  const names: string[] = [];
  for (const one of declarations) {
    const url = `${one.path.replaceAll(/\{\w+\}/g, 'x')}?unknown`;
    const init = { method: one.method.toUpperCase(), headers: { accept: 'text/html', ...given } };
    const { status, headers } = await ask(app, url, init);
    expect([200, 400, 401, 403, 415], nameOf(one)).toContain(status);
    expect(headers.get('access-control-allow-origin'), nameOf(one)).toBe(given.origin ?? null);
    if (status !== 401 && status !== 403) names.push(nameOf(one));
  }
  return names;
}

describe('all declared routes', () => {
  const all = declarations.map(nameOf);
  const files = [routes.blob, routes.jobOutput].map(nameOf);
  const postedReads = [routes.statements, routes.tableWitness, routes.tableWatch].map(nameOf);
  const reads = all.filter((name) => name.startsWith('get ') || postedReads.includes(name));
  const readScope = reads.filter((name) => !files.includes(name));

  test('on loopback, a listed page only reads, although a local program may do everything', async () => {
    expect(await admitted(apps.loopback, page)).toEqual(readScope);
    expect(await admitted(apps.loopback, {})).toEqual(all);
  });

  test('with open reads, a listed page reads, and gets nothing that others do not', async () => {
    expect(await admitted(apps.open, page)).toEqual(readScope);
    expect(await admitted(apps.open, {})).toEqual(reads);
  });

  test('if reads need a token, claiming a listed origin opens nothing', async () => {
    const open = ['get /livez', 'get /readyz', 'get /', 'get /audit'];
    expect(await admitted(apps.closed, {})).toEqual(open);
    expect(await admitted(apps.closed, page)).toEqual(open);
    expect(await admitted(apps.closed, { ...page, ...preflight })).toEqual(open);
  });

  test.each(['loopback', 'open', 'closed'] as const)(
    'a listed page has the scope of its token: %s',
    async (kind) => {
      expect(await admitted(apps[kind], { ...page, ...bearers.read })).toEqual(readScope);
      expect(await admitted(apps[kind], { ...page, ...bearers.submit })).toEqual(all);
      const wrong = await admitted(apps[kind], { ...page, authorization: 'Bearer wrong' });
      expect(wrong).toEqual(['get /', 'get /audit']);
    },
  );
});

test('a new route that is not a GET is closed until it declares that it changes nothing', async () => {
  const added = { method: 'post', path: '/new', summary: '', answers: {}, problems: [] } as const;
  const statusOf = async (declaration: RouteDeclaration): Promise<number> => {
    const options = { token: null, allowedHosts: [], origins: [origin] };
    const app = guardedApp(options, () => {}, [route(declaration, () => json({}))]);
    return (await ask(app, '/new', { method: 'POST', headers: page })).status;
  };
  expect(await statusOf(added)).toBe(403);
  expect(await statusOf({ ...added, changesNothing: true })).toBe(200);
});

test('the status tells a listed page that it can only read', async () => {
  const statusFor = async (headers: Record<string, string>) =>
    (await ask(apps.loopback, '/v1/status', { headers })).json();
  expect(await statusFor(page)).toHaveProperty('readOnly', true);
  expect(await statusFor({})).not.toHaveProperty('readOnly');
});

test('a preflight of a listed origin needs no token, and allows no cookies', async () => {
  const init = { method: 'OPTIONS', headers: { ...page, ...preflight } };
  const response = await ask(apps.closed, '/v1/statements', init);
  expect(response.status).toBe(204);
  expect(Object.fromEntries(response.headers)).toMatchObject({
    'access-control-allow-origin': origin,
    'access-control-allow-headers': 'authorization, *',
    'access-control-allow-private-network': 'true',
  });
  expect(corsHeaders(response)).not.toContain('access-control-allow-credentials');
  const plain = await ask(apps.closed, '/v1/statements', { method: 'OPTIONS', headers: page });
  expect(plain.status).toBe(401);
});

test.each([
  ['loopback', 'null'],
  ['loopback', 'http://wallet.example'],
  ['loopback', 'https://wallet.example:8443'],
  ['loopback', 'https://sub.wallet.example'],
  ['loopback', 'https://wallet.example.other.example'],
  ['loopback', `${origin}, https://other.example`],
  ['open', 'https://other.example'],
  ['unlisted', origin],
] as const)('the %s node refuses the origin %s, even with a token', async (kind, other) => {
  const headers = { origin: other, ...bearers.submit };
  for (const init of [
    { headers },
    { method: 'OPTIONS', headers: { origin: other, ...preflight } },
  ]) {
    const response = await ask(apps[kind], '/v1/status', init);
    expect(corsHeaders(response)).toEqual([]);
    expect(await response.json()).toMatchObject({
      code: 'API_ORIGIN_REFUSED',
      detail: expect.stringContaining('api.origins'),
    });
  }
});

test.each([
  ['API_HOST_REFUSED', '/v1/status', { host: 'wallet.example' }],
  ['API_PROXY_REFUSED', '/v1/status', { 'x-forwarded-for': '192.0.2.7' }],
  ['API_UNAUTHORIZED', '/v1/status', { authorization: 'Bearer wrong' }],
  ['API_NOT_FOUND', '/nowhere', {}],
])('a listed page is still refused with %s, and can read that', async (code, path, headers) => {
  const response = await ask(apps.loopback, path, { headers: { ...page, ...headers } });
  expect(response.headers.get('access-control-allow-origin')).toBe(origin);
  expect(await codeOf(response)).toBe(code);
});

test('a cache keeps the responses to different origins apart', async () => {
  for (const headers of [{}, page]) {
    const response = await ask(apps.loopback, '/v1/genesis', { headers });
    expect(response.headers.get('vary')).toBe('origin');
  }
  const compressed = route(routes.status, () => json({}, 200, { vary: 'accept-encoding' }));
  const app = guardedApp({ token: null, allowedHosts: [] }, () => {}, [compressed]);
  expect((await ask(app, '/v1/status')).headers.get('vary')).toBe('accept-encoding, origin');
});

describe('the setting', () => {
  test.each([
    ['HTTPS://Wallet.Example', origin],
    ['https://wallet.example:443/', origin],
    ['http://wallet.example:80', 'http://wallet.example'],
    ['http://wallet.example:443', 'http://wallet.example:443'],
    ['http://[0:0:0:0:0:0:0:1]:5173', 'http://[::1]:5173'],
    ['https://bücher.example', 'https://xn--bcher-kva.example'],
  ])('reads %s as %s', (given, expected) => {
    expect(originsSchema.parse([given])).toEqual([expected]);
  });

  test.each([
    ...['*', 'https://*', 'https://*.example', '*://wallet.example', 'http://localhost:*'].map(
      (given) => [given, 'has a wildcard'],
    ),
    ...['https://%2A.example', 'https://.example', 'https://{a,b}.example'].map((given) => [
      given,
      'is not a web origin',
    ]),
    ...['', 'null', 'wallet.example', 'localhost:5173', 'file:///a.html', 'ws://a.example'].map(
      (given) => [given, 'such as https://wallet.example.com'],
    ),
    ...[`${origin}/app`, `${origin}?a`, `${origin}#a`, 'https://ama@wallet.example'].map(
      (given) => [given, `write ${origin}`],
    ),
  ])('refuses "%s"', (given, advice) => {
    expect(originsSchema.safeParse([origin, given]).error?.issues[0]?.message).toContain(advice);
  });
});
