/** Generates the reference of the HTTP API from the declarations of its routes. */

import { OpenAPIHono } from '@hono/zod-openapi';
import type { RouteDeclaration } from '../../node/api-schema/routes/declaration.ts';
import { routes } from '../../node/api-schema/routes/routes.ts';
import { defaultHost, defaultPorts } from '../../node/base/defaults.ts';
import {
  bodyProblems,
  commonProblems,
  documentOf,
  problemType,
} from '../../node/validator/api/route.ts';
import type { FieldComments } from './field-comments.ts';
import { bodyLink } from './http-bodies.ts';
import {
  type DescribeField,
  fieldRows,
  type JsonSchema,
  numberText,
  typeLink,
  typeText,
  valueText,
} from './json-schema.ts';
import { codeBlock, inlineCode, page, prose, table } from './markdown.ts';

/** The parts of an OpenAPI operation that the page shows. */
type Operation = {
  readonly parameters?: readonly {
    name: string;
    in: string;
    required: boolean;
    schema: JsonSchema;
  }[];
  readonly responses: Record<string, { content?: Record<string, { schema: JsonSchema }> }>;
};

type Parameter = NonNullable<Operation['parameters']>[number];

const integerParameters = ['height', 'index', 'number', 'version'];

/** Whether the path and the introduction to the routes say everything about a parameter. */
const isImplied = ({ name, in: location, schema }: Parameter): boolean =>
  location === 'path' &&
  schema.description === undefined &&
  typeText(schema) === (integerParameters.includes(name) ? 'integer' : 'string');

/** The type of the items, if a response has only the fields of a page of a named type. */
function pageItems({ properties = {} }: JsonSchema): JsonSchema | undefined {
  const { data, next, ...others } = properties;
  const isPage = next !== undefined && Object.keys(others).length === 0;
  return isPage && data?.items?.$ref ? data.items : undefined;
}

/** Whether a route has both parameters of a list, as the introduction to the routes describes them. */
function isPaged(parameters: readonly Parameter[]): boolean {
  const forms = parameters.map(({ name, required, schema }) =>
    [name, required, typeText(schema), schema.default, schema.description].join(),
  );
  return ['cursor,false,string,,', 'limit,false,integer (1 to 1,000),100,'].every((form) =>
    forms.includes(form),
  );
}

function responseText(schema: JsonSchema): string {
  const items = pageItems(schema);
  return items ? `a page of ${typeText(items)}` : typeText(schema);
}

const title = ({ method, path }: RouteDeclaration): string => `${method.toUpperCase()} ${path}`;

/** The fields with which many responses say how recent they are. They are described once. */
const freshnessFields = ['blockTimeMs', 'staleWarning'];

const isFreshness = ([name]: readonly string[]): boolean =>
  freshnessFields.some((field) => name === inlineCode(field));

const rowTable = (rows: readonly string[][]): string =>
  table(['Field', 'Type', 'Description'], rows);

function fieldTable(schema: JsonSchema, describe: DescribeField = () => undefined): string {
  const rows = fieldRows(schema, describe);
  if (rows.filter(isFreshness).length < freshnessFields.length) return rowTable(rows);
  return `${rowTable(rows.filter((row) => !isFreshness(row)))}\n\nIt also has the [freshness fields](#freshness).`;
}

