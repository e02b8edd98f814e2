// Goal: the server serves exactly the declared routes, and clients build their URLs from the declarations.
// Method: compare the routes of a real node's applications with the declarations, and search the source
// for paths.
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type RouteDeclaration, urlOf } from '../../../../node/api-schema/routes/declaration.ts';
import { routes } from '../../../../node/api-schema/routes/routes.ts';
import type { App } from '../../../../node/validator/api/app.ts';
import { createMetricsApp } from '../../../../node/validator/api/metrics.ts';
import { testApi } from '../../../support/nodes/api.ts';
import { createMachines, type Machines } from '../../../support/nodes/in-process.ts';
import { projectFiles } from '../../../support/project-files.ts';

const declarations: readonly RouteDeclaration[] = Object.values(routes);

let machines: Machines;
let apps: () => readonly App[];

beforeAll(async () => {
  machines = await createMachines(4);
  const [node] = await machines.start([0]);
  const lent = { node: node!, executor: machines.executor, scratch: machines.root };
  // No request is sent, so the directory and the metrics are never used.
  apps = () => [
    testApi(lent, { directory: {} as never }).app,
    createMetricsApp({} as never, { token: null, allowedHosts: [] }, () => {}),
  ];
});
afterAll(() => machines.remove());

function served(all: readonly App[]): string[] {
  return all
    .flatMap((app) => app.routes)
    .filter(({ method }) => method !== 'ALL')
    .map(({ method, path }) => `${method.toLowerCase()} ${path.replaceAll(/:(\w+)/g, '{$1}')}`)
    .sort();
}

test('every declared route is served once, and no other', () => {
  const declared = declarations.map(({ method, path }) => `${method} ${path}`).sort();
  expect(served(apps())).toEqual(declared);

  const extended = apps();
  extended[0]!.get('/v1/secret', () => new Response(''));
  expect(served(extended), 'an undeclared route').not.toEqual(declared);
  expect(served(apps().slice(0, 1)), 'a route without a handler').not.toEqual(declared);
});

test('the schema of each route has exactly the parameters of its path', () => {
  for (const { path, params } of declarations) {
    const names = [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => name);
    expect(Object.keys((params as { shape?: object })?.shape ?? {}), path).toEqual(names);
  }
});

test('a URL has its parameters encoded, and leaves out those that are undefined', () => {
  const values = { params: { address: '../a' }, query: { key: 'a+b &c', proof: undefined } };
  expect(urlOf(routes.tableRow, values)).toBe('/v1/tables/..%2Fa/row?key=a%2Bb+%26c');
  expect(urlOf(routes.status, {})).toBe('/v1/status');
  // @ts-expect-error: the path needs an id.
  urlOf(routes.job, {});
  // @ts-expect-error: the route has no such query parameter.
  urlOf(routes.jobs, { query: { owner: 'a' } });
});

test('only the declarations spell out the path of a route', () => {
  const root = new URL('../../../../', import.meta.url);
  const withPaths = projectFiles('{node,pages}/**/*.{ts,tsx}').filter((path) =>
    /^[^*\n]*['`]\/?v1\//m.test(readFileSync(new URL(path, root), 'utf8')),
  );
  expect(withPaths).toContain('node/api-schema/routes/jobs.ts');
  expect(withPaths.filter((path) => !path.startsWith('node/api-schema/routes/'))).toEqual([]);
});
