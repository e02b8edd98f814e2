/**
 * The HTTP API of a node: combines the routes, guards them, and describes them as OpenAPI.
 *
 * `createApi` returns an application that handles requests without a socket; `server.ts` listens.
 *
 * 1. The *guard* (`request-guard.ts`) rejects unknown host names, pages of origins that are not listed
 *    (`origins.ts`), and requests without a needed token.
 * 2. A *route* (`route.ts`) joins a declaration from `../../api-schema/routes/` with a handler. The handlers
 *    are in `status.ts`, `jobs.ts`, `accounts.ts`, `blobs.ts`, `chain.ts`, `tables.ts` and so on.
 * 3. Every refusal is a problem document with a stable code (`error.ts`, docs/reference/codes.md).
 *
 * Clients derive their requests from the same declarations, and `/openapi.json` is generated from them.
 *
 * Prometheus metrics are served by a separate server (`metrics.ts`).
 */

import { OpenAPIHono } from '@hono/zod-openapi';
import type { Context } from 'hono';
import { routes as declared } from '../../api-schema/routes/routes.ts';
import { accountRoutes } from './accounts.ts';
import { addressRoutes } from './addresses.ts';
import { attestationRoutes } from './attestations.ts';
import { createBacklog } from './back-pressure.ts';
import { blobRoutes } from './blobs.ts';
import { chainRoutes } from './chain.ts';
import type { ApiDeps, ApiLog } from './dependencies.ts';
import { ApiServerError, malformed } from './error.ts';
import { type StreamLimits, streamLimits } from './events.ts';
import { jobRoutes } from './jobs.ts';
import { machineRoutes } from './machines.ts';
import { preflightResponse, shareResponse } from './origins.ts';
import { refusingOutdatedClients } from './outdated-clients.ts';
import { outputRoutes } from './outputs.ts';
import { pageRoutes } from './pages.ts';
import { type GuardOptions, guard, type RequestAccess } from './request-guard.ts';
import { type ApiEnv, isUnexpected, problemOf, problemResponse, type Route } from './route.ts';
import { searchRoute } from './search.ts';
import { statusRoutes } from './status.ts';
import { tableRoutes } from './tables.ts';

/** Maximum length of a URL: twice that of the longest key. */
const urlLengthMax = 2_048;

const revocationCheckMs = 500;
const probePaths: readonly string[] = [declared.liveness.path, declared.readiness.path];

/** Default response headers: the content is data, and for this origin only. */
const safeHeaders = {
  'x-content-type-options': 'nosniff',
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'; sandbox",
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
};

/** An application that answers requests; it needs no socket. */
export type App = OpenAPIHono<ApiEnv>;

export type ApiOptions = { readonly streams?: Partial<StreamLimits> };

/** Creates the HTTP API of a node: an application that handles requests without a socket. */
export function createApi(deps: ApiDeps, options: ApiOptions = {}): App {
  const backlog = createBacklog(() => deps.node.state());
  const routes = [
    ...statusRoutes(deps, backlog),
    ...jobRoutes(deps, backlog, { ...streamLimits, ...options.streams }),
    ...outputRoutes(deps),
    ...accountRoutes(deps, backlog),
    ...addressRoutes(deps),
    ...machineRoutes(deps),
    ...tableRoutes(deps),
    ...blobRoutes(deps),
    ...chainRoutes(deps),
    ...attestationRoutes(deps),
    searchRoute(deps),
    ...pageRoutes(),
  ].map((one) => refusingOutdatedClients(deps.node, one));
  const app = guardedApp(deps, deps.log, routes);
  let document: string | undefined;
  app.get(declared.openApi.path, (context) => {
    context.set('route', declared.openApi.path);
    document ??= `${JSON.stringify(documentOf(app, deps.software), null, 2)}\n`;
    return new Response(document, { headers: { 'content-type': 'application/json' } });
  });
  return app;
}