export function httpPage(comments: FieldComments): string {
  const sortKey = ({ path, method }: RouteDeclaration): string => `${path} ${method}`;
  const declared = Object.values<RouteDeclaration>(routes).sort((a, b) =>
    sortKey(a) < sortKey(b) ? -1 : 1,
  );
  const app = new OpenAPIHono();
  for (const route of declared) app.openAPIRegistry.registerPath(documentOf(route));
  const { paths, components } = app.getOpenAPI31Document({
    openapi: '3.1.0',
    info: { title: '', version: '' },
  });
  const types = components!.schemas as Record<string, JsonSchema>;
  const typeNames = Object.keys(types).sort();
  return page('HTTP API', 'node/api-schema/', [
    'Every node serves this API, and describes it in OpenAPI format at `/openapi.json`. By default, the API listens on loopback and needs no token:',
    codeBlock('sh', `curl http://${defaultHost}:${defaultPorts.api}/v1/status`),
    'With [remote access](../operating/remote-api.md), send the token in the header `Authorization: Bearer TOKEN`. From JavaScript, use [the client library](../guides/library.md), which also signs jobs and verifies results. To write a client in another language, follow [Write to a table over HTTP](http-example.md), and look up the binary bodies in [HTTP bodies](http-bodies.md).',
    'A response is `application/json` unless its route names another media type. IDs and keys are lowercase hexadecimal, 64-bit numbers are decimal strings, and times are RFC 3339 in UTC. See also [errors](#errors) and [types](#types).',
    '## Errors',
    `An error response is a ${typeLink('Problem')} with the media type ${inlineCode(problemType)} and a stable [error code](codes.md). Any route can return these statuses: ${commonProblems.join(', ')}. A route that takes a body can also return these: ${bodyProblems.join(', ')}. Each route lists its additional error statuses.`,
    '## Freshness',
    'Many responses say how recent their block is:',
    rowTable(
      fieldRows(types.Account!, (path) => comments.get(`Account.${path}`)).filter(isFreshness),
    ),
    '## Routes',
    `A parameter in a path is an integer if it is named ${new Intl.ListFormat('en', { type: 'disjunction' }).format(integerParameters.map(inlineCode))}, and otherwise a string. If a route responds with *a page of* a type, the response is a JSON object with an array of that type in \`data\`, and a string or null in \`next\`. To get the next page, pass \`next\` as \`cursor\`, unless the route names another parameter. It is null on the last page.`,
    'A *paged* route has two optional query parameters: the string `cursor`, and `limit`, an integer from 1 to 1,000 that is 100 by default.',
    ...declared.flatMap((route) => section(route, paths![route.path]![route.method] as Operation)),
    '## Types',
    ...typeNames.flatMap((name) => [
      `### ${name} type`,
      prose(types[name]!.description ?? ''),
      types[name]!.properties ? '' : `Type: ${typeText(types[name]!)}.`,
      fieldTable(types[name]!, (path) => comments.get(`${name}.${path.replaceAll('[]', '')}`)),
    ]),
  ]);
}

function section(route: RouteDeclaration, { parameters = [], responses }: Operation): string[] {
  const { summary, body, answers, problems, isPublic, isForBrowsers } = route;
  const paging = isPaged(parameters) ? ['cursor', 'limit'] : [];
  const listed = parameters.filter((one) => !isImplied(one) && !paging.includes(one.name));
  return [
    `### ${inlineCode(title(route))}`,
    `${prose(summary)}.`,
    isPublic ? 'This route never needs a token.' : '',
    paging.length > 0 ? 'This route is [paged](#routes).' : '',
    isForBrowsers ? 'Requests without `Accept: text/html` get status 404.' : '',
    table(
      ['Parameter', 'Location', 'Type', 'Default', 'Description'],
      listed.map(({ name, in: location, required, schema }) => [
        inlineCode(name),
        location,
        typeText(schema) + (required ? '' : ', optional'),
        valueText(schema.default),
        prose(schema.description ?? ''),
      ]),
    ),
    body
      ? `**Request body:** ${body.types.map(inlineCode).join(' or ')}, up to ${numberText(body.bytesMax)} bytes.${body.codecs ? ` See ${bodyLink(route)}.` : ''}`
      : '',
    ...Object.entries(answers).flatMap(([status, { description }]) => {
      const content = Object.entries(responses[status]!.content ?? {});
      const formats = content
        .map(([media, { schema }]) =>
          schema.type === 'string'
            ? inlineCode(media)
            : responseText(schema) +
              (media === 'application/json' ? '' : ` as ${inlineCode(media)}`),
        )
        .join(', or ');
      return [
        `**Response ${status}**${formats && ` (${formats})`}: ${prose(description)}`,
        ...content.map(([, { schema }]) => (pageItems(schema) ? '' : fieldTable(schema))),
      ];
    }),
    problems.length > 0 ? `**Additional errors:** ${problems.join(', ')}.` : '',
  ];
}
