/** Calls the API without a socket, and checks its responses against its own OpenAPI document. */

import { z } from 'zod';
import type { Executor } from '../../../node/base/interfaces.ts';
import { type App, createApi } from '../../../node/validator/api/app.ts';
import type { ApiDeps, ApiEvent } from '../../../node/validator/api/dependencies.ts';
import type { StreamLimits } from '../../../node/validator/api/events.ts';
import type { AnwansiNode } from '../../../node/validator/runtime/node-interface.ts';

type Lent = { node: AnwansiNode; executor: Executor; scratch: string };

/** An API over a real node, with stubs for its other dependencies. `events` collects its log. */
export function testApi(
  lent: Lent,
  different: Partial<ApiDeps> = {},
  streams: Partial<StreamLimits> = {},
) {
  const events: ApiEvent[] = [];
  const deps: ApiDeps = {
    ...lent,
    software: 'anwansi test',
    peers: () => [],
    addresses: () => [],
    findings: async () => [],
    duties: async () => ({ data: [], next: null }),
    stateProof: async (key) => Uint8Array.of(1, ...key),
    token: null,
    allowedHosts: [],
    log: (event) => events.push(event),
    ...different,
  };
  const app = createApi(deps, { streams });
  return { app, deps, events };
}

/** Sends a request as a local program would. */
export function ask(app: App, path: string, init: RequestInit = {}): Promise<Response> {
  return Promise.resolve(app.request(`http://localhost${path}`, init));
}

type Schema = Record<string, unknown>;
type Operation = {
  responses: Record<string, { content?: Record<string, { schema?: Schema }> }>;
};
export type Document = {
  paths: Record<string, Record<string, Operation>>;
  components: { schemas: Record<string, Schema> };
};

/** Lists the undocumented routes, and the documented routes that do not exist, as `get /path`. */
export function undocumented(app: App, document: Document): string[] {
  const put = app.routes
    .filter(({ method }) => method !== 'ALL')
    .map(({ method, path }) => `${method.toLowerCase()} ${path.replaceAll(/:(\w+)/g, '{$1}')}`);
  const documented = Object.entries(document.paths).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `${method} ${path}`),
  );
  return [
    ...put.filter((one) => !documented.includes(one)),
    ...documented.filter((one) => !put.includes(one)),
  ];
}

/** The ways in which a response deviates from the document. Empty if it conforms. */
export async function deviations(
  document: Document,
  method: string,
  path: string,
  response: Response,
): Promise<string[]> {
  const [bare = ''] = path.split('?');
  const template = Object.keys(document.paths).find((one) =>
    new RegExp(`^${one.replaceAll(/\{\w+\}/g, '[^/]+')}$`).test(bare),
  );
  const operation = document.paths[template ?? '']?.[method.toLowerCase()];
  if (operation === undefined) return [`${method} ${path} is not described`];
  const documented = operation.responses[response.status];
  if (documented === undefined) return [`${method} ${template}: status ${response.status}`];
  if (documented.content === undefined) return [];
  const type = (response.headers.get('content-type') ?? '').split(';')[0]!;
  const content = documented.content[type];
  if (content === undefined) return [`${method} ${template}: type ${type}`];
  if (!type.endsWith('json') || content.schema === undefined) return [];
  const read = schemaOf(document, content.schema).safeParse(await response.clone().json());
  return read.success ? [] : read.error.issues.map((one) => `${template}: ${one.message}`);
}

/** The document's schema in strict form: a field that it does not list is a deviation. */
function schemaOf(document: Document, schema: Schema): z.ZodType {
  const named = { ...schema, $defs: document.components.schemas };
  const text = JSON.stringify(named).replaceAll('#/components/schemas/', '#/$defs/');
  return z.fromJSONSchema(closed(JSON.parse(text)) as never);
}

function closed(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(closed);
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).map(([name, inner]) => [name, closed(inner)]);
  const made = Object.fromEntries(entries) as Schema;
  // A nullable schema has two types.
  const isObject = [made.type].flat().includes('object') && made.properties !== undefined;
  return isObject && !('additionalProperties' in made)
    ? { ...made, additionalProperties: false }
    : made;
}

/** Yields the events of a stream as they arrive: name, id and parsed data. */
export async function* eventsOf(response: Response) {
  const decoder = new TextDecoder();
  let text = '';
  for await (const chunk of response.body!) {
    text += decoder.decode(chunk as Uint8Array, { stream: true });
    for (let end = text.indexOf('\n\n'); end >= 0; end = text.indexOf('\n\n')) {
      const lines = text.slice(0, end).split('\n');
      text = text.slice(end + 2);
      const field = (name: string) =>
        lines.find((line) => line.startsWith(`${name}: `))?.slice(name.length + 2) ?? null;
      const data = field('data');
      yield {
        event: field('event'),
        id: field('id'),
        data: data === null ? null : JSON.parse(data),
        comment: lines.some((line) => line.startsWith(':')),
      };
    }
  }
}