/** An application with these routes, protected by the guard. */
export function guardedApp(options: GuardOptions, log: ApiLog, routes: readonly Route[]): App {
  const app: App = new OpenAPIHono<ApiEnv>();
  const { origins = [] } = options;
  const admit = guard(options, (request) => {
    const { pathname } = new URL(request.url);
    return routes.some(
      (route) => route.isPublic && route.path === pathname && isFor(route, request),
    );
  });
  // Load balancers and container runtimes have no token, and name the node by any address.
  const admitOrProbe = (request: Request): RequestAccess => {
    try {
      return admit(request);
    } catch (error) {
      const isAnonymous = options.token !== null && !request.headers.has('authorization');
      if (isAnonymous && probePaths.includes(new URL(request.url).pathname))
        return { scope: 'probe' };
      throw error;
    }
  };
  app.use(async (context, next) => {
    const startedAt = performance.now();
    context.set('route', 'other');
    context.set('code', '');
    await next();
    shareResponse(origins, context.req.raw, context.res.headers);
    finish(context, performance.now() - startedAt, log);
  });
  // A preflight never has a token, so it is answered before the guard.
  app.use(async (context, next) => preflightResponse(origins, context.req.raw) ?? next());
  app.use(async (context, next) => {
    const { scope, isRevoked } = admitOrProbe(context.req.raw);
    context.set('scope', scope);
    if (isRevoked !== undefined) endWhenRevoked(context, isRevoked);
    if (context.req.url.length > urlLengthMax)
      throw malformed('URL', `at most ${urlLengthMax} characters`);
    await next();
  });
  for (const one of routes) {
    const { method, path, document, answer } = one;
    app.openAPIRegistry.registerPath(document);
    app.on([method.toUpperCase()], [path.replaceAll(/\{(\w+)\}/g, ':$1')], (context, next) =>
      isFor(one, context.req.raw) ? answer(context) : next(),
    );
  }
  app.notFound((context) => refusal(context, noRouteError(context.req, routes), log));
  app.onError((error, context) => refusal(context, error, log));
  return app;
}

/** Cuts an event stream, upload or download that outlives its token. */
function endWhenRevoked({ env }: Context<ApiEnv>, isRevoked: () => boolean): void {
  const outgoing = env?.outgoing;
  if (outgoing === undefined || outgoing.destroyed) return;
  const timer = setInterval(() => isRevoked() && outgoing.destroy(), revocationCheckMs).unref();
  outgoing.once('close', () => clearInterval(timer));
}

/** Whether a route answers this kind of client. */
function isFor({ isForBrowsers }: Route, { headers }: Request): boolean {
  return !isForBrowsers || /\btext\/html\b/i.test(headers.get('accept') ?? '');
}

/** The error for an unknown path, or an unsupported method. */
function noRouteError(
  { path, method }: { path: string; method: string },
  routes: readonly Route[],
) {
  const here = routes.filter(
    (route) =>
      !route.isForBrowsers &&
      new RegExp(`^${route.path.replaceAll(/\{\w+\}/g, '[^/]+')}$`).test(path),
  );
  const allowed = [...new Set(here.map((route) => route.method.toUpperCase()))];
  if (allowed.length === 0 || allowed.includes(method))
    return new ApiServerError({ code: 'API_NOT_FOUND' });
  if (allowed.includes('GET')) allowed.push('HEAD');
  return new ApiServerError({ code: 'API_METHOD_REFUSED', allowed });
}

function refusal(context: Context<ApiEnv>, error: unknown, log: ApiLog): Response {
  if (isUnexpected(error)) log({ kind: 'unexpected', route: context.get('route'), reason: error });
  context.set('code', problemOf(error).code);
  const response = problemResponse(error);
  // The server discards the rest of an upload, because closing at once would lose the response. But it
  // would also wait for the body of a request that should not have one, so close that connection.
  const bodied = context.req.method !== 'GET' && context.req.method !== 'HEAD';
  if (!bodied && context.req.header('content-length') !== undefined)
    response.headers.set('connection', 'close');
  return response;
}

function finish(context: Context<ApiEnv>, ms: number, log: ApiLog): void {
  const { headers, status } = context.res;
  for (const [name, value] of Object.entries({ ...safeHeaders, 'cache-control': 'no-store' }))
    if (!headers.has(name)) headers.set(name, value);
  // A proxy would give its copy of a public response to clients that have no token.
  if (context.req.header('authorization') !== undefined)
    headers.set('cache-control', headers.get('cache-control')!.replace('public', 'private'));
  const route = context.get('route');
  const code = context.get('code') || null;
  log({ kind: 'answered', method: context.req.method, route, status, code, ms });
}

/** The OpenAPI document of an application. */
export function documentOf(app: App, software: string) {
  const { method, path, summary, answers } = declared.openApi;
  app.openAPIRegistry.registerPath({ method, path, summary, responses: answers });
  app.openAPIRegistry.registerComponent('securitySchemes', 'token', {
    type: 'http',
    scheme: 'bearer',
  });
  return app.getOpenAPI31Document({
    openapi: '3.1.0',
    // On loopback a token may not be needed.
    security: [{}, { token: [] }],
    info: {
      title: 'Anwansi node',
      version: '1',
      description:
        `Served by ${software}. Ids and keys are lower-case hexadecimal, 64-bit numbers decimal ` +
        'strings, times RFC 3339 in UTC. Every error is a Problem with a stable code.',
    },
  });
}
